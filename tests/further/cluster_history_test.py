# SPDX-License-Identifier: Apache-2.0
"""Java's and librdkafka's clients against three nodes in network namespaces, while one node after
the other has a fault. Clients must be served during each fault, and their history must be sound.

ESKER_FAULT_ROUNDS asks for the long run: every fault so many times, or those in ESKER_FAULT_NAMES.
It adds librdkafka clients whose settings avoid none of that library's bugs.

The clients are idempotent and transactional producers and consumer groups, with default timeouts
and records of up to 9 KB. With librdkafka, the test also aborts transactions with batches in
flight, and runs a producer with short timeouts and a consumer that stays ten seconds behind. Faults
named `for_long` outlast the default timeouts, and those named `distant` delay the nodes' links.
"""
import contextlib
import os

import pytest
from cluster_hostile_test import SpreadCluster

from harness import namespaces
from history import clients
from history.faults import FAULTS, inflict

ROUNDS = int(os.environ.get("ESKER_FAULT_ROUNDS", "0"))
NAMES = os.environ.get("ESKER_FAULT_NAMES", "").split() or list(FAULTS)
SHORT = ["killed", "paused", "cut_off", "bridged", "cannot_dial", "slow_name", "journal_truncated",
         "older_copy", "flipped_bits", "wrong_clock", "rolling_replacement", "many_partitions"]


@pytest.mark.namespaces
def test_clients_are_served_and_see_one_history(make_broker, data_root):
    commands = clients.prepare(data_root)
    if ROUNDS:
        commands["defaults"] = [*commands["librdkafka"], "defaults"]
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root, "--group-initial-delay", "0ms")
        with contextlib.closing(clients.Clients(cluster.settle(), commands)) as running:
            running.advance()
            for number, name in enumerate(ROUNDS * NAMES or SHORT):
                victim = cluster.settle().leader("transactional", number % 3)
                inflict(name, cluster, victim, running.advance)
            cluster.settle()
            assert running.finish()[:20] == []
            print(f"{len(running.history)} events make one sound history")
