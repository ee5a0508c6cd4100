# SPDX-License-Identifier: Apache-2.0
"""Builds the manual as a site with a search, which needs neither a network nor a web server.

Sphinx reads the Markdown pages where they are. Each of its warnings fails the build, so a link to
a missing page, heading or file does too.
"""
import argparse
import os
import pathlib
import shutil
import subprocess
import sys

import diagrams

ROOT = pathlib.Path(__file__).resolve().parents[1]


def build(source: pathlib.Path, site: pathlib.Path) -> bool:
    """Reads all pages again, because Sphinx checks only the links of the pages that it reads."""
    result = subprocess.run(
        [sys.executable, "-B", "-m", "sphinx", "--quiet", "--fail-on-warning", "--fresh-env",
         "--jobs=auto", f"--conf-dir={ROOT / 'tools/site'}", f"--doctree-dir={site}/.doctrees",
         source, site], env=os.environ | {"ESKER_SITE_SOURCE": str(source)}, check=False)
    shutil.rmtree(site / ".doctrees", ignore_errors=True)
    if result.returncode == 0:
        shutil.copy(site / "README.html", site / "index.html")
    return result.returncode == 0


def main() -> int:
    argparse.ArgumentParser(prog="./do docs", description=__doc__).parse_args()
    for source in diagrams.outdated():
        diagrams.draw(source)
    site = ROOT / "build" / "site"
    shutil.rmtree(site, ignore_errors=True)
    if not build(ROOT, site):
        return 1
    print(f"Open {site / 'index.html'} in a browser.")
    return 0


if __name__ == "__main__":
    sys.exit(main())
