# SPDX-License-Identifier: Apache-2.0
"""The paths and the file operations that all packages share."""
import io
import subprocess
import sys
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
PROGRAMS = ["bin/esker", "bin/esk"]
LIBRARY = "lib/libesker.so"
DOCUMENTS = "share/doc/esker"
DATA = "var/lib/esker"
IMAGE_USER = 10001  # beyond the ids that a host gives to its services and first people


def run(*command: str | Path, cwd: Path | None = None) -> str:
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True, check=False)
    if done.returncode:
        sys.exit(f"{' '.join(map(str, command))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout.strip()


def write(path: Path, content: str | bytes, mode: int = 0o644) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content.encode() if isinstance(content, str) else content)
    path.chmod(mode)


def tar_of(folder: Path, owners: dict[str, tuple[int, int]] | None = None) -> bytes:
    """Archives the folder's contents. Root owns all paths that `owners` lacks."""
    def set_owner(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid, entry.gid = (owners or {}).get(entry.name, (0, 0))
        entry.uname = entry.gname = ""
        entry.mtime = int(entry.mtime)
        return entry

    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w") as archive:
        for path in sorted(folder.iterdir()):
            archive.add(path, path.name, filter=set_owner)
    return out.getvalue()
