# SPDX-License-Identifier: Apache-2.0
"""esk moves records: lines of JSON in, exports and imports, and through a broker's troubles."""
import base64
import http.server
import json
import subprocess
import threading

import pytest

from harness.broker import ROOT, TIMEOUT_S, esk_binary
from harness.ports import reserved_address


def encoded(data):
    return None if data is None else base64.b64encode(data).decode()


def fill_with_odd_records(client, topic):
    parts = [None, b"", b"text\r\n\"", bytes(range(256)), "é\ufeff".encode()]
    client.create_topic(topic, partitions=3, retention_ms=2**63 - 1, partitioner="murmur2")
    client.produce(topic, *[
        {"key": encoded(key), "value": encoded(value), "timestamp_ms": 1000 * k - v + 5,
         "headers": {"twice": [encoded(key), encoded(value)], "": None}}
        for k, key in enumerate(parts) for v, value in enumerate(parts)], encoding="base64")


def everything(client, topic):
    count = len(client.get(f"/topics/{topic}").json["partitions"])
    return [client.consume(topic, p, encoding="base64", max_records=10000)["records"]
            for p in range(count)]


def start(url, *arguments):
    return subprocess.Popen([esk_binary(), "--server", url, *arguments], stdin=subprocess.PIPE,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, bufsize=1)


def test_produce_reads_what_consume_writes(broker, client):
    fill_with_odd_records(client, "t")
    client.create_topic("copy", partitions=3, partitioner="murmur2")
    broker.esk("produce", "copy", "--json",
               stdin=broker.esk("consume", "t", "--json", "-e", "raw").stdout)
    assert everything(client, "copy") == everything(client, "t")


def test_other_json_is_a_record_only_when_that_is_asked_for(broker, client):
    client.create_topic("t")
    line = '{"key":"k","value":"v","headers":{"a":"1","b":"2"}}'
    broker.esk("produce", "t", "--json", stdin=line)
    result = broker.esk("produce", "t", "--records", "--header", "a=3", stdin=f"{line}\n[]\n",
                        check=False)
    assert result.returncode == 1 and "line 2: a record must be an object" in result.stderr
    assert client.values("t") == [line, "v"]
    assert client.consume("t")["records"][1]["headers"] == {"a": ["1", "3"], "b": "2"}


def test_a_field_is_the_key(broker, client):
    client.create_topic("t")
    good = ['{"id":1,"user":{"id":"\\u00e9"}}', '{"user": {"id": 90071992547409931.10 }}']
    text = "\ufeff" + "\r\n".join([good[0], "", '{"user":{"id":null}}', "{", good[1], ""])
    result = broker.esk("produce", "t", "--json", "--key", ".user.id", stdin=text, check=False)
    assert (result.returncode, json.loads(result.stdout)["lines_not_sent"]) == (1, 2)
    assert "line 3: it has no .user.id" in result.stderr and "line 4: invalid JSON" in result.stderr
    broker.esk("produce", "t", '--key-field=."a.b"[1]', stdin='{"a.b":[0,[true, 2]]}')
    assert [record["key"] for record in client.consume("t")["records"]] == [
        "é", "90071992547409931.10", "[true,2]"]
    assert client.values("t")[:2] == good
    for path in (".", ".a..b", ".a[x]", '."a'):
        assert broker.esk("produce", "t", "--key", path, check=False).returncode == 2


def test_an_export_makes_the_same_topic_elsewhere(broker, client, make_broker, data_root):
    fill_with_odd_records(client, "t")
    client.produce("t", *[{"key": "k", "value": "by hand", "partition": p} for p in range(3)])
    file = data_root / "t.jsonl"
    assert broker.esk("topic", "export", "t", file).stdout == "28 records exported\n"
    other = make_broker()
    assert other.esk("topic", "import", file).stdout == "28 records written\n"
    assert everything(other.client(), "t") == everything(client, "t")
    assert other.client().get("/topics/t/config").json == client.get("/topics/t/config").json
    client.create_topic("wide", partitions=7)
    broker.esk("topic", "import", "wide", "-", stdin=broker.esk("topic", "export", "t", "-").stdout)
    home = client.produce("wide", {"key": "k", "value": ""})[0]["partition"]
    assert [record["key"] for record in everything(client, "wide")[home]].count("aw==") == 4


def test_an_export_of_version_1_is_read_also_as_windows_saves_it(broker, client):
    text = (ROOT / "tests" / "golden" / "export-v1.jsonl").read_text(encoding="utf-8")
    broker.esk("topic", "import", "-", stdin="\ufeff" + text.replace("\n", "\r\n\r\n \t\r\n"))
    again = broker.esk("topic", "export", "golden", "-").stdout
    assert again.splitlines()[1:] == text.splitlines()[1:]
    lines = text.splitlines(keepends=True)
    for wrong, why in [("".join(lines[1:]), "not the beginning of an export"),
                       ("", "input is empty"),
                       ("".join(lines[:-1]), "the export is truncated here"),
                       (text.replace('export":1', 'export":2'), "later version"),
                       (lines[0] + lines[-1], "has 0 records"), (text * 2, "after the end")]:
        result = broker.esk("topic", "import", "-", stdin=wrong, check=False)
        assert result.returncode == 1 and why in result.stderr


def test_an_export_goes_on_wherever_it_was_cut(broker, client, data_root):
    fill_with_odd_records(client, "t")
    file, part = data_root / "t.jsonl", data_root / "t.jsonl.part"
    broker.esk("topic", "export", "t", file)
    whole = file.read_bytes()
    client.produce("t", "later")
    line_end = whole.index(b"\n", len(whole) // 2)
    for size in (whole.index(b"\n") + 1, line_end - 9, line_end, line_end + 1, len(whole)):
        part.write_bytes(whole[:size])
        assert "resuming after" in broker.esk("topic", "export", "t", file).stderr
        assert file.read_bytes() == whole and not part.exists()
    client.create_topic("other")
    part.write_bytes(whole)
    assert "remove it" in broker.esk("topic", "export", "other", file, check=False).stderr
    assert part.read_bytes() == whole


def test_an_export_does_not_go_on_with_another_topic_of_its_name(broker, client, data_root):
    file, part = data_root / "t.jsonl", data_root / "t.jsonl.part"
    client.create_topic("t")
    client.produce("t", *[{"value": "old", "timestamp_ms": time} for time in (1, 2)])
    begun = "".join(broker.esk("topic", "export", "t", "-").stdout.splitlines(keepends=True)[:2])
    part.write_text(begun)
    client.post("/topics/t/trim", {"offset": 1})  # it stays the same topic
    assert broker.esk("topic", "export", "t", file).stdout == "2 records exported\n"
    part.write_text(begun)
    client.delete("/topics/t")
    client.create_topic("t")
    client.produce("t", "new", "new")
    assert "remove it" in broker.esk("topic", "export", "t", file, check=False).stderr
    assert part.read_text() == begun


def test_an_import_goes_on_and_writes_nothing_twice(make_broker):
    broker = make_broker("--auth", "required", "--max-record-bytes", "2000")
    admin = broker.admin()
    key = admin.post("/admin/keys", {
        "name": "w", "acls": [{"action": "write", "topic_prefix": "*"}]}).json["secret"]
    for name in ("t", "copy"):
        admin.create_topic(name, partitions=2)
    admin.produce("t", *map(str, range(3000)))
    text = broker.esk("--key", key, "topic", "export", "t", "-").stdout
    lines = text.splitlines(keepends=True)
    lines[2001] = lines[2001].replace('"value":"', '"value":"' + " " * 3000)  # too large at first
    text = "".join(lines)
    command = ["--key", key, "topic", "import", "copy", "-", "--batch"]
    cut = broker.esk(*command, "200", stdin=text, check=False)
    assert cut.returncode == 1 and "run the same command again" in cut.stderr
    broker.kill9()
    broker = make_broker("--auth", "required", data_dir=broker.data_dir)
    assert broker.esk(*command, "777", stdin=text).stdout == \
        "1000 records written, and 2000 by an earlier run\n"
    assert broker.esk(*command, "5000", stdin=text).stdout.startswith("0 records")
    again = broker.esk("--key", key, "topic", "export", "copy", "-").stdout
    assert again.splitlines(keepends=True)[1:] == lines[1:]


@pytest.mark.parametrize("is_piped", [False, True])
def test_an_import_goes_on_only_with_the_same_content(broker, client, data_root, is_piped):
    def take(text):
        (data_root / "file").write_text(text)
        return broker.esk("topic", "import", "copy", "-" if is_piped else data_root / "file",
                          "--batch=1", stdin=text, check=False)

    client.create_topic("t")
    client.produce("t", *"abc")
    whole = broker.esk("topic", "export", "t", "-").stdout
    head, _, *rest, end = whole.splitlines(keepends=True)
    refused = take("".join([head, *rest, end]))
    assert refused.returncode == 1 and "has 2 records, and its last line says 3" in refused.stderr
    assert client.get("/topics/copy").status == 404
    filtered = "".join([head, *rest, refused.stderr.split()[-1]])
    for text in (filtered, whole, whole.replace("\n", "\r\n"), whole.replace('"b"', '"X"')):
        assert take(text).returncode == 0
    assert "".join(client.values("copy")) == "bc" + "abc" + "aXc"


@pytest.mark.parametrize("old, new", [
    ("", ""), ('"key":null', '"note":null'), ('"value":"a"', '"payload":"a"'),
    ('"value":"a"', '"value":"a","note":1'), ('"offset":0', '"offset": 0'), ("}\n", "} \n"),
    ('"value":"a"', '"value":"YQ==","encoding":"base64"'), ('{"h":"1"}', '["h","1"]')])
def test_an_import_copies_only_lines_that_a_produce_accepts(broker, client, old, new):
    client.create_topic("t", partitions=2)
    client.produce("t", {"value": "a", "partition": 0},
                   {"key": "", "value": None, "headers": {"h": "1"}, "partition": 1},
                   {"key": "\u00e9\0", "value": '"\\}', "headers": {"h": [None, ""]},
                    "partition": 1})
    text = broker.esk("topic", "export", "t", "-").stdout
    assert old in text
    broker.esk("topic", "import", "copy", "-", stdin=text.replace(old, new))
    assert everything(client, "copy") == everything(client, "t")


def test_binary_json_has_headers(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client = broker.client()
    client.create_topic("t")
    client.produce("t", "bare", {"value": "v", "headers": {"b": ["2", "1"], "a": None}})
    lines = broker.esk("--binary-server", broker.door("binary"), "consume", "t", "--json", "-b")
    assert list(map(json.loads, lines.stdout.splitlines())) == client.consume("t")["records"]


@pytest.mark.parametrize("way", [[], ["--binary"]])
def test_produce_goes_on_through_a_restart(make_broker, way):
    broker = make_broker("--bind", reserved_address(), "--bind-binary", reserved_address())
    broker.client().create_topic("t")
    process = start(broker.url, "--binary-server", broker.door("binary"), "--timeout", "2s",
                    "produce", "t", *way)
    process.stdin.write("a\n")
    assert broker.client().consume("t", wait_ms=30000)["records"]
    broker.stop()
    process.stdin.write("b\n")
    assert "trying again" in process.stderr.readline()
    broker.start()
    assert process.communicate("c\n", TIMEOUT_S)[0] == "3 records written\n"
    assert broker.client().values("t") == ["a", "b", "c"]
    assert broker.client().get("/admin/producers").json == {"producers": []}


@pytest.fixture
def troubled(client):
    """troubled(*fates) -> the URL of a proxy at which produces meet these, one each: a status, or
    "lost" for one that is written and not answered."""
    left = []

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
            fate = left.pop(0) if body and left else None
            status, text = fate, b'{"error":"not now"}'
            if not isinstance(fate, int):
                answer = client.request(self.command, self.path, body or None)
                status, text = answer.status, answer.body
            if fate != "lost":
                self.wfile.write(b"HTTP/1.0 %d \r\n\r\n%s" % (status, text))

        do_GET = do_DELETE = do_POST

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield lambda *fates: left.extend(fates) or f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_lost_answers_and_refusals_cost_no_record_and_add_none(broker, client, troubled):
    client.create_topic("t", partitions=3)
    url = troubled("lost", 507, None, 429, "lost", 503)
    text = "".join(f"{i}\n" for i in range(1200))
    assert broker.esk("--server", url, "produce", "t", stdin=text).stdout.startswith("1200 ")
    assert sorted(map(int, broker.esk("consume", "t").stdout.split())) == list(range(1200))


def test_retries_end_and_doubt_is_told(broker, client, troubled, data_root):
    client.create_topic("t")
    (data_root / "one").write_text("a\n")
    command = ["produce", "t", data_root / "one", "--retries", "1", "--server"]
    result = broker.esk(*command, troubled(507, 507), check=False)
    assert result.returncode == 1 and "line 1 was not acknowledged" in result.stderr
    for fate in "lost", 504:
        said = broker.esk(*command, troubled(fate), check=False).stderr
        assert "line 1 was not acknowledged but may have been written" in said
    assert client.values("t") == ["a"]


def test_an_erasure_waits_for_a_full_disk_as_long_as_wait_says(broker, client, troubled):
    client.create_topic("t", cleanup_policy="compact")
    command = ["topic", "erase", "t", "k", "--server"]
    broker.esk(*command, troubled(507, 507), "--retries", "1")
    result = broker.esk(*command, troubled(*[507] * 6), "--wait", "1s", check=False)
    assert result.returncode == 1 and "507" in result.stderr


def test_produce_waits_for_a_quota(make_broker):
    broker = make_broker("--auth", "required")
    broker.admin().create_topic("t")
    key = broker.admin().post("/admin/keys", {
        "name": "w", "acls": [{"action": "write", "topic_prefix": "t"}],
        "produce_bytes_per_sec": 1000}).json["secret"]
    lines = ["a" * 999, "b" * 999]
    broker.esk("--key", key, "produce", "t", "--batch=1", "--retries=1", stdin="\n".join(lines))
    assert broker.admin().values("t") == lines


def test_produce_merges_batches_after_the_first(broker, client, data_root):
    client.create_topic("t")
    lines = [str(number) for number in range(10_600)]
    for count, options, requests in (501, [], 2), (10_600, [], 4), (1600, ["--batch=500"], 4):
        source = data_root / "lines"
        source.write_text("\n".join(lines[:count]))
        summary = json.loads(broker.esk("produce", "t", "--json", *options, source).stdout)
        assert (summary["records"], summary["requests"]) == (count, requests)
    assert client.values("t") == lines[:501] + lines + lines[:1600]


@pytest.mark.parametrize("quota, count", [(3500, 1100), (6000, 1500)], ids=["413", "429"])
def test_merged_batches_pass_a_quota_that_single_ones_pass(make_broker, data_root, quota, count):
    broker = make_broker("--auth", "required")
    broker.admin().create_topic("t")
    key = broker.admin().post("/admin/keys", {
        "name": "w", "acls": [{"action": "write", "topic_prefix": "t"}],
        "produce_bytes_per_sec": quota}).json["secret"]
    lines = [f"{number:06}" for number in range(count)]
    (data_root / "lines").write_text("\n".join(lines))
    assert broker.esk("--key", key, "produce", "t", data_root / "lines").stdout == \
        f"{count} records written\n"
    assert broker.admin().values("t") == lines
