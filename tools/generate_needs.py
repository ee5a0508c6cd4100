# SPDX-License-Identifier: Apache-2.0
"""Generates the authorizer's table of requests, and its page, from definitions/needs.toml."""
import pathlib
import re
import tomllib
from typing import Any

PROTOCOLS = ("kafka", "http", "es01")
RESOURCES = ("topic", "group", "transactional_id", "subject", "cluster", "or_cluster")
OPERATIONS = ("Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
              "DescribeConfigs", "AlterConfigs", "IdempotentWrite")

TABLE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/needs.toml; do not edit. */
#include "broker/access/needs.h"

const struct esk_named_need esk_named_needs[] = {{
{rows}    {{.name = NULL}},
}};
"""

PAGE = """\
<!-- Made from definitions/needs.toml by tools/generate_needs.py; do not edit. -->
# Operations that requests need

This table says which operation a request needs on each resource that it names. The guide to
[ACLs](../guides/acls.md) explains how ACLs, grants and ownership permit an operation. The column
*HTTP* has the operations of [the routes](http-routes.md). A route that needs an admin key and is
not listed here is open to no ACL. Every POST, PUT and DELETE under `/admin` and `/cluster` also
needs [a login](../guides/api-keys.md#authentication-in-a-cluster).

| purpose | needs | Kafka | HTTP | ES01 |
|---|---|---|---|---|
{rows}"""

Need = dict[str, Any]


def load(text: str) -> list[Need]:
    """Returns the table's rows, or raises ValueError."""
    needs: list[Need] = tomllib.loads(text)["need"]
    seen = set()
    for need in needs:
        about = need.get("about")
        if not about or not set(need) <= {"about", "login", *PROTOCOLS, *RESOURCES}:
            raise ValueError(f"{about}: a row has only `about`, `login`, protocols and resources")
        operations = [need[resource] for resource in RESOURCES if resource in need]
        if not (operations or need.get("login")) or not set(operations) <= set(OPERATIONS):
            raise ValueError(f"{about}: a row needs some of {', '.join(OPERATIONS)}")
        for request in requests_of(need):
            if request in seen:
                raise ValueError(f"{about}: {request[1]} is in two rows")
            seen.add(request)
    return needs


def requests_of(need: Need) -> list[tuple[str, str]]:
    return [(protocol, name) for protocol in PROTOCOLS for name in need.get(protocol, [])]


def table_rows(need: Need) -> str:
    fields = ", ".join(
        f".{resource} = ESK_ACL_{re.sub(r'(?<=.)(?=[A-Z])', '_', need[resource]).upper()}"
        for resource in RESOURCES if resource in need)
    fields = (".login = true, " if need.get("login") else "") + fields
    return "".join(f'    {{ESK_NEED_{protocol.upper()}, "{name}", {{{fields}}}}},\n'
                   for protocol, name in requests_of(need))


def page_row(need: Need) -> str:
    operations = ", ".join(
        f"or {need[resource]} on the cluster" if resource == "or_cluster"
        else f"{need[resource]} on the {resource.replace('_', ' ')}"
        for resource in RESOURCES if resource in need)
    if need.get("login"):
        login = "[a login](../guides/api-keys.md#authentication-in-a-cluster)"
        operations = f"{login} and {operations}" if operations else login
    requests = [", ".join(f"`{name}`" for name in need.get(protocol, [])) for protocol in PROTOCOLS]
    return f"| {need['about']} | {operations} | {' | '.join(requests)} |\n"


def generate(root: pathlib.Path) -> dict[str, str]:
    needs = load((root / "definitions/needs.toml").read_text("utf-8"))
    return {"broker/access/need_table.c": TABLE.format(rows="".join(map(table_rows, needs))),
            "docs/reference/acl-operations.md": PAGE.format(rows="".join(map(page_row, needs)))}
