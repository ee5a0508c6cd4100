# SPDX-License-Identifier: Apache-2.0
"""Makes model/topic_table.h and .c and docs/reference/topic-settings.md from
definitions/topic_settings.toml."""
import dataclasses
import json
import pathlib
import re
import tomllib

LARGEST = 2**63 - 1
NUMBERS = ("duration", "size", "integer")
PRODUCE_PATHS = ("kafka", "http", "es01", "dead_letters", "mirror")
C_TYPES = {**dict.fromkeys(NUMBERS, "int64_t"), "choice": "uint8_t", "set": "uint8_t",
           "flag": "bool", "ratio": "double", "replicas": ""}
NOTE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/topic_settings.toml; do not edit. */
"""
HEADER = NOTE + """#pragma once

#include "model/partitioner.h"

enum esk_setting_id {{
{ids}    ESK_SETTING_COUNT,
}};

enum esk_mirror_phase : uint8_t; /* Defined in model/topic_config.h. */

/* The settings that have an effect. Plain data. */
struct esk_topic_config {{
    uint64_t given; /* ESK_SETTING_BIT of those that were set; the others have their default */
{fields}    enum esk_mirror_phase mirror_phase; /* which the catalogue sets */
    bool adopts_partitioner; /* as in struct esk_setting_values */
}};
"""
SOURCE = NOTE + """#include "model/topic_config.h"

const struct esk_setting esk_topic_settings[ESK_SETTING_COUNT] = {{
{rows}}};

const char *const esk_topic_config_names[] = {{{names}, nullptr}};

union esk_setting_value esk_topic_config_get(const struct esk_topic_config *config,
                                             enum esk_setting_id id) {{
    switch (id) {{
{gets}    default:
        return (union esk_setting_value){{0}}; /* only kept */
    }}
}}

void esk_topic_config_put(struct esk_topic_config *config, enum esk_setting_id id,
                          union esk_setting_value value) {{
    switch (id) {{
{puts}    default:
        break;
    }}
}}
"""
PAGE = """<!-- Made from definitions/topic_settings.toml; do not edit. -->
# Topic settings

You can give settings when you create a topic. You can change them later with `esk topic config`,
with `PUT /topics/:topic/config`, or with a Kafka admin client under the name in the column *in
Kafka*.

Durations are in milliseconds and sizes are in bytes; `esk` also accepts units, as in `7d` and
`1GiB`. For no limit, give `null` or -1; `esk` also accepts `unlimited`. HTTP responses always
include the first {shown} settings of the table, and include the others only after they were set.

The defaults can be
[changed for the whole cluster](kafka-compatibility.md#cluster-wide-defaults).

A *sealed* segment is a segment that is no longer written to. Kafka calls it a rolled segment.

| setting | in Kafka | allowed | default | meaning |
|---|---|---|---|---|
"""
KEPT = """
## Kafka settings without effect

The broker validates and stores these settings, and returns them to Kafka clients, so that existing
tools keep working. The settings do not change the broker's behaviour.

| in Kafka | allowed | default | why it has no effect |
|---|---|---|---|
"""


@dataclasses.dataclass
class Setting:
    """A row of the table, whose head explains the fields."""
    name: str
    mirrored: str
    type: str
    default: int | float | str
    about: str
    binds: list[str] | None = None
    min: int = 0
    max: int = LARGEST
    accepted: list[int] = dataclasses.field(default_factory=list)
    choices: list[str] = dataclasses.field(default_factory=list)
    follows: str = ""
    c_type: str = ""
    unlimited: bool = False
    null: str = "no limit"
    words: str = ""
    shown: bool = False
    fixed: bool = False
    kept: bool = False
    kafka: str = ""
    synonym: str = ""
    level: int = 0

    def __post_init__(self) -> None:
        if self.type not in C_TYPES or not re.fullmatch(r"[a-z][a-z0-9_]*", self.name):
            raise ValueError(f"{self.name}: an unknown type, or no name for a field")
        if self.mirrored not in ("always", "never", "unless_default", "if_reported"):
            raise ValueError(f"{self.name}: `mirrored` must be always, never, "
                             "unless_default or if_reported")
        if self.type == "flag":
            self.choices = ["false", "true"]
        if self.choices:
            self.max = (2**len(self.choices) if self.type == "set" else len(self.choices)) - 1
        self.accepted = self.accepted or [self.min, self.max]
        self.c_type = self.c_type or C_TYPES[self.type]
        if not (self.kafka if self.kept else self.c_type):
            raise ValueError(f"{self.name}: lists are only kept, and what is kept is Kafka's")
        if (self.binds is None) != self.kept or not set(self.binds or ()) <= set(PRODUCE_PATHS):
            raise ValueError(f"{self.name}: unless it is `kept`, a setting needs `binds`, a list "
                             f"of any of {', '.join(PRODUCE_PATHS)}")
        if self.type in NUMBERS and not (
                self.accepted[0] <= self.min <= int(self.default) <= self.max <= self.accepted[1]):
            raise ValueError(f"{self.name}: default and bounds are out of order")

    @property
    def code(self) -> str:
        return "ESK_SETTING_" + self.name.upper()

    @property
    def has_effect(self) -> bool:
        """The lists of throttled replicas have no field, but are read from the stored form."""
        return not self.kept or self.type == "replicas"

    @property
    def member(self) -> str:
        return {"ratio": "ratio", "replicas": "list"}.get(self.type, "number")

    def preset(self) -> str:
        if self.type in ("choice", "set"):
            index = self.choices.index(str(self.default))
            return str(1 << index if self.type == "set" else index)
        return "{0}" if self.type == "replicas" else json.dumps(self.default)

    def allowed(self, low: int, high: int) -> str:
        if self.type in NUMBERS:
            return f"{low} or more" if high == LARGEST else f"{low} to {high}"
        if not self.choices:
            return "0 to 1" if self.type == "ratio" else "a list of PARTITION:NODE, or *"
        words = self.choices + ([",".join(reversed(self.choices))] if self.type == "set" else [])
        return f"{', '.join(words[:-1])} or {words[-1]}"

    def row(self) -> str:
        plain = {
            "name": self.name, "kafka_name": self.kafka, "kafka_synonym": self.synonym,
            "about": "This setting has no effect in Esker. " * (not self.has_effect) + self.about,
            "allowed": self.words or self.allowed(*self.accepted), "min": self.min,
            "max": self.max, "accepted_min": self.accepted[0], "accepted_max": self.accepted[1],
            "may_be_unlimited": self.unlimited, "is_shown": self.shown, "is_fixed": self.fixed,
            "is_kept_only": self.kept, "level": self.level}
        fields = {name: json.dumps(value) for name, value in plain.items() if value}
        fields["type"] = "ESK_SETTING_TYPE_" + self.type.upper()
        fields["mirrored"] = "ESK_MIRRORED_" + self.mirrored.upper()
        fields["preset." + self.member] = self.preset()
        if self.choices:
            names = json.dumps(self.choices)[1:-1]
            fields["choices"] = f"(const char *const[]){{{names}, nullptr}}"
        lines = "".join(f"        .{name} = {value},\n" for name, value in fields.items())
        return f"    [{self.code}] = {{\n{lines}    }},\n"

    def page_row(self) -> str:
        default = {-1: self.null if self.unlimited else "-1", LARGEST: "2^63-1", "": "none"}.get(
            self.default, json.dumps(self.default).strip('"'))
        default = f"`{self.follows}`" if self.follows else default
        allowed = "0 or more, or no limit" if self.unlimited else self.allowed(self.min, self.max)
        allowed = self.words or allowed
        name = "only for Kafka clients" if self.kept else f"`{self.name}`"
        cells = [name, self.kafka and f"`{self.kafka}`", allowed, default, self.about]
        return f"| {' | '.join(cells if self.has_effect else cells[1:])} |\n"


def load(text: str) -> list[Setting]:
    """The rows; TypeError or ValueError says which rule the table breaks."""
    rows = tomllib.loads(text)["setting"]
    for row in rows:
        for column in "name", "mirrored", "type", "default", "about":
            if column not in row:
                raise ValueError(f"{row.get('name')}: the setting needs the column `{column}`")
    settings = [Setting(**row) for row in rows]
    if len({setting.name for setting in settings}) != len(settings) or len(settings) > 64:
        raise ValueError("a name is there twice, or there are more than 64")
    return settings


def render(settings: list[Setting]) -> dict[str, str]:
    """{path below the output directory: text}"""
    acting = [s for s in settings if not s.kept]
    kept = "".join(s.page_row() for s in settings if not s.has_effect)
    return {
        "model/topic_table.h": HEADER.format(
            ids="".join(f"    {s.code},\n" for s in settings),
            fields="".join(f"    {s.c_type} {s.name};\n" for s in acting)),
        "model/topic_table.c": SOURCE.format(
            rows="".join(s.row() for s in settings),
            names=", ".join(f'"{s.name}"' for s in acting),
            gets="".join(f"    case {s.code}:\n        return (union esk_setting_value)"
                         f"{{.{s.member} = config->{s.name}}};\n" for s in acting),
            puts="".join(f"    case {s.code}:\n        config->{s.name} = "
                         f"({s.c_type})value.{s.member};\n        break;\n" for s in acting)),
        "docs/reference/topic-settings.md": PAGE.format(shown=sum(s.shown for s in settings))
        + "".join(s.page_row() for s in settings if s.has_effect) + (kept and KEPT + kept),
    }


def generate(root: pathlib.Path) -> dict[str, str]:
    return render(load((root / "definitions/topic_settings.toml").read_text("utf-8")))
