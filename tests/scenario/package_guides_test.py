# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of the packages' guide and of the job patterns."""
import contextlib
import datetime
import http.client
import json
import os
import select
import subprocess
import sys

import pytest

from harness.client_packages import environment, examples_of, jobs, link_typescript_package
from harness.guides import check_guide
from harness.ports import reserved_address
from harness.registries import PIP, installed, required
from harness.waiting import TIMEOUT_S, attempts, until

pytest_plugins = ["harness.client_fixtures"]
PREAMBLE, RECURRING, LIMITED, URGENT, ORDERED, TRACED, OUTBOX = examples_of("job-patterns.md",
                                                                            "python")


@pytest.fixture
def run(broker, tmp_path):
    """run(language, text) returns a started program, and a function that awaits its lines."""
    def start(language, text, **variables):
        suffix = "mts" if language == "ts" else "py"
        file = tmp_path / f"main{len(list(tmp_path.iterdir()))}.{suffix}"
        file.write_text(text)
        output = file.with_suffix(".out")
        process = stack.enter_context(subprocess.Popen(
            [required("node") if language == "ts" else sys.executable, file], cwd=tmp_path,
            env=environment(ESK_SERVER=broker.url, PYTHONDONTWRITEBYTECODE="1", **variables),
            stdout=stack.enter_context(output.open("w"))))
        stack.callback(process.kill)

        def lines(count):
            for _ in attempts(output.read_text):
                has_ended = process.poll() is not None
                if len(found := output.read_text().split("\n")[:-1]) >= count or has_ended:
                    return found
        return process, lines

    link_typescript_package(tmp_path)
    with contextlib.ExitStack() as stack:
        yield start


@pytest.mark.parametrize("language", ["python", "ts"])
def test_the_guide_produces_works_and_consumes(broker, client, run, tmp_path, language):
    produce, work, consume = examples_of("http-application.md", language)[:3]
    check_guide(broker, "http-application.md", tmp_path)
    producer, lines = run(language, produce)
    assert (lines(1), producer.wait(TIMEOUT_S)) == (["delayed"], 0)
    assert client.get("/groups/mailer/jobs/emails/0/1").json["state"] == "finished"
    client.produce("emails", *jobs({"to": "nobody"}))
    worker, lines = run(language, work)
    assert lines(1) == ["sent to ann@example.com"]
    assert until(lambda: client.values("dlq.emails")) == ['{"to": "nobody"}']
    worker.terminate()
    assert worker.wait(TIMEOUT_S) == 0
    assert run(language, consume)[1](3) == [f"read offset {offset}" for offset in range(3)]


def test_the_relay_gives_a_customer_only_their_own_events(client, run):
    def open_feed(headers):
        for _ in attempts("the relay"):
            connection = http.client.HTTPConnection(address, timeout=TIMEOUT_S)
            with contextlib.suppress(ConnectionRefusedError):
                connection.request("GET", "/", headers=headers)
                return connection.getresponse()

    def read_event(feed):
        return [feed.readline().decode().strip().partition(": ")[2] for _ in range(3)][:2]

    address = reserved_address()
    client.create_topic("orders", 3)
    run("ts", examples_of("http-application.md", "ts")[3].replace(
        '8000, "localhost"', f'{address.split(":")[1]}, "127.0.0.1"'))
    with open_feed({"X-Customer": "ann"}) as feed:
        for _ in attempts("an event"):  # The feed misses what precedes its start.
            client.produce("orders", *jobs("first", key="bob"), *jobs("second", key="ann"))
            if select.select([feed], [], [], 0)[0]:
                break
        cursor, value = read_event(feed)
        assert value == '"second"'
    client.produce("orders", *jobs("third", key="bob"), *jobs("fourth", key="ann"))
    with open_feed({"X-Customer": "ann", "Last-Event-ID": cursor}) as feed:
        while (value := read_event(feed)[1]) != '"fourth"':
            assert value == '"second"'
    with open_feed({}) as feed:
        assert feed.read() == b""


def test_a_recurring_job_is_planned_once_by_all_workers(client, run):
    client.put("/groups/workers/queue", {"topic": "jobs"})
    day = datetime.datetime.now(datetime.UTC).date() + datetime.timedelta(days=5)
    client.produce("jobs", *jobs(str(day), str(day)))
    assert run("python", PREAMBLE + RECURRING)[1](2) == 2 * [f"report of {day}"]
    _, _, _, planned = client.consume("jobs")["records"]
    due = datetime.datetime.fromtimestamp(int(planned["headers"]["esker-deliver-at-ms"]) / 1000,
                                          datetime.UTC)
    assert (json.loads(planned["value"]), due.time()) == (str(day + datetime.timedelta(days=1)),
                                                          datetime.time(0))


def test_a_refused_call_is_postponed(broker, client, run, make_proxy):
    provider = make_proxy(broker)
    provider.rule = lambda *_: (429 if len(provider.exchanges) == 1 else 200, {})
    client.put("/groups/workers/queue", {"topic": "jobs"})
    client.put("/groups/workers/config", {"share.delivery.count.limit": 2})
    client.produce("jobs", *jobs({"url": f"{provider.url}/notify"}))
    run("python", PREAMBLE + LIMITED)
    until(lambda: client.get("/groups/workers/offsets").json["offsets"] == {"jobs": {"0": 1}})
    assert len(provider.seen("notify")) == 2


@pytest.mark.parametrize(("example", "expected"), [
    (URGENT, ["password reset", "newsletter"]), (ORDERED, ["reserve", "charge", "ship"])],
    ids=["urgent", "ordered"])
def test_jobs_run_in_the_promised_order(run, example, expected):
    assert run("python", PREAMBLE + example)[1](len(expected)) == expected


@pytest.mark.slow
def test_a_trace_continues_in_the_worker(run):
    request = """
context = propagate.extract({"traceparent": f"00-{'7f' * 16}-{'01' * 8}-01"})
with trace.use_span(trace.get_current_span(context)):
    send_traced("traced")
Worker("""
    path = os.pathsep.join([environment()["PYTHONPATH"],
                            str(installed("opentelemetry", [*PIP, "opentelemetry-api==1.46.2"]))])
    _, lines = run("python", PREAMBLE + TRACED.replace("\nWorker(", request), PYTHONPATH=path)
    assert lines(1) == [f"trace {'7f' * 16}"]


def test_an_outbox_relays_a_job_once_despite_a_crash(client, run):
    def finish(text):
        return run("python", PREAMBLE + text)[0].wait(TIMEOUT_S)

    assert finish(OUTBOX.replace("DELETE FROM", "CRASH AT")) == 1
    assert finish(OUTBOX.replace("'confirm 4711'", "'confirm 4712'")) == 0
    assert client.values("jobs") == ['"confirm 4711"', '"confirm 4712"']
