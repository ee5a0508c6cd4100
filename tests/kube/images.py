# SPDX-License-Identifier: Apache-2.0
"""Writes the images of the tests. usage: -m kube.images FOLDER BUILD OLD_ESKER BUSYBOX KUBECTL

The image of 0.11.0 has that release's broker, and today's esk and libraries. `packaging` must be in
PYTHONPATH.
"""
import json
import shutil
import sys
import tempfile
from pathlib import Path

from installation import Installation
from oci_image import digest, make_image
from package_files import run, tar_of, write


def pack(root, name, out):
    layer = tar_of(root)
    with tempfile.TemporaryDirectory() as work:
        write(Path(work, "layer.tar"), layer)
        write(Path(work, "config.json"), json.dumps({
            "architecture": run("dpkg", "--print-architecture"), "os": "linux",
            "config": {"Env": ["PATH=/bin"], "Cmd": ["/bin/sleep", "86400"]},
            "rootfs": {"type": "layers", "diff_ids": [digest(layer)]}}))
        write(Path(work, "manifest.json"), json.dumps([{
            "Config": "config.json", "RepoTags": [f"localhost/{name}:1"],
            "Layers": ["layer.tar"]}]))
        write(out / f"{name}.tar", tar_of(Path(work)))


def main():
    out, build, old_esker, busybox, kubectl = map(Path, sys.argv[1:])
    with tempfile.TemporaryDirectory() as folder:
        work = Path(folder)
        installed = Installation(build, work)
        make_image(installed, work / "new", out)
        run("strip", "-o", installed.tree / "bin/esker", old_esker)
        installed.name, installed.version = "esker-0.11.0", "0.11.0"
        make_image(installed, work / "old", out)

        root = work / "tools"
        write(root / "bin/busybox", busybox.read_bytes(), 0o755)
        for name in "sh", "sleep", "touch":
            (root / "bin" / name).symlink_to("busybox")
        pack(root, "busybox", out)
        write(root / "bin/kubectl", kubectl.read_bytes(), 0o755)
        shutil.copytree(work / "new/root", root, dirs_exist_ok=True)  # It has the C library.
        for name in "libpthread.so.0", "libdl.so.2", "libresolv.so.2":
            shutil.copy(installed.locate(name), root / "lib" / installed.triplet)
        for name in "usr", "var":
            shutil.rmtree(root / name)
        pack(root, "kubectl", out)


if __name__ == "__main__":
    main()
