# SPDX-License-Identifier: Apache-2.0
"""Faults in random order under the clients of cluster_history_test.py, while retention and
compaction run. The history must be sound, and a node's memory and descriptors must not grow.

`./do soak MINUTES [SEED]` runs this test. Every fault occurs once first. After that one node is
never restarted, because a restart would hide its leaks.
"""
import contextlib
import os
import pathlib
import random
import re
import statistics
import time

import pytest
from cluster_hostile_test import SpreadCluster

from harness import namespaces
from history import cleaning, clients, faults

MINUTES = float(os.environ.get("ESKER_SOAK_MINUTES", "0"))
SEED = int(os.environ.get("ESKER_SOAK_SEED", "1"))
RESTART_NOBODY = ["paused", "cut_off", "bridged", "cannot_dial", "small_mtu", "narrow_link",
                  "distant"]
RESTART_THE_VICTIM = ["killed", "hung_disk", "slow_disk", "older_copy"]


def usage(broker):
    """Returns the anonymous memory in MiB, and the number of descriptors."""
    process = pathlib.Path(f"/proc/{broker.pid}")
    kibibytes = int(re.search(r"RssAnon:\s+(\d+)", (process / "status").read_text())[1])
    return kibibytes / 1024, len(list((process / "fd").iterdir()))


def assert_flat(what, samples):
    """The first quarter of the samples is the warm-up."""
    quarter = len(samples) // 4
    early, late = (statistics.median(part) for part in (samples[quarter:2 * quarter],
                                                        samples[-quarter:]))
    print(f"{what}: {early:.1f} in the second quarter, {late:.1f} in the last")
    assert late <= 1.2 * early + 4


@pytest.mark.manual
@pytest.mark.skipif(not MINUTES, reason="run ./do soak")
def test_mixed_faults_leave_one_history_and_leak_nothing(make_broker, data_root):
    commands, churn = clients.prepare(data_root), cleaning.prepare()
    dice, end, samples = random.Random(SEED), time.monotonic() + 60 * MINUTES, []
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root, *cleaning.OPTIONS)
        with (contextlib.closing(clients.Clients(cluster.settle(), commands)) as running,
              contextlib.closing(cleaning.Cleaning(cluster, churn)) as cleaned):
            running.advance()
            for name in dice.sample(list(faults.FAULTS), len(faults.FAULTS)):
                faults.inflict(name, cluster, dice.choice(list(cluster.settle())), running.advance)
            steady, *others = cluster.settle()
            # These topics keep all records. Tiny segments would fill the cache of open files.
            for topic in clients.TOPICS:
                answer = steady.client().put(f"/topics/{topic}/config", {"segment_bytes": 1 << 26})
                assert answer.status == 200, answer
            while time.monotonic() < end or len(samples) < 8:
                name = dice.choice(RESTART_NOBODY + RESTART_THE_VICTIM)
                victim = dice.choice([steady, *others] if name in RESTART_NOBODY else others)
                faults.inflict(name, cluster.settle(), victim, running.advance)
                samples.append(usage(steady))
                print("{:.1f} MiB, {} descriptors".format(*samples[-1]), flush=True)
            cluster.settle()
            assert running.finish()[:20] == []
            print(f"{len(running.history)} events make one sound history; {cleaned.finish()}")
    assert_flat("MiB", [memory for memory, _ in samples])
    assert_flat("descriptors", [descriptors for _, descriptors in samples])
