# SPDX-License-Identifier: Apache-2.0
"""The reference of Kafka's wire format at /kafka, and its decoder."""
import base64
import re
import subprocess
import urllib.parse

import pytest

from harness.broker import esk_binary
from harness.kafka_errors import Errors

# ApiVersions v0 request, correlation id 7, client "a".
API_VERSIONS = "0000000b 0012 0000 00000007 0001 61"
FRAME_SIZE = len(bytes.fromhex(API_VERSIONS.replace(" ", ""))) - 4
# The links that only a broker's pages have.
LIVE_LINKS = b'<a href="decode.html">Decode bytes</a>\n<a href="../">Esker console</a>\n'


def test_the_pages_are_those_of_the_export(client, data_root):
    site = data_root / "site"
    subprocess.run([esk_binary(), "kafka", "export", str(site)], check=True)
    names = sorted(path.name for path in site.iterdir())
    assert len(names) > 80
    for name in names:
        answer = client.get(f"/kafka/{name}")
        assert answer.status == 200, name
        assert (LIVE_LINKS in answer.body) == name.endswith(".html"), name
        assert answer.body.replace(LIVE_LINKS, b"") == (site / name).read_bytes(), name
    index = client.get("/kafka/").body.decode()
    assert index == client.get("/kafka/index.html").body.decode()
    links = re.findall(r'href="([^":]+)"', index)
    assert len(links) > 80
    for link in links:
        answer = client.get(urllib.parse.urljoin("/kafka/", link), headers={"Accept": "text/html"})
        assert answer.status == 200, link


def test_every_error_code_has_a_row_that_error_fields_link_to(client):
    page = client.get("/kafka/errors.html").body.decode()
    rows = re.findall(r'<tr id="(\w+)".*?"number">(-?\d+)<', page)
    assert {name: int(code) for name, code in rows} == {error.name: error for error in Errors}
    assert b'<a href="errors.html">ErrorCode</a>' in client.get("/kafka/Fetch.html").body


def test_the_example_batch_is_one_that_the_decoder_accepts(client):
    page = client.get("/kafka/RecordBatch.html").body.decode()
    digits = "".join(re.findall(r'<td id="b2-\w+" class="[br]">(\w\w)<', page))
    [message] = decode(client, hex=digits, type="data", name="RecordBatch", version=2)["messages"]
    assert (message["error"], message["warnings"]) == (None, [])
    assert '"checkout"' in message["tree"] and '"user-2"' in message["tree"]
    assert b'+-- <a href="RecordBatch.html">' in client.get("/kafka/Produce.html").body


def test_headers(client):
    answer = client.get("/kafka")
    assert (answer.status, answer.headers["location"]) == (308, "/kafka/")
    page = client.get("/kafka/Fetch.html")
    assert page.headers["content-type"] == "text/html; charset=utf-8"
    policy = page.headers["content-security-policy"]
    assert policy.startswith("default-src 'none'; ")
    assert "unsafe" not in policy and "*" not in policy
    assert page.headers["x-content-type-options"] == "nosniff"
    assert client.get("/kafka/atlas.js").headers["content-type"].startswith("text/javascript")
    assert client.get("/kafka/none.html").status == 404
    assert client.get("/kafka/..%2fx").status == 404


def test_pages_keep_to_their_policy(client):
    """Nothing inline, nothing from outside."""
    for name in ["", "Produce.html", "decode.html", "RecordBatch.html", "errors.html"]:
        text = client.get(f"/kafka/{name}").body.decode()
        assert " style=" not in text and " onclick=" not in text
        assert re.findall(r"<script(?! src=\"[a-z]+\.js\" defer></script>)", text) == []
        assert "http://" not in text and "https://" not in text


def decode(client, **fields):
    answer = client.post("/kafka/decode", fields)
    assert answer.status == 200, answer
    return answer.json


def test_the_decoder(client, broker):
    size = f"{FRAME_SIZE:08x}"
    good = size + API_VERSIONS.replace(" ", "")[8:]
    result = decode(client, hex=good)
    assert result["notes"] == []
    message, = result["messages"]
    assert message["title"] == "ApiVersions request v0"
    assert message["error"] is None
    assert "correlation_id" in message["tree"]
    assert decode(client, base64=base64.b64encode(bytes.fromhex(good)).decode()) == result
    # As the command-line tool shows it.
    shown = subprocess.run([esk_binary(), "kafka", "decode"], input=good, capture_output=True,
                           text=True, check=True).stdout
    assert message["tree"].strip() in shown
    # Two, one behind the other, and damage with its place.
    assert len(decode(client, hex=good + good)["messages"]) == 2
    cut = decode(client, hex="00" * 3, type="response", name="ApiVersions", version=0)
    assert cut["messages"][0]["error"]["offset"] <= 3


def pasted(data):
    """The same bytes as people paste them."""
    rows = [data[at:at + 16] for at in range(0, len(data), 16)]
    text = ["".join(chr(b) if 32 <= b < 127 else "." for b in row) for row in rows]
    words = [" ".join(row[at:at + 2].hex() for at in range(0, len(row), 2)) for row in rows]
    return {
        "colons": data.hex(":"),
        "0x": "0x" + data.hex(),
        "array": "char data[] = {\n" + ", ".join(f"0x{b:02x}" for b in data) + " };",
        "xxd": "".join(f"{16 * i:08x}: {words[i]:39}  {text[i]}\n" for i in range(len(rows))),
        "hexdump": "".join(f"{16 * i:08x}  {row[:8].hex(' '):23}  {row[8:].hex(' '):23}"
                           f"  |{text[i]}|\n" for i, row in enumerate(rows))
                   + f"{len(data):08x}\n",
        "tcpdump": "".join(f"\t0x{16 * i:04x}:  {words[i]:39}  {text[i]}\n"
                           for i in range(len(rows))),
        "wireshark": "".join(f"{16 * i:04x}   {row.hex(' '):47}   {text[i]}\n"
                             for i, row in enumerate(rows)),
    }


def test_the_hex_of_a_response_names_its_message(client):
    command = [esk_binary(), "kafka", "show", "Metadata", "--version", "12", "--response", "--hex"]
    shown = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    assert shown.startswith("# MetadataResponse v12\n")
    assert decode(client, hex=shown)["messages"][0]["title"] == "Metadata response v12"
    assert "MetadataResponse v12" in subprocess.run(
        [esk_binary(), "kafka", "decode"], input=shown, capture_output=True, text=True,
        check=True).stdout


def test_hex_in_any_form(client, data_root):
    """Alike by the broker and the tool, from a file and from the command line."""
    command = [esk_binary(), "kafka", "show", "Metadata", "--version", "12", "--request"]
    shown = subprocess.run(command, capture_output=True, text=True, check=True).stdout
    plain = subprocess.run([*command, "--hex"], capture_output=True, text=True, check=True).stdout
    result = decode(client, hex=plain)
    assert result["messages"][0]["title"] == "Metadata request v12"
    forms = pasted(bytes.fromhex(plain))
    forms["our own"] = shown[shown.index("byte layout"):shown.index("object tree")]
    path = data_root / "pasted.txt"
    for name, text in forms.items():
        assert decode(client, hex=text) == result, name
        path.write_bytes(b"\xef\xbb\xbf" + text.replace("\n", "\r\n").encode())
        for argument in path, text:
            done = subprocess.run([esk_binary(), "kafka", "decode", argument], check=False,
                                  capture_output=True, text=True)
            assert done.returncode == 0, (name, done)
            assert result["messages"][0]["tree"] in done.stdout, name


def test_data_behind_its_version(client):
    result = decode(client, hex="0000 00000007", type="data", name="EndTxnMarker", version=0)
    assert "CoordinatorEpoch" in result["messages"][0]["tree"]
    assert result["messages"][0]["warnings"] == []


def test_what_the_decoder_refuses(client):
    for body, status, text in [
            ({}, 400, "one of hex and base64 is required"),
            ({"hex": "00", "base64": "AA=="}, 400, "one of hex and base64 is required"),
            ({"hex": "0g"}, 400, "hex is invalid after byte 0"),
            ({"hex": "00000000: 0001\n00000010: 0001"}, 400,
             "hex: line 2: offset 10 follows a row that ends at 2"),
            ({"base64": "*"}, 400, "the field base64 is not valid base64"),
            ({"hex": 7}, 400, "hex must be a string, not integer"),
            ({"hex": "00", "type": "request"}, 400, "name and version are required with type"),
            ({"hex": "00", "type": "request", "name": "Nothing", "version": 0}, 400, None),
            ({"hex": "00" * 65537}, 413, "the input to decode is over 65536 bytes")]:
        answer = client.post("/kafka/decode", body)
        assert answer.status == status, answer
        assert text is None or answer.error == text


def test_the_longest_tree(client):
    """64 KiB of the smallest values: the answer is large, and whole."""
    entries = b"\x00\x00\x00\x00" * 16000  # partitions of a Fetch v0's topic, cut at the end
    body = b"\xff\xff\xff\xff" + b"\x00" * 8 + b"\x00\x00\x00\x01\x00\x00" + b"\x00\x00\x3e\x80"
    frame = b"\x00\x01\x00\x00\x00\x00\x00\x07\xff\xff" + body + entries
    data = len(frame).to_bytes(4, "big") + frame
    result = decode(client, base64=base64.b64encode(data).decode())
    assert result["messages"][0]["tree"].count("\n") > 3000


@pytest.mark.parametrize("path, status", [("/kafka/index.html", 200), ("/kafka", 308)])
def test_files_need_no_key(make_broker, path, status):
    client = make_broker("--auth", "required").client()
    assert client.get(path).status == status
    assert client.post("/kafka/decode", {"hex": "00"}).status == 401
