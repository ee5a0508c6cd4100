# SPDX-License-Identifier: Apache-2.0
"""Makes broker/report/health_table.h, .c and docs/reference/health.md from
definitions/health.toml."""
import json
import pathlib
import re
import tomllib
from typing import Any

Row = dict[str, Any]

REQUIRED = {"name", "severity", "cause", "effect", "remedy"}
OPTIONAL = {"partitions", "nodes", "text", "follows", "outage_remedy", "reported_as", "silence",
            "exceptions"}
SENTENCES = ("cause", "effect", "remedy", "outage_remedy")
STATUSES = {"warning": "HEALTHY", "degraded": "DEGRADED", "unavailable": "UNAVAILABLE"}
SILENCES = {"any": "; can be silenced", "named": "; can be silenced with `--reason`"}
WORDS = r"[^][{}|]*"
NAMES = ("subject|argument|time|detail|figure|outcome|advice|count|"
         "topic|topic_argument|partition|offset|next_offset")
VALUE = re.compile(rf"\{{(?:{NAMES})(?:=({WORDS}))?\}}")
NUMBER = re.compile(rf"\{{({WORDS})\|{WORDS}\}}")
BRACKETS = re.compile(r"\[[^][]*\]")

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/health.toml; do not edit. */
#pragma once

enum esk_reason {{
{codes}    ESK_REASON_COUNT
}};
"""

SOURCE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/health.toml; do not edit. */
#include "broker/cluster/health/conditions.h"
#include "broker/report/health.h"

const struct esk_reason_description esk_reason_table[ESK_REASON_COUNT] = {{
{rows}}};

const struct esk_limit_warning esk_limit_warning_table[] = {{
{limits}}};
"""

DOCUMENT = """<!-- Made from definitions/health.toml by tools/generate_health.py; do not edit. -->
# Health reasons and their remedies

`esk status` and the console report these problems. The worst severity is the cluster's verdict.
A warning changes neither the verdict nor readiness, and ends with its cause. `esk status` shows the
five worst; `--all` and the console show up to five of each row. Warnings about
clients, groups, queues and transactions need an admin key. If a warning describes intended
behaviour, you can [silence it](../guides/monitoring.md#silencing-a-warning). The metrics of lags
and refusals keep their values under a silence.

| reason | severity | cause | effect | remedy |
|---|---|---|---|---|
{rows}
## What only the alert rules report

Each of [the supplied alert rules](../../monitoring/prometheus-rules.yml) has a reason above, except
for those that need the history in Prometheus:
{history}.
"""


def check(row: Row, rows: list[Row]) -> None:
    name = row.get("name", "?")
    if not REQUIRED <= set(row) <= REQUIRED | OPTIONAL or row["severity"] not in STATUSES:
        raise ValueError(f"{name}: a field is missing or unknown, or the severity is unknown")
    if row["severity"] != "warning" and not ("text" in row and {"nodes", "partitions"} & set(row)):
        raise ValueError(f"{name}: only a warning may lack text, or both nodes and partitions")
    if "silence" in row and (row["severity"] != "warning" or row["silence"] not in SILENCES):
        raise ValueError(f"{name}: only a warning may have silence, which is any or named")
    causes = {other.get("name") for other in rows if "nodes" in other and "follows" not in other}
    if not set(row.get("follows", [])) <= causes:
        raise ValueError(f"{name}: it may follow only reasons about nodes that follow no other")
    for field in SENTENCES:
        rest = NUMBER.sub("", VALUE.sub("", row.get(field, "")))
        if re.search(r"[{}|]", rest) or re.search(r"[][]", BRACKETS.sub("", rest)):
            raise ValueError(f"{name}: {field} has an unknown value or an unbalanced bracket")


def source_row(row: Row) -> str:
    fields = {field: json.dumps(row[field]) for field in ("name", "text", *SENTENCES)
              if field in row}
    fields["name"] = json.dumps(row.get("reported_as", row["name"]))
    fields["status"] = f"ESK_HEALTH_{STATUSES[row['severity']]}"
    if "partitions" in row:
        fields["partitions"] = f"ESK_PARTITION_{row['name'].upper()}"
    if "nodes" in row:
        fields["nodes"] = f"ESK_CONDITION_{row['nodes']}"
    if "silence" in row:
        fields["silence"] = f"ESK_SILENCE_{row['silence'].upper()}"
    for cause in row.get("follows", []):
        fields[f"follows[ESK_REASON_{cause.upper()}]"] = "true"
    return "    {" + ", ".join(f".{name} = {value}" for name, value in fields.items()) + "},\n"


def limit_row(limit: Row) -> str:
    refusal = "nullptr" if "reasons" in limit else json.dumps(limit["refusal"])
    remedy = f"{limit['remedy']} See {limit['shown_by']}."
    return f"    {{{limit.get('warn_percent', 0)}, {refusal}, {json.dumps(remedy)}}},\n"


def alerts_text(alerts: list[Row], limits: list[Row], rows: list[Row]) -> str:
    """Raises ValueError unless each alert rule has reasons in the status or needs history."""
    names = {row["name"] for row in rows}
    for rule in alerts:
        if bool(rule.get("reasons")) == bool(rule.get("needs_history")):
            raise ValueError(f"the alert {rule['name']} needs either reasons or needs_history")
    for rule in alerts + limits:
        if unknown := set(rule.get("reasons", [])) - names:
            raise ValueError(f"{rule['name']}: {', '.join(sorted(unknown))} is no health reason")
    return ", ".join(f"`Esker{rule['name']}`" for rule in alerts if rule.get("needs_history"))


def page_text(row: Row, field: str) -> str:
    subject = "a topic" if "partitions" in row else "a node"
    text = NUMBER.sub(r"\1", BRACKETS.sub("", row[field]))
    text = VALUE.sub(lambda value: value[1] or subject, text)
    text = re.sub(r"docs/(\w+/([\w-]+)\.md)", r"[\2](../\1)", text)
    return text[0].upper() + text[1:] if text else "It depends on the case."


def page_row(row: Row) -> str:
    cause, effect, remedy = (page_text(row, field) for field in SENTENCES[:3])
    if "outage_remedy" in row:
        remedy += f" **If writes fail:** {page_text(row, 'outage_remedy')}"
    if "exceptions" in row:
        cause += f" **Exceptions:** {row['exceptions']}"
    name = row.get("reported_as", row["name"])
    severity = row["severity"] + SILENCES.get(row.get("silence", ""), "")
    return f"| `{name}` | {severity} | {cause} | {effect} | {remedy} |\n"


def generate(root: pathlib.Path) -> dict[str, str]:
    rows = tomllib.loads((root / "definitions/health.toml").read_text("utf-8"))["reason"]
    for row in rows:
        check(row, rows)
    codes = "".join(f"    ESK_REASON_{row['name'].upper()},\n" for row in rows)
    limits = tomllib.loads((root / "definitions/limits.toml").read_text("utf-8"))["limit"]
    alerts = tomllib.loads((root / "definitions/metrics.toml").read_text("utf-8"))["alert"]
    source = SOURCE.format(rows="".join(map(source_row, rows)),
                           limits="".join(map(limit_row, limits)))
    page = DOCUMENT.format(rows="".join(map(page_row, rows)),
                           history=alerts_text(alerts, limits, rows))
    return {"broker/report/health_table.h": HEADER.format(codes=codes),
            "broker/report/health_table.c": source, "docs/reference/health.md": page}
