# SPDX-License-Identifier: Apache-2.0
"""esk with dead letters as Spring and Kafka Connect write them: binary keys and headers."""
import json
import re
import signal
import subprocess

import pytest

from harness.broker import esk_binary
from harness.framework_letters import (
    FAILURE_HEADERS,
    OWN_HEADERS,
    connect_letter,
    letter_with_all_headers,
    spring_letter,
    write_letter,
)
from harness.guides import check_guide
from harness.kafka import batch

VALUES = ['{"id":1,"total":20}', '{"id":2,"total":-5}']


@pytest.fixture
def broker(make_broker):
    return make_broker("--bind-binary", "127.0.0.1:0")


@pytest.fixture
def letters(broker, client):
    for topic in "orders", "orders-dlt":
        client.create_topic(topic, 3)
    for n, value in enumerate(VALUES, 1):
        write_letter(broker, "orders-dlt", spring_letter(4710 + n, value, n), n)


def stored(broker, topic, *left_out):
    lines = broker.esk("consume", topic, "--json", "-e", "base64").stdout.splitlines()
    return [json.loads(line) | dict.fromkeys(left_out) for line in lines]


def test_only_what_is_printed_can_be_unprintable(broker, client):
    client.create_topic("t")
    records = [{"value": "v0"}, {"value": "v1", "headers": [("n", b"\xff")]},
               *({"key": b"\xff", "value": f"v{n}"} for n in range(2, 1200)),
               {"value": "v1200", "headers": [(b"\xff", "x")]}, {"value": "v1201"}]
    broker.kafka().produce("t", batch(*records))
    binary = ["--binary", "--binary-server", broker.door("binary")]
    values = [record["value"] for record in records]
    for command in (["consume", "t"], ["consume", "t", *binary], ["search", "t", "--contains", "v"],
                    ["consume", "t", "-f", "-n", "1202"]):
        assert broker.esk(*command).stdout.split() == values
        assert broker.esk(*command, "--format", r"%s%%k\n").stdout.split()[-1] == "v1201%k"
        for words, count, part in (["-k", ":"], 2, "key"), (["--json"], 1, "header"):
            result = broker.esk(*command, *words, check=False)
            assert result.returncode != 0 and len(result.stdout.splitlines()) == count
            assert f"offset {count}: the next record has a {part} that is not" in result.stderr
    assert len(broker.esk("consume", "t", "--csv").stdout.splitlines()) == 1203
    assert broker.esk("consume", "t", "-g", "g", "-n", "3").stdout.split() == values[:3]
    assert broker.esk("consume", "t", "-g", "g", "-n", "1").stdout.split() == ["v3"]
    broker.kafka().produce("t", batch({"key": "k", "value": b"\xff"}))
    assert broker.esk("consume", "t", "-o", "1202", "--format", "%k %S").stdout == "k 1"


def test_keys_are_shown_found_and_copied_as_integers(broker, client, letters):
    consume = ["consume", "orders-dlt", "--key-format"]
    for more in [], ["--decode"], ["--binary", "--binary-server", broker.door("binary")]:
        result = broker.esk(*consume, "int64", "--format", "%k,", *more)
        assert (result.stdout, result.stderr) == ("4711,4712,", "")
    assert broker.esk("consume", "orders-dlt", "--decode").stderr == ""
    assert broker.esk(*consume, "int64", "--csv", "--columns", "%k").stdout.split()[1:] == [
        "4711", "4712"]
    assert broker.esk("topic", "tail", "orders-dlt", "--key-format", "hex", "-p", "1", "-o", "0",
                      "-n", "1", "--format", "%k").stdout == "0000000000001267"
    assert "a key of another size" in broker.esk(*consume, "int32", "-k", ":", check=False).stderr
    lines = broker.esk(*consume, "int64", "--json", "-e", "base64").stdout
    assert json.loads(lines.splitlines()[0])["key"] == "4711"
    broker.esk("produce", "orders", "--records", "--keep-partitions", stdin=lines)
    assert stored(broker, "orders") == stored(broker, "orders-dlt")

    write_letter(broker, "orders", {"key": b"\xff\xff\xff\xfe", "value": "small"})
    assert broker.esk("search", "orders", "--key-format", "int32", "--record-key=-2",
                      "-k", ":").stdout == "-2:small\n"
    said = broker.esk("search", "orders", "--record-key", "4712", check=False).stderr
    assert "add --key-format int64" in said
    found = client.get("/topics/orders/records?integer_key=-2&integer_key=4712").json["records"]
    assert {record["value"] for record in found} == {"small", VALUES[1]}
    assert client.get("/topics/orders/records?integer_key=1x").status == 400


def test_a_search_sends_one_letter_back(broker, letters):
    found = broker.esk("search", "orders-dlt", "--key-format", "int64", "--record-key", "4712",
                       "--json", "--encoding", "base64").stdout
    broker.esk("produce", "orders", "--records", "--drop-failure-headers", "--partition-header",
               "kafka_dlt-original-partition", stdin=found)
    assert stored(broker, "orders", "headers") == stored(broker, "orders-dlt", "headers")[1:]


def test_the_guide_s_pipes_keep_keys_and_partitions(broker, client, tmp_path):
    origins = {"orders-dlt": "orders", "sink-dlq": "payments"}
    for source, topic in origins.items():
        client.create_topic(source)
        client.create_topic(topic, 3)
    for n, value in enumerate(VALUES, 1):
        write_letter(broker, "orders-dlt", spring_letter(4710 + n, value, n))
        write_letter(broker, "sink-dlq", connect_letter(value, n))
    write_letter(broker, "sink-dlq", connect_letter("of another topic", 0, "refunds"))
    check_guide(broker, "dead-letters.md", tmp_path)
    for source, topic in origins.items():
        assert [json.loads(line)["partition"] for line in broker.esk(
            "consume", topic, "--json", "-e", "base64").stdout.splitlines()] == [1, 2]
        assert stored(broker, topic, "partition", "offset", "headers") == stored(
            broker, source, "partition", "offset", "headers")[:2]


def test_a_letter_returns_with_or_without_the_headers_of_its_failure(broker, client):
    client.create_topic("dlq")
    client.create_topic("clicks", 3)
    write_letter(broker, "dlq", letter_with_all_headers(2))
    line = broker.esk("consume", "dlq", "--json", "-e", "base64").stdout
    command = ["produce", "clicks", "--records", "--partition-header", "__streams.errors.partition"]
    assert broker.esk(*command, stdin=line).stderr.count("--drop-failure-headers") == 1
    assert "Spring" not in broker.esk(*command, "--drop-failure-headers", stdin=line).stderr
    kept, dropped = (each["headers"].keys() for each in client.consume("clicks", 2)["records"])
    assert kept > {*OWN_HEADERS, *FAILURE_HEADERS} and dropped == {*OWN_HEADERS}
    assert "needs --records" in broker.esk("produce", "clicks", "--drop-failure-headers",
                                           stdin=line, check=False).stderr


def test_a_record_without_a_partition_in_its_header_is_not_sent(broker, client):
    client.create_topic("t", 3)
    headers = [{"p": ["1", "2"]}, {}, *({"p": value} for value in (None, "", "-1", "none"))]
    lines = "\n".join(json.dumps({"value": "v", "headers": each}) for each in headers)
    command = ["produce", "t", "--partition-header", "p"]
    assert "needs --records" in broker.esk(*command, stdin=lines, check=False).stderr
    result = broker.esk(*command, "--records", stdin=lines, check=False)
    assert result.returncode == 1 and result.stderr.count("has no header p with") == 5
    assert [client.values("t", n) for n in range(3)] == [[], [], ["v"]]


def test_an_unprintable_header_name_stops_only_its_partition(broker, client):
    client.create_topic("t", 2)
    write_letter(broker, "t", {"value": "a", "headers": [(b"\xff", "x")]})
    write_letter(broker, "t", {"value": "b"}, 1)
    for words in [], ["--binary", "--binary-server", broker.door("binary")]:
        result = broker.esk("consume", "t", "--json", *words, check=False)
        assert result.returncode == 1 and '"value":"b"' in result.stdout


def test_an_unreadable_input_says_how_to_resume(broker, client, tmp_path):
    client.create_topic("t")
    (first := tmp_path / "first").write_text("a\nb\n")
    said = broker.esk("produce", "t", first, "-", stdin="c\rd\r", check=False).stderr
    assert f"--from-line 3, and without any files before {first}" in said
    broker.esk("produce", "t", first, "-", "--from-line", "3", stdin="c\nd\n")
    assert client.values("t") == [*"abcd"]


def test_an_interrupted_csv_file_says_how_to_resume(broker, client, tmp_path):
    client.create_topic("t")
    (path := tmp_path / "rows.csv").write_text("id\n" + "".join(f"r{n}\n" for n in range(20_000)))
    command = ["produce", "t", "--csv", path]
    with subprocess.Popen([esk_binary(), "--server", broker.url, *command, "--batch", "1"],
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as run:
        client.consume("t", wait_ms=30_000)
        run.send_signal(signal.SIGINT)
        [line] = re.findall(r"--from-line (\d+)", run.stderr.read())
    broker.esk(*command, "--from-line", line)
    assert broker.esk("consume", "t").stdout.split() == [f'{{"id":"r{n}"}}' for n in range(20_000)]


@pytest.mark.parametrize(("words", "line"), [
    ([], "%s"), (["--raw"], "%s"), (["-k", ":"], "k:%s"), (["--records"], '{"value":"%s"}'),
    (["--json"], '{"partition":0,"offset":0,"timestamp_ms":1,"key":null,"value":"%s"}')])
def test_from_line_resumes_each_format_as_a_failure_advises(make_broker, tmp_path, words, line):
    broker = make_broker("--max-record-bytes", "1024")
    (client := broker.client()).create_topic("t")
    (tmp_path / "next").write_text(line % "e")
    command = ["produce", "t", *words, "--batch", "2", "-", str(tmp_path / "next")]
    said = broker.esk(*command, stdin="\n".join(line % each for each in [*"abc", "d" * 2000]),
                      check=False).stderr
    assert "lines 3 to 4 were not acknowledged, and" in said and "--from-line 3" in said
    broker.esk(*command, "--from-line", "3", stdin="\n".join(line % each for each in "abcd"))
    assert client.values("t") == [*"abcde"]
