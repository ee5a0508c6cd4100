# SPDX-License-Identifier: Apache-2.0
"""Translates the notation of definitions/openapi/README.md into JSON Schema."""
import dataclasses
import json
import re
from typing import Any

Table = dict[str, Any]

INT64_MAX = 2**63 - 1
REFERENCE = "#/components/schemas/"
TOKEN = re.compile(r"'[^']*'|-?\d+\.\.\d*|\w+|\S")
FIELD = re.compile(r"(optional )?([^ :]+)(?: = (\S+?))?(?:: (.+))?")
SIMPLE: dict[str, Table] = {
    "string": {"type": "string"},
    "boolean": {"type": "boolean"},
    "number": {"type": "number"},
    "null": {"type": "null"},
    "any": {},
    "integer": {"type": "integer", "format": "int64"},
    "count": {"type": "integer", "format": "int64", "minimum": 0},
}


class Invalid(ValueError):
    """A definition breaks one of the notation's rules."""


@dataclasses.dataclass
class Field:
    schema: Table
    is_required: bool
    description: str | None
    example: Any


def integer_range(low: int, high: int) -> Table:
    """The format alone bounds a range that ends at 2^63-1, which many tools would round."""
    is_small = -2**31 <= low and high < 2**31
    schema = {"type": "integer", "format": "int32" if is_small else "int64", "minimum": low}
    return schema if high == INT64_MAX else {**schema, "maximum": high}


def union(choices: list[Table]) -> Table:
    """Joins all literal strings into one enumeration, and writes a nullable type as a list."""
    words = [word for choice in choices for word in choice.get("enum", [])]
    others = [choice for choice in choices if "enum" not in choice]
    choices = ([{"type": "string", "enum": words}] if words else []) + others
    if len(choices) == 1:
        return choices[0]
    first = choices[0]
    if choices[1:] == [SIMPLE["null"]] and "type" in first:
        return {**first, "type": [first["type"], "null"]} | ({"enum": [*words, None]} if words
                                                             else {})
    last: Table = choices[-1]
    if "null" in last.get("items", {}).get("type", []):
        # This means the same as anyOf, for which openapi-generator writes Go that does not compile.
        return {"if": {"type": "array"}, "then": last, "else": union(choices[:-1])}
    # Its Rust has an empty struct for anyOf, but an enumeration for oneOf.
    kinds = [str(choice.get("type", "")).replace("integer", "number") for choice in choices]
    is_disjoint = all(kind.isalpha() for kind in kinds) and len(set(kinds)) == len(kinds)
    return {"oneOf" if is_disjoint else "anyOf": choices}


def inline_nullable(part: Any, schemas: dict[str, Table]) -> Any:
    """Returns a copy in which "a named enumeration or null" is written out. Otherwise the Java of
    openapi-generator does not compile."""
    if isinstance(part, list):
        return [inline_nullable(element, schemas) for element in part]
    if not isinstance(part, dict):
        return part
    part = {name: inline_nullable(value, schemas) for name, value in part.items()}
    choices = part.get("anyOf", [])
    if choices[1:] == [SIMPLE["null"]] and "$ref" in choices[0]:
        named = schemas[choices[0]["$ref"].removeprefix(REFERENCE)]
        if "enum" in named:
            del part["anyOf"]
            return union([named, SIMPLE["null"]]) | part
    return part


def take_atom(tokens: list[str]) -> Table:
    token = tokens.pop(0) if tokens else "the end"
    if token in ("[", "{"):
        inner = take_union(tokens)
        bounds: Table = {}
        if token == "[" and (counts := re.fullmatch(r";(\d+)\.\.(\d+)", "".join(tokens[:2]))):
            bounds = {"minItems": int(counts[1]), "maxItems": int(counts[2])}
            del tokens[:2]
        if not tokens or tokens.pop(0) != {"[": "]", "{": "}"}[token]:
            raise Invalid(f"{token} is not closed")
        if token == "[":
            return {"type": "array", "items": inner, **bounds}
        return {"type": "object", "additionalProperties": inner or True}
    if token in SIMPLE:
        return dict(SIMPLE[token])
    if len(token) > 1 and token.startswith("'"):
        return {"enum": [token[1:-1]]}
    if ".." in token:
        low, high = token.split("..")
        return integer_range(int(low), int(high or INT64_MAX))
    if token[0].isupper():
        return {"$ref": REFERENCE + token}
    raise Invalid(f"expected a type, but found {token}")


def take_union(tokens: list[str]) -> Table:
    choices = [take_atom(tokens)]
    while tokens[:1] == ["|"]:
        tokens.pop(0)
        choices.append(take_atom(tokens))
    return union(choices)


def parse_type(text: str) -> Table:
    tokens = TOKEN.findall(text)
    schema = take_union(tokens)
    if tokens:
        raise Invalid(f"unexpected {tokens[0]} in the type {text}")
    return schema


def parse_field(text: object) -> Field:
    match = FIELD.fullmatch(text) if isinstance(text, str) else None
    if match is None:
        raise Invalid(f"{text!r} does not have the form [optional ]TYPE[ = EXAMPLE][: Description]")
    optional, kind, example, description = match.groups()
    return Field(parse_type(kind), not optional, description, json.loads(example or "null"))


def parse_fields(table: Table, includable: dict[str, Table]) -> dict[str, Field]:
    fields: dict[str, Field] = {}
    for name, text in table.items():
        if name != "include":
            fields[name] = parse_field(text)
            continue
        for included in text:
            if included not in includable:
                raise Invalid(f"there are no fields {included} to include")
            fields |= parse_fields(includable[included], includable)
    return fields


def object_schema(fields: dict[str, Field], is_strict: bool) -> Table:
    schema: Table = {"type": "object", "properties": {
        name: field.schema | ({"description": field.description} if field.description else {})
        for name, field in fields.items()}}
    if required := [name for name, field in fields.items() if field.is_required]:
        schema["required"] = required
    if is_strict:
        schema["additionalProperties"] = False
    return schema


def setting_schema(setting: Table, is_request: bool) -> Table:
    """Responses have no ranges, because Kafka clients may set values that HTTP refuses."""
    if setting["type"] == "choice":
        return {"type": "string", "enum": setting["choices"]}
    if setting["type"] == "set":
        return {"type": "string"}
    if setting["type"] == "flag":
        return {"type": "boolean"}
    if setting["type"] == "ratio":
        return {"type": "number", "minimum": 0, "maximum": 1}
    number = SIMPLE["integer"]
    if is_request:
        number = integer_range(setting.get("min", 0), setting.get("max", INT64_MAX))
    return union([number, SIMPLE["null"]]) if setting.get("unlimited") else number


def topic_settings(settings: list[Table], is_request: bool) -> Table:
    return object_schema({
        setting["name"]: Field(setting_schema(setting, is_request),
                               not is_request and setting.get("shown", False),
                               setting["about"], None)
        for setting in settings if not setting.get("kept")}, is_strict=is_request)
