# SPDX-License-Identifier: Apache-2.0
"""An unavailable partition is named, and does not hide the rest of its topic."""
import json
import urllib.request

from harness.waiting import TIMEOUT_S, until


def test_the_other_partitions_are_shown_and_a_cursor_waits_for_the_missing_one(cluster):
    client = cluster[1].client()
    client.create_topic("t", 3, replicas=1)
    client.create_topic("whole")
    cluster.settle()
    client.produce("t", *({"value": str(n), "partition": n % 3, "timestamp_ms": n + 1}
                          for n in range(9)))
    victim, survivor = cluster.leader("t", 0), cluster.leader("t", 1)
    client = survivor.client()
    client.post("/groups/g/commit", {"topic": "t", "partition": 1, "offset": 1})

    def browse(query):
        page = client.get(f"/topics/t/records?partial=true&{query}").json
        values = "".join(record["value"] for record in page["records"])
        return values, page.get("unavailable_partitions"), page["next"]

    url = f"{survivor.url}/topics/t/tail?partial=true"
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with opener.open(url, timeout=TIMEOUT_S) as stream:
        events = (json.loads(line[6:]) for line in stream if line.startswith(b"data: "))
        *shown, cursor = browse("max_records=3")
        assert shown == ["876", None]
        victim.kill9()
        assert next(events) == {"unavailable_partitions": [0]}
        for path in ("", "?partial=false", "/records", "/tail"):
            answer = client.get("/topics/t" + path)
            assert answer.status == 503 and "partition 0" in answer.error
        assert client.get("/topics/t?partial=perhaps").status == 400
        *shown, cursor = browse(f"max_records=3&next={cursor}")
        assert shown == ["542", [0]]
        assert browse("") == ("875421", [0], None)
        assert browse("order=oldest&timestamp_ms=5") == ("4578", [0], None)
        assert browse("partition=0") == ("", [0], None)
        assert browse("partition=1") == ("741", None, None)
        unread = browse("max_records=1")[2]

        warning = "t: partition 0 is unreadable"
        described = survivor.esk("topic", "describe", "t", check=False)
        assert [line.split()[:3] for line in described.stdout.splitlines()[1:4]] == [
            ["1", "0", "3"], ["2", "0", "3"], []]
        consumed = survivor.esk("consume", "t", check=False)
        assert consumed.stdout.split() == list("147258")
        assert all(run.returncode == 1 and warning in run.stderr for run in (described, consumed))
        assert warning in survivor.esk("topic", "list").stderr
        assert "leaves out 1 unreadable" in survivor.esk("group", "offsets", "g").stderr
        survivor.esk("produce", "t", "-p", "2", "--batch", "1", stdin="a\nb\n")
        assert [next(events)["value"] for _ in "ab"] == ["a", "b"]

        victim.start()
        assert next(events) == {"unavailable_partitions": []}
        client.produce("t", {"value": "c", "partition": 0})
        assert next(events)["value"] == "c"
    assert browse(f"next={cursor}") == ("310", None, None)
    assert browse(f"next={unread}") == ("c76543210", None, None)
    for node in cluster:
        if node is not survivor:
            node.kill9()
    until(lambda: "whole: partition 0 is unwritable" in survivor.esk("topic", "list").stderr)
