# SPDX-License-Identifier: Apache-2.0
"""Generates the names of the gated features, and their page, from definitions/features.toml."""
import pathlib
import re
import tomllib

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/features.toml; do not edit. */
#pragma once

enum esk_feature_level {{
{rows}    ESK_BASELINE_LEVEL = {baseline}, /* The previous release's level. */
    ESK_FEATURE_LEVEL = {highest}, /* The highest level that this program supports. */
}};
"""

PAGE = """\
<!-- Made from definitions/features.toml by tools/generate_features.py; do not edit. -->
# Feature levels

Release {release} has feature level {highest}.
[Upgrading](../guides/upgrading.md#feature-levels) explains what a level is.

{features}"""
FEATURES = "A cluster uses these features only when all its nodes run that release:\n\n"
NO_FEATURES = "No feature waits for this level, so an upgraded node uses all features at once.\n"


def render(text: str) -> dict[str, str]:
    table = tomllib.loads(text)
    releases, features = table["releases"], table.get("feature", [])
    for feature in features:
        name = feature.get("name", "")
        if set(feature) != {"name", "level", "about"} or not re.fullmatch(r"[a-z]\w+", name):
            raise ValueError(f"{name}: a feature needs a `name` of words, `level` and `about`")
        if feature["level"] != len(releases):
            raise ValueError(f"{name}: only level {len(releases)} has gates; delete older gates, "
                             "or extend `releases`")
    rows = "".join(f"- {each['about']}\n" for each in features)
    return {
        "model/feature_table.h": HEADER.format(
            highest=len(releases), baseline=len(releases) - 1, rows="".join(
                f"    ESK_LEVEL_{each['name'].upper()} = {each['level']},\n" for each in features)),
        "docs/reference/feature-levels.md": PAGE.format(
            highest=len(releases), release=releases[-1],
            features=FEATURES + rows if rows else NO_FEATURES),
    }


def generate(root: pathlib.Path) -> dict[str, str]:
    return render((root / "definitions/features.toml").read_text("utf-8"))
