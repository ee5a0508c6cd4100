# SPDX-License-Identifier: Apache-2.0
"""Runs tests/atlas/check.mjs, which examines the exported Kafka reference in Chromium."""
import os
import pathlib
import subprocess

from harness.broker import esk_binary
from harness.registries import NPM, installed, required

CHECK = pathlib.Path(__file__).parents[1] / "atlas" / "check.mjs"
PACKAGES = ["puppeteer-core@26.3.0", "axe-core@4.14.2"]


def test_the_exported_reference_is_accessible_and_interactive(tmp_path):
    required("chromium")
    modules = installed("atlas", [*NPM, "--prefix", ".", *PACKAGES])
    subprocess.run([esk_binary(), "kafka", "export", tmp_path / "site"], check=True)
    subprocess.run(["node", CHECK, tmp_path / "site"], check=True, timeout=600,
                   env={**os.environ, "ESK_NODE_MODULES": str(modules)})
