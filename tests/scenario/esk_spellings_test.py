# SPDX-License-Identifier: Apache-2.0
"""Whoever writes an esk command as for rpk, kcat or Kafka's scripts is told what to write instead.
The advice is in definitions/esk_spellings.toml."""
import re
import tomllib

import pytest

from harness.access import Admin
from harness.broker import ROOT

ESK = tomllib.loads((ROOT / "definitions/esk.toml").read_text())
TABLE = tomllib.loads((ROOT / "definitions/esk_spellings.toml").read_text())
COMMANDS = {command["name"]: command for command in ESK["command"]}


def covered(group):
    prefixes = group.get("commands", ["version"])
    found = [[name for name in COMMANDS if f"{name} ".startswith(f"{prefix} ")]
             for prefix in prefixes]
    assert all(found), prefixes
    return [name for names in found for name in names]


def options_of(*names):
    return {spelling for name in names
            for option in ESK["global"] + COMMANDS[name].get("option", [])
            for spelling in (f"--{option['name']}", f"-{option.get('letter')}")}


def rows_of(group):
    return [(text, advice) for texts, advice in group.items() if texts != "commands"
            for text in texts.split(", ")]


@pytest.fixture
def refusal(broker):
    def told(line):
        done = broker.esk(*line.split(), check=False)
        assert (done.returncode, done.stdout) == (2, ""), line
        return done.stderr

    return told


def test_every_command_and_option_of_the_table_gets_its_advice(refusal):
    for text, advice in rows_of(TABLE["command"]):
        assert refusal(text) == f"esk: {text}: {advice}\n"
    for group in TABLE["options"]:
        missing = {f"esk: {text}: {advice}" for text, advice in rows_of(group)}
        for name in covered(group):
            if missing:
                foreign = [text for text, _ in rows_of(group) if text not in options_of(name)]
                missing -= set(refusal(" ".join([name, *foreign, "--other"])).splitlines())
        assert not missing


def test_every_pattern_gets_its_advice(broker):
    for row in TABLE["pattern"]:
        done = broker.esk(*row["example"].split(), check=False)
        if row.get("warns"):
            assert done.stderr.startswith(f"esk: warning: {row['advice']}\n"), row
        else:
            assert (done.returncode, done.stderr) == (2, f"esk: {row['advice']}\n"), row


def test_the_advice_names_only_commands_and_options_that_exist():
    rows = [(group, advice) for group in [TABLE["command"], *TABLE["options"]]
            for _, advice in rows_of(group)] + [(row, row["advice"]) for row in TABLE["pattern"]]
    for group, advice in rows:
        names = []
        for first, second in re.findall(r"\besk ([a-z]+)( [a-z-]+)?", advice):
            if first not in ("help", "reads", "logs", "needs"):
                names.append(first if first in COMMANDS else first + second)
        assert set(re.findall(r"--[a-z-]+", advice)) <= options_of(*names, *covered(group)), advice


def test_a_line_of_kafkas_scripts_is_explained_in_one_go(refusal):
    told = refusal("topic create --bootstrap-server=localhost:9092 --topic a --partitions 3 -r3")
    assert re.findall(r"esk: (\S+):", told) == ["--bootstrap-server", "--topic", "-r"]
    assert "hunter2" not in refusal("user create ann --password=hunter2 -phunter2")
    assert "perhaps --partitions is meant" in refusal("topic create a --partitons 3")


def test_an_option_that_counts_once_says_so(broker, client):
    for topic in "a", "b":
        client.create_topic(topic)
    done = broker.esk("group", "seek", "g", "end", "--topic", "a", "--topic", "b")
    assert "only the last --topic applies" in done.stderr
    assert list(client.get("/groups/g/offsets").json["offsets"]) == ["b"]


def test_esks_own_spellings_get_no_advice(broker, client):
    client.create_topic("t")
    for separator in ":", "\\t", " ", "=>":
        line = "k" + separator.replace("\\t", "\t") + "v\n"
        assert "warning" not in broker.esk("produce", "t", "-k", separator, stdin=line).stderr
    for words in (["-e", "raw", "-p", "0", "-p", "0"], ["--format", '100%%v {"k":"%k"}'],
                  ["-o", "@2020-12-24T08:00+01:00"], ["-o", "@2020-12-24 08:00"],
                  ["-o", "@2020-12-24Z"], ["-o", "@2020-12-24+01:00"], ["-o", "@1598590000000"]):
        done = broker.esk("consume", "t", *words)
        assert done.stdout and not done.stderr, words
    assert broker.esk("search", "t", "--contains", "-J", check=False).returncode == 1


def test_the_value_of_an_option_is_not_taken_for_a_spelling(broker, client):
    client.create_topic("t")
    time = "@1234567890123456789"
    client.produce("t", {"key": "-p0,1", "value": time})
    for line, output in ((f"search t --contains {time}", time),
                         (f"search t --contains={time}", time),
                         ("search t --record-key -p0,1", time),
                         ("consume t -k -e", f"-p0,1-e{time}"),
                         ("consume t -n 1 -f -k%", f"-p0,1%{time}"),
                         ("consume t -n 1 -fk -e", f"-p0,1-e{time}")):
        assert output in broker.esk(*line.split()).stdout, line


def test_a_mistake_is_found_in_every_form_of_its_option(refusal):
    time = "@1234567890123456789"
    for words in f"-o{time}", f"-fo {time}", f"--offset={time}", f"--until {time}":
        assert "write milliseconds" in refusal(f"consume t {words}")


def test_an_acl_whose_topic_has_a_comma_can_be_listed_and_removed(make_broker):
    broker = make_broker("--auth", "required")
    admin = Admin(broker)
    admin.deny("ann", "Read", "topic", "a,b")
    key = "--key", admin.secret
    assert "User:ann" in broker.esk(*key, "acl", "list", "--topic", "a,b").stdout
    broker.esk(*key, "acl", "remove", "--deny-principal", "User:ann", "--operation", "read",
               "--topic", "a,b")
    assert "User:ann" not in broker.esk(*key, "acl", "list").stdout
