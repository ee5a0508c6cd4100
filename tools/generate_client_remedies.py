# SPDX-License-Identifier: Apache-2.0
"""Generates the remedies for clients' bugs and their page from definitions/client_remedies.toml."""
import pathlib
import re
import tomllib
from typing import Any

NOTICE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/client_remedies.toml; do not edit. */
"""
HEADER = NOTICE + """#pragma once

enum esk_remedy_flag {{
{rows}}};
"""
SOURCE = NOTICE + """#include "model/client_remedies.h"

const struct esk_client_remedy esk_client_remedies[] = {{
{rows}    {{0}},
}};
"""
PAGE = """\
<!-- Made from definitions/client_remedies.toml by tools/generate_client_remedies.py; \
do not edit. -->
# Remedies for clients' bugs

The broker works around these bugs of Kafka clients. It recognises a client by the software name and
version in its ApiVersions request. The remedies for librdkafka also apply to its bindings, such as
Confluent's clients for Python, Go, .NET and JavaScript.

A client gets a remedy unless its version is known to be fixed. `--client-remedies off` turns all
remedies off, which lets you test whether a new version still needs them.

| client | seen in | fixed in | bug | remedy | evidence |
|---|---|---|---|---|---|
{rows}"""
REQUIRED = {"name", "client", "seen_in", "bug", "action", "evidence"}


def flag_of(remedy: dict[str, str]) -> str:
    return f"ESK_REMEDY_{remedy['name'].upper()}"


def row_of(remedy: dict[str, str], clients: dict[str, Any]) -> str:
    name, fixed_in = remedy.get("name", ""), remedy.get("fixed_in", "0.0.0")
    if remedy.keys() - {"fixed_in"} != REQUIRED or remedy["client"] not in clients:
        raise ValueError(f"{name}: a remedy needs {sorted(REQUIRED)}, and a listed client")
    if not re.fullmatch(r"\d+\.\d+\.\d+", fixed_in):
        raise ValueError(f"{name}: `fixed_in` must have the form X.Y.Z")
    client = clients[remedy["client"]]
    marks = ", ".join(f'"{mark}"' for mark in client["marks"]) or "0"
    return (f'    {{{flag_of(remedy)}, "{client["software"]}", {{{marks}}}, '
            f'"{remedy.get("fixed_in", "")}"}},\n')


def generate(root: pathlib.Path) -> dict[str, str]:
    table = tomllib.loads((root / "definitions/client_remedies.toml").read_text("utf-8"))
    remedies = table["remedy"]
    return {
        "model/client_remedy_table.c": SOURCE.format(rows="".join(
            row_of(each, table["client"]) for each in remedies)),
        "model/client_remedy_table.h": HEADER.format(rows="".join(
            f"    {flag_of(each)} = 1 << {bit},\n" for bit, each in enumerate(remedies))),
        "docs/reference/client-remedies.md": PAGE.format(rows="".join(
            f"| {each['client']} | {each['seen_in']} | {each.get('fixed_in', 'none known')} "
            f"| {each['bug']} | {each['action']} | {each['evidence']} |\n" for each in remedies)),
    }
