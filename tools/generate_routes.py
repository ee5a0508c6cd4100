# SPDX-License-Identifier: Apache-2.0
"""Makes the HTTP API's route table from definitions/routes.toml."""
import re
import tomllib
from typing import Any

import generate_openapi

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/routes.toml; do not edit. */
#pragma once

#include "base/error.h"
#include "wire/http/head.h"
#include "wire/json/document.h"

struct esk_input_shape;
struct esk_request;

/* Labels of the metrics. */
enum esk_operation {{
{operations}    ESK_OPERATION_NONE, /* no route was found */
    ESK_OPERATION_COUNT
}};
extern const char *const esk_operation_names[ESK_OPERATION_COUNT];

/* What a caller needs. Of a topic: the path's first parameter, a topic or a schema's subject. */
enum esk_access {{
    ESK_ACCESS_NONE,  /* no key */
    ESK_ACCESS_KEY,   /* any key; the handler shows what it may see */
    ESK_ACCESS_READ,  /* of the topic */
    ESK_ACCESS_WRITE, /* likewise */
    ESK_ACCESS_ADMIN, /* admin on everything */
}};

#define ESK_ROUTE_SEGMENTS_MAX {segments_max}
#define ESK_ROUTE_PARAMETERS_MAX {parameters_max}

struct esk_route {{
    enum esk_http_method method;
    enum esk_operation operation;
    unsigned concurrency; /* The most requests that one shard serves at a time; 0 for no limit. */
    bool has_body;
    bool is_audited;
    enum esk_access access;
    unsigned segment_count;
    const char *segments[ESK_ROUTE_SEGMENTS_MAX]; /* nullptr: a parameter */
    /* A route has `read`, or `input` and perhaps `prepare`, or nothing to take apart. */
    enum esk_err (*read)(struct esk_request *request, const struct esk_json_value *body,
                         struct esk_error *error);
    const struct esk_input_shape *input;
    enum esk_err (*prepare)(struct esk_request *request, struct esk_error *error);
    void (*run)(struct esk_request *request);
    /* The names in the OpenAPI description, up to a nullptr. `fields` is nullptr if the handler
     * checks the body's names. `returned` are fields of a response that may be sent back, without
     * effect. */
    const char *const *query, *const *fields, *const *returned;
}};
#define ESK_ROUTE_COUNT {count}
"""

OPERATIONS = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/routes.toml; do not edit. */
#include "server/http/protocol/route.h"

const char *const esk_operation_names[ESK_OPERATION_COUNT] = {{
{names}    [ESK_OPERATION_NONE] = "none",
}};
"""

TABLE_HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/routes.toml; do not edit. */
#pragma once

#include "server/http/protocol/route.h"

extern const struct esk_route esk_http_routes[ESK_ROUTE_COUNT];
"""

HANDLERS = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/routes.toml; do not edit. */
#pragma once

#include "server/http/protocol/route.h"

{handlers}"""

TABLE = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/routes.toml; do not edit. */
#include "server/http/calls/handlers_private.h"
#include "server/http/calls/route_table.h"
{includes}
const struct esk_route esk_http_routes[ESK_ROUTE_COUNT] = {{
{rows}}};
"""

READER = """\
enum esk_err eski_{0}_read(struct esk_request *request, const struct esk_json_value *body,
                           struct esk_error *error);
"""
PREPARER = "enum esk_err eski_{0}_prepare(struct esk_request *request, struct esk_error *error);\n"
HANDLER = "void eski_{0}_run(struct esk_request *request);\n"

FIELDS = {"method": str, "path": str, "operation": str, "read": str, "access": str, "body": bool,
          "concurrency": int, "audit": bool, "prepare": bool, "summary": str}
API_HEADER = "server/http/calls/api_{}.h"  # tools/generate_api.py writes these headers.
NO_READER = "nothing"
ACCESS = ("none", "key", "read", "write", "admin")
METHODS = ("GET", "POST", "PUT", "DELETE")


class Invalid(ValueError):
    """The table breaks one of its rules."""


def load(text: str) -> list[dict[str, Any]]:
    """Returns the table's list of routes, or raises Invalid."""
    routes = tomllib.loads(text).get("route", [])
    seen = set()
    for route in routes:
        what = f"{route.get('method', '?')} {route.get('path', '?')}"
        route.setdefault("access", "admin")
        route.setdefault("concurrency", 0)
        route.setdefault("audit", route.get("method") != "GET")
        route.setdefault("read", "")
        route.setdefault("prepare", False)
        if set(route) != set(FIELDS):
            raise Invalid(f"{what}: fields must be {', '.join(FIELDS)}")
        for field, kind in FIELDS.items():
            if type(route[field]) is not kind:
                raise Invalid(f"{what}: {field} must be of type {kind.__name__}")
        if route["method"] not in METHODS:
            raise Invalid(f"{what}: the method must be one of {', '.join(METHODS)}")
        if route["access"] not in ACCESS:
            raise Invalid(f"{what}: access must be one of {', '.join(ACCESS)}")
        if route["access"] in ("read", "write") and ":" not in route["path"]:
            raise Invalid(f"{what}: access by topic without a topic in the path")
        if not re.fullmatch(r"(/(:?[a-z_-]+|v1))+(\.json)?|/", route["path"]):
            raise Invalid(f"{what}: not a path")
        if not re.fullmatch(r"[a-z][a-z_]*", route["operation"]) or route["operation"] == "none":
            raise Invalid(f"{what}: not an operation's name")
        if not re.fullmatch(r"[a-z_]*", route["read"]):
            raise Invalid(f"{what}: read is not a function's name")
        if route["read"] and route["prepare"]:
            raise Invalid(f"{what}: a route with its own read has no prepare")
        if route["body"] and route["read"] == NO_READER:
            raise Invalid(f"{what}: a body that nothing reads")
        if route["concurrency"] < 0 or (route["concurrency"] and route["body"]):
            raise Invalid(f"{what}: concurrency is negative, or set for a route with a body")
        if re.search(r'["\\\n|]', route["summary"]) or not route["summary"]:
            raise Invalid(f"{what}: the summary is empty or has a quote, backslash or bar")
        shape = (route["method"], re.sub(r":[a-z_-]+", ":", route["path"]))
        for key in (shape, route["operation"]):
            if key in seen:
                raise Invalid(f"{what}: given twice")
            seen.add(key)
    if not routes:
        raise Invalid("no routes")
    return routes


def segments(route):
    return route["path"][1:].split("/")


def has_input(route: dict[str, Any], query: list[str]) -> bool:
    """Returns whether the shared reader fills a struct for the route."""
    return not route["read"] and bool(":" in route["path"] or query or route["body"])


def readers_of(route: dict[str, Any], query: list[str]) -> str:
    name = route["operation"]
    return ", ".join([
        "nullptr" if route["read"] in ("", NO_READER) else f"eski_{route['read']}_read",
        f"&esk_input_{name}_shape" if has_input(route, query) else "nullptr",
        f"eski_{name}_prepare" if route["prepare"] else "nullptr"])


def name_list(names: list[str] | None) -> str:
    if names is None:
        return "nullptr"
    return "(const char *const[]){" + "".join(f'"{name}", ' for name in names) + "nullptr}"


def render(routes, described=lambda _: ([], None, []), files=()):
    """Returns {path below the output directory: text}. `described` returns the names of an
    operation's query parameters, of its body's fields, and of the fields that it echoes.
    `files` are those of definitions/openapi."""
    rows = ""
    for route in routes:
        operation = route["operation"]
        names = ", ".join("nullptr" if s.startswith(":") else f'"{s}"' for s in segments(route))
        rows += (
            f"    {{ESK_HTTP_{route['method']}, ESK_OPERATION_{operation.upper()}, "
            f"{route['concurrency']}, "
            f"{str(route['body']).lower()}, {str(route['audit']).lower()}, "
            f"ESK_ACCESS_{route['access'].upper()},\n"
            f"     {len(segments(route))}, {{{names}}},\n"
            f"     {readers_of(route, described(operation)[0])}, eski_{operation}_run,\n"
            f"     {', '.join(map(name_list, described(operation)))}}},\n"
        )
    operations = [route["operation"] for route in routes]
    readers = dict.fromkeys(route["read"] for route in routes
                            if route["read"] not in ("", NO_READER))
    prepared = [route["operation"] for route in routes if route["prepare"]]
    return {
        "server/http/protocol/route.h": HEADER.format(
            operations="".join(f"    ESK_OPERATION_{o.upper()},\n" for o in operations),
            segments_max=max(len(segments(r)) for r in routes),
            parameters_max=max(r["path"].count(":") for r in routes),
            count=len(routes),
        ),
        "server/http/protocol/operations.c": OPERATIONS.format(
            names="".join(f'    [ESK_OPERATION_{o.upper()}] = "{o}",\n' for o in operations),
        ),
        "server/http/calls/route_table.h": TABLE_HEADER,
        "server/http/calls/handlers_private.h": HANDLERS.format(
            handlers="".join([*map(READER.format, readers), *map(PREPARER.format, prepared),
                              *map(HANDLER.format, operations)]),
        ),
        "server/http/calls/route_table.c": TABLE.format(
            rows=rows,
            includes="".join(f'#include "{API_HEADER.format(file)}"\n' for file in files),
        ),
    }


def generate(root):
    definitions = generate_openapi.load_folder(root)
    return render(load((root / "definitions/routes.toml").read_text("utf-8")),
                  lambda operation: generate_openapi.described_names(definitions, operation),
                  sorted(set(definitions["tag"].values())))
