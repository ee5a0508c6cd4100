# SPDX-License-Identifier: Apache-2.0
"""Runs one seed of the queue's model (jobs.py), with the clients of workers.py.

A seed draws how the queue comes to be, and about half of the operations, delays and actions. It
then takes these in random order. At the end, time passes until every job is due, and workers accept
all that they get."""

import random
import threading
import time

from harness import dead_letters, kafka_admin
from harness.clock import MovableClock
from harness.recovery import name_in_offset_partition, offset_partition
from harness.waiting import attempts, until
from log_model import workers
from log_model.jobs import Clocks, Queue

HOUR_S, DAY_S = 3600, 86400
HOUR_MS, DAY_MS = 1000 * HOUR_S, 1000 * DAY_S
DELAYS_MS = 300, 1500, HOUR_MS // 2, 2 * DAY_MS, 6 * DAY_MS, 300 * DAY_MS
ACTIONS = (("release", 0), ("release", 300), ("release", HOUR_MS), ("reject", 0),
           ("postpone", 300), ("postpone", HOUR_MS))
# Each way to make a queue, with its delivery limit and the attempts that have short back-offs.
ORIGINS = {"first poll": (None, 5), "dead letters": (5, 5), "esk queue create": (25, 2)}
FLOOD_JOBS = 23000  # More than a partition's window has ever held.
STEPS = 60
REDRIVE_STEPS = 25


class QueueRun:
    """`paths` is a Counter of the paths that were taken."""

    def __init__(self, seed, make_cluster, root, paths):
        self.seed, self.root, self.paths = seed, root, paths
        draw = self.random = random.Random(seed)
        self.began, self.serial = time.monotonic(), 0
        self.nodes, self.partitions = draw.choice([1, 1, 3]), draw.choice([1, 1, 2, 3])
        self.origin = draw.choice(["first poll", *ORIGINS])
        self.expires_at_once = draw.random() < 0.4
        self.delays_ms, self.actions = self.some(DELAYS_MS), self.some(ACTIONS)
        self.producers = self.some([workers.produce_over_http, workers.produce_over_kafka,
                                    workers.produce_in_transaction], 0.7, 1)
        self.workers = self.some([workers.HttpWorker, workers.KafkaWorker], 0.8, 1)
        faults = {self.fail_for_a_while: 1, self.abandon_jobs: 1, self.run_retention: 2,
                  self.step_all_clocks: 1, self.set_one_clock_wrong: 1, self.shut_down: 1,
                  self.kill_coordinator: 1, self.kill_during_a_request: 1,
                  self.restart_coordinator: 0.5}
        self.operations = {self.produce: 8, self.take: 7, self.respond: 7, self.await_due_jobs: 2,
                           **{each: faults[each] for each in self.some(faults, 0.6)}}
        self.flood_step = draw.randrange(10 * STEPS)
        self.cluster = make_cluster(0, "--shards", str(draw.choice([1, 2])), "--journals", "1",
                                    "--retention-interval", "200ms", "--scrub-rate", "0")
        self.brokers = self.cluster.nodes
        self.clocks = Clocks()
        self.queue = Queue(self.clocks, *ORIGINS[self.origin], paths)
        self.queue.is_ordered = seed % 10 < 2
        self.busy = []  # The workers that have yet to respond.
        self.next_letter = 0

    def some(self, choices, share=0.5, least=0):
        return [each for each in choices if self.random.random() < share] or self.random.sample(
            list(choices), least)

    def note(self, text):
        print(f"{time.monotonic() - self.began:6.2f} s: {text}")

    def next_serial(self):
        self.serial += 1
        return self.serial

    def any_broker(self):
        return self.random.choice(self.cluster.running or list(self.cluster))

    def call(self, method, path, body=None):
        return until(lambda: workers.request(self, method, path, body), f"{method} {path}").json

    # --- Producers and workers ---

    def produce(self, count=None, delays_ms=None):
        draw = self.random
        partition = draw.randrange(self.partitions)
        delays_ms = delays_ms or draw.choice([[0], [0, 0, *self.delays_ms]])
        jobs = [(self.queue.add(partition, is_poison=not count and draw.random() < 0.03),
                 draw.choice(delays_ms)) for _ in range(count or draw.choice([1, 1, 3, 10, 80]))]
        producer = draw.choice(self.producers)
        producer(self, jobs)
        self.note(f"{producer.__name__}: {len(jobs)} {jobs[0][0].state} from {jobs[0][0].name}")

    def flood(self):
        for _ in range(FLOOD_JOBS // 1000):
            self.produce(1000, [2 * DAY_MS])
        self.paths["floods"] += 1

    def hire(self, count, is_brief=False):
        worker = self.random.choice(self.workers)(self, count, is_brief)
        if worker.jobs:
            self.note(f"{type(worker).__name__} got {len(worker.jobs)}: "
                      + " ".join(job.name for job in worker.jobs[:12]))
        return worker

    def take(self):
        self.busy.append(self.hire(self.random.choice([1, 2, 10, 100]), self.random.random() < 0.3))

    def respond(self):
        actions = self.random.choice([[("accept", 0)], [("accept", 0), *self.actions]])
        if self.busy:
            self.busy.pop(self.random.randrange(len(self.busy))).respond(
                lambda job: ("release", 0) if job.is_poison else self.random.choice(actions))

    def fail_for_a_while(self):
        for _ in range(8 * self.partitions):
            self.hire(100).respond(lambda _: ("release", 0))

    def abandon_jobs(self):
        self.hire(self.random.choice([1, 100]), is_brief=True).abandon()

    # --- Single jobs ---

    def some_jobs(self):
        """Returns a few jobs, most of them unfinished, with their paths."""
        jobs = [*self.queue.in_state("pending")[-200:] * 3, *list(self.queue.jobs.values())[-100:]]
        return [(job, f"/groups/workers/jobs/jobs/{job.partition}/{job.offset}")
                for job in self.random.choices(jobs, k=6) if job.offset is not None]

    def find_jobs(self):
        for job, path in self.some_jobs():
            if answer := workers.request(self, "GET", path):
                self.queue.check_status(job, answer.json)

    def cancel_jobs(self):
        for job, path in self.some_jobs():
            answer = workers.request(self, "DELETE", path, None, (200, 409))
            self.note(f"cancelling {job.name}: {answer and answer.status}")
            self.queue.note_cancellation(job, answer and answer.status)

    def postpone_all_jobs(self):
        """Every due job must come, although each returns at once."""
        while self.busy:
            self.respond()
        missing = {job.name for job in self.queue.overdue() if job.state == "pending"}
        if self.queue.is_ordered or not 0 < len(missing) < 300:
            return
        for _ in attempts(lambda jobs=missing: f"the turn of {jobs}"):
            worker = workers.HttpWorker(self, 5)
            missing -= {job.name for job in worker.jobs}
            worker.respond(lambda _: ("postpone", 1))
            self.read_letters()
            missing &= {job.name for job in self.queue.overdue()}
            if not missing:
                break
        self.paths["rounds_of_postponements"] += 1

    def use_single_jobs(self, step):
        self.random = random.Random(f"{self.seed}/{step}/jobs")
        [operation] = self.random.choices(
            [None, self.find_jobs, self.cancel_jobs, self.postpone_all_jobs], [20, 5, 3, 1])
        if operation:
            self.note(f"--- {step}: {operation.__name__}")
            operation()

    # --- Clocks and failures ---

    def step_all_clocks(self):
        seconds = self.random.choice([-HOUR_S, HOUR_S, HOUR_S, 3 * DAY_S])
        self.note(f"by {seconds} s")
        self.queue.step_clocks(self.clocks.of_nodes, seconds)
        self.paths["clock_steps"] += 1

    def set_one_clock_wrong(self):
        clock, seconds = self.random.choice(self.clocks.of_nodes), self.random.choice([-1, 1])
        self.queue.step_clocks([clock], seconds * HOUR_S)
        for operation in self.produce, self.take, self.take, self.respond:
            operation()
        self.queue.step_clocks([clock], -seconds * HOUR_S)

    def shut_down(self, days=None):
        """All machines are off for some days. Leases and back-offs run on the coordinator's clock,
        which leaves the downtime out if something is written before a majority has confirmed it."""
        self.revive()
        before_ms = self.coordinator_time_ms()
        for broker in self.cluster:
            assert broker.stop() == 0
        days = days or self.random.choice([1, 9, 9])
        self.note(f"for {days} days")
        self.queue.step_clocks(self.clocks.of_nodes, days * DAY_S)
        for clock in self.clocks.of_nodes:
            clock.reboot()
        self.revive()
        has_counted = self.coordinator_time_ms() - before_ms > 2 * HOUR_MS
        self.queue.note_downtime(has_counted)
        self.paths["downtimes"] += has_counted
        return has_counted

    def coordinator_time_ms(self):
        path = "/groups/" + name_in_offset_partition("clock", offset_partition("workers"))
        self.call("POST", f"{path}/commit", {"topic": "jobs", "partition": 0, "offset": 0})
        return self.call("GET", path)["partitions"][0]["committed_ms"]

    def revive(self):
        stopped = [broker for broker in self.cluster if not broker.running]
        for broker in stopped:
            broker.start(ready=False)
        for broker in stopped:
            broker.wait_ready()
        if stopped:
            self.cluster.settle()

    def coordinator(self):
        self.revive()
        return self.cluster.leader("$offsets", offset_partition("workers"))

    def restart_coordinator(self):
        assert self.coordinator().stop() == 0
        self.go_on_without_it()

    def kill_coordinator(self):
        self.coordinator().kill9()
        self.go_on_without_it()

    def kill_during_a_request(self):
        victim = self.random.choice([self.coordinator(), self.any_broker()])
        killer = threading.Timer(self.random.random() / 100, victim.process.kill)
        killer.start()
        for operation in self.random.sample([self.produce, self.take, self.respond], 3):
            operation()
        killer.join()
        victim.kill9()
        self.go_on_without_it()

    def go_on_without_it(self):
        self.paths["kills" if self.nodes == 1 else "new_coordinators"] += 1
        if self.nodes == 1 or self.random.random() < 0.3:
            self.revive()

    # --- Checks ---

    def run_retention(self):
        """Returns the topic's partitions afterwards."""
        for _ in range(2):
            self.call("POST", "/admin/run-retention")
        partitions = self.call("GET", "/topics/jobs")["partitions"]
        # The broker's own pass may have come first, so the responses above need not count them.
        self.paths["deleted_segments"] += any(each["start_offset"] for each in partitions)

        def deleted():
            self.read_letters()
            return [job for job in self.queue.in_state("pending") if job.offset is not None
                    and job.offset < partitions[job.partition]["start_offset"]]

        lost = deleted()
        assert not lost, f"retention has deleted {len(lost)} unfinished jobs, such as {lost[0]}"
        return partitions

    def read_letters(self):
        while self.queue.limit:
            query = f"partition=0&offset={self.next_letter}"
            page = self.call("GET", f"/topics/dlq.jobs/consume?{query}")
            for letter in page["records"]:
                if letter["headers"]["__dlq.errors.group"] == "workers":
                    self.queue.note_letter(letter["value"])
            self.next_letter = page["next_offset"]
            if self.next_letter >= page["high_watermark"]:
                break

    def redrive_to_another_queue(self):
        """Sends dead jobs of a second queue back. The model fails if its own queue gets one."""
        self.revive()
        self.call("PUT", "/groups/neighbour/queue", {"topic": "jobs"})
        taken = self.call("POST", "/groups/neighbour/take", {"topic": "jobs", "max_records": 20})
        if taken["lease"]:
            rejection = {"lease": taken["lease"], "action": "reject"}
            workers.request(self, "POST", "/groups/neighbour/ack", rejection)
            until(lambda: not self.call("GET", "/groups/neighbour/queue")["archiving"])
            self.paths["foreign_redrives"] += self.call("POST", "/groups/neighbour/redrive",
                                                        {"force": True})["sent"]
        until(lambda: (answer := workers.request(self, "DELETE", "/groups/neighbour", None,
                                                 (200, 404, 409))) and answer.status != 409)

    def await_due_jobs(self):
        def action_of(job):
            return "release" if job.is_poison else "accept", 0

        while self.busy:
            self.busy.pop().respond(action_of)
        missing = self.queue.overdue()
        while missing:
            count = len(missing)
            for _ in attempts(lambda jobs=missing: f"{len(jobs)} due jobs, such as {jobs[0]}; the "
                              f"queue has {self.call('GET', '/groups/workers/queue')}"):
                self.hire(2000).respond(action_of)
                self.read_letters()
                overdue = {job.name for job in self.queue.overdue()}
                if len(missing := [job for job in missing if job.name in overdue]) < count:
                    break

    def finish(self):
        for job in self.queue.jobs.values():
            job.is_poison = False
        self.await_due_jobs()
        for _ in attempts(lambda: f"the jobs {self.queue.in_state('pending')[:3]}"):
            has_counted = self.shut_down(400)
            self.run_retention()
            self.await_due_jobs()
            if has_counted and not self.queue.in_state("pending"):
                break

        def is_empty():
            self.hire(2000).respond(lambda _: ("accept", 0))
            counts = self.call("GET", "/groups/workers/queue")
            assert not counts["removed"], counts
            return {counts[n] for n in ("waiting", "in_flight", "delayed", "archiving")} == {0}

        until(is_empty, lambda: f"an empty queue: {self.call('GET', '/groups/workers/queue')}")
        self.read_letters()
        self.call("PUT", "/topics/jobs/config", {"default_retention_ms": 0})
        until(lambda: all(each["segments"] <= 2 for each in self.run_retention()),
              "the deletion of the finished jobs")

    # --- The steps ---

    def node_options(self, _number):
        return {}

    def set_up(self):
        for number in range(self.nodes):
            self.clocks.of_nodes.append(MovableClock(self.root / f"clock-{number}"))
            self.cluster.add(environment=self.clocks.of_nodes[-1].environment,
                             **self.node_options(number))
        broker = self.cluster.settle()[1]
        kafka_admin.create(broker.kafka(), "jobs", {"segment.bytes": "4096"})
        self.call("PUT", "/topics/jobs/partitions", {"partitions": self.partitions})
        if self.origin == "esk queue create":
            self.call("PUT", "/groups/workers/queue", {"topic": "jobs"})
        elif self.origin == "dead letters":
            dead_letters.enable(broker.client())
        if self.queue.is_ordered:
            self.call("PUT", "/groups/workers/config", {"share.ordered": "true"})
        self.cluster.settle()
        self.produce(3, [0])
        self.await_due_jobs()
        until(lambda: self.take() or self.call("GET", "/groups/workers/queue")["partitions"])
        if self.expires_at_once:
            self.call("PUT", "/topics/jobs/config", {"default_retention_ms": 0})

    def run(self):
        self.note(f"{self.nodes} nodes, {self.partitions} partitions, by {self.origin}"
                  + ", ordered" * self.queue.is_ordered)
        self.set_up()
        for step in range(STEPS):
            self.use_single_jobs(step)
            # A step has its own generator, so that timing does not change the later steps.
            self.random = random.Random(f"{self.seed}/{step}")
            [operation] = self.random.choices([*self.operations], [*self.operations.values()])
            if step == self.flood_step and not self.queue.is_ordered:
                operation = self.flood
            self.note(f"--- {step}: {operation.__name__}")
            operation()
            if step % REDRIVE_STEPS == REDRIVE_STEPS - 1:
                self.redrive_to_another_queue()
        self.note("--- the last checks")
        self.finish()
