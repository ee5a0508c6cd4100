# SPDX-License-Identifier: Apache-2.0
"""A topic fills disks, and the operator frees them as docs/guides/storage.md says.

Producers keep retrying throughout, so they resume while the remedy is still at work. Each remedy
tells the model what it may delete before it sends its first request."""

import contextlib
import errno
import shutil

from harness.small_disks import MIB
from harness.waiting import attempts, until
from log_model import clients, readers, shortages, store, topics, upkeep
from log_model.clients import Clients

STORED_MIB = 16  # The topic's size before space gets short.
BATCHES_PER_MIB = 4
RETENTION_BYTES = 2 * MIB


def leave_room(run, broker, room_bytes):
    """Another program takes all but so many bytes above the disk watermark."""
    take_space(run.disks[broker.data_dir], watermark_bytes(run, broker) + room_bytes)


def watermark_bytes(run, broker):
    return run.site.call("GET", "/status", broker=broker)["disk"]["refuses_below_bytes"]


def take_space(disk, free_bytes):
    while (excess_bytes := shutil.disk_usage(disk.folder).free - free_bytes) > 0:
        try:  # The steps are small, because the broker may be taking space too.
            disk.take(min(excess_bytes, MIB))
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise


def segment_bytes(folder, end):
    """Returns the size of the segments that begin below an offset."""
    size = 0
    for path in folder.glob("*.segment"):
        with contextlib.suppress(FileNotFoundError):
            size += path.stat().st_size if int(path.name[:20]) < end else 0
    return size


class Incident:
    """`logs` are the partitions of the topic that fills the disks of the brokers in `full`."""

    def __init__(self, run, remedy, **settings):
        self.run, self.remedy, self.full, self.clients = run, remedy, [], Clients(run)
        self.has_started_without_store = False
        run.note(f"the remedy will be {remedy.__name__}")
        self.logs = topics.create_temporary(run, "bulk", run.random.choice([1, 2, 3]),
                                            **SETTINGS.get(remedy, {}), **settings)
        self.write(STORED_MIB)
        run.await_replicas()
        self.stored = [(broker, run.site.folder(broker, log), log.end)
                       for broker in run.site.brokers for log in self.logs]
        self.deletion = topics.Deletion(run, self.logs[0])

    def write(self, size_mib):
        clients.write(self.run, self.logs, size_mib * BATCHES_PER_MIB // len(self.logs))

    def start_clients(self, shape, batch_count):
        for log in self.logs:
            self.clients.add_writers([log, log], shape, batch_count)
            self.clients.add_reader(log, log.end)

    def await_refusals(self):
        for writer in self.clients.writers:
            writer.storage_errors_in_a_row = 0
        self.clients.until(self.clients.writers, lambda writer: writer.storage_errors_in_a_row >= 3,
                           "full disks")
        self.run.note(f"{[broker.rack for broker in self.full]} are full")

    def await_space(self, cleaning):
        """Waits until each full disk has lost half of the records that were stored at first. A
        leader that has started while the store fails frees only enough for writes to resume."""
        def sizes():
            return [segment_bytes(folder, end) for broker, folder, end in self.stored
                    if broker in self.full]

        def is_freed():
            upkeep.run_pass(self.run, cleaning)
            freed = [size <= STORED_MIB * MIB / len(self.logs) / 2 for size in sizes()]
            if not self.has_started_without_store:
                return all(freed)
            for writer in () if any(freed) else self.clients.writers:
                writer.write_more(2)
            return any(freed) and all(writer.is_done for writer in self.clients.writers)

        until(is_freed, lambda: f"{self.remedy.__name__} to free segments of {sizes()} bytes")

    def resolve(self, batch_count):
        """Applies the remedy, after which each writer must get so many batches through."""
        self.run.note(self.remedy.__name__)
        for writer in self.clients.writers:
            writer.write_more(batch_count)
        self.remedy(self)
        self.clients.finish_writers()
        self.check_bounds()
        self.clients.finish()
        self.run.paths[self.remedy.__name__] += 1

    def check_bounds(self):
        for log in self.logs:
            bounds = self.run.site.bounds(log)
            assert bounds == (log.start, log.end, log.end), (
                f"after {self.remedy.__name__}, {log} has the bounds {bounds}")

    def close(self, leader):
        """Ends the shortage, and reads the records at `leader`."""
        run = self.run
        free_other_space(self)
        for broker in self.full:  # A broker notices the space only when it next measures its disk.
            until(lambda broker=broker: run.site.http(broker).get("/readyz").status == 200,
                  f"room at {broker.rack}")
        run.site.settle()
        for log in self.logs:
            upkeep.lead_at(run, log, leader)
        self.check_bounds()
        for log in self.logs:
            readers.read(run, run.site, log, readers.FETCH, log.start, committed=False)
        self.deletion.request()


# --- Remedies ---


def trim_to_offset(incident):
    run = incident.run
    for log in incident.logs:
        log.start = log.end - run.random.choice([0, 0, 1, 6])
    upkeep.request_trims(run, incident.logs)
    incident.await_space("retention")


def trim_to_end(incident):
    """This is for stalled partitions, whose ends the model knows although writers retry."""
    run = incident.run
    for log in incident.logs:
        log.start = log.end
    trim = run.any_broker().esk("topic", "trim", log.topic, "--before", "end", check=False)
    run.note(trim.stdout + trim.stderr)
    if trim.returncode != 0:  # A second trim to the end would be a new command, with a new extent.
        upkeep.request_trims(run, incident.logs)
    incident.await_space("retention")


def lower_retention(incident):
    run = incident.run
    upkeep.configure(run.site, incident.logs[0], retention_bytes=RETENTION_BYTES)
    incident.await_space("retention")
    incident.clients.finish_writers()
    upkeep.configure(run.site, incident.logs[0], retention_bytes=None)
    upkeep.run_pass(run, "retention")
    for log in incident.logs:
        log.expire(run.site.list_offset(log, -2)["Offset"], RETENTION_BYTES)


def lower_local_retention(incident):
    upkeep.configure(incident.run.site, incident.logs[0], local_retention_bytes=0)
    incident.await_space("retention")


def allow_compaction(incident):
    upkeep.configure(incident.run.site, incident.logs[0], min_compaction_lag_ms=0)
    incident.await_space("compaction")
    incident.clients.finish_writers()
    for log in incident.logs:
        log.allow_compaction()


def delete_topic(incident):
    """The topic's clients end with it, so only the bystanders show that writes resume."""
    incident.deletion.request()
    incident.clients.abandon()
    incident.logs = []


def free_other_space(incident):
    for broker in incident.full:
        with contextlib.suppress(FileNotFoundError):
            incident.run.disks[broker.data_dir].give_back()


TIERED = {"tiered": True, "local_retention_bytes": -2}
SETTINGS = {
    lower_local_retention: TIERED,
    allow_compaction: {"cleanup_policy": "compact", "min_compaction_lag_ms": upkeep.DAY_MS},
}


# --- Operations ---


def fill_and_free(run, incident):
    """The leader's disk fills first, so that the leader changes, and then one or both others."""
    draw, log = run.random, incident.logs[0]
    full_count, restarts = draw.choice([2, 3, 3]), draw.random() < 0.5
    leader = run.site.leader(log)
    incident.full = sorted(run.site.brokers, key=lambda broker: broker is not leader)[:full_count]
    with clients.paused_readers(run, log, draw.choice([0, 2])), incident.clients:
        if len(run.site.brokers) > 1:  # A promoted mirror may be a cluster of one node.
            for _ in attempts(f"{leader.rack} to give up its leadership of {log}"):
                leave_room(run, leader, -MIB // 4)
                clients.write(run, [log], 1)
                if run.site.find(log) not in (leader, None):
                    break
        for broker in incident.full:
            leave_room(run, broker, MIB)
        incident.start_clients(clients.QUARTER_MIB, clients.UNTIL_REFUSED)
        incident.await_refusals()
        if restarts:
            # The leader that uploaded must not help by taking its leadership back.
            broker = leader if run.store_fails else draw.choice(incident.full)
            with topics.absence(run, [broker]):
                incident.has_started_without_store = run.store_fails
            leave_room(run, broker, MIB)  # A start frees space.
            incident.await_refusals()
        clients.advance_bystanders(run, run.logs, can_write=False)
        run.end_transactions([draw.choice(run.transactional)])
        incident.resolve(batch_count=2)
        clients.advance_bystanders(run, run.logs)


def fill_disks(run, _log):
    incident = Incident(run, run.random.choice(
        [trim_to_offset, lower_retention, allow_compaction, delete_topic, free_other_space]))
    fill_and_free(run, incident)
    incident.close(run.any_broker())


def fill_disks_while_store_fails(run, _log):
    """Records that were uploaded before the failure must be able to leave the disks."""
    incident, leader = Incident(run, lower_local_retention), run.any_broker()
    for log in incident.logs:
        upkeep.lead_at(run, log, leader)
    for log in incident.logs * 2:  # The second manifest shows that the leader knows of the first.
        clients.write(run, [log], 1, clients.SMALL)
        upkeep.upload(run, log)
        store.await_manifest(run, log)
    with shortages.failing_store(run):
        fill_and_free(run, incident)
    incident.close(run.any_broker())


def stall_partitions(run, _log):
    """One node is full and far behind, and then another dies. The third node has room, so its
    partition with a single replica must go on."""
    if len(run.site.brokers) != 3:
        return
    draw = run.random
    remedy = draw.choice([trim_to_end, trim_to_end, trim_to_offset, lower_retention, delete_topic,
                          free_other_space])
    full, dead, healthy = draw.sample(run.site.brokers, 3)
    leader = draw.choice([dead, dead, healthy])
    # The other remedies need a commit before they free a tiered partition's files.
    is_tiered = remedy in (delete_topic, free_other_space) and draw.random() < 0.6
    incident = Incident(run, remedy, **TIERED if is_tiered else {})
    incident.full = [full]
    [single] = topics.create_temporary(run, "single", replicas=1)
    upkeep.lead_at(run, single, healthy)
    for log in incident.logs:
        upkeep.lead_at(run, log, leader)
    for _ in range(3 * len(incident.logs)):  # A full node frees its spare files, so this repeats.
        leave_room(run, full, -MIB // 4)
        incident.write(3)
    replicated = [log for log in run.logs if upkeep.has_other_replicas(run, log)]
    clients.advance_bystanders(run, replicated)
    clients.write(run, incident.logs, 1, clients.SMALL)
    run.note(f"{full.rack} is full, {dead.rack} dies, and {leader.rack} was the leader")
    free_bytes = watermark_bytes(run, full) - MIB // 4

    def has_response(writer):
        """The journal's spare files could give the full node enough room to catch up."""
        take_space(run.disks[full.data_dir], free_bytes)
        return writer.refusals or writer.acknowledged

    run.site.stop(dead, kills=True)
    with incident.clients as retrying:
        incident.start_clients(clients.SMALL, 1)
        clients.advance_bystanders(run, [single])
        retrying.until(retrying.writers, has_response, "refusals")
        assert not any(writer.acknowledged for writer in retrying.writers), "nothing has stalled"
        incident.resolve(batch_count=20)
    dead.start(ready=False).wait_for_event("ready")
    incident.close(dead)
    topics.delete(run, single)
    run.paths["stalls"] += 1


OPERATIONS = {fill_disks: 0.7, fill_disks_while_store_fails: 0.25, stall_partitions: 0.6}
