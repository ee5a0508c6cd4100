# SPDX-License-Identifier: Apache-2.0
"""Random topics import in any order, mean the same, and disturb nothing that the target serves.

ESKER_SEEDS=100 runs more seeds.
"""
import contextlib
import http.server
import itertools
import os
import random
import threading
import uuid

import pytest
from esk_export_schemas_test import REGISTER, export, framed, put, record, register, take

# In both fixed seeds, records name a deleted newest version of another subject.
SEEDS = sorted({12, 17, *range(int(os.environ.get("ESKER_SEEDS", "1")))})
TOPICS = "abc"


def fill(broker, chance):
    """The topics share subjects and schemas, and have references, deletions and late settings."""
    client = broker.client()
    client.put("/config", {"compatibility": "NONE"})
    subjects = [f"{topic}-{part}" for topic in TOPICS for part in ("key", "value", "value")]
    versions = []
    for n in range(16):
        subject, name = chance.choice([*subjects, "common", "Shared", "Shared"]), f"R{n}"
        text, fields = record(f"f{n}", name=name), {}
        other = chance.choice(versions) if versions else None
        if other and chance.random() < 0.2:
            name, text, fields = other["name"], other["schema"], other["fields"]
        elif other and chance.random() < 0.3:
            text = record("inner", name=name, kind=other["name"])
            fields = {"references": [{key: other[key] for key in ("name", "subject", "version")}]}
        register(broker, subject, text, **fields)
        versions.append(client.post(f"/subjects/{subject}", {"schema": text, **fields}).json
                        | {"name": name, "fields": fields})
    for topic in TOPICS:
        client.create_topic(topic)
        put(broker, topic, b"no schema")
        keys = [framed(each["id"], b"\2") for each in versions if each["subject"] == f"{topic}-key"]
        for each in versions:
            if chance.random() < {f"{topic}-value": 0.7, "Shared": 0.4}.get(each["subject"], 0.05):
                key = chance.choice([None, *keys])
                if chance.random() < 0.3:
                    guid = uuid.UUID(each["guid"]).bytes
                    put(broker, topic, b"\4", key, __value_schema_id=b"\1" + guid)
                else:
                    put(broker, topic, framed(each["id"], b"\4"), key)
        client.put(f"/topics/{topic}/config", {
            "schema_validation": chance.choice(["off", "id", "full"]),
            "subject_name_strategy": chance.choice(["topic_name", "record_name"]),
            **chance.choice([{}, {"timestamp_before_max_ms": 5}])})
    for each in chance.sample(versions, 3):  # The registry refuses to delete a referenced version.
        client.delete(f"/subjects/{each['subject']}/versions/{each['version']}")


def newest(client, subjects):
    return {subject: client.get(f"/subjects/{subject}/versions/latest").json.get("id")
            for subject in subjects}


def meanings(client, topic):
    return [(each["key"], each["value"])
            for each in client.consume(topic, encoding="schema")["records"]]


@contextlib.contextmanager
def proxy(client, may_change):
    """Yields the options for a proxy that asks may_change(path) before each request but GET."""
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers.get("Content-Length", "0")))
            if self.command == "GET" or may_change(self.path):
                answer = client.request(self.command, self.path, body or None)
                self.wfile.write(b"HTTP/1.0 %d \r\n\r\n%s" % (answer.status, answer.body))

        do_POST = do_PUT = do_DELETE = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield "--retries=0", f"--server=http://127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize("seed", SEEDS)
def test_all_topics_reach_an_empty_broker_despite_interruptions(broker, client, make_broker, seed):
    chance, target = random.Random(seed), make_broker()
    there = target.client()
    fill(broker, chance)
    for topic in chance.sample(TOPICS, len(TOPICS)):
        text, left = export(broker, topic), itertools.count(chance.randrange(14), -1)
        with proxy(there, lambda _, left=left: next(left) > 0) as options:
            take(target, text, REGISTER, "--batch=3", *options, check=False)
        take(target, text, REGISTER)
    for topic in TOPICS:
        assert meanings(there, topic) == meanings(client, topic)
        assert (there.consume(topic, encoding="base64")["records"]
                == client.consume(topic, encoding="base64")["records"])
        path = f"/topics/{topic}/config"
        assert there.get(path).json == client.get(path).json
    subjects = [*there.get("/subjects").json,
                *(f"{topic}-{part}" for topic in TOPICS for part in ("key", "value"))]
    assert newest(there, subjects) == newest(client, subjects)
    for subject, setting in itertools.product(subjects, ("mode", "config")):
        assert there.get(f"/{setting}/{subject}?defaultToGlobal=false").status == 404


@pytest.mark.parametrize("seed", SEEDS)
def test_the_newest_schemas_of_a_broker_in_use_never_change(broker, client, make_broker, seed):
    def watch(path):
        seen.append((path, newest(there, served)))
        return True

    chance, target, seen = random.Random(seed), make_broker(), []
    there = target.client()
    # The target's own schemas take some of the exported ids, or none.
    client.post("/subjects/gap/versions?import=true", {"schema": '"int"', "id": 2 + seed % 4 * 2})
    fill(broker, chance)
    for subject in client.get("/subjects").json:
        number = chance.choice(client.get(f"/subjects/{subject}/versions").json)
        version = client.get(f"/subjects/{subject}/versions/{number}").json
        if not version.get("references") and chance.random() < 0.7:
            register(target, subject, version["schema"])
    served = newest(there, there.get("/subjects").json)
    for topic in TOPICS:
        there.create_topic(topic)
    for topic in chance.sample(TOPICS, len(TOPICS)):
        text, change_count = export(broker, topic), len(seen)
        with proxy(there, watch) as options:
            result = take(target, text, REGISTER, *options, check=False)
        if result.returncode != 0:
            assert "keys are never rewritten" in result.stderr and len(seen) == change_count
            continue
        assert take(target, text, REGISTER).stderr == ""
        assert meanings(there, topic) == meanings(client, topic)
    assert seen and newest(there, served) == served
    assert all(ids == served and not path.startswith(("/mode", "/config")) for path, ids in seen)
