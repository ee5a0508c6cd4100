# SPDX-License-Identifier: Apache-2.0
"""Brokers on machines that can be rebooted, renamed and cloned.

Each broker runs in namespaces of its own, where it sees its machine's host name, boot id and
/etc/hosts, and its volume at the machine's path. A volume is the root of a tmpfs, so that its copy
has the same inode number and another device, like a snapshot."""

import dataclasses
import pathlib
import signal
import subprocess
import uuid

from harness.broker import pause
from harness.waiting import until
from log_model.site import Site

ENTER = ('mount --bind "$0" "$1" && mount --bind "$2" /proc/sys/kernel/random/boot_id && '
         'mount --bind "$3" /etc/hosts && hostname "$4" && shift 4 && exec "$@"')
DOORS = {"http": "--bind", "binary": "--bind-binary", "kafka": "--bind-kafka"}


def new_boot():
    return str(uuid.uuid4())


@dataclasses.dataclass
class Machine:
    volume: pathlib.Path
    host: str
    ip: str
    path: str = "data"
    boot: str = dataclasses.field(default_factory=new_boot)


def copy_files(source, target):
    subprocess.run(["cp", "-a", "--sparse=always", f"{source}/.", target], check=True)
    return target


def copy_volume(broker, target):
    """Copies the broker's files of one moment."""
    if not broker.running:
        return copy_files(broker.data_dir, target)
    pause(broker.process)
    try:
        return copy_files(broker.data_dir, target)
    finally:
        broker.process.send_signal(signal.SIGCONT)


class MachineSite(Site):
    """The nodes advertise IP addresses, and find each other by the names esker-0 and so on. Each
    site has its own /etc/hosts, so a copy's names lead to the copy. No broker is started yet."""

    def __init__(self, run, machines, original=None):
        super().__init__(run.make_cluster(0), len(machines) > 1, None, run.paths)
        self.run, self.hosts, self.is_refounding = run, run.new_path("hosts"), False
        self.key_file = original.key_file if original else self.cluster.key_file
        self.port = original.port if original else self.cluster.reserve_address().split(":")[1]
        for number, machine in enumerate(machines):
            broker = run.make_plain_broker(start=False)
            broker.machine, broker.rack = machine, f"node {number}"
            broker.doors = {door: self.cluster.reserve_address() for door in DOORS}
            self.brokers.append(broker)

    def join(self, broker, lists_all):
        count = len(self.brokers) if lists_all or self.run.join == "all" else 1
        if count == 1 and self.run.join == "seed, which has none" and broker is self.brokers[0]:
            return []
        # A recovered node founds the cluster only if the list has the address that it advertises.
        hosts = [each.machine.ip if self.run.has_names or self.is_refounding else f"esker-{number}"
                 for number, each in enumerate(self.brokers[:count])]
        return ["--join", ",".join(f"{host}:{self.port}" for host in hosts)]

    def configure(self, broker, lists_all):
        machine, root = broker.machine, self.run.root
        boot = root / f"boot-{machine.boot}"
        boot.write_text(machine.boot + "\n")
        (root / machine.path).mkdir(exist_ok=True)
        broker.data_dir = machine.volume
        broker.wrapper = ["unshare", "--mount", "--uts", "sh", "-c", ENTER, machine.volume,
                          root / machine.path, boot, self.hosts, machine.host]
        broker.options = [*self.run.options, "--data-dir", root / machine.path]
        broker.environment = {**broker.environment, "XDG_STATE_HOME": str(root / machine.host)}
        for door, option in DOORS.items():
            broker.options += [option, broker.doors[door]]
        if self.is_cluster:
            broker.options += ["--cluster-key", self.key_file, *self.join(broker, lists_all),
                               "--cluster-bind", f"{machine.ip}:{self.port}"]
            if self.run.has_names:
                broker.options += ["--node-name", f"node-{self.brokers.index(broker)}"]

    def launch(self, brokers, *options, lists_all=False):
        """Starts the brokers in a random order. The options apply only to this start."""
        names = "".join(f"{broker.machine.ip} esker-{number}\n"
                        for number, broker in enumerate(self.brokers))
        with self.hosts.open("r+" if self.hosts.exists() else "w") as file:  # Nodes are reading it.
            file.write(f"127.0.0.1 localhost\n{names}".ljust(1000) + "\n")
        for broker in self.run.random.sample(brokers, len(brokers)):
            self.configure(broker, lists_all)
            broker.start(*options, ready=False)
            self.configure(broker, False)

    def await_ready(self, brokers):
        def findings():
            return [line["detail"] for broker in brokers
                    for line in broker.events("copy-undeclared")[-1:]]

        until(lambda: all(broker.events("ready") or not broker.running for broker in brokers),
              lambda: f"the start of {[broker.rack for broker in brokers]}, but: {findings()}")
        for broker in brokers:
            broker.wait_for_event("ready")
            broker.node = broker.wait_for_event("node")["node"] if self.is_cluster else None

    def start(self, brokers, *options, lists_all=False):
        self.launch(brokers, *options, lists_all=lists_all)
        self.await_ready(brokers)
        self.settle()

    def recover(self, *options, choices=()):
        """Recovers the first node from all volumes, and starts the others with empty ones. A single
        broker's volume is a source too, so that it becomes a new cluster."""
        sources = []
        for broker in self.brokers[self.is_cluster:]:
            sources.append(copy_files(broker.machine.volume, self.run.new_path("former")))
            self.run.erase(broker.machine.volume)
        self.run.former_volumes += sources
        self.hosts.touch()
        self.configure(self.brokers[0], False)
        plan = self.brokers[0].recover(*sources, *choices)
        self.is_refounding = True
        self.start(self.brokers, *options, lists_all=True)
        self.is_refounding = False
        return plan

    def stop_all(self, kills):
        for broker in self.running:
            self.stop(broker, kills, counts=False)

    def tier_states(self):
        return {self.call("GET", "/admin/tier", broker=broker)["state"] for broker in self.running}

    def await_tier_state(self, state):
        until(lambda: self.tier_states() == {state},
              lambda: f"the state {state} of tiered storage, but it is {self.tier_states()}")
