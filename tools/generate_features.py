# SPDX-License-Identifier: Apache-2.0
"""Generates the names of the gated features from definitions/features.toml."""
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
    return {
        "model/feature_table.h": HEADER.format(
            highest=len(releases), baseline=len(releases) - 1, rows="".join(
                f"    ESK_LEVEL_{each['name'].upper()} = {each['level']},\n" for each in features)),
    }


def generate(root: pathlib.Path) -> dict[str, str]:
    return render((root / "definitions/features.toml").read_text("utf-8"))
