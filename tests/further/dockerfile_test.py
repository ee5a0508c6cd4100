# SPDX-License-Identifier: Apache-2.0
"""Runs the Dockerfile's steps in a chroot, and then compose.yaml's service in the result.

It compiles all of Esker, so it is skipped except in `./do check dockerfile`. A variable
with the name of an ARG overrides that argument. ESKER_IMAGE_DIR names a folder in which the first
stage is kept for the next run.
"""
import json
import os
import pathlib
import re
import shutil
import subprocess

import pytest
from as_a_user import attempt, run
from bare_system import System, minimal_system, need_root
from deployment_test import advertised, tool
from packages_test import try_the_doors

from harness.broker import ROOT

# Like Debian's slim images, the stand-in installs no documents except for licences.
SLIM = "path-exclude /usr/share/doc/*\npath-include /usr/share/doc/*/copyright\n"


def context_files():
    """Returns the files that .dockerignore lets through. The last matching line decides."""
    rules = [(line[0] == "!", re.compile(
        re.escape(line.lstrip("!")).replace(r"\*\*/", "(.+/)?").replace(r"\*", "[^/]*") + "(/|$)"))
        for line in reversed((ROOT / ".dockerignore").read_text().split())]
    names = run("find", ROOT, "!", "-type", "d", "-printf", "%P\n").splitlines()
    return [name for name in names
            if next((is_kept for is_kept, shape in rules if shape.match(name)), True)]


def make_base(image, root):
    if image == "scratch":
        shutil.rmtree(root, ignore_errors=True)
        root.mkdir()
    elif not root.exists():
        archive = minimal_system({"debian:12-slim": "bookworm"}[image])
        root.mkdir(parents=True)
        run("tar", "-C", root, "-xf", archive)
        (root / "etc/dpkg/dpkg.cfg.d/slim").write_text(SLIM)
        # The name server and the local certificate authorities belong to the network.
        shutil.copy("/etc/resolv.conf", root / "etc")
        if os.path.isdir(local := "/usr/local/share/ca-certificates"):
            shutil.copytree(local, f"{root}{local}")
    return System(root)


def build(folder):
    """Returns the last stage as a System, and the instructions that only describe it."""
    text = (ROOT / "Dockerfile").read_text().replace("\\\n", "")
    for line in re.findall(r"(?m)^[^#\n].*", text):
        print(line, flush=True)
        match line.split():
            case ["FROM", image, *alias]:
                stage = make_base(image, folder / (alias[1] if alias else "image"))
                directory, settings = "/", {}
            case ["WORKDIR", directory]:
                os.makedirs(f"{stage.root}{directory}", exist_ok=True)
            case ["ARG", argument]:
                name, default = argument.split("=")
                stage.environment.append(f"{name}={os.environ.get(name, default)}")
            case ["ENV", *variables]:
                stage.environment[:0] = variables  # The chroot command needs the usual PATH.
            case ["COPY", "--from=build", source, target]:
                run("cp", "-aT", f"{folder}/build{source}", f"{stage.root}{target}")
                shutil.rmtree(f"{folder}/build{source}")
            case ["COPY", ".", "."]:
                run("cp", "-a", "--parents", *context_files(), f"{stage.root}{directory}", cwd=ROOT)
            case ["COPY", source, target]:
                assert source in context_files()
                run("install", "-Dt", f"{stage.root}{directory}/{target}", ROOT / source)
            case ["RUN", *_]:
                subprocess.run(stage.command("env", "-C", directory, "HOME=/root", "sh", "-c",
                                             line[4:]), stdin=subprocess.DEVNULL, check=True)
            case ["USER" | "EXPOSE" | "VOLUME" | "ENTRYPOINT" as name, *words]:
                settings[name] = " ".join(words)
            case _:
                raise AssertionError(f"this test cannot run the instruction: {line}")
    return stage, settings


@pytest.mark.manual
@pytest.mark.skipif("ESKER_TEST_DOCKERFILE" not in os.environ, reason="run ./do check dockerfile")
def test_compose_builds_and_runs_a_broker_from_the_clone(data_root):
    need_root()
    (service,) = json.loads(tool("docker-compose", "--project-directory", ROOT, "config",
                                 "--format", "json"))["services"].values()
    assert service["build"] == {"context": str(ROOT), "dockerfile": "Dockerfile"}
    image, settings = build(pathlib.Path(os.environ.get("ESKER_IMAGE_DIR", data_root)))
    assert [volume["target"] for volume in service["volumes"]] == [settings["VOLUME"]]
    assert [f"{port['target']}/tcp" for port in service["ports"]] == settings["EXPOSE"].split()
    if (ROOT / ".git").is_dir():
        commit = run("git", "-C", ROOT, "rev-parse", "HEAD")[:12]
        assert commit in run(*image.command("esker", "--version"))

    command, user = json.loads(settings["ENTRYPOINT"]) + service["command"], settings["USER"]
    with image.serving(*command, user=user):
        assert try_the_doors(image, "esk", host="127.0.0.2") == ("localhost", 9092)
        assert advertised("127.0.0.2:19092") == {"esker:19092"}
        assert attempt(*image.command(*service["healthcheck"]["test"][1:])).returncode == 0
    with image.serving(*command, user=user):
        assert run(*image.command("esk", "consume", "orders", user=user)) == "kept\n"
