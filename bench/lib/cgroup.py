# SPDX-License-Identifier: Apache-2.0
"""Cgroups that limit the memory or the disk writes of a process. They need root."""
import contextlib
import pathlib
import secrets
from collections.abc import Iterator

CGROUPS = pathlib.Path("/sys/fs/cgroup")


def place(own_groups: str, v1_controller: str, v2_controller: str,
          root: pathlib.Path = CGROUPS) -> pathlib.Path:
    """Takes the text of /proc/self/cgroup, and returns the parent for a new group. The parent is as
    near to this process's group as possible, so that the limits above it still apply."""
    paths = {name: path.lstrip("/") for _, names, path in
             (line.split(":", 2) for line in own_groups.splitlines()) for name in names.split(",")}
    if v1_controller in paths:  # A container may see its own group as the root.
        own = root / v1_controller / paths[v1_controller]
        return own if own.is_dir() else root / v1_controller
    # In cgroup v2, only the root and groups without processes can have children with limits.
    own = root / paths[""]
    for group in own, *own.parents:
        controllers = group / "cgroup.subtree_control"
        if controllers.exists() and v2_controller in controllers.read_text("ascii").split():
            return group
    raise OSError(f"no cgroup has the {v2_controller} controller in its cgroup.subtree_control")


@contextlib.contextmanager
def limited(v1_controller: str, v2_controller: str, limits: dict[str, object]
            ) -> Iterator[list[str]]:
    """Yields the words to put before a command, so that it starts in a new group. The command must
    have ended before the block ends. `limits` has the files of both versions of cgroups."""
    with contextlib.ExitStack() as stack:
        try:
            own_groups = pathlib.Path("/proc/self/cgroup").read_text("utf-8")
            group = (place(own_groups, v1_controller, v2_controller)
                     / f"esker-bench-{v2_controller}-{secrets.token_hex(4)}")
            group.mkdir()
            stack.callback(group.rmdir)
            if not (names := [name for name in limits if (group / name).exists()]):
                raise OSError(f"the group has none of the files {', '.join(limits)}")
            for name in names:
                (group / name).write_text(str(limits[name]), encoding="ascii")
        except OSError as problem:
            raise SystemExit(f"The cgroup for the {v2_controller} limit could not be made, which "
                             f"needs root: {problem}") from problem
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]


def memory_limit(limit_bytes: int) -> contextlib.AbstractContextManager[list[str]]:
    """The limit includes the page cache."""
    return limited("memory", "memory", {
        "memory.limit_in_bytes": limit_bytes, "memory.swappiness": 0,
        "memory.max": limit_bytes, "memory.swap.max": 0})


def write_limit(device: str, bytes_per_second: int, operations_per_second: int
                ) -> contextlib.AbstractContextManager[list[str]]:
    """`device` is a whole disk's MAJOR:MINOR. Cgroup v1 does not limit the kernel's writeback."""
    return limited("blkio", "io", {
        "blkio.throttle.write_bps_device": f"{device} {bytes_per_second}",
        "blkio.throttle.write_iops_device": f"{device} {operations_per_second}",
        "io.max": f"{device} wbps={bytes_per_second} wiops={operations_per_second}"})
