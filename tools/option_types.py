# SPDX-License-Identifier: Apache-2.0
"""The rules that the options of esker (options.toml) and of esk (esk.toml) share."""
import re
from typing import Any

UNITS = {
    "integer": {"": 1},
    "size": {"": 1, "kB": 10**3, "MB": 10**6, "GB": 10**9,
             "KiB": 2**10, "MiB": 2**20, "GiB": 2**30},
    "duration": {"ms": 1, "s": 1000, "m": 60000, "h": 3600000, "d": 86400000},
}


class Invalid(ValueError):
    """The table breaks one of its rules."""


def number(entry: dict[str, Any], field: str) -> int:
    """Returns the value of a bound or a default in the unit of its type."""
    match = re.fullmatch(r"([0-9]+)([A-Za-z]*)", entry[field])
    units = UNITS[entry["type"]]
    if not match or match[2] not in units:
        raise Invalid(f"{entry['name']}: {field} is no {entry['type']}")
    return int(match[1]) * units[match[2]]


def check_entry(entry: dict[str, Any], kinds: set[str], required: set[str], optional: set[str],
                seen: set[str]) -> None:
    """Checks an option's columns, name and default. The type adds to the `required` columns."""
    name, kind = entry.get("name", "?"), entry.get("type")
    if kind not in kinds:
        raise Invalid(f"{name}: unknown type {kind}")
    required = required | {"name", "type", "help"}
    if kind != "flag":
        required.add("automatic" if "automatic" in entry else "default")
        required.add("choices" if kind == "choice" else "value")
    required |= {"min", "max"} if kind in UNITS else set()
    if missing := required - set(entry):
        raise Invalid(f"{name}: a {kind} needs the column `{min(missing)}`")
    if unknown := set(entry) - required - optional:
        raise Invalid(f"{name}: a {kind} has no column `{min(unknown)}`; it can have "
                      f"{', '.join(sorted(required | optional))}")
    if not re.fullmatch(r"[a-z]+(-[a-z]+)*", name) or name in seen:
        raise Invalid(f"{name}: not a new name in small letters and dashes")
    if kind in UNITS:
        low, high = number(entry, "min"), number(entry, "max")
        default = number(entry, "default") if "default" in entry else low
        if not low <= default <= high < 2**63:
            raise Invalid(f"{name}: default and bounds are out of order")
    if kind == "choice" and entry["default"] not in entry["choices"]:
        raise Invalid(f"{name}: the default is none of the choices")


def shown_value(entry: dict[str, Any]) -> str | None:
    return "|".join(entry["choices"]) if "choices" in entry else entry.get("value")
