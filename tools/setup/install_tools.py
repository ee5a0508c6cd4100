# SPDX-License-Identifier: Apache-2.0
"""Installs the tools and the Python packages that some groups need: install_tools.py GROUP...

A tool of toolchain.toml that the PATH lacks goes below $ESKER_TOOLS, which all clones share. Its
programs appear in that folder's `bin` last, so an interrupted installation begins again. The
packages of pyproject.toml go into build/python. With ESKER_SKIP_PACKAGES=1, a missing tool is an
error.

This folder's scripts fetch Python 3.15, so they must run on Debian 12's Python 3.11.
"""
import dataclasses
import fcntl
import os
import pathlib
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import tomllib
import urllib.request
from collections.abc import Iterable

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
MACHINE = platform.machine()
RUSTUP = f"https://static.rust-lang.org/rustup/dist/{MACHINE}-unknown-linux-gnu/rustup-init"
AUTHORITIES = pathlib.Path("/etc/ssl/certs/ca-certificates.crt")
PIP = ["-m", "pip", "install", "--quiet", "--disable-pip-version-check"]


@dataclasses.dataclass
class Tool:
    name: str
    title: str
    version: str
    group: str
    probes: list[str]
    packages: list[str]
    programs: list[str]

    def __str__(self) -> str:
        return f"{self.title} {self.version}"


def numbers(version: str) -> list[int]:
    return [int(part) for part in version.split(".")]


def obstacle(tool: Tool) -> str | None:
    """Says why the PATH's tool is not good enough."""
    for probe in tool.probes:
        shown = subprocess.run(probe, shell=True, capture_output=True, text=True, check=False)
        found = re.search(r"\d+(\.\d+)+", shown.stdout)
        if shown.returncode != 0 or not found:
            return "the PATH lacks it"
        if numbers(found[0]) < numbers(tool.version):
            return f"the PATH has {found[0]}"
    return None


def run(*command: str | pathlib.Path, **environment: str) -> None:
    subprocess.run(command, check=True, env=os.environ | environment, stdout=subprocess.DEVNULL)


def pins(groups: Iterable[str]) -> list[str]:
    table = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["dependency-groups"]
    return [pin for group in groups for pin in table.get(group, [])]


def install_from_conda_forge(tool: Tool, folder: pathlib.Path, scratch: pathlib.Path) -> None:
    python = scratch / "python/bin/python3"
    if not python.exists():
        run(sys.executable, "-m", "venv", scratch / "python")
        run(python, *PIP, *pins(["download"]))
    subdir = "linux-64" if MACHINE == "x86_64" else f"linux-{MACHINE}"
    run(python, "-B", HERE / "conda_forge.py", folder, scratch,
        *(f"{package.format(platform=subdir)}={tool.version}" for package in tool.packages))
    # conda-forge's OpenSSL has its own authorities, which lack those of a company's proxy.
    if (own := folder / "ssl/cert.pem").exists() and AUTHORITIES.exists():
        own.unlink()
        own.symlink_to(AUTHORITIES)


def install_from_rustup(tool: Tool, folder: pathlib.Path, scratch: pathlib.Path) -> None:
    urllib.request.urlretrieve(RUSTUP, installer := scratch / "rustup-init")
    installer.chmod(0o755)
    run(installer, "-y", "--quiet", "--no-modify-path", "--default-toolchain", "none",
        RUSTUP_HOME=str(folder), CARGO_HOME=str(folder), RUSTUP_INIT_SKIP_PATH_CHECK="yes")
    run(folder / "bin/rustup", "--quiet", "toolchain", "install", tool.version, "--no-self-update",
        "--profile=minimal", "--component=clippy,rustfmt", RUSTUP_HOME=str(folder))


def adapt_gcc(folder: pathlib.Path) -> None:
    """Makes conda-forge's compiler build for the system's libraries.

    Its file `specs` would give every program an RPATH to conda-forge's libraries. Only a program
    with a sanitizer needs one, to a folder that has nothing but the sanitizers."""
    (sanitizers := folder / "sanitizers").mkdir()
    for library in folder.glob("lib/lib*san.so.*"):
        (sanitizers / library.name).symlink_to(library)
    [compiler] = folder.glob("lib/gcc/*/*/")
    (compiler / "specs").unlink(missing_ok=True)
    path = re.sub(r"(\W)", r"\\\1", str(sanitizers))
    (folder / "sanitizers.specs").write_text(f"*link:\n+ %{{fsanitize=*:-rpath {path}}}\n\n")


def command_of(tool: Tool, folder: pathlib.Path, program: str) -> list[str]:
    if tool.name == "gcc":
        libraries = f"/usr/lib/{MACHINE}-linux-gnu"
        return [f"{folder}/bin/{MACHINE}-conda-linux-gnu-{program}", "--sysroot=/",
                f"-specs={folder}/sanitizers.specs", f"-B{libraries}", f"-L{libraries}",
                "-idirafter", f"/usr/include/{MACHINE}-linux-gnu"]
    if tool.name == "rust":
        return ["env", f"RUSTUP_HOME={folder}", f"{folder}/bin/{program}"]
    return [f"{folder}/bin/{program}"]


def install(tool: Tool, tools: pathlib.Path, scratch: pathlib.Path) -> None:
    folder = tools / f"{tool.name}-{tool.version}"
    shutil.rmtree(folder, ignore_errors=True)
    (install_from_conda_forge if tool.packages else install_from_rustup)(tool, folder, scratch)
    if tool.name == "gcc":
        adapt_gcc(folder)
    (tools / "bin").mkdir(exist_ok=True)
    for program in reversed(tool.programs):  # The probes run the first ones.
        script = scratch / program
        script.write_text(f'#!/bin/sh\nexec {shlex.join(command_of(tool, folder, program))} "$@"\n')
        script.chmod(0o755)
        script.replace(tools / "bin" / program)


def provide_tools(wanted: list[Tool], tools: pathlib.Path) -> None:
    if not (missing := [tool for tool in wanted if obstacle(tool)]):
        return
    if os.environ.get("ESKER_SKIP_PACKAGES") == "1":
        sys.exit("\n".join([*(f"Esker needs {tool}, but {obstacle(tool)}." for tool in missing),
                            "Install what is missing, or unset ESKER_SKIP_PACKAGES."]))
    tools.mkdir(parents=True, exist_ok=True)
    with (tools / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        for left in tools.glob("download-*"):  # from a run that was killed
            shutil.rmtree(left)
        with tempfile.TemporaryDirectory(dir=tools, prefix="download-") as scratch:
            for tool in missing:
                if reason := obstacle(tool):  # Another clone may have installed it by now.
                    source = "conda-forge" if tool.packages else "rustup"
                    print(f"installing {tool} from {source} in {tools}, because {reason}",
                          file=sys.stderr)
                    try:
                        install(tool, tools, pathlib.Path(scratch))
                    except (subprocess.CalledProcessError, OSError) as error:
                        cause = error if isinstance(error, OSError) else f"exit {error.returncode}"
                        sys.exit(f"{tool} could not be installed from {source} ({cause}). Check "
                                 "the network and the free space, or put that release on the PATH.")


def provide_environment(python: Tool, groups: list[str]) -> None:
    """The environment lists what it has, beginning with its own place and its Python."""
    folder = ROOT / "build/python"
    origin = f"{folder} has {python}"
    listing = folder / "installed.txt"
    folder.parent.mkdir(exist_ok=True)
    with (ROOT / "build/python.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        is_usable = listing.exists() and (folder / "bin/python3").exists()
        has = listing.read_text().splitlines() if is_usable else []
        if has[:1] != [origin]:
            shutil.rmtree(folder, ignore_errors=True)
            run(python.programs[0], "-m", "venv", folder)
            listing.write_text(f"{origin}\n")
            has = [origin]
        if missing := [pin for pin in pins(groups) if pin not in has]:
            print(f"installing Python packages in build/python: {' '.join(missing)}",
                  file=sys.stderr)
            try:
                run(folder / "bin/python3", *PIP, *missing)
            except subprocess.CalledProcessError:
                sys.exit("The Python packages could not be installed. Check the network and the "
                         "free space.")
            replaced = tuple(pin.partition("==")[0] + "==" for pin in missing)
            kept = [line for line in has if not line.startswith(replaced)]
            listing.write_text("".join(f"{line}\n" for line in [*kept, *missing]))


def main(groups: list[str]) -> None:
    table = tomllib.loads((HERE / "toolchain.toml").read_text("utf-8"))
    tools = {name: Tool(name, **row) for name, row in table.items()}
    wanted = [tool for tool in tools.values() if tool.group in groups or tool.name == "python"]
    provide_tools(wanted, pathlib.Path(os.environ["ESKER_TOOLS"]))
    provide_environment(tools["python"], groups)


if __name__ == "__main__":
    try:
        main(sys.argv[1:])
    except KeyboardInterrupt:
        sys.exit(130)
