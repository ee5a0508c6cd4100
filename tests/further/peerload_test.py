# SPDX-License-Identifier: Apache-2.0
"""Runs the Go tests of the load generator, on whose checks of records the benchmarks rely."""
import subprocess

from harness.broker import ROOT
from harness.registries import installed


def test_the_load_generator_passes_its_own_tests():
    sources = sorted((ROOT / "bench" / "peers" / "peerload").iterdir())
    folder = installed("peerload", ["go", "mod", "download"], *sources)
    subprocess.run(["go", "test", "-buildvcs=false", "."], cwd=folder, check=True)
