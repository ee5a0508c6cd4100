# SPDX-License-Identifier: Apache-2.0
"""Makes esk/command_table.h and .c and docs/reference/esk.md from definitions/esk.toml;
generate_shell.py makes the manual pages and the completion of it."""
import re
import tomllib

from esk_source import code, literal, literals, struct, symbol
from option_types import UNITS, Invalid, check_entry, number, shown_value

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/esk.toml; do not edit. */
#pragma once

#include <stdint.h>

enum esk_tool_type {{
    ESK_TOOL_TEXT,
    ESK_TOOL_INTEGER,
    ESK_TOOL_SIZE,     /* bytes */
    ESK_TOOL_DURATION, /* milliseconds */
    ESK_TOOL_CHOICE,   /* the index in choices */
    ESK_TOOL_FLAG,
}};

struct esk_tool_option {{
    const char *name;
    const char *value; /* what stands for it in help; nullptr of a flag */
    const char *help;
    const char *default_text;    /* nullptr: none */
    const char *default_meaning; /* what help shows as the default; nullptr of a flag */
    const char *min_text;        /* nullptr: no range */
    const char *max_text;
    const char *const *choices; /* nullptr-terminated; nullptr: no choice */
    const char *needs;          /* nullptr, or an option without which this one is refused */
    const char *excludes;       /* nullptr, or an option with which this one is refused */
    uint64_t min;
    uint64_t max;
    enum esk_tool_type type;
    char letter; /* 0: none */
    bool repeats;
}};

struct esk_tool_command {{
    const char *name; /* one word or two */
    const char *heading; /* nullptr unless the command begins a section of the help */
    const char *arguments;
    const char *summary;
    const char *detail;          /* paragraphs with a line feed behind each */
    const char *const *examples; /* nullptr-terminated */
    const struct esk_tool_option *options;
    uint32_t option_count;
    uint32_t arguments_min;
    uint32_t arguments_max;
    bool passes_on; /* reads its own options */
}};

enum esk_tool_command_id {{
{codes}    ESK_TOOL_COMMAND_COUNT,
}};

#define ESK_TOOL_GLOBAL_COUNT {globals}
#define ESK_TOOL_OPTIONS_MAX {most} /* of a command, with the global ones */

/* Indexed by enum esk_tool_command_id, in the order of help. */
extern const struct esk_tool_command esk_tool_commands[ESK_TOOL_COMMAND_COUNT];
extern const struct esk_tool_option esk_tool_globals[ESK_TOOL_GLOBAL_COUNT];
"""

SOURCE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/esk.toml; do not edit. */
#include "esk/command_table.h"

#include <stddef.h>

const struct esk_tool_option esk_tool_globals[ESK_TOOL_GLOBAL_COUNT] = {{
{globals}}};

{options}const struct esk_tool_command esk_tool_commands[ESK_TOOL_COMMAND_COUNT] = {{
{commands}}};
"""

DOCUMENT = """<!-- Made from definitions/esk.toml by tools/generate_esk.py; do not edit. -->
# esk, the command-line tool

    esk COMMAND [--option VALUE | --option=VALUE]... [ARGUMENT]...

`esk help COMMAND` prints the section of this page for that command. Options and arguments may come
in any order. Everything after `--` is an argument.

A duration is a number followed by `ms`, `s`, `m`, `h` or `d`. The unit may be left out only
for 0, and where the name has one, as in `--seconds` and `retention_ms`. A size is
a number of bytes, optionally followed by `kB` to `TB` (powers of 1000), or by `KiB` to `TiB` or
`K` to `T` (powers of 1024). The unit of a size may be in upper or lower case, as in `64k` and
`1.5GiB`.

Results go to standard output as tables and lines, or as JSON with `--json`. Errors and warnings go
to standard error. Progress is shown only if standard error is a terminal. On a terminal, `esk`
rounds sizes, wraps its help to the terminal's width, and uses colours unless `NO_COLOR` is set.
The completion scripts for bash, zsh and fish ask the broker for topics, groups and partitions.

On a terminal, `esk` escapes control characters and bidirectional text controls in records, names
and errors, for example as `\\u001b`. A pipe or a file receives the original bytes.

A command with the option `--yes` asks for confirmation through the terminal, even if its input
and output are redirected. It fails if no answer comes within a minute, or if it runs in the
background. Without a terminal, as under cron or in CI, it does not ask.

| exit code | meaning |
|---|---|
| 0 | The command succeeded. |
| 1 | The broker was unreachable or returned an error, or a file could not be read. |
| 2 | The command line is invalid. |
| 3 | `esk search` failed or is incomplete. For that command, 1 means that no record matches. |
| 130 | The command was interrupted by Ctrl-C (SIGINT). |
| 141 | The reader of the output, such as `head`, closed the pipe (SIGPIPE). |
| 143 | The command was ended by SIGTERM. |

A command that takes several names, such as `esk topic delete a b`, continues with the next name
after a failure, and then exits with 1.
"""

PROFILES = """
## Profiles and environment variables

`esk` takes each connection setting from the first of these sources that has it:

1. the options on the command line;
2. the profile that `--profile` names;
3. the variables `ESK_SERVER`, `ESK_BINARY_SERVER`, `ESK_KEY`, `ESK_LOGIN`, `ESK_PASSWORD` and
   `ESK_CA`;
4. the profile that `ESK_PROFILE` names, or else the profile `[default]`.

The first source that has a key or a login decides which of the two is used. With a login, `esk`
opens a session, and opens another if that ends. A connection with `--binary` does not outlast its
session of eight hours.

`esk` sends a key or a password only to the server for which it was configured. A profile's key,
certificates and binary server apply only to the profile's `server`, or to the default server if
the profile names none. If `ESK_SERVER` is set, the other variables apply only to that server. For
example, `--server` with the address of another broker connects without the profile's key, unless
you also give `--key`. `esk` does not follow redirects.

A profile is a section of the file `~/.config/esk/profiles`. If `XDG_CONFIG_HOME` is set, the file
is `esk/profiles` in that folder, and `ESK_PROFILES` can name any other file. A profile can set
`server`, `binary-server`, `key`, `login`, `password`, `ca`, `cert`, `cert-key`, `timeout` and
`insecure = true`.

The file must be UTF-8. A `#` or `;` after a space begins a comment, so put quotes around a value
that contains such a sequence. An invalid line makes every command exit with 2, even if the line is
in a profile that the command does not use.

    [default]
    server = http://127.0.0.1:9000

    [production]
    server = https://broker.example:9000
    key = esk_AbCdEf...
    ca = /etc/esker/ca.pem

    esk --profile production topic list
    ESK_KEY=$(cat esker-data/bootstrap.key) esk key list
"""

KINDS = {"text", "choice", "flag", *UNITS}
RELATIONS = {"needs": " It needs --{}.", "excludes": " It cannot be used with --{}."}
COMMAND_FIELDS = {"name", "arguments", "summary", "detail", "examples"}
ROW_FIELDS = {"route", "reads", "further_routes", "fields", "constants", "function", "prepare",
              "question", "says", "done", "print", "conclude", "columns"}


def check_option(entry, names, letters):
    check_entry(entry, KINDS, set(), {"letter", "repeats", "field", "always", "clears", *RELATIONS},
                names)
    name = entry["name"]
    letter = entry.get("letter", "")
    if not re.fullmatch(r"[a-z]?", letter) or letter and letter in letters:
        raise Invalid(f"{name}: -{letter} is not a new letter")
    names.add(name)
    letters.add(letter)


def load(text):
    """Returns (global options, commands), or raises Invalid."""
    table = tomllib.loads(text)
    global_options, commands = table.get("global", []), table.get("command", [])
    names, letters, seen = set(), set(), set()
    for entry in global_options:
        check_option(entry, names, letters)
    for command in commands:
        name = command.get("name", "?")
        required = COMMAND_FIELDS | ({"passes_on", "route"} & set(command) or {"function"})
        if missing := required - set(command):
            raise Invalid(f"{name}: the command needs the column `{min(missing)}`")
        if not set(command) <= required | {"option", "heading", *ROW_FIELDS}:
            raise Invalid(f"{name}: fields of a command must be {', '.join(sorted(required))}")
        words = re.fullmatch(r"([a-z]+)( [a-z-]+)?", name)
        if not words or name in seen or words[1] in seen:
            raise Invalid(f"{name}: not a new name of one word or two")
        seen.add(name)
        own_names, own_letters = set(names), set(letters)
        for entry in command.get("option", []):
            check_option(entry, own_names, own_letters)
        for entry in [*global_options, *command.get("option", [])]:
            if unknown := {entry[each] for each in RELATIONS if each in entry} - own_names:
                raise Invalid(f"{name}: --{entry['name']} names --{min(unknown)}, which is unknown")
        arguments_range(command)
    return global_options, commands


def arguments_range(command):
    """(fewest, most) of the arguments that a command takes."""
    low, high = 0, 0
    for part in command["arguments"].split():
        if not re.fullmatch(r"[A-Z]+(\.\.\.)?|\[[A-Z=]+\](\.\.\.)?", part):
            raise Invalid(f"{command['name']}: arguments {part}")
        low += part[0] != "["
        high = 2**32 - 1 if part.endswith("...") else min(high + 1, 2**32 - 1)
    return low, high


def shown_help(entry):
    return entry["help"] + "".join(sentence.format(entry[each])
                                   for each, sentence in RELATIONS.items() if each in entry)


def option_row(entry):
    fields = {
        "name": literal(entry["name"]),
        "value": literal(shown_value(entry)),
        "help": literal(shown_help(entry)),
        "default_text": literal(entry.get("default")),
        "default_meaning": literal(entry.get("default", entry.get("automatic"))),
        "min_text": literal(entry.get("min")),
        "max_text": literal(entry.get("max")),
        "type": "ESK_TOOL_" + entry["type"].upper(),
        "letter": f"'{entry['letter']}'" if "letter" in entry else "0",
        "repeats": "true" if entry.get("repeats") else "false",
    }
    fields |= {each: literal(entry[each]) for each in RELATIONS if each in entry}
    if "choices" in entry:
        fields["choices"] = literals(entry["choices"])
    if "min" in entry:
        fields["min"] = f"UINT64_C({number(entry, 'min')})"
        fields["max"] = f"UINT64_C({number(entry, 'max')})"
    return "    " + struct(fields)


def array_name(command):
    return symbol(command) + "_options"


def command_row(command):
    low, high = arguments_range(command)
    options = command.get("option", [])
    return f"    [{code(command)}] = " + struct({
        "name": literal(command["name"]),
        "heading": literal(command.get("heading")),
        "arguments": literal(command["arguments"]),
        "summary": literal(command["summary"]),
        "detail": literal(command["detail"]),
        "examples": literals(command["examples"]),
        "options": array_name(command) if options else "nullptr",
        "option_count": str(len(options)),
        "arguments_min": str(low),
        "arguments_max": f"UINT32_C({high})",
        "passes_on": "true" if command.get("passes_on") else "false",
    })


def cell(text):
    return text.replace("|", "\\|")


def page_row(entry):
    name = f"`--{entry['name']}`"
    if "letter" in entry:
        name += f", `-{entry['letter']}`"
    allowed = f"{entry['min']} to {entry['max']}" if "min" in entry else shown_value(entry) or ""
    default = entry.get("default", entry.get("automatic", ""))
    again = " May be repeated." if entry.get("repeats") else ""
    cells = [name, cell(allowed), cell(default), cell(shown_help(entry) + again)]
    return f"| {' | '.join(cells)} |\n"


def page_options(options):
    rows = "".join(page_row(entry) for entry in options)
    return f"| option | allowed | default | meaning |\n|---|---|---|---|\n{rows}"


def page_command_options(command, homes):
    """Describes a shared option once, at the command in `homes`, and links there elsewhere."""
    own, shared = [], {}
    for entry in command.get("option", []):
        home = homes[page_row(entry)]
        if home == command["name"]:
            own.append(entry)
        else:
            shared.setdefault(home, []).append(f"`--{entry['name']}`")
    text = "\n" + page_options(own) if own else ""
    links = [f"{', '.join(names)} as in [esk {home}](#esk-{home.replace(' ', '-')})"
             for home, names in shared.items()]
    if links:
        text += f"\nThe command {'also ' * bool(own)}takes {', and '.join(links)}.\n"
    return text


def page(global_options, commands):
    text = DOCUMENT + "\n## Options of every command\n\n" + page_options(global_options)
    text += PROFILES
    homes = {}  # An option is described at the shortest name among the commands that have it.
    for command in sorted(commands, key=lambda command: len(command["name"].split())):
        for entry in command.get("option", []):
            homes.setdefault(page_row(entry), command["name"])
    for command in commands:
        name = f"esk {command['name']}"
        usage = f"    {name} {command['arguments']}\n\n" if command["arguments"] else ""
        text += f"\n## {name}\n\n{usage}{command['summary']}\n"
        for paragraph in command["detail"].split("\n"):
            linked = re.sub(r"docs/([\w/-]+\.md)", r"[docs/\1](../\1)", paragraph)
            text += f"\n{linked}\n" if paragraph else ""
        text += page_command_options(command, homes)
        if command["examples"] != [name]:
            text += "\n" + "".join(f"    {example}\n" for example in command["examples"])
    return text


def render(global_options, commands):
    """Returns {path below the output directory: text}."""
    arrays = ""
    for command in commands:
        if command.get("option"):
            rows = "".join(option_row(entry) for entry in command["option"])
            arrays += (f"static const struct esk_tool_option {array_name(command)}[] = {{\n"
                       f"{rows}}};\n\n")
    most = len(global_options) + max(len(c.get("option", [])) for c in commands)
    return {
        "esk/command_table.h": HEADER.format(
            codes="".join(f"    {code(command)},\n" for command in commands),
            globals=len(global_options), most=most),
        "esk/command_table.c": SOURCE.format(
            globals="".join(option_row(entry) for entry in global_options), options=arrays,
            commands="".join(command_row(command) for command in commands)),
        "docs/reference/esk.md": page(global_options, commands),
    }


def generate(root):
    return render(*load((root / "definitions/esk.toml").read_text("utf-8")))
