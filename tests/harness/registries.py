# SPDX-License-Identifier: Apache-2.0
"""Other people's programs, from their registries; a test is skipped where those do not answer."""
import contextlib
import functools
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import pytest

PIP = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check",
       "--no-compile", "--retries", "0", "--timeout", "20", "--target", "."]
NPM = ["npm", "install", "--no-audit", "--no-fund", "--ignore-scripts", "--fetch-retries", "0"]
CONDA = ["micromamba", "create", "--yes", "--quiet", "--prefix", "./tools", "--override-channels",
         "--channel", "conda-forge"]


def required(program):
    return shutil.which(program) or pytest.skip(f"there is no {program}")


@functools.cache
def install(target, command, manifests):
    """None, or what went wrong; a registry that is silent is waited for once."""
    with tempfile.TemporaryDirectory(prefix=target.name) as folder:
        work = pathlib.Path(folder) / "work"
        work.mkdir()
        for manifest in manifests:
            shutil.copy(manifest, work)
        try:
            subprocess.run(command, cwd=work, capture_output=True, text=True, check=True,
                           timeout=600)
        except subprocess.CalledProcessError as error:
            return (error.stdout + error.stderr)[-300:]
        except subprocess.TimeoutExpired:
            return "it took over 10 minutes"
        with contextlib.suppress(OSError):  # another run of the tests was faster
            work.rename(target)
    return None


def installed(name, command, *manifests):
    """A folder in which the command was run beside copies of the manifests; kept from one run of
    the tests to the next."""
    recipe = repr([command, [manifest.read_bytes() for manifest in manifests]])
    version = hashlib.sha256(recipe.encode()).hexdigest()[:8]
    target = pathlib.Path(tempfile.gettempdir()) / f"esker-{name}-{version}-{os.getuid()}"
    required(command[0])
    if not target.is_dir() and (problem := install(target, tuple(command), manifests)) is not None:
        pytest.skip(f"{name} is not to be had: {problem}")
    return target
