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
INVENTORY_TABLE = re.compile(r"^\| benchmark \|.*\n(?:\|.*\n)*", re.MULTILINE)

Results = dict[str, dict[str, Any]]  # the latest run of each benchmark, by the benchmark's name

NOTICE = ("<!-- Made from bench/results.json and benchmarks.toml by bench/lib/report.py; "
          "do not edit. -->\n")
MIXED_PREFIX = chart.PREFIX
TAILS = {"p99.9": 0.999, "longest wait": 1}  # the share of the records that waited no longer
IDLE = "idle cores"
MIXED_COLUMNS = ["rate", "broker CPU per record", "end-to-end p99", *TAILS, "memory", IDLE]
OPTIONAL_COLUMNS = [*TAILS, IDLE]  # A table has them only if one of its rows does.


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
    used = {column for brokers in cases.values() for cells in brokers.values() for column in cells}
    columns = [name for name in MIXED_COLUMNS if name in used or name not in OPTIONAL_COLUMNS]
    table = f"| workload | broker | {' | '.join(columns)} |\n|---|---|{'---:|' * len(columns)}\n"
    for title, brokers in cases.items():
        for row, (broker, cells) in enumerate(brokers.items()):
            figures = " | ".join(cells.get(column, "") for column in columns)
            table += f"| {'' if row else title} | {broker} | {figures} |\n"
    return table if cases else ""


def plain_table(headlines: list[dict[str, Any]], prefix: str) -> str:
    """Returns a row for each figure and each comparison. The rows omit the prefix, and those of
    one workload stay together."""
    workloads = [headline["what"].partition(": ")[0] for headline in headlines]
    headlines = sorted(headlines, key=lambda each: workloads.index(each["what"].partition(": ")[0]))
    rows = [cells for headline in headlines if not headline["what"].startswith(MIXED_PREFIX)
            for cells in headline_rows(headline | {"what": headline["what"].removeprefix(prefix)})]
    width = 5 if any(cells[2] for cells in rows) else 2
    table = [["workload", "Esker", "compared with", "its figure", "ratio"], *rows]
    lines = [f"| {' | '.join(cells[:width])} |\n" for cells in table]
    lines.insert(1, f"|{'|'.join(['---', '---:', '---', '---:', '---:'][:width])}|\n")
    return "".join(lines) if rows else ""


def repeats_text(results: Results, names: Sequence[str]) -> str:
    """Says nothing about runs that were recorded without the stolen time."""
    cases = [each for name in names
             for each in results.get(name, {}).get("round_counts", {}).values()]
    kept, repeated, disturbed = (sum(each[count] for each in cases)
                                 for count in ("kept", "repeated", "disturbed"))
    rest = f" Kept although the host took more than a tenth: {disturbed}." if disturbed else ""
    return f"Rounds checked for stolen time: {kept}. Repeated: {repeated}.{rest}\n" if kept else ""


def section_text(section: dict[str, Any], results: Results) -> str:
    """A section that lists benchmarks is left out until one of them has a figure."""
    names = section.get("benchmarks", [])
    headlines = headlines_of(results, names)
    tables = [mixed_table(headlines), plain_table(headlines, section.get("prefix", ""))]
    if "benchmarks" in section and not any(tables):
        return ""
    recorded = ", ".join(f"`{name}`" for name in names if headlines_of(results, [name]))
    source = recorded and f"Measured by {recorded}.\n{repeats_text(results, names)}"
    return "\n".join(filter(None, [f"\n## {section['title']}\n", section.get("text", "") + source,
                                   *tables]))


def page(results: Results) -> str:
    listed = {name for section in TEXTS["section"] for name in section.get("benchmarks", [])}
    others = {"title": "Other figures", "benchmarks": sorted(set(results) - listed)}
    sections = [section_text(section, results) for section in [*TEXTS["section"], others]]
    return "".join([NOTICE, TEXTS["head"], *sections])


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
    headlines = headlines_of(results, TEXTS["readme"]["benchmarks"])
    table = mixed_table([each for each in headlines if not each["what"].endswith(IDLE)],
                        TEXTS["readme"]["cases"])
    table = re.sub(r" \([\d,.]+–[\d,.]+\)", "", table)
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
