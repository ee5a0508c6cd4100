# SPDX-License-Identifier: Apache-2.0
"""Generates esk/command_rows.h and .c, which say what each command of esk sends and prints.

The head of definitions/esk.toml explains the columns. Each field that a row names is checked
against the OpenAPI description of the row's routes.
"""
import dataclasses
import json
import pathlib
import re
import tomllib
from collections.abc import Iterator

import generate_openapi
from esk_source import code, literal, literals, struct, symbol
from openapi_types import INT64_MAX, REFERENCE, Table
from option_types import UNITS, Invalid, number

BEGINNING = """/* SPDX-License-Identifier: Apache-2.0 */
/* Generated from definitions/esk.toml; do not edit. */
"""
STEPS = {"function": "esk_command_function", "prepare": "esk_command_function",
         "print": "esk_print_function", "conclude": "esk_conclude_function"}
COLUMN = re.compile(r"(?:(time|duration)\()?(\w+)\)?(?: as (.+))?")


@dataclasses.dataclass
class Route:
    """A route with the schemas of its parameters, of its body and of its response."""

    name: str
    method: str
    pattern: str
    path: Table
    query: Table
    body: Table | None
    response: Table
    schemas: Table

    def choices(self, schema: Table) -> Iterator[Table]:
        """Yields the alternatives of a type, each without a reference and with one JSON type."""
        if "$ref" in schema:
            yield from self.choices(self.schemas[schema["$ref"].removeprefix(REFERENCE)])
        for choice in schema.get("anyOf", []) + schema.get("oneOf", []):
            yield from self.choices(choice)
        kinds = schema.get("type", [])
        for kind in [kinds] if isinstance(kinds, str) else kinds:
            yield schema | {"type": kind}

    def choice(self, schema: Table, kind: str) -> Table:
        """Returns the alternative with this JSON type, or an empty table."""
        return next((each for each in self.choices(schema) if each["type"] == kind), {})

    def fields(self, schema: Table | None) -> Table:
        properties: Table = self.choice(schema or {}, "object").get("properties", {})
        return properties

    def inputs(self) -> Table:
        return self.fields(self.body) | self.query | self.path


def load_routes(root: pathlib.Path) -> dict[str, Route]:
    api = json.loads(generate_openapi.generate(root)["openapi.json"])
    routes = {}
    for route in tomllib.loads((root / "definitions/routes.toml").read_text("utf-8"))["route"]:
        entry = api["paths"][re.sub(r":([^/]+)", r"{\1}", route["path"])][route["method"].lower()]
        path, query = ({each["name"]: each["schema"] for each in entry["parameters"]
                        if each["in"] == place} for place in ("path", "query"))
        body, response = (message.get("content", {}).get(generate_openapi.JSON, {}).get("schema")
                          for message in (entry.get("requestBody", {}),
                                          entry["responses"][min(entry["responses"])]))
        routes[route["operation"]] = Route(route["operation"], route["method"], route["path"], path,
                                           query, body, response or {},
                                           api["components"]["schemas"])
    return routes


def check_range(low: int, high: int, schema: Table) -> None:
    least, most = schema.get("minimum", 0), schema.get("maximum", INT64_MAX)
    if low < least or high > most:
        raise Invalid(f"the range {low} to {high} is not within {least} to {most}")


def check_value(route: Route, schema: Table, source: Table) -> None:
    """Checks that a field takes every value that `source` can give it."""
    if source.get("clears") and not source.get("repeats") and not route.choice(schema, "null"):
        raise Invalid("it cannot be null")
    if source.get("repeats"):
        schema = route.choice(schema, "array").get("items", {})
    kind = {"flag": "boolean", "text": "string", "choice": "string"}.get(source["type"], "integer")
    if not (choice := route.choice(schema, kind)):
        raise Invalid(f"its type is not {'an array of ' * source.get('repeats', False)}{kind}")
    if "min" in source:
        check_range(max(number(source, "min"), source.get("clears", 0)), number(source, "max"),
                    choice)
    if "enum" in choice and (unknown := set(source.get("choices", [])) - set(choice["enum"])):
        raise Invalid(f"it cannot be {min(unknown)}")


def with_constant(source: Table, value: str) -> Table:
    """Gives the source of NAME=VALUE the type of its value."""
    if value in ("true", "false"):
        return source | {"type": "flag"}
    if value.isdigit():
        return source | {"type": "integer", "min": value, "max": value}
    return source | {"type": "choice", "choices": [value]}


def binding(routes: list[Route], source: Table) -> str:
    """Checks and renders an option with a field, or an argument or a constant in that form."""
    field, _, value = source["field"].partition("=")
    source = with_constant(source, value) if value else source
    if not (takers := [route for route in routes if field in route.inputs()]):
        raise Invalid(f"{field} is no field of {' or '.join(route.name for route in routes)}")
    if source["type"] in UNITS and (source["type"] == "duration") != field.endswith("_ms"):
        raise Invalid(f"{field}: only a duration goes into a field in ms, and into no other")
    for route in takers:
        schema = route.inputs()[field]
        if field in route.query and value == "1" and route.choice(schema, "boolean"):
            continue  # The previous release accepts only this spelling.
        if field in route.path and source["type"] == "text":
            continue  # Every segment is text, which the broker checks.
        try:
            check_value(route, schema, source)
        except Invalid as problem:
            raise Invalid(f"{field} of {route.name}: {problem}") from None
    return "    " + struct({
        "field": literal(field), "option": literal(source.get("name")),
        "argument": source.get("position", -1), "constant": literal(value or None),
        "type": "ESK_TOOL_" + source["type"].upper(),
        **{flag: "true" for flag in ("repeats", "always", "clears") if source.get(flag)}})


def sources(command: Table) -> Iterator[Table]:
    arguments = command["arguments"].split()
    if len(fields := command.get("fields", [""] * len(arguments))) != len(arguments):
        raise Invalid("`fields` needs one entry for each argument")
    for position, (argument, field) in enumerate(zip(arguments, fields, strict=True)):
        if field:
            numeric = re.fullmatch(r"number\((\w+)\)", field)
            yield {"field": numeric[1] if numeric else field, "position": position,
                   "type": "integer" if numeric else "text",
                   "repeats": argument.endswith("...")}
    yield from ({"field": field} for field in command.get("constants", []))
    yield from (option for option in command.get("option", []) if "field" in option)


def check_complete(command: Table, route: Route) -> None:
    """Without a function, the row alone must give what its route requires."""
    given = {source["field"].partition("=")[0] for source in sources(command)}
    required = {*route.path, *route.choice(route.body or {}, "object").get("required", [])}
    if "done" in command and not re.fullmatch(r"[^:]*:\w+", route.pattern):
        raise Invalid("`done` needs a path that ends with its only parameter")
    if not command.keys() & {"function", "prepare", "done"} and (missing := required - given):
        raise Invalid(f"nothing gives {min(missing)} to {route.name}")


def elements(routes: list[Route], place: str) -> tuple[Route, Table]:
    """Finds the fields of an array's elements. In `a.b`, the elements of a have the array b."""
    for route in routes:
        fields = route.fields(route.response)
        for name in place.split("."):
            fields = route.fields(route.choice(fields.get(name, {}), "array").get("items"))
        if fields:
            return route, fields
    raise Invalid(f"no response has an array of objects {place}")


def listing(routes: list[Route], place: str, columns: list[str]) -> str:
    route, fields = elements(routes, place)
    rows = ""
    for column in columns:
        match = COLUMN.fullmatch(column)
        if not match or match[2] not in fields:
            raise Invalid(f"the column {column} is no field of {place} in {route.name}")
        form, field, head = match.groups()
        is_number = any(route.choice(fields[field], kind) for kind in ("integer", "number"))
        if form and not (is_number and field.endswith("_ms")):
            raise Invalid(f"the column {column} is not a number of ms")
        head = ">" * (is_number and form != "time") + (head or field.upper().replace("_", " "))
        rows += f"    {{{literal(head)}, {literal(field)}, {json.dumps(bool(form))}}},\n"
    return f"{{{literal(place.split('.')[-1])}, (const struct esk_column[]){{\n{rows}    {{0}}}}}}"


def sentence(command: Table, text: str, response: Table) -> str:
    """Checks the names in braces, and replaces those of arguments by their positions."""
    names = [argument.strip("[]." if "done" in command else ".")
             for argument in command["arguments"].split()]
    for name in re.findall(r"\{([^}]*)", text):
        if name not in (*names, *response, "s"):
            raise Invalid(f"{{{name}}} is neither a required argument nor a field of the response")
    for position, name in enumerate(names):
        text = text.replace(f"{{{name}}}", f"{{{position}}}")
    return text


def row(command: Table, known: dict[str, Route], constants: dict[str, str]) -> str:
    """Renders a command's row, and adds the declarations and values of what it refers to."""
    names = [command[key] for key in ("route", "reads") if key in command]
    names += command.get("further_routes", [])
    if unknown := set(names) - known.keys():
        raise Invalid(f"there is no route {min(unknown)}")
    routes = [known[name] for name in names]
    for route in routes:
        constants[f"const struct esk_tool_route esk_route_{route.name}"] = (
            f"{{{literal(route.method)}, {literal(route.pattern)}, {literals(route.query)},\n"
            f"    {'nullptr' if route.body is None else literals(route.fields(route.body))}}}")
    fields = {step: command[step] for step in STEPS if step in command}
    fields |= {key: f"&esk_route_{command[key]}" for key in ("route", "reads") if key in command}
    for place, columns in command.get("columns", {}).items():
        name = f"esk_listing_{symbol(command)}_{place.split('.')[-1]}"
        constants[f"const struct esk_listing {name}"] = listing(routes, place, columns)
        fields.setdefault("listing", "&" + name)
    if bindings := "".join(binding(routes, source) for source in sources(command)):
        fields["bindings"] = f"(const struct esk_binding[]){{\n{bindings}    {{0}}}}"
    if "route" in command:
        check_complete(command, routes[0])
        texts = {"question": {}, "done": {}, "says": routes[0].fields(routes[0].response)}
        fields |= {key: literal(sentence(command, command[key], response))
                   for key, response in texts.items() if key in command}
    return f"    [{code(command)}] = " + struct(fields)


def render(commands: list[Table], routes: dict[str, Route]) -> dict[str, str]:
    constants: dict[str, str] = {}
    rows = ""
    for command in commands:
        try:
            rows += "" if command.get("passes_on") else row(command, routes, constants)
        except Invalid as problem:
            raise Invalid(f"{command['name']}: {problem}") from None
    constants["const struct esk_row esk_rows[ESK_TOOL_COMMAND_COUNT]"] = f"{{\n{rows}}}"
    functions = sorted({f"{kind} {command[step]};\n" for command in commands
                        for step, kind in STEPS.items() if step in command})
    return {
        "esk/command_rows.h": f'{BEGINNING}#pragma once\n\n#include "esk/cli/row.h"\n\n'
        + "".join(functions) + "".join(f"extern {name};\n" for name in constants),
        "esk/command_rows.c": f'{BEGINNING}#include "esk/command_rows.h"\n'
        + "".join(f"\n{name} = {value};\n" for name, value in constants.items())}


def generate(root: pathlib.Path) -> dict[str, str]:
    table = tomllib.loads((root / "definitions/esk.toml").read_text("utf-8"))
    return render(table["command"], load_routes(root))
