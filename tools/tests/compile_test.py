# SPDX-License-Identifier: Apache-2.0
"""Which builds of tools/compile.sh treat warnings as errors."""
import os
import pathlib
import subprocess

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]


@pytest.mark.slow
def test_warnings_stop_only_the_builds_of_developers(tmp_path):
    root = tmp_path / "my code"
    root.mkdir()
    for entry in ROOT.iterdir():
        if entry.name != "build":
            (root / entry.name).symlink_to(entry)
    # A build folder is kept only if it was configured with its own tree's Python.
    (root / "build").mkdir()
    (root / "build/python").symlink_to(ROOT / "build/python")
    path = f"{root}/build/python/bin:{os.environ['PATH']}"

    def is_strict(preset, werror):
        subprocess.run(["sh", root / "tools/compile.sh", preset, "esk_commit"], check=True,
                       env=os.environ | {"ESKER_WERROR": werror, "PATH": path})
        return " -Werror " in (root / "build" / preset / "compile_commands.json").read_text()

    assert [is_strict("release", werror) for werror in ("", "1", "")] == [False, True, True]
    assert is_strict("debug", "")
