# SPDX-License-Identifier: Apache-2.0
"""The environment of a user who has installed the programs and the Python package."""
import os
import pathlib

from harness.broker import ROOT, esker_binary

PACKAGE = ROOT / "packaging" / "python"


def user_environment(temporary_folder):
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("ESKER_")}
    return inherited | {"PATH": f"{pathlib.Path(esker_binary()).parent}:{os.environ['PATH']}",
                        "PYTHONPATH": str(PACKAGE), "TMPDIR": str(temporary_folder)}
