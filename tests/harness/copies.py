# SPDX-License-Identifier: Apache-2.0
"""Snapshots of data directories, and clusters that run on them."""
import contextlib
import re
import secrets
import signal
import subprocess

from harness.broker import pause
from harness.bucket import status
from harness.founding import listed_nodes
from harness.waiting import until

SMALL = ("--journal-file-bytes", "4MiB")


def snapshot(broker, suffix="snapshot"):
    """Returns a folder with the broker's files of one moment."""
    target = broker.data_dir.with_name(f"{broker.data_dir.name}-{suffix}")
    is_running = broker.running
    if is_running:
        pause(broker.process)
    try:
        subprocess.run(["cp", "-a", "--sparse=always", broker.data_dir, target], check=True)
    finally:
        if is_running:
            broker.process.send_signal(signal.SIGCONT)
    return target


def elsewhere(make_cluster, original, volumes):
    """Returns a cluster with the original's key and options, and its brokers, which have new
    addresses and are not started yet."""
    cluster = make_cluster(0, *original.options)
    cluster.key_file = original.key_file
    brokers = listed_nodes(cluster, len(volumes))
    for broker, volume in zip(brokers, volumes, strict=True):
        broker.data_dir = volume
    return cluster, brokers


def advised(text, purpose):
    """Returns the option that a message names for this purpose, with a label filled in."""
    found = re.search(rf"(--[a-z-]+) ({purpose}:)LABEL", text)
    assert found, text
    return [found[1], found[2] + "2027-01-02"]


def kill_all(cluster, brokers):
    for broker in brokers:
        if broker.running:
            broker.kill9()
    cluster.nodes = {}


def await_waiting(brokers, words):
    """Returns the first broker that logs this reason to wait for the others."""
    return until(lambda: [broker for broker in brokers if any(
        words in line["detail"] for line in broker.events("copy-waits"))],
        lambda: [broker.log_text() for broker in brokers])[0]


def cluster_id(broker):
    return broker.kafka().call("Metadata", 12, Topics=[])["ClusterId"]


def confirm_claim(broker, store):
    """Returns whether the broker still has the store, which is a folder. An inquiry makes its
    cluster list the claims, and only a cluster that finds no foreign claim deletes the inquiry."""
    client = broker.client()
    inquiry = store / status(client)["cluster"] / "claims" / f"ffffffffff{secrets.token_hex(3)}"
    inquiry.touch()
    until(lambda: not inquiry.exists() or status(client)["state"] == "contested", broker.log_text)
    inquiry.unlink(missing_ok=True)
    return status(client)["state"] != "contested"


def await_renewed_objection(store):
    """Waits until an objection was removed and raised again, which takes longer than a deletion."""
    def raised_ns():
        with contextlib.suppress(FileNotFoundError, StopIteration):
            return next(store.glob("*/claims/objection")).stat().st_mtime_ns

    first_ns = until(raised_ns, "an objection")
    until(lambda: raised_ns() not in (None, first_ns), "the next objection")
