# SPDX-License-Identifier: Apache-2.0
"""Power cuts on real file systems lose nothing that was acknowledged.

ESKER_POWER_CUTS is the number of cuts in each case. ESKER_POWER_SEED draws the load, the moments of
the cuts and the writes that survive, but the order of the threads differs from run to run.

Clients append, trim, compact, commit offsets, run transactions, and create and delete topics. Of
five cuts, one comes on a full disk and one during a recovery. A sector has 512 bytes under ext4,
and 4 KiB otherwise. Two cases show that the test fails if the disk or the broker ignores flushes.

With write caching, a cut of all nodes may lose only the last plain writes, and a cut of one node of
three nothing.
"""
import os

import pytest

from harness.kafka_admin import metric
from harness.mounts import keep_mounts_private
from power.disk import build_server
from power.load import BrokenPromiseError, CachedLog, Transactions
from power.site import Site, SiteWithSingleCuts

CUTS = int(os.environ.get("ESKER_POWER_CUTS", "5"))
SEED = os.environ.get("ESKER_POWER_SEED", "1")
CACHING = ("--topic-default", "write_caching=true")

pytestmark = pytest.mark.root


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    keep_mounts_private()
    return build_server(tmp_path_factory.mktemp("power"))


@pytest.fixture
def make_site(request, server, data_root, make_broker):
    def make(file_system, size, *options, ignored_flushes=0):
        site = Site(data_root, server, f"{SEED} {file_system} {size}", ignored_flushes)
        request.addfinalizer(site.close)
        site.create(make_broker, file_system, size, *options)
        return site

    return make


@pytest.mark.parametrize("file_system", ["ext4", "xfs", "btrfs"])
@pytest.mark.parametrize("size", [1, 3], ids=["single", "cluster"])
def test_power_cuts_lose_nothing(make_site, file_system, size):
    site = make_site(file_system, size)
    site.cut(CUTS)
    assert sum(load.promise_count for load in site.loads) > 0


@pytest.mark.parametrize("size", [1, 3], ids=["single", "cluster"])
def test_write_caching_loses_only_its_last_responses(request, server, data_root, make_broker, size):
    site = Site(data_root, server, f"{SEED} caching {size}", 0)
    request.addfinalizer(site.close)
    site.loads = [CachedLog(site.power, "log-a"), CachedLog(site.power, "log-b"),
                  Transactions(site.power, "ledger", site.leader)]
    site.create(make_broker, "ext4", size, *CACHING)
    site.cut(CUTS)
    assert sum(load.promise_count for load in site.loads) > 0


def test_write_caching_survives_the_cut_of_one_node(request, server, data_root, make_broker):
    site = SiteWithSingleCuts(data_root, server, f"{SEED} single cuts")
    request.addfinalizer(site.close)
    site.create(make_broker, "ext4", 3, *CACHING)
    site.cut(CUTS)
    for load in site.loads:  # The counters of a node end with its process.
        load.run(site.brokers[0], 0, 20)
    assert sum(metric(broker, "storage_early_responses_total") for broker in site.brokers) > 0


def test_a_disk_that_ignores_its_last_flushes_is_detected(make_site):
    site = make_site("ext4", 1, ignored_flushes=10)
    with pytest.raises(BrokenPromiseError, match="lost") as failure:
        site.cut(30)
    print(failure.value)


def test_a_broker_that_acknowledges_before_it_flushes_is_detected(make_site):
    site = make_site("ext4", 1, "--flush-every-records", "0", "--flush-interval", "10s")
    with pytest.raises(BrokenPromiseError, match="lost (the offsets|a write)") as failure:
        site.cut(30)
    print(failure.value)
