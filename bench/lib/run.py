# SPDX-License-Identifier: Apache-2.0
"""One run of a benchmark: its options, its folder, what it starts, its goals and its report.

Every benchmark takes
  --quick        a short run that proves the script works; its figures are not judged
  --record       publish the figures; the other options must be those of a step of release.py
  --seconds N    how long each measurement is
  --rounds N     how often it is repeated; medians are reported
  --warmup-seconds N   the length of one period of Kafka's warm-up; see peers/warmup.py
  --warmup-periods N   the most periods before a case; a new JVM gets three times as many
  --repeats N    how often a round is repeated at most if the host takes its cores; see lib/host.py
The folder for data is made below $BENCH_DIR, else below build/bench of the tree, and is removed.
The programs come from $ESKER_BUILD, else build/release. The exit code is 1 after a wrong result or
a regression (see lib/regression.py). A missed goal is only reported.
"""
import argparse
import contextlib
import datetime
import json
import os
import pathlib
import shutil
import statistics
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("ESKER_BUILD", ROOT / "build" / "release"))
os.environ.setdefault("ESKER_BINARY", str(BUILD / "esker"))
os.environ.setdefault("ESK_BINARY", str(BUILD / "esk"))
sys.path.insert(0, str(ROOT / "tests"))
from harness.broker import Broker

from lib import host, regression, report
from lib.process import Process

WARMUP_PERIOD_SECONDS = 10
WARMUP_PERIODS = 8


def median(values):
    return statistics.median(values)


def flags(options):
    """--name value for each; true is a bare flag, None is left out."""
    found = []
    for name, value in options.items():
        if value is True:
            found.append("--" + name.replace("_", "-"))
        elif value is not None:
            found += ["--" + name.replace("_", "-"), str(value)]
    return found


class Run:
    """with Run("title", seconds=5, rounds=3) as run: ...; run.code is the exit code."""

    def __init__(self, title, seconds=5, rounds=3, quick_seconds=1, add_options=None):
        parser = argparse.ArgumentParser(description=title)
        parser.add_argument("--quick", action="store_true")
        parser.add_argument("--record", action="store_true")
        parser.add_argument("--accept", action="store_true",
                            help="let --record store a regression")
        parser.add_argument("--seconds", type=int)
        parser.add_argument("--rounds", type=int)
        parser.add_argument("--warmup-seconds", type=int, default=WARMUP_PERIOD_SECONDS)
        parser.add_argument("--warmup-periods", type=int, default=WARMUP_PERIODS)
        parser.add_argument("--repeats", type=int, default=host.REPEATS_MAX)
        if add_options:
            add_options(parser)
        arguments = self.arguments = parser.parse_args()
        self.title = title
        self.name = pathlib.Path(sys.argv[0]).stem.removesuffix("_bench")
        self.step = report.step_of(
            [self.name, *(word for word in sys.argv[1:] if word not in ("--record", "--accept"))])
        if arguments.record and not self.step:
            parser.error("only the steps of bench/benchmarks.toml are recorded; "
                         "use ./do bench release --record")
        self.quick = arguments.quick
        self.record = arguments.record
        self.seconds = arguments.seconds or (quick_seconds if self.quick else seconds)
        self.rounds = arguments.rounds or (1 if self.quick else rounds)
        self.warmup_seconds = 0 if self.quick else arguments.warmup_seconds
        self.keeper = host.RoundKeeper(0 if self.quick else arguments.repeats, self.say)
        self.code = 0
        self.results = []  # lines, and
        self.headlines = []  # figures for the record, see lib/report.py
        self.goals = []  # lines
        self.warmed_pids = set()  # of the JVMs that have had a warm-up
        self.not_warm = []  # the cases whose warm-up reached its limit
        self._stack = contextlib.ExitStack()
        self._folders = 0

    def __enter__(self):
        parent = pathlib.Path(os.environ.get("BENCH_DIR", ROOT / "build" / "bench"))
        parent.mkdir(parents=True, exist_ok=True)
        self.folder = pathlib.Path(tempfile.mkdtemp(prefix=self.name + "-", dir=parent))
        self._stack.callback(shutil.rmtree, self.folder, ignore_errors=True)
        self.found = self.machine()
        commit = shutil.which("git") and subprocess.run(
            ["git", "-C", str(ROOT), "rev-parse", "--short", "HEAD"],
            capture_output=True, text=True, check=False).stdout.strip()
        self.origin = {"release": report.RELEASE, "commit": commit or None, "machine": self.found}
        self.say(f"{self.title}\n{self.found}\n")
        return self

    def __exit__(self, kind, problem, trace):
        self._stack.close()
        if self.goals:
            self.say("\nGoals, which do not decide the exit code:\n" + "\n".join(self.goals))
        if kind is not None:
            return
        is_right = self.code == 0
        for text in self.regressions():
            self.fail(f"regression: {text}")
        if self.record and self.code != 0 and not (is_right and self.arguments.accept):
            self.say("The run failed, so it is not recorded. --accept records a regression.")
        elif self.record:
            report.record(self.step, self.as_recorded())

    def regressions(self):
        """A run with other options than the recorded one can only be compared with --other."""
        options = vars(self.arguments)
        if self.quick:
            return []
        if options.get("other"):
            return list(regression.against_build(self.as_recorded()))
        if not self.step:
            return []
        runs = self.as_recorded(), report.load().get(self.step, {})
        if count := sum(len(headline["beside"]) for headline in self.headlines):
            self.say(f"{len(regression.comparable(*runs))} of {count} ratios can be judged against "
                     "the record; the others lack rounds, or a record from such a machine.")
        return list(regression.against_record(*runs))

    # Texts

    def say(self, text):
        print(text, flush=True)

    def note(self, text):
        self.results.append(text)
        self.say(text)

    def machine(self):
        cpu = "unknown CPU"
        for line in pathlib.Path("/proc/cpuinfo").read_text(encoding="utf-8").splitlines():
            if line.startswith("model name"):
                cpu = line.partition(":")[2].strip()
                break
        load = os.getloadavg()[0]
        return f"{os.cpu_count()} cores ({cpu}), load average {load:.1f} before"

    def goal(self, what, value, limit, unit="", at_least=False):
        """An ambition: a figure that should be at most, or at least, the limit."""
        reached = value >= limit if at_least else value <= limit
        measured = f"{what}: {value:,.4g}{unit}"
        wanted = f"{'at least' if at_least else 'at most'} {limit:,.4g}{unit}"
        self.results.append(f"{measured} (goal: {wanted}; {'reached' if reached else 'missed'})")
        self.goals.append(f"{'reached' if reached else 'missed '}  {measured}, goal {wanted}")

    def fail(self, what):
        """A wrong result, which fails a quick run too."""
        self.results.append(f"failed: {what.splitlines()[0]}")
        self.say(f"FAIL  {what}")
        self.code = 1

    def headline(self, what: str, value: float | list[float], unit: str,
                 beside: dict[str, float] | dict[str, list[float]] | None = None) -> None:
        """A figure for docs/reference/performance.md. beside: what this run measured of something
        else, by name. A list has the figure of each round, and the page shows median and range."""
        self.headlines.append(report.new_headline(what, value, unit, beside or {}))

    def as_recorded(self) -> dict:
        date = datetime.datetime.now(datetime.timezone.utc).strftime("%Y-%m-%d %H:%M")
        return {"date": date, "headlines": [each | self.origin for each in self.headlines],
                "results": self.results, "round_counts": self.keeper.counts,
                "not_warm": self.not_warm}

    # What is started

    def broker(self, *options, start=True, parent=None):
        """A broker on an empty folder, on free ports; ended with the run."""
        self._folders += 1
        broker = Broker((parent or self.folder) / f"data-{self._folders}", *options)
        self._stack.callback(self._end, broker)
        return broker.start() if start else broker

    @staticmethod
    def _end(broker):
        if broker.running:
            broker.kill9()

    def stop(self, broker):
        """A clean stop, and the disk space back."""
        code = broker.stop()
        if code != 0:
            self.fail(f"the broker stopped with {code}\n{broker.log_text()}")
        shutil.rmtree(broker.data_dir, ignore_errors=True)

    def start_load(self, url, mode, **options):
        """esk bench in the background."""
        command = [os.environ["ESK_BINARY"], "--server", url, "bench", mode, "--json",
                   *flags(options)]
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def end_load(self, process):
        """Its report; errors fail the run."""
        output, trouble = process.communicate()
        if not output:
            raise SystemExit(f"esk bench: {trouble}")
        report = json.loads(output)
        if report["errors"]:
            self.fail(f"{report['errors']} errors, first {report['first_error']}")
        return report

    def load(self, url, mode, **options):
        """esk bench; by default as long as the run's option says. binary is the address of that
        door, spread says that all records of a request name one partition, in turn."""
        if "binary" in options:
            options |= {"binary": True, "binary_server": options["binary"]}
        if "spread" in options:
            options["spread"] = "request" if options["spread"] else "record"
        if "requests" not in options:
            options.setdefault("seconds", self.seconds)
        return self.end_load(self.start_load(url, mode, **options))

    def broker_load(self, broker, mode, **options):
        """As load, with cpu_us_per_record: what the broker's process used for each record that
        arrived (produce) or was measured (consume)."""
        process = Process(broker.pid)
        before = records_in(broker, options["topic"]) if mode == "produce" else 0
        report = self.load(broker.url, mode, **options)
        records = report["records"]
        if mode == "produce":
            records = records_in(broker, options["topic"]) - before
        report["cpu_us_per_record"] = process.used_cpu_seconds() * 1e6 / max(records, 1)
        return report


def records_in(broker, topic):
    """All that a topic ever had; 0 when it does not exist."""
    client = broker.client()
    answer = client.get(f"/topics/{topic}")
    client.close()
    if answer.status != 200:
        return 0
    return sum(partition["high_watermark"] for partition in answer.json["partitions"])
