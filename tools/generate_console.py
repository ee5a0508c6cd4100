# SPDX-License-Identifier: Apache-2.0
"""Copies the files of console/ without their comments, and makes the rows that embed the copies in
server/http/calls/admin/console.c.

One more module, setting_table.js, is made of definitions/topic_settings.toml.
"""
import json
import pathlib
import re
import tomllib

TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript"}
SETTING_FIELDS = ("name", "type", "choices", "unlimited", "fixed", "shown", "about")


def embed(path: str) -> str:
    """Returns the C lines that embed an output. The path is relative to the file that has them."""
    return f'/* The word __TIME__ makes ccache notice a change. */\n#embed "{path}"\n'


def row(name: str, content: bytes) -> str:
    return (f'{{"{name}", "{TYPES[pathlib.Path(name).suffix]}; charset=utf-8", {len(content)}, '
            f'(const uint8_t[]){{\n{embed(name)}}}}},\n')


def setting_table(definitions: str) -> bytes:
    """The settings that the console offers. Defaults are texts, since some pass 2^53."""
    lines = ""
    for setting in tomllib.loads(definitions)["setting"]:
        if not setting.get("kept") and setting["name"] != "default_retention_ms":
            fields = {name: setting[name] for name in SETTING_FIELDS if name in setting}
            fields["default"] = json.dumps(setting.get("null", setting["default"])).strip('"')
            lines += f"  {json.dumps(fields)},\n"
    return f"export const SETTINGS = [\n{lines}];\n".encode()


def without_comments(source: bytes) -> bytes:
    """Removes comments, but keeps their lines, so that line numbers stay. A comment after code
    stays if it has a quote or a slash, because it could then be part of a literal."""
    return re.sub(rb"(?m)^ *// (?!SPDX).*|^/\* .*\*/$|^ */\*\*(?s:.*?)\*/$"
                  rb"|(?<=[;,{)]) // [^'\"`/\n]*$",
                  lambda comment: b"\n" * comment[0].count(b"\n"), source)


def generate(root: pathlib.Path) -> dict[str, str]:
    files = {path.name: without_comments(path.read_bytes())
             for path in sorted((root / "console").iterdir()) if path.suffix in TYPES}
    settings = (root / "definitions/topic_settings.toml").read_text("utf-8")
    files["setting_table.js"] = setting_table(settings)
    return {"server/http/calls/console/files.inc": "".join(row(*file) for file in files.items()),
            **{f"server/http/calls/console/{name}": content.decode()
               for name, content in files.items()}}
