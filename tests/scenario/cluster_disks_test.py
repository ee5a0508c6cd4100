# SPDX-License-Identifier: Apache-2.0
"""A cluster under traffic while a leader's disk fills, stalls or fails. Needs test hooks."""

import pytest

from harness.traffic import ROUNDS, Traffic, victims

pytestmark = pytest.mark.hooks
RULES = [("write", "ENOSPC"), ("allocate", "ENOSPC"), ("write", "stall"), ("write", "lost")]


def test_clients_get_on_beside_a_bad_disk(make_cluster, data_root):
    cluster = make_cluster(0)
    for node in 1, 2, 3:
        rules = [f"{call}:@{data_root}/{fault}-{node}:{fault}" for call, fault in RULES]
        cluster.add(environment={"ESKER_FAULTS": ";".join(rules)})
    faults = ROUNDS * ["ENOSPC", "stall", "lost"]
    with Traffic(cluster.settle(), patience_s=2) as traffic:
        for victim, fault in zip(victims(cluster, len(faults)), faults, strict=True):
            print(fault, victim.node)
            switch = data_root / f"{fault}-{victim.node}"
            switch.touch()
            try:
                traffic.advance()
                assert fault != "lost" or victim.wait_exit() == 1
            finally:
                switch.unlink()
            if fault == "lost":
                victim.start()
