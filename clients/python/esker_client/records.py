# SPDX-License-Identifier: Apache-2.0
"""Records as programs see them, and their forms in the HTTP API."""
import base64
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

type Duration = float | timedelta
"""A number counts seconds."""


@dataclass(frozen=True, slots=True)
class Written:
    """Where a record is stored. With `duplicate`, an earlier attempt or send had stored it."""
    topic: str
    partition: int
    offset: int
    duplicate: bool = False


@dataclass(eq=False, slots=True)
class Message:
    """A record that was read. If its value is not JSON, or does not fit its schema, `value` is its
    text or its bytes, and `value_error` says why. Of a repeated header, the last value counts."""
    topic: str
    partition: int
    offset: int
    timestamp_ms: int
    key: Any
    value: Any
    value_error: str | None
    headers: dict[str, str | bytes | None]


@dataclass(eq=False, slots=True)
class Event(Message):
    """A record of a feed. A feed that starts after `cursor` misses no later record."""
    cursor: str


def milliseconds(duration: Duration) -> int:
    return round(1000 * (duration.total_seconds() if isinstance(duration, timedelta) else duration))


def encode(name: str, part: object) -> dict[str, object]:
    """Returns a new record's fields for its key or its value."""
    if isinstance(part, bytes | bytearray | memoryview):
        return {name: base64.b64encode(part).decode(), f"{name}_encoding": "base64"}
    return {name: part}


def decode(part: Any, encoding: str | None) -> Any:
    """Text in base64 is returned as text too, because one binary header has all others encoded."""
    if encoding != "base64" or part is None:
        return part
    raw = base64.b64decode(part)
    try:
        return raw.decode()
    except UnicodeDecodeError:
        return raw


def encoding_of(schema: bool, raw: bool) -> str:
    if schema and raw:
        raise TypeError("give either schema or raw")
    return "schema" if schema else "base64" if raw else "json"


def fields_of(topic: str, record: Any, encoding: str) -> dict[str, Any]:
    """Returns the fields of a Message. A consume has its headers in an object, and a take and a
    feed have them in a list."""
    given = record.get("headers", [])
    if isinstance(given, list):
        headers = {decode(each["name"], each.get("name_encoding")):
                   decode(each["value"], each["value_encoding"]) for each in given}
    else:
        headers = {name: decode(value[-1] if isinstance(value, list) else value,
                                record.get("headers_encoding", encoding))
                   for name, value in given.items()}
    is_raw = encoding == "base64" and record["value"] is not None
    return {"topic": topic, "partition": record["partition"], "offset": record["offset"],
            "timestamp_ms": record["timestamp_ms"], "headers": headers,
            "key": decode(record["key"], record.get("key_encoding", encoding)),
            "value": (base64.b64decode(record["value"]) if is_raw
                      else decode(record["value"], record.get("value_encoding"))),
            "value_error": record.get("value_error")}
