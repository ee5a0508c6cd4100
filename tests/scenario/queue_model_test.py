# SPDX-License-Identifier: Apache-2.0
"""Each job is finished, dead-lettered or still pending, none comes early, and a due job comes.

ESKER_MODEL_SEEDS=17 or ESKER_MODEL_SEEDS=1000-1099 replaces the seeds. A failed case prints its
steps.
"""
import collections

import pytest
from log_model_test import CHOSEN_SEEDS, cases

from log_model.queue_holes import HolesRun

# Each seed with paths that it must take. On release 0.10, seed 13 misses jobs from before the first
# poll, 35 runs an aborted job, 42 loses jobs to retention, and 136 gives jobs up in an outage.
QUICK_SEEDS = {7: {"clock_steps", "delayed_jobs", "foreign_redrives", "http_workers"},
               66: {"deleted_segments", "downtimes", "kafka_workers", "kills"}}
SLOW_SEEDS = {18: {"mirrors"}, 9: {"full_disks"}, 13: {"sixth_deliveries"},
              35: {"aborts", "new_coordinators"}, 42: {"clock_steps"},
              54: {"floods"}, 136: {"sixth_deliveries", "new_coordinators"},
              1011: {"ordered_retries", "cancellations"}, 1012: {"rounds_of_postponements"}}


@pytest.mark.parametrize("seed", CHOSEN_SEEDS or cases(QUICK_SEEDS, SLOW_SEEDS))
def test_no_job_is_lost_early_or_held_up(make_disk, make_cluster, data_root, seed):
    paths = collections.Counter()
    HolesRun(seed, make_cluster, data_root, paths, make_disk).run()
    print("paths:", dict(+paths))
    assert (QUICK_SEEDS | SLOW_SEEDS).get(seed, set()) <= {*+paths}
