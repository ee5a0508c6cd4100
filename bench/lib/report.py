# SPDX-License-Identifier: Apache-2.0
"""Generates docs/reference/performance.md, the README's table and chart, and the list of benchmarks
in bench/README.md.

bench/benchmarks.toml has the text. bench/results.json has the latest recorded run of each
benchmark, with these fields:
  date, commit, machine  when the run took place, which commit it measured, and on which hardware
  headlines              the rows for the page: [{what, value, unit, beside}], where `beside` maps
                         the name of each thing that was compared to its figure from the same run;
                         a row from an earlier run of other cases has its own commit and machine;
                         `rounds` and `beside_rounds`, if present, have the figures of each round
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
INVENTORY = ROOT / "bench" / "README.md"
CHART = ROOT / "docs/images/mixed-load.svg"
TEXTS = tomllib.loads((ROOT / "bench" / "benchmarks.toml").read_text(encoding="utf-8"))
README_TABLE = re.compile(r"^The cells give .*\n\n\| workload \|.*\n(?:\|.*\n)*", re.MULTILINE)
INVENTORY_TABLE = re.compile(r"^\| benchmark \|.*\n(?:\|.*\n)*", re.MULTILINE)

Results = dict[str, dict[str, Any]]  # the latest run of each benchmark, by the benchmark's name

NOTICE = ("<!-- Made from bench/results.json and benchmarks.toml by bench/lib/report.py; "
          "do not edit. -->\n")
MIXED_PREFIX = chart.PREFIX
TAILS = {"p99.9": 0.999, "longest wait": 1}  # the share of the records that waited no longer
IDLE = "idle cores"
KAFKA = "Kafka, without fsync"
SYNONYMS = {"Kafka, acks=all without fsync": KAFKA}
SUMMARY_COLUMNS = ["rate", "broker CPU per record", "end-to-end p99", "memory"]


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
    def renamed(headline: tables.Headline) -> tables.Headline:
        what = headline["what"].removeprefix(MIXED_PREFIX).removeprefix(section.get("prefix", ""))
        for pattern, replacement in section.get("rename", []):
            what = re.sub(pattern, replacement, what)
        return headline | {"what": what} | {
            key: {SYNONYMS.get(name, name): each for name, each in headline.get(key, {}).items()}
            for key in ("beside", "beside_rounds")}

    rows = tables.by_workload(map(renamed, headlines_of(results, section["benchmarks"])))
    return tables.with_baseline(rows, section.get("baseline", ""))


def summary(results: Results) -> str:
    """Returns the ratios to Kafka of the sections' chosen workloads, if those are recorded."""
    lines = []
    for section in TEXTS["section"]:
        rows = rows_of(section, results)
        anchor = re.sub(r"[^\w -]", "", section["title"].lower()).replace(" ", "-")
        lines += [[f"[{label}](#{anchor})",
                   *(tables.brief_ratio(row[name], KAFKA) if name in row else ""
                     for name in SUMMARY_COLUMNS)]
                  for workload, label in section.get("summary", {}).items()
                  if KAFKA in tables.peers_of(row := rows.get(workload, {}))]
    return tables.markdown(["workload", *SUMMARY_COLUMNS], lines)


def repeats_text(results: Results, names: Sequence[str]) -> str:
    """Says nothing about runs that were recorded without the stolen time."""
    cases = [each for name in names
             for each in results.get(name, {}).get("round_counts", {}).values()]
    kept, repeated, disturbed = (sum(each[count] for each in cases)
                                 for count in ("kept", "repeated", "disturbed"))
    rest = f" Kept although the host took more than a tenth: {disturbed}." if disturbed else ""
    return f"Rounds checked for stolen time: {kept}. Repeated: {repeated}.{rest}\n" if kept else ""


def section_text(section: dict[str, Any], results: Results) -> str:
    """A section is left out until one of its benchmarks has a figure."""
    names, rows = section["benchmarks"], rows_of(section, results)
    if not rows:
        return ""
    recorded = ", ".join(f"`{name}`" for name in names if headlines_of(results, [name]))
    source = f"Measured by {recorded}.\n{repeats_text(results, names)}"
    return "\n".join(filter(None, [f"\n## {section['title']}\n", section.get("text", "") + source,
                                   *tables.layout(rows)]))


def page(results: Results) -> str:
    listed = {name for section in TEXTS["section"] for name in section.get("benchmarks", [])}
    others = {"title": "Other figures", "benchmarks": sorted(set(results) - listed)}
    sections = [section_text(section, results) for section in [*TEXTS["section"], others]]
    return "".join([NOTICE, TEXTS["head"].format(summary=summary(results)), *sections])


def hardware(run: dict[str, Any]) -> str:
    return str(run["machine"].partition(", load average")[0])


def inventory(text: str, results: Results) -> str:
    """Returns the text of bench/README.md with a current list of the benchmarks."""
    table = "| benchmark | what it measures | hardware of the recorded run | commit |\n"
    table += "|---|---|---|---|\n"
    for name, description in TEXTS["benchmarks"].items():
        recorded = [results[name]] if name in results else []
        runs = [each for run in recorded for each in (run, *run["headlines"]) if "commit" in each]
        machines = ", ".join(dict.fromkeys(map(hardware, runs))) or "not recorded"
        commits = ", ".join(dict.fromkeys(each["commit"] for each in runs))
        table += f"| `{name}` | {description} | {machines} | {commits} |\n"
    return INVENTORY_TABLE.sub(lambda _: table, text, count=1)


def readme(text: str, results: Results) -> str:
    """Returns the README's text with current medians in its table."""
    table = tables.wide_table({
        workload: {name: row[name] for name in SUMMARY_COLUMNS if name in row}
        for workload, row in rows_of(TEXTS["readme"], results).items()
        if workload in TEXTS["readme"]["cases"]})
    table = re.sub(r" \([\d,.]+–[\d,.]+\)|; the disk alone: [\d,]+", "", table)
    return README_TABLE.sub(lambda old: table or old[0], text, count=1)


def load() -> Results:
    return dict(json.loads(RESULTS.read_text(encoding="utf-8")))


def make_pages() -> None:
    results = load()
    PAGE.write_text(page(results), encoding="utf-8")
    INVENTORY.write_text(inventory(INVENTORY.read_text("utf-8"), results), encoding="utf-8")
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
    return new | {"headlines": list(headlines.values()), "results": kept + new["results"],
                  "round_counts": old.get("round_counts", {}) | new.get("round_counts", {})}


def record(name: str, run: dict[str, Any], is_partial: bool = False) -> None:
    """Replaces the benchmark's recorded run or some of its cases, and regenerates the pages."""
    results = load()
    results[name] = merged(results[name], run) if is_partial and name in results else run
    RESULTS.write_text(json.dumps(results, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    make_pages()


if __name__ == "__main__":
    make_pages()
