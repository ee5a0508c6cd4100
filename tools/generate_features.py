# SPDX-License-Identifier: Apache-2.0
"""Generates the names of the gated features, and their page, from definitions/features.toml."""
import pathlib
import re
import tomllib

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/features.toml; do not edit. */
#ifndef ESK_MODEL_FEATURE_TABLE_H
#define ESK_MODEL_FEATURE_TABLE_H

enum esk_feature_level {{
{rows}    ESK_FEATURE_LEVEL = {highest}, /* The highest level that this program supports. */
}};

#endif
"""

PAGE = """\
<!-- Made from definitions/features.toml by tools/generate_features.py; do not edit. -->
# Feature levels

A cluster uses a feature only when all its nodes run the release that introduced the feature, or a
later release. [Upgrading](../guides/upgrading.md) explains how a cluster raises its level.

| level | release | feature |
|---|---|---|
{rows}"""


def render(text: str) -> dict[str, str]:
    table = tomllib.loads(text)
    releases, features = table["releases"], table["feature"]
    for feature in features:
        name = feature.get("name", "")
        if set(feature) != {"name", "level", "about"} or not re.fullmatch(r"[a-z]\w+", name):
            raise ValueError(f"{name}: a feature needs a `name` of words, `level` and `about`")
        if not 1 <= feature["level"] <= len(releases):
            raise ValueError(f"{name}: no release has level {feature['level']}; extend `releases`")
    features.sort(key=lambda feature: -feature["level"])
    return {
        "model/feature_table.h": HEADER.format(highest=len(releases), rows="".join(
            f"    ESK_LEVEL_{each['name'].upper()} = {each['level']},\n" for each in features)),
        "docs/reference/feature-levels.md": PAGE.format(rows="".join(
            f"| {each['level']} | {releases[each['level'] - 1]} | {each['about']} |\n"
            for each in features)),
    }


def generate(root: pathlib.Path) -> dict[str, str]:
    return render((root / "definitions/features.toml").read_text("utf-8"))
