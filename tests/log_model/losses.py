# SPDX-License-Identifier: Apache-2.0
"""Destroys random files, volumes, mounts and objects under a transactional load. Another copy
always remains, so the model allows no loss, and every open transaction goes on."""

import os
import pathlib
from collections.abc import Callable
from typing import Any

from harness import damage
from harness.waiting import until
from log_model import readers, remedies, upkeep, writers
from log_model.copies import CopiesRun, draw_operations
from log_model.log import Log

KEPT_BYTES = 1 << 40


# --- The load ---


def transfer(run: CopiesRun, count: int) -> None:
    """Writes transactions across partitions. Each producer's last one stays open."""
    for _ in range(count):
        producer = run.random.choice(run.transactional)
        producer.end(run.random.random() < 0.5)
        for log in run.random.sample(run.logs, 2):
            producer.write(log, run.random.choice(writers.SHAPES[:3]))


# --- The damage ---


def harm_file(run: CopiesRun, path: pathlib.Path) -> None:
    used = len(path.read_bytes().rstrip(b"\0"))
    how, position = run.random.choice(["flip", "flip", "cut", "delete"]), run.random.random()
    run.note(f"{how} {path} at {int(position * used)}")
    if how == "delete" or used == 0:
        path.unlink()
    elif how == "cut":
        os.truncate(path, int(position * used))
    else:
        damage.flip(path, int(position * used))


def harm_files(run: CopiesRun, volume: pathlib.Path, groups: list[pathlib.Path]) -> None:
    """Spares the catalogue's snapshot, without which the model's topics would be gone."""
    for _ in range(run.random.randint(1, 3)):
        group = run.random.choice(groups)
        pattern = run.random.choice(["journal/*/*.journal", f"{group}/*.segment",
                                     f"{group}/*.segment", f"{group}/*.index",
                                     f"{group}/*.snapshot"])
        if paths := sorted(volume.glob(pattern)):
            harm_file(run, run.random.choice(paths))
            run.paths["harmed_files"] += 1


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


# --- The operations ---


def lose_files(run: CopiesRun, _log: Log) -> None:
    """One node loses parts of its volume, and may have missed the last transactions."""
    site, broker = run.site, run.any_broker()
    if not site.is_cluster:
        return
    groups = stop_under_load(run, broker if run.random.random() < 0.3 else None)
    harm_files(run, broker.machine.volume, groups)
    site.start(site.brokers)
    upkeep.scrub(run)
    run.paths["lost_files"] += 1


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


OPERATIONS: dict[Callable[[CopiesRun, Log], None], float] = {
    lose_files: 1.5, lose_volume: 0.5, lose_mounts: 0.5, lose_object: 0.5, upkeep.kill: 0.3}


class LossRun(CopiesRun):
    """All nodes have the same list and names, as the manual recommends."""

    def __init__(self, seed: int, *arguments: Any) -> None:
        super().__init__(seed, *arguments)
        self.operations, self.join = draw_operations(seed, OPERATIONS), "all"
        self.nodes, self.has_names = min(self.nodes, 3), True
