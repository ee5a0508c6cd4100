# SPDX-License-Identifier: Apache-2.0
"""Generates docs/reference/performance.md, and the table and the chart of README.md.

bench/benchmarks.toml has the text. bench/results.json has the latest recorded run of each
benchmark, with these fields:
  date, commit, machine  when the run took place, which commit it measured, and on which hardware
  headlines              the rows for the page: [{what, value, unit, beside}], where `beside` maps
                         the name of each thing that was compared to its figure from the same run
  results                all lines that the run printed, including its goals; not shown on the page
"""
import json
import pathlib
import re
import tomllib
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from . import chart
else:  # This file runs as a script.
    import chart

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = ROOT / "bench" / "results.json"
PAGE = ROOT / "docs/reference/performance.md"
README = ROOT / "README.md"
CHART = ROOT / "docs/images/mixed-load.svg"
TEXTS = tomllib.loads((ROOT / "bench" / "benchmarks.toml").read_text(encoding="utf-8"))
README_TABLE = re.compile(r"^\| workload \|.*\n(?:\|.*\n)*", re.MULTILINE)

Results = dict[str, dict[str, Any]]  # the latest run of each benchmark, by the benchmark's name

HEAD = """\
<!-- Made from bench/results.json and benchmarks.toml by bench/lib/report.py; do not edit. -->
# Performance

In every figure on this page, Esker acknowledges a record only after it has flushed the record.
*Ratio* is Esker's figure divided by the other figure, so a higher ratio is better for rates and a
lower ratio is better for times. Compare figures only within a row: the benchmarks ran on small
virtual machines whose speed varies. [The last table](#benchmarks-and-hardware) names the hardware.

In the labels, "100 B × 1,300" is a batch of 1,300 records of 100 bytes, and "16 × 5 in flight"
means 16 connections with 5 outstanding requests each. One MB is 10^6 bytes.
"""
METHOD = """
## Method

    ./do bench NAME             # runs one benchmark
    ./do bench NAME --record    # also replaces its figures on this page and in README.md

- The brokers and the load generator share one machine, which should otherwise be idle.
- A benchmark alternates between Esker and the program that it is compared with, repeats the
  measurement, and reports medians. It stores its data below `build/bench`, or below `$BENCH_DIR`.
- When a load is sent at a fixed rate, latency counts from the time at which a request was due.
- Each benchmark has goals, and exits with 1 if it misses a goal. Some goals are not met today.
  [`bench/results.json`](../../bench/results.json) has the goals and all other output of the
  recorded runs, including CPU time per record and latencies.
- [`bench/peers`](../../bench/peers/README.md) describes how the other brokers are configured, and
  lists common mistakes in comparing brokers.

### The mixed load

    ./do bench mixed_load                           # all ten cases
    ./do bench mixed_load --case 5k --case tls      # some cases; --help lists their names
    ./do bench mixed_load --seconds 3 --rounds 1 --warmup-seconds 3    # a shorter run
    ./do bench mixed_load --case full --without kafka --seconds 20     # only Esker, for a profile

All ten cases take about 15 minutes. They need Go, Java and Maven, and download Kafka on first use.

- Four idempotent producers send JSON records of 1 KiB with `acks=all` and a linger of 1 ms. Keyed
  records have 100,000 different keys. Batches are uncompressed unless the case names a codec.
- Four consumers each read a fixed quarter of the partitions, without a consumer group. When each
  record is read three times, there are twelve consumers. All clients are franz-go, in one process.
- A round creates a topic, runs the load for 1 s, and then measures it for 5 s. Each figure is the
  median of three rounds. Before each case, Kafka gets 10 s of unmeasured load (`--warmup-seconds`)
  so that the JVM compiles its code, or three times as much if Kafka has just started.
- On three nodes, each partition has three replicas and Kafka's `min.insync.replicas` is 2. Even at
  5,000/s, Kafka's three brokers use most of two cores, so their latency reflects a lack of CPU.
- *Broker CPU per record* is the user and system time of all broker processes, divided by the
  records produced. It omits kernel threads, such as those that write back Kafka's page cache.
  It is higher at low rates, because each request then carries only a few records.
- *Rate* is the number of records divided by the time until the consumers have received them all.
  The clients share the cores with the broker, so they limit the rate too.
- *End-to-end p99* counts from the time at which a record was due until a consumer receives it. The
  fixed rates are an open loop: a slow broker does not change when later records are due.
- The benchmark fails if a record is lost, duplicated or changed.

## Benchmarks and hardware

| benchmark | what it measures | hardware of the recorded run | commit |
|---|---|---|---|
"""


def number(value: float) -> str:
    """1,234; 56.7; 0.89: three digits or more."""
    if abs(value) >= 100 or value == int(value):
        return f"{value:,.0f}"
    return f"{value:#.3g}".rstrip(".")


def ratio(value: float, other: float) -> str:
    found = value / other
    return f"{found:.0f}" if found >= 10 else f"{found:#.2g}".rstrip(".")


def headline_rows(headline: dict[str, Any]) -> Iterator[list[str]]:
    first = [headline["what"], number(headline["value"]) + headline["unit"]]
    for name, value in headline["beside"].items():
        yield [*first, name, number(value) + headline["unit"], ratio(headline["value"], value)]
        first = ["", ""]
    if not headline["beside"]:
        yield [*first, "", "", ""]


def section_text(section: dict[str, Any], results: Results) -> str:
    rows = ""
    for name in section["benchmarks"]:
        for headline in results.get(name, {}).get("headlines", []):
            labelled = headline | {"what": headline["what"] + section.get("suffix", "")}
            for cells in headline_rows(labelled):
                rows += "| " + " | ".join([*cells, f"`{name}`" if cells[0] else ""]) + " |\n"
    if not rows:
        return ""
    introduction = section["text"] and section["text"] + "\n"
    return (f"\n## {section['title']}\n\n{introduction}"
            "| workload | Esker | compared with | its figure | ratio | benchmark |\n"
            f"|---|---:|---|---:|---:|---|\n{rows}")


def page(results: Results) -> str:
    listed = {name for section in TEXTS["section"] for name in section["benchmarks"]}
    others = {"title": "Other figures", "text": "", "benchmarks": sorted(set(results) - listed)}
    text = HEAD + "".join(section_text(section, results) for section in [*TEXTS["section"], others])
    text += METHOD
    for name, description in TEXTS["benchmarks"].items():
        run = results.get(name, {"machine": "not recorded", "commit": ""})
        hardware = run["machine"].partition(", load average")[0]
        text += f"| `{name}` | {description} | {hardware} | {run['commit']} |\n"
    return text


def readme(text: str, results: Results) -> str:
    """Returns the README's text with current figures in its table."""
    headlines = {each["what"]: each for run in results.values() for each in run["headlines"]}
    table = "| workload | Esker, records/s | Kafka, records/s | ratio |\n|---|---:|---:|---:|\n"
    for row in TEXTS["readme"]:
        headline = headlines.get(row["what"], {"beside": {}})
        for name, other in headline["beside"].items():
            if name.startswith("Kafka"):
                value = headline["value"]
                table += (f"| {row['label']} | {number(value)} | {number(other)} "
                          f"| {ratio(value, other)} |\n")
    return README_TABLE.sub(lambda _: table, text, count=1)


def make_pages() -> None:
    results = json.loads(RESULTS.read_text(encoding="utf-8"))
    PAGE.write_text(page(results), encoding="utf-8")
    README.write_text(readme(README.read_text(encoding="utf-8"), results), encoding="utf-8")
    if "mixed_load" in results:
        CHART.write_text(chart.svg(results["mixed_load"]), encoding="utf-8")


def record(name: str, run: dict[str, Any]) -> None:
    """Replaces the benchmark's recorded run, and regenerates the pages."""
    results = json.loads(RESULTS.read_text(encoding="utf-8"))
    results[name] = run
    RESULTS.write_text(json.dumps(results, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    make_pages()


if __name__ == "__main__":
    make_pages()
