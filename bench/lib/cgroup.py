# SPDX-License-Identifier: Apache-2.0
"""A cgroup that limits the memory of a process, including its page cache. It needs root."""
import contextlib
import pathlib
import secrets
from collections.abc import Iterator

CGROUPS = pathlib.Path("/sys/fs/cgroup")


def place(own_groups: str, root: pathlib.Path = CGROUPS) -> tuple[pathlib.Path, str, str]:
    """Takes the text of /proc/self/cgroup. Returns the parent for a new group, and the names of the
    files that limit memory and swap. The parent is as near to this process's group as possible, so
    that the limits above it still apply."""
    paths = {name: path.lstrip("/") for _, names, path in
             (line.split(":", 2) for line in own_groups.splitlines()) for name in names.split(",")}
    if "memory" in paths:  # cgroup v1. A container may see its own group as the root.
        own = root / "memory" / paths["memory"]
        parent = own if own.is_dir() else root / "memory"
        return parent, "memory.limit_in_bytes", "memory.swappiness"
    # In cgroup v2, only the root and groups without processes can have children with limits.
    own = root / paths[""]
    for group in own, *own.parents:
        controllers = group / "cgroup.subtree_control"
        if controllers.exists() and "memory" in controllers.read_text(encoding="ascii").split():
            return group, "memory.max", "memory.swap.max"
    raise OSError("no cgroup has the memory controller in its cgroup.subtree_control")


@contextlib.contextmanager
def memory_limit(limit_bytes: int) -> Iterator[list[str]]:
    """Yields the words to put before a command, so that it starts in the group. The command must
    have ended before the block ends."""
    with contextlib.ExitStack() as stack:
        try:
            parent, memory, swap = place(pathlib.Path("/proc/self/cgroup").read_text("utf-8"))
            group = parent / f"esker-bench-memory-{secrets.token_hex(4)}"
            group.mkdir()
            stack.callback(group.rmdir)
            (group / memory).write_text(str(limit_bytes), encoding="ascii")
            if (group / swap).exists():
                (group / swap).write_text("0", encoding="ascii")
        except OSError as problem:
            raise SystemExit(f"The memory could not be limited, which needs root: {problem}") \
                from problem
        yield ["sh", "-c", 'echo $$ >"$0" && exec "$@"', str(group / "cgroup.procs")]
