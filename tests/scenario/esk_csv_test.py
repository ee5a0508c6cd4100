# SPDX-License-Identifier: Apache-2.0
"""esk reads CSV as spreadsheets save it, and prints records as CSV."""
import csv
import io
import json
import resource
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esk_binary, is_sanitized
from harness.csv_cells import SIGNED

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


def with_row_ends(end):
    return CLEAN.replace("\n", end).replace(end + "c", "\nc")


def test_files_as_spreadsheets_save_them_give_the_same_records(client, send):
    semicolons = 'id;name;note\n007;Zoë;"a, ""b""\nc"\n2;;=1+1\n'
    files = [CLEAN, CLEAN.rstrip(), "\ufeff" + with_row_ends("\r\n"), with_row_ends("\r"),
             "Orders, March 2026\n\n" + CLEAN, "Orders, 2 May\nNorth, in euros\n\n" + CLEAN,
             CLEAN.replace("\n", "\n\n", 1), semicolons, "sep=;\n" + semicolons,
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
            ("Orders;May\n\na;b\n1;2\n", "line 1 could be a title", ["--header-line", "3"],
             {"a": "1", "b": "2"}),
            ("Orders, May 2026\na,b\nx,y\n", "line 1 could be a title", ["--header-line", "2"],
             {"a": "x", "b": "y"}),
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
                         ("a,,b\n0,1,2\n", "cell 2 has no name")]:
        assert why in send(content).stderr
    assert "no column for --key-field .ID" in send(CLEAN, options=["--key-field", ".ID"]).stderr
    assert "ends before its --header-line" in send(CLEAN, options=["--header-line", "9"]).stderr
    assert len(objects(client)) == 7
    send('a, "b,c"\n1, "2,3"\n')
    assert objects(client)[-1] == {"a": "1", "b,c": "2,3"}
    send('a,b\r\n\r\nx,y\r\n\r\n1,"p\r\nq\nr"\r\n')
    assert objects(client)[-2:] == [{"a": "x", "b": "y"}, {"a": "1", "b": "p\r\nq\nr"}]


def test_a_bad_row_is_named_by_its_line_with_what_was_written(client, send):
    result = send('a,b\n1,"x\ny"\n2\n3,4,5\n"6"7,8\n9,10\n11,"open\n12,13\n')
    assert (result.returncode, result.stdout) == (1, "2 records written\n")
    for why in ["line 4: it has 1 cell, but the header has 2", "line 5: cell 3 has no name",
                "line 6: text follows a closing quote", "4 rows were not sent",
                "line 8: in the row that ends on line 9: a quote is never closed"]:
        assert why in result.stderr
    assert [row["a"] for row in objects(client)] == ["1", "9"]
    result = send(b"a\n1\n2\n3\n\xff\n", options=["--batch", "2"])
    assert "0.csv, line 5: it is not UTF-8" in result.stderr and "nothing was sent" in result.stderr
    result = send("a,b\n1,2\n3", options=["--partition", "0", "--expected-offset", "2"])
    assert result.returncode == 1 and len(objects(client)) == 2


def test_an_avro_schema_gives_the_cells_their_types(broker, client, send):
    assert "no schema of the subject t-value" in send(HEADER, options=["--encode"]).stderr
    client.post("/subjects/t-value/versions", {"schema": AVRO})
    result = send(HEADER + '007;-9007199254740993;-1.234,5;TRUE;;2026-01-31;"[""a""]"\n'
                  "8; 012 ;0,125;false;-x;;\n9;x;1;true;;;\n9;1;1,2345;true;;;\n"
                  "9;1,2E+11;1;true;;;\n9;1;1;true;;46053;\n", options=["--encode"])
    assert result.stdout == "2 records written\n"
    for why in ["line 4: ", "line 5: ",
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


def register(client, **types):
    fields = [{"name": name, "type": kind} for name, kind in types.items()]
    client.post("/subjects/t-value/versions",
                {"schema": json.dumps({"type": "record", "name": "R", "fields": fields})})


def decoded(broker):
    return [tuple(json.loads(line).values())
            for line in broker.esk("consume", "t", "--decode").stdout.splitlines()]


def test_a_file_has_one_decimal_mark(broker, client, send):
    register(client, n="long", x="double")
    commas, points = 'n,x\n2.000,1.250\n5,"12,50"\n', "n;x\n2,000;1,250\n5;12.5\n"
    for text, why in [("n,x\n1,1\n2.000,1\n", "line 3: 2.000 could have a fraction or thousands"),
                      ("n;x\n1;1.250\n", "1.250 could"), ("n\tx\n1\t1,250\n", "1,250 could"),
                      ("n;x\n1;1.5\n1;1,5\n", "1,5 needs a decimal comma, but 1.5 on line 2")]:
        refused = send(commas, text, options=["--encode", "--batch=1"])
        assert refused.returncode == 1 and why in refused.stderr
    assert send(commas, points, "n,x\n1,1.250\n", options=["--encode"]).stderr == ""
    broker.esk("produce", "t", "--csv", "--encode", stdin=commas)
    rows = [(2000, 1250), (5, 12.5)]
    assert decoded(broker) == [*rows, *rows, (1, 1.25), *rows]
    assert "line 2: x: 1.5 lacks the file's decimal comma" in send(
        "n;x\n1;1.5\n", options=["--encode", "--decimal-mark=comma"]).stderr


@pytest.mark.parametrize("is_piped", [False, True])
@pytest.mark.parametrize(("last", "advice"), [("Müller,1250", ["--charset", "windows-1252"]),
                                              ('x,"1,250"', ["--decimal-mark", "point"])])
def test_the_advice_about_a_late_doubt_writes_each_row_once(broker, client, data_root, is_piped,
                                                            last, advice):
    def run(*options):
        with path.open("rb") as file:
            return subprocess.run(
                [esk_binary(), "--server", broker.url, "produce", "t", "--csv", "--encode",
                 "--batch=50", *options], capture_output=True, timeout=TIMEOUT_S, check=False,
                **{"input": file.read()} if is_piped else {"stdin": file})

    client.create_topic("t")
    register(client, name="string", n="double")
    path = data_root / "late.csv"
    rows = "".join(f'"{"x" * 2000}\n",{n}\n' for n in range(200))
    path.write_bytes(f"name,n\n{rows}{last}\n".encode("cp1252"))
    words = run().stderr.decode().split()
    assert advice[0] in words and ("--from-line" in words) == is_piped
    assert run(*advice, *words[-2:] * is_piped).returncode == 0
    assert [n for _, n in decoded(broker)] == [*range(200), 1250]


def test_a_slow_pipe_is_not_held_for_ever_and_a_wrong_assumption_is_told(broker, client):
    client.create_topic("t")
    register(client, n="long", x="double")
    with subprocess.Popen([esk_binary(), "--server", broker.url, "produce", "t", "--csv",
                           "--encode"], stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          bufsize=1) as process:
        process.stdin.write("n,x\n1,1.250\n")
        assert client.consume("t", wait_ms=30000, encoding="base64")["records"]
        said = process.communicate('2,"1,5"\n', TIMEOUT_S)[1]
    assert "1.250 on line 2 was already read, perhaps wrongly" in said and "--from-line 3" in said


def test_no_character_set_is_advised_for_a_file_with_two(send):
    said = send("a\nZoë\n".encode() + "Zoë\n".encode("cp1252")).stderr
    assert "line 3: it is not UTF-8, unlike line 2" in said and "--charset" not in said


def test_the_unnamed_first_column_of_pandas_and_r_is_the_index(broker, client, send):
    from_r = '"","city","n"\n"1","NA",NA\n"2",NA,5\n'
    assert send(",city,index\n0,Oslo,5\n", ",city\n0,Rome\n", from_r).returncode == 0
    assert objects(client)[:3] == [{"index_": "0", "city": "Oslo", "index": "5"},
                                   {"index": "0", "city": "Rome"},
                                   {"index": "1", "city": "NA", "n": "NA"}]
    register(client, city=["null", "string"], n=["null", "int"])
    assert "has no name, and is left out" in send(from_r, options=["--encode"]).stderr
    assert decoded(broker)[4:] == [("NA", None), (None, 5)]


def test_a_quoted_file_without_a_header_is_refused_unless_esk_wrote_it(client, send):
    text = '"tea","30"\n"rum","40"\n'
    assert "add a header" in send(text).stderr
    assert send("\ufeff" + text).returncode == 0
    assert objects(client) == [{"tea": "rum", "30": "40"}]


def test_the_quotes_of_other_programs_say_nothing_about_types(broker, client, send):
    client.put("/config", {"compatibility": "NONE"})
    register(client, n="long", land=["null", "string"])
    register(client, n="long", land=["null", "string"], note="string")
    header = '"n","land","note"\n'
    assert send(header + "1,NA,x\n2,NO,\n", header + '"3","",""\n',
                options=["--encode"]).returncode == 0
    assert decoded(broker) == [(1, "NA", "x"), (2, "NO", ""), (3, None, "")]
    client.post("/subjects/t-value/versions", {
        "schemaType": "JSON", "schema": '{"type":"object","properties":{"land":{}}}'})
    send('"land","zip","more"\nNO,5003,\n', options=["--encode"])
    assert decoded(broker)[3:] == [("NO", "5003", "")]


def test_a_file_with_only_cr_is_read_in_pieces(broker, client, data_root):
    def limit():
        if not is_sanitized():
            resource.setrlimit(resource.RLIMIT_DATA, (16 << 20, 16 << 20))

    client.create_topic("t")
    (data_root / "cr.csv").write_bytes(b"a,b\r" + (b"1," + b"x" * 997 + b"\r") * 17000 + b"2,y\r")
    subprocess.run([esk_binary(), "--server", broker.url, "produce", "t", "--csv", "--from-line",
                    "17002", data_root / "cr.csv"], preexec_fn=limit, check=True, timeout=TIMEOUT_S)
    assert objects(client) == [{"a": "2", "b": "y"}]


def test_formulas_stay_text_and_a_file_is_marked_as_utf8(broker, client, send, data_root):
    cells = {"=1": "'=1", " \u00a0+1": "' \u00a0+1", "a;@b\t-c\r\n＝": "a;'@b\t'-c\r\n'＝",
             '"=1': "'\"=1", "a=b": "a=b", "": "", **SIGNED}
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
    assert objects(client)[len(cells) + 2:] == [{"'=h": cell} for cell in expected[1:]]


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
                  ["consume", "t", "--no-formula-guard"], ["produce", "t", "--header-line", "2"],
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
