# SPDX-License-Identifier: Apache-2.0
"""A start removes a segment that compaction has replaced only when the replacement is durable."""
from harness.registries import required
from harness.waiting import until


def test_the_directory_is_synced_before_the_replaced_segment_goes(broker, make_broker, tmp_path):
    required("strace")
    client = broker.client()
    client.create_topic("t", cleanup_policy="compact", segment_bytes=4096)
    for key in "abbbbbbb":
        client.produce("t", {"key": key, "value": "v" * 1500})
    client = broker.restart().client()
    replaced = min(broker.data_dir.glob("groups/*/*.segment"))
    content = replaced.read_bytes()
    until(lambda: client.post("/admin/run-compaction") and not replaced.exists())
    assert broker.stop() == 0
    replaced.write_bytes(content)  # As after a kill between the index's rename and its sync.

    trace = tmp_path / "trace"
    make_broker(data_dir=broker.data_dir, wrapper=[
        "strace", "-Dfyo", str(trace), "-e", "trace=/^(fsync|fdatasync|unlink|rename)"])
    name = str(replaced.relative_to(broker.data_dir))
    until(lambda: f'"{name}"' in trace.read_text())
    assert f"<{replaced.parent}>" in trace.read_text().partition(f'"{name}"')[0]
