# SPDX-License-Identifier: Apache-2.0
"""Makes observe/limit_table.h, .c and docs/reference/limits.md from definitions/limits.toml."""
import json
import pathlib
import re
import tomllib
from typing import Any

from generate_metrics import Invalid

Row = dict[str, Any]

REQUIRED = {"name", "counts", "bound", "refusal", "remedy", "shown_by"}

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/limits.toml; do not edit. */
#pragma once

enum esk_limit {{
{codes}}};

#define ESK_LIMIT_COUNT {count}

struct esk_limit_description {{
    const char *name;
    const char *remedy;
}};

/* Indexed by enum esk_limit. */
extern const struct esk_limit_description esk_limit_table[ESK_LIMIT_COUNT];
"""

SOURCE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/limits.toml; do not edit. */
#include "observe/limit_table.h"

const struct esk_limit_description esk_limit_table[ESK_LIMIT_COUNT] = {{
{rows}}};
"""

DOCUMENT = """<!-- Made from definitions/limits.toml by tools/generate_limits.py; do not edit. -->
# Limits

This page lists the limits at which a broker refuses or delays work. They are reported in four ways:

- **`esk status`** [warns](health.md) of a limit that keeps being reached.
- **The log** gets a warning with the event `limit-reached` at the first refusal, and then at most
  every ten seconds. The field `limit` has the name from the table, and the field `refusals` has
  the number of refusals since the broker started.
- **[Metrics](metrics.md)** show `esker_limit_used`, `esker_limit_max` and
  `esker_limit_refusals_total`, each with the label `limit`. A limit that does not apply, such as
  the connection limit of a listener that is off, has a maximum of 0.
- **[An alert rule](../../monitoring/prometheus-rules.yml)** fires on refusals. If the table gives
  a percentage, the rule also fires when usage stays above that percentage.

Before you raise `--memory`, check that [the process still fits](../guides/production.md#memory).
The memory limits for partitions, groups and transactional ids are proportional to `--memory`, but
this memory is used in addition to the `--memory` budget. A broker always opens its existing data,
even after you lower `--memory`; it only refuses to add more. In a cluster, give all nodes the same
`--memory`, because the leader of the
[catalogue](../guides/concepts.md#glossary) applies its own partition limit to
every node.

The limits for groups, members and share sessions refuse only new ones. Those that exist can grow,
for example when a topic gets more partitions, until usage approaches twice the maximum. The growth
of the largest is refused first.

A maximum that is given as a plain number is built into the broker. Any other maximum depends on
the option or the resource that the table names. Some limits apply to each
[shard](../guides/concepts.md#glossary)
separately, and the metric then shows the fullest shard. In the column *at the limit*, a number is
an HTTP status and a name in capitals is a Kafka error.

| limit | what is counted | shown by | maximum | at the limit | what to do | alert |
|---|---|---|---|---|---|---|
{rows}
The [HTTP API](http-api.md) and the [options](options.md) describe the limits on a single request,
such as the maximum length of a name.

## Routes with a concurrency limit

The memory for a large listing, such as `/metrics`, grows with the number of partitions, groups or
clients. Each shard therefore serves only as many requests of such a route at a time as
[its description](http-api.md) says. Admin keys and keys with Describe on the cluster share a
separate limit of the same size, so other keys cannot make them wait.

A request beyond a route's concurrency limit waits, without a time limit, until an earlier response
has been sent or its connection has closed. It gets 503 instead if its client has closed the sending
side, if the broker is stopping, or if it arrived beyond the limit `connections`. These refusals
count towards the limit `request_memory`.
"""


def load(text: str) -> list[Row]:
    """Returns the table's rows, or raises Invalid."""
    limits: list[Row] = tomllib.loads(text).get("limit", [])
    names = [limit.get("name", "?") for limit in limits]
    for name, limit in zip(names, limits, strict=True):
        if not REQUIRED <= set(limit) <= REQUIRED | {"warn_percent", "reasons"}:
            raise Invalid(f"{name}: needs {', '.join(sorted(REQUIRED))}; may have warn_percent")
        if not re.fullmatch(r"[a-z][a-z_]*", name) or names.count(name) > 1:
            raise Invalid(f"{name}: the name must be unique and in small letters")
        if not 0 < limit.get("warn_percent", 1) < 100:
            raise Invalid(f"{name}: warn_percent must be from 1 to 99")
    return limits


def alert(limit: Row) -> Row:
    """The limit's rule, in the form of an [[alert]] of definitions/metrics.toml."""
    chosen = f"{{limit='{limit['name']}'}}"
    expression = f"increase(${{limit_refusals_total}}{chosen}[10m]) > 0"
    state = "has been reached"
    if "warn_percent" in limit:
        expression += (f" or ${{limit_used}}{chosen} / (${{limit_max}}{chosen} > 0)"
                       f" > {limit['warn_percent'] / 100}")
        state = f"is over {limit['warn_percent']} % used, or has been reached"
    for reason in sorted({"client_refused", "client_throttled"} & set(limit.get("reasons", []))):
        expression += " unless on (cluster, namespace, job, instance) "
        expression += f"${{clients_silenced}}{{reason='{reason}'}}"
    return {"name": "Limit" + limit["name"].title().replace("_", ""), "expression": expression,
            "for": "1m", "severity": "warning",
            "summary": f"The limit {limit['name']} {state}. {limit['remedy']}"}


def page_row(limit: Row) -> str:
    early = f", from {limit['warn_percent']} %" if "warn_percent" in limit else ""
    cells = [f"`{limit['name']}`", limit["counts"], limit["shown_by"], limit["bound"],
             limit["refusal"], re.sub(r"--[a-z-]*[a-z]", r"`\g<0>`", limit["remedy"]),
             f"`Esker{alert(limit)['name']}`{early}"]
    return f"| {' | '.join(cells)} |\n"


def render(limits: list[Row]) -> dict[str, str]:
    """Returns {path below the output directory: text}."""
    codes = "".join(f"    ESK_LIMIT_{limit['name'].upper()},\n" for limit in limits)
    rows = "".join(f"    {{{json.dumps(limit['name'])}, {json.dumps(limit['remedy'])}}},\n"
                   for limit in limits)
    return {"observe/limit_table.h": HEADER.format(codes=codes, count=len(limits)),
            "observe/limit_table.c": SOURCE.format(rows=rows),
            "docs/reference/limits.md": DOCUMENT.format(rows="".join(map(page_row, limits)))}


def generate(root: pathlib.Path) -> dict[str, str]:
    return render(load((root / "definitions/limits.toml").read_text("utf-8")))
