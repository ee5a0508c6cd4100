# SPDX-License-Identifier: Apache-2.0
"""The model of one queue: what may and what must happen to each job.

A request that fails may have had its effect, so the model then allows both outcomes."""

import dataclasses
import time

SLACK_MS = 100  # For the rounding of clocks, and for the estimates that nodes have of each other's.
AGREEMENT_S = 5  # The nodes of a cluster may take this long to learn of the steps of their clocks.
SHORT_MS = 2000  # A check waits for a delay of this length, instead of skipping it.


class Clocks:
    """The system clocks of all nodes."""

    def __init__(self):
        self.of_nodes = []
        self.skipped_ms = 0
        self.downtimes = 0
        self.former = []  # The time of each step in a cluster, and the clock's shift before it.

    def step(self, clocks, seconds):
        for clock in clocks:
            self.former += [(time.monotonic(), clock.ahead_s)] * (len(self.of_nodes) > 1)
            clock.step(seconds)
        self.skipped_ms += max(seconds, 0) * 1000

    def readings_ms(self):
        """Returns the times that a broker may believe in."""
        shifts_s = [clock.ahead_s for clock in self.of_nodes] + [
            shift_s for at, shift_s in self.former if time.monotonic() - at < AGREEMENT_S]
        return [int((time.time() + shift_s) * 1000) for shift_s in shifts_s]

    def lowest_ms(self):
        return min(self.readings_ms())

    def highest_ms(self):
        return max(self.readings_ms())

    def elapsed_ms(self):
        """No broker can believe that more time has passed than this."""
        return time.monotonic() * 1000 + self.skipped_ms


@dataclasses.dataclass
class Job:
    name: str
    partition: int
    lost_takes: int  # The queue's count when the job was produced.
    is_poison: bool = False  # Workers always fail on it, until the last check.
    # The bounds of its due time, and whether any clock has shown the lower one.
    earliest_ms: int = 0
    latest_ms: int = 0
    was_due: bool = False
    offset: int | None = None
    # "pending", "aborted", "accepted", "rejected", "cancelled" or "dead". An "unsure" job may be
    # pending.
    state: str = "unsure"
    may_be_rejected: bool = False
    attempts: int = 0
    was_delivered: bool = False
    lease: object = None  # That of its last delivery, until its worker has responded.
    resumes_ms: float = 0  # The end of a delay that a worker has given, by Clocks.elapsed_ms.
    is_resting: bool = False  # It may wait for a long delay or back-off, which a downtime ends.


class Queue:
    """`limit` is None without dead letters. A job's first `quick_attempts` have short back-offs."""

    def __init__(self, clocks, limit, quick_attempts, paths):
        self.clocks, self.limit, self.quick_attempts = clocks, limit, quick_attempts
        self.paths = paths
        self.jobs = {}
        self.lost_takes = 0  # Each may have cost any job an attempt.
        self.is_ordered = False
        self.may_have_lost_lease = False  # It lasts until a downtime.

    def add(self, partition, **fields):
        name = f"job-{len(self.jobs)}"
        self.jobs[name] = Job(name, partition, self.lost_takes, **fields)
        return self.jobs[name]

    def find(self, value):
        return self.jobs[value.split()[0]]

    def in_state(self, *states):
        return [job for job in self.jobs.values() if job.state in states]

    def step_clocks(self, clocks, seconds):
        self.note_due_jobs(self.jobs.values())
        self.clocks.step(clocks, seconds)

    def note_due_jobs(self, jobs):
        now_ms = self.clocks.highest_ms() + SLACK_MS
        for job in jobs:
            job.was_due |= job.earliest_ms <= now_ms

    def note_downtime(self, ends_rests):
        self.clocks.downtimes += 1
        self.clocks.former.clear()
        self.may_have_lost_lease &= not ends_rests
        for job in self.jobs.values():
            job.is_resting &= not ends_rests

    def attempts_max(self, job):
        return job.attempts + self.lost_takes - job.lost_takes

    def is_unfinished(self, job):
        """Returns False if the job may be finished."""
        return job.state == "pending" and not (self.limit and self.attempts_max(job) >= self.limit)

    def check_order(self, job, offset):
        for other in self.jobs.values():
            if other is not job and other.partition == job.partition and self.is_unfinished(other):
                is_earlier = other.offset is not None and other.offset < offset
                assert not other.was_delivered, f"{job} came before {other} had finished"
                assert other.earliest_ms or not is_earlier, f"{job} has overtaken {other}"
        self.paths["ordered_retries"] += job.was_delivered

    def check_status(self, job, status):
        self.note_due_jobs([job])
        if job.state not in ("pending", "unsure"):
            assert status["state"] == "finished", f"{job} is {status}"
        elif self.is_unfinished(job):
            assert status["state"] != "finished", f"{job} is {status}"
            assert status["attempts"] <= self.attempts_max(job), f"{job} is {status}"
            if not job.was_due:
                assert job.earliest_ms - SLACK_MS <= (status["next_attempt_ms"] or 0) <= (
                    job.latest_ms + SLACK_MS), f"{job} is {status}"
        self.paths[f"found_{status['state']}"] += 1

    def note_cancellation(self, job, status):
        """`status` is that of the HTTP response, or None if the outcome is unknown."""
        self.note_due_jobs([job])
        is_running = job.lease and job.lease.is_exclusive()
        if status == 200:
            assert job.state in ("pending", "unsure") and not is_running, f"{job} was cancelled"
            job.state = "cancelled"
            self.paths["cancellations"] += 1
        elif status == 409:
            assert job.was_due or not self.is_unfinished(job), f"{job} could not be cancelled"
        elif job.state == "pending" and not is_running:
            job.state = "unsure"

    def deliver(self, value, offset, count, lease):
        job = self.find(value)
        self.note_due_jobs([job])
        assert job.state in ("pending", "unsure"), f"a worker got {job}"
        assert job.offset in (None, offset), f"{job} came from offset {offset}"
        assert job.was_due, f"{job} came early, at {self.clocks.highest_ms()}"
        assert job.resumes_ms <= self.clocks.elapsed_ms() + SLACK_MS, f"{job} came back early"
        assert not (job.lease and job.lease.is_exclusive()), f"two workers hold {job}"
        if self.is_ordered:
            self.check_order(job, offset)
        job.attempts += 1
        job.was_delivered = True
        assert count <= self.attempts_max(job), f"{job} has the delivery count {count}"
        job.state, job.offset, job.lease, job.may_be_rejected = "pending", offset, lease, False
        job.is_resting = self.attempts_max(job) > self.quick_attempts
        self.paths["delayed_jobs"] += job.earliest_ms > 0
        self.paths["sixth_deliveries"] += count > 5
        return job

    def respond(self, job, action, is_sure, resumes_ms=0, delay_ms=0):
        """Notes a worker's acknowledgement, which the broker may have stored unless `is_sure`."""
        job.lease = None
        job.may_be_rejected |= action == "reject"
        job.is_resting |= delay_ms > SHORT_MS
        if action == "postpone":  # The job waits by the system clocks, which may disagree.
            job.latest_ms = max(job.latest_ms, self.clocks.highest_ms() + delay_ms)
            resumes_ms -= self.clocks.highest_ms() - self.clocks.lowest_ms()
        if is_sure:
            job.resumes_ms = resumes_ms
            job.attempts -= action == "postpone"
            self.paths[action] += 1
        if action in ("accept", "reject") and job.state == "pending":
            job.state = f"{action}ed" if is_sure else "unsure"

    def note_letter(self, value):
        assert value, "a job was deleted before its dead letter got a copy of it"
        job = self.find(value)
        assert job.state not in ("accepted", "aborted", "cancelled"), f"{job} has a dead letter"
        assert job.may_be_rejected or self.attempts_max(job) >= self.limit, (
            f"{job} has a dead letter before its limit")
        self.paths["dead_letters"] += job.state != "dead"
        job.state = "dead"

    def overdue(self):
        """Returns the jobs that a worker must get now, and those that lack their dead letters."""
        now_ms = self.clocks.lowest_ms()
        held_up = {job.partition for job in self.in_state("pending", "unsure") if self.is_ordered
                   and (job.is_resting or job.is_poison or self.may_have_lost_lease)}
        return [job for job in self.in_state("pending") if job.partition not in held_up
                and job.latest_ms <= now_ms and not job.is_resting and not job.is_poison] + (
                    self.in_state("rejected") if self.limit else [])
