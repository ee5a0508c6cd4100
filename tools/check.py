# SPDX-License-Identifier: Apache-2.0
"""Runs `./do check`. Without arguments, it runs the parts test, lint, promises and asan-quick, and
one share of the other parts. Each commit selects the share after that of its parent."""
import argparse
import json
import pathlib
import re
import subprocess
import sys
import time

from skipped_cases import report, skipped_cases

ROOT = pathlib.Path(__file__).resolve().parents[1]
CASES = ROOT / "build" / "cases.log"  # The outcomes of the cases in all parts.
ALWAYS = ["test", "lint", "promises", "asan-quick"]
SHARES = ["slow-1", "asan-1", "slow-2", "tsan-1", "slow-3", "fuzz", "slow-4", "asan-2", "slow-5",
          "tsan-2", "slow-6", "hooks", "upgrades"]
# Each of these parts needs another build, so only --full or its name runs it.
RARE = ["arm64", "containers"]
PARTS = ALWAYS + sorted(SHARES) + RARE
# The thread sanitizer runs the tests whose names begin like this. The tests of the tool and of
# pages are left to the address sanitizer.
THREADED = ("runtime", "server", "broker", "scenario")
UNTHREADED = tuple(f"scenario.{name}" for name in (
    "faults", "esk_", "atlas_routes", "readme", "programs", "processor"))

Tests = dict[str, set[str]]  # Each test's labels, with the longest tests first.


def list_tests(build: pathlib.Path) -> Tests:
    shown = subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=build)
    found = {test["name"]: {each["name"]: each["value"] for each in test["properties"]}
             for test in json.loads(shown)["tests"]}
    return {name: set(found[name].get("LABELS", []))
            for name in sorted(found, key=lambda name: (-found[name].get("COST", 0), name))}


def parts_of(kind: str) -> list[str]:
    return [part for part in PARTS if kind in (part, part.partition("-")[0])]


def belongs_to(kind: str, name: str, labels: set[str]) -> bool:
    if kind == "hooks":
        return "hooks" in labels
    if kind in ("asan", "asan-quick"):
        is_quick = not labels & {"slow", "hooks"}
        return bool(labels & {"unit", "scenario"}) and is_quick == (kind == "asan-quick")
    if kind == "arm64":
        return bool(labels & {"unit", "emulated"})
    if kind == "tsan":
        return name.startswith(THREADED) and not name.startswith(UNTHREADED)
    if not labels & {"slow", "further"}:
        return kind == "test"
    if labels & {"promise", "always"} or name.startswith("scenario.stored_"):
        return kind == "promises"
    return kind == ("upgrades" if name.endswith("_release.slow") else "slow")


def kind_of(part: str) -> str:
    return re.sub(r"-\d+$", "", part)


def select(part: str, tests: Tests) -> list[str]:
    """Deals the tests of one kind to its parts in turn, and returns those of this part."""
    kind = kind_of(part)
    siblings = [each for each in PARTS if kind_of(each) == kind]
    names = [name for name, labels in tests.items() if belongs_to(kind, name, labels)]
    return names[siblings.index(part)::len(siblings)]


def share_of_the_commit() -> int:
    shown = subprocess.run(["git", "-C", ROOT, "rev-list", "--count", "HEAD"], capture_output=True,
                           check=False)
    return int(shown.stdout or 0) % len(SHARES) + 1


class Steps:
    """Runs commands, and remembers their times and failures."""

    def __init__(self) -> None:
        self.times: list[str] = []
        self.failures: list[str] = []

    def run(self, name: str, *command: str) -> bool:
        print(f"== {name}", flush=True)
        began = time.monotonic()
        has_passed = subprocess.run(command, cwd=ROOT, check=False).returncode == 0
        self.times.append(f"{time.monotonic() - began:7.0f} s  {name}")
        if not has_passed:
            self.failures.append(name)
        for log in (ROOT / "build").glob("*/cases.log"):
            with CASES.open("a") as file:
                file.write(log.read_text())
            log.unlink()
        return has_passed


def preset_of(part: str) -> str:
    kind = part.partition("-")[0]
    if kind == "hooks":
        return "debug"
    return kind if kind in ("asan", "tsan", "fuzz", "arm64") else "release"


def run_tests(steps: Steps, preset: str, parts: list[str], *environment: str) -> None:
    tests = list_tests(ROOT / "build" / preset)
    names = "|".join(re.escape(name) for part in parts for name in select(part, tests))
    steps.run(" ".join(parts), "env", *environment, "sh", "tools/run_tests.sh", preset, "-R",
              f"^({names})$")


def run_parts(steps: Steps, preset: str, parts: list[str]) -> None:
    """Runs the parts that use one build."""
    targets = {"fuzz": ["fuzzers", "esker", "esk"], "debug": ["pytests"]}.get(preset, [])
    if not steps.run(f"build {preset}", "sh", "tools/compile.sh", preset, *targets):
        return
    commands = {"test": ["sh", "do", "test"], "lint": [sys.executable, "-B", "tools/lint.py"],
                "fuzz": ["sh", "tools/fuzz_briefly.sh"],
                "containers": ["env", "ESKER_TEST_CONTAINERS=1", f"ESKER_CASES={CASES}",
                               "/usr/bin/python3", "-B", "tools/run_pytest.py", "-qsrs",
                               "tests/further/kafka_image_test.py",
                               "tests/further/testcontainers_test.py",
                               "tests/further/container_engine_test.py"]}
    if "containers" in parts:
        steps.run("packages for containers", "sh", "tools/install-packages.sh", "containers")
    for part in parts:
        if part in commands:
            steps.run(part, *commands[part])
        elif part == "asan-quick":
            run_tests(steps, preset, [part], "ESKER_TEST_TMPFS=1", "ESKER_TESTS_PER_CORE=3")
    if others := [part for part in parts if part not in [*commands, "asan-quick"]]:
        run_tests(steps, preset, others)


def chosen_parts() -> list[str]:
    parser = argparse.ArgumentParser(prog="./do check", description=__doc__)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--full", action="store_true", help="run all parts")
    choice.add_argument("--share", type=int, choices=range(1, len(SHARES) + 1),
                        help="run this share instead of the commit's")
    choice.add_argument("parts", nargs="*", default=[], metavar="PART",
                        help=f"{', '.join(PARTS)}; slow, asan and tsan mean all their parts")
    arguments = parser.parse_args()
    for name in arguments.parts:
        if not parts_of(name):
            parser.error(f"there is no part {name!r}; choose from {', '.join(PARTS)}")
    if arguments.full:
        return PARTS
    if arguments.parts:
        return [part for part in PARTS if any(part in parts_of(name) for name in arguments.parts)]
    return [*ALWAYS, SHARES[(arguments.share or share_of_the_commit()) - 1]]


def main() -> int:
    parts = chosen_parts()
    repeat = f"To repeat this choice: ./do check {' '.join(parts)}"
    print(repeat)
    began, steps = time.monotonic(), Steps()
    for log in CASES, *(ROOT / "build").glob("*/cases.log"):
        log.unlink(missing_ok=True)
    if steps.run("packages", "sh", "tools/install-packages.sh", "build", "test", "check"):
        for preset in dict.fromkeys(map(preset_of, parts)):
            run_parts(steps, preset, [part for part in parts if preset_of(part) == preset])
    print("", *steps.times, f"{time.monotonic() - began:7.0f} s  in all", repeat, sep="\n")
    skipped = skipped_cases(CASES)
    report(skipped)
    if skipped and parts == PARTS:
        steps.failures.append("the skipped cases above ran in no part")
    for name in steps.failures:
        print(f"FAILED at the step: {name}")
    return 1 if steps.failures else 0


if __name__ == "__main__":
    sys.exit(main())
