# SPDX-License-Identifier: Apache-2.0
"""Runs esk topic erase on the topic "people", and searches the nodes' files for its values."""
import os
import re
from contextlib import suppress
from pathlib import Path

from harness.journal import searchable_bytes
from harness.waiting import until

SECRET = "private-address"


def holders(*brokers, text=SECRET):
    """The first parts of the paths of the files that contain the text."""
    found = set()
    for broker in brokers:
        for folder, _, names in os.walk(broker.data_dir):
            for path in (Path(folder, name) for name in names if name != "ballast"):
                with suppress(FileNotFoundError):
                    if text.encode() in searchable_bytes(path):
                        found.add(path.relative_to(broker.data_dir).parts[0])
    return found


def erase(broker, *words, topic="people", **more):
    return broker.esk("topic", "erase", topic, *words, **more)


def blocked(broker, *words, **more):
    result = erase(broker, "--wait", "1s", *words, check=False, **more)
    assert result.returncode == 1 and "in no file" not in result.stdout, result
    return result.stderr


def blocked_by(broker, obstacle, *words):
    """On a busy machine, a run may give up at an earlier step, such as sealing the segment."""
    return until(lambda: obstacle in (said := blocked(broker, "ann", *words)) and said, obstacle)


def advice_in(text):
    return re.findall(r"--resume \S+", text)[-1].split()


def contents(client, partition=0):
    return [(each["key"], each["value"]) for each in client.consume("people", partition)["records"]]


def fill(client, partitions=1, **settings):
    client.create_topic("people", partitions, **{"cleanup_policy": "compact"} | settings)
    client.produce("people", *({"key": key, "value": value, "partition": partition}
                               for partition in range(partitions)
                               for key, value in (("ann", SECRET), ("bob", "kept"))))
