# SPDX-License-Identifier: Apache-2.0
"""esk reads CSV as spreadsheets save it, and prints records as CSV."""
import csv
import io
import json
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esk_binary

CLEAN = 'id,name,note\n007,Zoë,"a, ""b""\nc"\n2,,=1+1\n'
ROWS = [{"id": "007", "name": "Zoë", "note": 'a, "b"\nc'}, {"id": "2", "name": "", "note": "=1+1"}]
AVRO = json.dumps({"type": "record", "name": "R", "fields": [
    {"name": "id", "type": "string"}, {"name": "count", "type": "long"},
    {"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9,
                               "scale": 3}},
    {"name": "paid", "type": "boolean"}, {"name": "note", "type": ["null", "string"]},
    {"name": "day", "type": {"type": "int", "logicalType": "date"}, "default": 0},
    {"name": "tags", "type": {"type": "array", "items": "string"}, "default": []}]})
HEADER = "id;count;total;paid;note;day;tags\n"


@pytest.fixture
def send(broker, client, data_root):
    client.create_topic("t")

    def run(*files, options=()):
        paths = [data_root / f"{number}.csv" for number in range(len(files))]
        for path, content in zip(paths, files, strict=True):
            path.write_bytes(content if isinstance(content, bytes) else content.encode())
        return broker.esk("produce", "t", "--csv", *options, *paths, check=False)

    return run


def objects(client):
    return [json.loads(value) for value in client.values("t")]


def table(text):
    return list(csv.reader(io.StringIO(text, newline="")))


def test_files_as_spreadsheets_save_them_give_the_same_records(client, send):
    semicolons = 'id;name;note\n007;Zoë;"a, ""b""\nc"\n2;;=1+1\n'
    files = [CLEAN, CLEAN.rstrip(), "\ufeff" + CLEAN.replace("\n", "\r\n"),
             CLEAN.replace("\n", "\r"), semicolons, "sep=;\n" + semicolons,
             ("\ufeff" + semicolons.replace(";", "\t")).encode("utf-16-le"),
             CLEAN.encode("utf-16-be"), "Orders, March;;\n;;\n" + semicolons + ";;\n\n\x1a",
             "Orders\n\n" + CLEAN, ',id,name,note,\n,007,Zoë,"a, ""b""\nc",\n,2,,=1+1,\n',
             'id, name, note\n007, Zoë, "a, ""b""\nc"\n2, , =1+1\n',
             CLEAN.replace("\n2,", "\n\ufeffid,name,note\n2,")]
    result = send(*files, options=["--key-field", ".id"])
    assert (result.returncode, result.stdout) == (0, f"{2 * len(files)} records written\n")
    assert objects(client) == ROWS * len(files)
    assert [row["key"] for row in client.consume("t")["records"]] == ["007", "2"] * len(files)


def test_an_ambiguous_file_gets_a_message_and_an_option_settles_it(client, send):
    for content, why, options, row in [
            ("name;price, EUR\ntea;1,5\n", "commas or by semicolons", ["--delimiter", ";"],
             {"name": "tea", "price, EUR": "1,5"}),
            ("Orders\na,b\n1,2\n", "line 1 has one cell", ["--header-line", "2"],
             {"a": "1", "b": "2"}),
            ("2025,2026\n1,2\n", "looks like data", ["--header-line", "1"],
             {"2025": "1", "2026": "2"}),
            ("tea,30\nrum,40\n", "looks like data", ["--header-line", "1"],
             {"tea": "rum", "30": "40"}),
            ("a,b\n1,5 €\n".encode("cp1252"), "line 2: it is not UTF-8",
             ["--charset", "windows-1252"], {"a": "1", "b": "5 €"})]:
        refused = send(content)
        assert (refused.returncode, refused.stdout) == (1, "0 records written\n")
        assert why in refused.stderr and options[0] in refused.stderr
        assert send(content, options=options).returncode == 0
        assert objects(client)[-1] == row
    for content, why in [("a,a\n1,2\n", "two columns are named 'a'"), (b"PK\3\4", "save it as CSV"),
                         (",a,b\n0,1,2\n", "cell 1 has no name")]:
        assert why in send(content).stderr
    assert "no column for --key-field .ID" in send(CLEAN, options=["--key-field", ".ID"]).stderr
    assert "ends before its --header-line" in send(CLEAN, options=["--header-line", "9"]).stderr
    assert len(objects(client)) == 5
    assert "line 3 looks like a sum" in send("a,b\nx,1\nTotal,1\n").stderr
    send('a, "b,c"\n1, "2,3"\n')
    assert objects(client)[-1] == {"a": "1", "b,c": "2,3"}


def test_a_bad_row_is_named_by_its_line_with_what_was_written(client, send):
    result = send('a,b\n1,"x\ny"\n2\n3,4,5\n"6"7,8\n9,10\n11,"open\n12,13\n')
    assert (result.returncode, result.stdout) == (1, "2 records written\n")
    for why in ["line 4: it has 1 cell, but the header has 2", "line 5: cell 3 has no name",
                "line 6: text follows a closing quote", "4 rows were not sent",
                "line 8: in the row that ends on line 9: a quote is never closed"]:
        assert why in result.stderr
    assert [row["a"] for row in objects(client)] == ["1", "9"]
    result = send(b"a\n1\n2\n3\n\xff\n", options=["--batch", "2"])
    assert "2 records were written, up to" in result.stderr and "0.csv, line 3;" in result.stderr
    result = send("a,b\n1,2\n3", options=["--partition", "0", "--expected-offset", "4"])
    assert result.returncode == 1 and len(objects(client)) == 4


def test_an_avro_schema_gives_the_cells_their_types(broker, client, send):
    assert "no schema of the subject t-value" in send(HEADER, options=["--encode"]).stderr
    client.post("/subjects/t-value/versions", {"schema": AVRO})
    result = send(HEADER + '007;-9007199254740993;-1.234,5;TRUE;;2026-01-31;"[""a""]"\n'
                  "8; 012 ;0,125;false;-x;;\n9;x;1;true;;;\n9;1;1.234;true;;;\n"
                  "9;1,2E+11;1;true;;;\n9;1;1;true;;46053;\n", options=["--encode"])
    assert result.stdout == "2 records written\n"
    for why in ["line 4: ", "line 5: total: 1.234 could be 1.234 or 1234",
                "line 6: count: 1,2E+11 may have lost digits", "must be a date"]:
        assert why in result.stderr
    send(HEADER + "9;1;1.234;1;;;\n", options=["--encode", "--decimal-mark", "comma"])
    send(HEADER + "9;1;1.234;0;;;\n", options=["--encode", "--decimal-mark", "point"])
    assert broker.esk("consume", "t", "--csv", "--decode").stdout == (
        '"id","count","total","paid","note","day","tags"\n'
        '"007",-9007199254740993,-1234.500,true,,"2026-01-31","[""a""]"\n'
        '"8",12,0.125,false,"\'-x","1970-01-01","[]"\n'
        '"9",1,1234.000,true,,"1970-01-01","[]"\n"9",1,1.234,false,,"1970-01-01","[]"\n')
    assert send(HEADER.upper() + "9;1;1;1;;;\n", options=["--encode"]).returncode == 0
    assert "column 'size' is no field" in send("id,size\na,1\n", options=["--encode"]).stderr


@pytest.mark.parametrize(("kind", "schema"), [
    ("PROTOBUF", 'syntax = "proto3"; message M { string zip_code = 1; int64 n = 2; bool ok = 3; }'),
    ("JSON", json.dumps({"$ref": "#/$defs/row", "$defs": {"row": {"properties": {
        "zip_code": {"type": "string"}, "n": {"anyOf": [{"type": "integer"}, {"type": "null"}]},
        "ok": {"type": "boolean"}}}}}))], ids=["protobuf", "json"])
def test_other_schemas_give_the_rows_back_too(broker, client, send, kind, schema):
    client.post("/subjects/t-value/versions", {"schema": schema, "schemaType": kind})
    header = '"zip_code","n","ok"\n'
    assert broker.esk("consume", "t", "--csv", "--decode").stdout == header
    text = header + '"007",0,false\n"1",-5,true\n'
    assert send(text, options=["--encode"]).returncode == 0
    assert broker.esk("consume", "t", "--csv", "--decode").stdout == text


def test_formulas_stay_text_and_a_file_is_marked_as_utf8(broker, client, send, data_root):
    cells = {"=1": "'=1", " \u00a0+1": "' \u00a0+1", "a;@b\t-c\r\n＝": "a;'@b\t'-c\r\n'＝",
             '"=1': "'\"=1", "a=b": "a=b", "": ""}
    client.produce("t", *[json.dumps({"=h": cell}) for cell in cells],
                   '{"=h":-1.50}', '{"=h":null}')
    path = data_root / "out.csv"
    with path.open("wb") as out:
        subprocess.run([esk_binary(), "--server", broker.url, "consume", "t", "--csv"], stdout=out,
                       check=True, timeout=TIMEOUT_S)
    expected = ["'=h", *cells.values(), "-1.50", ""]
    assert path.read_bytes().startswith(b"\xef\xbb\xbf")
    assert table(path.read_bytes().decode("utf-8-sig")) == [[cell] for cell in expected]
    assert send(path.read_bytes()).returncode == 0
    assert objects(client)[8:] == [{"'=h": cell} for cell in expected[1:]]


def test_a_record_that_does_not_fit_the_header_stops_the_output(broker, client):
    client.create_topic("t")
    client.produce("t", {"key": "gone", "value": None}, '{"a":1,"b":{"c": 2}}', '{"b":"x"}',
                   '{"a":1,"new":2}', "text")
    result = broker.esk("consume", "t", "--csv", check=False)
    assert table(result.stdout) == [["a", "b"], ["1", '{"c":2}'], ["", "x"]]
    assert result.returncode == 1 and "offset 3: the header lacks the field 'new'" in result.stderr
    assert "tombstones are left out" in result.stderr
    rows = table(broker.esk("consume", "t", "--csv", "--columns", "%o,%k,new,%s").stdout)
    assert [rows[0], rows[1], *rows[4:]] == [
        ["offset", "key", "new", "value"], ["0", "gone", "", ""], ["3", "", "2", '{"a":1,"new":2}'],
        ["4", "", "", "text"]]
    assert broker.esk("consume", "t", "--csv", "-o", "4").stdout == '"value"\n"text"\n'
    for wrong in (["consume", "t", "--csv", "--json"], ["consume", "t", "--columns", "a"],
                  ["produce", "t", "--csv", "--records"], ["produce", "t", "--delimiter", ";"]):
        assert broker.esk(*wrong, check=False).returncode == 2


def test_likely_mistakes_get_a_warning(broker, client, send, data_root):
    assert "looks like JSON Lines" in send('{"a":1,"b":2}\n').stderr
    client.produce("t", '{"a":1}', "\0\0\0\0\1x", "\0\0\0\0\1y")
    warnings = broker.esk("consume", "t", "--csv", "--columns", "a,typo,%s").stderr.splitlines()
    assert len(warnings) == 2
    assert "offset 1" in warnings[0] and "--decode" in warnings[0] and "'typo'" in warnings[1]
    assert "esk consume t --csv" in broker.esk("topic", "export", "t", data_root / "t.csv").stderr


def test_an_import_points_to_produce(broker, data_root):
    for name, content, command in [("a.txt", CLEAN.encode(), "esk produce t --csv "),
                                   ("b.csv", CLEAN.encode("utf-16"), "esk produce t --csv "),
                                   ("b.xlsx", b"PK\3\4", "esk produce t --csv "),
                                   ("c.jsonl", b'{"a":1,"b":2}\n', "esk produce t "),
                                   ("d.jsonl", b'{"key":"k","value":"v"}', "t --records ")]:
        (data_root / name).write_bytes(content)
        result = broker.esk("topic", "import", "t", data_root / name, check=False)
        assert result.returncode == 1 and f"{command}{data_root / name}\n" in result.stderr
