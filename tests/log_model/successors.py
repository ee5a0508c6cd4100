# SPDX-License-Identifier: Apache-2.0
"""The ways in which the logs pass to other brokers: restores and mirrors."""

import dataclasses

from harness import damage
from harness.recovery import GAP, recover
from harness.waiting import attempts, until
from log_model import readers, store, upkeep
from log_model.log import Transaction

MIRROR = "/admin/mirrors/standby"


def adopt_ends(run, has_gap):
    """A recovery aborts the open transactions, and chooses where each log continues. A coordinator
    may repeat a marker that the partition has forgotten, and does so before it admits the next
    producer."""
    run.restart_clients()
    for log in run.logs:
        for part in [part for part in log.transactions if part.commits is None]:
            part.commits, part.marker_offset = False, log.end
            log.end += 1
        for _ in attempts(f"the end of the transactions in {log}"):
            start, stable, end = run.site.bounds(log)
            if stable == end:
                break
        run.note(f"{log} continues at {end}")
        assert start == log.start
        repeated_max = len(run.transactional)
        assert end >= log.end + GAP if has_gap else 0 <= end - log.end <= repeated_max
        log.end = end
        run.wrote(log)


def continue_on(run, folder, has_gap):
    """The old brokers may have renewed their claim on the store since the copy was made, so the
    operator takes the claim over."""
    run.site = run.make_site(len(run.site.brokers), data_dir=folder)
    run.site.call("POST", "/admin/tier/claim", {})
    adopt_ends(run, has_gap)


def draw_gap(run):
    return run.random.choice([[], ["--no-gap"]])


def restore_backup(run, _log):
    drop_mirror(run)
    backup, no_gap = run.root / f"{run.step}.backup", draw_gap(run)
    run.any_broker().esk("backup", str(backup))
    run.site.close()
    continue_on(run, recover(run.make_broker, "--restore", backup, *no_gap), not no_gap)
    run.paths["restores"] += 1


def found_new_cluster(run, _log):
    """Continues with one node's directory, after that node has applied every entry."""
    if len(run.site.brokers) != 3 or not all(upkeep.has_other_replicas(run, e) for e in run.logs):
        return
    drop_mirror(run)
    broker, no_gap = run.any_broker(), draw_gap(run)
    run.await_replicas()
    run.site.close()
    broker.recover(*no_gap)
    continue_on(run, broker.data_dir, not no_gap)
    run.paths["new_clusters"] += 1


def accept_loss(run, log):
    """A single broker loses a partition's snapshots, and rebuilds their state from the records."""
    if run.site.is_cluster:
        return
    drop_mirror(run)
    [broker], no_gap = run.site.brokers, draw_gap(run)
    folder = run.site.folder(broker, log)
    run.idempotent.write(log)
    run.site.stop(broker)
    for path in folder.glob("*.snapshot"):
        damage.flip(path, path.stat().st_size - 1)
    broker.start_recovered(*no_gap).wait_for_event("ready")
    adopt_ends(run, not no_gap)
    run.paths["accepted_losses"] += 1


def restore_tier(run, log):
    """Loses all disks. The uploaded records return, perhaps with an earlier log start, and with
    those of an upload that was still running."""
    if not log.config.get("tiered"):
        return
    drop_mirror(run)
    upkeep.upload(run, log)
    if not upkeep.tier_status(run.site, log)["objects"]:
        return  # The store may not even have the catalogue yet.
    no_gap = draw_gap(run)
    uploaded = {each: store.await_manifest(run, each)
                for each in run.logs if each.topic == log.topic}
    lost = run.site.call("GET", "/admin/tier")["cluster"]
    run.site.close()
    heir = run.make_broker(*run.site.cluster.options, start=False)
    heir.recover(f"--from-cluster={lost}", *no_gap)
    run.site = run.make_site(len(run.site.brokers), data_dir=heir.data_dir)
    run.site.call("POST", "/admin/tier/claim", {})
    run.site.settle()
    new = run.site.call("GET", "/admin/tier")["cluster"]
    for each in run.logs:
        upkeep.configure(run.site, each, retention_bytes=None, segment_ms=each.config["segment_ms"])
        objects = run.site.call("GET", f"/admin/tiered/{each.topic}/{each.partition}")["segments"]
        objects = [row for row in objects if new not in row["object"]]  # A gap is uploaded too.
        each.truncate(objects[-1]["end_offset"] + 1 if objects else 0)
        each.start, stable, each.end = run.site.bounds(each)
        run.note(f"restored {each} with {len(objects)} objects")
        assert stable == each.end
        missing = ({record.offset for record in uploaded.get(each, ())}
                   - {record.offset for record in each.between(each.start, each.end)})
        assert not missing, f"the restore of {each} lacks {len(missing)} uploaded records"
        each.transactions = [part for part in each.transactions if part.commits is not None]
    for each in uploaded:
        readers.read(run, run.site, each, readers.FETCH, each.start, committed=False)
    run.restart_clients()
    run.paths["tier_restores"] += any(uploaded.values())


# --- Mirrors ---


def drop_mirror(run):
    if run.standby:
        run.standby.close()
    run.standby = None


def await_copy(run, log):
    """Returns the log as the mirror has it, which is up to the last stable offset. An aborted
    transaction whose marker lies beyond that is open there, unless its records are gone."""
    end = log.stable
    firsts = [max(part.first_offset, log.start) for part in log.transactions
              if part.commits is False and part.marker_offset >= end]

    def bounds():
        start, stable, copied_end = run.standby.bounds(log)
        return (start, copied_end) == (log.start, end) and [stable]

    until(bounds, lambda: f"a copy of {log}, but it has {run.standby.bounds(log)}")
    [stable] = until(bounds)
    assert min([*firsts, end]) <= stable, f"the copy of {log} is stable up to {stable}"
    return dataclasses.replace(log, end=end, transactions=[Transaction(stable)])


def check_mirror(run, _log):
    """Starts a mirror, which then follows all operations. Reads its copy, and may restart it."""
    if not run.standby:
        for log in run.logs:  # A mirror fails if tombstones go before it has copied them.
            upkeep.configure(run.site, log, tombstone_retention_ms=upkeep.DAY_MS)
            log.config["tombstone_retention_ms"] = upkeep.DAY_MS
        run.standby = run.make_site(run.random.choice([1, len(run.site.brokers)]))
        servers = ",".join(broker.door("kafka") for broker in run.site.brokers)
        run.standby.call("POST", "/admin/mirrors",
                         {"name": "standby", "bootstrap_servers": servers})
    elif run.random.random() < 0.5:
        upkeep.restart(run, run.standby.brokers, run.random.random() < 0.5, run.standby)
    if any(0 < log.start == log.stable < log.end for log in run.logs):
        run.end_transactions()  # A copy takes its source's log start only with the first batch.
    run.standby_logs = [await_copy(run, log) for log in run.logs]
    run.read_some(5, site=run.standby)


def switch_to_mirror(run, log):
    run.end_transactions()
    check_mirror(run, log)
    action = run.random.choice(["promote", "failover"])
    # The readers abandon their share groups, in which finished jobs may follow a leased one.
    refusal = "finished jobs here" if action == "promote" else None
    if run.standby.call("POST", f"{MIRROR}/{action}", {"force": action == "failover"},
                        may_refuse=refusal) is None:
        run.standby.call("POST", f"{MIRROR}/promote", {"force": True})
    run.site.close()
    run.site, run.standby = run.standby, None
    for each in run.logs:
        each.config = {name: value for name, value in each.config.items()
                       if name not in ("replicas", "tiered")}
    adopt_ends(run, action == "failover")
    run.paths["switches"] += 1


SUCCESSORS = {restore_backup: 0.5, found_new_cluster: 0.5, restore_tier: 0.5, check_mirror: 1,
              switch_to_mirror: 0.3, accept_loss: 0.5}
