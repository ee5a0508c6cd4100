# SPDX-License-Identifier: Apache-2.0
"""Schemathesis hooks that adjust requests where a schema cannot express what is needed."""
import json
import re

import schemathesis

# The largest valid value of a field, and the largest value that a run sends to stay short.
COSTLY = {"wait_ms": (30000, 1), "partitions": (10000, 4)}
# After an import with the highest numbers, the registry rightly has no room for another schema.
IMPORTED = {"id": (2**31 - 2, 10**6), "version": (2**31 - 2, 10**6), "min_id": (2**31 - 1, 10**6)}
# A produce request refuses these fields, whatever their values, unless its encoding is "schema".
SCHEMA_FIELDS = {"schema_id", "key_schema_id", "schema_message", "key_schema_message", "unions",
                 "key_encoding", "value_encoding", "headers_encoding"}


def fill_unknown_nulls(value, description):
    """The broker accepts an unknown field if it is null, so such a case needs another value."""
    for item in value if isinstance(value, list) else ():
        fill_unknown_nulls(item, description)
    for name, item in value.items() if isinstance(value, dict) else ():
        if item is None and json.dumps(name) + ":" not in description:
            value[name] = 0
        fill_unknown_nulls(item, description)


@schemathesis.hook
def before_call(_context, case, _arguments):
    if "requestBody" in case.operation.definition.raw:
        fill_unknown_nulls(case.body, json.dumps(case.operation.schema.raw_schema["components"]))
        # An empty body counts as {}.
        if not isinstance(case.body, dict | list | str | int | float) or case.body == "":
            case.body, case.media_type = [], "application/json"
    body = case.body if isinstance(case.body, dict) else {}
    if SCHEMA_FIELDS & body.keys() and body.get("encoding") in (None, "utf8", "base64", "json"):
        body["encoding"] = "schema"
    # A quota's not_enforced is ignored, whatever its value, so such a case needs another fault.
    if not isinstance(body.get("not_enforced", ""), str):
        body["user"] = 0
    # No source is reachable, so these requests rightly give 503 for a mirror that exists.
    if (case.path.endswith("/promote") or "refresh" in str(case.query)) and re.fullmatch(
            r"[A-Za-z0-9._-]{1,249}", str((case.path_parameters or {}).get("mirror", ""))):
        case.path_parameters["mirror"] = "absent"
    limits = COSTLY | (IMPORTED if "import" in str(case.query) else {})
    # An id that no topic has had yet rightly gives 503, because the coordinator may be behind.
    limits |= {"topic_id": (2**63 - 1, 1)} if case.path.endswith("/commit") else {}
    for values in (case.query, case.body):
        for name, (valid_max, sent_max) in limits.items():
            text = str(values.get(name)) if isinstance(values, dict) else ""
            if text.isascii() and text.isdigit() and sent_max < int(text) <= valid_max:
                values[name] = sent_max
