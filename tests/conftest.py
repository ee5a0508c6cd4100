# SPDX-License-Identifier: Apache-2.0
"""Fixtures: make_broker (a factory), broker (one that is ready) and client (a connection to it).

At a test's end each broker that still runs must stop cleanly on SIGTERM, exit code 0; its data goes
when the test passed. ESKER_TEST_DIR names the folder for data; the system's own by default.
A crash of any process, or a broker's end that the test did not ask for, fails the test
(harness/crashes.py). So does an injected fault that never happens (harness/fault_rules.py).
"""
import os
import pathlib
import shutil
import tempfile

import pytest

from data.stored_cluster import addresses_reserved
from harness import Broker, crashes, failures, fault_rules, namespaces
from harness.broker import BrokerFailed, has_test_hooks
from harness.cluster import Cluster
from harness.small_disks import SmallDisk
from harness.stock_host import StockHost, has_stock_hosts
from harness.terminal import leave_terminal
from harness.tmpfs import usable_tmpfs

# A broker's default is one shard for each core, and tests must behave alike on every machine. The
# third shard has no journal, like most shards of a larger machine.
os.environ.setdefault("ESKER_SHARDS", "3")
os.environ.setdefault("ESKER_JOURNALS", "2")
# Nor may replicas move or stay because the machine's own disk is nearly full.
os.environ.setdefault("ESKER_BALANCE_DISK_PERCENT", "100")
# On a slow machine, a scheduled pass would take the work of a pass that a test requests.
os.environ.setdefault("ESKER_COMPACTION_INTERVAL", "5m")
# These delays would lengthen every restart of a node.
os.environ.setdefault("ESKER_LEAD_DELAY", "0s")
os.environ.setdefault("ESKER_STOP_DELAY", "0s")
# A proxy cannot reach the tests' servers, but package registries may need it. Python and older
# versions of curl know no networks, so the usual addresses are listed too.
os.environ["no_proxy"] = os.environ["NO_PROXY"] = (
    "*" if (bypassed := os.environ.get("no_proxy") or os.environ.get("NO_PROXY", "")) == "*" else
    ",".join(["localhost", "::1", "127.0.0.0/8", "10.77.0.0/24",
              *(f"127.0.0.{host}" for host in range(1, 10)), *filter(None, [bypassed])]))

# What a case with each of these markers needs, and the reason for skipping the case otherwise.
REQUIREMENTS = {
    "hooks": (has_test_hooks, "needs a build with test hooks (./do check hooks)"),
    "root": (lambda: os.geteuid() == 0, "needs root"),
    "mounts": (namespaces.can_mount, "needs root, and the right to mount in a namespace"),
    "namespaces": (namespaces.is_possible, "needs root, iproute2 and iptables"),
}


def pytest_configure(config):
    leave_terminal()
    config.crash_watch = crashes.Watch()
    config.add_cleanup(config.crash_watch.close)


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    for marker, (is_met, reason) in REQUIREMENTS.items():
        if item.get_closest_marker(marker) and not is_met():
            pytest.skip(reason)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    setattr(item, "report_" + call.when, report)
    if call.when != "teardown":
        return
    found, missing = item.config.crash_watch.take_crashes(), fault_rules.take_missing()
    if hasattr(item, "report_call") and item.report_call.passed:
        found += missing
    if found:
        report.longrepr = "\n".join([*found, report.longreprtext])
        report.outcome = "failed"
    failures.keep_output(item)


@pytest.fixture
def data_root(request):
    """An empty folder of this test's own."""
    parent = os.environ.get("ESKER_TEST_DIR")
    if not parent and os.environ.get("ESKER_TEST_TMPFS") and request.path.parent.name == "scenario":
        parent = usable_tmpfs()
    root = pathlib.Path(tempfile.mkdtemp(prefix="esker-test-", dir=parent))
    yield root
    report = getattr(request.node, "report_call", None)
    if report is not None and report.failed:
        print(f"data kept in {root}")
    else:
        shutil.rmtree(root, ignore_errors=True)


@pytest.fixture
def make_disk(request, data_root):
    """make_disk(mib) -> SmallDisk. List it before the fixtures whose brokers use the disks."""
    disks = []

    def make(mib):
        disks.append(SmallDisk(data_root / f"disk-{len(disks)}", mib))
        request.addfinalizer(disks[-1].close)
        return disks[-1]

    return make


@pytest.fixture
def make_broker(request, data_root):
    """make_broker(*options, data_dir=None, start=True, environment=None, wrapper=()) -> Broker"""
    made = []

    def make(*options, data_dir=None, start=True, environment=None, wrapper=()):
        directory = data_dir or data_root / f"data-{len(made)}"
        broker = Broker(directory, *options, environment=environment, wrapper=wrapper)
        made.append(broker)
        return broker.start() if start else broker

    yield make
    problems = []
    for broker in made:
        if broker.running:
            try:
                code = broker.stop()
            except BrokerFailed:
                broker.kill9()
                code = "SIGKILL, because SIGTERM had no effect"
            if code != 0:
                problems.append(f"stopped with {code}\n{broker.log_text()}")
    report = getattr(request.node, "report_call", None)
    if report is not None and report.failed:
        for broker in made:
            print(broker.log_text())
    assert not problems, "\n".join(problems)


@pytest.fixture
def make_cluster(request, make_broker, data_root):
    """make_cluster(size, *options) -> Cluster, settled"""

    def make(size, *options):
        cluster = Cluster(make_broker, data_root, *options)
        request.addfinalizer(cluster.close)
        for _ in range(size):
            cluster.add()
        return cluster.settle()

    return make


@pytest.fixture
def empty_cluster(make_broker, data_root):
    """A Cluster without nodes, for those of tests/data, which have fixed addresses."""
    with addresses_reserved():
        cluster = Cluster(make_broker, data_root)
        yield cluster
        codes = [broker.stop() for broker in cluster.running]  # The next test takes the addresses.
        cluster.close()
    assert not any(codes)


@pytest.fixture
def stock_host(request, make_broker, data_root):
    if not has_stock_hosts():
        pytest.skip("needs IPv6 and the right to create namespaces")
    host = StockHost(data_root, make_broker)
    request.addfinalizer(host.close)
    return host


@pytest.fixture
def cluster(make_cluster):
    return make_cluster(3)


@pytest.fixture
def broker(make_broker):
    return make_broker()


@pytest.fixture
def client(broker):
    return broker.client()
