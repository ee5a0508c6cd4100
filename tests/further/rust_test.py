# SPDX-License-Identifier: Apache-2.0
"""The crate es_broker: its own tests, libesker's scenarios on its examples, and a new project."""
import contextlib
import importlib
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys
import types

import pytest
from as_a_user import attempt, need, repository_url, run, run_or_skip

from harness.broker import ROOT, TIMEOUT_S
from harness.certificates import Authority, Pair
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until

pytestmark = pytest.mark.promise

CRATE = ROOT / "clients" / "rust"
TARGET = ROOT / "build" / "rust"
# Pure Rust: a dependency that calls a C compiler fails.
CARGO = {"CARGO_TARGET_DIR": str(TARGET), "CARGO_PROFILE_DEV_DEBUG": "false", "CC": "false"}

sys.path.append(str(ROOT / "tests" / "scenario"))
library = importlib.import_module("client_library_test")
groups = importlib.import_module("client_groups_test")
globals().update({name: test for name, test in vars(groups).items() if name.startswith("test_")})
# The crate's example ends when its thread sees that no topic is left. tests/broker has this case.
del globals()["test_a_late_commit_skips_nothing_of_a_recreated_topic"]
appends = importlib.import_module("conditional_append_test")
test_conditional_appends = (
    appends.test_concurrent_examples_issue_each_invoice_once_although_responses_are_lost)
start, broker = groups.start, groups.broker
test_the_pipeline_survives_the_broker = library.test_the_pipelined_example_survives_the_broker
test_keys_and_certificates = library.test_a_key_and_a_certificate_are_needed_where_they_are


@pytest.fixture(scope="module")
def examples():
    need("cargo")
    if int(re.search(r"cargo 1\.(\d+)", run("cargo", "--version"))[1]) < 100:
        pytest.skip("the crate needs Rust 1.100")
    run("cargo", "metadata", "--no-deps", cwd=CRATE)
    run_or_skip("the registry of crates does not answer", "cargo", "fetch", cwd=CRATE)
    run("cargo", "build", "--examples", cwd=CRATE, env=CARGO)
    return {path.stem: TARGET / "debug/examples" / path.stem
            for path in CRATE.glob("examples/*.rs")}


@pytest.fixture
def installed(examples):
    return types.SimpleNamespace(compile=lambda name, static=False: examples[name])


def test_the_blocking_example_writes_and_reads(installed, broker):
    library.test_the_blocking_example_writes_and_reads(installed, broker, static=False)


def test_the_crate_has_and_passes_the_tests_of_libesker(examples):
    shown = run("cargo", "test", cwd=CRATE, env=CARGO)
    of_c = {name for path in ROOT.glob("src/client/*_test.c")
            for name in re.findall(r"cmocka_unit_test\((\w+)\)", path.read_text())}
    assert of_c - set(re.findall(r"::(\w+) \.\.\. ok", shown)) == {"callbacks_may_submit"}


def restart_with_tls(broker, pair, *more):
    broker.restart("--tls-cert", str(pair.certificate), "--tls-key", str(pair.key), *more,
                   ready=False)
    broker.wait_for_event("ready")
    return broker.door("binary").replace("127.0.0.1", "localhost")


def test_mutual_tls_carries_much_both_ways(examples, broker, client, data_root):
    client.create_topic("t")
    authority = Authority(data_root / "certificates")
    address = restart_with_tls(broker, authority.server(key_type="rsa"), "--tls-client-ca",
                               str(authority.certificate))
    saved = data_root / "saved on Windows.pem"
    saved.write_text(authority.certificate.read_text(), encoding="utf-8-sig", newline="\r\n")
    own = authority.client()
    settings = {"ESK_CA": str(saved)}
    assert attempt(examples["produce_consume"], address, "t", env=settings).returncode == 1
    settings |= {"ESK_CERT": str(own.certificate), "ESK_CERT_KEY": str(own.key)}
    for mode in ("produce", "consume"):
        assert float(run(examples["load"], address, "t", mode, 3000, 300, env=settings)) > 0


def test_a_self_signed_certificate_must_be_trusted_and_name_the_host(examples, broker, data_root):
    need("openssl")
    own, other = (Pair(data_root / f"{name}.pem", data_root / f"{name}.key") for name in "ab")
    for pair in (own, other):
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=localhost",
            "-addext", "subjectAltName=DNS:localhost", "-out", pair.certificate,
            "-keyout", pair.key)
    named = restart_with_tls(broker, own)
    for address, trusted, outcome in [(named, own, "(not found)"), (named, other, "(TLS failed)"),
                                      (broker.door("binary"), own, "(TLS failed)")]:
        assert outcome in attempt(examples["produce_consume"], address, "t",
                                  env={"ESK_CA": str(trusted.certificate)}).stdout


@pytest.fixture
def url(examples, data_root):
    """Of a repository whose copies cargo does not keep beyond the test."""
    yield repository_url(data_root / data_root.name)
    home = pathlib.Path(os.environ.get("CARGO_HOME", "~/.cargo")).expanduser()
    for copy in list(home.glob(f"git/*/{data_root.name}-*")):
        shutil.rmtree(copy)


def test_a_new_project_adds_the_crate_and_runs_the_manual(url, broker, client, data_root):
    client.create_topic("orders")
    client.put("/groups/mailers/queue", {"topic": "emails"})
    client.produce("emails", "welcome")
    project = data_root / "shop"
    run("cargo", "new", "--vcs", "none", project)
    run("cargo", "add", "es_broker", "--git", url, cwd=project)
    run("cargo", "add", "tokio", "--features", "macros,rt-multi-thread", cwd=project)
    page = (ROOT / "docs/guides/native-clients.md").read_text()
    programs = re.findall(r"```rust\n(.*?)```", page, re.DOTALL)
    expected = ["partition 0, offset 0", "orders: checkout", "delivery 1: welcome"]
    for program, line in zip(programs, expected, strict=True):
        assert len(program.splitlines()) <= 15
        source = program.replace("localhost:9001", broker.door("binary"))
        (project / "src/main.rs").write_text(source)
        run("cargo", "build", "--quiet", cwd=project, env=CARGO)
        with subprocess.Popen(TARGET / "debug/shop", stdout=subprocess.PIPE, text=True) as process:
            try:
                assert process.stdout.readline() == line + "\n"
            finally:
                process.kill()


def test_the_producer_the_consumer_and_the_worker(examples, broker):
    addresses = {"ES01": broker.door("binary"), "HTTP": broker.address}
    run("cargo", "test", "--test", "broker", cwd=CRATE, env=CARGO | addresses)


def test_a_worker_keeps_running_through_an_upgrade(examples, make_cluster, data_root):
    node = make_cluster(0).add(program=released_broker(PREVIOUS_RELEASE))
    node.client().create_topic("t")
    output, expected = data_root / "jobs", []

    def work_off():
        values = [str(len(expected) + number) for number in range(1200)]
        node.client().produce("t", *values)
        expected.extend(values)
        until(lambda: len(output.read_text().split()) >= len(expected))

    with output.open("w") as file, subprocess.Popen(
            [examples["service"], node.door("binary"), "t", "work", "q"], stdout=file) as worker:
        try:
            work_off()
            node.program = None
            node.restart()
            work_off()
            worker.send_signal(signal.SIGINT)
            assert worker.wait(TIMEOUT_S) == 0
        finally:
            worker.kill()
    assert sorted(output.read_text().split(), key=int) == expected
    assert re.search(r'requests_total\{.*"ack_and_take".*\} [1-9]',
                     node.client().get("/metrics").body.decode())


def test_a_rolling_restart_loses_reorders_and_repeats_nothing(examples, cluster, data_root):
    """2,000 tasks send, while two members and two workers read. Each pair shares one output file,
    which shows the order across a handover."""
    cluster[1].client().create_topic("t", 6)
    assert cluster[1].client().put("/groups/workers/queue", {"topic": "t"}).status == 200
    addresses = ",".join(node.door("binary") for node in cluster)

    def lines(role):
        return [line.split() for line in (data_root / role).read_text().splitlines()]

    def await_progress():
        before = {role: len(lines(role)) for role in ("member", "work")}
        until(lambda: all(len(lines(role)) >= count + 2000 for role, count in before.items()))

    def stop(process):
        process.send_signal(signal.SIGINT)
        assert process.wait(TIMEOUT_S) == 0

    with contextlib.ExitStack() as stack:
        def begin(role, word):
            process = stack.enter_context(subprocess.Popen(
                [examples["service"], addresses, "t", role, word],
                stdout=stack.enter_context((data_root / role).open("a"))))
            stack.callback(process.kill)
            return process

        producer, member = begin("ingest", "2000"), begin("member", "store")
        workers = [begin("work", "workers") for _ in range(2)]
        await_progress()
        for node in cluster:
            successor = begin("member", "store")
            assert node.stop() == 0
            node.start()
            cluster.settle()
            await_progress()
            stop(member)
            member = successor
        stop(producer)
        assert {kind for _, _, kind in lines("ingest")} == {"closed"}
        sent = {key: list(range(int(count))) for key, count, _ in lines("ingest")}
        total = sum(map(len, sent.values()))
        until(lambda: min(len(lines("member")), len(lines("work"))) >= total)
        for process in member, *workers:
            stop(process)
    for role, arrange in ("member", list), ("work", sorted):
        handled = {key: [] for key in sent}
        for key, number in lines(role):
            handled[key].append(int(number))
        assert {key: arrange(numbers) for key, numbers in handled.items()} == sent
