# SPDX-License-Identifier: Apache-2.0
"""Where the broker or esk cannot do what was probably meant, they say so."""
import json
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esk_binary
from harness.certificates import Authority
from harness.kafka import frame
from harness.kafka_errors import Errors
from harness.transactions import Producer

WARNING = "X-Es-Warning"
CONSUMED = '{"partition":0,"offset":0,"timestamp_ms":5,"key":"u1","value":"a"}'


@pytest.fixture
def client(broker):
    client = broker.client()
    client.create_topic("t")
    return client


def stored(client):
    return [(record["key"], record["value"]) for record in client.consume("t")["records"]]


def open_transaction(kafka, name, topic="t"):
    producer = Producer(kafka, name)
    assert producer.send(topic, "uncommitted") == Errors.NONE
    return producer


def test_export_and_consume_name_the_transaction_that_they_stop_at(broker, client, data_root):
    client.create_topic("other")
    client.produce("t", "before")
    open_transaction(broker.kafka(), "elsewhere", "other")
    producer = open_transaction(broker.kafka(), "billing/7")
    client.produce("t", "behind")
    export = broker.esk("topic", "export", "t", str(data_root / "export"), "--json")
    assert json.loads(export.stdout) == {"records": 1, "offsets_behind_transactions": 2}
    consume = broker.esk("consume", "t")
    assert consume.stdout == "before\n"
    for result, done in (export, "exported"), (consume, "read"):
        assert f"t/0: offsets 1 to 2 were not {done}" in result.stderr
        assert "transaction 'billing/7'" in result.stderr and "elsewhere" not in result.stderr
    assert client.get("/topics/t/partitions").json["open_transactions"] == \
        [{"partition": 0, "stable_offset": 1}]
    assert broker.esk("consume", "t", "--isolation", "read_uncommitted").stderr == ""
    assert producer.end(False) == Errors.NONE
    client.consume("t", offset=1, wait_ms=30000)
    assert broker.esk("topic", "export", "t", str(data_root / "whole")).stderr == ""


def test_a_reader_is_told_of_a_transaction_but_not_its_id(make_broker):
    broker = make_broker("--auth", "required")
    broker.admin().create_topic("t")
    key = {"name": "k", "acls": [{"action": "write", "topic_prefix": "t"}]}
    secret = broker.admin().post("/admin/keys", key).json["secret"]
    kafka = broker.kafka()
    kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
    kafka.call("SaslAuthenticate", 2, AuthBytes=f"\0k\0{secret}".encode())
    open_transaction(kafka, "billing")
    told = broker.esk("consume", "t", "--key", secret).stderr
    assert "after an open transaction" in told and "admin" in told and "billing" not in told
    assert broker.esk("produce", "t", "--key", secret, stdin="a\n").stderr == ""


def test_the_key_option_is_not_the_records_key(broker, client):
    told = broker.esk("produce", "t", "--key", "user-1", stdin="a\n").stderr
    assert "--record-key" in told and "user-1" not in told
    assert broker.esk("produce", "t", "--record-key", "user-1", stdin="b\n").stderr == ""
    assert stored(client) == [(None, "a"), ("user-1", "b")]
    assert broker.esk("produce", "t", "--record-key", "k", "--records", check=False).returncode == 2


def test_json_that_is_stored_as_plain_lines_gets_one_warning(broker, client):
    written = []
    for lines, warning in [
        (["[", CONSUMED + ",", CONSUMED, "]"], "line 1 begins a JSON array"),
        ([f"[{CONSUMED}]"], "line 1 is a JSON array of records"),
        (['{"key":"u1","value":"a"}'] * 2, "line 1 looks like a record"),
        (["// exported", CONSUMED], "line 2 looks like a record"),
        (['{"sensor":1,"value":2}', "[1,2]", "[info] started"], None),
    ]:
        told = broker.esk("produce", "t", "--json", stdin="\n".join(lines)).stderr.splitlines()
        assert [warning in line and "--records" in line for line in told] == [True] * bool(warning)
        written += lines
    assert stored(client) == [(None, line) for line in written]
    assert broker.esk("produce", "t", "--json", "--raw", stdin=CONSUMED).stderr == ""
    told = broker.esk("produce", "t", "--records", stdin='{"value":"a","partiton":0}\n' * 2).stderr
    assert told.count("partiton is ignored, perhaps partition is meant") == 1


def test_http_names_what_it_ignores_in_a_header(client):
    def produce(query="", **fields):
        answer = client.post("/topics/t/produce" + query, {"records": [{"value": "v"}]} | fields)
        assert answer.status == 200
        return answer.headers[WARNING]

    assert produce() is None and produce(records=[json.loads(CONSUMED)]) is None
    assert produce(records=[{"value": "v"}, {"value": "v", "partiton": 2, "zzzzzzzz": 1}]) == (
        "unknown field records[1].partiton was ignored, perhaps partition is meant; "
        "unknown field records[1].zzzzzzzz was ignored")
    assert "perhaps producer_id is meant" in produce(producerid="p")
    assert produce("?partition=2") == "unknown parameter partition was ignored"
    assert produce(**{"a\r\nX-Other: é": 1}) == "unknown field a??X-Other: ?? was ignored"
    assert len(produce(**{f"{n}" * 30: 1 for n in range(5000)})) <= 400
    answer = client.get("/topics/t/consume?partition=0&offset=0&max_record=1")
    assert "perhaps max_records is meant" in answer.headers[WARNING]
    commit = {"topic": "t", "partition": 0, "offset": 0, "metadata": "m"}
    assert "metadata was ignored" in client.post("/groups/g/commit", commit).headers[WARNING]
    join = {"topics": ["t"], "memberid": "m"}
    assert "member_id is meant" in client.post("/groups/g/join", join).headers[WARNING]


def test_esk_takes_kafkas_names_of_settings(broker):
    broker.esk("topic", "create", "t", "--config", "retention.ms=1h", "--config",
               "cleanup.policy=compact")
    changed = broker.esk("topic", "config", "t", "delete.retention.ms=5", "--json").stdout
    wanted = {"retention_ms": 3600000, "cleanup_policy": "compact", "tombstone_retention_ms": 5}
    assert json.loads(changed).items() >= wanted.items()
    refused = broker.esk("topic", "config", "t", "compression.zstd.level=3", check=False)
    assert refused.returncode == 2 and "no effect in Esker" in refused.stderr
    refused = broker.esk("topic", "config", "t", "leader.replication.throttled.replicas=*",
                         check=False)
    assert refused.returncode == 2 and "use kafka-configs.sh" in refused.stderr


def test_lists_have_sizes_and_lag(broker, client):
    client.produce("t", "a", "b", "c")
    broker.esk("group", "commit", "g", "t", "0", "1")
    size = client.get("/topics/t").json["partitions"][0]["size_bytes"]
    assert size > 0 and broker.esk("topic", "list").stdout.split()[3:] == ["t", "1", str(size)]
    assert broker.esk("group", "list").stdout.split()[6:11] == ["g", "0", "0", "t", "2"]


def test_a_lag_that_lacks_a_partition_says_so(cluster):
    cluster[1].client().create_topic("t", 3, replicas=1)
    lost = cluster.settle().leader("t")
    broker = next(each for each in cluster if each is not lost)
    broker.esk("group", "commit", "g", "t", "0", "0")
    assert "unavailable_partitions" not in cluster.get(broker, "/groups/g")
    count = sum(cluster.leader("t", partition) is lost for partition in range(3))
    lost.kill9()
    cluster.until(lambda: broker.client().get("/groups?totals=1").status == 200)
    for command in ["list"], ["describe", "g"]:
        assert f"lag of g leaves out {count} unreadable" in broker.esk("group", *command).stderr


def test_a_retention_pass_tells_of_segments_that_are_still_open(broker, client):
    client.produce("t", "kept")
    assert "no sealed segment is beyond retention" in broker.esk("admin", "run-retention").stderr
    assert "still open" in broker.esk("admin", "run-compaction").stderr
    assert client.put("/topics/t/config", {"retention_bytes": 1}).status == 200
    assert "1 segment is beyond retention but still open" in \
        broker.esk("admin", "run-retention").stderr
    assert client.post("/admin/run-retention").json == \
        {"segments_deleted": 0, "bytes_freed": 0, "open_segments_kept": 1}


def test_kafka_decode_writes_json_without_lines():
    def decode(*arguments, data=b""):
        result = subprocess.run([esk_binary(), "kafka", "decode", "--json", *arguments], input=data,
                                capture_output=True, timeout=TIMEOUT_S, check=False)
        return result.returncode, [json.loads(line) for line in result.stdout.splitlines()]

    request = frame("DeleteGroups", 0, {"GroupsNames": ["g"]})
    code, lines = decode(data=request * 2)
    assert (code, [line["body"] for line in lines]) == (0, [{"groupsNames": ["g"]}] * 2)
    assert decode("--request", "DeleteGroups", "--version", "0", request.hex()) == (0, lines[:1])
    code, lines = decode(data=request + request[:-2])
    assert code == 1 and lines[0]["ok"] and not lines[-1]["ok"]


@pytest.mark.parametrize("option, encoding", [
    ("--tls-cert", "utf-16"), ("--tls-key", "utf-16-le"), ("--tls-client-ca", "utf-16-be")])
def test_a_pem_file_in_utf16_is_refused_with_the_cause(make_broker, data_root, option, encoding):
    pair = Authority(data_root).server()
    files = {"--tls-cert": pair.certificate, "--tls-key": pair.key,
             "--tls-client-ca": pair.certificate}
    (data_root / "saved").write_text(files[option].read_text(), encoding=encoding)
    files[option] = data_root / "saved"
    broker = make_broker(*(str(word) for item in files.items() for word in item), start=False)
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    assert f"{option}: {files[option]} is UTF-16" in broker.wait_for_event("failed")["text"]
