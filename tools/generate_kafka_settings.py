# SPDX-License-Identifier: Apache-2.0
"""Makes esker/kafka_setting_table.c and docs/reference/kafka-settings.md."""
import fnmatch
import json
import pathlib
import tomllib
from typing import Any

OUTCOMES = {"applied": "Applied", "not needed": "Not needed", "ignored": "Ignored with a warning",
            "refused": "Refused"}
FIELDS = {"names", "outcome", "option", "default", "unless", "about"}

SOURCE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/kafka_settings.toml; do not edit. */
#include "esker/kafka/settings_private.h"

const struct eski_kafka_row eski_kafka_rows[] = {{
{rows}    {{0}},
}};
"""

PAGE = """<!-- Made from definitions/kafka_settings.toml; do not edit. -->
# Kafka's broker settings

This page says what `--kafka-config` and `--kafka-env` do with each setting.
[The guide](../guides/moving-from-kafka.md#start-esker-with-kafkas-settings) explains both options,
and `--print-config` shows the result for your settings. A refused setting ends the start.

The variables `KAFKA_NUM_PARTITIONS` and `KAFKA_CFG_NUM_PARTITIONS` both stand for `num.partitions`.
A setting that begins with `ssl.` or `sasl.` may have the prefix `listener.name.NAME.`. A pattern
with `*` covers the settings that no more specific entry names.
"""

Row = dict[str, Any]


def load(text: str) -> list[Row]:
    rows: list[Row] = tomllib.loads(text)["setting"]
    earlier: list[str] = []
    for row in rows:
        if "option" in row:
            row.setdefault("about", f"It sets --{row['option']}.")
        if "default" in row:
            row.setdefault("about", "It sets a --topic-default.")
        if not {"names", "about"} <= set(row) <= FIELDS or row.get("outcome") not in OUTCOMES:
            raise ValueError(f"{row.get('names')}: a row needs `names`, `outcome` and `about`")
        for name in row["names"]:
            if any(fnmatch.fnmatchcase(name, pattern) for pattern in earlier):
                raise ValueError(f"{name}: an earlier pattern hides it")
            earlier.append(name)
    if earlier[-1] != "*":
        raise ValueError("the last row must match every name")
    return rows


def source_row(row: Row, name: str) -> str:
    fields = {"pattern": json.dumps(name), "about": json.dumps(row["about"]),
              "outcome": "ESKI_" + row["outcome"].upper().replace(" ", "_"),
              "option": "ESK_OPTION_" + row.get("option", "count").upper().replace("-", "_")}
    if "default" in row:
        fields["topic_default"] = json.dumps(row["default"] or name)
    if "unless" in row:
        fields["unless"] = f"(const char *const[]){{{json.dumps(row['unless'])[1:-1]}, nullptr}}"
    return "    {" + ", ".join(f".{key} = {value}" for key, value in fields.items()) + "},\n"


def page_row(row: Row) -> str:
    names = ", ".join(f"`{name}`" for name in row["names"])
    unless = " or ".join(f"`{value}`" for value in row.get("unless", []))
    return f"| {names}{unless and f', unless it is {unless}'} | {row['about']} |\n"


def generate(root: pathlib.Path) -> dict[str, str]:
    rows = load((root / "definitions/kafka_settings.toml").read_text("utf-8"))
    page = PAGE
    for outcome, title in OUTCOMES.items():
        page += f"\n## {title}\n\n| settings | remark |\n|---|---|\n"
        page += "".join(page_row(row) for row in rows if row["outcome"] == outcome)
    source = "".join(source_row(row, name) for row in rows for name in row["names"])
    return {"esker/kafka_setting_table.c": SOURCE.format(rows=source),
            "docs/reference/kafka-settings.md": page}
