# SPDX-License-Identifier: Apache-2.0
"""Measures all figures that the manual publishes, in the steps of bench/benchmarks.toml.

Each step is a benchmark in its own process. With --record, it stores its figures when it ends, and
the steps that are already recorded on this release are left out. A failed step does not stop the
others, but makes the exit code 1. Other options, such as --quick, go to the benchmarks.
"""
import argparse
import os
import subprocess
import sys
import time

from lib import report, tables

SCRIPTS = report.ROOT / "bench"


def recorded_releases(step: str) -> str:
    return tables.releases_of(report.headlines_of(report.load(), [step]))


def missing_input(step: str) -> str:
    """Returns why the step cannot run in this environment, or an empty text."""
    return " and ".join(f"{name} must name {what}"
                        for name, what in report.STEPS[step].get("needs", {}).items()
                        if not os.environ.get(name))


def run_step(step: str, options: list[str]) -> tuple[bool, str]:
    """Returns whether the step has passed, and a line for the summary."""
    if missing := missing_input(step):
        return False, f"{step}: NOT RUN, because {missing}"
    name, *arguments = report.STEPS[step]["command"].split()
    before, began = report.load().get(step), time.monotonic()
    # Unlike subprocess.run, this lets the benchmark unmount its volumes after a Ctrl-C.
    code = subprocess.Popen(
        [sys.executable, "-B", SCRIPTS / f"{name}_bench.py", *arguments, *options]).wait()
    if report.load().get(step) == before:
        outcome = "FAILED" if code else "passed"
    else:
        outcome = "recorded, but WORSE than its last record" if code else "recorded"
    return code == 0, f"{step}: {outcome}, after {(time.monotonic() - began) / 60:.1f} minutes"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, allow_abbrev=False)
    parser.add_argument("--record", action="store_true", help="publish the figures")
    parser.add_argument("--step", action="extend", nargs="+", choices=list(report.STEPS),
                        help="run only these steps, even if they are recorded")
    parser.add_argument("--again", action="store_true", help="also run the recorded steps")
    parser.add_argument("--list", action="store_true", help="only show the steps that would run")
    arguments, options = parser.parse_known_args()
    if arguments.record and options:
        parser.error(f"--record runs the steps as they are, so leave out {' '.join(options)}")
    resumes = arguments.record and not arguments.again
    steps = arguments.step or [step for step in report.STEPS
                               if not (resumes and recorded_releases(step) == report.RELEASE)]
    for step in steps:
        print(f"{step:<16}{report.STEPS[step]['minutes']:>5} minutes, recorded on "
              f"{recorded_releases(step) or 'no release'}")
        if missing := missing_input(step):
            print(f"  This step will not run, because {missing}.")
    print(f"{len(steps)} of {len(report.STEPS)} steps, about "
          f"{sum(report.STEPS[step]['minutes'] for step in steps):.0f} minutes")
    if arguments.list:
        return 0
    outcomes = []
    for step in steps:
        print(f"\n== {step}: ./do bench {report.STEPS[step]['command']}", flush=True)
        # A figure is published even if it has become worse.
        outcomes.append(run_step(step, ["--record", "--accept"] if arguments.record else options))
    print("", *(line for _, line in outcomes), sep="\n")
    return 0 if all(has_passed for has_passed, _ in outcomes) else 1


if __name__ == "__main__":
    sys.exit(main())
