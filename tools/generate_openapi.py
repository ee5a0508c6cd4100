# SPDX-License-Identifier: Apache-2.0
"""Generates the OpenAPI description of the HTTP API, as JSON, a C string and manual pages.

A route that definitions/openapi does not describe is listed without schemas, so that the broker
still builds. The test tools.generate_openapi reports such a route.
"""
import http
import json
import pathlib
import re
import tomllib

from generate_console import embed
from generate_needs import rights
from openapi_pages import pages
from openapi_types import (
    REFERENCE,
    Field,
    Invalid,
    Table,
    inline_nullable,
    object_schema,
    parse_field,
    parse_fields,
    parse_type,
    topic_settings,
)

JSON = "application/json"
SECTIONS = ("operation", "object", "strict", "fields", "type", "path")
OPERATION_KEYS = {"request", "echoes", "example", "response", "status", "empty", "content",
                  "errors", "query", "header", "path", "about", "id"}
INTRODUCTION = (
    "The HTTP API of Esker, an event-streaming broker. An API key is needed only if the broker "
    "runs with `--auth required`. Later releases may add fields to responses.")
ERRORS = {
    "400": ("BadRequest", "The request is malformed, or a field is wrong or missing."),
    "401": ("Unauthorized", "The request has no valid API key."),
    "403": ("Forbidden", "The caller may not make this request."),
    "404": ("NotFound", "Something that the request names does not exist."),
    "413": ("TooLarge", "The body or a record is too large."),
    "503": ("Unavailable", "The broker is temporarily unavailable, so retry later."),
    "default": ("OtherError", "The request failed for another reason."),
}


def load(files: dict[str, str]) -> dict[str, Table]:
    """Merges the files, given by name and text. An operation's tag is the name of its file,
    and "file" has that name for each object."""
    merged: dict[str, Table] = {section: {} for section in (*SECTIONS, "tag", "file")}
    for file, text in sorted(files.items()):
        try:
            sections = tomllib.loads(text)
        except tomllib.TOMLDecodeError as problem:
            raise Invalid(f"{file}: {problem}") from None
        for section, entries in sections.items():
            if section not in SECTIONS:
                raise Invalid(f"{file}: {section} is not one of {', '.join(SECTIONS)}")
            if repeated := entries.keys() & merged[section].keys():
                raise Invalid(f"{file}: {section}.{min(repeated)} is defined twice")
            merged[section] |= entries
            merged["tag" if section == "operation" else "file"] |= dict.fromkeys(
                entries, file.removesuffix(".toml"))
    return merged


def load_folder(root: pathlib.Path) -> dict[str, Table]:
    return load({path.name: path.read_text("utf-8")
                 for path in sorted(root.glob("definitions/openapi/*.toml"))})


def described_names(definitions: dict[str, Table],
                    operation: str) -> tuple[list[str], list[str] | None, list[str]]:
    """Returns the names of the query parameters, of the body's fields (None if the body is no
    table of fields), and of the fields of a response that the body may repeat."""
    entry = definitions["operation"].get(operation, {})
    includable = definitions["object"] | definitions["strict"] | definitions["fields"]
    body = entry.get("request", {})
    body = includable.get(body) if isinstance(body, str) else body
    return (list(parse_fields(entry.get("query", {}), includable)),
            None if body is None else list(parse_fields(body, includable)),
            list(parse_fields({"include": entry.get("echoes", [])}, includable)))


def mismatches(routes: list[Table], definitions: dict[str, Table]) -> list[str]:
    """Lists the routes that lack a description, and the descriptions that lack a route."""
    found = []
    for route in routes:
        entry = definitions["operation"].get(route["operation"], {})
        what = f"{route['method']} {route['path']}: [operation.{route['operation']}]"
        if not entry.keys() & {"response", "content", "empty"}:
            found.append(f"{what} needs a response")
        if route["body"] != ("request" in entry):
            found.append(f"{what} {'needs a' if route['body'] else 'must have no'} request")
    unused = definitions["operation"].keys() - {route["operation"] for route in routes}
    return found + [f"[operation.{name}] has no route" for name in sorted(unused)]


def json_response(description: str, kind: str) -> Table:
    return {"description": description, "content": {JSON: {"schema": parse_type(kind)}}}


def parameter(name: str, place: str, field: Field) -> Table:
    result = {"name": name, "in": place, "required": field.is_required, "schema": field.schema,
              "description": field.description, "example": field.example}
    return {key: value for key, value in result.items() if value is not None}


class Description:
    """Collects the named schemas while it translates the operations."""

    def __init__(self, definitions: dict[str, Table], settings: list[Table]) -> None:
        self.definitions = definitions
        self.includable = definitions["object"] | definitions["strict"] | definitions["fields"]
        self.schemas = {"TopicSettings": topic_settings(settings, is_request=False),
                        "TopicSettingsChange": topic_settings(settings, is_request=True)}
        for name, kind in definitions["type"].items():
            self.define(name, parse_type(kind) if isinstance(kind, str) else kind)
        for section in ("object", "strict"):
            for name, fields in definitions[section].items():
                self.body(name, fields, is_strict=section == "strict")

    def define(self, name: str, schema: Table) -> None:
        if name in self.schemas:
            raise Invalid(f"the type {name} is defined twice")
        self.schemas[name] = schema

    def body(self, name: str, kind: str | Table, is_strict: bool = False) -> Table:
        """A table of fields becomes a named schema, so that generated clients name its class."""
        if isinstance(kind, str):
            return parse_type(kind)
        self.define(name, object_schema(parse_fields(kind, self.includable), is_strict))
        return {"$ref": REFERENCE + name}

    def parameters(self, route: Table, entry: Table) -> list[Table]:
        types = self.definitions["path"] | entry.get("path", {})
        found = [parameter(name, "path", parse_field(types.get(name, "string")))
                 for name in re.findall(r":([^/]+)", route["path"])]
        for place in ("query", "header"):
            fields = parse_fields(entry.get(place, {}), self.includable)
            found += [parameter(name, place, field) for name, field in fields.items()]
        return found

    def responses(self, name: str, route: Table, entry: Table) -> Table:
        content: Table = {}
        if "response" in entry:
            content[JSON] = {"schema": self.body(name + "Response", entry["response"])}
        for kind in entry.get("content", []):
            is_binary = kind == "application/octet-stream"
            content[kind] = {"schema": {"type": "string"} | ({"format": "binary"} if is_binary
                                                             else {})}
        found: Table = {}
        for status in entry.get("status", [200]):
            found[str(status)] = {"description": http.HTTPStatus(status).phrase, "content": content}
        for status in entry.get("empty", []):
            found[str(status)] = {"description": http.HTTPStatus(status).phrase}
        applies = {"401": route.get("access") != "none", "413": route["body"],
                   "404": ":" in route["path"] or route["body"]}
        for status, (error, _) in ERRORS.items():
            if applies.get(status, True):
                found[status] = {"$ref": f"#/components/responses/{error}"}
        for status, text in entry.get("errors", {}).items():
            typed = re.fullmatch(r"(\w+): (.+)", text)
            found[status] = json_response(*((typed[2], typed[1]) if typed else (text, "Error")))
        return dict(sorted(found.items()))

    def operation(self, route: Table) -> Table:
        entry = self.definitions["operation"].get(route["operation"], {})
        if unknown := entry.keys() - OPERATION_KEYS:
            raise Invalid(f"{min(unknown)} is not one of {', '.join(sorted(OPERATION_KEYS))}")
        name = route["operation"].title().replace("_", "")
        result = {"operationId": entry.get("id", route["operation"]), "summary": route["summary"],
                  "tags": [self.definitions["tag"].get(route["operation"], "common")],
                  "parameters": self.parameters(route, entry)}
        if "about" in entry:  # Its links lead to pages of the manual, so only their text is kept.
            result["description"] = re.sub(r"\[([^][]*)\]\([^)]*\)", r"\1", entry["about"].strip())
        if route["body"]:
            schema = self.body(name + "Request", entry.get("request", "any"),
                               "echoes" not in entry)
            example = {"example": entry["example"]} if "example" in entry else {}
            result["requestBody"] = {"required": True,
                                     "content": {JSON: {"schema": schema, **example}}}
        if route.get("access") == "none":
            result["security"] = []
        return result | {"responses": self.responses(name, route, entry)}


def describe(version: str, routes: list[Table], settings: list[Table],
             definitions: dict[str, Table]) -> Table:
    description = Description(definitions, settings)
    paths: Table = {}
    for route in routes:
        try:
            operation = description.operation(route)
        except Invalid as problem:
            raise Invalid(f"operation.{route['operation']}: {problem}") from None
        path = re.sub(r":([^/]+)", r"{\1}", route["path"])
        paths.setdefault(path, {})[route["method"].lower()] = operation
    document = {
        "openapi": "3.1.0",
        "info": {"title": "Esker", "version": version, "description": INTRODUCTION,
                 "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"}},
        "security": [{"bearer": []}, {"key_header": []}, {}],
        "paths": paths,
        "components": {
            "schemas": dict(sorted(description.schemas.items())),
            "responses": {name: json_response(text, "Error") for name, text in ERRORS.values()},
            "securitySchemes": {
                "bearer": {"type": "http", "scheme": "bearer"},
                "key_header": {"type": "apiKey", "in": "header", "name": "X-Es-Key"}}},
    }
    used = set(re.findall(REFERENCE + r"(\w+)", json.dumps(document)))
    if undefined := used - description.schemas.keys():
        raise Invalid(f"the type {min(undefined)} is not defined")
    inlined: Table = inline_nullable(document, description.schemas)
    return inlined


def generate(root: pathlib.Path) -> dict[str, str]:
    folder = root / "definitions"
    routes = tomllib.loads((folder / "routes.toml").read_text("utf-8"))["route"]
    settings = tomllib.loads((folder / "topic_settings.toml").read_text("utf-8"))["setting"]
    definitions = load_folder(root)
    version = (root / "VERSION").read_text("utf-8").strip()
    text = json.dumps(describe(version, routes, settings, definitions), separators=(",", ":"))
    needs = rights(root, "http")
    routes = [{"access": "admin", "needs": needs[route["operation"]]} | route for route in routes]
    return {"server/http/calls/openapi.inc": embed("../../../openapi.json"),
            "openapi.json": text + "\n", **pages(routes, definitions)}
