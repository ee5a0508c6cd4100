# SPDX-License-Identifier: Apache-2.0
"""esk accepts the CSV that it writes, exactly so without the guard, and invents no value.

Each seed makes a subject whose versions gain and lose fields. ESKER_SEEDS=100 runs more seeds.
"""
import csv
import io
import json
import os
import random
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esk_binary

SEEDS = range(int(os.environ.get("ESKER_SEEDS", "8")))
ABSENT = object()
TEXTS = ["", " ", "-77.04", "'-1", "=1+1", "a;@b", 'a,"b"', "x\r\ny\r", "\n", "007", "1.250", "1,5",
         "true", "null", "NA", "[1]", '"q"', "Zoë", "\ufeffa", "\t+x"]
LONGS, DOUBLES = [0, -5, 2000, -2**63], [0.0, 1.234, -77.04, 1e300, "-Infinity", "NaN"]
BYTES, LISTS = ["", "+AEC", "+123", "1234"], [[], ["", "a;=b"], ['"']]
# For each format: the declaration of a field, and its values.
FIELDS = {
    "AVRO": [({"type": "string"}, TEXTS), ({"type": "string", "default": "d"}, TEXTS),
             ({"type": ["null", "string"]}, [None, ""]), ({"type": "long", "default": 7}, LONGS),
             ({"type": "double"}, DOUBLES), ({"type": "bytes"}, BYTES),
             ({"type": ["null", "boolean"]}, [None, True, False]),
             ({"type": ["string", "long", "boolean"]}, ["5", 5, "true", True]),
             ({"type": {"type": "array", "items": "string"}}, LISTS),
             ({"type": {"type": "int", "logicalType": "date"}}, ["2026-01-31"]),
             ({"type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 3}},
              ["2.000", "-0.125"])],
    "PROTOBUF": [("string", TEXTS), ("optional string", [ABSENT, ""]), ("int64", LONGS),
                 ("optional int32", [ABSENT, 0]), ("double", DOUBLES), ("bytes", BYTES),
                 ("bool", [True, False]), ("repeated string", LISTS),
                 ("google.protobuf.Duration", [ABSENT, "-1.500s"]),
                 ("google.protobuf.Value", [ABSENT, None, "5", 5, "", "'-1", {"a": 1}])],
    "JSON": [({"type": "string"}, [ABSENT, *TEXTS]), ({"type": "integer"}, [ABSENT, *LONGS]),
             ({"type": ["string", "null"]}, [ABSENT, None, "", "null"]),
             ({"type": "number"}, DOUBLES[:4]), ({"type": "array"}, LISTS),
             ({}, [ABSENT, None, 1.5, "1.5", True, "", [1], "[1]", '"q"'])],
}


def schema_of(kind, fields):
    if kind == "AVRO":
        return json.dumps({"type": "record", "name": "R",
                           "fields": [{"name": name, **field} for name, field in fields.items()]})
    if kind == "JSON":
        return json.dumps({"type": "object", "properties": fields})
    body = "".join(f"{field} {name} = {name[1:]}; " for name, field in fields.items())
    return ('syntax = "proto3"; import "google/protobuf/duration.proto"; '
            f'import "google/protobuf/struct.proto"; message M {{ {body}}}')


def esk(broker, *arguments, stdin=""):
    """Unlike broker.esk, this keeps each CR."""
    result = subprocess.run([esk_binary(), "--server", broker.url, *arguments], check=False,
                            input=stdin.encode(), capture_output=True, timeout=TIMEOUT_S)
    assert result.returncode == 0, (result, stdin)
    return result.stdout.decode()


def write_history(client, topic, kind, chance):
    """Returns the values that were written."""
    pool = {f"{'@' if kind == 'JSON' else 'f'}{n + 1}": chance.choice(FIELDS[kind])
            for n in range(chance.choice([1, 2, 6, 9]))}
    client.create_topic(topic)
    written = []
    for _ in range(3):
        names = chance.sample(list(pool), chance.randint(1, len(pool)))
        schema_id = client.post(f"/subjects/{topic}-value/versions", {
            "schemaType": kind,
            "schema": schema_of(kind, {name: pool[name][0] for name in names})}).json["id"]
        values = [{name: value for name in names
                   if (value := chance.choice(pool[name][1])) is not ABSENT} for _ in range(8)]
        client.produce(topic, *({"value": value} for value in values), encoding="schema",
                       schema_id=schema_id)
        written += values
    return written


@pytest.mark.parametrize("kind", FIELDS)
def test_records_of_changing_schemas_come_back(broker, client, kind):
    client.put("/config", {"compatibility": "NONE"})
    for seed in SEEDS:
        topic = f"seed{seed}"
        written = write_history(client, topic, kind, random.Random(seed))
        exact = esk(broker, "consume", topic, "--csv", "--decode", "--no-formula-guard")
        guarded = esk(broker, "consume", topic, "--csv", "--decode")
        names, *rows = csv.reader(io.StringIO(exact, newline=""))
        for value, row in zip(written, rows, strict=True):
            filled = {name for name, cell in zip(names, row, strict=False) if cell}
            assert filled <= set(value), seed
        for text in exact, guarded:
            esk(broker, "produce", topic, "--csv", "--encode", stdin=text)
        # In Avro, a null and a field that the record's version lacks are the same empty cell.
        values = [json.dumps({name: value for name, value in record["value"].items()
                              if value is not None or kind != "AVRO"}, sort_keys=True)
                  for record in client.consume(topic, encoding="schema")["records"]]
        count = len(written)
        assert (len(values), values[count:2 * count]) == (3 * count, values[:count]), seed


def test_text_without_a_schema_comes_back(broker, client):
    for seed in SEEDS:
        chance, topic = random.Random(seed), f"seed{seed}"
        names = ["id", *chance.sample(["2025", " a ", "=b", "c;d", 'e,"f"', "g\nh"], seed % 4)]
        values = [{name: chance.choice(TEXTS) for name in names} for _ in range(20)]
        values += [{name: name for name in names}, dict.fromkeys(names, "")]
        client.create_topic(topic)
        client.produce(topic, *map(json.dumps, values))
        text = esk(broker, "consume", topic, "--csv", "--no-formula-guard")
        esk(broker, "produce", topic, "--csv", stdin=text)
        assert list(map(json.loads, client.values(topic))) == values * 2, seed
