# SPDX-License-Identifier: Apache-2.0
"""Faults of one node's process, network, name, disk or clock in a cluster of three, overload, and
rolling maintenance.

Each fault is a generator: it starts the fault, yields while clients must be served in spite of it,
and then ends it. Its arguments are the faulty node, the two others, and a function
that waits until all clients have made progress.
"""
import concurrent.futures
import contextlib
import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from harness.broker import pause
from harness.damage import journal_files
from harness.name_server import NAME, NameServer
from harness.small_disks import MIB, SmallDisk, write, write_until
from harness.waiting import until
from history.clients import DRIVERS

Advance = Callable[..., None]  # Clients.advance
Fault = Callable[[Any, list[Any], Advance], Iterator[None]]
# This outlasts the clients' default timeouts for requests, sessions and transactions.
REQUEST_TIMEOUTS_S = 70


def start_together(*brokers: Any) -> None:
    for broker in brokers:
        broker.start(ready=False)
    for broker in brokers:
        broker.wait_for_event("listening", door="http")


def kill_together(*brokers: Any) -> None:
    for broker in brokers:
        broker.process.kill()
    for broker in brokers:
        broker.wait_exit()


# Processes

def killed(victim: Any, _others: list[Any], _advance: Advance) -> Iterator[None]:
    victim.kill9()
    yield
    victim.start()


def all_killed(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    kill_together(victim, *others)
    start_together(victim, *others)
    yield


def paused(victim: Any, _others: list[Any], _advance: Advance) -> Iterator[None]:
    pause(victim.process)
    try:
        yield
    finally:
        victim.process.send_signal(signal.SIGCONT)


def paused_for_long(victim: Any, others: list[Any], advance: Advance) -> Iterator[None]:
    """The node wakes up with requests that their clients have long since repeated elsewhere."""
    for _ in paused(victim, others, advance):
        end = time.monotonic() + REQUEST_TIMEOUTS_S
        while time.monotonic() < end:
            yield


def all_paused_for_long(victim: Any, others: list[Any], advance: Advance) -> Iterator[None]:
    """Requests, sessions and transactions time out, and the Java client gives up on its records."""
    try:
        for broker in victim, *others:
            pause(broker.process)
        advance(to_expiry=True)
    finally:
        for broker in victim, *others:
            broker.process.send_signal(signal.SIGCONT)
    yield


# Networks. Clients reach every node throughout.

def cut_off(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    for other in others:
        victim.machine.drop_from(other.machine)
        other.machine.drop_from(victim.machine)
    yield
    for broker in victim, *others:
        broker.machine.heal()


def bridged(victim: Any, others: list[Any], advance: Advance) -> Iterator[None]:
    """Two nodes cannot reach each other, and both reach the third."""
    yield from cut_off(victim, others[:1], advance)


def cannot_dial(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    """Only the connections that the node opens to its peers are dropped."""
    for other in others:
        port = other.cluster_address.rpartition(":")[2]
        other.machine.run(f"iptables -w -A INPUT -s {victim.machine.host} -p tcp --dport {port} "
                          "-j DROP")
    yield
    for other in others:
        other.machine.heal()


def small_mtu(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    """Heartbeats pass between the node and its peers, and larger packets do not."""
    for other in others:
        victim.machine.drop_large_from(other.machine)
        other.machine.drop_large_from(victim.machine)
    # The clients' records may all be small, so this one makes sure that the fault has an effect.
    client = others[0].client()
    client.post("/topics", {"name": "large"})
    client.post("/topics/large/produce", {"records": [{"value": "x" * 2000}]})
    yield
    for broker in victim, *others:
        broker.machine.heal()


def narrow_link(victim: Any, _others: list[Any], _advance: Advance) -> Iterator[None]:
    victim.machine.slow_down(1000)
    yield
    victim.machine.heal()


def at_a_distance(fault: Fault) -> Fault:
    """Runs another fault with a round trip of 30 ms between all nodes."""
    def distant(victim: Any, others: list[Any], advance: Advance) -> Iterator[None]:
        machines = [broker.machine for broker in (victim, *others)]
        with contextlib.ExitStack() as stack:
            for machine in machines:
                delay = stack.enter_context(subprocess.Popen(
                    [*machine.wrapper, sys.executable, DRIVERS / "delay.py", "15"],
                    stdin=subprocess.PIPE, stdout=subprocess.PIPE))
                assert delay.stdout is not None and delay.stdout.readline() == b"\n"
                peers = ",".join(peer.host for peer in machines if peer is not machine)
                machine.run(f"iptables -w -A INPUT -s {peers} -j NFQUEUE")
                stack.callback(machine.heal)
            yield
            yield from fault(victim, others, advance)
    return distant


def await_address(observers: list[Any], node: int, address: str) -> None:
    for client in [broker.client() for broker in observers]:
        def is_stored(client: Any = client) -> bool:
            return any((row["node"], row["address"]) == (node, address)
                       for row in client.get("/cluster").json["nodes"])

        until(is_stored)


def slow_name(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    """The node is known by a name, it is down, and lookups of the name hang. Another node
    restarts meanwhile. It must stop, and form a majority with the third, despite these lookups."""
    folder = pathlib.Path(tempfile.mkdtemp(dir=victim.data_dir.parent))
    name_server = NameServer(folder, victim.machine.host)
    for broker in *others, victim:
        broker.environment = name_server.environment
    for broker in others:
        broker.restart()
    numeric = victim.cluster_address
    named = numeric.replace(victim.machine.host, NAME)
    victim.restart("--cluster-advertise", named)
    await_address(others, victim.node, named)
    name_server.hang()
    victim.kill9()
    others[0].restart()
    yield
    name_server.resume()
    victim.start()
    await_address([victim, *others], victim.node, numeric)
    for broker in victim, *others:
        broker.environment = {}


# Disks

def delayed_disk(how: str) -> Fault:
    """Needs test hooks. `how` is "stall" or "slow"."""
    def fault(victim: Any, _others: list[Any], advance: Advance) -> Iterator[None]:
        switch = victim.data_dir.with_suffix(".delay")
        victim.environment = {"ESKER_FAULTS": f"write:@{switch}:{how};sync:@{switch}:{how}"}
        victim.restart()
        victim.environment = {}
        until(lambda: victim.client().get("/cluster").json["partitions"]["displaced_leaders"] == 0)
        advance()
        switch.touch()
        try:
            yield
            victim.wait_for_event("node-impaired")
            yield
        finally:
            switch.unlink()
    return fault


@contextlib.contextmanager
def on_a_small_disk(broker: Any) -> Iterator[SmallDisk]:
    """Moves the node's data to a file system of its own, and back."""
    def move_to(data_dir: pathlib.Path) -> None:
        assert broker.stop() == 0
        subprocess.run(["mv", broker.data_dir, data_dir], check=True)
        broker.data_dir = data_dir
        broker.start(ready=False).esk("cluster", "ready", "--wait")

    home = broker.data_dir
    with contextlib.closing(SmallDisk(home.with_suffix(".disk"), 2048)) as disk:
        move_to(disk.data_dir)
        yield disk
        move_to(home)
    disk.folder.rmdir()


def full_disks(count: int) -> Fault:
    """One topic fills the disks of that many nodes. Clients must be served beside one full disk,
    and otherwise as soon as the topic's retention is lowered."""
    def fault(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
        brokers = [victim, *others][:count]
        with contextlib.ExitStack() as stack:
            disks = [stack.enter_context(on_a_small_disk(broker)) for broker in brokers]
            client = others[-1].client()
            client.create_topic("filler", segment_bytes=4 * MIB)
            for _ in range(128):
                write_until(client, "filler", 200)
            for disk in disks:
                disk.leave(32 * MIB)
            if count == 1:
                until(lambda: write(client, "filler", quarters=4)
                      and victim.events("produce_no_space"))
                yield
            else:
                write_until(client, "filler", 507)
            until(lambda: client.put("/topics/filler/config", {"retention_bytes": 1}).status == 200)
            until(lambda: all(broker.client().post("/admin/run-retention")
                              for broker in (victim, *others))
                  and all(shutil.disk_usage(disk.folder).free > 32 * MIB for disk in disks))
            yield
            assert client.delete("/topics/filler").status in {200, 202}
    return fault


def journal_lost(damage: Callable[[pathlib.Path], None]) -> Fault:
    """The victim loses records that only it and one other node have. It then starts together with
    the node that lacks them, before the node that has them."""
    def fault(victim: Any, others: list[Any], advance: Advance) -> Iterator[None]:
        sound, lagging = others
        lagging.kill9()
        advance()
        advance()  # the durable position on disk may be 100 ms behind
        kill_together(victim, sound)
        for journal in (victim.data_dir / "journal").glob("*-*/"):
            damage(journal_files(journal)[-1])  # a later file is prepared, but has no records
        start_together(victim, lagging)
        lagging.wait_for_event("node-dead", node=sound.node)
        start_together(sound)
        yield
    return fault


def zero_the_tail(file: pathlib.Path) -> None:
    size = file.stat().st_size
    os.truncate(file, 8192)
    os.truncate(file, size)


def older_copy(victim: Any, _others: list[Any], advance: Advance) -> Iterator[None]:
    """The node starts from a snapshot of its machine."""
    copy = victim.data_dir.with_name("snapshot")
    victim.kill9()
    subprocess.run(["cp", "-a", "--sparse=always", victim.data_dir, copy], check=True)
    victim.start()
    advance()
    victim.kill9()
    subprocess.run(["rm", "-r", victim.data_dir], check=True)
    copy.rename(victim.data_dir)
    start_together(victim)
    yield


def flipped_bits(victim: Any, _others: list[Any], _advance: Advance) -> Iterator[None]:
    """One bit in every segment. The final read of all logs meets them."""
    assert victim.stop() == 0
    segments = [file for file in victim.data_dir.glob("groups/*/*.segment")
                if file.stat().st_size > 400]
    assert segments
    for file in segments:
        with file.open("r+b") as segment:
            segment.seek(300)
            byte = segment.read(1)[0]
            segment.seek(300)
            segment.write(bytes([byte ^ 1]))
    start_together(victim)
    yield


# Clocks

def wrong_clock(victim: Any, others: list[Any], advance: Advance) -> Iterator[None]:
    """All machines reboot, and the first one up is 30 days ahead. Topics keep records for 7."""
    kill_together(victim, *others)
    for broker in victim, *others:
        boot_id = broker.data_dir.with_suffix(".boot")
        boot_id.write_text(f"{uuid.uuid4()}\n")
        broker.wrapper = [*broker.machine.wrapper, "unshare", "-m", "sh", "-ec",
                          'mount --bind "$0" /proc/sys/kernel/random/boot_id; exec "$@"', boot_id]
    library = next(pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"))
    victim.wrapper += ["env", f"LD_PRELOAD={library}", "FAKETIME=+30d", "DONT_FAKE_MONOTONIC=1"]
    start_together(victim)
    start_together(*others)
    yield
    victim.wait_for_event("clock-off")
    assert victim.client().post("/admin/run-retention").status == 200
    advance()
    del victim.wrapper[-4:]
    victim.restart()


# Maintenance, as the manual describes it. Clients must be served while each node is down.

def rolling_restart(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    for broker in victim, *others:
        broker.esk("cluster", "may-stop", "--wait")
        assert broker.stop() == 0
        yield
        broker.start(ready=False).esk("cluster", "ready", "--wait")


def rolling_replacement(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    """Each node loses its data directory as soon as the previous node is ready, and returns under
    its name with a new id."""
    brokers = [victim, *others]
    join = ",".join(broker.cluster_address for broker in brokers)
    for broker in brokers:
        assert broker.stop() == 0
        shutil.rmtree(broker.data_dir)
        yield
        broker.start("--join", join, ready=False).esk("cluster", "ready", "--wait")
        broker.node = broker.wait_for_event("node")["node"]


# Load

def many_partitions(victim: Any, others: list[Any], _advance: Advance) -> Iterator[None]:
    """Each node is asked for a topic of 1,000 partitions at the same time. Clients must be served
    while these elect their leaders, and all of them must get one."""
    def create(broker: Any) -> int:
        topic = {"name": f"wide-{broker.node}", "partitions": 1000}
        return int(broker.client().post("/topics", topic).status)

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        statuses = pool.map(create, [victim, *others])
        yield
        assert set(statuses) <= {201, 202}
    client = victim.client()
    until(lambda: client.get("/cluster").json["partitions"]["leaderless"] == 0)
    for broker in victim, *others:
        assert client.delete(f"/topics/wide-{broker.node}").status in {200, 202, 204}


FAULTS: dict[str, Fault] = {
    "killed": killed,
    "all_killed": all_killed,
    "paused": paused,
    "paused_for_long": paused_for_long,
    "all_paused_for_long": all_paused_for_long,
    "cut_off": cut_off,
    "bridged": bridged,
    "cannot_dial": cannot_dial,
    "small_mtu": small_mtu,
    "narrow_link": narrow_link,
    "slow_name": slow_name,
    "hung_disk": delayed_disk("stall"),
    "slow_disk": delayed_disk("slow"),
    "one_disk_full": full_disks(1),
    "two_disks_full": full_disks(2),
    "all_disks_full": full_disks(3),
    "journal_truncated": journal_lost(lambda file: os.truncate(file, 8192)),
    "journal_zeroed": journal_lost(zero_the_tail),
    "journal_deleted": journal_lost(pathlib.Path.unlink),
    "older_copy": older_copy,
    "flipped_bits": flipped_bits,
    "wrong_clock": wrong_clock,
    "rolling_restart": rolling_restart,
    "rolling_replacement": rolling_replacement,
    "distant": at_a_distance(narrow_link),
    "distant_restart": at_a_distance(rolling_restart),
    "distant_replacement": at_a_distance(rolling_replacement),
    "many_partitions": many_partitions,
}


def inflict(name: str, cluster: Any, victim: Any, advance: Advance) -> None:
    others = [broker for broker in cluster if broker is not victim]
    with contextlib.closing(FAULTS[name](victim, others, advance)) as fault:
        for _ in fault:
            began = time.monotonic()
            advance()
            print(f"{name}, node {victim.node}: all clients were served after "
                  f"{time.monotonic() - began:.1f} s", flush=True)
    cluster.nodes = {broker.node: broker for broker in cluster}
