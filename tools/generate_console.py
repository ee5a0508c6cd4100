# SPDX-License-Identifier: Apache-2.0
"""Makes the rows of the table of files in server/http/calls/admin/console.c from console/.

One more module, setting_table.js, is made of definitions/topic_settings.toml.
"""
import json
import pathlib
import re
import tomllib

TYPES = {".html": "text/html", ".css": "text/css", ".js": "text/javascript"}
SETTING_FIELDS = ("name", "type", "choices", "unlimited", "fixed", "shown", "about")


def literal(line: bytes) -> str:
    plain = set(range(32, 127)) - set(b'"\\?')
    return '"' + "".join(chr(byte) if byte in plain else f"\\{byte:03o}" for byte in line) + '"\n'


def row(name: str, content: bytes) -> str:
    text = "".join(map(literal, content.splitlines(keepends=True)))
    return f'{{"{name}", "{TYPES[pathlib.Path(name).suffix]}; charset=utf-8",\n{text}}},\n'


def setting_table(definitions: str) -> bytes:
    """The settings that have an effect. Defaults are texts, since some pass 2^53."""
    lines = ""
    for setting in tomllib.loads(definitions)["setting"]:
        if not setting.get("kept"):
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
    return {"server/http/calls/console_files.inc": "".join(row(*file) for file in files.items())}
