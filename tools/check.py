# SPDX-License-Identifier: Apache-2.0
"""Runs the parts that CI runs, or the named parts. A full check runs all parts, and resumes where
it stopped until all have passed. It begins each part that is named after --full again."""
import argparse
import concurrent.futures
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import time

from check_parts import FULL, USUAL, describe_tests, list_tests, preset_of, select
from check_progress import Progress, Result
from skipped_cases import report, skipped_cases, without_allowed

ROOT = pathlib.Path(__file__).resolve().parents[1]
PYTEST = [sys.executable, "-B", "tools/run_pytest.py", "-qrs", "-p", "no:cacheprovider"]
TARGETS = {"fuzz": ["fuzzers", "esker", "esk"], "debug": ["pytests"]}  # Otherwise all are built.
ENVIRONMENTS = {"scenarios": {"ESKER_TEST_TMPFS": "1", "ESKER_TESTS_PER_CORE": "5"},
                "asan": {"ESKER_TEST_TMPFS": "1", "ESKER_TESTS_PER_CORE": "3"},
                # Some tests fill a disk within one deadline, and this build is by far the slowest.
                "tsan": {"ESKER_TEST_TIMEOUT": "180"}}
TEST_RESULT = re.compile(r" *\d+/\d+ Test +#\d+: (?P<name>\S+) \.*[ *]*(?P<result>\w+)")
# From 2,000 seeds on, the simulation requires rare states, which new seeds may miss by chance.
NEW_SIMULATION_SEEDS_MAX = 1999


def passes(*command: str) -> bool:
    return subprocess.run(command, cwd=ROOT, check=False).returncode == 0


def passes_or_keeps_output(*command: str) -> bool:
    """For the simulations with new seeds, which neither CTest nor pytest runs."""
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", check=False)
    print(done.stdout, end="", flush=True)
    if done.returncode != 0:
        kept = ROOT / "build/failures" / f"{time.strftime('%Y%m%d-%H%M%S')}-new-seeds.log"
        kept.parent.mkdir(exist_ok=True)
        kept.write_text(f"{' '.join(command)}\n{done.stdout}")
    return done.returncode == 0


def commit() -> str:
    if shutil.which("git") is None:
        return "no commit"
    shown = subprocess.run(["git", "describe", "--always", "--dirty", "--exclude=*"], cwd=ROOT,
                           capture_output=True, text=True, check=False)
    return shown.stdout.strip() or "no commit"


def commands_with_new_seeds(first: int) -> list[list[str]]:
    simulations = [test["command"] for test in describe_tests(ROOT / "build" / "release")
                   if re.fullmatch(r"sim\.\w+\.slow", test["name"])]
    return [
        *([*command, str(min(int(count), NEW_SIMULATION_SEEDS_MAX)), "--first", str(first)]
          for *command, count in simulations if command[-1] == "--seeds"),
        ["env", f"ESKER_MODEL_SEEDS={first}-{first + 59}", *PYTEST, "-k", "agrees_with_the_model",
         "tests/scenario/log_model_test.py"],
        ["env", f"ESKER_MODEL_SEEDS={first}-{first + 19}", *PYTEST,
         "tests/scenario/copies_model_test.py", "tests/scenario/queue_model_test.py"],
        ["env", f"ESKER_OVERLOAD_SEEDS={first}-{first + 3}", f"ESKER_CRASH_SEED={first}",
         f"ESKER_POWER_SEED={first}", f"ESKER_RANDOM_SEED={first}", *PYTEST,
         "tests/further/overload_test.py", "tests/crash/kill_test.py",
         "tests/crash/compaction_test.py", "tests/further/power_cut_test.py",
         "tests/scenario/random_api_test.py"]]


def commands_of(part: str, progress: Progress) -> list[list[str]]:
    """Returns no commands for a part that is a selection of CTest's tests."""
    if part == "new-seeds":
        return commands_with_new_seeds(progress.first_seed)
    return {
        "test": [["sh", "do", "test"]],
        "lint": [[sys.executable, "-B", "tools/lint.py"]],
        "fuzz": [["sh", "tools/fuzz_briefly.sh"]],
        "new-fuzz": [["env", f"ESKER_FUZZ_SEED={progress.first_seed}", "ESKER_FUZZ_SECONDS=20",
                      "sh", "tools/fuzz_briefly.sh"]],
        "containers": [["sh", "tools/install-packages.sh", "containers"],
                       ["env", "ESKER_TEST_CONTAINERS=1", f"ESKER_CASES={progress.cases}", *PYTEST,
                        "-s", "tests/further/kafka_image_test.py",
                        "tests/further/testcontainers_test.py",
                        "tests/further/container_engine_test.py"]],
        "boot": [["sh", "tools/install-packages.sh", "package", "boot"],
                 ["env", "ESKER_TEST_BOOT=1", f"ESKER_CASES={progress.cases}", *PYTEST, "-x",
                  "tests/further/booted_debian_test.py"]],
        "kubernetes": [["env", "ESKER_TEST_KUBERNETES=1", f"ESKER_CASES={progress.cases}", *PYTEST,
                        "-s", "tests/further/kubernetes_test.py"]],
    }.get(part, [])


def run_tests(part: str, progress: Progress) -> bool:
    """Runs those of the part's tests that have not passed yet."""
    preset, passed = preset_of(part), progress[part].passed_tests
    names = [re.escape(name) for name in select(part, list_tests(ROOT / "build" / preset))
             if name not in passed]
    if passed and not names:
        return True
    with subprocess.Popen(["sh", "tools/run_tests.sh", preset, "-R", f"^({'|'.join(names)})$"],
                          cwd=ROOT, env=os.environ | ENVIRONMENTS.get(part, {}),
                          stdout=subprocess.PIPE, text=True, errors="replace") as ctest:
        for line in ctest.stdout or []:
            if found := TEST_RESULT.match(line):
                if found["result"] == "Passed":
                    passed.append(found["name"])
                elif found["result"] != "Skipped":
                    progress.failures.append(f"{part}, at {commit()}: {found['name']}")
                collect_cases(preset, progress)
                progress.save()
            print(line, end="", flush=True)
    return ctest.returncode == 0


def collect_cases(preset: str, progress: Progress) -> None:
    """Copies the new outcomes of cases, because the next run of tests replaces the build's list."""
    log = ROOT / "build" / preset / "cases.log"
    if log.exists():
        progress.add_cases(log.read_text())


def build_command(preset: str) -> list[str]:
    return ["sh", "tools/compile.sh", preset, *TARGETS.get(preset, [])]


def build_in_idle_time(presets: list[str]) -> None:
    """A failure is left to the part that needs the build, which then repeats and reports it."""
    for preset in presets:
        if subprocess.run(["nice", "-n19", *build_command(preset)], cwd=ROOT, capture_output=True,
                          check=False).returncode != 0:
            return


def build_and_run(part: str, progress: Progress) -> bool:
    preset = preset_of(part)
    (ROOT / "build" / preset / "cases.log").unlink(missing_ok=True)
    if not passes(*build_command(preset)):
        return False
    if not (commands := commands_of(part, progress)):
        return run_tests(part, progress)
    run = passes_or_keeps_output if part == "new-seeds" else passes
    failed = [command for command in commands if not run(*command)]
    progress.failures += [f"{part}, at {commit()}: {' '.join(command)}" for command in failed]
    return not failed


def run_part(part: str, progress: Progress) -> None:
    print(f"== {part}", flush=True)
    result, began = progress[part], time.monotonic()
    result.state = "interrupted"
    result.commits = list(dict.fromkeys([*result.commits, commit()]))
    progress.save()
    try:
        result.state = "passed" if build_and_run(part, progress) else "failed"
    finally:
        result.seconds += time.monotonic() - began
        collect_cases(preset_of(part), progress)
        progress.save()


def run_parts(parts: list[str], progress: Progress) -> None:
    """The sanitizers' builds use the time in which the tests of the release build wait."""
    first = list(itertools.takewhile(lambda part: preset_of(part) == "release", parts))
    later = parts[len(first):]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        for index, part in enumerate(first):
            # The first part builds the shared Rust library, and the scenarios leave no idle time.
            if index == 1 + ("scenarios" in first[1:2]):
                pool.submit(build_in_idle_time, sorted({"asan", "fuzz"} & set(later)))
            run_part(part, progress)
    for part in later:
        run_part(part, progress)


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./do check", description=__doc__)
    parser.add_argument("--full", action="store_true", help="run or resume a full check")
    parser.add_argument("--restart", action="store_true", help="forget the full check's results")
    parser.add_argument("parts", nargs="*", metavar="PART",
                        help=f"{', '.join(USUAL)}; in a full check also "
                             f"{', '.join(FULL[len(USUAL):])}")
    arguments = parser.parse_args()
    for name in arguments.parts:
        if name not in FULL:
            parser.error(f"there is no part {name!r}; choose from {', '.join(FULL)}")
    if arguments.restart and not arguments.full:
        parser.error("only a full check resumes, so give --restart together with --full")
    return arguments


def open_progress(arguments: argparse.Namespace) -> Progress:
    folder = ROOT / "build" / ("full-check" if arguments.full else "check")
    if (not arguments.full or arguments.restart or
            (Progress(folder).is_complete and not arguments.parts)):
        shutil.rmtree(folder, ignore_errors=True)
    progress = Progress(folder)
    progress.is_complete = False
    progress.results |= {part: Result() for part in arguments.parts}
    return progress


def main() -> int:
    arguments = parse_arguments()
    os.environ["ESKER_WERROR"] = "1"  # for tools/compile.sh
    progress = open_progress(arguments)
    parts = FULL if arguments.full else arguments.parts or USUAL
    began = time.monotonic()
    run_parts([part for part in dict.fromkeys([*arguments.parts, *parts])
               if progress[part].state != "passed"], progress)
    skipped = skipped_cases(progress.cases)
    report(skipped)
    for failure in progress.failures:
        print(f"There was a failure in the part {failure}")
    print("", *map(progress.line, parts), sep="\n")
    print(f"{'this run':<23} {time.monotonic() - began:6.0f} s")
    failures = [f"the part {part}" for part in parts if progress[part].state != "passed"]
    if arguments.full and not failures:
        failures = [f"{case} ran in no part, and tools/allowed_skips.toml does not list it"
                    for case in without_allowed(skipped)]
    for failure in failures:
        print(f"FAILED: {failure}")
    progress.is_complete = not failures
    progress.save()
    return 1 if failures else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
