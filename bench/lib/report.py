# SPDX-License-Identifier: Apache-2.0
"""Generates docs/reference/performance.md, bench/README.md, and the README's table and chart.

bench/benchmarks.toml has the text. bench/results.json has the latest recorded run of each
benchmark, with these fields:
  date, commit, machine  when the run took place, which commit it measured, and on which hardware
  headlines              the rows for the page: [{what, value, unit, beside}], where `beside` maps
                         the name of each thing that was compared to its figure from the same run;
                         a row from an earlier run of other cases has its own commit and machine;
                         `rounds` and `beside_rounds`, if present, have the figures of each round
  results                all lines that the run printed, including its goals; not shown on the page
A run with `--other` is kept under the name "NAME --other".
"""
import json
import pathlib
import re
import tomllib
from collections.abc import Iterator, Mapping, Sequence
from statistics import median
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from . import chart
else:  # This file runs as a script.
    import chart

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = ROOT / "bench" / "results.json"
PAGE = ROOT / "docs/reference/performance.md"
README = ROOT / "README.md"
INVENTORY = ROOT / "bench" / "README.md"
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
virtual machines whose speed varies. Parentheses give the lowest and the highest round.
[Benchmarks](../../bench/README.md) has the method, the
commands and the hardware.

In the labels, "100 B × 1,300" is a batch of 1,300 records of 100 bytes, and "16 × 5 in flight"
means 16 connections with 5 outstanding requests each. One MB is 10^6 bytes.
"""
SATURATION = """
## Where two journals saturate

The two shards that own the partitions can use two cores, whether the machine has 16 or 64. These
limits for one broker are estimates from their share of a CPU profile (`perf`) of the mixed load
with `--shards 64` on two cores. No larger machine has been measured.

| batches of 1 KiB records | case | share of the CPU | estimated limit |
|---|---|---:|---:|
| about one record each | `20k` | 40 % | 150,000 records/s |
| tens of records each | `keyed` | 20 % | 2 GB/s |
| hundreds of records each | `full` | 8 % | 10 GB/s |

The two shards are thus full when the broker uses about 5, 10 or 25 cores. To use all of 16 cores
with the smallest batches takes `--journals 7`, and all of 64 cores `--journals 26`. Keep two
journals on a cloud volume, which reaches its limits first. In a cluster, the same shards also
encrypt the traffic between replicas.

## What limits the speed

The shares come from `perf` profiles of the mixed load.

- **Full speed with keys.** The sockets take 22 % of the CPU, writing and syncing files 21 %, the
  broker's two copies of each batch 15 %, and checksums 6 %. Batches that are too small for a direct
  write are written twice.
- **LZ4.** Decompression takes 19 %, the frames' checksums 7 %, copies 7 %, files 17 % and the
  sockets 9 %. Every batch is decompressed so that its records can be checked.
- **zstd.** Decompression takes 52 %. Another 19 % checks that each frame keeps to its declared
  window, so that every consumer can read it. With either codec the clients use about four fifths of
  the CPU, so a broker that used none would raise the rate by at most a quarter.
- **Fixed rates.** Most batches hold one record, so the cost is per batch. The allocator takes 13 %,
  and no function of Esker more than about 2 %. Link-time optimisation, larger pooled buffers and
  prefetching the producers' state make no measurable difference. A longer `--flush-delay` lowers
  the cost and raises the latency.
- **Three nodes at a fixed rate.** The kernel takes 39 %, Esker and Raft 38 %, the C library 17 %
  and encryption 5 %. Each journal writes separately for the entries of each leader.
- **Three nodes at full speed.** The sockets take 22 %, encryption 21 %, copies 20 % and files 11 %.
  Esker always encrypts the traffic between nodes, and the Kafka that it is compared with does not.
- **A cloud volume.** Above half of the volume's bandwidth, batches must be
  [gathered](../internals/architecture.md#a-saturated-disk-gets-more-direct-writes), which takes
  time. By calculation, a p99 of 25 ms at 80,000 records/s would need 3,700 writes a second. From
  40,000 records/s, the clients and the simulated volume also fill both cores.
"""
MIXED_PREFIX = chart.PREFIX
OTHER_SUFFIX = " --other"
# The columns of the comparison with another build, by the name of the figure.
RATIO_COLUMNS = {"rate": "rate", "broker CPU per record": "CPU", "end-to-end p50": "p50",
                 "end-to-end p99": "p99", "device requests": "device requests",
                 "bytes written per byte": "bytes written"}
MIXED_COLUMNS = ["rate", "broker CPU per record", "end-to-end p99", "memory"]
METHOD = """\
<!-- Made from bench/results.json and benchmarks.toml by bench/lib/report.py; do not edit. -->
# Benchmarks

[Performance](../docs/reference/performance.md) has the results.

    ./do bench NAME             # runs one benchmark
    ./do bench NAME --record    # also replaces its figures in the manual and in README.md

- The brokers and the load generator share one machine, which should otherwise be idle.
- A benchmark alternates between Esker and the program that it is compared with, repeats the
  measurement, and reports medians. It stores its data below `build/bench`, or below `$BENCH_DIR`.
- With `--case`, `--record` replaces only the figures of those cases.
- Before each case, Kafka gets that case's load in periods of 10 s (`--warmup-seconds`), until the
  JVM's compilers are busy for less than a quarter of a period. After 24 periods, the benchmark goes
  on and reports that Kafka is not warm.
- When a load is sent at a fixed rate, latency counts from the time at which a request was due.
- Each benchmark has goals, and exits with 1 if it misses a goal. Some goals are not met today.
  [`bench/results.json`](results.json) has the goals and all other output of the
  recorded runs, including CPU time per record and latencies.
- [`bench/peers`](peers/README.md) describes how the other brokers are configured, and
  lists common mistakes in comparing brokers.

## The mixed load

    ./do bench mixed_load                           # all cases
    ./do bench mixed_load --case 5k --case tls      # some cases; --help lists their names
    ./do bench mixed_load --seconds 1 --rounds 1 --warmup-seconds 3    # a shorter run
    ./do bench mixed_load --case full --without kafka --seconds 20     # only Esker, for a profile

A case takes two to six minutes. The cases need Go, Java and Maven, and download Kafka.

- Four idempotent producers send JSON records of 1 KiB with `acks=all` and a linger of 1 ms. Keyed
  records have 100,000 different keys. Batches are uncompressed unless the case names a codec.
- Four consumers each read a fixed quarter of the partitions, without a consumer group. When each
  record is read three times, there are twelve consumers. All clients are franz-go, in one process.
- A round creates a topic, runs the load for 1 s, and then measures it for 3 s. Each figure is the
  median of three rounds. The same Kafka process serves topics with and without `flush.messages=1`.
- On three nodes, each partition has three replicas and Kafka's `min.insync.replicas` is 2. Even at
  5,000/s, Kafka's three brokers use most of two cores, so their latency reflects a lack of CPU.
- *Broker CPU per record* is the user and system time of all broker processes, divided by the
  records produced. It omits kernel threads, such as those that write back Kafka's page cache.
  It is higher at low rates, because each request then carries only a few records.
- *Rate* is the number of records divided by the time until the consumers have received them all.
  The clients share the cores with the broker, so they limit the rate too.
- *End-to-end p99* counts from the time at which a record was due until a consumer receives it. The
  fixed rates are an open loop: a slow broker does not change when later records are due.
- *Device requests* are the writes and flushes in the kernel's counters for the whole disk. Kafka
  writes most of its bytes only after a round has ended.
- The cases `shards-5k` and `shards-20k` compare 16 shards with 2.
- Except with TLS, Esker first gets 500 MB, and keeps its topics. After a start or a
  deletion it would also fill new journal files with zeros, which doubles the journal's bytes.
- The benchmark fails if a record is lost, duplicated or changed.

`./do bench cloud_volume` runs the same load on ext4 on a loop device, whose file in memory delays
and limits all reads and writes. A round measures for 5 s. The benchmark needs root, `libfuse3-dev`
and 10 GB of memory.

## Benchmarks and hardware

| benchmark | what it measures | hardware of the recorded run | commit |
|---|---|---|---|
"""


def number(value: float) -> str:
    """1,234; 56.7; 0.89: three digits or more."""
    if abs(value) >= 100 or value == int(value):
        return f"{value:,.0f}"
    return f"{value:#.3g}".rstrip(".")


def new_headline(what: str, value: float | list[float], unit: str,
                 beside: Mapping[str, float | list[float]]) -> dict[str, Any]:
    def rounds(figure: float | list[float]) -> list[float]:
        return [round(each, 3) for each in (figure if isinstance(figure, list) else [figure])]

    others = {name: rounds(figure) for name, figure in beside.items()}
    found = {"what": what, "value": round(median(rounds(value)), 3), "unit": unit,
             "beside": {name: round(median(each), 3) for name, each in others.items()}}
    return found | ({"rounds": rounds(value), "beside_rounds": others}
                    if len(rounds(value)) > 1 else {})


def rounds_of(headline: dict[str, Any], name: str | None = None) -> list[float]:
    """Returns the rounds of Esker, or of what it was compared with, or else the median."""
    if name is None:
        return list(headline.get("rounds", [headline["value"]]))
    return list(headline.get("beside_rounds", {}).get(name, [headline["beside"][name]]))


def ratios(headline: dict[str, Any], name: str) -> list[float]:
    """Returns Esker's figure divided by the other one, for each round in which that is not 0."""
    ours, theirs = rounds_of(headline), rounds_of(headline, name)
    if len(ours) != len(theirs):
        theirs = [median(theirs)] * len(ours)
    return [own / other for own, other in zip(ours, theirs, strict=True) if other]


def figure_cell(rounds: list[float], unit: str) -> str:
    spread = f" ({number(min(rounds))}–{number(max(rounds))})" if len(rounds) > 1 else ""
    return number(median(rounds)) + unit + spread


def ratio_cell(headline: dict[str, Any], name: str) -> str:
    def text(ratio: float) -> str:
        return f"{ratio:.0f}" if ratio >= 10 else f"{ratio:.{2 if ratio >= 0.095 else 3}f}"

    found = ratios(headline, name)
    spread = f" ({text(min(found))}–{text(max(found))})" if len(found) > 1 else ""
    return text(median(found)) + spread if found else ""


def headline_rows(headline: dict[str, Any]) -> Iterator[list[str]]:
    first = [headline["what"], figure_cell(rounds_of(headline), headline["unit"])]
    for name in headline["beside"]:
        yield [*first, name, figure_cell(rounds_of(headline, name), headline["unit"]),
               ratio_cell(headline, name)]
        first = ["", ""]
    if not headline["beside"]:
        yield [*first, "", "", ""]


def headlines_of(results: Results, names: Sequence[str]) -> list[dict[str, Any]]:
    return [each for name in names for each in results.get(name, {}).get("headlines", [])]


def mixed_table(headlines: list[dict[str, Any]], titles: list[str] | None = None) -> str:
    """Returns a row for each broker in each case of the mixed load, or in the given cases."""
    cases: dict[str, dict[str, dict[str, str]]] = {}
    for headline in headlines:
        title, _, column = headline["what"].removeprefix(MIXED_PREFIX).rpartition(": ")
        if headline["what"].startswith(MIXED_PREFIX) and (titles is None or title in titles):
            for broker in None, *headline["beside"]:
                cells = cases.setdefault(title, {}).setdefault(broker or "**Esker**", {})
                cells[column] = figure_cell(rounds_of(headline, broker),
                                            headline["unit"].removeprefix(" records"))
    table = f"| workload | broker | {' | '.join(MIXED_COLUMNS)} |\n|---|---|{'---:|' * 4}\n"
    for title, brokers in cases.items():
        for row, (broker, cells) in enumerate(brokers.items()):
            figures = " | ".join(cells.get(column, "") for column in MIXED_COLUMNS)
            table += f"| {'' if row else title} | {broker} | {figures} |\n"
    return table if cases else ""


def ratio_table(headlines: list[dict[str, Any]]) -> str:
    """Returns a row for each case that was compared with another build."""
    cases: dict[str, dict[str, str]] = {}
    for headline in headlines:
        title, _, column = headline["what"].rpartition(": ")
        [other] = headline["beside"]
        cases.setdefault(title, {})[column] = ratio_cell(headline, other)
    table = f"| workload | {' | '.join(RATIO_COLUMNS.values())} |\n|---|{'---:|' * 6}\n"
    for title, cells in cases.items():
        table += f"| {title} | {' | '.join(cells.get(name, '') for name in RATIO_COLUMNS)} |\n"
    return table if cases else ""


def plain_table(results: Results, names: Sequence[str], suffix: str) -> str:
    rows = ""
    for name in names:
        for headline in headlines_of(results, [name]):
            if not headline["what"].startswith(MIXED_PREFIX):
                for cells in headline_rows(headline | {"what": headline["what"] + suffix}):
                    rows += "| " + " | ".join([*cells, f"`{name}`" if cells[0] else ""]) + " |\n"
    return rows and ("| workload | Esker | compared with | its figure | ratio | benchmark |\n"
                     f"|---|---:|---|---:|---:|---|\n{rows}")


def section_text(section: dict[str, Any], results: Results) -> str:
    names = section["benchmarks"]
    if any(name.endswith(OTHER_SUFFIX) for name in names):
        tables = [ratio_table(headlines_of(results, names))]
    else:
        tables = [mixed_table(headlines_of(results, names)),
                  plain_table(results, names, section.get("suffix", ""))]
    if not any(tables):
        return ""
    return "\n".join(filter(None, [f"\n## {section['title']}\n", section["text"], *tables]))


def page(results: Results) -> str:
    listed = {name for section in TEXTS["section"] for name in section["benchmarks"]}
    others = {"title": "Other figures", "text": "", "benchmarks": sorted(set(results) - listed)}
    text = HEAD + "".join(section_text(section, results) for section in [*TEXTS["section"], others])
    return text + SATURATION


def inventory(results: Results) -> str:
    text = METHOD
    for name, description in TEXTS["benchmarks"].items():
        run = results.get(name, {"machine": "not recorded", "commit": "", "headlines": []})
        runs = [run, *(each for each in run["headlines"] if "commit" in each)]
        hardware = dict.fromkeys(each["machine"].partition(", load average")[0] for each in runs)
        commits = dict.fromkeys(each["commit"] for each in runs)
        text += f"| `{name}` | {description} | {', '.join(hardware)} | {', '.join(commits)} |\n"
    return text


def readme(text: str, results: Results) -> str:
    """Returns the README's text with current figures in its table."""
    table = mixed_table(headlines_of(results, TEXTS["readme"]["benchmarks"]),
                        TEXTS["readme"]["cases"])
    return README_TABLE.sub(lambda old: table or old[0], text, count=1)


def make_pages() -> None:
    results = json.loads(RESULTS.read_text(encoding="utf-8"))
    PAGE.write_text(page(results), encoding="utf-8")
    INVENTORY.write_text(inventory(results), encoding="utf-8")
    README.write_text(readme(README.read_text(encoding="utf-8"), results), encoding="utf-8")
    if "mixed_load" in results:
        CHART.write_text(chart.svg(results["mixed_load"]), encoding="utf-8")


def merged(old: dict[str, Any], new: dict[str, Any]) -> dict[str, Any]:
    """Adds what only the old run has measured to the new run."""
    origin = {"commit": old["commit"], "machine": old["machine"]}
    headlines = {each["what"]: origin | each for each in old["headlines"]}
    headlines |= {each["what"]: each for each in new["headlines"]}
    subjects = {line.partition(":")[0] for line in new["results"]}
    kept = [line for line in old["results"] if line.partition(":")[0] not in subjects]
    return new | {"headlines": list(headlines.values()), "results": kept + new["results"]}


def record(name: str, run: dict[str, Any], is_partial: bool = False) -> None:
    """Replaces the benchmark's recorded run or some of its cases, and regenerates the pages."""
    results = json.loads(RESULTS.read_text(encoding="utf-8"))
    results[name] = merged(results[name], run) if is_partial and name in results else run
    RESULTS.write_text(json.dumps(results, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    make_pages()


if __name__ == "__main__":
    make_pages()
