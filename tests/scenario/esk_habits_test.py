# SPDX-License-Identifier: Apache-2.0
"""What people bring from other tools is taken, or refused with the way to go."""
import gzip


def test_words_of_kafkas_tools_are_places(broker, client):
    client.create_topic("t")
    client.produce("t", "a")
    assert "with --topic" in broker.esk("group", "seek", "g", "end", check=False).stderr
    broker.esk("group", "commit", "g", "t", "0", "0")
    for word, left in [("beginning", 1), ("latest", 0), ("earliest", 1)]:
        assert broker.esk("consume", "t", "-o", word).stdout == "a\n" * left
        broker.esk("group", "seek", "g", word)
        assert client.get("/groups/g").json["lag"] == left


def test_seconds_and_format_json_get_a_hint(broker, client):
    client.create_topic("t")
    for command, hint in [("consume t -o @1798000000", "add 000"),
                          ("group seek g @1798000000", "add 000"),
                          ("topic trim t --before @1798000000", "add 000"),
                          ("consume t --format json", "--json"),
                          ("topic list --format json", "--json")]:
        result = broker.esk(*command.split(), check=False)
        assert result.returncode == 2 and hint in result.stderr


def test_a_compressed_file_is_named_as_such(broker, data_root):
    (data_root / "file").write_bytes(gzip.compress(bytes(range(256))))
    for command in ("produce t", "topic import", "backup --check"):
        result = broker.esk(*command.split(), data_root / "file", check=False)
        assert result.returncode == 1 and "gzip -dc" in result.stderr
        assert ("--raw" in result.stderr) == (command == "produce t")
