# SPDX-License-Identifier: Apache-2.0
"""Cold storage in a bucket that hangs, refuses, loses answers and lies."""
import concurrent.futures
import pathlib
import time

import pytest

from harness.bucket import COLD, QUICK, Bucket, figures, fill, freeze, refusal, status, value
from harness.kafka_errors import Errors
from harness.waiting import attempts, until

FIRST = "/topics/t/consume?partition=0&offset=0"


@pytest.fixture
def bucket():
    with Bucket() as made:
        yield made


@pytest.fixture
def start(bucket, make_broker):
    return lambda *options, **more: make_broker(*bucket.options, *QUICK, *options,
                                                environment=bucket.environment, **more)


@pytest.fixture
def broker(start):
    made = start("--tier-timeout", "10m", "--tier-delete-delay", "50ms")
    made.client().create_topic("t", **COLD)
    return made


def on_records(bucket, method, behave):
    bucket.behave = lambda call: (behave if call.command == method and ".records" in call.name
                                  else bucket.honestly)(call)


def last_error(client, word):
    return until(lambda: word in (text := status(client)["last_error"] or "") and text)


@pytest.mark.parametrize("has_checksums", [False, True])
def test_an_upload_is_read_back_and_a_read_takes_two_requests(bucket, client, has_checksums):
    bucket.has_checksums = has_checksums
    freeze(client, 0, 8)
    assert [(method, bool(part)) for method, name, part in bucket.calls if ".records" in name] == [
        ("PUT", False), ("GET", has_checksums), ("GET", True)]  # The last precedes the release.
    bucket.calls.clear()
    assert client.values("t") == client.values("t") == [value(n) for n in range(8)]
    assert bucket.count("GET", ".records") == 2


@pytest.mark.slow
def test_ranges_grow_and_readers_share_a_small_cache(start, bucket):
    broker = start()
    client = broker.client()
    client.create_topic("t", **COLD | {"segment_bytes": (16 << 20) + 200000})
    values = [f"{n:03}" * 60000 for n in range(100)]
    for text in values:
        client.produce("t", text)
    until(lambda: figures(client)["local_start_offset"] > 0)
    bucket.calls.clear()
    assert client.values("t") == values
    ranges = [part[6:].split("-") for _, _, part in bucket.calls if part]
    assert {(int(last) + 1 - int(first)) >> 20 for first, last in ranges} == {0, 1, 2, 4, 8}
    assert [str(8 << 20), str((16 << 20) - 1)] in ranges
    name, = bucket.names(".records")
    sound = bucket.objects[name]
    assert sum(int(last) + 1 - int(first) for first, last in ranges) < len(sound)
    for at in ((8 << 20) - 1, 8 << 20):  # in each half of the block that lies in two ranges
        bucket.objects[name] = sound[:at] + b"?" + sound[at + 1:]
        client, offset = broker.restart().client(), 40
        while (answer := client.get(FIRST[:-1] + str(offset))).status == 200:
            offset = answer.json["next_offset"]
            assert offset <= 46
        assert offset == 46 and f"{name}: damaged" in answer.error
    bucket.objects[name] = sound
    broker.restart("--memory", "32MiB")
    with concurrent.futures.ThreadPoolExecutor(12) as readers:
        assert values[::4] == list(readers.map(
            lambda n: broker.client().consume("t", offset=n, max_records=1)["records"][0]["value"],
            range(0, 100, 4)))
    held = broker.client().get("/metrics").body.split(b"\nesker_tier_cache_bytes ")[1].split()[0]
    assert 0 < int(held) <= 4 << 20


def test_many_readers_get_shorter_ranges(start, bucket):
    broker = start("--memory", "128MiB", "--shards", "1")
    client = broker.client()
    client.create_topic("t", **COLD | {"segment_bytes": 20 << 20})
    for _ in range(42):
        client.produce("t", "v" * (1 << 19))
    until(lambda: figures(client)["local_start_offset"] > 0)
    client = broker.restart("--tier-interval", "30s").client()
    bucket.calls.clear()
    for step in range(6):
        for first in range(0, 36, 6):
            client.consume("t", offset=first + step, max_records=1)
    ranges = [part[6:].split("-") for _, _, part in bucket.calls if part]
    assert max(int(last) - int(first) for first, last in ranges) < 3 << 20


def test_a_store_that_hangs_stalls_nothing_and_a_read_outlives_its_request(broker, bucket, client):
    client.create_topic("hot", 2)
    freeze(client, 0, 8)
    bucket.behave = bucket.hanging
    fill(client, 8, 40)
    client.produce("hot", "a", "b")
    kafka = broker.kafka()
    answer = kafka.call("Fetch", 12, MaxWaitMs=600000, MinBytes=1, Topics=[
        {"Topic": name, "Partitions": [{"Partition": n, "PartitionMaxBytes": 999} for n in numbers]}
        for name, numbers in [("t", [0]), ("hot", [0, 1])]])
    assert [(p["ErrorCode"], bool(p["Records"])) for topic in answer["Responses"]
            for p in topic["Partitions"]] == [
                (Errors.NONE, False), (Errors.NONE, True), (Errors.NONE, True)]
    first = kafka.call("ListOffsets", 7, Topics=[{"Name": "t", "Partitions": [{"Timestamp": -2}]}])
    assert first["Topics"][0]["Partitions"][0]["Offset"] == 0
    client.post("/admin/run-retention")
    assert figures(client)["local_start_offset"] == 4 and figures(client)["pending_bytes"] > 30000
    client = broker.restart("--tier-timeout", "100ms").client()
    assert client.get(FIRST).status == 503
    bucket.thaw.set()
    kafka = broker.restart().kafka()
    until(lambda: kafka.fetch("t")["Records"])
    freeze(broker.client(), 40, 44)


def test_a_reader_whose_object_goes_away_gets_the_next_offset(broker, bucket, client):
    freeze(client, 0, 8)
    on_records(bucket, "GET", bucket.hanging)
    bucket.calls.clear()
    with concurrent.futures.ThreadPoolExecutor() as readers:
        reading = readers.submit(broker.client().consume, "t", offset=2)
        until(lambda: bucket.count("GET", ".records"))
        client.post("/topics/t/trim", {"offset": 4})
        until(lambda: not bucket.names(".records"))
        bucket.thaw.set()
        assert reading.result()["records"][0]["offset"] == 4


def test_failed_uploads_go_again_with_the_same_name_and_bytes(broker, bucket, client):
    def spoil(call):
        call.body = call.body[:-1] + b"?"
        return bucket.honestly(call)

    sent = []
    faults = [lambda _: refusal(503, "SlowDown"), lambda call: bucket.honestly(call) and None,
              spoil, lambda _: refusal(501, "NotImplemented"), bucket.honestly]
    on_records(bucket, "PUT",
               lambda call: sent.append((call.name, call.body)) or faults.pop(0)(call))
    freeze(client, 0, 8)
    assert sent == [sent[0]] * 5 and bucket.objects[sent[0][0]] == sent[0][1]
    assert "503 SlowDown, request id R42" in broker.wait_for_event("tier-retried")["text"]
    assert "not for the log" not in broker.log_text() and bucket.secret not in broker.log_text()


def test_segments_are_not_read_again_while_the_store_is_away(broker, bucket, client):
    def read_bytes():
        return sum(int((task / "io").read_text().split()[1])
                   for task in pathlib.Path(f"/proc/{broker.pid}/task").iterdir()
                   if (task / "comm").read_text() == "uploader\n")

    if not pathlib.Path("/proc/self/io").exists():
        pytest.skip("this kernel does not count what a thread reads")
    refused = []
    bucket.admit = lambda call: ".records" not in call.path or refused.append(read_bytes())
    client.produce("t", *["v" * 500000] * 4)
    client.produce("t", "seals it")
    until(lambda: len(refused) >= 7)
    assert min(refused[n + 3] - refused[n] for n in range(4)) < 2000000 < refused[0]
    bucket.admit = lambda _: True
    until(lambda: figures(client)["local_start_offset"] == 4)
    assert client.values("t")[:4] == ["v" * 500000] * 4


def test_a_store_that_is_busy_is_asked_less_and_less_often(start, bucket):
    times = []
    bucket.behave = lambda _: times.append(time.monotonic()) or refusal(503, "SlowDown")
    start()
    until(lambda: len(times) >= 5)
    assert times[4] - times[3] > 0.14


def test_a_name_that_was_given_up_is_deleted_twice_and_no_other(broker, bucket, client):
    on_records(bucket, "PUT", lambda call: bucket.honestly(call) and None)
    fill(client, 0, 8)
    name, = until(lambda: bucket.names(".records"))
    broker.kill9()
    bucket.objects[stranger := name + "2"] = b"of a later life"
    bucket.behave = bucket.honestly
    broker.start()
    until(lambda: bucket.calls.count(("DELETE", name, None)) == 2)
    assert stranger in bucket.objects and len(broker.client().values("t")) == 8


@pytest.mark.parametrize("name, fails", [("list.a", True), ("list.a", False), (".records", True)])
def test_an_upload_ends_when_its_topic_is_deleted(bucket, start, name, fails):
    """A further PUT could arrive after the broker has found the topic's prefix empty twice."""
    held, listings = [], []

    def hold_first(call):
        listings.append(call.query.get("prefix", ""))
        if call.command != "PUT" or name not in call.name or held:
            return bucket.honestly(call)
        response = refusal(500, "InternalError") if fails else bucket.honestly(call)
        held.append(call.name.rsplit("/", 2)[0])
        bucket.thaw.wait()
        return response

    bucket.behave, bucket.has_checksums = hold_first, True
    client = start("--tier-timeout", "10m", "--tier-delete-delay", "50ms", "--shards", "1").client()
    client.create_topic("t", **COLD)
    fill(client, 0, 8)
    [prefix] = until(lambda: held)
    client.delete("/topics/t")
    until(lambda: sum(prefix in each for each in listings) >= 2 and not bucket.names(prefix))
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)  # The shard has polled its partitions since the deletion.
    puts = bucket.count("PUT", prefix)
    bucket.thaw.set()
    freeze(client, 8, 40)
    assert (bucket.count("PUT", prefix), bucket.names(prefix)) == (puts, [])


def test_wrong_answers_to_a_read_are_never_served(bucket, client):
    freeze(client, 0, 8)
    for lie in [lambda code, head, body: (200, {}, body),
                lambda code, head, body: (code, {name: head[name] + "0" for name in head}, body),
                lambda code, head, body: (code, head, body[:-1]),
                lambda code, head, body: (code, head, body + body),
                lambda code, head, body: (code, head, body.replace(b"0002", b"0003"))]:
        on_records(bucket, "GET", lambda call, lie=lie: lie(*bucket.honestly(call)))
        bucket.calls.clear()
        for _ in attempts():
            if bucket.count("GET", ".records"):
                break
            assert bucket.names(".records")[0] in client.get(FIRST).error
    bucket.behave = bucket.honestly
    until(lambda: client.get(FIRST).status == 200)


def test_nothing_expires_while_the_clocks_differ(bucket, broker, client):
    freeze(client, 0, 8)
    bucket.clock_s = 1000
    client = broker.restart().client()
    broker.wait_for_event("tier-claimed")
    client.put("/topics/t/config", {"retention_ms": 0})
    client.post("/admin/run-retention")
    assert figures(client)["start_offset"] == 0
    assert "behind the store's" in broker.esk("tier", "status").stdout
    bucket.clock_s = 0
    until(lambda: figures(client)["start_offset"] == 4)


@pytest.mark.parametrize("text, cause", [
    ("[prod]\naws_access_key_id=id\naws_secret_access_key=hush", "only the profile [default]"),
    ("\ufeffAccess key ID,Secret access key\r\nid,hush\r\n", "CSV"),
    ('{"SecretAccessKey": "hush"}', "JSON"),
    ("AWS_SECRET_ACCESS_KEY=hush", "AWS_ACCESS_KEY_ID is needed")])
def test_a_file_without_keys_is_refused_with_the_cause(start, data_root, text, cause):
    keys = data_root / "keys"
    keys.write_text(text, encoding="utf-8")
    keys.chmod(0o600)
    broker = start("--tier-keys", str(keys), start=False)
    assert broker.start(ready=False).wait_exit() != 0
    assert cause in broker.log_text() and "hush" not in broker.log_text()


def test_keys_are_read_again_and_redirects_are_reported(start, bucket, data_root):
    keys = data_root / "keys"
    keys.write_text("export AWS_ACCESS_KEY_ID=id\nexport AWS_SECRET_ACCESS_KEY='old'\n")
    keys.chmod(0o600)
    broker = start("--tier-keys", str(keys))
    client = broker.client()
    last_error(client, "403 SignatureDoesNotMatch")
    keys.write_text("\ufeff[default]\r\n\r\naws_access_key_id = id\r\naws_secret_access_key = "
                    f"{bucket.secret}\r\n[other]\r\naws_secret_access_key = no", encoding="utf-8")
    broker.wait_for_event("tier-claimed")
    moved = {"Location": bucket.endpoint + "/bucket/moved", "x-amz-bucket-region": "eu-west-3"}
    bucket.behave = lambda _: refusal(301, "PermanentRedirect", **moved)
    last_error(client, "--tier-region eu-west-3")
    assert not bucket.count("GET", "moved")


def test_only_a_bucket_loads_libcurl(broker, make_broker):
    for each, has_it in [(broker, True), (make_broker(), False)]:
        with open(f"/proc/{each.pid}/maps", encoding="utf-8") as maps:
            assert ("libcurl" in maps.read()) == has_it
