# SPDX-License-Identifier: Apache-2.0
"""Generates docs/reference/performance.md, and the README's tables and chart.

bench/benchmarks.toml has the steps and the text. bench/results.json has the latest recorded run of
each step, with these fields:
  date                   if present, when the run ended
  headlines              the figures: [{what, value, unit, beside, release, commit, machine}], where
                         `beside` maps the name of each thing that was compared to its figure from
                         the same run; `commit` is null if it is unknown; `rounds` and
                         `beside_rounds`, if present, have the figures of each round
  not_warm               if present, the cases before which a JVM did not become warm
  round_counts           if present, by case: how many rounds were kept, repeated, and kept although
                         disturbed; see lib/host.py
  results                all lines that the run printed, including its goals; not shown on the page
"""
import json
import pathlib
import re
import tomllib
from collections.abc import Mapping, Sequence
from statistics import median
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING or __package__:
    from . import chart, tables
else:  # This file runs as a script.
    import chart
    import tables

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = ROOT / "bench" / "results.json"
PAGE = ROOT / "docs/reference/performance.md"
README = ROOT / "README.md"
CHART = ROOT / "docs/images/mixed-load.svg"
TEXTS = tomllib.loads((ROOT / "bench" / "benchmarks.toml").read_text(encoding="utf-8"))
STEPS = TEXTS["steps"]
RELEASE = (ROOT / "VERSION").read_text(encoding="utf-8").strip()
CHART_STEP = "mixed"

Results = dict[str, dict[str, Any]]  # the latest run of each step, by the step's name

NOTICE = ("<!-- Made from bench/results.json and benchmarks.toml by bench/lib/report.py; "
          "do not edit. -->\n")
TAILS = {"p99.9": 0.999, "longest wait": 1}  # the share of the records that waited no longer
IDLE = "idle cores"
KAFKA = "Kafka, without fsync"
SUMMARY_COLUMNS = ["rate", "broker CPU per record", "end-to-end p99", "memory"]
RATE_MARGIN, LATENCY_MARGIN = 1.05, 1.25  # Within these factors, neither broker counts as faster.


def step_of(command: list[str]) -> str | None:
    return next((name for name, step in STEPS.items() if step["command"].split() == command), None)


def new_headline(what: str, value: float | list[float], unit: str,
                 beside: Mapping[str, float | list[float]]) -> dict[str, Any]:
    def rounds(figure: float | list[float]) -> list[float]:
        return [round(each, 3) for each in (figure if isinstance(figure, list) else [figure])]

    others = {name: rounds(figure) for name, figure in beside.items()}
    found = {"what": what, "value": round(median(rounds(value)), 3), "unit": unit,
             "beside": {name: round(median(each), 3) for name, each in others.items()}}
    return found | ({"rounds": rounds(value), "beside_rounds": others}
                    if len(rounds(value)) > 1 else {})


def headlines_of(results: Results, names: Sequence[str]) -> list[dict[str, Any]]:
    return [each for name in names for each in results.get(name, {}).get("headlines", [])]


def rows_of(section: dict[str, Any], results: Results) -> tables.Rows:
    return tables.by_workload(headlines_of(results, section["steps"]))


def faster_broker(row: tables.Row) -> str:
    """The rate decides. If the rates are similar, as under a fixed load, the latency does. A lead
    does not count if the medians, which the page shows too, have the opposite order."""
    for name, margin, higher, lower in (("rate", RATE_MARGIN, "Esker", "Kafka"),
                                        ("end-to-end p99", LATENCY_MARGIN, "Kafka", "Esker")):
        ratio = median(tables.ratios(row[name], KAFKA)) if name in row else 1
        if not 1 / margin <= ratio <= margin and (
                (ratio > 1) == (row[name]["value"] > row[name]["beside"][KAFKA])):
            return higher if ratio > 1 else lower
    return "neither"


def summary_lines(results: Results) -> list[list[str]]:
    """Returns the ratios to Kafka of the sections' chosen workloads, if those are recorded."""
    lines = []
    for section in TEXTS["section"]:
        rows = rows_of(section, results)
        anchor = re.sub(r"[^\w -]", "", section["title"].lower()).replace(" ", "-")
        lines += [[f"[{label}](#{anchor})", faster_broker(row),
                   *(tables.brief_ratio(row[name], KAFKA) if name in row else ""
                     for name in SUMMARY_COLUMNS), tables.releases_of(row.values())]
                  for workload, label in section.get("summary", {}).items()
                  if KAFKA in tables.peers_of(row := rows.get(workload, {}))]
    return lines


def summary(results: Results) -> str:
    return tables.markdown(["workload", "faster", *SUMMARY_COLUMNS, "release"],
                           summary_lines(results))


def tally(results: Results) -> str:
    faster = [line[1] for line in summary_lines(results)]
    return (f"Of [{len(faster)} workloads](docs/reference/performance.md), Esker is faster in "
            f"{faster.count('Esker')}, Kafka in {faster.count('Kafka')}, and neither in "
            f"{faster.count('neither')}.")


def repeats_text(results: Results, names: Sequence[str]) -> str:
    """Says nothing about runs that were recorded without the stolen time."""
    cases = [each for name in names
             for each in results.get(name, {}).get("round_counts", {}).values()]
    kept, repeated, disturbed = (sum(each[count] for each in cases)
                                 for count in ("kept", "repeated", "disturbed"))
    rest = f" Kept although the host took more than a tenth: {disturbed}." if disturbed else ""
    return f"Rounds checked for stolen time: {kept}. Repeated: {repeated}.{rest}\n" if kept else ""


def warmup_text(results: Results, names: Sequence[str]) -> str:
    cases = "; ".join(each for name in names for each in results.get(name, {}).get("not_warm", []))
    return cases and f"The JVM was not fully warm, which favours Esker, in: {cases}.\n"


def hardware(headline: tables.Headline) -> str:
    return str(headline["machine"].partition(", load average")[0])


def section_text(section: dict[str, Any], results: Results) -> str:
    """A section is left out until one of its steps has a figure."""
    names, rows = section["steps"], rows_of(section, results)
    if not rows:
        return ""
    machines = " or ".join(sorted(set(map(hardware, headlines_of(results, names)))))
    source = (f"Measured with `--step {' '.join(names)}` on {machines}.\n"
              + repeats_text(results, names) + warmup_text(results, names))
    return "\n".join(filter(None, [f"\n## {section['title']}\n", section["text"],
                                   *tables.layout(rows), source]))


def page(results: Results) -> str:
    sections = [section_text(section, results) for section in TEXTS["section"]]
    return "".join([NOTICE, TEXTS["head"].format(summary=summary(results)), *sections, "\n",
                    TEXTS["tail"]])


def readme(text: str, results: Results) -> str:
    """Returns the README's text with current medians. A table is found by its first heading."""
    for subject, table in TEXTS["readme"].items():
        recorded = rows_of(table, results)
        if rows := {name: recorded[name] for name in table["rows"] if name in recorded}:
            before, after = re.split(rf"(?m)^\| {subject} \|.*\n(?:\|.*\n)*", text)
            text = before + tables.broker_table(subject, rows, table["columns"]) + after
    return re.sub(r"(?m)^Of \[\d+ workloads\].*$", tally(results), text)


def load() -> Results:
    return dict(json.loads(RESULTS.read_text(encoding="utf-8")))


def make_pages() -> None:
    results = load()
    PAGE.write_text(page(results), encoding="utf-8")
    README.write_text(readme(README.read_text(encoding="utf-8"), results), encoding="utf-8")
    if CHART_STEP in results:
        CHART.write_text(chart.svg(results[CHART_STEP]), encoding="utf-8")


def record(step: str, run: dict[str, Any]) -> None:
    """Replaces the step's recorded run, and regenerates the pages."""
    results = load() | {step: run}
    RESULTS.write_text(json.dumps(results, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    make_pages()


if __name__ == "__main__":
    make_pages()
