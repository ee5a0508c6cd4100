# SPDX-License-Identifier: Apache-2.0
"""Makes base/errors.h, base/errors.c and errors.md from definitions/errors.toml."""
import json
import pathlib
import re
import tomllib

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/errors.toml; do not edit. */
#pragma once


/* A caller handles the error, or casts it to void and says why it may be dropped. */
enum [[nodiscard]] esk_err {{
    ESK_OK = 0,
{codes}}};

#define ESK_ERR_COUNT {count} /* ESK_OK and all errors: codes are 0 to ESK_ERR_COUNT - 1 */

/* All of these may be called by any thread. A number that is no code reads as ESK_ERR_INTERNAL. */

/* "OK", "INVALID", ...: the name as logs and metrics show it. Static. */
const char *esk_err_name(enum esk_err code);

/* One sentence part in lower case, without a full stop. Static. */
const char *esk_err_meaning(enum esk_err code);

/* What the text of an ES01 error frame begins with; each code has its own. Static. */
const char *esk_err_phrase(enum esk_err code);

/* The status of the HTTP response; 200 for ESK_OK. */
int esk_err_http_status(enum esk_err code);

/* The error code of the Kafka protocol; 0 for ESK_OK, -1 is UNKNOWN_SERVER_ERROR. */
int esk_err_kafka_code(enum esk_err code);

/* Whether the same request may succeed later. */
bool esk_err_retriable(enum esk_err code);
"""

SOURCE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/errors.toml; do not edit. */
#include "base/errors.h"

struct description {{
    const char *name;
    const char *meaning;
    int http_status;
    int kafka_code;
    bool retriable;
    const char *phrase;
}};

static const struct description descriptions[ESK_ERR_COUNT] = {{
    [ESK_OK] = {{"OK", "success", 200, 0, false, "ok"}},
{rows}}};

static const struct description *describe(enum esk_err code)
{{
    unsigned number = (unsigned)code;
    return &descriptions[number < ESK_ERR_COUNT ? number : ESK_ERR_INTERNAL];
}}

const char *esk_err_name(enum esk_err code)
{{
    return describe(code)->name;
}}

const char *esk_err_meaning(enum esk_err code)
{{
    return describe(code)->meaning;
}}

const char *esk_err_phrase(enum esk_err code)
{{
    return describe(code)->phrase;
}}

int esk_err_http_status(enum esk_err code)
{{
    return describe(code)->http_status;
}}

int esk_err_kafka_code(enum esk_err code)
{{
    return describe(code)->kafka_code;
}}

bool esk_err_retriable(enum esk_err code)
{{
    return describe(code)->retriable;
}}
"""

DOCUMENT = """<!-- Made from definitions/errors.toml by tools/generate_errors.py; do not edit. -->
# Error codes

Every failure in Esker has one of the codes below. The table shows how each protocol reports it:

- **HTTP** responses have the status in the column *HTTP*, and the code in the member `code`. Every
  500 has the code `INTERNAL`. The schema registry keeps Confluent's statuses.
- **Kafka** responses have the error in the column *Kafka*, unless the API has a more specific
  error. For example, the group APIs report `FORBIDDEN` as `GROUP_AUTHORIZATION_FAILED`,
  `NOT_FOUND` as `GROUP_ID_NOT_FOUND`, and `NOT_LEADER` as `NOT_COORDINATOR`.
- **ES01** error frames have a text that begins with the *ES01 phrase* and continues with the
  message that HTTP would return. ES01 reports every code with the HTTP status 500 as `INTERNAL`.

The column *retry* says whether the same request may succeed later. `UNAUTHENTICATED`, `THROTTLED`,
and `FORBIDDEN` for a missing grant occur only with `--auth required`.

| code | HTTP | Kafka | retry | ES01 phrase | meaning |
|---|---|---|---|---|---|
{rows}"""

FIELDS = {"name": str, "http": int, "kafka": int, "retriable": bool, "meaning": str}
OPTIONAL = {"phrase": str, "explanation": str}  # else the name in lower case, and the meaning
KAFKA_ERRORS = pathlib.Path(__file__).parents[1] / "definitions/kafka/error/errors.json"


class Invalid(ValueError):
    """The table breaks one of its rules."""


def load(text):
    """Returns the table's list of errors, or raises Invalid."""
    errors = tomllib.loads(text).get("error", [])
    seen = set()
    for entry in errors:
        name = entry.get("name", "?")
        if set(entry) - set(OPTIONAL) != set(FIELDS):
            raise Invalid(f"{name}: fields must be {', '.join(FIELDS)}")
        entry.setdefault("phrase", str(name).lower().replace("_", " "))
        entry.setdefault("explanation", entry["meaning"])
        for field, kind in (FIELDS | OPTIONAL).items():
            if type(entry[field]) is not kind:
                raise Invalid(f"{name}: {field} must be of type {kind.__name__}")
        if not re.fullmatch(r"[A-Z][A-Z0-9_]*", name) or name == "OK":
            raise Invalid(f"{name}: not a name in capitals")
        if name in seen:
            raise Invalid(f"{name}: given twice")
        if not 400 <= entry["http"] <= 599:
            raise Invalid(f"{name}: {entry['http']} is no error status")
        if not -1 <= entry["kafka"] <= 32767 or entry["kafka"] == 0:
            raise Invalid(f"{name}: {entry['kafka']} is no error code of Kafka")
        if not re.fullmatch(r'[^"\\\n|]+', entry["meaning"]):
            raise Invalid(f"{name}: meaning is empty or has a quote, backslash or bar")
        if not re.fullmatch(r"[a-z]+( [a-z]+)*", entry["phrase"]):
            raise Invalid(f"{name}: phrase must be words in lower case")
        seen.add(name)
    phrases = [entry["phrase"] for entry in errors]
    for phrase in phrases:
        if phrases.count(phrase) > 1:
            raise Invalid(f"phrase '{phrase}': given twice")
    if "INTERNAL" not in seen:
        raise Invalid("INTERNAL is missing; unknown codes read as it")
    return errors


def render(errors):
    """Returns {path below the output directory: text}."""
    codes = "".join(f"    ESK_ERR_{e['name']}, /* {e['meaning']} */\n" for e in errors)
    rows = "".join(
        f'    [ESK_ERR_{e["name"]}] = {{"{e["name"]}", "{e["meaning"]}", {e["http"]}, '
        f'{e["kafka"]}, {str(e["retriable"]).lower()}, "{e["phrase"]}"}},\n'
        for e in errors
    )
    kafka = {e["code"]: e["name"] for e in json.loads(KAFKA_ERRORS.read_text(encoding="utf-8"))}
    lines = "".join(
        f"| `{e['name']}` | {e['http']} | `{kafka[e['kafka']]}` "
        f"| {'yes' if e['retriable'] else 'no'} | {e['phrase']} | {e['explanation']} |\n"
        for e in errors
    )
    return {
        "base/errors.h": HEADER.format(codes=codes, count=len(errors) + 1),
        "base/errors.c": SOURCE.format(rows=rows),
        "docs/reference/errors.md": DOCUMENT.format(rows=lines),
    }


def generate(root):
    return render(load((root / "definitions/errors.toml").read_text("utf-8")))
