# SPDX-License-Identifier: Apache-2.0
"""The log model with snapshots, clones, reboots, new addresses, damage and the printed remedies.

ESKER_MODEL_SEEDS=17 or ESKER_MODEL_SEEDS=100-199 replaces the seeds. A failed case prints its
steps.
"""

import collections
import os
import subprocess

import pytest

from log_model.copies import CopiesRun
from log_model.losses import LossRun

pytestmark = [pytest.mark.slow, pytest.mark.root]

# The paths that each seed must take.
SEEDS = {
    17: {"accepted_journals", "clones", "declared_moves", "displacements", "stale_machines"},
    14: {"lost_ends", "recognized_repeats", "rewritten_repeats"},
    16: {"advised_restores", "lagging_survivors", "new_addresses", "reboots", "rehearsals"},
    29: {"declared_moves", "displacements", "restored_snapshots", "running_snapshots"},
}
LOSS_SEEDS = {
    21: {"lost_mounts", "lost_objects", "plans"},
    5: {"lost_majorities"},
    10: {"plans"},  # A second recovery meets the gap of the first.
    219: {"plans"},  # A segment's header and the snapshot are damaged.
    41: {"plans"},  # A segment is truncated.
    42: {"lost_files", "lost_objects", "lost_volumes"},
    1002: {"accepted_plans", "lost_copies", "lost_last_objects"},
    1062: {"lost_last_objects"},  # The lost object's batches are still cached.
    1119: {"accepted_plans"},  # Only the lost replicas have the survivor's damaged records.
    703687715: {"accepted_plans"},  # Two aborted transactions share the only lost offset.
}

first, _, last = os.environ.get("ESKER_MODEL_SEEDS", "").partition("-")
CHOSEN_SEEDS = range(int(first), int(last or first) + 1) if first else None


@pytest.fixture
def run_seed(make_disk, make_broker, make_cluster, data_root):
    if subprocess.run(["unshare", "--mount", "--uts", "true"], check=False).returncode != 0:
        pytest.skip("needs the right to create namespaces")

    def run(seed, program=None, kind=CopiesRun):
        def make(*options, **more):
            broker = make_broker(*options, **more)
            broker.program = program
            return broker

        paths = collections.Counter()
        kind(seed, make_disk, make, make_cluster, data_root, paths).run()
        print("paths:", dict(+paths))
        return {*+paths}

    return run


@pytest.mark.parametrize("seed", CHOSEN_SEEDS or SEEDS)
def test_copies_cost_the_original_nothing(run_seed, seed):
    assert run_seed(seed) >= SEEDS.get(seed, set())


@pytest.mark.parametrize("seed", CHOSEN_SEEDS or LOSS_SEEDS)
def test_a_loss_costs_only_what_its_plan_lists(run_seed, seed):
    assert run_seed(seed, kind=LossRun) >= LOSS_SEEDS.get(seed, set())
