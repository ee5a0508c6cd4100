# SPDX-License-Identifier: Apache-2.0
"""Lays out recorded headlines (see report.py) as Markdown tables with one row for each workload.

A headline's `what` is "WORKLOAD: FIGURE", or only a workload. Workloads that share figures and are
compared with the same things form a table with a column for each figure. The others share a plain
table.
"""
import collections
from collections.abc import Iterable, Sequence
from statistics import median
from typing import Any

Headline = dict[str, Any]
Row = dict[str, Headline]  # by the name of the figure
Rows = dict[str, Row]  # by the name of the workload

TEXT_COLUMNS = ["workload", "compared with"]
LAST_COLUMNS = ["memory", "idle cores"]
SHOWN_SPREAD = 1.25  # The range is shown if the highest round exceeds the lowest by this factor.


def number(value: float) -> str:
    """1,234; 56.7; 0.89: three digits or more."""
    if abs(value) >= 100 or value == int(value):
        return f"{value:,.0f}"
    return f"{value:#.3g}".rstrip(".")


def rounds_of(headline: Headline, name: str | None = None) -> list[float]:
    """Returns the rounds of Esker, or of what it was compared with, or else the median."""
    if name is None:
        return list(headline.get("rounds", [headline["value"]]))
    return list(headline.get("beside_rounds", {}).get(name, [headline["beside"][name]]))


def ratios(headline: Headline, name: str) -> list[float]:
    """Returns Esker's figure divided by the other one, for each round in which that is not 0."""
    ours, theirs = rounds_of(headline), rounds_of(headline, name)
    if len(ours) != len(theirs):
        theirs = [median(theirs)] * len(ours)
    return [own / other for own, other in zip(ours, theirs, strict=True) if other]


def figure_cell(rounds: list[float], unit: str) -> str:
    spread = f" ({number(min(rounds))}–{number(max(rounds))})" if len(rounds) > 1 else ""
    return number(median(rounds)) + unit + spread


def ratio_cell(headline: Headline, name: str) -> str:
    def text(ratio: float) -> str:
        return f"{ratio:.0f}" if ratio >= 10 else f"{ratio:.{2 if ratio >= 0.095 else 3}f}"

    found = ratios(headline, name)
    spread = f" ({text(min(found))}–{text(max(found))})" if len(found) > 1 else ""
    return text(median(found)) + spread if found else ""


def is_noisy(rounds: list[float]) -> bool:
    return max(rounds) > min(rounds) * SHOWN_SPREAD


def brief(headline: Headline, name: str | None = None, unit: str = "") -> str:
    rounds = rounds_of(headline, name)
    return figure_cell(rounds if is_noisy(rounds) else [median(rounds)], unit)


def brief_ratio(headline: Headline, name: str) -> str:
    cell = ratio_cell(headline, name)
    return cell if cell and is_noisy(ratios(headline, name)) else cell.partition(" ")[0]


def markdown(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    head, *body = (f"| {' | '.join(cells)} |\n" for cells in (header, *rows))
    rule = "".join("---|" if name in TEXT_COLUMNS else "---:|" for name in header)
    return "".join([head, f"|{rule}\n", *body]) if body else ""


def by_workload(headlines: Iterable[Headline]) -> Rows:
    rows: Rows = {}
    for headline in headlines:
        workload, _, figure = headline["what"].partition(": ")
        rows.setdefault(workload, {})[figure] = headline
    return rows


def releases_of(headlines: Iterable[Headline]) -> str:
    return ", ".join(sorted({each["release"] for each in headlines}))


def peers_of(row: Row) -> list[str]:
    """Returns what most of the row's figures are compared with."""
    counts = collections.Counter(name for each in row.values() for name in each["beside"])
    return [name for name, count in counts.items() if 2 * count > len(row)]


def wide_table(rows: Rows) -> str:
    peers = list(dict.fromkeys(name for row in rows.values() for name in peers_of(row)))
    units = {figure: each["unit"] for row in rows.values() for figure, each in row.items()}
    columns = sorted(units, key=LAST_COLUMNS.__contains__)

    def cell(headline: Headline, column: str) -> str:
        unit, beside = headline["unit"] * (headline["unit"] != units[column]), headline["beside"]
        ours = brief(headline, None, unit)
        usual = [brief(headline, name, unit) if name in beside else "–" for name in peers]
        return "; ".join([" / ".join([f"**{ours}**" if peers else ours, *usual]).rstrip(" /–"),
                          *(f"{name}: {brief(headline, name, unit)}"
                            for name in beside if name not in peers)])

    legend = f"The cells give {' / '.join(['**Esker**', *peers])}.\n\n" if peers else ""
    return legend + markdown(
        ["workload", *(f"{name} ({units[name].strip()})".removesuffix(" ()") for name in columns)],
        ([workload, *(cell(row[name], name) if name in row else "" for name in columns)]
         for workload, row in rows.items()))


def plain_table(rows: Rows) -> str:
    lines = [[f"{workload}: {figure}".removesuffix(": "), brief(each, None, each["unit"]),
              " / ".join(each["beside"]),
              " / ".join(brief(each, name, each["unit"]) for name in each["beside"]),
              " / ".join(brief_ratio(each, name) for name in each["beside"])]
             for workload, row in rows.items() for figure, each in row.items()]
    header = ["workload", "Esker", "compared with", "its figure", "ratio"]
    peers = {cells[2] for cells in lines} - {""}
    if len(peers) == 1:
        header[3] = min(peers)
    columns = [[0, 1], [0, 1, 3, 4], [0, 1, 2, 3, 4]][min(len(peers), 2)]
    return markdown([header[at] for at in columns],
                    ([cells[at] for at in columns] for cells in lines))


def layout(rows: Rows) -> list[str]:
    groups: list[Rows] = []
    for workload, row in rows.items():
        for group in groups:
            if any(row.keys() & other.keys() and peers_of(row)[:1] == peers_of(other)[:1]
                   for other in group.values()):
                group[workload] = row
                break
        else:
            groups.append({workload: row})
    wide = [group for group in groups if any(len(row) > 1 for row in group.values())]
    rest = {name: row for name, row in rows.items() if not any(name in group for group in wide)}
    return [*map(wide_table, wide), plain_table(rest)]
