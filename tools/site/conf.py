# SPDX-License-Identifier: Apache-2.0
"""Sphinx's settings for the site that tools/manual_site.py builds from the Markdown pages.

The pages are written to be read in the repository too, so they have no directives. The navigation
is taken from the lists in docs/README.md while the pages are read.
"""
import os
import pathlib
import re
from typing import Any

from sphinx.search.en import SearchEnglish

ROOT = pathlib.Path(os.environ["ESKER_SITE_SOURCE"])
LINK = re.compile(r"\[([^\]\[]*)\]\(([^)#:\s]+)(?:#[^)]*)?\)")

project = "Esker"
release = (ROOT / "VERSION").read_text("ascii").strip()
extensions = ["myst_parser"]
source_suffix = {".md": "markdown"}
root_doc = "README"
include_patterns = ["*.md", "docs/**", "bench/**", "console/*.md", "definitions/**", "src/*.md",
                    "tests/*.md", "tests/*/*.md"]
myst_heading_anchors = 6
myst_enable_extensions = ["strikethrough"]
smartquotes = False  # It would turn an option's two hyphens into a dash.
highlight_language = "none"
# Examples of output are shortened, and so are not always valid in their language.
suppress_warnings = ["misc.highlighting_failure", "toc.not_included"]
html_theme = "furo"
html_title = f"Esker {release}"
html_static_path = ["static"]
html_css_files = ["manual.css"]
html_copy_source = html_show_copyright = html_use_index = False


# mypy sees Sphinx only after a build of the site.
class SearchWithOptions(SearchEnglish):  # type: ignore[misc, unused-ignore]
    """Treats a name such as --flush-delay as one word too, in the index and in a query."""

    js_splitter_code = r"""
        var splitQuery = (query) => query
            .replace(/--(\w[\w-]*)/g, (option, name) => name.replaceAll("-", "_"))
            .split(/[^\p{Letter}\p{Number}_]+/u).filter((word) => word);
    """

    def split(self, input: str) -> list[str]:
        options = [name.replace("-", "_") for name in re.findall(r"--(\w[\w-]*)", input)]
        return [*super().split(input), *options]


def navigation(index: str) -> str:
    """Returns a hidden table of contents for each section of the manual's index."""
    tables, seen = [], {root_doc}
    for section in re.split(r"^## ", index, flags=re.MULTILINE)[1:]:
        names = [os.path.normpath(f"docs/{target}").removesuffix(".md")
                 for _, target in LINK.findall(section) if target.endswith(".md")]
        names = [name for name in dict.fromkeys(names) if name not in seen]
        seen.update(names)
        tables.append("\n".join(["```{toctree}", ":hidden:", f":caption: {section.splitlines()[0]}",
                                 *names, "```"]))
    return "\n\n".join(tables)


def prepare_page(_application: Any, name: str, source: list[str]) -> None:
    """A site cannot show a directory, so a link to one becomes its text."""
    folder = (ROOT / name).parent
    source[0] = LINK.sub(lambda link: link[1] if (folder / link[2]).is_dir() else link[0],
                         source[0])
    if name == root_doc:
        source[0] += "\n\n" + navigation((ROOT / "docs/README.md").read_text("utf-8"))


def setup(application: Any) -> dict[str, bool]:
    application.add_search_language(SearchWithOptions)
    application.connect("source-read", prepare_page)
    return {"parallel_read_safe": True}
