# SPDX-License-Identifier: Apache-2.0
"""Draws the README's chart from the headlines of the step `mixed`.

Each panel shows one figure for one workload, with a bar for Esker and for everything that it was
compared with. Each panel has its own scale, which starts at zero.
"""
import html
from typing import Any

# The headline, the panel's title, and the panel's subtitle.
PANELS = [
    ("20,000/s, keyed, 100 partitions: broker CPU per record",
     "Broker CPU per record", "at 20,000 records/s; lower is better"),
    ("20,000/s, keyed, 100 partitions: end-to-end p99",
     "End-to-end latency, p99", "at 20,000 records/s; lower is better"),
    ("full speed, keyed, 100 partitions: rate",
     "Highest rate", "in records/s; higher is better"),
]
CAPTION = "One broker, Kafka's protocol, keyed 1 KiB records in 100 partitions"
OURS = "Esker, with fsync"
MARGIN, PANEL_WIDTH, BAR_WIDTH_MAX, FIRST_BAR_Y, ROW_HEIGHT = 16, 270, 175, 76, 40
STYLE = ("text{font:13px sans-serif;fill:#1f2328}.title{font-size:15px;font-weight:bold}"
         ".note{font-size:12px;fill:#59636e}")


def text(x: float, y: float, words: str, kind: str = "label") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" class="{kind}">{html.escape(words)}</text>'


def bars(x: int, headline: dict[str, Any]) -> list[str]:
    values = {OURS: headline["value"], **headline["beside"]}
    unit = headline["unit"].removesuffix(" records/s")
    shapes = []
    for row, (name, value) in enumerate(values.items()):
        y = FIRST_BAR_Y + row * ROW_HEIGHT
        width = BAR_WIDTH_MAX * value / max(values.values())
        colour = "#0b6bcb" if name.startswith("Esker") else "#8c959f"
        shapes += [text(x, y - 5, name),
                   f'<rect x="{x}" y="{y}" width="{width:.1f}" height="16" fill="{colour}"/>',
                   text(x + width + 6, y + 13, f"{value:,.{0 if value >= 100 else 1}f}{unit}")]
    return shapes


def svg(run: dict[str, Any]) -> str:
    """Returns the chart of a recorded run. Raises KeyError if the run lacks a panel's headline."""
    headlines = {each["what"]: each for each in run["headlines"]}
    rows = 1 + max(len(headlines[what]["beside"]) for what, _, _ in PANELS)
    width, height = MARGIN + PANEL_WIDTH * len(PANELS), FIRST_BAR_Y + rows * ROW_HEIGHT + MARGIN
    lines = [(f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
              f'viewBox="0 0 {width} {height}">'), f"<style>{STYLE}</style>",
             # The opaque background keeps the text readable on dark pages.
             '<rect width="100%" height="100%" rx="6" fill="#fff"/>']
    for column, (what, title, subtitle) in enumerate(PANELS):
        x = MARGIN + column * PANEL_WIDTH
        lines += [text(x, 28, title, "title"), text(x, 46, subtitle, "note"),
                  *bars(x, headlines[what])]
    origin = headlines[PANELS[0][0]]
    caption = f"{CAPTION}, on {origin['machine'].partition(' (')[0]}. Esker {origin['release']}."
    lines.append(text(MARGIN, height - 14, caption, "note"))
    return "\n".join([*lines, "</svg>\n"])
