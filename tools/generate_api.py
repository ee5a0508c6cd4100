# SPDX-License-Identifier: Apache-2.0
"""Makes the C structs of the HTTP API's requests and responses from definitions/openapi.

Each file of that folder gets one header. Beside each struct stands its shape, a table of its fields
for the reader in src/server/http/protocol/input.c or the writer in output.c.
"""
import pathlib
import re

import generate_openapi
import generate_routes
from generate_routes import API_HEADER, name_list
from openapi_types import (
    INT64_MAX,
    REFERENCE,
    SIMPLE,
    Field,
    Invalid,
    Table,
    parse_field,
    parse_fields,
    parse_type,
)

HEADER = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/openapi/{file}.toml; do not edit. */
#pragma once

#include "server/http/protocol/input.h"
#include "server/http/protocol/output.h"
{includes}{structs}"""
ACCESSOR = """\
static inline const struct esk_input_{0} *esk_input_{0}(const struct esk_request *request) {{
    ESK_ASSERT(request->route->operation == ESK_OPERATION_{1});
    return request->input;
}}
"""
ELEMENTS_MAX = 100_000  # It bounds the memory of a request's array whose type has no bound.
KEY_BYTES_MAX = 29  # With its quotes and the colon, a key fills that of struct esk_output_field.
SLICE = "struct esk_slice"
SCALARS = {"boolean": ("FLAG", "bool"), "count": ("UINT64", "uint64_t"),
           "integer": ("INT64", "int64_t"), "number": ("NUMBER", "double")}

Member = tuple[str, str]  # The declarations in the struct, and the field's row in the shape.


def snake_case(name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "_", name).lower()


class Headers:
    """Collects the structs of each file, each after those that it needs."""

    def __init__(self, definitions: dict[str, Table]) -> None:
        self.definitions = definitions
        self.objects = definitions["object"] | definitions["strict"] | definitions["fields"]
        self.structs: dict[str, dict[str, str]] = {}
        self.includes: dict[str, set[str]] = {}

    def resolve(self, schema: Table) -> tuple[Table, bool]:
        """Returns the schema without aliases and null, and whether it allows null."""
        choices = schema.get("anyOf") or schema.get("oneOf") or []
        if choices[1:] == [SIMPLE["null"]]:
            return self.resolve(choices[0])[0], True
        if "$ref" in schema:
            name = schema["$ref"].removeprefix(REFERENCE)
            alias = self.definitions["type"].get(name, {"type": "object"})
            return self.resolve((parse_type(alias) if isinstance(alias, str) else alias)
                                | {"title": name})
        if isinstance(schema.get("type"), list):
            return schema | {"type": schema["type"][0]}, True
        return schema, False

    def need(self, file: str, side: str, name: str) -> str:
        """Defines the struct of a named object for use in `file`, and returns the struct's name."""
        home = self.definitions["file"][name]
        self.includes.setdefault(file, set()).add(home)
        return self.define(home, side, snake_case(name), [{}, {}, self.objects[name]])

    def output_member(self, file: str, struct: str, name: str, field: Field) -> Member:
        schema, is_nullable = self.resolve(field.schema)
        scalar = SCALARS.get("count" if schema.get("type") == "integer"
                             and schema.get("minimum", -1) >= 0 else schema.get("type", ""))
        value, is_set, shape = name, name, "nullptr"
        if len(name) > KEY_BYTES_MAX:
            raise Invalid(f"the name {name} has more than {KEY_BYTES_MAX} characters")
        if scalar and (is_nullable or not field.is_required):
            kind, c_type = scalar[0], f"struct {{ bool is_set; {scalar[1]} value; }}"
            value, is_set = f"{name}.value", f"{name}.is_set"
        elif scalar:
            kind, c_type = scalar
        elif schema.get("type") == "string":
            kind, c_type = ("CHOICE", "const char *") if "enum" in schema else ("TEXT", SLICE)
        elif schema.get("type") == "array":
            kind, c_type = "ARRAY", "struct esk_output_array"
        elif schema.get("title") in self.objects:
            inner = self.need(file, "output", schema["title"])
            kind, c_type, shape = "OBJECT", f"const struct {inner} *", f"&{inner}_shape"
        else:
            kind, c_type = "JSON", SLICE
        return f"{c_type} {name};", (
            f'"\\"{name}\\":", {len(name) + 3}, ESK_OUTPUT_{kind}, '
            f"{str(not field.is_required and not is_nullable).lower()}, "
            f"offsetof(struct {struct}, {value}), offsetof(struct {struct}, {is_set}), {shape}")

    def input_type(self, file: str, constant: str, schema: Table) -> tuple[str, str]:
        """Returns the C type, and the part of the row from the kind on."""
        if "enum" in schema:
            words = [word for word in schema["enum"] if word is not None]
            return f"enum {constant.lower()}", f"CHOICE, .choices = {name_list(words)}"
        if schema.get("type") == "string":
            return SLICE, {"TopicName": "TOPIC", "GroupName": "GROUP"}.get(
                schema.get("title", ""), "TEXT")
        if schema.get("type") == "boolean":
            return "bool", "FLAG"
        if schema.get("type") == "integer" and schema.get("minimum", -1) >= 0:
            high = schema.get("maximum", INT64_MAX)
            bits = 32 if high < 2**32 else 64
            return f"uint{bits}_t", f"UINT{bits}, .low = {schema['minimum']}, .high = {high}"
        if schema.get("title") in self.objects:
            inner = self.need(file, "input", schema["title"])
            return f"struct {inner}", f"OBJECT, .shape = &{inner}_shape"
        if schema.get("type") == "object":
            return "struct esk_json_value", "JSON"
        raise Invalid(f"the reader does not know the type of {constant.lower()}")

    def input_member(self, file: str, struct: str, name: str, field: Field) -> Member:
        schema, is_nullable = self.resolve(field.schema)
        constant = f"{struct}_{name}".upper()
        is_array = schema.get("type") == "array"
        c_type, kind = self.input_type(file, constant,
                                       self.resolve(schema["items"])[0] if is_array else schema)
        row = (f'.name = "{name}", .name_bytes = {len(name)}, .kind = ESK_INPUT_{kind}, '
               f".is_required = {str(field.is_required).lower()}, "
               f".is_nullable = {str(is_nullable).lower()}, "
               f".offset = offsetof(struct {struct}, {name})")
        if is_array:
            row += (f", .element_bytes = sizeof({c_type}), .count_min = {schema.get('minItems', 0)}"
                    f", .count_max = {schema.get('maxItems', ELEMENTS_MAX)}")
            c_type = ("struct esk_input_texts" if c_type == SLICE
                      else f"struct {{ {c_type} *items; uint32_t count; }}")
        if "enum" in schema:
            words = ", ".join(f"{constant}_{word.upper()}" for word in schema["enum"] if word)
            self.structs[file][constant] = f"{c_type} : uint8_t {{ {words} }};\n"
        elif high := schema.get("maxItems") or schema.get("maximum") or schema.get("maxLength"):
            self.structs[file][constant] = f"#define {constant}_MAX {high}\n"
        flags = [*["has"] * (is_nullable or not field.is_required), *["nulls"] * is_nullable]
        return (f"{c_type} {name};" + "".join(f" bool {flag}_{name};" for flag in flags),
                row + "".join(f", .{flag}_offset = offsetof(struct {struct}, {flag}_{name})"
                              for flag in flags))

    def members(self, file: str, struct: str, side: str, table: Table) -> list[Member]:
        """An included object is a member of its own, and its fields are members too."""
        member = self.input_member if side == "input" else self.output_member
        found = []
        for name, text in table.items():
            if name != "include":
                found.append(member(file, struct, name, parse_field(text)))
                continue
            for included in text:
                whole = f"struct {self.need(file, side, included)} {snake_case(included)};"
                parts = self.members(file, struct, side, self.objects[included])
                found.append((f"union {{ {whole} struct {{ {' '.join(c for c, _ in parts)} }}; }};",
                              ""))
                found += [("", row) for _, row in parts]
        return found

    def define(self, file: str, side: str, name: str, tables: list[Table]) -> str:
        """`tables` has the fields of the path, of the query and of the body."""
        struct = f"esk_{side}_{name}"
        if struct in self.structs.setdefault(file, {}):
            return struct
        members = [each for table in tables for each in self.members(file, struct, side, table)]
        path, query, body = (list(parse_fields(table, self.objects)) for table in tables)
        rows = "".join(f"    {{{row}}},\n" for _, row in members if row)
        counts = f"{len(path)}, {len(query)}, {len(body)}" if side == "input" else len(body)
        self.structs[file][struct] = (
            f"\nstruct {struct} {{\n" + "".join(f"    {c}\n" for c, _ in members if c) + "};\n"
            f"static const struct esk_{side}_field {struct}_fields[] = {{\n{rows}}};\n"
            f"static const struct esk_{side}_shape {struct}_shape = {{\n"
            f"    sizeof(struct {struct}), {counts}, {struct}_fields"
            + (f", {name_list(body)}}};\nstatic_assert({len(path + query + body)} "
               "<= ESK_INPUT_FIELDS_MAX);\n" if side == "input" else "};\n"))
        return struct

    def add_route(self, route: Table) -> None:
        name = route["operation"]
        file = self.definitions["tag"].get(name, "common")
        entry = self.definitions["operation"].get(name, {})
        if isinstance(entry.get("response"), dict) and entry["response"]:
            self.define(file, "output", f"{name}_response", [{}, {}, entry["response"]])
        if not generate_routes.has_input(route, list(entry.get("query", {}))):
            return
        types = self.definitions["path"] | entry.get("path", {})
        path = {each: types.get(each, "string") for each in re.findall(r":([^/]+)", route["path"])}
        body = entry.get("request", {})
        if isinstance(body, str):
            body = {"include": [body]} if body in self.objects else {"body": body}
        struct = self.define(file, "input", name, [path, entry.get("query", {}), body])
        self.structs[file][struct] += ACCESSOR.format(name, name.upper())


def render(routes: list[Table], definitions: dict[str, Table]) -> dict[str, str]:
    headers = Headers(definitions)
    for name, fields in headers.objects.items():
        if fields and name not in definitions["fields"]:
            headers.need(definitions["file"][name], "output", name)
    for route in routes:
        try:
            headers.add_route(route)
        except Invalid as problem:
            raise Invalid(f"operation.{route['operation']}: {problem}") from None
    return {API_HEADER.format(file): HEADER.format(
        file=file, structs="".join(structs.values()),
        includes="".join(f'#include "{API_HEADER.format(other)}"\n'
                         for other in sorted(headers.includes.get(file, set()) - {file})))
        for file, structs in sorted(headers.structs.items())}


def generate(root: pathlib.Path) -> dict[str, str]:
    return render(generate_routes.load((root / "definitions/routes.toml").read_text("utf-8")),
                  generate_openapi.load_folder(root))
