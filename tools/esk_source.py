# SPDX-License-Identifier: Apache-2.0
"""The names and the C expressions that the two generators of esk's tables share."""
import re
from collections.abc import Iterable
from typing import Any


def symbol(command: dict[str, Any]) -> str:
    return re.sub("[ -]", "_", command["name"])


def code(command: dict[str, Any]) -> str:
    return "ESK_TOOL_" + symbol(command).upper()


def literal(text: str | None) -> str:
    if text is None:
        return "nullptr"
    escaped = text.replace("\\", "\\\\").replace('"', '\\"')
    return "\n        ".join(f'"{line}"' for line in escaped.replace("\n", "\\n\n").split("\n"))


def literals(texts: Iterable[str]) -> str:
    return f"(const char *const[]){{{', '.join([literal(text) for text in texts] + ['nullptr'])}}}"


def struct(fields: dict[str, Any]) -> str:
    lines = "".join(f"        .{name} = {value},\n" for name, value in fields.items())
    return f"{{\n{lines}    }},\n"
