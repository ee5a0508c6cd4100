# SPDX-License-Identifier: Apache-2.0
"""A dump, an export or a file means in its new topic what it meant before."""
import json
import re
import stat
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esk_binary
from harness.transactions import Producer


def dump(broker, topic, *options):
    return [json.loads(line)
            for line in broker.esk("consume", topic, "--json", *options).stdout.splitlines()]


def compacted_keys(client, topic, partition=0):
    """The keys that remain once the tombstones are gone."""
    for _ in range(3):
        for _ in range(2):
            client.produce(topic, {"key": "last", "value": "x" * 5000, "partition": partition})
        assert client.post("/admin/run-compaction").status == 200
    return {record["key"] for record in client.consume(topic, partition)["records"]} - {"last"}


def test_an_empty_value_stays_empty_and_a_tombstone_deletes(broker, client, tmp_path):
    settings = {"cleanup_policy": "compact", "segment_bytes": 4096, "tombstone_retention_ms": 0}
    for topic in "old", "dumped":
        client.create_topic(topic, **settings)
    client.produce("old", {"key": "member", "value": "", "keep_empty": True},
                   {"key": "null", "value": None})
    broker.esk("produce", "old", "--records", stdin='{"key":"page","value":""}\n')
    lines = broker.esk("consume", "old", "--json").stdout
    broker.esk("produce", "dumped", "--records", stdin=lines)
    assert broker.esk("search", "old", "--record-key", "member", "--json").stdout in lines
    file = tmp_path / "old.jsonl"
    file.with_suffix(".jsonl.part").touch(0o644)
    broker.esk("topic", "export", "old", file)
    assert stat.S_IMODE(file.stat().st_mode) == 0o600
    broker.esk("topic", "import", "imported", file)
    assert dump(broker, "dumped") == dump(broker, "imported") == dump(broker, "old")
    for topic in "old", "dumped", "imported":
        assert compacted_keys(client, topic) == {"member"}


def test_a_dump_over_es01_tells_empty_values_from_tombstones(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    broker.client().create_topic("t", cleanup_policy="compact")
    broker.client().produce("t", {"key": "member", "value": "", "keep_empty": True},
                            {"key": "null", "value": None}, {"key": "page", "value": ""})
    way = "--binary", "--binary-server", broker.door("binary")
    assert dump(broker, "t", *way) == dump(broker, "t", *way, "--follow", "--max", "3") == dump(
        broker, "t")


def test_a_forwarded_empty_value_stays_empty(make_cluster):
    client = make_cluster(2).settle()[1].client()
    for topic, fields in ("plain", {}), ("keyed", {"idempotency_key": "a"}):
        client.create_topic(topic, 2, cleanup_policy="compact", segment_bytes=4096,
                            tombstone_retention_ms=0)
        for partition in 0, 1:
            client.produce(topic, {"key": "member", "value": "", "keep_empty": True,
                                   "partition": partition, **fields})
            assert compacted_keys(client, topic, partition) == {"member"}


def test_dumps_of_kcat_and_rpk_and_the_fields_of_a_produce(broker, client):
    client.create_topic("t")
    place = {"topic": "a", "partition": 0, "offset": 7, "key": "k"}
    kcat = place | {"tstype": "create", "ts": 1000, "broker": 1, "payload": "",
                    "headers": ["z", "1", "a", None, "z", "2"]}
    rpk = place | {"timestamp": 2000, "headers": [{"key": "z", "value": "3"}]}
    job = {"value": "job", "delay_ms": 3600000, "idempotency_key": "one"}
    text = "\n".join([json.dumps(kcat), json.dumps(rpk, indent=2).replace("\n", " \n"),
                      json.dumps(job), json.dumps(job),
                      '{"value":"a","kee":"k"}', '{"value":"b","timestamp":5}',
                      '{"value":"end"}', "{"])
    sent = broker.esk("produce", "t", "--records", stdin=text, check=False)
    assert sent.returncode == 1 and len(re.findall("it was not sent", sent.stderr)) == 3
    assert "the unknown field kee would be lost; remove it, or rename it to key" in sent.stderr
    first, second, delayed, last = dump(broker, "t")
    assert first == {"partition": 0, "offset": 0, "timestamp_ms": 1000, "key": "k", "value": "",
                     "keep_empty": True, "headers": {"z": ["1", "2"], "a": None}}
    assert second == {"partition": 0, "offset": 1, "timestamp_ms": 2000, "key": "k", "value": None,
                      "headers": {"z": "3"}}
    assert int(delayed["headers"]["esker-deliver-at-ms"]) > delayed["timestamp_ms"] + 3000000
    assert last["value"] == "end"
    assert "--records" in broker.esk("produce", "t", stdin=json.dumps(kcat)).stderr


def test_a_json_document_is_never_cut_unasked(broker, client, tmp_path):
    client.create_topic("t")
    document = json.dumps({"id": 17, "items": ["tea"] * 50000}, indent=2) + "\n"
    file = tmp_path / "order.json"
    for text in (document, "\n" + document * 2, "[\r\n1\r\n]", '{"a":\n1}',
                 "[\n" * 70 + "]\n" * 70, '{\r\n"a":"\\ud83d",\r\n"b":NaN\r\n}'):
        file.write_text(text)
        for refused in (broker.esk("produce", "t", file, check=False),
                        broker.esk("produce", "t", stdin=text, check=False)):
            assert refused.returncode == 1 and "--whole" in refused.stderr
    assert client.values("t") == []
    file.write_text(document)
    broker.esk("produce", "t", "--whole", "--key-field", ".id", file, file)
    broker.esk("produce", "t", "--raw", stdin="[\n]\n")
    broker.esk("produce", "t", stdin="[INFO] a\n{\n")
    assert client.values("t") == [document, document, "[", "]", "[INFO] a", "{"]


@pytest.mark.parametrize("key", ["user-1", "0cc175b9c0f1b6a831c399e269772661"])
def test_a_record_key_is_not_taken_for_a_secret(broker, client, key):
    client.create_topic("t")
    refused = broker.esk("produce", "t", "--key", key, stdin="paid\n", check=False)
    assert refused.returncode == 2 and "--record-key" in refused.stderr
    assert client.values("t") == []


def test_a_long_keyed_input_takes_few_keys_and_is_stored_once(broker, client):
    client.create_topic("t", partitions=2)

    def send(count, key="run"):
        return json.loads(broker.esk("produce", "t", "--idempotency-key", key, "--json",
                                     stdin="".join(f"{n}\n" for n in range(count))).stdout)

    assert send(103000)["records"] == 103000
    again = send(105000)
    assert (again["records"], again["records_known"]) == (2000, 103000)
    assert sorted(map(int, broker.esk("consume", "t").stdout.split())) == list(range(105000))
    probes = client.produce("t", {"value": "99999", "idempotency_key": "run:100000"},
                            {"value": "100000", "idempotency_key": "run:100001"})
    assert ["duplicate" in result for result in probes] == [True, False]


def test_consume_resumes_at_its_written_offsets_and_names_deleted_ones(broker, client, tmp_path):
    client.create_topic("t", partitions=2)
    client.produce("t", *({"value": f"{p}/{n}", "partition": p} for p in (0, 1) for n in range(4)))
    file = tmp_path / "next"
    first = broker.esk("consume", "t", "--max", "5", "--write-offsets", file)
    uuid = client.consume("t", with_topic_id=1)["topic_uuid"]
    assert file.read_text() == f"0=4,1=1@{uuid}\n"
    broker.esk("consume", "t", "--group", "g", "--max", "5")
    broker.esk("topic", "trim", "t", "--partition", "1", "--before", "2", "--yes")
    second = broker.esk("consume", "t", "--offset", f"0=4,1=1@{uuid}", "--write-offsets", file,
                        check=False)
    assert first.stdout + second.stdout == "0/0\n0/1\n0/2\n0/3\n1/0\n1/2\n1/3\n"
    assert file.read_text() == f"0=4,1=4@{uuid}\n"
    for said, code in ((second, 1), (broker.esk("consume", "t", "--offset", "1", check=False), 1),
                       (broker.esk("consume", "t", "--group", "g"), 0)):
        assert said.returncode == code
        assert said.stderr == ("esk: t/1: offsets 1 to 1 have been deleted; "
                               "reading continues at offset 2\n")
    assert broker.esk("consume", "t").stderr == ""
    for offsets, code in ("0=5", 1), ("2=0", 1), ("0=1,0=2", 2), ("0=", 2):
        assert broker.esk("consume", "t", "--offset", offsets, check=False).returncode == code
    broker.esk("topic", "delete", "t")
    client.create_topic("t", partitions=2)
    client.produce("t", *({"value": "new", "partition": p} for p in (0, 1) for _ in range(9)))
    refused = broker.esk("consume", "t", "--offset", file.read_text().strip(), check=False)
    assert (refused.returncode, refused.stdout) == (1, "") and "another topic" in refused.stderr


@pytest.mark.parametrize("command", [("topic", "export", "t", "-"),
                                     ("search", "t", "--contains", "behind")])
def test_only_the_transactions_that_were_open_are_awaited(broker, client, command):
    client.create_topic("t")
    early, late = Producer(broker.kafka(), "early"), Producer(broker.kafka(), "late")
    early.send("t", "open")
    client.produce("t", "behind")
    refused = broker.esk(*command, "--wait", "0s", check=False)
    assert refused.returncode == (3 if "search" in command else 1) and "'early'" in refused.stderr
    with subprocess.Popen([esk_binary(), "--server", broker.url, *command], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert "waiting for an open transaction" in process.stderr.readline()
        late.send("t", "later")
        early.end(commits=True)
        assert "behind" in process.communicate(timeout=TIMEOUT_S)[0]
    assert process.returncode == 0


def test_an_import_keeps_the_retention_and_whether_it_was_chosen(broker, client, make_broker):
    client.create_topic("unchosen", default_retention_ms=5000000)
    client.create_topic("chosen", retention_ms=5000000)
    plain, other = make_broker(), make_broker("--topic-default", "retention_ms=1h")
    for target, topic, is_chosen in ((plain, "unchosen", False), (plain, "chosen", True),
                                     (other, "unchosen", True)):
        target.esk("topic", "import", "-", stdin=broker.esk("topic", "export", topic, "-").stdout)
        copy = target.client().get(f"/topics/{topic}").json
        assert (copy["config"]["retention_ms"], copy["retention_chosen"]) == (5000000, is_chosen)


def test_an_output_file_that_is_a_link_stays_a_link(broker, client, tmp_path):
    client.create_topic("linked")
    client.produce("linked", "v")
    (tmp_path / "real").write_text("old")
    (tmp_path / "link").symlink_to("real")
    broker.esk("consume", "linked", "--write-offsets", str(tmp_path / "link"))
    assert (tmp_path / "link").is_symlink() and (tmp_path / "real").read_text().startswith("0=1@")
