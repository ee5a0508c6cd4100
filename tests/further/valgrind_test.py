# SPDX-License-Identifier: Apache-2.0
"""The status, the metrics and the listings use no uninitialized memory, also while nodes are down.
The address sanitizer cannot see such a use, so one node and esk run under Valgrind."""
import concurrent.futures
import re
import subprocess
import tomllib

from as_a_user import need

from harness.broker import ROOT, esk_binary

VALGRIND = ["valgrind", "--quiet", "--error-exitcode=99", "--fair-sched=yes",
            f"--suppressions={ROOT}/tests/further/valgrind.supp"]
NAMES = {"topic": "jobs", "group": "readers", "partition": "0", "offset": "0", "subject": "jobs"}
STREAMS = ("/tail", "/trace")
COMMANDS = ["status", "topic describe jobs", "group list", "group describe readers"]
PARTITIONS = range(6)
KAFKA_CALLS = [
    ("Metadata", 12, {"Topics": None}), ("ListGroups", 5, {}), ("ListTransactions", 1, {}),
    ("DescribeCluster", 1, {}), ("DescribeLogDirs", 4, {"Topics": None}),
    ("DescribeGroups", 5, {"Groups": ["readers"]}),
    ("OffsetFetch", 7, {"GroupId": "readers", "Topics": None}),
    ("DescribeShareGroupOffsets", 1, {"Groups": [{"GroupId": "workers", "Topics": None}]})]


def paths():
    routes = tomllib.loads((ROOT / "definitions/routes.toml").read_text("utf-8"))["route"]
    return ["/groups/workers/queue", "/groups/workers"] + [
        re.sub(r":(\w+)", lambda found: NAMES.get(found[1], "1"), route["path"])
        for route in routes if route["method"] == "GET" and not route["path"].endswith(STREAMS)]


def ask_everything(broker):
    """The requests run together, because many wait for a leader."""
    def run(command):
        return subprocess.run([*VALGRIND, esk_binary(), "--server", broker.url, *command.split()],
                              capture_output=True, text=True, check=False)

    with concurrent.futures.ThreadPoolExecutor(32) as pool:
        results = pool.map(run, COMMANDS)
        calls = pool.map(lambda call: broker.kafka().call(*call[:2], **call[2]), KAFKA_CALLS)
        statuses = list(pool.map(lambda path: broker.client().get(path).status, paths()))
        assert statuses.count(200) > 15 and all(calls)
        assert [result.stderr for result in results if result.returncode == 99] == []
    assert "\n".join(line["raw"] for line in broker.log if line.get("raw", "")[:2] == "==") == ""


def test_reports_are_initialized_with_three_two_and_one_node(make_cluster):
    need("valgrind")
    cluster = make_cluster(2)
    watched = cluster.add(wrapper=VALGRIND)
    client = cluster.settle()[1].client()

    def succeed(path, **body):
        """The slow node may be declared dead for a moment, and a request then fails."""
        cluster.until(lambda: client.post(path, body).status in (200, 201, 409), path)

    succeed("/topics", name="jobs", partitions=len(PARTITIONS), config={"replicas": 1})
    succeed("/topics/jobs/produce",
            records=[{"value": "job", "partition": each} for each in PARTITIONS] * 2)
    for group in "readers", *"abcdefgh":  # Every node coordinates some of them.
        for each in PARTITIONS:
            succeed(f"/groups/{group}/commit", topic="jobs", partition=each, offset=1)
    succeed("/groups/workers/take", topic="jobs", max_records=2)
    ask_everything(watched)
    for node in 1, 2:
        cluster[node].kill9()
        cluster.until(lambda node=node: node == sum(
            each["health"] != "alive" for each in cluster.get(watched, "/cluster")["nodes"]))
        ask_everything(watched)
