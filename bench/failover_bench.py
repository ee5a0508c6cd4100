# SPDX-License-Identifier: Apache-2.0
"""How long applications with default settings pause when a node fails, on Esker and on Kafka.

usage: failover_bench.py [--case NAME...] [--client NAME]... [--without kafka | --other ESKER]

bench/README.md describes the method.
"""
import argparse
import contextlib
import signal
import sys
import time
from typing import Any

from lib import Run
from outages.applications import INTERVAL_S, KINDS, NATIVE, Applications, command_of
from outages.pods import EskerPods, KafkaPods, PodSite
from outages.sites import KAFKA, Site
from peers import brokers, mixed

# A case's title, its number of nodes, and the signal that each node gets in turn.
CASES = {
    "kill": ("kill -9 of one node of three", 3, signal.SIGKILL),
    "restart": ("restart of one node of three", 3, signal.SIGTERM),
    "single": ("restart of a single broker", 1, signal.SIGTERM),
    "freeze": ("freeze of one node of three", 3, signal.SIGSTOP),
    "pods-5": ("replacement of three pods, DNS cache of 5 s", 3, signal.SIGTERM),
    "pods-30": ("replacement of three pods, DNS cache of 30 s", 3, signal.SIGTERM),
    "vanish": ("loss of one pod's machine", 3, signal.SIGKILL),
}
DNS_CACHE_S = {"pods-5": 5, "pods-30": 30, "vanish": 5}  # The cases that run in pods.
POD_INTERVAL_S = 1.0  # A client that writes rarely is more likely to miss a pod's last responses.
USUAL_CASES = ["kill", "restart", "single"]
GOAL_S = 3
SILENCE_GOAL_S = 5


def add_options(parser: argparse.ArgumentParser) -> None:
    brokers.add_options(CASES, parser)
    parser.add_argument("--client", action="append", choices=list(KINDS),
                        help="run only this client; may be repeated")
    parser.add_argument("--stored-megabytes", type=int, default=3000,
                        help="the records on each pod's volume, which is kept in memory")


def watch(run: Any, clients: list[Applications]) -> float:
    """Waits for --seconds, and then for all records up to that time, which it returns."""
    time.sleep(run.seconds)
    ended = time.monotonic()
    for client in clients:
        client.await_records(ended)
    return ended


def remove_pod(run: Any, site: PodSite, node: Any, case: str,
               clients: list[Applications]) -> float:
    if case == "vanish":
        site.vanish(node)
    else:
        site.stop(node)
        site.replace(node)
        site.settle()
    return watch(run, clients)


def inflict(run: Any, site: Site, node: Any, case: str, clients: list[Applications]) -> float:
    """Returns the end of the measurement, which includes the return of the node's leaderships."""
    if isinstance(site, PodSite):
        return remove_pod(run, site, node, case, clients)
    number = CASES[case][2]
    node.process.send_signal(number)
    if number != signal.SIGTERM:
        watch(run, clients)
    if number == signal.SIGSTOP:
        node.process.send_signal(signal.SIGCONT)
    else:
        node.process.wait()
        site.launch(node)
    site.settle()
    return watch(run, clients)


def measure(run: Any, site: Site, case: str, commands: dict[str, list[Any]]) -> dict[str, float]:
    """Returns the longest pause of each client's applications."""
    title, size, _ = CASES[case]
    names = [name for name in commands if site.name != "Kafka" or name not in NATIVE]
    longest = dict.fromkeys(names, 0.0)
    with contextlib.closing(site), contextlib.ExitStack() as stack:
        site.start(size, [name + suffix for name in names for suffix in ("", "-out")])
        if isinstance(site, PodSite) and case != "vanish":
            site.fill_volumes()
        clients = [stack.enter_context(contextlib.closing(Applications(
            name, [*site.client_wrapper, *commands[name]],
            site.addresses(NATIVE.get(name, "kafka")),
            POD_INTERVAL_S if case in DNS_CACHE_S else INTERVAL_S))) for name in names]
        for client in clients:
            client.await_start()
        site.settle()
        watch(run, clients)
        turns = 1 if run.quick or case == "vanish" else size
        for turn, node in enumerate(site.nodes[:turns]):
            if case == "kill":
                # franz-go refreshes its leaders up to 5 s after the last change, and then not for
                # another 5 s.
                watch(run, clients)
            began = time.monotonic()
            ended = inflict(run, site, node, case, clients)
            for client in clients:
                pauses = client.pauses(began, ended)
                longest[client.name] = max(longest[client.name], *pauses.values())
                run.note(f"{title}, {site.name}, turn {turn + 1}, {client.name}: " + ", ".join(
                    f"{kind} {pause:.1f} s" for kind, pause in pauses.items())
                    + f"; {client.count_refused(began)} writes failed")
    return longest


def sites_of(run: Any, case: str) -> list[Site]:
    builds = brokers.builds(run) + [KAFKA] * brokers.has_kafka(run)
    if case not in DNS_CACHE_S:
        return [Site(run, build) for build in builds]
    return [KafkaPods(run, build, DNS_CACHE_S[case]) if build.is_kafka
            else EskerPods(run, build, DNS_CACHE_S[case]) for build in builds]


def main() -> int:
    with Run("Failover", seconds=6, rounds=1, quick_seconds=6, add_options=add_options) as run:
        commands = {name: command_of(name, run.folder) for name in run.arguments.client or KINDS}
        for case in run.arguments.case or USUAL_CASES:
            rounds: dict[str, dict[str, list[float]]] = {name: {} for name in commands}
            for site in mixed.alternating(sites_of(run, case), run.rounds):
                for name, pause in measure(run, site, case, commands).items():
                    rounds[name].setdefault(site.name, []).append(pause)
            for name, others in rounds.items():
                what, ours = f"{CASES[case][0]}: {name}", others.pop("Esker")
                run.headline(what, ours, " s", others)
                is_silent = case in ("freeze", "vanish")
                if not is_silent or name == "ES01":
                    run.goal(what, max(ours), SILENCE_GOAL_S if is_silent else GOAL_S, " s")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
