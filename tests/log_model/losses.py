# SPDX-License-Identifier: Apache-2.0
"""Destroys random files, volumes, mounts and objects under a transactional load, and applies the
remedy that the brokers print. Afterwards:

- Every acknowledged record is readable, or on the plan's list. Without a plan, the list is empty.
- No record is invented or doubled.
- The list has no record of which a participating volume has an intact batch or journal frame.
  `accept-loss` reads no frame below a checkpoint. In a compacted topic, the copies in lost/ do not
  count.
- A transaction that the plan does not list keeps its outcome. One that was open is aborted."""

import dataclasses
import math
import os
import pathlib
import random
from collections.abc import Callable, Iterable
from typing import Any

from harness import damage, journal
from harness.copies import confirm_claim
from harness.plans import COMMAND, read_plan
from harness.waiting import attempts, until
from log_model import readers, remedies, upkeep, wire, writers
from log_model.copies import CopiesRun, draw_operations, take_store_back
from log_model.log import Log, Transaction

FRAME_AT_SIZE = 8
GUIDE = "docs/guides/recovery.md"
CATALOGUE = pathlib.Path("groups", "0" * 16)
KEPT_BYTES = 1 << 40
VALUE_PREFIX_BYTES = 20  # The shortest value, which begins with its serial number.

type Intact = dict[Log, set[int]]


@dataclasses.dataclass
class Plan:
    """The rows of a printed plan."""
    partitions: list[dict[str, Any]] = dataclasses.field(default_factory=list)
    is_online: bool = False
    awaits_repair: bool = False  # It lists damage that a later repair may fill from lost/.

    def listed(self, log: Log, kind: str) -> list[dict[str, Any]]:
        return [item for row in self.partitions for item in row[kind]
                if (row["topic"], row["partition"]) == (log.topic, log.partition)]

    def loses(self, log: Log, offset: int, kind: str = "lost") -> bool:
        return any(lost["start_offset"] <= offset < (lost["end_offset"] or math.inf)
                   for lost in self.listed(log, kind))

    def decides(self, log: Log, part: Transaction) -> bool:
        own = {record.offset for record in log.records if record.transaction is part}
        return any(row["first_offset"] in own for row in self.listed(log, "undecided_transactions"))


# --- The load ---


def transfer(run: CopiesRun, count: int) -> None:
    """Writes transactions across partitions. Each producer's last one stays open."""
    for _ in range(count):
        producer = run.random.choice(run.transactional)
        producer.end(run.random.random() < 0.5)
        for log in run.random.sample(run.logs, 2):
            producer.write(log, run.random.choice(writers.SHAPES[:3]))


# --- The damage ---


def harm_file(run: CopiesRun, path: pathlib.Path, draw: random.Random) -> None:
    used = len(path.read_bytes().rstrip(b"\0"))
    how, position = draw.choice(["flip", "flip", "cut", "delete"]), draw.random()
    run.note(f"{how} {path} at {int(position * used)}")
    if how == "delete" or used == 0:
        path.unlink()
    elif how == "cut":
        os.truncate(path, int(position * used))
    else:
        damage.flip(path, int(position * used))


def harm_files(run: CopiesRun, volume: pathlib.Path, groups: list[pathlib.Path]) -> None:
    for _ in range(run.random.randint(1, 3)):
        group = run.random.choice(groups)
        pattern = run.random.choice(["journal/*/*.journal", f"{group}/*.segment",
                                     f"{group}/*.segment", f"{group}/*.index",
                                     f"{group}/*.snapshot"])
        if paths := sorted(volume.glob(pattern)):
            harm_file(run, run.random.choice(paths), run.random)


def harm_replica(run: CopiesRun, folder: pathlib.Path, draw: random.Random) -> None:
    """Replicas that get equal generators lose the same parts."""
    for _ in range(draw.randint(1, 3)):
        pattern, place = draw.choice(["*.segment"] * 3 + ["*.index", "*.snapshot"]), draw.random()
        if paths := sorted(folder.glob(pattern)):
            harm_file(run, paths[int(place * len(paths))], draw)


# --- What is still intact ---


def intact_offsets(folder: pathlib.Path) -> set[int]:
    found = set()
    for path in folder.glob("*.segment"):
        data = path.read_bytes()
        for position, size, end in upkeep.stored_batches(path):
            batch = data[position:position + size]
            has_records = any(batch[57:61])  # An empty batch may span billions of offsets.
            if has_records and wire.crc32c(batch[21:]) == int.from_bytes(batch[17:21]):
                found.update(range(int.from_bytes(batch[:8]), end))
    return found


def intact_frames(volume: pathlib.Path) -> bytes:
    frames = []
    for path in volume.glob("journal/*/*.journal"):
        data = path.read_bytes()
        for at in range(journal.BLOCK, len(data), journal.BLOCK):
            if data.startswith(b"ESKF", at):
                frame = data[at:at + int.from_bytes(data[at + FRAME_AT_SIZE:][:4])]
                if wire.crc32c(frame[FRAME_AT_SIZE:]) == int.from_bytes(frame[4:FRAME_AT_SIZE]):
                    frames += [frame, *(records for _, records in journal.compressed_frames(frame))]
    return b"".join(frames)


def find_intact(run: CopiesRun, volumes: Iterable[pathlib.Path],
                groups: list[pathlib.Path]) -> Intact:
    """Returns the offsets of the records that the stopped nodes' volumes have."""
    found: Intact = {log: set() for log in run.logs}
    for volume in volumes:
        frames = intact_frames(volume)
        for log, group in zip(run.logs, groups, strict=True):
            found[log] |= intact_offsets(volume / group)
            found[log] |= {record.offset for record in log.between(log.start, log.end)
                           if record.offset not in found[log] and record.key != b"repeatable"
                           and record.value[:VALUE_PREFIX_BYTES] in frames}
    return found


# --- The remedy and its outcome ---


def recover(run: CopiesRun, broker: Any, *sources: pathlib.Path) -> Plan:
    plan = broker.recover(*sources)
    run.note(f"the plan is {plan}")
    again = broker.start("recover", *map(str, sources), "--apply", plan["id"], ready=False)
    assert again.wait_exit() == 1, "a plan has applied twice"
    run.paths["plans"] += 1
    return Plan(plan["partitions"])


def join_replicas(run: CopiesRun) -> Plan:
    """Recovers the cluster from all its volumes."""
    site, (first, *others) = run.site, run.site.brokers
    site.stop_all(kills=False)
    plan = recover(run, first, *(broker.machine.volume for broker in others))
    run.discard(broker.machine for broker in others)
    site.start(site.brokers)
    run.paths["joined_replicas"] += 1
    return plan


def accept_plan(run: CopiesRun, accepted: Plan, *words: str) -> bool:
    """Returns whether there was a loss to accept."""
    broker = run.site.running[0]
    plan = read_plan(broker, *words)
    if plan and any("run esker recover" in note for note in plan["notes"]):
        accepted.partitions += join_replicas(run).partitions
        return True
    if not plan or not plan["partitions"]:
        return False
    command = *COMMAND, *words, "--apply", plan["id"]
    if broker.esk(*command, check=False).returncode != 0:
        return False
    run.note(f"the accepted plan is {plan}")
    accepted.partitions += plan["partitions"]
    accepted.is_online = True
    accepted.awaits_repair |= all(text in plan["text"] for text in ("a second plan", "may be in"))
    run.paths["accepted_plans"] += 1
    return True


def accept_losses(run: CopiesRun, log: Log) -> Plan:
    """Scrubs, and accepts each plan, until the partition has a leader and no damage is left."""
    site, accepted = run.site, Plan()
    for _ in attempts(lambda: f"a sound cluster: {remedies.status_text(site.running[0])}"):
        is_led = site.find(log) is not None
        is_whole = not site.is_cluster or not any(
            site.call("GET", "/cluster")["partitions"][name]
            for name in ("leaderless", "under_replicated", "moving"))
        scrubs = [site.http(broker).post("/admin/scrub") for broker in site.running]
        if is_led and is_whole and all(
                each.status == 200 and each.json["files_damaged"] == 0 for each in scrubs):
            break
        accept_plan(run, accepted, log.topic)
    site.settle()
    return accepted


def read_all(run: CopiesRun, log: Log, start: int, end: int, committed: bool) -> list[wire.Seen]:
    seen, offset = [], start
    for _ in attempts(f"the records of {log}"):
        if offset >= end:
            return seen
        page = run.site.call("GET", readers.query(log, "consume", committed, offset=offset,
                                                  max_records=1000, max_bytes=8 << 20))
        seen += map(readers.from_json, page["records"])
        offset = page["next_offset"]
    return seen


def adopt_outcome(run: CopiesRun, plan: Plan, intact: Intact) -> None:
    until(lambda: run.site.tier_states() <= {"claimed", "contested"}, "the first listing")
    if plan.partitions and not confirm_claim(run.site.running[0], run.store.path):
        take_store_back(run)  # The last claim was only in a lost journal.
    run.restart_clients()
    for log in run.logs:
        for _ in attempts(f"the end of the transactions in {log}"):
            start, stable, end = run.site.bounds(log)
            if stable == end:
                break
        seen, committed = (read_all(run, log, start, end, each) for each in (False, True))
        offsets, visible = ({got.offset for got in each} for each in (seen, committed))
        gone = {record.offset for record in log.required(0, log.end, False)} - offsets
        unlisted = sorted(offset for offset in gone if not plan.loses(log, offset))
        assert not unlisted, f"{log} has lost offsets that no plan lists: {unlisted[:10]}"
        wasted = sorted(gone & intact[log])
        assert not wasted, f"{log} has lost the intact offsets {wasted[:10]}"
        readable = sorted(offset for offset in offsets if plan.loses(log, offset))
        assert not readable or plan.awaits_repair, (
            f"{log} has offsets that the plan lists as lost: {readable[:10]}")
        for part in log.transactions:
            if plan.decides(log, part):
                part.commits = any(record.offset in visible for record in log.records
                                   if record.transaction is part)
                run.paths["decided_transactions"] += 1
        remedies.abort_open_transactions(log)
        log.records = [record for record in log.records if record.offset not in gone]
        log.start, log.end = start, end
        log.holes |= gone if plan.is_online else set()
        log.check(seen, start, end, committed=False)
        log.check(committed, start, end, committed=True)
        run.paths["lost_records"] += len(gone)
    for log in run.logs:
        writers.repeat_all(run, log, may_refuse="sequence")  # Those before a hole are too low.


def stop_under_load(run: CopiesRun, late: Any = None) -> list[pathlib.Path]:
    """Stops all brokers while transactions are open. The node `late` misses the last ones."""
    site = run.site
    site.stop_all(kills=False)  # The catalogue gets a snapshot.
    site.start(site.brokers)
    groups = remedies.groups_of(run)
    transfer(run, 4)
    if late:
        site.stop(late, kills=run.random.random() < 0.5)
        site.settle()
    transfer(run, 4)
    site.stop_all(kills=run.random.random() < 0.5)
    return groups


def has_started(broker: Any) -> bool:
    until(lambda: broker.events("ready") or not broker.running, broker.log_text)
    if not broker.events("ready"):
        assert broker.wait_exit() == 1, broker.log_text()
    return broker.running


# --- The operations ---


def lose_files(run: CopiesRun, _log: Log) -> None:
    """One node loses parts of its volume. Only a single broker may need a plan for that."""
    site, broker, plan = run.site, run.any_broker(), Plan()
    lags = run.random.random() < 0.3 and site.is_cluster
    groups = stop_under_load(run, broker if lags else None)
    harm_files(run, broker.machine.volume, groups)
    intact = find_intact(run, [each.machine.volume for each in site.brokers], groups)
    in_segments = {log: intact_offsets(broker.machine.volume / group)
                   for log, group in zip(run.logs, groups, strict=True)}
    site.launch(site.brokers)
    if not site.is_cluster:
        if has_started(broker):  # It releases the journal's files before it finds the damage.
            intact = in_segments
            said = "" if site.call("POST", "/admin/scrub")["files_damaged"] == 0 else (
                remedies.status_text(broker) + broker.log_text())
        else:
            said = broker.log_text()
        if said:
            assert "esker recover" in said or GUIDE in said, said
            site.stop_all(kills=False)
            plan = recover(run, broker)
            site.launch(site.brokers)
    site.await_ready(site.brokers)
    site.settle()
    upkeep.scrub(run)
    adopt_outcome(run, plan, intact)
    run.paths["lost_files"] += 1


def lose_most_volumes(run: CopiesRun, _log: Log) -> None:
    """All nodes but one lose their volumes. The survivor may lag, and may have lost files too."""
    site, survivor = run.site, run.any_broker()
    if not site.is_cluster:
        return
    groups = stop_under_load(run, survivor if run.random.random() < 0.7 else None)
    run.discard(broker.machine for broker in site.brokers if broker is not survivor)
    site.launch([survivor])
    survivor.wait_for_event("listening", door="http")
    until(lambda: GUIDE in remedies.status_text(survivor),
          lambda: f"a remedy in: {remedies.status_text(survivor)}")
    site.stop_all(kills=True)
    if run.random.random() < 0.5:
        harm_files(run, survivor.machine.volume, groups)
    intact = find_intact(run, [survivor.machine.volume], groups)
    plan = recover(run, survivor)
    site.start(site.brokers)
    adopt_outcome(run, plan, intact)
    run.paths["lost_majorities"] += 1


def lose_volume(run: CopiesRun, _log: Log) -> None:
    """A node returns with an empty volume, and takes its own place."""
    site, broker = run.site, run.any_broker()
    if not site.is_cluster:
        return
    transfer(run, 3)
    site.stop(broker, kills=True)
    run.erase(broker.machine.volume)
    site.settle()
    transfer(run, 3)
    site.launch([broker])
    site.await_ready([broker])
    until(lambda: len(site.call("GET", "/cluster")["nodes"]) == len(site.brokers), "the removal")
    site.settle()
    run.paths["lost_volumes"] += 1


def lose_mounts(run: CopiesRun, _log: Log) -> None:
    """Some or all nodes start without their volumes, and then with them."""
    site = run.site
    brokers = run.random.choice([site.brokers, [run.any_broker()]])
    transfer(run, 3)
    for broker in brokers:
        site.stop(broker, kills=True)
    for broker in brokers:
        volume, broker.machine.volume = broker.machine.volume, run.root / broker.machine.path
        site.launch([broker])
        until(lambda broker=broker: not broker.running or broker.events("listening")
              or broker.events("join-waits"), broker.log_text)
        assert not broker.running, f"{broker.rack} has started without its volume"
        assert broker.wait_exit() == 1 and "mount it" in broker.log_text(), broker.log_text()
        broker.machine.volume = volume
    site.start(brokers)
    run.paths["lost_mounts"] += 1


def lose_object(run: CopiesRun, _log: Log) -> None:
    """An object is missing when its local segment, the last copy, is due to be released."""
    site, log = run.site, run.random.choice([log for log in run.logs if log.config.get("tiered")])
    usual = log.config["local_retention_bytes"]
    run.end_transactions()
    log.config["local_retention_bytes"] = KEPT_BYTES
    upkeep.configure(site, log, local_retention_bytes=KEPT_BYTES)
    writers.write_kafka(run, log, writers.SHAPES[1])
    upkeep.upload(run, log)
    newest = site.call("GET", f"/admin/tiered/{log.topic}/{log.partition}")["segments"][-1]
    path, aside = run.store.path / newest["object"], run.new_path("object")
    path.rename(aside)
    transfer(run, 3)
    upkeep.configure(site, log, local_retention_bytes=0)
    upkeep.run_pass(run, "retention")
    readers.read(run, site, log, readers.HTTP, log.start, committed=False)
    aside.rename(path)
    log.config["local_retention_bytes"] = usual
    upkeep.configure(site, log, local_retention_bytes=usual)
    run.paths["lost_objects"] += 1


def lose_all_copies(run: CopiesRun, log: Log) -> None:
    """Every replica of a partition loses parts of its files, and most lose the same parts."""
    site, common = run.site, run.random.random()
    lags = run.random.random() < 0.3 and site.is_cluster
    groups = stop_under_load(run, run.any_broker() if lags else None)
    folders = [broker.machine.volume / groups[run.logs.index(log)] for broker in site.brokers]
    released = max(min((int(path.name[:20]) for path in folder.glob("*.segment")), default=0)
                   for folder in folders)
    uploaded = {record.offset for record in log.between(log.start, log.end)
                if record.offset < released and log.config.get("tiered")}
    for folder in folders:
        seed = common if run.random.random() < 0.8 else run.random.random()
        harm_replica(run, folder, random.Random(seed))
    copies = [*map(intact_offsets, folders)]
    site.launch(site.brokers)
    if site.is_cluster or has_started(site.brokers[0]):
        site.await_ready(site.brokers)
        plan = accept_losses(run, log)
    else:
        plan = recover(run, site.brokers[0])
        site.start(site.brokers)
    set_aside = [intact_offsets(path) for folder in folders
                 if plan.is_online and log.has_policy("compact")
                 for path in folder.parents[1].glob(f"lost/{folder.name}*")]
    intact = uploaded | set.intersection(*copies) | set.union(*copies).difference(*set_aside)
    adopt_outcome(run, plan, {each: intact if each is log else set() for each in run.logs})
    run.paths["lost_copies"] += 1


def lose_last_object(run: CopiesRun, _log: Log) -> None:
    """An object is gone, and no node has its records."""
    site, log = run.site, run.random.choice([log for log in run.logs if log.config.get("tiered")])
    usual, plan = log.config["local_retention_bytes"], Plan()
    transfer(run, 4)
    run.end_transactions()
    log.config["local_retention_bytes"] = 0
    upkeep.configure(site, log, local_retention_bytes=0)
    upkeep.upload(run, log)
    objects = site.call("GET", f"/admin/tiered/{log.topic}/{log.partition}")["segments"]
    log.config["local_retention_bytes"] = usual
    upkeep.configure(site, log, local_retention_bytes=usual)
    if not objects:
        return
    lost = run.random.choice(objects)
    run.note(f"delete {lost}")
    (run.store.path / lost["object"]).unlink()
    transfer(run, 2)
    if site.is_cluster or run.random.random() < 0.5:
        assert "accept-loss" in site.running[0].esk("tier", "verify", check=False).stdout
        until(lambda: accept_plan(run, plan, log.topic), "a plan for the object")
        run.check_original()
    else:
        site.stop_all(kills=False)
        plan = recover(run, site.brokers[0])
        site.start(site.brokers)
    others = {record.offset for record in log.records
              if not lost["start_offset"] <= record.offset <= lost["end_offset"]}
    adopt_outcome(run, plan, {each: others if each is log else set() for each in run.logs})
    run.paths["lost_last_objects"] += 1


def lose_catalogue(run: CopiesRun, _log: Log) -> None:
    """Every node loses the catalogue's snapshot, or its whole volume, some time after a backup."""
    site, backup = run.site, run.new_path("backup")
    transfer(run, 3)
    run.any_broker().esk("backup", backup)
    saved = {log: {record.offset for record in log.records} for log in run.logs}
    transfer(run, 4)
    for log in run.logs:
        upkeep.upload(run, log)
    groups, first = stop_under_load(run), site.brokers[0]
    keeps_volume = run.random.random() < 0.5
    run.discard(broker.machine for broker in site.brokers[keeps_volume:])
    for path in (first.machine.volume / CATALOGUE).glob("*.snapshot"):
        harm_file(run, path, run.random)
    intact = find_intact(run, [first.machine.volume], groups)
    plan = recover(run, first, backup)
    site.start(site.brokers)
    adopt_outcome(run, plan, {log: intact[log] | saved[log] for log in run.logs})
    for log in [] if keeps_volume else run.logs:
        unlisted = [record.offset for record in log.records
                    if record.transaction and record.offset not in saved[log]
                    and not plan.loses(log, record.offset, "partial_transactions")]
        assert not unlisted, f"transactions may have returned in part to {log}: {unlisted[:10]}"
    run.paths["lost_catalogues" if keeps_volume else "restored_backups"] += 1


OPERATIONS: dict[Callable[[CopiesRun, Log], None], float] = {
    lose_files: 1.5, lose_most_volumes: 0.8, lose_volume: 0.5, lose_mounts: 0.5, lose_object: 0.5,
    lose_all_copies: 1.2, lose_last_object: 0.4, lose_catalogue: 0.5, upkeep.kill: 0.3}


class LossRun(CopiesRun):
    """All nodes have the same list and names, as the manual recommends."""

    def __init__(self, seed: int, *arguments: Any) -> None:
        super().__init__(seed, *arguments)
        self.operations, self.join = draw_operations(seed, OPERATIONS), "all"
        self.nodes, self.has_names = min(self.nodes, 3), True
