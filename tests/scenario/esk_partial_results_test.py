# SPDX-License-Identifier: Apache-2.0
"""A command of esk that did only a part fails, and says what is missing."""
import json
import pathlib
import re

import pytest

from harness import Broker
from harness.waiting import until


def fill(broker: Broker, count: int) -> None:
    broker.client().create_topic("t")
    broker.client().produce("t", *({"value": str(number)} for number in range(count)))


def test_an_export_stops_where_retention_has_overtaken_it(
        broker: Broker, tmp_path: pathlib.Path) -> None:
    fill(broker, 6)
    file = tmp_path / "t.jsonl"
    lines = broker.esk("topic", "export", "t", "-").stdout.splitlines(keepends=True)
    (tmp_path / "t.jsonl.part").write_text("".join(lines[:3]))
    broker.esk("topic", "trim", "t", "--before", "4")
    stopped = broker.esk("topic", "export", "t", file, check=False)
    assert stopped.returncode == 1 and not file.exists()
    assert "t/0: offsets 2 to 3 were deleted before they could be exported" in stopped.stderr
    broker.esk("topic", "export", "t", file, "--allow-deleted")
    records = map(json.loads, file.read_text().splitlines()[1:-1])
    assert [record["value"] for record in records] == ["0", "1", "4", "5"]


def test_a_repeated_import_fails_once_its_records_are_deleted(broker: Broker) -> None:
    fill(broker, 3)
    export = broker.esk("topic", "export", "t", "-").stdout
    for _ in range(2):
        broker.esk("topic", "import", "copy", "-", stdin=export)
    broker.esk("topic", "trim", "copy", "--before", "end")
    repeated = broker.esk("topic", "import", "copy", "-", stdin=export, check=False)
    assert repeated.returncode == 1 and "copy/0 lacks records" in repeated.stderr
    broker.esk(*re.findall("run: esk (.*)", repeated.stderr)[0].split())
    broker.esk("topic", "import", "copy", "-", stdin=export)
    assert broker.client().values("copy") == ["0", "1", "2"]


def test_an_existing_topic_is_compared_with_the_given_options(broker: Broker) -> None:
    create = "topic", "create", "t", "--if-not-exists"
    broker.esk(*create, "-p3", "-c", "retention_ms=1d", "-c", "cleanup_policy=compact,delete")
    for options in ([], ["-p3", "-c", "retention.ms=24h", "-c", "cleanup_policy=delete,compact"],
                    ["-c", "retention_bytes=-1", "-c", "idempotency_window_ms=10m"]):
        assert broker.esk(*create, *options).stdout == "t exists already\n"
    refused = broker.esk(*create, "-p1", "-c", "retention_ms=unlimited", "-c",
                         "idempotency_window_ms=1s", check=False)
    assert (refused.returncode, refused.stderr) == (1, (
        "esk: t exists already, and was not changed; it has 3 partitions, not 1; retention_ms is "
        "86400000, not unlimited; idempotency_window_ms is 600000, not 1000\n"))


@pytest.mark.parametrize("policy", ["delete", "compact,delete"])
def test_an_erasure_fails_while_a_dead_letter_has_the_value(broker: Broker, policy: str) -> None:
    client = broker.client()
    broker.esk("queue", "create", "workers", "people")
    broker.esk("topic", "config", "people", "cleanup_policy=compact")
    [letters] = {topic["name"] for topic in client.get("/topics").json["topics"]} - {"people"}
    broker.esk("topic", "config", letters, f"cleanup_policy={policy}")
    client.produce("people", {"key": "ann", "value": "secret"})
    take = "queue", "take", "workers", "people"
    lease = until(lambda: re.findall(r"l_\w+", broker.esk(*take).stdout))
    broker.esk("queue", "ack", "workers", lease[0], "--action", "reject")
    until(lambda: client.values(letters) == ["secret"])
    client.produce("people", {"key": "bob", "value": "secret"})
    broker.esk("topic", "erase", "people", "bob")
    failed = broker.esk("topic", "erase", "people", "ann", check=False)
    assert failed.returncode == 1
    assert f"{letters}/0 has values of these keys in 1 dead letter, up to offset 0" in failed.stderr
    broker.esk("topic", "trim", letters, "--before", "end")
    broker.esk("topic", "erase", "people", "ann")
