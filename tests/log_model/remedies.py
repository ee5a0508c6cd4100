# SPDX-License-Identifier: Apache-2.0
"""Damage, and the remedies that the brokers print for it.

A remedy may destroy no acknowledged record that a participating volume has. The model notes each
batch in the volumes' segments before the remedy. Afterwards, the batch's records must be readable,
or its bytes must still be in some file."""

import contextlib
import os
import pathlib

from harness import damage
from harness.journal import searchable_bytes
from harness.plans import accept_loss
from harness.waiting import attempts, until
from log_model import readers, upkeep, writers

CHECKSUM_POSITION = 17  # The fields before it may differ between two copies of a batch.


def groups_of(run):
    """Returns each log's folder within a volume, in the order of run.logs."""
    leaders = [run.site.leader(log) for log in run.logs]
    return [run.site.folder(leader, log).relative_to(leader.data_dir)
            for leader, log in zip(leaders, run.logs, strict=True)]


def certain_ends(run):
    """Returns the ends up to which all replicas have the logs. Transactions stay open."""
    for log in run.logs:
        run.await_bounds(log)
    run.await_replicas()
    return [log.end for log in run.logs]


def abort_open_transactions(log):
    """A remedy or the producers' successors have aborted them, somewhere after the log's end."""
    for part in log.transactions:
        if part.commits is None:
            part.commits, part.marker_offset = False, log.end


def write_plainly(run, count):
    for _ in range(count):
        writers.write_kafka(run, run.random.choice(run.logs),
                            run.random.choice(writers.SHAPES[:4]))


def batches_in(folder):
    """Maps each batch's first and end offset to its bytes."""
    found = {}
    for path in folder.glob("*.segment"):
        data = path.read_bytes()
        for position, size, end in upkeep.stored_batches(path):
            first = int.from_bytes(data[position:position + 8])
            found[first, end] = data[position + CHECKSUM_POSITION:position + size]
    return found


class Holdings:
    """The batches that the volumes of the stopped brokers have."""

    def __init__(self, run, groups):
        self.run, self.groups = run, groups
        self.batches = [{broker: batches_in(broker.machine.volume / group)
                         for broker in run.site.brokers} for group in groups]

    def damage_block(self, broker):
        """Changes a byte of a batch that another volume has too."""
        run = self.run
        for log, group, copies in zip(run.logs, self.groups, self.batches, strict=True):
            place = upkeep.draw_damage(run, log, broker.machine.volume / group)
            if place and any(end == place[2] for other in copies if other is not broker
                             for _, end in copies[other]):
                run.note(f"damage byte {place[1]} of {place[0]}, before offset {place[2]}")
                damage.flip(*place[:2])
                run.paths["bad_blocks"] += 1

    def is_in_some_file(self, batch):
        roots = [self.run.store.path, *self.run.former_volumes,
                 *(broker.data_dir for broker in self.run.site.brokers)]
        for path in [pathlib.Path(folder, name) for root in roots
                     for folder, _, names in os.walk(root) for name in names]:
            with contextlib.suppress(FileNotFoundError):
                if batch in searchable_bytes(path):
                    return True
        return False

    def check(self, log, offsets):
        """`offsets` are those that a reader gets after the remedy."""
        copies = self.batches[self.run.logs.index(log)].values()
        for (first, end), batch in sorted(item for held in copies for item in held.items()):
            if {record.offset for record in log.required(first, end, False)} - offsets:
                assert self.is_in_some_file(batch), (
                    f"the remedy has destroyed the offsets {first} to {end} of {log}")
                self.run.paths["batches_set_aside"] += 1


def read_until_error(run, log, end):
    seen, offset = [], log.start
    for _ in attempts(f"the records of {log}"):
        answer = run.site.http(run.site.leader(log)).get(readers.query(
            log, "consume", False, offset=offset, max_records=1000, max_bytes=8 << 20))
        if answer.status == 200:
            seen += map(readers.from_json, answer.json["records"])
            offset = answer.json["next_offset"]
        if answer.status == 500 or offset >= end:
            return seen


def adopt_what_remains(run, holdings, ends):
    """Checks a remedy's outcome. Each log must be readable at least up to its certain end."""
    run.restart_clients()
    outcomes = []
    for log in run.logs:
        for _ in attempts(f"the end of the transactions in {log}"):
            start, stable, end = run.site.bounds(log)
            if stable == end:
                break
        assert start <= log.start, f"{log} begins at {start}"
        log.start = start  # A trim may have been only in a lost journal.
        seen = read_until_error(run, log, end)
        run.note(f"{log} continues at {end}, with {len(seen)} records")
        holdings.check(log, {got.offset for got in seen})
        outcomes.append((log, seen, end))
    for (log, seen, end), certain_end in zip(outcomes, ends, strict=True):
        offsets = {got.offset for got in seen}
        log.records = [record for record in log.records
                       if record.offset < certain_end or record.offset in offsets]
        abort_open_transactions(log)
        log.end = end
        log.check(seen, log.start, end, committed=False)
    for log in run.logs:
        readers.read(run, run.site, log, readers.FETCH, log.start, committed=True)
        writers.repeat_all(run, log)
    run.snapshots.clear()  # They would be the originals of a cluster that has been given up.


def status_text(broker):
    return " ".join(broker.esk("status", check=False).stdout.split())


def lose_journals(broker):
    for path in broker.data_dir.glob("journal/*/*.journal"):
        os.truncate(path, damage.BLOCK)


def stop_in_turn(run):
    """Stops a cluster, of which one node may miss the last writes. Returns that node, the others,
    what they all have, and the ends up to which the first has the logs."""
    site, groups, ends = run.site, groups_of(run), certain_ends(run)
    intact = run.any_broker()
    if run.random.random() < 0.5:
        run.note(f"{intact.rack} falls behind")
        site.stop(intact)
        site.settle()
        write_plainly(run, 6)
        run.paths["lagging_survivors"] += 1
    site.stop_all(kills=False)
    others = [broker for broker in site.brokers if broker is not intact]
    return intact, others, Holdings(run, groups), ends


def lose_most_journals(run, _log):
    """Two of three nodes lose their journals, and the third may have a bad block."""
    site = run.site
    if len(site.brokers) != 3:
        return
    intact, others, holdings, ends = stop_in_turn(run)
    for broker in others:
        lose_journals(broker)
    if run.random.random() < 0.6:
        holdings.damage_block(intact)
    site.launch(site.brokers)
    until(lambda: "esker recover" in status_text(intact),
                 lambda: f"a remedy in: {status_text(intact)}")
    site.stop_all(kills=run.random.random() < 0.5)
    site.recover()
    adopt_what_remains(run, holdings, ends)
    run.paths["advised_restores"] += 1


def lose_most_replicas(run, log):
    """Two of three nodes lose the state of one partition, but keep its segments."""
    site = run.site
    if len(site.brokers) != 3:
        return
    intact, others, holdings, ends = stop_in_turn(run)
    folders = [broker.data_dir / holdings.groups[run.logs.index(log)] for broker in others]
    if not all(any(folder.glob("*.snapshot")) for folder in folders):
        site.start(site.brokers)
        return
    for path in [path for folder in folders for path in folder.glob("*.snapshot")]:
        damage.flip(path, path.stat().st_size - 1)
    site.launch(site.brokers)
    site.await_ready(site.brokers)
    until(lambda: "esk cluster accept-loss" in status_text(intact),
          lambda: f"a remedy in: {status_text(intact)}")
    accept_loss(intact, log.topic, str(log.partition))
    site.settle()
    adopt_what_remains(run, holdings, [end if each is log else each.end
                                       for each, end in zip(run.logs, ends, strict=True)])
    run.paths["accepted_partitions"] += 1


def recover_as_advised(site, broker):
    assert "esker recover" in broker.log_text()
    broker.recover()
    site.start([broker])


def lose_only_journal(run, _log):
    """A single broker loses its journals, and names the command that recovers it."""
    site = run.site
    if site.is_cluster:
        return
    [broker], groups, ends = site.brokers, groups_of(run), certain_ends(run)
    site.stop(broker)
    holdings = Holdings(run, groups)
    lose_journals(broker)
    site.launch([broker])
    assert broker.wait_exit() == 1
    recover_as_advised(site, broker)
    adopt_what_remains(run, holdings, ends)
    run.paths["accepted_journals"] += 1


def lose_log_end(run, log):
    """A single broker loses a log's last batches, but keeps the snapshot that refers to them."""
    site = run.site
    if site.is_cluster:
        return
    [broker], groups, ends = site.brokers, groups_of(run), certain_ends(run)
    writers.write_repeatable(run, log)
    site.stop(broker)
    old = [*broker.data_dir.glob("journal/*/*.journal")]  # They would bring the batches back.
    site.start([broker])
    until(lambda: not any(path.exists() for path in old), "the release of the journals' files")
    site.stop(broker)
    for path in (broker.data_dir / groups[run.logs.index(log)]).glob("*.segment"):
        cuts = [position for position, _, end in upkeep.stored_batches(path) if end > log.end - 2]
        if cuts:
            os.truncate(path, cuts[0])
    holdings = Holdings(run, groups)
    site.launch([broker])
    assert broker.wait_exit() == 1
    recover_as_advised(site, broker)
    adopt_what_remains(run, holdings, ends)
    run.paths["lost_ends"] += 1


REMEDIES = {lose_most_journals: 0.7, lose_most_replicas: 0.4, lose_only_journal: 0.4,
            lose_log_end: 0.5}
