# SPDX-License-Identifier: Apache-2.0
"""Draws docs/images/NAME.svg from docs/diagrams/NAME.dot with Graphviz.

The pictures are committed, because the Markdown pages are also read without a build. Versions of
Graphviz draw differently, so a picture is drawn again only when its source has changed.
"""
import hashlib
import pathlib
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[1]
# The background is white, so that a picture is readable on a dark page too.
STYLE = ["-Gbgcolor=white", "-Gpad=0.15", "-Granksep=0.35", "-Nshape=box", "-Nstyle=filled",
         "-Nfillcolor=#e8f0f8", "-Ncolor=#44607a", "-Ecolor=#44607a", "-Nfontsize=13",
         "-Efontsize=12", "-Nfontname=Helvetica", "-Efontname=Helvetica"]


def picture_of(source: pathlib.Path) -> pathlib.Path:
    return source.parents[1] / "images" / f"{source.stem}.svg"


def mark_of(source: pathlib.Path) -> str:
    digest = hashlib.sha256(source.read_bytes() + " ".join(STYLE).encode()).hexdigest()[:16]
    return f"<!-- tools/diagrams.py has drawn this from {source.name} ({digest}). -->\n"


def outdated(root: pathlib.Path = ROOT) -> list[pathlib.Path]:
    """Returns the sources whose pictures are missing, or were drawn from another text."""
    return [source for source in sorted(root.glob("docs/diagrams/*.dot"))
            if not picture_of(source).exists()
            or not picture_of(source).read_text("utf-8").endswith(mark_of(source))]


def draw(source: pathlib.Path) -> None:
    picture = subprocess.check_output(["dot", "-Tsvg", *STYLE, source], encoding="utf-8")
    picture_of(source).write_text(picture[picture.index("<svg"):] + mark_of(source), "utf-8")
