# SPDX-License-Identifier: Apache-2.0
"""Generates the authorizer's table of requests, and its page, from definitions/needs.toml."""
import pathlib
import re
import tomllib
from typing import Any

import generate_routes

PROTOCOLS = ("kafka", "http", "es01")
RESOURCES = ("topic", "group", "transactional_id", "subject", "cluster", "or_cluster")
CHECKS = (*RESOURCES, "login")
OPERATIONS = ("Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
              "DescribeConfigs", "AlterConfigs", "IdempotentWrite")

TABLE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/needs.toml; do not edit. */
#include "broker/access/needs.h"

const struct esk_named_need esk_named_needs[] = {{
{rows}    {{.name = nullptr}},
}};
"""

PAGE = """\
<!-- Made from definitions/needs.toml by tools/generate_needs.py; do not edit. -->
# The rights that requests need

With `--auth required`, a request needs the listed operation on each resource that it names. The
guide to [ACLs](../guides/acls.md) explains how ACLs, grants and ownership permit an operation. No
ACL can replace an admin key. Every POST, PUT and DELETE under `/admin` and `/cluster` also needs
[a login](access-rules.md#authentication-in-a-cluster).

After an HTTP route, parentheses give the grant that lets an API key use the route without an ACL.
`read` and `write` refer to the topic or subject in the path. On the other routes, a key's grants
decide which topics, groups and subjects it can see or change.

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
        if not about or not set(need) <= {"about", "rule", "without", *PROTOCOLS, *CHECKS}:
            raise ValueError(f"{about}: the row has an unknown column")
        operations = [need[resource] for resource in RESOURCES if resource in need]
        is_ruled = bool(operations or need.get("login")) != ("rule" in need)
        if not is_ruled or not set(operations) <= set(OPERATIONS):
            raise ValueError(f"{about}: a row needs `rule`, or some of {', '.join(OPERATIONS)}")
        for column in CHECKS:
            if "rule" not in need and (column in need) == (column in need.get("without", [])):
                raise ValueError(f"{about}: give the column `{column}`, or list it in `without`")
        for request in requests_of(need):
            if request in seen:
                raise ValueError(f"{about}: {request[1]} is in two rows")
            seen.add(request)
    return needs


def served_requests(root: pathlib.Path) -> set[tuple[str, str]]:
    """Reads the names from the tables of the three servers."""
    apis = (root / "src/server/kafka/apis.c").read_text("utf-8")
    calls = (root / "src/server/es01/calls.c").read_text("utf-8")
    routes = tomllib.loads((root / "definitions/routes.toml").read_text("utf-8"))["route"]
    return ({("kafka", name) for name in re.findall(r'\{"(\w+)",', apis)}
            | {("es01", name) for name in re.findall(r'\{ESK_ES01_\w+,\s+"(\w+)"', calls)}
            | {("http", route["operation"]) for route in routes})


def check_complete(needs: list[Need], served: set[tuple[str, str]]) -> None:
    listed = {request for need in needs for request in requests_of(need)}
    for protocol, name in sorted(served ^ listed):
        fault = "is not served" if (protocol, name) in listed else "needs a row"
        raise ValueError(f"definitions/needs.toml: the {protocol} request {name} {fault}")


def requests_of(need: Need) -> list[tuple[str, str]]:
    return [(protocol, name) for protocol in PROTOCOLS for name in need.get(protocol, [])]


def table_rows(need: Need) -> str:
    fields = ", ".join(
        f".{resource} = ESK_ACL_{re.sub(r'(?<=.)(?=[A-Z])', '_', need[resource]).upper()}"
        for resource in RESOURCES if resource in need)
    fields = f".login = {str(need.get('login', False)).lower()}, {fields}"
    return "".join(f'    {{ESK_NEED_{protocol.upper()}, "{name}", {{{fields}}}}},\n'
                   for protocol, name in requests_of(need))


def route_text(route: dict[str, Any]) -> str:
    grant = "" if route["access"] in ("none", "key") else f" ({route['access']})"
    return f"`{route['method']} {route['path']}`{grant}"


def page_row(need: Need, routes: dict[str, str]) -> str:
    operations = need.get("rule") or ", ".join(
        f"or {need[resource]} on the cluster" if resource == "or_cluster"
        else f"{need[resource]} on the {resource.replace('_', ' ')}"
        for resource in RESOURCES if resource in need)
    if need.get("login"):
        login = "[a login](access-rules.md#authentication-in-a-cluster)"
        operations = f"{login} and {operations}" if operations else login
    requests = ["<br>".join(routes[name] if protocol == "http" else f"`{name}`"
                            for name in need.get(protocol, [])) for protocol in PROTOCOLS]
    return f"| {need['about']} | {operations} | {' | '.join(requests)} |\n"


def generate(root: pathlib.Path) -> dict[str, str]:
    needs = load((root / "definitions/needs.toml").read_text("utf-8"))
    check_complete(needs, served_requests(root))
    routes = {route["operation"]: route_text(route) for route in
              generate_routes.load((root / "definitions/routes.toml").read_text("utf-8"))}
    rows = "".join(page_row(need, routes) for need in needs)
    return {"broker/access/need_table.c": TABLE.format(rows="".join(map(table_rows, needs))),
            "docs/reference/rights.md": PAGE.format(rows=rows)}
