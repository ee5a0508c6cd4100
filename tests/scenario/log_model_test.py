# SPDX-License-Identifier: Apache-2.0
"""Every reader agrees with a model of the log, whatever a seed does to the brokers.

ESKER_MODEL_SEEDS=17 or ESKER_MODEL_SEEDS=1000-1099 replaces the seeds. A failed case prints its
steps.
"""

import collections
import os

import pytest

from harness.broker import is_sanitized
from log_model import readers, shortages, successors, tables, upkeep, writers
from log_model.run import Run

QUICK_SEEDS = [33, 64]
SLOW_SEEDS = [2, 3, 6, 8, 13, 22, 26,
              1001, 1003, 1005, 1007, 1017, 1037]  # In these, something runs out.
SANITIZED_SEEDS = [*QUICK_SEEDS, 2, 3, 1005, 1017]  # A seed takes a minute under ThreadSanitizer.
CACHING_SEEDS = [33]  # These run with write caching too, as slow cases.

READ_PATHS = "tail", "batch_cache", "sendfile", "page_cache", "other_shard", "helper", "tier"
# The counters of the brokers and of the model that the quick seeds together must raise.
PATHS = {
    *(f'storage_reads_total{{path="{path}"}}' for path in READ_PATHS),
    "storage_remote_reads_total", "storage_repaired_files_total", "journaled_bytes",
    "storage_written_once_bytes_total", 'storage_written_bytes_total{to="segments"}',
    'cleanup_removed_bytes_total{policy="delete"}', 'cleanup_removed_bytes_total{policy="compact"}',
    "tier_uploads_total", "mirror_copied_bytes_total", "snapshots_installed", "follower_reads",
    *(reader.pages.__name__ for reader in readers.READERS), "list_offsets", "tls", "restarts",
    "kills", "trims", "moves", "restores",
}
# Those that only the slow seeds must raise.
RARE_PATHS = {"refused_damage", "new_clusters", "tier_restores", "switches", "deposed_leaders",
              "accepted_losses", "huge_batches", "slow_tables", "stalls", "trim_to_end",
              "trim_to_offset", "lower_retention", "lower_local_retention", "allow_compaction",
              "delete_topic", "free_other_space", "fetch_memory", "kafka_producer_memory",
              "throttled_writes", "store_failures", "paused_reads", "erased_topics",
              "recreated_topics"}

first, _, last = os.environ.get("ESKER_MODEL_SEEDS", "").partition("-")
CHOSEN_SEEDS = range(int(first), int(last or first) + 1) if first else None
paths_by_seed = {}


def cases(quick, slow):
    return [*quick, *(pytest.param(each, marks=pytest.mark.slow) for each in slow)]


@pytest.fixture
def factories(make_disk, make_broker, make_cluster):
    return make_disk, make_broker, make_cluster


@pytest.fixture
def run_seed(factories, data_root):
    def run(seed):
        if seed not in (CHOSEN_SEEDS or SANITIZED_SEEDS) and is_sanitized():
            pytest.skip("only builds without a sanitizer run all slow seeds")
        paths = collections.Counter()
        (data_root / str(seed)).mkdir()
        Run(seed, *factories, data_root / str(seed), paths).run()
        print("paths:", dict(+paths))
        paths_by_seed[seed] = paths

    return run


@pytest.mark.parametrize("seed", CHOSEN_SEEDS or cases(QUICK_SEEDS, SLOW_SEEDS))
def test_every_reader_agrees_with_the_model(run_seed, seed):
    run_seed(seed)


@pytest.mark.parametrize("seed", CHOSEN_SEEDS or cases([], CACHING_SEEDS))
def test_every_reader_agrees_with_write_caching(factories, data_root, seed):
    run = Run(seed, *factories, data_root, collections.Counter())
    if run.is_scarce:
        pytest.skip("a shortage kills nodes whose commits cannot be awaited")
    run.cache_writes()
    run.run()
    assert run.paths["storage_early_responses_total"]


def test_clients_outlast_a_failing_store_and_a_pause(factories, data_root):
    run = Run(1475, *factories, data_root, collections.Counter())
    run.operations = [(0, shortages.fail_store), (3, shortages.pause_readers)]
    run.run()
    assert run.paths["store_failures"] and run.paths["paused_reads"]


def test_a_reader_that_has_missed_a_move_gets_the_leaders_bounds(factories, data_root):
    """The former leader serves the first Fetch as a follower, which has not heard of the commit."""
    def fetch_at_former_leader(run, log):
        former = run.site.leader(log)
        upkeep.lead_at(run, log, next(each for each in run.site.brokers if each is not former))
        first = log.end
        writers.write_kafka(run, log, writers.SHAPES[0])
        run.site.leaders[log] = former
        reader = readers.Reader(lambda *arguments: readers.fetch(*arguments, version=14))
        assert readers.read(run, run.site, log, reader, first, False)

    run = Run(33, *factories, data_root, collections.Counter())
    run.operations = [(0, fetch_at_former_leader)]
    run.run()


@pytest.mark.slow
def test_a_slow_reader_of_a_returned_replica_gets_its_table(factories, data_root):
    run = Run(10, *factories, data_root, collections.Counter())
    run.operations = [(0, tables.rebuild_table)]
    run.run()
    assert (run.nodes, run.paths["slow_tables"]) == (3, 1)


@pytest.mark.slow
def test_the_model_notices_a_restore_that_returns_nothing(factories, data_root):
    def make_broker_without_objects(*options, **more):
        for name in run.store.names("/topics/"):
            run.store.remove(name)
        return run.make_plain_broker(*options, **more)

    def upload_and_restore(run, _log):
        log = next(log for log in run.logs if log.config.get("tiered"))
        run.idempotent.write(log)
        run.end_transactions()
        run.make_broker = make_broker_without_objects
        successors.restore_tier(run, log)

    run = Run(3, *factories, data_root, collections.Counter())
    run.operations = [(0, upload_and_restore)]
    with pytest.raises(AssertionError, match=r"lacks \d+ uploaded records"):
        run.run()


@pytest.mark.parametrize("is_quick", cases([True], [False]))
def test_the_seeds_take_every_path(run_seed, is_quick):
    if CHOSEN_SEEDS and len(CHOSEN_SEEDS) < 30:
        pytest.skip("so few seeds need not take every path")
    seeds = CHOSEN_SEEDS or (QUICK_SEEDS if is_quick else SLOW_SEEDS)
    for seed in seeds:
        if seed not in paths_by_seed:
            run_seed(seed)
    taken = sum((paths_by_seed[seed] for seed in seeds), collections.Counter())
    assert not (PATHS if is_quick or CHOSEN_SEEDS else RARE_PATHS) - {*taken}
