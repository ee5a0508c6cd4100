# SPDX-License-Identifier: Apache-2.0
"""The paths that ./do uses do not depend on how it was started."""
import os
import pathlib
import pwd
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]


def test_a_link_to_the_clone_keeps_its_build(tmp_path):
    clone = tmp_path.resolve() / "clone"
    build = clone / "build/release"
    build.mkdir(parents=True)
    (clone / "tools").mkdir()
    shutil.copy(ROOT / "tools/compile.sh", clone / "tools")
    (build / "CMakeCache.txt").touch()
    (build / "build.ninja").touch()
    (build / "python.txt").write_text(f"{clone}/build/python/bin/python3\n")
    (tmp_path / "link").symlink_to(clone)
    subprocess.run(["sh", tmp_path / "link/tools/compile.sh", "release"], check=True,
                   env=os.environ | {"ESKER_WERROR": "0"})
    assert (build / "python.txt").exists()


def test_the_folder_of_the_tools_is_absolute_even_without_home(tmp_path):
    def folder(**variables):
        script = 'root=$1; . "$root/tools/setup/path.sh"; printf %s "$ESKER_TOOLS"'
        return subprocess.check_output(["sh", "-euc", script, "sh", ROOT], cwd=tmp_path, text=True,
                                       env={"PATH": os.environ["PATH"], **variables})

    assert folder() == f"{pwd.getpwuid(os.getuid()).pw_dir}/.cache/esker/tools"
    assert folder(ESKER_TOOLS="my tools") == f"{tmp_path.resolve()}/my tools"
