# SPDX-License-Identifier: Apache-2.0
"""What the tests of packages and libraries share: commands that may take minutes, and a clone."""
import os
import pathlib
import shutil
import subprocess

import pytest

from harness.broker import ROOT

BUILD = pathlib.Path(os.environ.get("ESKER_BUILD", ROOT / "build" / "release"))


def attempt(*command, env=None, **more):
    return subprocess.run([str(part) for part in command], stdout=subprocess.PIPE, text=True,
                          stderr=subprocess.STDOUT, env={**os.environ, **(env or {})},
                          timeout=800, check=False, **{"input": "", **more})


def run(*command, **more):
    """All that it wrote; it must succeed."""
    done = attempt(*command, **more)
    assert done.returncode == 0, done.stdout
    return done.stdout


def run_or_skip(reason, *command, **more):
    done = attempt(*command, **more)
    if done.returncode:
        pytest.skip(f"{reason}: {done.stdout[-300:]}")


def need(*tools):
    for tool in tools:
        if not shutil.which(tool):
            pytest.skip(f"{tool} is not installed")


def repository_url(folder):
    """Of a new repository whose branch main is the tree as it is now, committed or not."""
    need("git")
    run("git", "init", "--quiet", "--bare", "--initial-branch", "main", folder)
    git = ["git", "--git-dir", folder, "--work-tree", ROOT, "-c", "user.name=test",
           "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false", "-c", "gc.auto=0"]
    run(*git, "add", "--all", cwd=ROOT)
    run(*git, "commit", "--quiet", "--message", "the tree", cwd=ROOT)
    return folder.as_uri()
