# SPDX-License-Identifier: Apache-2.0
"""A slow reader that rebuilds a table from a compacted log, while the log is being compacted."""

import time

from harness.waiting import attempts, until
from log_model import readers, successors, upkeep, wire, writers
from log_model.log import Record

RETENTION_S = 1.5


def write_key(run, log, key, value):
    records = [Record(run.first_ms, key, value, [])]
    fields = writers.produce_fields(run.site, log, wire.encode_batch(records, 0))
    writers.write_once(run, log, records, lambda: (
        run.site.try_once(log, "Produce", 9, **fields) or {}).get("BaseOffset"))
    return records[0]


def read_from(run, log, offset):
    return readers.read(run, run.site, log, readers.FETCH, offset, True)


def table_of(records):
    table = {record.key: record.value for record in records}
    return {key: value for key, value in table.items() if value is not None}


def compact_and_read(run, log, offset):
    upkeep.run_pass(run, "compaction")
    return read_from(run, log, offset)


def return_as_leader(run, log, absent, value):
    """The others compact without `absent`, which then copies their tombstone with a delete horizon
    that has passed, and still has the deleted value."""
    until(lambda: all(got.offset > value.offset
                      for got in compact_and_read(run, log, value.offset)))
    run.await_replicas()
    upkeep.run_pass(run, "compaction")  # A follower has sealed the segment only now.
    horizon = time.monotonic() + RETENTION_S
    upkeep.restart(run, run.site.running, kills=False)  # They forget the entries that it lacks.
    until(lambda: time.monotonic() > horizon)
    absent.start(ready=False).wait_for_event("ready")
    run.site.settle()
    upkeep.lead_at(run, log, absent)


def read_slowly(run, log, value, tombstone):
    """Reads up to the value, and then the rest after each pass until the tombstone is gone. Every
    such read that ends within the retention must give the right table."""
    expected = table_of(record for record in log.between(log.start, log.end)
                        if not record.is_aborted)
    began = time.monotonic()
    head = [got for got in read_from(run, log, log.start) if got.offset <= value.offset]
    for _ in attempts(f"the removal of the tombstone at {tombstone.offset} from {log}"):
        rest = compact_and_read(run, log, value.offset + 1)
        if time.monotonic() - began < RETENTION_S:
            wrong = {key for key, _ in table_of(head + rest).items() ^ expected.items()}
            assert not wrong, f"a slow reader's table is wrong for {sorted(wrong)[:10]}"
        if all(got.offset != tombstone.offset for got in rest):
            break
    run.paths["slow_tables"] += value.key in table_of(head)


def rebuild_table(run, log):
    if not log.has_policy("compact"):
        return
    successors.drop_mirror(run)  # It would fail with so short a retention.
    run.end_transactions()
    value, absent = write_key(run, log, b"deleted-in-%d" % run.step, b"value"), None
    if all(upkeep.has_other_replicas(run, each) for each in run.logs):
        absent = run.site.leader(log)
        run.site.stop(absent)
        run.site.settle()
    upkeep.configure(run.site, log, tombstone_retention_ms=int(RETENTION_S * 1000))
    tombstone = write_key(run, log, value.key, None)
    write_key(run, log, b"last", b"value")  # A tombstone stays while it is the last record.
    for each in [each for each in run.logs if each.topic == log.topic]:
        for record in each.records:
            record.has_expired |= record.value is None
    with upkeep.sealing(run, log):
        if absent:
            return_as_leader(run, log, absent, value)
        read_slowly(run, log, value, tombstone)
    upkeep.configure(run.site, log, tombstone_retention_ms=log.config["tombstone_retention_ms"])


TABLES = {rebuild_table: 0.5}
