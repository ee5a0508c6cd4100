# SPDX-License-Identifier: Apache-2.0
"""Generates docs/reference/log-events.md from definitions/log_events.toml."""
import pathlib
import tomllib

HEAD = """\
<!-- Made from definitions/log_events.toml by tools/generate_log_events.py; do not edit. -->
# Log events

This page explains the warnings and errors that an operator is most likely to find in
[the log](../guides/monitoring.md). Event names stay the same from release to release.
"""


def render(text: str) -> str:
    page = HEAD
    for section in tomllib.loads(text)["section"]:
        page += f"\n## {section['title']}\n\n| event | meaning | what to do |\n|---|---|---|\n"
        for event in section["event"]:
            if set(event) != {"names", "meaning", "remedy"}:
                raise ValueError(f"{event}: an event needs `names`, `meaning` and `remedy`")
            names = ", ".join(f"`{name}`" for name in event["names"])
            page += f"| {names} | {event['meaning']} | {event['remedy']} |\n"
    return page


def generate(root: pathlib.Path) -> dict[str, str]:
    text = (root / "definitions/log_events.toml").read_text("utf-8")
    return {"docs/reference/log-events.md": render(text)}
