# SPDX-License-Identifier: Apache-2.0
"""The live decoder: GET /kafka/trace and esk kafka trace."""
import base64
import http.client
import json
import struct
import subprocess

from harness.broker import esk_binary
from harness.kafka import batch, frame


class Trace:
    def __init__(self, broker, query="", key=None):
        self.connection = http.client.HTTPConnection(broker.address, timeout=60)
        self.connection.request("GET", f"/kafka/trace?{query}",
                                headers={"authorization": f"Bearer {key}"} if key else {})
        self.answer = self.connection.getresponse()

    def next(self):
        while not (line := self.answer.readline()).startswith(b"data: "):
            assert line
        return json.loads(line[6:])

    def exchange(self):
        request, response = self.next(), self.next()
        assert (request["type"], response["type"]) == ("request", "response")
        assert request["correlation_id"] == response["correlation_id"]
        return request, response


def test_a_request_is_shown_as_it_came_and_its_response_after_it(broker, client):
    client.create_topic("orders")
    trace, kafka = Trace(broker), broker.kafka()
    kafka.call("Metadata", 12, Topics=None)
    request, response = trace.exchange()
    assert base64.b64decode(request["frame"]) == frame("Metadata", 12, {"Topics": None})
    assert response["body"]["topics"][0]["name"] == "orders"
    assert response["size_bytes"] == len(base64.b64decode(response["frame"]))
    kafka.produce("orders", batch("a"))
    assert [(e["api"], e["client_id"]) for e in trace.exchange()] == [("Produce", "test")] * 2
    kafka.fetch("orders")
    assert trace.exchange()[1]["note"] == f"shown without {len(batch('a'))} bytes of payload"


def test_filters_and_a_fetch_that_names_its_topic_in_the_response_only(broker, client):
    client.create_topic("orders")
    kafka = broker.kafka()
    uuid = kafka.call("Metadata", 12, Topics=None)["Topics"][0]["TopicId"]
    session = kafka.call("Fetch", 16, SessionEpoch=0, Topics=[
        {"TopicId": uuid, "Partitions": [{"PartitionMaxBytes": 1000}]}])["SessionId"]
    traces = [Trace(broker, query) for query in ("topic=orders", "api=metadata", "client=b%20c")]
    kafka.call("Fetch", 16, SessionId=session, SessionEpoch=1)
    kafka.call("Metadata", 12, Topics=[{"Name": "other"}])
    client.produce("orders", "a")
    kafka.call("Fetch", 16, SessionId=session, SessionEpoch=2)
    kafka.client_id = "b c"
    kafka.call("ApiVersions", 0)
    assert [trace.exchange()[0]["correlation_id"] for trace in traces] == [5, 4, 6]


def test_only_admins_trace_and_not_even_they_see_secrets(make_broker):
    broker = make_broker("--auth", "required")
    secret = broker.bootstrap_key()
    reader = broker.admin().post("/admin/keys", {
        "name": "reader", "acls": [{"action": "read", "topic_prefix": "*"}]}).json["secret"]
    assert [Trace(broker, key=key).answer.status for key in (None, reader)] == [401, 403]
    trace = Trace(broker, key=secret)
    bare, mistaken, kafka = broker.kafka(), broker.kafka(), broker.kafka()
    token = f"\0me\0{secret}".encode()
    bare.call("SaslHandshake", 0, Mechanism="PLAIN")
    bare.raw.send(struct.pack(">i", len(token)) + token)
    bare.read_frame()
    mistaken.call("SaslHandshake", 1, Mechanism="SCRAM-SHA-256")
    mistaken.call("SaslAuthenticate", 2, AuthBytes=f"n,,n={secret},r=abc")
    kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
    kafka.call("SaslAuthenticate", 2, AuthBytes=token)
    kafka.call("AlterUserScramCredentials", 0,
               Upsertions=[{"Name": "u", "Salt": secret, "SaltedPassword": secret}])
    kafka.call("IncrementalAlterConfigs", 1, Resources=[
        {"ResourceType": 4, "Configs": [{"Name": "ssl.keystore.Password", "Value": secret}]}])
    cut = frame("SaslAuthenticate", 1, {"AuthBytes": token + b"xx"})[4:-1]
    kafka.raw.send(struct.pack(">i", len(cut)) + cut)
    events = [trace.next() for _ in range(15)]
    assert events[-1]["note"].startswith("not understood") and "frame" not in events[-1]
    for event in events:
        assert secret not in str(event) + str(base64.b64decode(event.get("frame", "")))


def test_it_is_sampled_and_bounded(broker, client):
    kafka, slow, large = broker.kafka(), Trace(broker, "rate=1"), Trace(broker, "api=OffsetFetch")
    # The requests are pipelined, because a slow client could stay near the trace's rate.
    kafka.raw.send(frame("ApiVersions", 0, {}) * 200)
    for _ in range(200):
        kafka.read_frame()
    shown = skipped = 0
    while shown + skipped < 200:
        event = slow.next()
        shown += event["type"] == "request"
        skipped += event.get("count", 0)
    assert shown + skipped == 200 and 1 <= shown < 60
    kafka.call("OffsetFetch", 5, GroupId="g", Topics=[{"PartitionIndexes": list(range(10000))}])
    for event in large.exchange():
        assert "entries of lists" in event["note"] and len(event["frame"]) < 90000
    more = [Trace(broker) for _ in range(3)]
    assert [trace.answer.status for trace in more] == [200, 200, 409]
    assert "Fetsh" in client.get("/kafka/trace?api=Fetsh").error


def test_the_tool_draws_the_tree(broker, client):
    client.create_topic("orders")
    with subprocess.Popen([esk_binary(), "--server", broker.url, "kafka", "trace", "--api",
                           "Produce", "--topic", "orders", "--max", "2"], text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as tool:
        assert "tracing" in tool.stderr.readline()
        kafka = broker.kafka()
        kafka.client_id = "\x1b[2J\u009b"
        kafka.produce("orders", batch("checkout", attributes=1))
        shown = tool.communicate(timeout=60)[0]
    assert tool.returncode == 0 and "\x1b" not in shown and "\u009b" not in shown
    assert "-> Produce v9" in shown and "<- Produce v9" in shown and "checkout" in shown
