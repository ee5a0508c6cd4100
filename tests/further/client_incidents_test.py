# SPDX-License-Identifier: Apache-2.0
"""The status names real clients that are in trouble, with its default waits, and no healthy one.

ESKER_HEALTHY_SECONDS sets how long the healthy traffic runs.
"""
import contextlib
import itertools
import json
import os
import re
import threading
import time

import pytest
from confluent_kafka import Consumer, KafkaException, Producer

from harness.es01 import Es01Client, Es01Error
from harness.status import problems_in
from harness.traffic import Traffic
from harness.waiting import until

pytestmark = pytest.mark.slow
HEALTHY_S = float(os.environ.get("ESKER_HEALTHY_SECONDS", "60"))
PATIENCE_S = 120
PASSWORD = "the right password"
ABOUT_APPLICATIONS = ("client_", "group_overtaken", "group_near_retention", "group_rebalancing",
                      "queue_", "partition_hot", "kafka_address_")


@contextlib.contextmanager
def repeating(step):
    """Calls the generator `step` again and again in a thread, and closes it at the end."""
    ending = threading.Event()

    def run():
        while not ending.wait(0.2):
            next(step)
        step.close()

    thread = threading.Thread(target=run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        ending.set()
        thread.join()


def client_warnings(client, reasons=("client_",)):
    """Asks as esk status does by default."""
    problems = client.get("/status?stuck_after_ms=300000").json["health"].get("problems", [])
    return [f"{each['cause']} {each['remedy']}" for each in problems
            if each["reason"].startswith(reasons)]


class Stage:
    """A broker that requires logins. Each client has a user of its own name."""

    def __init__(self, broker):
        self.broker, self.key, self.admin = broker, broker.bootstrap_key(), broker.admin()
        self.working = set()  # The clients whose last attempt has succeeded.

    def esk(self, *arguments, **more):
        return self.broker.esk(*arguments, "--key", self.key, **more).stdout

    def settings(self, name, is_allowed=True, **topic_config):
        self.admin.create_topic(name, **topic_config)
        self.esk("user", "create", name, stdin=PASSWORD)
        if is_allowed:
            self.allow(name)
        return {"bootstrap.servers": self.broker.door("kafka"), "client.id": name, "log_level": 0,
                "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "SCRAM-SHA-256",
                "sasl.username": name, "sasl.password": PASSWORD, "reconnect.backoff.max.ms": 2000}

    def allow(self, name):
        self.esk("acl", "add", "--allow-principal", f"User:{name}", "--producer", "--consumer",
                 "--topic", name, "--group", name)

    def note(self, name, is_working):
        (self.working.add if is_working else self.working.discard)(name)

    def producing(self, settings, value=lambda: b"v", **fields):
        name = settings["client.id"]
        producer = Producer(settings | {"message.timeout.ms": 5000})
        while True:
            with contextlib.suppress(KafkaException):
                producer.produce(name, value(), **fields,
                                 on_delivery=lambda error, _: self.note(name, error is None))
            producer.poll(0)
            yield

    def warnings(self):
        return client_warnings(self.admin)


# Each incident returns its client, a pattern for the warning, and what the remedy advises.

def oversized(stage):
    settings = stage.settings("oversized", max_message_bytes=1000)
    return (stage.producing(settings, lambda: b"v" * 5000),
            "records refused for topic oversized .*max.message.bytes.*max_message_bytes=SIZE",
            lambda: stage.esk("topic", "config", "oversized", "max_message_bytes=1MiB"))


def early(stage):
    settings = stage.settings("early", timestamp_after_max_ms=1000)
    return (stage.producing(settings, timestamp=int(time.time() + 7200) * 1000),
            "records refused for topic early .*timestamp_after_max_ms",
            lambda: stage.esk("topic", "config", "early", "timestamp_after_max_ms=1d"))


def schemaless(stage):
    stage.esk("schema", "register", "schemaless-value", stdin='{"type":"object"}')
    values = [b"{}"]
    return (stage.producing(stage.settings("schemaless", schema_validation="full"),
                            lambda: values[-1]),
            "records refused for topic schemaless .*has no schema id.*Correct the records",
            lambda: values.append(b"\0\0\0\0\1{}"))


def forgetful(stage):
    settings = stage.settings("forgetful") | {"sasl.password": "the old password"}
    return (stage.producing(settings), r"user forgetful.* logins refused .*right password",
            lambda: stage.esk("user", "password", "forgetful", stdin="the old password"))


def unauthorized(stage):
    settings = stage.settings("unauthorized", is_allowed=False)
    return (stage.producing(settings | {"topic.metadata.refresh.interval.ms": 2000}),
            "refused for topic unauthorized .*esk acl add", lambda: stage.allow("unauthorized"))


def misspelt(stage):
    settings = stage.settings("misspelt") | {"topic.metadata.refresh.interval.ms": 2000,
                                             "allow.auto.create.topics": False}
    stage.admin.delete("/topics/misspelt")
    return (stage.producing(settings), "refused for topic misspelt .*esk topic create misspelt",
            lambda: stage.esk("topic", "create", "misspelt"))


def backfill(stage):
    settings = stage.settings("backfill") | {"batch.size": 10000}
    stage.esk("quota", "set", "--client-id", "backfill", "--produce-rate", "5KiB")
    return (stage.producing(settings, lambda: b"v" * 4000),
            "throttled for .* quota of its client id.*esk quota set",
            lambda: stage.esk("quota", "set", "--client-id", "backfill", "--produce-rate", "1GiB"))


def impatient(stage):
    settings = stage.settings("impatient") | {"group.id": "impatient", "session.timeout.ms": 100,
                                              "heartbeat.interval.ms": 50}

    def consuming():
        while True:
            timeout_ms = settings["session.timeout.ms"]
            with contextlib.closing(Consumer(settings)) as consumer:
                consumer.subscribe(["impatient"])
                while timeout_ms == settings["session.timeout.ms"]:
                    consumer.poll(0)
                    stage.note("impatient", bool(consumer.assignment()))
                    yield

    return (consuming(), "refused for group impatient .*session.timeout.ms",
            lambda: settings.update({"session.timeout.ms": 10000}))


def script(stage):
    stage.admin.create_topic("script")
    keys = ["esk_" + "0" * 32]

    def posting():
        while True:
            with contextlib.closing(stage.broker.client(key=keys[-1])) as client:
                answer = client.post("/topics/script/produce", {"records": [{"value": "v"}]},
                                     headers={"user-agent": "script/1"})
            stage.note("script", answer.status == 200)
            yield

    return posting(), "logins refused .*right password, key", lambda: keys.append(stage.key)


def native(stage):
    key = stage.admin.post("/admin/keys", {
        "name": "native", "acls": [{"action": "write", "topic_prefix": "native"}]}).json["secret"]

    def producing():
        with Es01Client(stage.broker.door("binary"), token=key.encode()) as client:
            while True:
                with contextlib.suppress(Es01Error):
                    stage.note("native", bool(client.produce("native", b"v")))
                yield

    return (producing(), "refused for topic native .*esk topic create native",
            lambda: stage.esk("topic", "create", "native"))


INCIDENTS = [oversized, early, schemaless, forgetful, unauthorized, misspelt, backfill, impatient,
             script, native]


@contextlib.contextmanager
def staged(make_broker, incidents):
    stage = Stage(make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0"))
    cases = {incident.__name__: incident(stage) for incident in incidents}
    with contextlib.ExitStack() as stack:
        for step, _, _ in cases.values():
            stack.enter_context(repeating(step))
        yield stage, cases


def repair_what_the_status_names(stage, cases):
    """The status lists only the worst, so the others appear as those are repaired."""
    left = dict(cases)

    def repair():
        for warning in stage.warnings():
            for name, (_, pattern, remedy) in list(left.items()):
                if re.search(rf"\b{name}\b.*{pattern}|(?=.*\b{name}\b){pattern}", warning):
                    remedy()
                    del left[name]
        return not left

    until(repair, lambda: (list(left), stage.warnings(), stage.esk("client", "describe")),
          PATIENCE_S)
    until(lambda: stage.working == set(cases), lambda: stage.working, PATIENCE_S)
    until(lambda: not stage.warnings(), stage.warnings, PATIENCE_S)


@pytest.mark.parametrize("incident", INCIDENTS)
def test_the_status_names_a_client_its_cause_and_a_remedy(make_broker, incident):
    with staged(make_broker, [incident]) as (stage, cases):
        assert len(until(stage.warnings, "a warning", PATIENCE_S)) == 1
        repair_what_the_status_names(stage, cases)


def test_all_incidents_at_once(make_broker):
    with staged(make_broker, INCIDENTS) as (stage, cases):
        def count():
            health = json.loads(stage.esk("status", "--json", "--require", "healthy"))["health"]
            return len(problems_in(health)) + health.get("unlisted_warnings", 0)

        until(lambda: count() == len(INCIDENTS), lambda: stage.esk("client", "describe"),
              PATIENCE_S)
        print(stage.esk("status"), stage.esk("client", "list"), sep="\n")
        for name in "oversized", "early", "schemaless":
            stage.broker.wait_for_event("client-refused", client_id=name, topic=name)
        repair_what_the_status_names(stage, cases)


def restarting_consumers(servers):
    """Three members of a group, of which one is replaced every 10 s."""
    def start(number):
        consumer = Consumer({"bootstrap.servers": servers, "group.id": "readers", "log_level": 0,
                             "client.id": f"reader-{number}", "auto.commit.interval.ms": 500})
        consumer.subscribe(["traffic"])
        return consumer

    members = [start(number) for number in range(3)]
    try:
        for turn in itertools.count(1):
            for member in members:
                member.consume(500, 0)
            if turn % 50 == 0:
                members.pop(0).close()
                members.append(start(turn))
            yield
    finally:
        for member in members:
            member.close()


def transacting(servers):
    producer = Producer({"bootstrap.servers": servers, "transactional.id": "job", "log_level": 0})
    producer.init_transactions()
    while True:
        producer.begin_transaction()
        producer.produce("ledger", b"v")
        try:
            producer.commit_transaction()
        except KafkaException:
            producer.abort_transaction()
        yield


def test_healthy_traffic_and_rolling_restarts_raise_no_warning(make_cluster):
    cluster = make_cluster(3)
    cluster[1].client().create_topic("ledger", 3)
    servers = ",".join(broker.door("kafka") for broker in cluster)
    end, kinds = time.monotonic() + HEALTHY_S, set()
    with (Traffic(cluster) as traffic, repeating(restarting_consumers(servers)),
          repeating(transacting(servers))):
        for turn, broker in enumerate(itertools.cycle(cluster)):
            if turn >= 3 and time.monotonic() > end:
                break
            assert broker.esk("cluster", "may-stop", "--wait").returncode == 0
            assert broker.restart().esk("cluster", "ready", "--wait").returncode == 0
            traffic.advance()
            assert not client_warnings(broker.client(), ABOUT_APPLICATIONS)
            # Even one error that is not transient would raise a warning if it were repeated.
            for account in broker.client().get("/admin/clients?details=1").json["clients"]:
                assert account["refusals"] == 0, account
                kinds |= {error["kind"] for error in account["errors"]}
    print(f"{turn} restarts, with the transient errors {sorted(kinds)}")
    assert kinds
