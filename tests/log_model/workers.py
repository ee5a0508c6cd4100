# SPDX-License-Identifier: Apache-2.0
"""The producers and workers of the queue's model (jobs.py). Each call tries its request once."""

import contextlib
import http.client

from harness import transactions
from harness.kafka import batch, batches, records_of
from harness.kafka_errors import Errors
from harness.queues import ACCEPT, REJECT, RELEASE, verdicts

HEADER = "esker-deliver-at-ms"
BROKEN = (OSError, http.client.HTTPException)
GAP, GZIP = 0, 1
LONG_LEASE_MS = 3600000
# Kafka's errors that a failure, a full disk or a new leader explains.
PASSING = {Errors.NOT_LEADER_OR_FOLLOWER, Errors.LEADER_NOT_AVAILABLE, Errors.REQUEST_TIMED_OUT,
           Errors.NOT_ENOUGH_REPLICAS, Errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
           Errors.COORDINATOR_NOT_AVAILABLE, Errors.NOT_COORDINATOR, Errors.KAFKA_STORAGE_ERROR}


def request(run, method, path, body=None, allowed=(200,)):
    """Returns None if the outcome is unknown."""
    with contextlib.suppress(*BROKEN), contextlib.closing(run.any_broker().client()) as client:
        answer = client.request(method, path, body)
        assert answer.status in (*allowed, 503, 504, 507), f"{method} {path}: {answer}"
        return answer if answer.status in allowed else None
    return None


def connect_to_leader(run, partition):
    """Returns a connection and the topic's id. Raises an OSError while there is no leader."""
    with contextlib.closing(run.any_broker().kafka()) as kafka:
        [topic] = kafka.call("Metadata", 12, Topics=[{"Name": "jobs"}])["Topics"]
    leaders = {each["PartitionIndex"]: each["LeaderId"] for each in topic["Partitions"]}
    leader = run.brokers.get(leaders.get(partition))
    if leader is None or not leader.running:
        raise ConnectionError(f"partition {partition} has no leader")
    return leader.kafka(), topic["TopicId"]


# --- Producers. Each gets pairs of a job and its delay, all for one partition. ---

def value_of(job, count):
    return job.name + " " + "x" * (1500 // count)


def set_time(run, job, delay_ms):
    job.earliest_ms = job.latest_ms = run.clocks.lowest_ms() + delay_ms if delay_ms else 0
    return job.earliest_ms


def produce_over_http(run, jobs):
    is_relative = run.random.random() < 0.5
    records = []
    for job, delay_ms in jobs:
        due_ms = set_time(run, job, delay_ms)
        timing = {"delay_ms": delay_ms} if is_relative else {"deliver_at_ms": due_ms}
        records.append({"value": value_of(job, len(jobs)), "partition": job.partition,
                        **(timing if delay_ms else {})})
    answer = request(run, "POST", "/topics/jobs/produce", {"records": records})
    now_ms = run.clocks.highest_ms()
    for job, delay_ms in jobs:
        job.latest_ms = now_ms + delay_ms if is_relative and delay_ms else job.latest_ms
    for (job, _), result in zip(jobs, answer.json["results"] if answer else [], strict=False):
        job.state, job.offset = "pending", result["offset"]


def kafka_records(run, jobs):
    return [{"value": value_of(job, len(jobs)),
             "headers": [(HEADER, str(set_time(run, job, delay_ms)))] if delay_ms else []}
            for job, delay_ms in jobs]


def produce_over_kafka(run, jobs):
    partition = jobs[0][0].partition
    data = batch(*kafka_records(run, jobs), attributes=run.random.choice([0, GZIP]))
    with contextlib.suppress(*BROKEN), contextlib.closing(
            connect_to_leader(run, partition)[0]) as kafka:
        result = kafka.produce("jobs", data, partition)
        assert result["ErrorCode"] in {Errors.NONE, *PASSING}, result
        for index, (job, _) in enumerate(jobs if result["ErrorCode"] == Errors.NONE else []):
            job.state, job.offset = "pending", result["BaseOffset"] + index


def produce_in_transaction(run, jobs):
    """A transaction that a failure leaves open ends by its timeout."""
    partition, commits = jobs[0][0].partition, run.random.random() < 0.5
    records = kafka_records(run, jobs)
    for job, _ in jobs:
        job.state = "aborted"
    with contextlib.suppress(*BROKEN), contextlib.closing(
            connect_to_leader(run, partition)[0]) as kafka:
        producer = transactions.Producer(kafka, jobs[0][0].name, timeout_ms=3000)
        if producer.code != Errors.NONE or producer.send("jobs", *records, partition=partition):
            return
        for job, _ in jobs if commits else []:
            job.state = "unsure"
        if producer.end(commits) == Errors.NONE:
            run.paths["commits" if commits else "aborts"] += 1
            for job, _ in jobs if commits else []:
                job.state = "pending"


# --- Workers. Each takes jobs once, and then responds once or is abandoned. ---

class HttpWorker:
    def __init__(self, run, count, is_brief=False):
        self.run, self.queue, self.is_brief = run, run.queue, is_brief
        self.downtimes, self.lost_takes = run.clocks.downtimes, run.queue.lost_takes
        answer = request(run, "POST", "/groups/workers/take", {
            "topic": "jobs", "max_records": count, "wait_ms": 50,
            "lease_ms": 100 if is_brief else LONG_LEASE_MS})
        self.queue.lost_takes += answer is None
        if answer is None and not is_brief:
            self.leave_all_leased()
        self.lease = answer and answer.json["lease"]
        self.jobs = [self.queue.deliver(each["value"], each["offset"], each["delivery_count"], self)
                     for each in (answer.json["records"] if answer else [])]

    def leave_all_leased(self):
        self.queue.may_have_lost_lease = True
        for job in self.queue.jobs.values():
            job.is_resting = True

    def is_exclusive(self):
        return not self.is_brief and self.downtimes == self.run.clocks.downtimes

    def respond(self, action_of):
        """action_of returns a job's action and delay. A late response names only the jobs that no
        other worker has got."""
        own = [(job, *action_of(job)) for job in self.jobs
               if job.lease is self and job.state == "pending"]
        records = [{"topic": "jobs", "partition": job.partition, "offset": job.offset,
                    "action": action, **({"delay_ms": delay_ms} if delay_ms else {})}
                   for job, action, delay_ms in own]
        began_ms = self.run.clocks.elapsed_ms()
        answer = own and request(self.run, "POST", "/groups/workers/ack",
                                 {"lease": self.lease, "records": records}, (200, 409))
        is_refused = bool(answer) and answer.status == 409
        if is_refused and not self.is_exclusive():
            is_late_accept = all(action == "accept" for _, action, _ in own)
            assert (self.queue.limit or not is_late_accept
                    or self.lost_takes < self.queue.lost_takes), f"{own}: {answer}"
            for job, _, _ in own:
                job.lease = None
            return
        assert not is_refused, f"{own}: {answer}"
        for job, action, delay_ms in own:
            job.is_resting |= not answer and not self.is_brief
            self.queue.respond(job, action, bool(answer), began_ms + delay_ms, delay_ms)
            # A late release finds the job already released, and may leave it as it is.
            if not self.is_exclusive():
                job.resumes_ms = 0
                job.attempts += bool(answer) and action == "postpone"
        self.run.paths["http_workers"] += bool(answer)

    def abandon(self):
        for job in self.jobs:
            job.is_resting |= job.lease is self and self.is_exclusive()


class KafkaWorker:
    """Has a share session on one partition. Its leases end with its connection."""

    def __init__(self, run, count, _is_brief=False):
        self.run, self.queue = run, run.queue
        self.partition = run.random.randrange(run.partitions)
        self.member, self.epoch = f"worker-{run.next_serial()}", -1
        self.kafka, self.jobs, self.gaps = None, [], []
        try:
            self.kafka, self.topic_id = connect_to_leader(run, self.partition)
        except BROKEN:
            return
        fetched = self.call("ShareFetch", [], MaxRecords=count, MaxWaitMs=50, MinBytes=1)
        self.queue.lost_takes += fetched is None
        values = {record["offset"]: record["value"].decode()
                  for head in batches((fetched or {}).get("Records") or b"")
                  if not head["attributes"] & transactions.CONTROL
                  for record in records_of(head["bytes"])}
        for acquired in (fetched or {}).get("AcquiredRecords", []):
            for offset in range(acquired["FirstOffset"], acquired["LastOffset"] + 1):
                if offset in values:
                    self.jobs.append(self.queue.deliver(values[offset], offset,
                                                        acquired["DeliveryCount"], self))
                else:
                    self.gaps.append((offset, offset, GAP))

    def call(self, api, acknowledgements, **fields):
        """Returns the partition's response, or None after any error."""
        self.epoch += 1
        partition = {"PartitionIndex": self.partition,
                     "AcknowledgementBatches": verdicts(*sorted(acknowledgements))}
        try:
            answer = self.kafka.call(
                api, 2, GroupId="workers", MemberId=self.member, ShareSessionEpoch=self.epoch,
                Topics=[{"TopicId": self.topic_id, "Partitions": [partition]}], **fields)
        except BROKEN:
            return None
        result = answer["Responses"][0]["Partitions"][0] if answer["Responses"] else {}
        if answer["ErrorCode"] or result.get("ErrorCode"):
            self.run.note(f"{api} failed with {answer['ErrorCode'] or result['ErrorCode']}")
            return None
        return result

    def is_exclusive(self):
        return False

    def respond(self, action_of):
        """Kafka's protocol can neither postpone nor delay a job."""
        types = {"accept": ACCEPT, "release": RELEASE, "reject": REJECT}
        own = [(job, action_of(job)[0].replace("postpone", "release")) for job in self.jobs
               if job.lease is self and job.state == "pending"]
        if own or self.gaps:
            is_sure = self.call("ShareAcknowledge", self.gaps + [
                (job.offset, job.offset, types[action]) for job, action in own]) is not None
            for job, action in own:
                self.queue.respond(job, action, is_sure)
            self.run.paths["kafka_workers"] += is_sure
        self.abandon()

    def abandon(self):
        if self.kafka:
            self.kafka.close()
