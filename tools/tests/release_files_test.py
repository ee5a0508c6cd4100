# SPDX-License-Identifier: Apache-2.0
"""What a tag publishes, as far as it can be checked without a build."""
import importlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import types

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
VERSION = (ROOT / "VERSION").read_text().strip()


@pytest.fixture
def packaging(monkeypatch):
    monkeypatch.syspath_prepend(ROOT / "packaging")
    return importlib.import_module


@pytest.fixture
def prefix(packaging, monkeypatch, tmp_path):
    """An image's /usr with the notices of two packages, of which one was rebuilt."""
    records = {"libone1": "1:2.3-rc1-4+b1 amd64 one 1:2.3-rc1-4", "two": "7 all two 7"}
    monkeypatch.setattr(packaging("sbom"), "query", lambda _, *words: records[words[-1]])
    monkeypatch.setattr(packaging("notices"), "run", lambda *words: words[-1])
    for name in records:
        packaging("package_files").write(tmp_path / f"usr/share/doc/{name}/copyright", "LGPL")
        packaging("notices").add_notices(tmp_path / "image/usr", {name}, tmp_path)
    return tmp_path / "image/usr"


def stand_in(folder, name, script):
    """Returns an environment in which the script takes the program's place."""
    (folder / name).write_text(f"#!/bin/sh\n{script}\n")
    (folder / name).chmod(0o755)
    return os.environ | {"PATH": f"{folder}:{os.environ['PATH']}"}


def passes_step(title, folder, environment):
    step = (ROOT / ".github/workflows/release.yml").read_text().split(f"- name: {title}")[1]
    script = re.search(r"run: \|\n((?: {10}.*\n)+)", step)[1]
    return subprocess.run(["bash", "-ec", script], cwd=folder, env=environment,
                          check=False).returncode == 0


on_debian = pytest.mark.skipif(not shutil.which("dpkg"), reason="needs dpkg")


@on_debian
def test_the_sbom_names_the_system_and_the_source_packages(prefix):
    parts = json.loads((prefix / "share/doc/esker/sbom.cdx.json").read_text())["components"]
    system, one, two = parts
    assert system["type"] == "operating-system"
    assert f"distro={system['name']}-{system['version']}&" in one["purl"]
    assert [{row["name"].removeprefix("aquasecurity:trivy:Src"): row["value"]
             for row in part["properties"]} for part in (one, two)] == [
        {"Name": "one", "Epoch": "1", "Version": "2.3-rc1", "Release": "4"},
        {"Name": "two", "Version": "7"}]


@on_debian
def test_the_archive_that_the_packages_name_has_their_exact_sources(packaging, prefix, tmp_path):
    out = tmp_path / "packages"
    installed = types.SimpleNamespace(name=f"esker-{VERSION}-linux-amd64", version=VERSION,
                                      architecture="amd64")
    layer = packaging("package_files").tar_of(prefix.parent)
    packaging("oci_image").pack_image(installed, layer, "kafka", tmp_path, out)
    subprocess.run([sys.executable, "-B", ROOT / "packaging/sources.py", out], check=True,
                   env=stand_in(tmp_path, "apt-get", 'touch "$4"'))
    (archive,) = out.glob("*sources.tar")
    listed = subprocess.check_output(["tar", "-tf", archive], text=True).split()
    assert {name.partition("/")[2] for name in listed} == {"", "one=1:2.3-rc1-4", "two=7"}
    assert archive.name in (out / "SHA256SUMS").read_text()
    assert archive.name in (prefix / "share/doc/esker/third-party/SOURCES").read_text()


def test_an_image_trusts_only_the_selected_authorities_of_the_distribution(packaging, tmp_path):
    write, trusted = packaging("package_files").write, packaging("oci_image").trusted_authorities
    for name in "mozilla/kept", "mozilla/distrusted", "mozilla/unlisted", "company/own":
        write(tmp_path / f"usr/share/ca-certificates/{name}.crt", name)
    choice = tmp_path / "etc/ca-certificates.conf"
    write(choice, "mozilla/kept.crt\n!mozilla/distrusted.crt\nmozilla/gone.crt\ncompany/own.crt\n")
    assert trusted(tmp_path) == b"mozilla/kept\n"
    write(choice, "!mozilla/kept.crt\n")
    with pytest.raises(SystemExit, match="selects no authority"):
        trusted(tmp_path)


@pytest.mark.parametrize("ending, passes", [("", True), (" (unreleased)", False), ("1", False)])
def test_a_tag_needs_a_finished_changelog(tmp_path, ending, passes):
    for name in "VERSION", "packaging", "clients":
        (tmp_path / name).symlink_to(ROOT / name)
    (tmp_path / "CHANGELOG.md").write_text(f"# Changelog\n\n## {VERSION}{ending}\n")
    environment = os.environ | {"GITHUB_REF_NAME": f"v{VERSION}"}
    assert passes_step("Compare the tag", tmp_path, environment) == passes


@pytest.mark.parametrize("version, moved", [
    ("0.10.0", ["image:latest image:0.10.0", "image:latest-kafka image:0.10.0-kafka"]),
    ("0.9.1", [])])
def test_only_the_highest_release_becomes_latest(tmp_path, version, moved):
    (tmp_path / "moved").touch()
    stand_in(tmp_path, "git", r"printf '1\trefs/tags/v%s\n' 0.10.0 0.10.0-rc1 0.9.0 0.9.1")
    environment = stand_in(tmp_path, "docker", 'echo "$5 $6" >>moved')
    environment |= {"IMAGE": "image", "VERSION": version, "GITHUB_OUTPUT": "output"}
    assert passes_step("Move latest", tmp_path, environment)
    assert (tmp_path / "moved").read_text().splitlines() == moved
    assert (tmp_path / "output").read_text() == f"is_latest={json.dumps(bool(moved))}\n"
