# SPDX-License-Identifier: Apache-2.0
"""tools/install-packages.sh, with stand-ins for apt and dpkg-query that install nothing."""
import pathlib
import shutil
import subprocess

import pytest

SCRIPT = pathlib.Path(__file__).resolve().parents[1] / "install-packages.sh"
pytestmark = pytest.mark.skipif(not shutil.which("dpkg"), reason="needs dpkg")

# The file `versions` has the exceptions. Every other package is offered, in version 1.85.
STAND_INS = {
    "id": "echo 0",
    "pkg-config": "exit 1",
    "dpkg-query": "sed 's/.*/installed &/' installed",
    "apt-cache": """[ -f lists ] || exit 0
        shift
        for name; do
            version=1.85
            while read -r other value; do [ $other != $name ] || version=$value; done <versions
            [ $version = absent ] || printf '%s:\\n  Candidate: %s\\n' $name $version
        done""",
    "apt-get": """echo "$*" >>calls
        case "$*" in
        *update) : >lists ;;
        *) echo "$*" | sed 's/.*recommends //' | tr ' ' '\\n' >>installed ;;
        esac""",
}


def install(folder, group, versions):
    """Returns all packages that are installed afterwards, and the messages."""
    for name, text in STAND_INS.items():
        (folder / name).write_text(f"#!/bin/sh\n{text}\n")
        (folder / name).chmod(0o755)
    (folder / "versions").write_text("".join(f"{name} {text}\n" for name, text in versions.items()))
    (folder / "installed").touch()
    done = subprocess.run(["sh", SCRIPT, group], cwd=folder, capture_output=True, text=True,
                          env={"PATH": f"{folder}:/usr/bin:/bin"}, check=True)
    return set((folder / "installed").read_text().split()), done.stderr


@pytest.mark.parametrize(("versions", "chosen"), [
    ({}, {"libllhttp-dev", "pkg-config"}),
    ({"libllhttp-dev": "absent"}, {"node-llhttp", "pkg-config"}),
    ({"pkg-config": "(none)"}, {"libllhttp-dev", "pkgconf"}),
])
def test_it_installs_the_first_choice_that_is_offered(tmp_path, versions, chosen):
    installed, _ = install(tmp_path, "build", versions)
    assert installed & {"libllhttp-dev", "node-llhttp", "pkg-config", "pkgconf"} == chosen
    assert {"python3-venv", "libsimdjson-dev"} <= installed


def test_a_second_run_is_silent_although_an_optional_package_is_not_offered(tmp_path):
    installed, _ = install(tmp_path, "check", {"chromium": "(none)"})
    assert "clang-22" in installed and "chromium" not in installed
    (tmp_path / "calls").unlink()
    assert install(tmp_path, "check", {"chromium": "(none)"}) == (installed, "")
    assert not (tmp_path / "calls").exists()


def test_it_names_what_is_not_offered_and_installs_the_rest(tmp_path):
    installed, messages = install(tmp_path, "test", {"kcat": "absent"})
    assert "does not offer: kcat\n" in messages
    assert "curl" in installed and "kcat" not in installed
