# SPDX-License-Identifier: Apache-2.0
"""tools/setup/install_tools.py, with stand-ins for the tools and for their download."""
import os
import pathlib
import re
import subprocess
import sys
import tomllib

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools/setup"))
import install_tools

CMAKE = install_tools.Tool("cmake", "CMake", "4.4", "build", ["cmake --version"], ["cmake"],
                           ["cmake", "ctest"])


def write_program(path, output):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\necho {output}\n")
    path.chmod(0o755)


@pytest.fixture
def tools(tmp_path, monkeypatch):
    folder = tmp_path / "my cache"
    monkeypatch.setenv("PATH", f"{folder}/bin:{tmp_path}")
    monkeypatch.delenv("ESKER_SKIP_PACKAGES", raising=False)
    monkeypatch.setattr(install_tools, "install_from_conda_forge", lambda _, folder, __: [
        write_program(folder / "bin" / name, "version 4.4.4") for name in CMAKE.programs])
    return folder


@pytest.mark.parametrize("version", ["4.4.0", "4.10.1", "5.0"])
def test_a_tool_that_is_new_enough_is_used(tools, tmp_path, capsys, version):
    write_program(tmp_path / "cmake", f"cmake version {version}")
    install_tools.provide_tools([CMAKE], tools)
    assert not tools.exists() and capsys.readouterr().err == ""


def test_an_old_tool_is_replaced_once(tools, tmp_path, capsys):
    write_program(tmp_path / "cmake", "cmake version 3.25.1")
    for _ in range(2):
        install_tools.provide_tools([CMAKE], tools)
    assert capsys.readouterr().err == (
        f"installing CMake 4.4 from conda-forge in {tools}, because the PATH has 3.25.1\n")
    assert subprocess.check_output(["ctest"], text=True) == "version 4.4.4\n"


def test_a_failed_download_names_the_tool_and_is_repeated(tools, monkeypatch):
    def fail(_, folder, __):
        write_program(folder / "bin/cmake", "version 4.4.4")
        raise OSError("no space left")

    with monkeypatch.context() as patch:
        patch.setattr(install_tools, "install_from_conda_forge", fail)
        with pytest.raises(SystemExit, match=r"CMake 4.4 could not be installed .*no space left"):
            install_tools.provide_tools([CMAKE], tools)
    assert install_tools.obstacle(CMAKE) == "the PATH lacks it"
    install_tools.provide_tools([CMAKE], tools)
    assert install_tools.obstacle(CMAKE) is None


def test_without_installations_the_message_names_the_release(tools, tmp_path, monkeypatch):
    write_program(tmp_path / "cmake", "cmake version 3.25.1")
    monkeypatch.setenv("ESKER_SKIP_PACKAGES", "1")
    with pytest.raises(SystemExit, match=r"Esker needs CMake 4.4, but the PATH has 3.25.1"):
        install_tools.provide_tools([CMAKE], tools)
    assert not tools.exists()


def test_the_build_files_require_the_releases_of_the_table():
    table = tomllib.loads((ROOT / "tools/setup/toolchain.toml").read_text())
    for tool, file, text in [("gcc", "cmake/compilers.cmake", "VERSION_GREATER_EQUAL {})"),
                             ("cmake", "CMakeLists.txt", "cmake_minimum_required(VERSION {})"),
                             ("python", "cmake/esker.cmake", "Python3 {} REQUIRED"),
                             ("python", ".python-version", "{}\n"),
                             ("rust", "src/consensus/raft/Cargo.toml", 'rust-version = "{}"'),
                             ("rust", "clients/rust/Cargo.toml", 'rust-version = "{}"')]:
        assert text.format(table[tool]["version"]) in (ROOT / file).read_text(), file


def test_every_python_package_has_an_exact_pin():
    groups = tomllib.loads((ROOT / "pyproject.toml").read_text())["dependency-groups"]
    assert [pin for pin in install_tools.pins(groups)
            if not re.fullmatch(r"[a-z-]+==[\d.]+", pin)] == []


def test_cmake_refuses_an_older_compiler(tmp_path):
    old = "/usr/bin/gcc"
    if not os.path.exists(old) or int(subprocess.check_output([old, "-dumpversion"])) >= 16:
        pytest.skip("the system has no older GCC")
    done = subprocess.run(["cmake", "-G", "Ninja", "-S", ROOT, "-B", tmp_path], text=True,
                          env=os.environ | {"CC": old}, capture_output=True, check=False)
    assert done.returncode == 1 and "Esker needs GCC 16 or clang 22" in done.stderr
