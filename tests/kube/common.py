# SPDX-License-Identifier: Apache-2.0
"""What the hub and the machines share: addresses, processes and cgroups (version 1)."""
import contextlib
import os
import subprocess
from pathlib import Path

from harness.waiting import until

HUB = "10.200.0.1"
PAUSE_IMAGE = "localhost/busybox:1"
START_S = 600
SPAWNED = {}  # Maps a program to its process.


def address_of(machine):
    return f"10.200.0.{10 + machine}"


def shell(script, **options):
    subprocess.run(["sh", "-ec", script], check=True, **options)


def spawn(folder, program, *options):
    with (folder / f"{program}.log").open("a") as log:
        SPAWNED[program] = subprocess.Popen([program, *options], stdin=subprocess.DEVNULL,
                                            stdout=log, stderr=log)


def own_cgroups():
    """Maps each mounted hierarchy to this process's folder in it."""
    found = {}
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        top = Path("/sys/fs/cgroup", controllers.removeprefix("name=") or "unified")
        if top.is_dir():
            found[top.name] = top / path.lstrip("/")
    return found


def make_cgroups(name):
    """Returns a command that runs its arguments in the new cgroups."""
    files = []
    for kind, parent in own_cgroups().items():
        (parent / name).mkdir(exist_ok=True)
        for file in ["cpuset.cpus", "cpuset.mems"] if kind == "cpuset" else []:
            (parent / name / file).write_text((parent / file).read_text())
        files.append(parent / name / "cgroup.procs")
    return ["sh", "-ec", "".join(f"echo $$ > {file}; " for file in files) + 'exec "$@"', "sh"]


def remove_cgroups(name):
    tops = [parent / name for parent in own_cgroups().values()]

    def are_gone():
        for folder, _, _ in (entry for top in tops for entry in os.walk(top, topdown=False)):
            with contextlib.suppress(OSError):
                os.rmdir(folder)
        return not any(top.exists() for top in tops)

    until(are_gone, f"the cgroups {name} are empty", START_S)
