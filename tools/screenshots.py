# SPDX-License-Identifier: Apache-2.0
"""Takes the README's picture of the console. It starts a broker of the release build in a temporary
folder, gives it the traffic of a small shop, and photographs the overview in headless Chromium."""
import base64
import contextlib
import itertools
import json
import pathlib
import shutil
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests"))

from harness.broker import Broker
from harness.browser import Browser, Tab
from harness.http import HttpClient

PICTURE = ROOT / "docs/images/console.png"
PARTITIONS = 3
SECONDS_MIN = 45  # The trends need several of the console's polls, which are 5 s apart.
SECONDS_MAX = 180
# The records that each partition gets in a second.
TOPICS = {"page-views": 105, "orders": 24, "payments": 13, "inventory": 4, "audit-log": 2}
# Each group's topic, and its speed as a multiple of the producers' speed.
GROUPS = {"analytics": ("page-views", 1.5), "shipping": ("orders", 1.55),
          "billing": ("payments", 1.6), "fraud-check": ("payments", 3.0)}
BACKLOG_S = 30  # How far behind the groups start.
IS_MEASURED = """rows('Groups with the most lag').length > 0 &&
                 !front().innerText.includes('measuring')"""
BOTTOM = "document.querySelector('.halves').getBoundingClientRect().bottom"


def produce(client: HttpClient, seconds: int) -> None:
    for topic, rate in TOPICS.items():
        client.produce(topic, *[
            {"partition": partition, "value": json.dumps({"id": number, "shop": "Berlin"})}
            for partition in range(PARTITIONS) for number in range(rate * seconds)])


def commit(client: HttpClient, second: int) -> None:
    for group, (topic, speed) in GROUPS.items():
        offset = int(TOPICS[topic] * min(second * speed, second + BACKLOG_S))
        for partition in range(PARTITIONS):
            answer = client.post(f"/groups/{group}/commit",
                                 {"topic": topic, "partition": partition, "offset": offset})
            if answer.status != 200:
                sys.exit(f"the commit of {group} failed: {answer}")


def run_shop(client: HttpClient, tab: Tab) -> None:
    """Returns when the console shows every group's trend."""
    began = time.monotonic()
    for second in itertools.count(1):
        produce(client, 1)
        commit(client, second)
        if second >= SECONDS_MIN and tab.run(IS_MEASURED):
            return
        if second >= SECONDS_MAX:
            sys.exit(f"the console shows no trends after {second} s:\n{tab.text}")
        time.sleep(max(0.0, began + second - time.monotonic()))


def main() -> None:
    chromium = shutil.which("chromium") or shutil.which("chromium-browser")
    if chromium is None:
        sys.exit("the screenshots need Chromium; install the package chromium")
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        broker = Broker(folder / "data", "--bind-binary", "127.0.0.1:0").start()
        stack.callback(broker.stop)
        client = broker.client()
        for topic in TOPICS:
            client.create_topic(topic, PARTITIONS)
        produce(client, BACKLOG_S)
        commit(client, 0)
        browser = Browser(chromium, folder / "chromium")
        stack.callback(browser.close)
        tab = Tab(browser, broker.url)
        tab.call("Emulation.setTimezoneOverride", timezoneId="UTC")
        tab.load()
        run_shop(client, tab)
        clip = {"x": 0, "y": 0, "width": tab.run("document.documentElement.clientWidth"),
                "height": tab.run(BOTTOM) + 16, "scale": 1}
        PICTURE.write_bytes(base64.b64decode(tab.call("Page.captureScreenshot", clip=clip)["data"]))
    print(f"wrote {PICTURE.relative_to(ROOT)}")


if __name__ == "__main__":
    main()
