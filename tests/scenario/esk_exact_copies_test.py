# SPDX-License-Identifier: Apache-2.0
"""What esk copies from a file, a dump or an export is exact, or is refused."""
import json
import subprocess
import zlib

import pytest

from harness import Broker
from harness.broker import TIMEOUT_S, esk_binary


def load(broker: Broker, text: str, *options: str) -> subprocess.CompletedProcess[str]:
    broker.esk("topic", "create", "t", "--if-not-exists")
    return broker.esk("produce", "t", *options, stdin=text, check=False)


def test_a_doubtful_first_row_needs_header_line(broker: Broker) -> None:
    for text in ("Ann,ann@example.com\nBob,bob@example.com\n", "Ann,paid\nBob,paid\n",
                 "ORD-998,tea\nORD-1002,rum\n", "tea,$3.50\nrum,$12.00\n",
                 "Customers,Northern region\nName,City\nAnn,Bonn\n",
                 "Stock,Northern region\narticle,left\ntea,3\nrum,4\n",
                 "time,temperature\ns,°C\n1,20.5\n2,21\n"):
        refused = load(broker, text, "--csv")
        assert refused.returncode == 1 and "--header-line" in refused.stderr, text
    assert broker.client().values("t") == []
    load(broker, text, "--csv", "--header-line", "1", "--from-line", "3")
    assert [json.loads(value)["time"] for value in broker.client().values("t")] == ["1", "2"]


def test_ordinary_csv_needs_no_option(broker: Broker) -> None:
    for text in ("who,where\nAnn,Bonn\nBob,Graz\nCy,Bern\n", "name,age\nAnn,N/A\nBob,31\nCy,7\n",
                 "q1,q2\nyes,no\nno,no\nno,yes\n", "firm,sales\nShell,3\nBP,4\nTotal,5\n",
                 "field,type\nname,string\nid,int\ndate,date\n", 'a,b\nx,1\ny,2\n"Total",3\n'):
        assert load(broker, text, "--csv").stdout == "3 records written\n", text


@pytest.mark.parametrize("text", [
    "setting,value\nhost,localhost\nport,80\nretries,3\n", "login,admin\nroot,admin\nbob,user\n",
    "Setting,Value\nhost,localhost\nport,80\nretries,3\n", "Name,Admin\nAnn,Admin\nBob,no\n",
    "user,score\nann,pending\nbob,3\ncid,4\n", "name,size\nshirt,m\nshoe,42\n",
    "Vorname,Stadt\nAnn,Bonn\n", "who,active\nann,yes\nbob,no\n", "id,paid\nx,pending\ny,failed\n"])
def test_a_header_of_words_needs_no_option(broker: Broker, text: str) -> None:
    assert load(broker, text, "--csv").returncode == 0
    names, *rows = (line.split(",") for line in text.splitlines())
    assert [json.loads(value) for value in broker.client().values("t")] == [
        dict(zip(names, row, strict=True)) for row in rows]


@pytest.mark.parametrize("text", [
    "depth,temp\nm,degC\n1,2\n", "station,depth\n,m\nA,1\n", "name,weight\ntext,kg\na,1\nb,2\n",
    "name,speed\ntext,km/h\na,1\nb,2\n", "Stock,North\narticle,left\ntea,3\nrum,4\n",
    "login,ann\nlogout,bob\nlogin,cy\n", "ann,paid\nbob,paid\n", "ann,yes\nbob,no\n",
    "Monday,soup\nTuesday,fish\n", "tea,shipped\nrum,pending\n"])
def test_units_titles_and_data_stay_in_doubt(broker: Broker, text: str) -> None:
    refused = load(broker, text, "--csv")
    assert refused.returncode == 1 and "--header-line" in refused.stderr
    assert broker.client().values("t") == []


def test_an_unlabelled_sum_of_two_rows_is_no_record(broker: Broker) -> None:
    result = load(broker, "region,sales\nnorth,10\nsouth,20\n,30\n", "--csv")
    assert result.returncode == 1 and "the sums of the rows above" in result.stderr
    assert len(broker.client().values("t")) == 2
    for text in "region,sales\nnorth,10\n,10\n", "region,sales\nnorth,10\nsouth,20\n,31\n":
        assert load(broker, text, "--csv").returncode == 0


def test_rows_of_sums_are_no_records(broker: Broker) -> None:
    result = load(broker, "item;cost\ntea;1.000,5\nrum;2\nSubtotal;1.002,50\ngin;4\nSubtotal;4\n"
                          ";1006,5\n", "--csv")
    assert result.returncode == 1 and result.stderr.count("the sums of the rows above") == 3
    items = [json.loads(value)["item"] for value in broker.client().values("t")]
    assert items == ["tea", "rum", "gin"]


@pytest.mark.parametrize("preamble", ["\n", "// an order\n", "# a\n\n/* b\n*/\n", "```json\n"])
def test_a_json_document_after_a_preamble_is_not_cut(broker: Broker, preamble: str) -> None:
    broker.client().create_topic("t")
    with subprocess.Popen([esk_binary(), "--server", broker.url, "produce", "t"], text=True,
                          stdin=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdin is not None
        process.stdin.write(preamble)
        process.stdin.flush()
        broker.esk("ping")  # The preamble may thus be read by itself.
        _, said = process.communicate('{\n "id": 1\n}\n```\n', TIMEOUT_S)
    assert process.returncode == 1 and "--whole" in said and broker.client().values("t") == []


def test_blank_lines_are_records_only_in_text(broker: Broker) -> None:
    assert "2 empty lines were skipped" in load(broker, '\n{"a":1}\n \n{"a":2}\n').stderr
    load(broker, "\n# a\n\nb\n")
    load(broker, "{}\n\n", "--raw")
    assert broker.client().values("t") == ['{"a":1}', '{"a":2}', "", "# a", "", "b", "{}", ""]


@pytest.mark.parametrize(("partitions", "options"), [(6, []), (6, ["--keep-partitions"]), (4, [])])
def test_a_dump_does_not_fix_a_new_topic_to_another_partitioner(
        broker: Broker, partitions: int, options: list[str]) -> None:
    keys = [f"user-{number}" for number in range(50)]
    dump = "".join(json.dumps({"topic": "old", "partition": zlib.crc32(key.encode()) % 6,
                               "offset": 0, "tstype": "create", "ts": 1000, "broker": 1, "key": key,
                               "payload": "v"}) + "\n" for key in keys)
    client = broker.client()
    client.create_topic("t", partitions)
    refused = load(broker, dump, "--records", *options)
    assert refused.returncode == 1 and "--config partitioner=crc32" in refused.stderr
    assert broker.esk("consume", "t").stdout == ""
    for partitioner in "fnv1a", "crc32":
        client.create_topic(partitioner, partitions, partitioner=partitioner)
        broker.esk("produce", partitioner, "--records", *options, stdin=dump)
    assert set(broker.esk("consume", "crc32", "--format", r"%k %p\n").stdout.splitlines()) == {
        f"{key} {zlib.crc32(key.encode()) % partitions}" for key in keys}


def test_an_import_gives_a_new_subject_its_compatibility_level(broker: Broker) -> None:
    client = broker.client()
    client.create_topic("t")
    for subject in "t-value", "used-value":
        broker.esk("schema", "register", subject, "--type", "avro", stdin='"long"')
    broker.esk("schema", "compatibility", "t-value", "--set", "FULL")
    broker.esk("produce", "t", "--encode", stdin="7\n")
    export = broker.esk("topic", "export", "t", "-").stdout
    for topic in "new", "used":
        broker.esk("topic", "import", topic, "-", "--register-schemas", stdin=export)
    assert client.get("/config/new-value").json == {"compatibilityLevel": "FULL"}
    assert client.get("/config/used-value?defaultToGlobal=false").status == 404


def test_an_import_copies_a_subjects_mode_alias_and_normalize(make_broker) -> None:
    source, target = make_broker(), make_broker()
    client = source.client()
    client.create_topic("t")
    for schema in '"int"', '"long"':
        source.esk("schema", "register", "order", "--type", "avro", stdin=schema)
    for path, body in (("/config/t-value", {"alias": "order"}),
                       ("/mode/order", {"mode": "READONLY"}),
                       ("/config/order", {"normalize": True})):
        assert client.put(path, body).status == 200
    source.esk("produce", "t", "--encode", stdin="7\n")
    export = source.esk("topic", "export", "t", "-").stdout
    client = target.client()
    for topic in "new", "new", "second":
        target.esk("topic", "import", topic, "-", "--register-schemas", stdin=export)
        assert client.get(f"/config/{topic}-value?defaultToGlobal=false").json["alias"] == "order"
        assert target.esk("consume", topic, "--decode").stdout == "7\n"
    assert client.get("/subjects").json == ["order"]
    assert client.get("/subjects/order/versions").json == [1, 2]
    assert client.get("/mode/order").json == {"mode": "READONLY"}
    assert client.get("/config/order").json["normalize"] is True


def test_a_first_row_of_words_is_named_or_refused(broker: Broker) -> None:
    said = load(broker, "Ann,Bonn\nBob,Graz\n", "--csv").stderr
    assert "line 1 (Ann, Bonn) names the columns" in said and "--header-line 1" in said
    assert load(broker, "name,city\nBob,Graz\n", "--csv").stderr == ""
    assert load(broker, "who,where\nBob,Graz\n", "--csv", "--header-line", "1").stderr == ""
    assert load(broker, "who,where\nBob,Graz\nwho,where\nCy,Bern\n", "--csv").returncode == 0
    refused = load(broker, "Ann,Bonn\nBob,Graz\nCy,Bern\nDi,Bonn\n", "--csv")
    assert refused.returncode == 1 and "--header-line 1" in refused.stderr


def test_lines_with_keys_tell_null_from_empty_or_are_refused(broker: Broker) -> None:
    def copied(topic: str) -> list[tuple[str | None, str | None]]:
        return [(record.get("key"), record["value"]) for record in client.consume(topic)["records"]]

    client = broker.client()
    records = [(None, "v"), ("", "v"), ("k", None), ("k", ""), (None, None)]
    for topic in "source", "t":
        client.create_topic(topic)
    client.produce("source", *({"key": key, "value": value} for key, value in records))
    refused = load(broker, broker.esk("consume", "source", "-k", ":").stdout, "-k", ":")
    assert refused.returncode == 1 and refused.stderr.count("may stand for null") == 5
    options = "-k", ":", "--null", "-"
    assert load(broker, broker.esk("consume", "source", *options).stdout, *options).returncode == 0
    assert copied("t") == copied("source") == records
    client.create_topic("table", cleanup_policy="compact")
    broker.esk("produce", "table", *options, stdin="kept:\n")
    broker.esk("produce", "table", "-k", ":", "--null", "", stdin="gone:\n")
    assert broker.esk("consume", "table", *options).stdout == "kept:\ngone:-\n"


def test_es01_carries_null_and_empty_values_unless_it_would_confuse_them(make_broker) -> None:
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    options = "-k", ":", "--null", "-"
    binary = "--binary", "--binary-server", broker.door("binary")
    lines = "k:\nk:-\n-:\n-:-\nk:v\n"
    assert load(broker, lines, *options, *binary, "--header", "h=1").returncode == 0
    assert broker.esk("consume", "t", *options).stdout == lines
    assert all(record["headers"] for record in broker.client().consume("t")["records"])
    appended = load(broker, "k:-\n", *options, *binary, "-p0", "--expected-offset", "5")
    assert appended.returncode == 1 and "no null value" in appended.stderr
    broker.client().create_topic("table", cleanup_policy="compact")
    result = broker.esk("produce", "table", *options, *binary, stdin="kept:\ngone:-\n", check=False)
    assert result.returncode == 1 and "line 1: with --binary, an empty value" in result.stderr
    assert broker.esk("consume", "table", *options).stdout == "gone:-\n"


@pytest.mark.parametrize("record", [{"key": "a:b", "value": "v"}, {"key": "-", "value": "v"},
                                    {"key": "k", "value": "-"}, {"key": "k", "value": "a\nb"}])
def test_a_line_that_would_be_read_differently_is_not_printed(broker: Broker,
                                                              record: dict[str, str]) -> None:
    broker.client().create_topic("t")
    broker.client().produce("t", {"key": "k", "value": "a:b"}, record)
    result = broker.esk("consume", "t", "-k", ":", "--null", "-", check=False)
    assert (result.returncode, result.stdout) == (1, "k:a:b\n") and "--json" in result.stderr


def test_comments_and_fences_around_json_lines_are_no_records(broker: Broker) -> None:
    text = '# orders\n/* from\nMonday */\n```json\n{"a":1}\n// late\n{"a":2}\n```\n'
    for options in [], ["--key-field", ".a"]:
        result = load(broker, text, *options)
        assert result.returncode == 0 and "6 lines of comments or fences" in result.stderr
    load(broker, '{"a":3}\n/*.log\nlast\n')
    load(broker, "# title\ntext\n")
    load(broker, "# raw\n{}\n", "--raw")
    assert broker.client().values("t") == [*['{"a":1}', '{"a":2}'] * 2, '{"a":3}', "/*.log", "last",
                                           "# title", "text", "# raw", "{}"]


def test_an_ambiguous_union_in_csv_is_refused_and_not_changed(broker: Broker) -> None:
    fields = [{"name": "id", "type": "int"},
              {"name": "f", "type": ["null", "int", "long", "string", "bytes"]}]
    for topic in "source", "t":
        broker.client().create_topic(topic)
        broker.esk("schema", "register", f"{topic}-value", "--type", "avro",
                   stdin=json.dumps({"type": "record", "name": "R", "fields": fields}))
    broker.esk("produce", "source", "--encode", "--unions", "named",
               stdin='{"id":1,"f":{"long":1}}\n{"id":2,"f":""}\n{"id":3,"f":"a word"}\n')
    result = load(broker, broker.esk("consume", "source", "--decode", "--csv").stdout, "--csv",
                  "--encode")
    assert result.returncode == 1 and result.stderr.count("fits both") == 2
    assert broker.esk("consume", "t", "--decode").stdout == '{"id":3,"f":"a word"}\n'
