# SPDX-License-Identifier: Apache-2.0
"""The broker of an earlier release, built from this repository's history and kept between runs."""
import fcntl
import os
import pathlib
import shutil
import subprocess
import tempfile

import pytest

from harness.broker import ROOT

PREVIOUS_RELEASE = "9be9e3ce"
# The build type None has no optimisation, and so builds quickly.
BUILD = ["cmake -B built -G Ninja -DCMAKE_BUILD_TYPE=None", "ninja --quiet -C built esker"]
OPTIMIZED_BUILD = ["cmake --preset release -B built", BUILD[1]]
# Releases up to 0.10 rely on `{0}` to clear a whole union, which GCC 15 and later do not do.
# Later ones get this build's compiler, so that a benchmark compares only the sources.
OLD_COMPILERS = {"CC": "/usr/bin/cc", "CXX": "/usr/bin/c++"}
RELEASE_0_10 = "9b10f21d"


def compilers_for(commit):
    is_old = subprocess.run(["git", "-C", ROOT, "merge-base", "--is-ancestor", commit,
                             RELEASE_0_10], check=False).returncode == 0
    return OLD_COMPILERS if is_old else {}


def released_broker(commit, optimized=False):
    """The path of its esker. The test is skipped in a tree without that commit."""
    folder = pathlib.Path(tempfile.gettempdir()) / f"esker-release-{commit}-{os.getuid()}"
    folder.mkdir(exist_ok=True)
    program = folder / ("esker-optimized" if optimized else "esker")
    with (folder / "lock").open("a") as lock, tempfile.TemporaryDirectory(dir=folder) as work:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            source = subprocess.run(["git", "-C", ROOT, "archive", commit], capture_output=True,
                                    check=False)
            if source.returncode != 0:
                pytest.skip(f"the tree's history lacks {commit}")
            subprocess.run(["tar", "-xm"], input=source.stdout, cwd=work, check=True)
            # cargo reuses the compiled dependencies, and compiles the release's own crate, whose
            # files are newer.
            if (ROOT / "build" / "cargo").is_dir():
                shutil.copytree(ROOT / "build" / "cargo", pathlib.Path(work) / "build" / "cargo")
            for command in OPTIMIZED_BUILD if optimized else BUILD:
                subprocess.run(command.split(), cwd=work, check=True,
                               env={**os.environ, **compilers_for(commit), "ESK_RAFT_LIBRARY": ""})
            (pathlib.Path(work) / "built" / "esker").rename(program)
    return str(program)
