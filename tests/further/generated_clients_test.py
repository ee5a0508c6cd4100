# SPDX-License-Identifier: Apache-2.0
"""openapi-generator's Go, Java and Rust clients compile, and run a job through a queue. They are
generated with the options that the manual gives."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile

import pytest

from harness.broker import ROOT
from harness.registries import installed, required

HERE = pathlib.Path(__file__).with_name("openapi")
MAVEN = ["mvn", "-q", "-B", "-DoutputDirectory=."]
QUICK_JAVA = "-XX:TieredStopAtLevel=1"


def run(folder, program, *arguments, **variables):
    done = subprocess.run([required(program), *map(str, arguments)], cwd=folder, text=True,
                          env=os.environ | variables, capture_output=True, check=False)
    assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]
    return done.stdout


def generate(broker, language, folder):
    tool = installed("openapi-generator", [
        *MAVEN, "dependency:copy", "-Dartifact=org.openapitools:openapi-generator-cli:7.27.0"])
    manual = (ROOT / "docs/reference/http-api.md").read_text(encoding="utf-8")
    options = re.search(f"openapi-generator-cli (generate .* -g {language}.*)", manual)[1].split()
    folder.mkdir(exist_ok=True)
    (folder / "openapi.json").write_bytes(broker.client().get("/openapi.json").body)
    run(folder, "java", QUICK_JAVA, "-jar", *tool.glob("*.jar"), *options, "-p",
        "packageName=esker,withGoMod=false",
        "--global-property=apiDocs=false,modelDocs=false,apiTests=false,modelTests=false")


def run_go(broker, folder):
    shutil.copytree(HERE / "go", folder, dirs_exist_ok=True)
    generate(broker, "go", folder / "esker")
    run(folder, "go", "mod", "tidy")
    run(folder, "go", "vet", "-tags=generated", ".")
    return run(folder, "go", "run", "-tags=generated", ".", broker.url)


def run_java(broker, folder):
    generate(broker, "java", folder)
    jars = installed("openapi-java", [*MAVEN, "dependency:copy-dependencies"], folder / "pom.xml")
    run(folder, "javac", "-J" + QUICK_JAVA, "-proc:none", "-encoding", "UTF-8", "-cp", f"{jars}/*",
        "-d", "classes", HERE / "Session.java", *folder.glob("src/main/**/*.java"))
    return run(folder, "java", QUICK_JAVA, "-cp", f"classes:{jars}/*", "Session", broker.url)


def run_rust(broker, folder):
    generate(broker, "rust", folder)
    (folder / "examples").mkdir()
    shutil.copy(HERE / "session.rs.in", folder / "examples/session.rs")
    with (folder / "Cargo.toml").open("a") as manifest:
        manifest.write('\n[dev-dependencies]\ntokio = { version = "1", features = ["macros"] }\n')
    return run(folder, "cargo", "run", "--quiet", "--no-default-features", "--example=session",
               "--", broker.url, CARGO_PROFILE_DEV_DEBUG="false", CARGO_INCREMENTAL="0",
               CARGO_RESOLVER_INCOMPATIBLE_RUST_VERSIONS="fallback",
               CARGO_TARGET_DIR=f"{tempfile.gettempdir()}/esker-openapi-rust-{os.getuid()}")


@pytest.mark.parametrize("session", [run_go, run_java, run_rust])
def test_a_generated_client_runs_a_job_through_a_queue(broker, tmp_path, session):
    assert json.loads(session(broker, tmp_path)) == [
        {"total": 20}, {"one": "a", "many": ["b", None]}, 1, None]
