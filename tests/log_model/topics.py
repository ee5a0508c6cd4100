# SPDX-License-Identifier: Apache-2.0
"""Creating and deleting topics. A deleted topic's bytes must leave the disks and the store."""

import contextlib
import os
import pathlib

from harness.journal import searchable_bytes
from harness.waiting import TIMEOUT_S, until
from log_model import clients, store, successors, upkeep, writers
from log_model.log import Log

ERASURE_S = 60  # What docs/reference/guarantees.md allows.


def create(run, logs):
    log = logs[0]
    run.note(f"{log.topic}: {len(logs)} partitions, {log.config}")
    run.site.call("POST", "/topics",
                  {"name": log.topic, "partitions": len(logs), "config": log.config})


def create_temporary(run, name, partition_count=1, **settings):
    """Returns the logs of a topic that the operation deletes again."""
    successors.drop_mirror(run)  # A mirror cannot be promoted once its source lacks a topic.
    config = {"cleanup_policy": "delete", "segment_bytes": 1 << 20, "segment_ms": upkeep.DAY_MS,
              "tombstone_retention_ms": upkeep.DAY_MS} | settings
    logs = [Log(f"{name}-{run.step}", partition, config) for partition in range(partition_count)]
    create(run, logs)
    run.site.settle()
    return logs


def find_record(run, log):
    """Returns the file and the position of a record of the topic, or None. It skips lost/, which
    may keep the records of a deleted topic."""
    for broker in run.site.brokers:
        for folder, subfolders, names in os.walk(broker.data_dir):
            subfolders[:] = [name for name in subfolders if name != "lost"]
            for path in [pathlib.Path(folder, name) for name in names]:
                with contextlib.suppress(FileNotFoundError):
                    if (position := searchable_bytes(path).find(log.label)) >= 0:
                        return path, position
    return None


def holds_record(log, path, position):
    """Returns false for a record in a compressed frame, which must be searched for again."""
    with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
        return os.pread(file.fileno(), len(log.label), position) == log.label


class Deletion:
    """Notes where a topic's bytes are while the topic exists."""

    def __init__(self, run, log):
        self.run, self.log, self.prefix = run, log, store.topic_prefix(run.site, log)
        self.folders = [broker.data_dir / "groups" / f"{row['group_id']:016x}"
                        for broker in run.site.running
                        for row in run.site.call("GET", "/raft", broker=broker)["partitions"]
                        if row["topic"] == log.topic]
        self.place = find_record(run, log)
        self.has_found_records = bool(self.place)

    def request(self):
        self.run.note(f"delete {self.log.topic}")
        http = self.run.site.http(self.run.any_broker())
        until(lambda: http.delete(f"/topics/{self.log.topic}").status in (200, 202, 404))
        self.run.site.leaders.clear()
        self.run.deletions.add(self)

    def remains(self):
        """Searches the files again only when the last record that it found has gone."""
        if names := [*filter(os.path.exists, self.folders), *self.run.store.names(self.prefix)]:
            return names
        if not (self.place and holds_record(self.log, *self.place)):
            self.place = find_record(self.run, self.log)
        return self.place

    def await_erasure(self):
        until(lambda: not self.remains(), lambda: f"the erasure of {self.remains()}",
              ERASURE_S + TIMEOUT_S)
        self.run.note(f"{self.log.topic} is erased")
        self.run.paths["erased_topics"] += self.has_found_records


def delete(run, log):
    Deletion(run, log).request()


def await_erasures(run):
    """An erasure takes seconds, so later steps run meanwhile, and may interrupt it."""
    while run.deletions:
        run.deletions.pop().await_erasure()


@contextlib.contextmanager
def absence(run, brokers):
    for broker in brokers:
        run.site.stop(broker, kills=run.random.random() < 0.7)
    yield
    for broker in brokers:
        broker.start(ready=False)
    for broker in brokers:
        broker.wait_for_event("ready")


def recreate_topic(run, log):
    """Deletes a topic of the model, with its open transactions and paused readers, and perhaps
    while a node is down. A new topic then takes its name, and must be empty."""
    draw = run.random
    successors.drop_mirror(run)
    upkeep.configure(run.site, log, compression_type="producer")  # Compression hides the label.
    for shape in writers.LARGE, clients.SMALL:
        clients.write(run, [log], 3, shape)
    deletion, old = Deletion(run, log), [each for each in run.logs if each.topic == log.topic]
    with clients.paused_readers(run, log, 2):
        can_lose_node = len(run.site.brokers) >= 3
        with absence(run, [run.any_broker()] if can_lose_node and draw.random() < 0.5 else []):
            deletion.request()
        if draw.random() < 0.3:
            upkeep.restart(run, run.site.brokers, kills=draw.random() < 0.7)
        run.site.settle()
        run.logs = [each for each in run.logs if each not in old]
        for producer in run.transactional:
            producer.parts = {each: part for each, part in producer.parts.items()
                              if each in run.logs}
        run.end_transactions()
        run.restart_clients()
        clients.advance_bystanders(run, run.logs)
        await_erasures(run)
    for each in old:
        each.clear()
    run.logs += old
    create(run, old)
    run.site.settle()
    run.paths["recreated_topics"] += 1
