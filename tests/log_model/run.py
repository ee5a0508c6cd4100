# SPDX-License-Identifier: Apache-2.0
"""Runs one seed.

The seed draws the brokers' options, the topics, and a list of operations from upkeep.py and
successors.py. Writes (writers.py) and reads (readers.py) surround each operation, and every
response must agree with the model (log.py). Each step draws from a generator of its own, so a
replay takes the same steps even if the brokers' timing changes what one step does.

From SCARCE_SEED_MIN on, three of four seeds have fewer of those operations, and add the ones in
which something runs out (shortages.py, full_disks.py).

With cache_writes, a seed takes the same steps on topics with write caching. The model still allows
no loss, so a kill waits for the commits unless it is the only failure among three replicas."""

import contextlib
import functools
import random
import time

from harness.broker import has_test_hooks
from harness.bucket import Bucket
from harness.certificates import Authority
from harness.waiting import attempts, until
from log_model import (
    full_disks,
    large,
    readers,
    shortages,
    store,
    successors,
    tables,
    topics,
    upkeep,
    wire,
    writers,
)
from log_model.log import Log
from log_model.site import Site

SCARCE_SEED_MIN = 1000
DISK_MIB = 256
FUTURE_MS = 30 * 60 * 1000
POLICIES = ("delete", "tiered", "compact", "compact,delete")
# The topics that an operation prefers.
SUITS = {upkeep.trim: "delete", upkeep.expire: "delete", upkeep.compact: "compact",
         upkeep.upload: "tiered", successors.restore_tier: "tiered",
         tables.rebuild_table: "compact", shortages.fail_store: "tiered"}


def pick(draw, weights):
    return draw.choices([*weights], [*weights.values()])[0]


class Run:
    """`paths` is a Counter of the paths that were taken."""

    def __init__(self, seed, make_disk, make_broker, make_cluster, root, paths):
        self.seed, self.root, self.paths = seed, root, paths
        self.make_disk, self.make_cluster = make_disk, make_cluster
        self.make_plain_broker, self.disks = make_broker, {}
        self.is_scarce = seed >= SCARCE_SEED_MIN and seed % 4 != 0
        draw = self.random = random.Random(seed)
        self.step = self.serial = self.era = 0
        self.began = time.monotonic()
        self.first_ms = int(time.time() * 1000) + FUTURE_MS
        self.text = draw.randbytes(600000).hex().encode()
        self.nodes = draw.choice([1, 3] if self.is_scarce else [1, 1, 1, 3, 3, 4])
        self.authority = Authority(root / "tls") if draw.random() < 0.25 else None
        self.cleans_always = draw.random() < 0.3
        self.codecs = [0] + draw.choice([[], [draw.randrange(1, 5)], [1, 2, 3, 4]])
        interval = "50ms" if self.cleans_always else "1d"
        self.store = Bucket() if self.is_scarce else store.Folder(root / "tier")
        self.store_fails, self.deletions = False, set()
        self.options = [
            *self.draw_shards(), "--memory", draw.choice(["32MiB", "64MiB", "512MiB"]),
            "--write-once-bytes", draw.choice(["56KiB", "56KiB", "8KiB", "0"]),
            "--flush-every-records", draw.choice(["1", "1", "1", "1", "0"]),
            "--retention-interval", interval, "--compaction-interval", interval,
            *self.store.options, "--tier-interval", "100ms", "--scrub-rate", "0",
            "--journal-compression", "on" if self.seed % 3 == 0 else "auto",
            "--log-level", "debug", *["--tier-delete-delay", "500ms"] * self.is_scarce]
        self.logs = [log for number, policy in enumerate(draw.sample(POLICIES, 2))
                     for log in self.draw_topic(f"topic-{number}", policy)]
        self.operations = self.draw_operations()
        if self.has_any(large.OPERATIONS):
            self.options += large.OPTIONS
        self.site = self.standby = self.standby_logs = None
        self.environment = self.store.environment

    def cache_writes(self):
        """With test hooks, some flushes lag, so that reads and kills meet early batches."""
        for log in self.logs:
            log.config["write_caching"] = True
        if has_test_hooks():
            self.environment = {**self.environment, "ESKER_FAULTS": "?write:%2:lag:*/journal/*"}

    def note(self, text):
        print(f"step {self.step} at {time.monotonic() - self.began:.2f} s: {text}")

    def has_any(self, operations):
        return any(operation in operations for _, operation in self.operations)

    # --- Drawing ---

    def draw_shards(self):
        return ["--shards", str(self.random.choice([1, 2, 3, 4])),
                "--journals", str(self.random.choice([1, 2]))]

    def draw_topic(self, name, policy):
        draw = self.random
        config = {"cleanup_policy": policy.replace("tiered", "delete"), "segment_ms": upkeep.DAY_MS,
                  "segment_bytes": draw.choice([4096, 40000, 300000, 300000, 1 << 20, 64 << 20]),
                  "tombstone_retention_ms": draw.choice([0, upkeep.DAY_MS]),
                  "compression_type": draw.choice(
                      ["producer"] * 4 + [wire.CODECS[draw.choice(self.codecs)]])}
        if policy == "tiered":
            config |= {"tiered": True, "local_retention_bytes": draw.choice([0, 0, 300000, -2])}
        if self.nodes > 1 and draw.random() < 0.15:
            config["replicas"] = 1
        return [Log(name, partition, config) for partition in range(draw.choice([1, 1, 2]))]

    def draw_operations(self):
        """Returns each operation with a number that seeds its steps. A new kind of operation leaves
        the others as they are."""
        drawn = []
        means = upkeep.UPKEEP | successors.SUCCESSORS | tables.TABLES
        if self.is_scarce:
            means = {operation: mean / 3 for operation, mean in means.items()}
        means |= shortages.SHORTAGES | full_disks.OPERATIONS if self.is_scarce else large.OPERATIONS
        for operation, mean in means.items():
            draw = random.Random(f"{self.seed}/{operation.__name__}")
            drawn += [(draw.random(), operation) for _ in range(int(mean + draw.random()))]
        return sorted(drawn)

    def draw_offset(self, log):
        """Prefers the offsets at which something begins or ends."""
        edges = [offset for part in log.transactions
                 for offset in (part.first_offset, part.marker_offset) if offset is not None]
        records = [record.offset for record in log.between(log.start, log.end)]
        offsets = self.random.choice([[log.start], edges, edges, records, records, records[-9:]])
        offsets = [offset for offset in offsets if log.start <= offset <= log.end] or [log.start]
        offset = offsets[int(self.random.random() * len(offsets))]
        return min(offset + self.random.choice([0, 0, 1]), log.end)

    def any_broker(self, site=None):
        return self.random.choice((site or self.site).running)

    # --- What the operations share ---

    def make_broker(self, *options, data_dir=None, **more):
        """Only a seed that fills disks needs the right to mount them."""
        if not data_dir and self.has_any(full_disks.OPERATIONS):
            disk = self.make_disk(DISK_MIB)
            data_dir, self.disks[disk.data_dir] = disk.data_dir, disk
        return self.make_plain_broker(*options, data_dir=data_dir,
                                      environment=self.environment, **more)

    def make_site(self, nodes, **first):
        site = Site(self.make_cluster(0, *self.options), self.nodes > 1, self.authority, self.paths)
        site.cluster.make_broker = self.make_broker
        for number in range(nodes):
            site.add(**{} if number else first)
        site.cluster.settle()
        return site

    def logs_of(self, site):
        return self.logs if site is self.site else self.standby_logs

    def restart_clients(self):
        self.era += 1
        self.named_requests = {}
        self.idempotent = writers.Producer(self)
        self.transactional = [writers.Producer(self, f"producer-{number}", number == 0)
                              for number in range(3)]

    def wrote(self, log):
        if log.config.get("write_caching"):
            self.site.unflushed.add(log)
        if self.cleans_always:
            log.allow_compaction()

    def await_bounds(self, log):
        until(lambda: self.site.bounds(log) == (log.start, log.stable, log.end),
              lambda: f"{log}, but the broker has {self.site.bounds(log)}")

    def await_replicas(self):
        """Waits until all replicas of each Raft group have applied the same entries."""
        for _ in attempts("the replicas"):
            rows = [row for broker in self.site.running
                    for row in self.site.call("GET", "/raft", broker=broker)["partitions"]]
            states = {(row["group_id"], row[index])
                      for row in rows for index in ("applied_index", "last_index")}
            if len(states) == len(dict(states)):
                return

    def end_transactions(self, producers=None):
        for producer in producers or self.transactional:
            producer.end(self.random.random() < 0.5)

    def write_some(self, count, log=None):
        for _ in range(count):
            pick(self.random, writers.WRITERS)(self, log or self.random.choice(self.logs))

    def read_some(self, count, log=None, site=None):
        draw, site = self.random, site or self.site
        for _ in range(count):
            each, reader = log or draw.choice(self.logs_of(site)), pick(draw, readers.READERS)
            writes = draw.choice([0, 0, 0, 2]) if reader.follows and site is self.site else 0
            readers.read(self, site, each, reader, self.draw_offset(each),
                         draw.choice(reader.isolations), pages_max=4,
                         meanwhile=[functools.partial(self.write_some, 1, each)] * writes)
        readers.list_offsets(self, site, log or draw.choice(self.logs_of(site)))

    def follow(self, log):
        """Reads large batches as they are written, which is what the batch cache is for."""
        write = functools.partial(writers.write_kafka, self, log, writers.LARGE)
        readers.read(self, self.site, log, readers.FETCH, log.end, False, meanwhile=[write] * 2)

    # --- The steps ---

    def next_step(self, name, seed):
        self.step += 1
        self.random = random.Random(seed)
        self.note(f"--- {name}")

    def perform(self, number, operation):
        self.next_step("writes", number)
        suited = [log for log in self.logs if SUITS.get(operation, "") in
                  ("tiered,delete" if log.config.get("tiered") else log.config["cleanup_policy"])]
        log = self.random.choice(suited or self.logs)
        self.write_some(3)
        self.write_some(3, log)
        if self.random.random() < 0.25:
            self.follow(log)
        if operation in successors.SUCCESSORS | full_disks.OPERATIONS:
            topics.await_erasures(self)
        self.next_step(f"{operation.__name__} of {log}", number + 1)
        operation(self, log)
        self.next_step("reads", number + 2)
        self.read_some(3, log)
        self.read_some(1)

    def check_everything(self):
        self.next_step("the last reads", self.seed)
        self.end_transactions()
        if self.standby:
            successors.check_mirror(self, None)
        fullest = max(self.logs, key=lambda log: len(log.required(0, log.end, True)))
        for reader in readers.READERS:
            readers.read(self, self.site, fullest, reader, fullest.start, reader.isolations[-1], 2)
        for log in self.logs:
            readers.read(self, self.site, log, readers.HTTP, 0, False)
            seen = readers.read(self, self.site, log, readers.FETCH, log.start, True)
            if not self.cleans_always:
                log.check_deletions(seen)

    def run(self):
        with self.store if self.is_scarce else contextlib.nullcontext():
            self.take_steps()

    def take_steps(self):
        self.note(f"{self.nodes} nodes, TLS {bool(self.authority)}, codecs {self.codecs}, "
                  f"{' '.join(self.options)}")
        self.site = self.make_site(self.nodes)
        for topic in sorted({log.topic for log in self.logs}):
            topics.create(self, [log for log in self.logs if log.topic == topic])
        self.site.settle()
        self.restart_clients()
        for number, operation in self.operations:
            self.perform(number, operation)
        self.check_everything()
        topics.await_erasures(self)
        successors.drop_mirror(self)
        self.site.close()
        self.paths["tls"] += bool(self.authority)
