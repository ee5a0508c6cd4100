# SPDX-License-Identifier: Apache-2.0
"""The registry finds every schema of the tests as the formats' own libraries print it, and serves
Confluent's Java client."""
import base64
import subprocess
import sys

import pytest

from harness.known_schemas import post, register_all
from harness.registries import PIP, installed
from interop.clients import DRIVERS, JAVA, jars


def with_java():
    return [*JAVA, "-cp", f"{jars('schemas')}/*", DRIVERS / "schemas" / "Reprint.java"]


def with_python():
    folder = installed("schema-libraries", [*PIP, "avro", "grpcio-tools",
                                            "confluent-kafka[protobuf]"])
    return ["env", f"PYTHONPATH={folder}", sys.executable, DRIVERS / "schemas" / "reprint.py"]


def reprint(library, kind, texts):
    """Returns each text as the library prints it, or None if the library refuses it."""
    lines = b"".join(base64.b64encode(text.encode()) + b"\n" for text in texts)
    done = subprocess.run([*library(), kind], input=lines, capture_output=True, check=False)
    assert done.returncode == 0, done.stderr.decode()
    return [None if line == b"-" else base64.b64decode(line).decode()
            for line in done.stdout.splitlines()]


def check_found(client, kind, schemas, texts):
    assert sum(text is not None for text in texts) >= 40
    missed = [f"{own}\nis not found as\n{text}"
              for (subject, own, schema_id), text in zip(schemas, texts, strict=True)
              if text is not None and post(client, subject, kind, text).json.get("id") != schema_id]
    if missed:
        pytest.fail("\n\n".join(missed))


def forms(client, schemas, name):
    return [client.get(f"/subjects/{subject}/versions/1?format={name}").json["schema"]
            for subject, *_ in schemas]


@pytest.mark.parametrize("library", [with_java, with_python])
def test_an_avro_schema_is_found_as_a_library_prints_it(client, library):
    schemas = register_all(client, "AVRO")
    printed = reprint(library, "AVRO", [text for _, text, _ in schemas])
    check_found(client, "AVRO", schemas, printed)


def test_a_protobuf_schema_is_found_as_protoc_and_java_print_it(client):
    schemas = register_all(client, "PROTOBUF")
    compiled = reprint(with_python, "PROTOBUF", forms(client, schemas, ""))
    check_found(client, "PROTOBUF", schemas, compiled)

    # What protoc accepts, its library loads from the registry's descriptor.
    valid = [(schema, text) for schema, text in zip(schemas, compiled, strict=True) if text]
    schemas = [schema for schema, _ in valid]
    loaded = reprint(with_python, "DESCRIPTOR", forms(client, schemas, "serialized"))
    assert [schema for schema, text in zip(schemas, loaded, strict=True) if text is None] == []
    check_found(client, "PROTOBUF", schemas, loaded)

    # A serializer registers protoc's descriptor, and Kafka Connect looks up the returned text.
    schemas = [(f"d{name}", own, post(client, f"d{name}/versions", "PROTOBUF", text).json["id"])
               for (name, own, _), text in valid]
    returned = forms(client, schemas, "")
    # Wire changes escaped bytes, and prints a line feed without its escape.
    printed = zip(returned, reprint(with_java, "PROTOBUF", returned), strict=True)
    check_found(client, "PROTOBUF", schemas, [None if "\\" in old else new for old, new in printed])
    again = reprint(with_python, "PROTOBUF", forms(client, schemas, "text"))
    assert [text for text, result in zip(returned, again, strict=True) if result is None] == []
    check_found(client, "PROTOBUF", schemas, again)


@pytest.mark.parametrize(("fields", "parser", "works"), [
    ("all", "lenient", True), ("all", "strict", False), ("confluent-7", "strict", True)])
def test_confluents_java_client_gets_only_fields_that_it_knows(make_broker, fields, parser, works):
    broker = make_broker("--registry-fields", fields)
    done = subprocess.run([*JAVA, "-cp", f"{jars('registry')}/*",
                           DRIVERS / "registry" / "Session.java", broker.url, parser],
                          capture_output=True, text=True, check=False)
    if works:
        assert done.stdout.split() == ["1", '"int"', "1", "1", '"int"', "[s]", "[1]", "s", "false",
                                       "BACKWARD", "FULL", "READWRITE", "409", "[1]",
                                       "40401"], done.stderr
    else:
        assert "UnrecognizedPropertyException" in done.stderr
