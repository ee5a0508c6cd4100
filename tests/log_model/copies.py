# SPDX-License-Identifier: Apache-2.0
"""Runs a seed of snapshots, clones, reboots, new addresses and remedies, in random order.

Besides the model's usual checks and the rule of remedies.py, it requires after each operation:

- The original has a majority, and none of its nodes has ever talked to a copy.
- The original has the object store, unless docs/reference/failures.md lists the exception.
- After a remedy, an idempotency key or a sequence is a duplicate only if its record is stored.
- All the original's objects exist, although each copy has deleted the tiered topic."""

import collections
import copy
import dataclasses
import functools
import itertools
import json
import random
import re
import shutil

from harness import damage
from harness.copies import advised, await_renewed_objection, confirm_claim
from harness.waiting import until
from log_model import readers, remedies, store, upkeep, writers
from log_model.machines import Machine, MachineSite, copy_files, copy_volume, new_boot
from log_model.run import SCARCE_SEED_MIN, Run

VOLUME_MIB = 512


@dataclasses.dataclass
class Snapshots:
    """One copy of each node's volume, and the model of that time."""
    machines: list
    logs: list
    groups: list
    certain_ends: list  # All volumes have the logs up to here.
    # The original has since started in a way that a copy after a real loss would start too.
    is_ambiguous: bool = False
    is_of_stopped_nodes: bool = False


def take(run, between=lambda: None, prepare=lambda: None):
    groups, ends, machines = remedies.groups_of(run), remedies.certain_ends(run), []
    prepare()
    for broker in run.site.brokers:
        if machines:
            between()
        volume = copy_volume(broker, run.new_path("snapshot"))
        machines.append(dataclasses.replace(broker.machine, volume=volume))
    run.snapshots.append(Snapshots(machines, copy.deepcopy(run.logs), groups, ends))
    return run.snapshots[-1]


def any_snapshots(run):
    if not run.snapshots:
        snapshot_running(run, None)
    return run.random.choice([run.snapshots[-1], run.random.choice(run.snapshots)])


def renew_machines(run, brokers, how):
    run.note(f"{[broker.rack for broker in brokers]}: {how}")
    for broker in brokers:
        if how == "reboot":
            broker.machine.boot = new_boot()
        elif how == "volume attached again":
            old = broker.machine.volume
            broker.machine.volume = run.new_volume(old)
            run.erase(old)


# --- What happens to the original ---


def snapshot_running(run, _log):
    take(run, between=lambda: remedies.write_plainly(run, run.random.randrange(3)))
    run.paths["running_snapshots"] += 1


def maintain(run, _log):
    """Stops all nodes, takes snapshots, and starts the nodes again."""
    take(run, prepare=lambda: run.site.stop_all(kills=False)).is_of_stopped_nodes = True
    renew_machines(run, run.site.brokers,
                   run.random.choice(["restart", "reboot", "reboot", "volume attached again"]))
    run.site.start(run.site.brokers)
    run.paths["maintenances"] += 1


def reboot(run, _log):
    brokers = run.random.choice([run.site.brokers, [run.any_broker()]])
    kills = run.random.random() < 0.5
    for broker in brokers:
        run.site.stop(broker, kills)
    for snapshots in run.snapshots:
        snapshots.is_ambiguous |= kills
    renew_machines(run, brokers, "reboot")
    run.site.start(brokers)
    run.paths["power_losses" if kills else "reboots"] += 1


def change_addresses(run, _log):
    """Some nodes get new addresses while a member runs on. One may stay down meanwhile, which
    leaves a majority to every partition with three replicas."""
    site, draw = run.site, run.random
    if not site.is_cluster:
        return
    count = len(site.brokers)
    stopped = draw.sample(site.brokers, draw.choice([count - 1, draw.randrange(1, count)]))
    late = stopped[1:][:min(draw.randint(0, count // 2), 1)]
    early = [broker for broker in stopped if broker not in late]
    run.note(f"new addresses for {[each.rack for each in early]}, "
             f"and later for {[each.rack for each in late]}")
    for broker in stopped:
        site.stop(broker, kills=draw.random() < 0.5)
    for brokers in filter(None, (early, late)):
        for broker in brokers:
            broker.machine.ip = run.new_ip()
        site.start(brokers)
        remedies.write_plainly(run, 2)
    run.paths["new_addresses"] += 1


def move_all(run, _log):
    """Moves to other machines. The old ones may then be started once more, by mistake."""
    site = run.site
    site.stop_all(kills=False)
    old = [broker.machine for broker in site.brokers]
    for broker in site.brokers:
        broker.machine = run.new_machine(broker.machine.volume)
    option = ["--declare-copy", "move:LABEL"]
    if site.is_cluster:
        site.launch(site.brokers)
        option = advised(await_undeclared(site), "move")
        site.stop_all(kills=True)
    site.start(site.brokers, *run.labelled(option), lists_all=True)
    site.await_tier_state("claimed")
    if not site.is_cluster:
        if run.random.random() < 0.5:
            reboot(run, None)
        stale = MachineSite(run, old, site)
        stale.start(stale.brokers)
        stale.await_tier_state("contested")
        vandalize(run, stale)
    run.discard(old)
    run.paths["declared_moves"] += 1


def restore_snapshots(run, _log):
    """Loses all volumes, and restores snapshots, of which one may have a bad block."""
    site, snapshots = run.site, any_snapshots(run)
    site.stop_all(kills=True)
    run.discard(broker.machine for broker in site.brokers)
    keeps_addresses = run.random.random() < 0.5
    for broker, old in zip(site.brokers, snapshots.machines, strict=True):
        broker.machine = run.twin_of(old) if keeps_addresses else run.new_machine(old.volume)
    run.logs = snapshots.logs
    holdings = remedies.Holdings(run, snapshots.groups)
    if run.random.random() < 0.6:
        holdings.damage_block(run.random.choice(site.brokers))
    site.recover(choices=["--without-uploads"])  # The snapshots' logs know of no later record.
    remedies.adopt_what_remains(run, holdings, snapshots.certain_ends)
    run.paths["restored_snapshots"] += 1


# --- Copies beside the original ---


def clone(run, snapshots):
    """Returns a site on copies of the snapshots, and whether it is in their recorded place. Only a
    single broker can be there beside its original, because it has no cluster address."""
    kinds = ["another machine", "another path"]
    if not run.site.is_cluster:
        kinds += ["the same name in another boot", "the same name in the same boot"]
    kind = run.random.choice(kinds)
    run.note(f"a clone with {kind}")
    machines = [run.new_machine(old.volume) for old in snapshots.machines]
    for machine, old in zip(machines, snapshots.machines, strict=True):
        machine.host = machine.host if kind == "another machine" else old.host
        machine.boot = old.boot if kind.endswith(("path", "same boot")) else machine.boot
        machine.path = "trial" if kind == "another path" else old.path
    return MachineSite(run, machines, run.site), kind.startswith("the same name")


def await_undeclared(site):
    def waits(broker):
        assert not broker.events("node"), f"the copy of {broker.rack} runs without a declaration"
        return broker.events("copy-undeclared")

    until(lambda: all(map(waits, site.brokers)), "copy-undeclared")
    return site.brokers[0].log_text()


def vandalize(run, site, awaits_objection=False):
    """Deletes the tiered topic in a copy, and ends the copy."""
    [topic] = {log.topic for log in run.logs if log.config.get("tiered")}
    until(lambda: site.http(site.running[0]).delete(f"/topics/{topic}").status in (200, 202, 404))
    if awaits_objection:
        await_renewed_objection(run.store.path)
    site.stop_all(kills=site.is_cluster)
    run.discard(broker.machine for broker in site.brokers)


def take_store_back(run):
    broker = run.site.running[0]
    said = broker.wait_for_event("tier-contested")["text"]
    broker.esk(*re.search("run esk (tier claim)", said)[1].split())


def allow_exception(run, snapshots):
    """The original may have lost the store to a clone in its own place."""
    if snapshots.is_ambiguous and not confirm_claim(run.site.running[0], run.store.path):
        take_store_back(run)
        run.paths["exceptions"] += 1


def await_newer_run(run, broker, volume):
    """Waits until the peers can tell the broker from this snapshot of it."""
    def stored_counter(folder):
        return int.from_bytes((folder / "esker.node").read_bytes()[72:80])

    remedies.write_plainly(run, 1)
    upkeep.restart(run, [broker], kills=False)
    until(lambda: all(damage.counters(peer)[1].get(broker.node, 0) > stored_counter(volume)
                      for peer in run.site.brokers if peer is not broker), "the peers' counters")


def start_clone(run, _log):
    """Starts snapshots beside their original, without a declaration. A cluster's copy waits, also
    if a node of the original is down, and is then declared a rehearsal."""
    site, snapshots = run.site, any_snapshots(run)
    trial, is_in_place = clone(run, snapshots)
    run.copy_ips |= {broker.machine.ip for broker in trial.brokers}
    if not site.is_cluster:
        trial.start(trial.brokers)
        trial.await_tier_state("contested")
        vandalize(run, trial)
        if is_in_place:
            allow_exception(run, snapshots)
        run.paths["clones"] += 1
        return
    down = run.random.sample(site.brokers, run.random.randrange(2))
    for broker in down:
        await_newer_run(run, broker, snapshots.machines[site.brokers.index(broker)].volume)
        site.stop(broker, kills=run.random.random() < 0.5)
    trial.launch(trial.brokers)
    assert "esker recover" in await_undeclared(trial)
    trial.stop_all(kills=True)
    trial.recover(*run.labelled(["--declare-copy", "rehearsal:LABEL"]))
    trial.await_tier_state("rehearsal")
    vandalize(run, trial)
    site.start(down)
    run.paths["rehearsals"] += 1


def start_stale_machines(run, _log):
    """Clones of all machines start with their old addresses, as in a network of their own. Here,
    they can do so only while the original is down."""
    site = run.site
    if not any(snapshots.is_of_stopped_nodes for snapshots in run.snapshots):
        maintain(run, None)
        site.await_tier_state("claimed")
    snapshots = run.random.choice([each for each in run.snapshots if each.is_of_stopped_nodes])
    site.stop_all(kills=run.random.random() < 0.5)
    trial = MachineSite(run, [*map(run.twin_of, snapshots.machines)], site)
    trial.start(trial.brokers)
    trial.await_tier_state("contested")
    vandalize(run, trial)
    site.start(site.brokers)
    until(lambda: site.tier_states() <= {"claimed", "contested"}, "the original's first listing")
    allow_exception(run, snapshots)
    run.paths["stale_machines"] += 1


def displace(run, _log):
    """A copy takes the store while the original is down. When the original returns, the copy must
    stop deleting until the operator has decided."""
    site, kills = run.site, run.random.random() < 0.5
    trial, is_in_place = clone(run, take(run, prepare=lambda: site.stop_all(kills)))
    run.snapshots.pop()
    is_declared = site.is_cluster or run.random.random() < 0.3
    if is_declared:
        trial.recover()
    else:
        trial.start(trial.brokers)
    trial.await_tier_state("claimed")
    how = run.random.choice(["restart", "reboot", "volume attached again"])
    renew_machines(run, site.brokers, how)
    site.start(site.brokers)
    site.await_tier_state("contested")
    are_equal = is_in_place and not (kills or is_declared or how == "restart")
    until(lambda: trial.tier_states() == {"contested"} or
          (are_equal and trial.brokers[0].events("tier-objection")), "the copy to stop deleting")
    vandalize(run, trial, awaits_objection=trial.tier_states() != {"contested"})
    take_store_back(run)
    run.paths["objections" if are_equal else "displacements"] += 1


def trim(run, log):
    """A tiered log keeps its start, so that all snapshots find their objects."""
    if not log.config.get("tiered"):
        upkeep.trim(run, log)


# How often each operation appears in a seed, on average.
OPERATIONS = {snapshot_running: 0.7, maintain: 1, reboot: 1, change_addresses: 1.2, move_all: 0.5,
              restore_snapshots: 0.6, start_clone: 1.5, displace: 0.5, trim: 0.5, upkeep.kill: 0.3,
              upkeep.damage_segment: 0.3, start_stale_machines: 0.5} | remedies.REMEDIES


def draw_operations(seed, means):
    drawn = []
    for operation, mean in means.items():
        draw = random.Random(f"{seed}/{operation.__name__}")
        drawn += [(draw.random(), operation) for _ in range(int(mean + draw.random()))]
    return sorted(drawn)


class CopiesRun(Run):
    def __init__(self, seed, make_disk, make_broker, make_cluster, root, paths):
        super().__init__(seed % SCARCE_SEED_MIN, make_disk, make_broker, make_cluster, root, paths)
        self.seed, self.operations = seed, draw_operations(seed, OPERATIONS)
        draw = self.random = random.Random(f"{seed}/copies")
        self.nodes = draw.choice([1, 1, 1, 3, 3, 3, 3, 5])
        self.join = draw.choice(["all", "seed", "seed", "seed, which has none"])
        self.authority, self.cleans_always, self.has_names = None, False, False
        self.store = store.Folder(root / "tier")
        self.options = [*self.draw_shards(), "--retention-interval", "1d", *self.store.options,
                        "--tier-interval", "100ms", "--tier-delete-delay", "50ms",
                        "--scrub-rate", "0"]
        self.logs = [log for number, policy in enumerate(["delete", "tiered"])
                     for log in self.draw_topic(f"topic-{number}", policy)]
        for log in self.logs:  # Damage needs other replicas, and sealed segments.
            log.config.pop("replicas", None)
            log.config["segment_bytes"] = min(log.config["segment_bytes"], 40000)
        self.numbers, self.snapshots, self.copy_ips = itertools.count(1), [], set()
        self.repeatable = collections.defaultdict(list)

    # --- What the operations share ---

    def new_path(self, kind):
        return self.root / f"{kind}-{next(self.numbers)}"

    def new_ip(self):
        return "127.1.{}.{}".format(*divmod(next(self.numbers), 256))

    def new_volume(self, source=None):
        """Volumes stay mounted to the end, because a new one could get an old one's device."""
        folder = self.make_disk(VOLUME_MIB).folder
        return copy_files(source, folder) if source else folder

    def new_machine(self, source=None):
        return Machine(self.new_volume(source), f"host-{next(self.numbers)}", self.new_ip())

    def twin_of(self, machine):
        return dataclasses.replace(machine, volume=self.new_volume(machine.volume), boot=new_boot())

    def erase(self, volume):
        for path in volume.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def discard(self, machines):
        for machine in machines:
            self.erase(machine.volume)

    @functools.cached_property
    def former_volumes(self):
        """The other sources of the recoveries so far."""
        return []

    def labelled(self, option):
        return [option[0], f"{option[1].split(':')[0]}:{next(self.numbers)}"]

    def make_site(self, nodes):
        self.note(f"--join names {self.join}")
        site = MachineSite(self, [self.new_machine() for _ in range(nodes)])
        founders = ",".join(f"{broker.machine.ip}:{site.port}" for broker in site.brokers)
        site.start(site.brokers, *["--join", founders] * site.is_cluster)
        return site

    # --- The steps ---

    def check_original(self):
        site = self.site
        assert not [line for broker in site.brokers for line in broker.log
                    if str(line.get("address")).split(":")[0] in self.copy_ips]
        until(lambda: "claimed" in site.tier_states() or site.tier_states() == {"contested"},
              lambda: f"a claim, but the state is {site.tier_states()}")
        assert confirm_claim(site.running[0], self.store.path), "the original has lost the store"
        site.await_tier_state("claimed")

        def faults():
            said = site.running[0].esk("tier", "verify", "--json", check=False)
            reports = [json.loads(line) for line in said.stdout.splitlines()]
            found = [fault for report in reports for fault in report["faults"]]
            return found if reports else said.stderr

        until(lambda: not faults(), lambda: f"intact objects, but: {faults()}")

    def perform(self, number, operation):
        self.next_step("an upload", number + 3)
        self.site.await_tier_state("claimed")
        tiered = self.random.choice([log for log in self.logs if log.config.get("tiered")])
        self.write_some(1, tiered)
        upkeep.upload(self, tiered)
        self.next_step("writes", number)
        log = self.random.choice(self.logs)
        self.write_some(3)
        remedies.write_plainly(self, 3)
        writers.write_repeatable(self, log)
        self.next_step(f"{operation.__name__} of {log}", number + 1)
        operation(self, log)
        self.next_step("reads", number + 2)
        self.check_original()
        self.read_some(2)
        for each in self.logs:
            readers.read(self, self.site, each, readers.FETCH, each.start, False)
