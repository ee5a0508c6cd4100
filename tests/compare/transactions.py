# SPDX-License-Identifier: Apache-2.0
"""Transactions, in both protocols. Kafka writes markers behind its answer, so cases wait."""
from harness.kafka import batch, batches
from harness.kafka_errors import Errors
from harness.waiting import attempts

NOT_YET = (Errors.COORDINATOR_LOAD_IN_PROGRESS, Errors.COORDINATOR_NOT_AVAILABLE,
           Errors.NOT_COORDINATOR, Errors.CONCURRENT_TRANSACTIONS)


def steady(head):
    """A batch without what differs from run to run."""
    return {name: head[name] for name in ("base_offset", "attributes", "epoch", "sequence")} | {
        "records": head["bytes"][61:-5]}  # a marker ends with its coordinator's epoch


class Script:
    """One transactional id and a topic of two partitions."""

    def __init__(self, s):
        self.s, self.who = s, {"TransactionalId": "~x"}
        self.topic = s.topic(partitions=2, segment_ms=str(1 << 50))  # markers are years younger
        for kind in (0, 1):
            s.until(lambda kind=kind: s.call(
                "FindCoordinator", 3, Key="~x", KeyType=kind)["ErrorCode"] == Errors.NONE)
        s.until(lambda: s.call("OffsetFetch", 7, GroupId="~g")["ErrorCode"] == Errors.NONE)
        self.init("first")

    def init(self, label, version=5, **fields):
        asked = {"TransactionalId": "~x", "TransactionTimeoutMs": 600000} | fields
        for _ in attempts():
            answer = self.s.call("InitProducerId", version, **asked)
            if answer["ErrorCode"] not in NOT_YET:
                break
        self.become(self.s.note(f"InitProducerId {label}", answer))

    def become(self, answer):
        if answer["ErrorCode"] == Errors.NONE and "ProducerId" in answer:
            self.who |= {name: answer[name] for name in ("ProducerId", "ProducerEpoch")}

    def ask(self, label, api, version, **fields):
        fields = self.who | fields
        return self.s.ask(label, api, version, **fields,
                          **{f"V3AndBelow{name}": value for name, value in fields.items()})

    def add(self, label, *partitions, version=3, **fields):
        self.ask(label, "AddPartitionsToTxn", version,
                 Topics=[self.topic | {"Partitions": list(partitions)}], **fields)

    def send(self, label, version, sequence=0, attributes=0x10, **fields):
        who = self.who | fields
        records = batch("a", attributes=attributes, producer_id=who["ProducerId"],
                        epoch=who["ProducerEpoch"], sequence=sequence)
        answer = self.s.call("Produce", version, Acks=-1, **who,
                             TopicData=[self.topic | {"PartitionData": [{"Records": records}]}])
        found = answer["Responses"][0]["PartitionResponses"][0]
        self.s.note(f"Produce {label}", {name: found[name] for name in ("ErrorCode", "BaseOffset")})

    def stage(self, label, version, **fields):
        self.ask(label, "TxnOffsetCommit", version, GroupId="~g", **fields,
                 Topics=[self.topic | {"Partitions": [{"CommittedOffset": version}]}])

    def state(self):
        answer = self.s.call("DescribeTransactions", TransactionalIds=["~x"])
        return answer["TransactionStates"][0]["TransactionState"]

    def end(self, label, version, commits, **fields):
        self.become(self.ask(label, "EndTxn", version, Committed=commits, **fields))
        self.s.until(lambda: not self.state().startswith("Prepare"))

    def look(self, label):
        asked = self.topic | {"PartitionIndexes": [0], "Partitions": [
            {"Partition": p, "PartitionIndex": p, "PartitionMaxBytes": 9999, "Timestamp": -1}
            for p in (0, 1)]}
        for level in (0, 1):
            for api in ("Fetch", "ListOffsets", "OffsetFetch"):
                answer = self.s.ask(f"{label} at level {level}", api, 7, ReplicaId=-1, GroupId="~g",
                                    IsolationLevel=level, RequireStable=level, Topics=[asked])
                for found in answer["Responses"][0]["Partitions"] if api == "Fetch" else ():
                    found["Batches"] = [steady(head) for head in batches(found.pop("Records"))]


def case_transactions_1(s):
    x = Script(s)
    for commits in (False, True):
        x.end(f"of nothing {commits}", 3, commits)
    for version in (9, 11):
        x.send(f"not added v{version}", version)
    for version in (3, 4):
        x.stage("not added", version)
    x.add("one is unknown", 0, 2)
    x.add("other producer", 0, ProducerId=1 << 40)
    x.add("unknown id", 0, TransactionalId="~none")
    for version in range(4):
        x.add("both", 0, 1, version=version)
        x.add("other epoch", 0, version=version, ProducerEpoch=3)
        x.ask("group", "AddOffsetsToTxn", version, GroupId="~g")
        x.stage("added", version)
    x.send("first", 9)
    x.send("repeat", 9)
    x.send("without an id", 9, 1, TransactionalId=None)
    x.send("outside", 9, 1, attributes=0, TransactionalId=None)
    x.look("open")
    x.end("abort", 3, False)
    x.end("abort again", 0, False)
    x.end("commit behind it", 4, True)
    x.send("late", 9, 1)
    for label, version, verifies in (("missing", 5, True), ("next", 4, False), ("there", 5, True)):
        s.ask(label, "AddPartitionsToTxn", version, Transactions=[
            x.who | {"VerifyOnly": verifies, "Topics": [x.topic | {"Partitions": [0]}]}])
    x.send("next", 9, 1)
    x.end("commit", 3, True)
    x.look("ended")
    x.add("left", 0)
    x.init("successor")
    x.send("fenced", 9, 2, ProducerEpoch=0)
    for version in (1, 2, 5):
        x.end("fenced", version, True, ProducerEpoch=0)


def case_transactions_2(s):
    x = Script(s)
    x.end("commit of nothing", 5, True)
    x.end("abort of nothing", 5, False)
    x.send("not from 0", 12, 1)
    x.send("first", 13)
    for version in (5, 6):
        x.stage("of an unknown group", version, MemberId="m", GenerationIdOrMemberEpoch=1)
    for version in (5, 6):
        x.stage("unannounced", version)
    x.end("commit", 5, True)
    x.end("commit again", 5, True, ProducerEpoch=1)
    x.end("abort behind it", 5, False, ProducerEpoch=1)
    x.end("commit in the new epoch", 5, True)
    x.send("late", 12, 1, ProducerEpoch=1)
    x.stage("late", 5, ProducerEpoch=1)
    x.send("second", 12)
    x.end("late", 5, True, ProducerEpoch=1)
    x.end("abort", 5, False)
    x.end("commit behind it", 5, True, ProducerEpoch=2)
    x.look("ended")


def case_transaction_timed_out(s):
    x = Script(s)
    x.init("hasty", TransactionTimeoutMs=1)
    x.add("first", 0)
    s.until(lambda: x.state() == "CompleteAbort")
    old = dict(x.who)
    x.send("late", 12)
    x.add("late", 0)
    for version in (3, 5):
        x.end("commit", version, True)
        x.end("abort", version, False)
    x.init("recovery", **old)


def case_transactional_ids(s):
    x = Script(s)
    first = dict(x.who)
    x.init("raise", **first)
    x.init("raise again", **first)
    x.init("successor")
    for version in (3, 4):
        x.init(f"fenced v{version}", version, **first)
    x.init("empty", TransactionalId="")
    for timeout_ms in (0, 900001):
        x.init(f"time-out of {timeout_ms}", TransactionTimeoutMs=timeout_ms)
    s.ask("empty", "DescribeTransactions", TransactionalIds=["~x", "~none", ""])
    x.send("first", 12)
    s.ask("ongoing", "DescribeTransactions", TransactionalIds=["~x"])
    s.ask("ongoing", "DescribeProducers", Topics=[x.topic | {"PartitionIndexes": [0]}])
    for label, fields in {
        "all": {}, "ongoing": {"StateFilters": ["Ongoing", "No"]},
        "empty": {"StateFilters": ["Empty"]}, "old": {"DurationFilter": 600000},
        "own": {"ProducerIdFilters": [first["ProducerId"]]}, "other": {"ProducerIdFilters": [-5]},
        "pattern": {"TransactionalIdPattern": ".*[.]x"}, "part": {"TransactionalIdPattern": "x"},
        "wrong pattern": {"TransactionalIdPattern": "("},
    }.items():
        s.keep_own(s.ask(label, "ListTransactions", **fields)["TransactionStates"])
    markers = [x.who | {"Topics": [x.topic | {"PartitionIndexes": [0, 2]}]}]
    s.ask("as a reader", "WriteTxnMarkers", client=s.connect("reader"), Markers=markers)
    s.ask("abort", "WriteTxnMarkers", Markers=markers)
