# SPDX-License-Identifier: Apache-2.0
"""Brokers that lose their power together or in turn, again and again, on the same disks."""
import concurrent.futures
import pathlib
import random
from typing import Any

from harness.cluster import Cluster
from harness.waiting import TIMEOUT_S, until
from power.disk import Disk, Power
from power.load import Administration, Load, Log, Table, Transactions, require

OPTIONS = ("--shards", "2", "--journal-file-bytes", "4MiB", "--memory", "64MiB",
           "--retention-interval", "500ms")
SITUATIONS = ("load", "recovery", "full disk", "load", "load")
# The most steps of each client before a cut. The long runs fill and recycle journal files.
STEPS = (40, 40, 250)
# These bound the number of flushes that each broker makes before a cut.
FLUSHES_PER_STEP = 7
RECOVERY_FLUSHES_MAX = 30


class Site:
    def __init__(self, folder: pathlib.Path, server: pathlib.Path, seed: str,
                 ignored_flushes: int) -> None:
        self.folder, self.server, self.dice = folder, server, random.Random(seed)
        self.power = Power(folder / "power", ignored_flushes)
        self.disks: list[Disk] = []
        self.brokers: list[Any] = []
        self.cluster: Any = None
        self.loads: list[Load] = [
            Log(self.power, "log-a"), Table(self.power, "table"), Log(self.power, "log-b"),
            Administration(self.power, "consumed"), Transactions(self.power, "ledger", self.leader)]

    def create(self, make_broker: Any, file_system: str, size: int, *options: str) -> None:
        def make(*arguments: str, **more: Any) -> Any:
            self.brokers.append(make_broker(*arguments, **more))
            return self.brokers[-1]

        self.disks = [Disk(self.folder / f"disk-{number}", file_system) for number in range(size)]
        self.switch_on()
        self.cluster = Cluster(make, self.folder) if size > 1 else None
        for disk in self.disks:
            add = self.cluster.add if self.cluster else make
            add(*OPTIONS, *options, data_dir=disk.root / "data")
        if self.cluster:
            self.cluster.settle()
        for load in self.loads:
            load.create(self.brokers[0].client())
        self.check()

    def close(self) -> None:
        self.switch_off()
        if self.cluster:
            self.cluster.close()

    def leader(self, topic: str, partition: int) -> Any:
        return self.cluster.leader(topic, partition) if self.cluster else self.brokers[0]

    def switch_on(self) -> None:
        self.power.switch_on()
        for disk in self.disks:
            disk.mount(self.server, self.power, self.dice.getrandbits(31))

    def cut_power(self) -> None:
        for broker in self.brokers:
            if broker.running:
                broker.allow_exit(1)  # Its disk fails before the process is killed.
        self.power.cut()
        for disk in self.disks:
            disk.end_last_flush()

    def switch_off(self) -> None:
        self.cut_power()
        for broker in self.brokers:
            if broker.running:
                broker.kill9()
        for disk in self.disks:
            disk.unmount()

    def require_no_errors(self) -> None:
        """A power cut damages nothing, so a node that its peers must repair is a fault too."""
        for broker in self.brokers:
            errors = [line for line in broker.log if line.get("level") == "error"]
            require(broker.running and not errors, f"a broker has failed: {errors}")

    def start(self) -> None:
        def is_done() -> bool:
            self.require_no_errors()
            return self.power.is_cut_due or all(broker.events("ready") for broker in self.brokers)

        for broker in self.brokers:
            broker.start(ready=False)
        until(is_done, "the brokers' start")

    def check(self) -> None:
        client = self.dice.choice(self.brokers).client()
        for load in self.loads:
            load.check(client)
        scrub = client.post("/admin/scrub")
        require(scrub.status == 200 and scrub.json["files_damaged"] == 0, f"the scrub: {scrub}")
        self.require_no_errors()

    def recover(self) -> None:
        self.switch_on()
        self.start()  # A full disk is still full.
        for disk in self.disks:
            disk.free()
        self.check()

    def cut_under_load(self, is_full: bool) -> None:
        for disk in self.disks if is_full else []:
            disk.fill(self.dice.choice([0, 64 << 10, 1 << 20]))
        steps = STEPS[0] if is_full else self.dice.choice(STEPS)
        self.power.cut_after(self.dice.randrange(steps * FLUSHES_PER_STEP * len(self.disks)))
        with concurrent.futures.ThreadPoolExecutor(len(self.loads)) as pool:
            runs = [pool.submit(load.run, self.dice.choice(self.brokers), self.dice.getrandbits(31),
                                steps) for load in self.loads]
            try:
                until(lambda: self.power.is_cut_due or all(run.done() for run in runs), "the cut",
                      5 * TIMEOUT_S)
            finally:
                self.cut_power()
        for run in runs:
            run.result()
        self.require_no_errors()
        self.switch_off()

    def cut_during_recovery(self) -> None:
        self.switch_on()
        self.power.cut_after(self.dice.randrange(RECOVERY_FLUSHES_MAX * len(self.disks)))
        self.start()
        self.switch_off()

    def cut(self, count: int) -> None:
        for number in range(count):
            situation = SITUATIONS[number % len(SITUATIONS)]
            if situation == "recovery":
                self.cut_during_recovery()
            else:
                if self.power.is_off:
                    self.recover()
                self.cut_under_load(situation == "full disk")
            promises = sum(load.promise_count for load in self.loads)
            print(f"cut {number + 1} ({situation}), after {promises} acknowledgements in all")
        self.recover()


class SiteWithSingleCuts(Site):
    """Three nodes with a power supply each, of which one fails at a time. The clients' own power
    stays on, so that every response is a promise."""

    def __init__(self, folder: pathlib.Path, server: pathlib.Path, seed: str) -> None:
        super().__init__(folder, server, seed, 0)
        self.supplies = [Power(folder / f"power-{number}", 0) for number in range(3)]
        self.loads = [Log(self.power, "log-a"), Log(self.power, "log-b")]
        for load in self.loads:
            load.pause_s = 0.002

    def mount(self, number: int) -> None:
        self.supplies[number].switch_on()
        self.disks[number].mount(self.server, self.supplies[number], self.dice.getrandbits(31))

    def switch_on(self) -> None:
        self.power.switch_on()
        for number in range(len(self.disks)):
            self.mount(number)

    def cut_power(self) -> None:
        for supply in self.supplies:
            supply.cut()
        super().cut_power()

    def cut(self, count: int) -> None:
        """Most cuts hit the leader of the first log."""
        for _ in range(count):
            victim = self.dice.choice([self.leader("log-a", 0), self.dice.choice(self.brokers)])
            self.cut_node(self.brokers.index(victim))
            victim.start(ready=False).wait_for_event("ready")
            self.cluster.settle()
            self.check()

    def cut_node(self, number: int) -> None:
        victim, supply, disk = self.brokers[number], self.supplies[number], self.disks[number]
        others = [broker for broker in self.brokers if broker is not victim]
        supply.cut_after(self.dice.randrange(STEPS[0]))
        with concurrent.futures.ThreadPoolExecutor(len(self.loads)) as pool:
            runs = [pool.submit(load.run, self.dice.choice(others), self.dice.getrandbits(31),
                                2 * STEPS[0]) for load in self.loads]
            until(lambda: supply.is_cut_due or all(run.done() for run in runs), "the cut")
            # After the cut, flushes succeed and keep nothing, so the node must not tell its peers
            # of them. Its process can end only once the last flush has returned.
            victim.process.kill()
            supply.cut()
            disk.end_last_flush()
            victim.kill9()
        for run in runs:
            run.result()
        disk.unmount()
        self.mount(number)
