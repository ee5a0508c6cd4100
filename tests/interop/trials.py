# SPDX-License-Identifier: Apache-2.0
"""What every client has to show. The HTTP door's view of the log is the truth to compare with."""
import concurrent.futures
import contextlib
import subprocess
import threading

import pytest

from harness.broker import TIMEOUT_S
from harness.certificates import Authority
from harness.kafka import batches
from harness.served import configure
from harness.waiting import attempts
from interop.clients import LACKS, driver

CODECS = ["none", "gzip", "snappy", "lz4", "zstd"]  # by their numbers
MECHANISMS = {"PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"}
OPTIONS = ["--group-min-session-timeout", "3s"]
PARTITIONS = 4


class Member(contextlib.AbstractContextManager):
    """A driver that consumes the topic "orders"."""

    def __init__(self, name, broker, group, *security, action="consume"):
        self.name, self.lines = name, []
        self.process = subprocess.Popen(
            [*driver(name), broker.door("kafka"), action, "orders", group, *security],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True)
        self.reader = threading.Thread(target=self.collect)
        self.reader.start()

    def collect(self):
        with self.process.stdout as output:
            for line in output:
                self.lines.append(line.rstrip("\n"))

    def wait_until(self, holds):
        for _ in attempts(lambda: f"{self.name}, at {len(self.lines)} records", TIMEOUT_S):
            if holds():
                break
            assert self.process.poll() is None, f"{self.name} has ended"

    def read(self, count):
        """By partition. Repeats go: on a busy machine a member may lose its session."""
        self.wait_until(lambda: len(set(self.lines)) >= count)
        return sorted(dict.fromkeys(self.lines), key=lambda line: line.split()[0])

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.reader.join()


def pairs_of(writer, count):
    """Their values shrink under every codec; one is larger than a block of snappy or lz4."""
    return [(f"{writer}/{i}", f"{i}-" + "ab" * (50000 if i == 77 else 150)) for i in range(count)]


def produce(name, broker, codec, pairs, *security):
    subprocess.run([*driver(name), broker.door("kafka"), "produce", "orders", codec, *security],
                   input="".join(f"{key} {value}\n" for key, value in pairs), text=True,
                   check=True, timeout=TIMEOUT_S)


def produce_over_http(http, pairs):
    http.produce("orders", *({"partition": i % PARTITIONS, "key": key, "value": value,
                              "headers": {"codec": "none"}}
                             for i, (key, value) in enumerate(pairs)))


def stored(http, partition):
    records = []
    while more := http.consume("orders", partition, len(records), max_records=5000)["records"]:
        records += more
    return records


def stored_lines(http):
    return ["{partition} {offset} {timestamp_ms} {key} {value} codec={headers[codec]}"
            .format(**record) for p in range(PARTITIONS) for record in stored(http, p)]


def side_by_side(work, items):
    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        list(pool.map(work, items))


def check_batches(broker, partition):
    """Each has its writer's codec and a producer id; each writer's records are in order."""
    records, kafka, offset, last = stored(broker.client(), partition), broker.kafka(), 0, {}
    while offset < len(records):
        for head in batches(kafka.fetch("orders", offset, partition)["Records"]):
            name, codec, _ = records[offset]["key"].split("/")
            assert CODECS[head["attributes"] & 7] == codec, name
            assert (head["producer_id"] >= 0) == (name != "http"), name
            offset += head["count"]
    for record in records:
        writer, _, number = record["key"].rpartition("/")
        assert last.get(writer, -1) < int(number), writer
        last[writer] = int(number)


def each_reads_what_all_wrote(make_broker, wanted):
    names = []
    for name in wanted:
        with contextlib.suppress(pytest.skip.Exception):
            driver(name)
            names.append(name)
    broker = make_broker(*OPTIONS)
    broker.client().create_topic("orders", PARTITIONS)
    sent = {(name, codec): pairs_of(f"{name}/{codec}", 200) for name in names for codec in CODECS}
    side_by_side(lambda job: produce(job[0], broker, job[1], sent[job]), sent)
    broker.kill9()  # readers meet a recovered log with two leader epochs
    http = broker.start().client()
    sent["http", "none"] = pairs_of("http/none", 200)
    produce_over_http(http, sent["http", "none"])
    lines = stored_lines(http)
    assert sorted(line.split()[3:] for line in lines) == sorted(
        [*pair, f"codec={codec}"] for (_, codec), pairs in sent.items() for pair in pairs)
    for partition in range(PARTITIONS):
        check_batches(broker, partition)

    def read_all(name):
        with Member(name, broker, name) as member:
            assert member.read(len(lines)) == lines, name

    side_by_side(read_all, names)
    if missing := set(wanted) - set(names):
        pytest.skip(f"it holds for {names}; not to be had: {sorted(missing)}")


def a_member_takes_over_from_a_killed_one(make_broker, survivor_name, victim_name):
    broker = make_broker(*OPTIONS)
    http = broker.client()
    http.create_topic("orders", PARTITIONS)

    def shares():
        group = http.get("/groups/readers").json
        return group.get("state") == "stable" and [len(m["assignment"]) for m in group["members"]]

    def commits():
        return list(http.get("/groups/readers/offsets").json["offsets"].get("orders", {}).values())

    with Member(survivor_name, broker, "readers") as survivor:
        with Member(victim_name, broker, "readers") as victim:
            victim.wait_until(lambda: shares() == [2, 2])
            produce_over_http(http, pairs_of("before", 40))
            victim.wait_until(lambda: commits() == [10] * PARTITIONS
                              and len({*survivor.lines, *victim.lines}) == 40)
        assert victim.lines
        before = list(survivor.lines)
        produce_over_http(http, pairs_of("after", 40))
        survivor.read(len(set(before)) + 40)
        assert set(survivor.lines[len(before):]) == {
            line for line in stored_lines(http) if " after/" in line}


def a_served_member_comes_to_a_classic_one_and_goes(make_broker, classic_name, served_name):
    broker = make_broker(*OPTIONS)
    http = broker.client()
    http.create_topic("orders", PARTITIONS)
    configure(broker.kafka(), "readers", consumer_session_timeout_ms=3000)

    def read_in(kind, *members):
        def is_shared():
            group = http.get("/groups/readers").json
            return (group.get("kind"), group.get("state")) == (kind, "stable") and \
                [len(m["assignment"]) for m in group["members"]] == shares

        shares = [PARTITIONS // len(members)] * len(members)
        members[-1].wait_until(is_shared)
        before = set(stored_lines(http))
        produce_over_http(http, pairs_of(len(before), 40))
        lines = set(stored_lines(http)) - before
        members[-1].wait_until(lambda: lines <= {line for m in members for line in m.lines} and all(
            p["lag"] == 0 for p in http.get("/groups/readers").json["partitions"]))

    with Member(classic_name, broker, "readers") as old:
        read_in("classic", old)
        with Member(served_name, broker, "readers", action="serve") as new:
            read_in("served", old, new)
        assert new.lines and not any(" 0/" in line for line in new.lines)
        read_in("classic", old)


def it_authenticates_over_tls(make_broker, folder, name):
    authority = Authority(folder / "certificates")
    pair = authority.server()
    broker = make_broker(*OPTIONS, "--auth", "required")
    broker.admin().create_topic("orders", PARTITIONS)
    secret = broker.admin().post("/admin/keys", {
        "name": "alice", "acls": [{"action": "write", "topic_prefix": "orders"}]}).json["secret"]
    broker.restart("--tls-cert", pair.certificate, "--tls-key", pair.key, ready=False)
    broker.wait_for_event("ready")
    logins = [(authority.certificate, mechanism, "alice", secret)
              for mechanism in sorted(MECHANISMS - LACKS.get(name, set()))]
    with Member(name, broker, "readers", *logins[-1]) as member:
        side_by_side(lambda how: produce(name, broker, "none", pairs_of(how[1], 100), *how), logins)
        lines = member.read(100 * len(logins))
    assert lines == stored_lines(broker.restart().admin())
