# SPDX-License-Identifier: Apache-2.0
"""Generates docs/reference/performance.md, and the README's table and chart.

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
import collections
import json
import pathlib
import re
import tomllib
from collections.abc import Mapping, Sequence
from statistics import median
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING or __package__:
    from . import chart, tables
else:  # This file runs as a script.
    import chart
    import tables

ROOT = pathlib.Path(__file__).resolve().parents[2]
RESULTS = ROOT / "bench" / "results.json"
PAGE = ROOT / "docs/reference/performance.md"
README = ROOT / "README.md"
CHART = ROOT / "docs/images/equal-guarantees.svg"
TEXTS = tomllib.loads((ROOT / "bench" / "benchmarks.toml").read_text(encoding="utf-8"))
STEPS = TEXTS["steps"]
RELEASE = (ROOT / "VERSION").read_text(encoding="utf-8").strip()

Results = dict[str, dict[str, Any]]  # the latest run of each step, by the step's name

NOTICE = ("<!-- Made from bench/results.json and benchmarks.toml by bench/lib/report.py; "
          "do not edit. -->\n")
TAILS = {"p99.9": 0.999, "longest wait": 1}  # the share of the records that waited no longer
IDLE = "idle cores"
KAFKA = "Kafka, without fsync"
EARLIER_RELEASE = re.compile(r"Esker \d")  # A step may measure one, but the page leaves it out.
README_PART = re.compile(r"(?s)(?<=<!-- Made by bench/lib/report.py -->\n).*(?=<!-- end -->)")


class Comparison(NamedTuple):
    """One of Esker's rates beside that of the fastest peer."""
    workload: str
    headline: tables.Headline
    peer: str

    @property
    def ratio(self) -> float:
        return median(tables.ratios(self.headline, self.peer))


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


def shown_headlines(section: dict[str, Any], results: Results, step: str) -> list[tables.Headline]:
    """Returns the step's figures of the section's workloads, beside the section's peers only."""
    shown = []
    for each in headlines_of(results, [step]):
        peers = [name for name in each["beside"] if not EARLIER_RELEASE.match(name)]
        beside = {name: each["beside"][name] for name in peers
                  if re.search(section.get("peers", ""), name)}
        if (beside or not peers) and re.search(section.get("workloads", ""), each["what"]):
            shown.append(each | {"beside": beside})
    return shown


def rows_of(section: dict[str, Any], results: Results) -> tables.Rows:
    return tables.by_workload(each for step in section["steps"]
                              for each in shown_headlines(section, results, step))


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


def origin(headline: tables.Headline) -> str:
    return f"Esker {headline['release']} on {hardware(headline)}"


def section_text(section: dict[str, Any], results: Results, usual_origin: str) -> str:
    """A section is left out until one of its steps has a figure."""
    steps = collections.defaultdict(list)
    for step in section["steps"]:
        for each in sorted(set(map(origin, shown_headlines(section, results, step)))):
            steps["" if each == usual_origin else f", with {each}"].append(step)
    if not steps:
        return ""
    names = [step for each in steps.values() for step in each]
    source = "".join(f"Measured by `--step {' '.join(each)}`{note}.\n"
                     for note, each in steps.items())
    return "\n".join(filter(None, [
        f"\n### {section['title']}\n", section["text"], *tables.layout(rows_of(section, results)),
        source + repeats_text(results, names) + warmup_text(results, names)]))


def page(results: Results) -> str:
    origins = collections.Counter(map(origin, headlines_of(results, list(results))))
    [(usual, _)] = origins.most_common(1)
    sentence = "All figures" if len(origins) == 1 else "Unless a section names others, the figures"
    parts = [NOTICE, TEXTS["head"].format(origin=f"{sentence} are those of {usual}.")]
    for group, title in TEXTS["groups"].items():
        if text := "".join(section_text(section, results, usual) for section in TEXTS["section"]
                           if section["group"] == group):
            parts += [f"\n## {title}\n", text]
    return "".join(parts)


def flushed_rates(results: Results) -> list[Comparison]:
    """Returns every rate at which both Esker and a peer flush."""
    return [Comparison(workload, rate, max(rate["beside"], key=rate["beside"].get))
            for section in TEXTS["section"] if section["group"] == "flushed"
            for workload, row in rows_of(section, results).items()
            if (rate := row.get("rate") or row.get("")) and rate["beside"]]


def readme_rows(results: Results) -> dict[str, Comparison]:
    """Returns the chosen rates that are recorded, and then Esker's worst, by their labels."""
    rates, labels = flushed_rates(results), TEXTS["readme"]
    worst = min(rates, key=lambda each: each.ratio)
    chosen = {label: each for workload, label in labels.items() for each in rates
              if each.workload == workload and each is not worst}
    return chosen | {f"Esker's worst: {labels.get(worst.workload, worst.workload)}": worst}


def readme_part(results: Results) -> str:
    rates, rows = flushed_rates(results), readme_rows(results)
    origins = [each.headline for each in rows.values()]
    table = tables.markdown(["workload", "Esker", "compared with", "its rate", "ratio"], (
        [label, f"**{tables.number(headline['value'])}**{headline['unit']}", peer,
         tables.number(headline["beside"][peer]), tables.ratio_cell(headline, peer).split()[0]]
        for label, (_, headline, peer) in rows.items()))
    higher = sum(each.ratio > 1.1 for each in rates)
    lower = sum(each.ratio < 0.9 for each in rates)
    return str(TEXTS["verdict"]).format(
        higher=higher, lower=lower, equal=len(rates) - higher - lower, count=len(rates),
        table=table,
        releases=tables.releases_of(origins).replace(", ", " and "),
        machines=" or ".join(sorted(set(map(hardware, origins)))))


def readme(text: str, results: Results) -> str:
    return README_PART.sub(lambda _: readme_part(results), text)


def readme_chart(results: Results) -> str:
    return chart.svg([chart.Bar(label.replace("`", ""), each.peer, each.ratio,
                                tables.ratio_cell(each.headline, each.peer).split()[0])
                      for label, each in readme_rows(results).items()])


def load() -> Results:
    return dict(json.loads(RESULTS.read_text(encoding="utf-8")))


def make_pages() -> None:
    results = load()
    PAGE.write_text(page(results), encoding="utf-8")
    README.write_text(readme(README.read_text(encoding="utf-8"), results), encoding="utf-8")
    CHART.write_text(readme_chart(results), encoding="utf-8")


def record(step: str, run: dict[str, Any]) -> None:
    """Replaces the step's recorded run, and regenerates the pages."""
    results = load() | {step: run}
    RESULTS.write_text(json.dumps(results, ensure_ascii=False, indent=1) + "\n", encoding="utf-8")
    make_pages()


if __name__ == "__main__":
    make_pages()
