# SPDX-License-Identifier: Apache-2.0
"""All schemas that the sources of the tests spell out, for properties that hold for any schema."""
import ast
import base64
import contextlib
import json
import pathlib
import re

ROOT = pathlib.Path(__file__).parents[2]
C_STRING = r'"(?:[^"\\\n]|\\.)*"'


def texts_in_c(path):
    for run in re.findall(rf"(?:{C_STRING}\s*)+", path.read_text()):
        with contextlib.suppress(SyntaxError, ValueError):
            text = ast.literal_eval(f"({run})")
            # Macros put a message around Protobuf's fields, and an edition before its features.
            if re.match(r"(?!message|enum)[\w<>., ]+ = \d+.*[;}]$", text):
                text = f"message M {{ {text} }}"
            yield ('edition = "2023"; ' if "features" in text else "") + text


def texts_in_python(path):
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Constant) and isinstance(node.value, str):
            yield node.value
        elif isinstance(node, ast.Dict):
            with contextlib.suppress(ValueError, TypeError):
                yield json.dumps(ast.literal_eval(node))


def all_texts():
    for path in ROOT.glob("src/schema/**/*_test.c"):
        yield from texts_in_c(path)
    for path in ROOT.glob("tests/*/*_test.py"):
        if "schema" in path.name or "registry" in path.name:
            yield from texts_in_python(path)
    for path in ROOT.glob("tests/fuzz/corpus/schema_*/*"):
        yield from path.read_text(errors="replace").split("\0")


def seems_to_be(kind, text):
    if kind == "PROTOBUF":
        with contextlib.suppress(ValueError):
            return base64.b64decode(text, validate=True).startswith(b"\n")
        return re.search(r"\b(message|enum|service) \w+ ?\{", text)
    return text.lstrip().startswith(("{", "[")) and (kind == "JSON" or '"type"' in text)


def post(client, path, kind, text):
    return client.post(f"/subjects/{path}", {"schema": text, "schemaType": kind})


def register_all(client, kind):
    """Returns the subject, the text and the id of each schema that the registry accepts."""
    texts = sorted({text for text in all_texts() if seems_to_be(kind, text)})
    answers = [(f"{kind}-{n}", text, post(client, f"{kind}-{n}/versions", kind, text))
               for n, text in enumerate(texts)]
    return [(subject, text, answer.json["id"]) for subject, text, answer in answers
            if answer.status == 200]
