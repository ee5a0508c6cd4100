# SPDX-License-Identifier: Apache-2.0
"""Makes esker/option_table.h, .c, model/option_defaults.h and docs/reference/options.md."""
import re
import tomllib

from option_types import UNITS, Invalid, check_entry, number, shown_value

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/options.toml; do not edit. */
#pragma once

#include <stdint.h>

enum esk_option {{
{codes}}};

#define ESK_OPTION_COUNT {count}

enum esk_option_type {{
    ESK_OPTION_TYPE_PATH,
    ESK_OPTION_TYPE_ADDRESS,
    ESK_OPTION_TYPE_INTEGER,
    ESK_OPTION_TYPE_SIZE,     /* bytes */
    ESK_OPTION_TYPE_DURATION, /* milliseconds */
    ESK_OPTION_TYPE_CHOICE,   /* the index in choices */
    ESK_OPTION_TYPE_TEXT,
    ESK_OPTION_TYPE_ORIGIN,   /* several, with a space between them */
    ESK_OPTION_TYPE_HOSTS,    /* several, with commas or spaces between them */
    ESK_OPTION_TYPE_LISTENER, /* several, with a semicolon between them */
    ESK_OPTION_TYPE_TOPICS,   /* several, with commas or spaces between them */
    ESK_OPTION_TYPE_SETTINGS, /* several, with spaces between them */
    ESK_OPTION_TYPE_FLAG,
}};

/* Where an option may be given: each value includes those above it. */
enum esk_option_sources {{
    ESK_OPTION_COMMAND_LINE,
    ESK_OPTION_ENVIRONMENT,
    ESK_OPTION_FILE,
}};

struct esk_option_description {{
    const char *name;
    const char *environment; /* the variable's name */
    const char *group;
    const char *value; /* what stands for it in help; of a choice all of them, of a flag nullptr */
    const char *help;
    const char *default_text;    /* nullptr: found automatically, or a flag */
    const char *default_meaning; /* what help shows as the default; nullptr for a flag */
    const char *min_text;        /* nullptr: no range */
    const char *max_text;
    const char *const *choices; /* nullptr-terminated; nullptr: no choice */
    uint64_t min;
    uint64_t max;
    enum esk_option_type type;
    enum esk_option_sources sources;
}};

/* Indexed by enum esk_option, in the order of help. */
extern const struct esk_option_description esk_option_table[ESK_OPTION_COUNT];
"""

SOURCE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/options.toml; do not edit. */
#include "esker/option_table.h"

#include <stddef.h>

const struct esk_option_description esk_option_table[ESK_OPTION_COUNT] = {{
{rows}}};
"""

DEFAULTS = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/options.toml; do not edit. In bytes and milliseconds. */
#pragma once

{lines}"""

DOCUMENT = """<!-- Made from definitions/options.toml by tools/generate_options.py; do not edit. -->
# Options of esker

    esker [--option VALUE | --option=VALUE]...

You can give an option on the command line, as an environment variable, or in the file that
`--config` names. The command line overrides the environment, and the environment overrides the
file. If an option appears twice on the command line, the later value applies. An empty environment
variable counts as not set. An option without a variable in the tables below works only on the
command line.

A security option that has no effect stops the start. An example is `--super-users` without
`--auth required`, which only an explicit `--auth off` permits. So does a variable that is a near
spelling of a security option, such as `ESKER_AUHT` or `ESKER_AUTH_REQUIRED`, unless the command
line or the right variable gives that option. The broker ignores other unknown variables.

A duration is a number followed by `ms`, `s`, `m`, `h` or `d`. A size is a number of bytes,
optionally followed by `kB`, `MB` or `GB` (powers of 1000) or by `KiB`, `MiB` or `GiB` (powers of
1024). The [glossary](../guides/concepts.md#glossary) explains terms such as shard and journal.

The file has one option per line, without the leading dashes. Blank lines and lines that begin with
`#` are ignored:

    # /etc/esker.conf
    data-dir = /var/lib/esker
    bind = 0.0.0.0:9000
    memory = 2GiB

If a value is invalid, the broker prints the option's name, the problem and the allowed values, and
exits with code 2. The exit code is 0 after a clean shutdown and 1 after any other failure.
[Under systemd](../guides/install.md#restarts), a missing file or address gives the code 75.
"""

GROUP = """
## {group}

| option | variable | default | allowed | meaning |
|---|---|---|---|---|
{rows}"""

SOURCES = {"all": "FILE", "no file": "ENVIRONMENT", "command line": "COMMAND_LINE"}
KINDS = {"path", "text", "address", "choice", "origin", "hosts", "listener", "topics", "flag",
         "settings", *UNITS}


def check(entry, seen, groups):
    check_entry(entry, KINDS, {"group"}, {"sources", "details"}, seen)
    name, kind = entry["name"], entry["type"]
    texts = [entry["help"], entry["group"], entry.get("default", ""), entry.get("automatic", "")]
    if any(re.search(r'["\\\n|]', text) for text in texts):
        raise Invalid(f"{name}: a quote, backslash or bar in a text")
    if entry.get("sources", "all") not in SOURCES:
        raise Invalid(f"{name}: unknown sources")
    if kind == "flag" and entry.get("sources") != "command line":
        raise Invalid(f"{name}: flags are for the command line")
    if entry["group"] in groups[:-1]:
        raise Invalid(f"{name}: its group does not stand together")


def load(text):
    """Returns the table's list of options, or raises Invalid."""
    options = tomllib.loads(text).get("option", [])
    seen, groups = set(), []
    for entry in options:
        if not groups or groups[-1] != entry.get("group"):
            groups.append(entry.get("group"))
        check(entry, seen, groups)
        seen.add(entry["name"])
    return options


def code(entry):
    return "ESK_OPTION_" + entry["name"].upper().replace("-", "_")


def environment(entry):
    return "ESKER_" + entry["name"].upper().replace("-", "_")


def literal(text):
    return "nullptr" if text is None else f'"{text}"'


def row(entry):
    fields = {
        "name": literal(entry["name"]),
        "environment": literal(environment(entry)),
        "group": literal(entry["group"]),
        "value": literal(shown_value(entry)),
        "help": literal(entry["help"]),
        "default_text": literal(entry.get("default")),
        "default_meaning": literal(entry.get("default", entry.get("automatic"))),
        "min_text": literal(entry.get("min")),
        "max_text": literal(entry.get("max")),
        "type": "ESK_OPTION_TYPE_" + entry["type"].upper(),
        "sources": "ESK_OPTION_" + SOURCES[entry.get("sources", "all")],
    }
    if "choices" in entry:
        names = ", ".join(literal(choice) for choice in entry["choices"])
        fields["choices"] = f"(const char *const[]){{{names}, nullptr}}"
    if "min" in entry:
        fields["min"] = f"UINT64_C({number(entry, 'min')})"
        fields["max"] = f"UINT64_C({number(entry, 'max')})"
    lines = "".join(f"        .{name} = {value},\n" for name, value in fields.items())
    return f"    [{code(entry)}] = {{\n{lines}    }},\n"


def allowed(entry):
    if "min" in entry:
        return f"{entry['min']} to {entry['max']}"
    if "choices" in entry:
        return ", ".join(f"`{choice}`" for choice in entry["choices"])
    return f"`{entry['value']}`".replace("|", "\\|") if "value" in entry else ""


def page_row(entry):
    source = entry.get("sources", "all")
    default = entry.get("default", entry.get("automatic", ""))
    variable = "" if source == "command line" else f"`{environment(entry)}`"
    default = f"`{default}`" if "default" in entry else default
    meaning = f"{entry['help']} {entry.get('details', '')}".strip()
    cells = [f"`--{entry['name']}`", variable, default, allowed(entry), meaning]
    return f"| {' | '.join(cells)} |\n"


def page(options):
    text = DOCUMENT
    for group in dict.fromkeys(entry["group"] for entry in options):
        rows = "".join(page_row(entry) for entry in options if entry["group"] == group)
        text += GROUP.format(group=group, rows=rows)
    return text


def defaults(options):
    """ESK_DEFAULT_X and ESK_LARGEST_X of each option that is a number."""
    return DEFAULTS.format(lines="".join(
        f"#define {code(entry).replace('OPTION', word, 1)} {number(entry, field)}\n"
        for entry in options if entry["type"] in UNITS
        for field, word in (("default", "DEFAULT"), ("max", "LARGEST")) if field in entry))


def render(options):
    """Returns {path below the output directory: text}."""
    codes = "".join(f"    {code(entry)},\n" for entry in options)
    return {
        "esker/option_table.h": HEADER.format(codes=codes, count=len(options)),
        "esker/option_table.c": SOURCE.format(rows="".join(row(entry) for entry in options)),
        "model/option_defaults.h": defaults(options),
        "docs/reference/options.md": page(options),
    }


def generate(root):
    return render(load((root / "definitions/options.toml").read_text("utf-8")))
