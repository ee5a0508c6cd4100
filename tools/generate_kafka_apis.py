# SPDX-License-Identifier: Apache-2.0
"""Generates docs/reference/kafka-apis.md from Kafka's messages, the broker's table of served APIs
and definitions/kafka_apis.toml."""
import pathlib
import re
import tomllib
from typing import Any

from generate_needs import rights
from kafka_generate import read_objects

PAGE = """\
<!-- Made from definitions/kafka_apis.toml by tools/generate_kafka_apis.py; do not edit. -->
# Kafka APIs

This page lists the APIs of Kafka 4.4, and the versions that Esker serves. A linked API has limits
or differences of its own. [Kafka compatibility](kafka-compatibility.md) describes whole features,
and [`esk kafka show`](../guides/kafka.md) describes every field.

A malformed request, or one with an unsupported API or version, closes its connection. Only
ApiVersions gets `UNSUPPORTED_VERSION` instead.

*Flexible* versions use compact encodings and tagged fields (KIP-482). *Listeners* says whether
Kafka accepts the API on brokers, on controllers, or on both. With `--auth required`, a request
*needs* [these operations](../guides/acls.md) on each resource that it names.

| API | key | in Esker | in Kafka | flexible | listeners | needs |
|---|---|---|---|---|---|---|
"""


def render(requests: list[dict[str, Any]], apis_source: str, notes_text: str,
           needs: dict[str, str]) -> str:
    served = {name: first if first == last else f"{first} to {last}"
              for name, first, last in re.findall(r'\{"(\w+)",\s+(\d+),\s+(\d+),', apis_source)}
    links: dict[str, str] = {}
    sections = ""
    for title, notes in tomllib.loads(notes_text).items():
        names = title.split()
        for name in names:
            if name not in served or name in links:
                raise ValueError(f"{name} is not served, or is in two tables")
            links[name] = f"[{name}](#{'-'.join(names).lower()})"
        sections += f"\n## {', '.join(names)}\n\n| subject | behaviour in Esker |\n|---|---|\n"
        sections += "".join(f"| {subject} | {text} |\n" for subject, text in notes.items())
    rows = ""
    for request in requests:
        name = request["name"].removesuffix("Request")
        cells = [links.get(name, name), str(request["apiKey"]), served.get(name, "none"),
                 request["validVersions"].replace("-", " to "), request["flexibleVersions"],
                 ", ".join(sorted(request["listeners"])), needs.get(name, "")]
        rows += f"| {' | '.join(cells)} |\n"
    return PAGE + rows + sections


def generate(root: pathlib.Path) -> dict[str, str]:
    requests = [message for path in sorted(root.glob("definitions/kafka/api/*.json"))
                for message, _ in read_objects(path) if message["type"] == "request"]
    return {"docs/reference/kafka-apis.md": render(
        requests, (root / "src/server/kafka/apis.c").read_text("utf-8"),
        (root / "definitions/kafka_apis.toml").read_text("utf-8"), rights(root, "kafka"))}
