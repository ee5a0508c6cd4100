# SPDX-License-Identifier: Apache-2.0
"""Generates the authorizer's table of requests from definitions/needs.toml, and the words in which
the pages of HTTP routes and Kafka APIs give each request's rights."""
import pathlib
import re
import tomllib
from typing import Any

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


def needs_text(need: Need, protocol: str) -> str:
    """Only Kafka's protocol has transactional ids."""
    if "rule" in need:
        return str(need["rule"])
    operations = " and ".join(
        f"{need[resource]} on the {resource.replace('_', ' ')}" for resource in RESOURCES[:-1]
        if resource in need and (protocol == "kafka" or resource != "transactional_id"))
    if "topic" in need and need["topic"] == need.get("group") == need.get("cluster"):
        operations = f"{need['topic']} on the topic, group or cluster that it names"
    if "or_cluster" in need:
        operations += f", or {need['or_cluster']} on the cluster"
    if need.get("login"):
        login = "[a login](access-rules.md#authentication-in-a-cluster)"
        operations = f"{login} with {operations or 'an admin key'}"
    _, semicolon, exception = str(need["about"]).partition("; ")
    return operations + semicolon + exception


def rights(root: pathlib.Path, protocol: str) -> dict[str, str]:
    """Returns what each of the protocol's requests needs, in the words of the manual."""
    return {name: needs_text(need, protocol)
            for need in load((root / "definitions/needs.toml").read_text("utf-8"))
            for name in need.get(protocol, [])}


def generate(root: pathlib.Path) -> dict[str, str]:
    needs = load((root / "definitions/needs.toml").read_text("utf-8"))
    check_complete(needs, served_requests(root))
    return {"broker/access/need_table.c": TABLE.format(rows="".join(map(table_rows, needs)))}
