# SPDX-License-Identifier: Apache-2.0
"""What the tests of backups and recoveries share."""
import itertools
import json
import shutil

from harness.broker import Broker
from harness.kafka_errors import Errors

GAP = 2**32
MARKER = 0x30  # The attributes of a transaction marker's batch.
OFFSET_PARTITIONS = 16


def recover(make_broker, *options):
    """Runs --restore to its end, and returns the data folder it was given."""
    task = make_broker(start=False).start(*map(str, options), ready=False)
    assert task.wait_exit() == 0, task.log_text()
    return task.data_dir


def restored(make_broker, broker, *options):
    """Stops the broker, and returns a new one that runs on a backup of it."""
    backup = f"{broker.data_dir}.backup"
    broker.esk("backup", backup)
    broker.stop()
    return make_broker(*options, data_dir=recover(make_broker, "--restore", backup))


def ranges(plan, topic, kind, partition=0):
    """The "kept" or "lost" offsets of a plan, as (start, end). An unknown end is None."""
    [row] = [row for row in plan["partitions"]
             if (row["topic"], row["partition"]) == (topic, partition)]
    return [(each["start_offset"], each["end_offset"]) for each in row[kind]]


def contents(*folders):
    """Changes with any change of the files."""
    return {path: path.is_file() and hash(path.read_bytes())
            for folder in folders for path in [folder, *folder.rglob("*")]}


def record_count(client, topic):
    return client.get(f"/topics/{topic}/partitions").json["partitions"][0]["records_max"]


def replace_shard(folder, source, shard):
    """Gives a stopped broker of four shards one shard's journal and groups from a copy of its
    folder. Group g belongs to shard g modulo 4."""
    groups = {path.name for root in (folder, source) for path in (root / "groups").iterdir()}
    for part in f"journal/1-{shard}", *(f"groups/{g}" for g in groups if int(g, 16) % 4 == shard):
        shutil.rmtree(folder / part, ignore_errors=True)
        if (source / part).exists():
            shutil.copytree(source / part, folder / part)


def offset_partition(name):
    """Of a group or a transactional id: FNV-1a as an int32, without its sign."""
    hashed = 0x811C9DC5
    for byte in name.encode():
        hashed = (hashed ^ byte) * 0x01000193 % 2**32
    return min(hashed, 2**32 - hashed) % OFFSET_PARTITIONS


def name_in_offset_partition(prefix, partition):
    names = (f"{prefix}-{number}" for number in itertools.count())
    return next(name for name in names if offset_partition(name) == partition)


def commit_of(kafka, group, topic, partition=0):
    """(offset, leader epoch)"""
    found = kafka.call("OffsetFetch", 7, GroupId=group, Topics=[
        {"Name": topic, "PartitionIndexes": [partition]}])["Topics"][0]["Partitions"][0]
    assert found["ErrorCode"] == Errors.NONE
    return found["CommittedOffset"], found["CommittedLeaderEpoch"]


def kept(plan: dict) -> dict[tuple[str, int], list[tuple[int, int]]]:
    """The kept offsets of each partition of a plan."""
    keys = [(row["topic"], row["partition"]) for row in plan["partitions"]]
    return {(topic, number): ranges(plan, topic, "kept", number) for topic, number in keys}


def refusal(broker: Broker, *words: str) -> str:
    """Runs `esker recover`, which must fail, and returns the lines that it has logged."""
    first = len(broker.log)
    assert broker.start("recover", *words, ready=False).wait_exit() != 0
    return json.dumps(broker.log[first:])
