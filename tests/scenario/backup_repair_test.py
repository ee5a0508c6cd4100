# SPDX-License-Identifier: Apache-2.0
"""The steps of "When a file stays damaged" repair a running broker, and overwrite no record."""
import pathlib
import re
import subprocess

import pytest

from harness.copies import SMALL
from harness.founding import start_together
from harness.plans import accept_loss
from harness.recovery import recover
from harness.restores import (
    found,
    records,
    segment_with,
    spoil,
    stop_all,
    stop_without_spares,
    write,
)
from harness.waiting import until

GUIDE = pathlib.Path(__file__).parents[2] / "docs/guides/recovery.md"


def follow_guide(broker, restored, group):
    """Runs the guide's commands between the restore and the scrub."""
    section = GUIDE.read_text().split("### When a file stays damaged")[1]
    script = re.search(r"--data-dir /tmp/restored\n(.*?)\n +esk admin scrub", section, re.DOTALL)[1]
    for word, own in (("/var/lib/esker", broker.data_dir), ("/tmp/restored", restored),
                      (" 26)", f" {group})"), ("sudo ", ""), ("esker:", "$(id -u)")):
        script = script.replace(word, str(own))
    subprocess.run(["bash", "-ec", script], check=True)
    return broker.esk("admin", "scrub", check=False).returncode


@pytest.mark.parametrize("is_in_backup", [True, False])
def test_a_backup_s_shorter_segment_repairs_and_destroys_nothing(make_broker, data_root,
                                                                 is_in_backup):
    broker = make_broker("--shards", "1", *SMALL)
    broker.client().create_topic("t", segment_bytes=8192)
    write(broker, 0, 7)
    broker.esk("backup", data_root / "backup")
    write(broker, 7, 13)
    stop_without_spares(broker)
    segment = segment_with(broker, 9)
    spoil(broker, 6 if is_in_backup else 8)
    damaged = segment.read_bytes()
    assert broker.start().esk("admin", "scrub", check=False).returncode == 1

    restored = recover(make_broker, "--restore", data_root / "backup")
    code = follow_guide(broker, restored, int(segment.parent.name, 16))
    if is_in_backup:
        assert code == 0 and broker.client().values("t") == records(0, 13)
    else:
        assert code == 1 and segment.read_bytes() == damaged


def test_accept_loss_takes_from_the_backup_what_no_repair_can_prove(make_cluster, make_broker,
                                                                    data_root):
    cluster, nodes = found(make_cluster, size=2)
    write(nodes[0], 0, 7)
    nodes[0].esk("backup", data_root / "backup")
    write(nodes[0], 7, 13)
    stop_all(cluster, nodes)
    start_together(cluster, nodes)  # A start ends with a checkpoint.
    stop_all(cluster, nodes)
    group = int(segment_with(nodes[0], 6).parent.name, 16)
    for node in nodes:
        spoil(node, 6, before=80, size=100)
    start_together(cluster, nodes)
    assert follow_guide(nodes[0], recover(make_broker, "--restore", data_root / "backup"), group)
    accept_loss(nodes[0], "t")
    until(lambda: nodes[0].esk("admin", "scrub", check=False).returncode == 0)
    assert cluster.leader("t").client().values("t") == records(0, 13)
