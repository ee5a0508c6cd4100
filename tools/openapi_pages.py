# SPDX-License-Identifier: Apache-2.0
"""Writes the manual's pages about HTTP requests from definitions/openapi and routes.toml.

A page shows the fields of a named object after the first route that uses it, and links to that
table from then on.
"""
import json
import re

from openapi_types import FIELD, TOKEN, Table

HEAD = """\
<!-- Made from definitions/openapi by tools/openapi_pages.py; do not edit. -->
# {title}

[The HTTP API](http-api.md) has the rules and errors that all routes share. In a type, `count` is an
integer that is not negative, `1..100` is a range of integers, [T] is an array, [T; 1..100] one
with that many elements, and {{T}} is an object with arbitrary keys.

With `--auth required`, a route *needs* [the listed operations](../guides/acls.md) on each resource
that the request names. No ACL can replace an admin key. Every POST, PUT and DELETE under `/admin`
and `/cluster` also needs [a login](access-rules.md#authentication-in-a-cluster). Unless a route
names a grant, a key's grants decide which topics, groups and subjects it can see or change.
"""
TITLES = {"records": "HTTP requests for records, topics and groups",
          "schemas": "HTTP requests of the schema registry",
          "operations": "HTTP requests for operators"}
# The page for each file of definitions/openapi. All other files are on the page for operators.
PAGE_OF_FILE = {"records": "records", "topics": "records", "groups": "records",
                "schemas": "schemas"}
PARTS = {"query": "query parameter", "header": "request header", "request": "request field",
         "response": "response field"}

Row = tuple[str, str, str]  # A field's name, type and meaning.


def route_title(route: Table) -> str:
    return f"{route['method']} {route['path']}"


def route_link(route: Table) -> str:
    anchor = re.sub(r"[^\w\- ]", "", route_title(route).lower()).replace(" ", "-")
    return f"[`{route_title(route)}`](#{anchor})"


def operating_notes(route: Table) -> str:
    text = f"The route needs {route['needs']}. " if "needs" in route else ""
    if route["access"] not in ("none", "key") and "admin key" not in text:
        text += f"A key with the grant `{route['access']}` needs no ACL. "
    text += f"Metrics call this operation `{route['operation']}`."
    if route["method"] != "GET" and not route.get("audit", True):
        text += " It is audited only if it gets 403."
    if route.get("concurrency"):
        text += (f" Each shard serves [{route['concurrency']} requests at a time]"
                 "(limits.md#routes-with-a-concurrency-limit).")
    return text


class Page:
    """Remembers which objects and lists of parameters one page has shown."""

    def __init__(self, definitions: dict[str, Table]) -> None:
        self.definitions = definitions
        self.objects = definitions["object"] | definitions["strict"]
        self.mentioned: list[str] = []
        self.tables: dict[str, dict[tuple[Row, ...], str]] = {}  # A link, by heading and rows.

    def token(self, token: str) -> str:
        alias = self.definitions["type"].get(token)
        if alias is not None:
            return self.kind(alias if isinstance(alias, str) else alias.get("type", "any"))
        if token.startswith("TopicSettings"):
            return "[topic settings](topic-settings.md)"
        if token not in self.objects:
            marks = {"|": " or ", ";": "; ", "[": r"\[", "]": r"\]"}
            return marks.get(token, token.replace("'", "`"))
        if not self.objects[token]:
            return "`{}`"
        if token not in self.mentioned:
            self.mentioned.append(token)
        return f"[{token}](#{token.lower()})"

    def kind(self, text: str) -> str:
        return "".join(map(self.token, TOKEN.findall(text)))

    def rows(self, fields: Table) -> dict[str, Row]:
        rows: dict[str, Row] = {}
        for name, text in fields.items():
            if name == "include":
                for included in text:
                    rows |= self.rows((self.objects | self.definitions["fields"])[included])
            elif field := FIELD.fullmatch(text):
                meaning = (field[4] or "").replace("|", r"\|")
                rows[name] = (f"`{name}`", f"{field[1] or ''}{self.kind(field[2])}", meaning)
        return rows

    def table(self, heading: str, fields: Table, owner: str) -> str:
        """Refers to the largest earlier table whose rows are all here, instead of repeating it."""
        rows = list(self.rows(fields).values())
        earlier = self.tables.setdefault(heading, {})
        bases = [base for base in earlier if len(base) > 2 and set(base) <= set(rows)]
        base = max(bases, key=len, default=())
        earlier.setdefault(tuple(rows), owner)
        own = [row for row in rows if row not in base]
        if base and not own:
            return f"The {heading}s are those of {earlier[base]}."
        lead = f"Besides the {heading}s of {earlier[base]}, there are these:\n\n" if base else ""
        columns = [heading, "type", "meaning"][:3 if any(meaning for *_, meaning in own) else 2]
        lines = [f"| {' | '.join(row[:len(columns)])} |" for row in [tuple(columns), *own]]
        return lead + "\n".join([lines[0], "|---" * len(columns) + "|", *lines[1:]])

    def part(self, route: Table, key: str, value: str | Table) -> str:
        if isinstance(value, str):
            return f"The {key} body is {self.kind(value)}."
        return self.table(PARTS[key], value, route_link(route))

    def section(self, route: Table) -> list[str]:
        entry = self.definitions["operation"].get(route["operation"], {})
        shown = len(self.mentioned)
        blocks = [f"## `{route_title(route)}`", route["summary"]]
        if "example" in entry:
            blocks.append(f"```json\n{json.dumps(entry['example'])}\n```")
        if "about" in entry:
            blocks.append(entry["about"].strip())
        blocks += [self.part(route, key, entry[key]) for key in PARTS if key in entry]
        if "content" in entry:
            blocks.append(f"The response can be `{'` or `'.join(entry['content'])}`.")
        if (statuses := entry.get("status", [200]) + entry.get("empty", [])) != [200]:
            blocks.append(f"A successful request gets {' or '.join(map(str, statuses))}.")
        blocks.append(operating_notes(route))
        if "errors" in entry:
            blocks.append("| status | cause |\n|---|---|" + "".join(
                f"\n| {status} | " + re.sub(r"^\w+(?=: )", lambda name: self.kind(name[0]), cause)
                + " |" for status, cause in entry["errors"].items()))
        while shown < len(self.mentioned):  # an object's fields can mention further objects
            name = self.mentioned[shown]
            blocks += [f"### {name}", self.table("field", self.objects[name], self.token(name))]
            shown += 1
        return blocks


def pages(routes: list[Table], definitions: dict[str, Table]) -> dict[str, str]:
    """Returns the text of each page, by its path."""
    by_file: dict[str, list[Table]] = {}
    for route in routes:
        by_file.setdefault(definitions["tag"].get(route["operation"], "common"), []).append(route)
    texts = {}
    for name, title in TITLES.items():
        listed = [route for file, members in by_file.items() for route in members
                  if PAGE_OF_FILE.get(file, "operations") == name]
        page = Page(definitions)
        blocks = ["\n".join(f"- {route_link(route)}" for route in listed),
                  *(block for route in listed for block in page.section(route))]
        texts[f"docs/reference/http-{name}.md"] = (
            HEAD.format(title=title) + "\n" + "\n\n".join(blocks) + "\n")
    return texts
