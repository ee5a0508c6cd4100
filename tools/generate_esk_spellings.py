# SPDX-License-Identifier: Apache-2.0
"""Generates esk's advice on other tools' spellings from definitions/esk_spellings.toml."""
import json
import pathlib
import tomllib
from collections.abc import Iterator
from typing import Any, NamedTuple

SOURCE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/esk_spellings.toml; do not edit. */
#include "esk/cli/spellings.h"

#include <stddef.h>

const struct esk_spelling esk_spellings[] = {{
{rows}    {{.text = nullptr}},
}};
"""


class Spelling(NamedTuple):
    kind: str
    commands: list[str]
    text: str
    advice: str


def spellings(table: dict[str, Any]) -> Iterator[Spelling]:
    """Yields one row for each pattern, command and option."""
    for row in table["pattern"]:
        yield Spelling("WARNING" if row.get("warns") else "MISTAKE", row.get("commands", []),
                       f".* ({row['pattern']})( .*)?", row["advice"])
    for kind, group in [("COMMAND", table["command"]),
                        *(("OPTION", group) for group in table["options"])]:
        for texts, advice in group.items():
            for text in texts.split(", ") if texts != "commands" else []:
                yield Spelling(kind, group.get("commands", []), text, advice)


def generate(root: pathlib.Path) -> dict[str, str]:
    table = tomllib.loads((root / "definitions/esk_spellings.toml").read_text("utf-8"))
    rows = "".join(
        f"    {{ESK_SPELLING_{row.kind}, {json.dumps(row.text)}, {json.dumps(row.advice)},\n"
        f"     (const char *const[]){{"
        f"{', '.join([*map(json.dumps, row.commands), 'nullptr'])}}}}},\n"
        for row in spellings(table))
    return {"esk/spelling_table.c": SOURCE.format(rows=rows)}
