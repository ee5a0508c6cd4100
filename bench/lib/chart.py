# SPDX-License-Identifier: Apache-2.0
"""Draws the README's chart: Esker's rate divided by a peer's, with a bar for each workload.

The scale is logarithmic, and every bar begins at 1, so that half a peer's rate is as long to the
left as twice that rate is to the right.
"""
import html
import math
from typing import NamedTuple

TITLE = "Esker's rate divided by the other's, when both flush"
WIDTH, MARGIN, AXIS_LEFT, AXIS_RIGHT, FIRST_ROW_Y, ROW_HEIGHT = 820, 16, 420, 770, 46, 42
STYLE = ("text{font:14px sans-serif;fill:#1f2328}.title{font-size:16px;font-weight:bold}"
         ".note{font-size:12px;fill:#59636e}")


class Bar(NamedTuple):
    label: str
    peer: str
    ratio: float
    ratio_text: str


def text(x: float, y: float, words: str, kind: str = "label", anchor: str = "start") -> str:
    return (f'<text x="{x:.0f}" y="{y:.0f}" class="{kind}" text-anchor="{anchor}">'
            f"{html.escape(words)}</text>")


def svg(bars: list[Bar]) -> str:
    exponents = [0, *(math.log2(bar.ratio) for bar in bars)]
    lowest, highest = math.floor(min(exponents)), max(math.ceil(max(exponents)), 1)
    bottom = FIRST_ROW_Y + len(bars) * ROW_HEIGHT

    def x_of(exponent: float) -> float:
        return AXIS_LEFT + (AXIS_RIGHT - AXIS_LEFT) * (exponent - lowest) / (highest - lowest)

    lines = [(f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{bottom + 32}" '
              f'viewBox="0 0 {WIDTH} {bottom + 32}">'), f"<style>{STYLE}</style>",
             # The opaque background keeps the text readable on dark pages.
             '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
             text(MARGIN, 28, TITLE, "title")]
    for exponent in range(lowest, highest + 1):
        x, colour = x_of(exponent), "#e3e7eb" if exponent else "#1f2328"
        lines += [f'<path d="M{x:.0f} {FIRST_ROW_Y}V{bottom}" stroke="{colour}"/>',
                  text(x, bottom + 18, f"{2 ** exponent:g}" if exponent else "equal", "note",
                       "middle")]
    for row, bar in enumerate(bars):
        y = FIRST_ROW_Y + row * ROW_HEIGHT
        left, right = sorted([x_of(0), x_of(math.log2(bar.ratio))])
        lines += [text(MARGIN, y + 18, bar.label),
                  text(MARGIN, y + 33, f"against {bar.peer}", "note"),
                  (f'<rect x="{left:.1f}" y="{y + 11}" width="{right - left:.1f}" height="20" '
                   f'fill="{"#0b6bcb" if bar.ratio > 1 else "#bc4c00"}"/>'),
                  text(right + 6, y + 26, bar.ratio_text)]
    return "\n".join([*lines, "</svg>\n"])
