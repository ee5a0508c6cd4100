# SPDX-License-Identifier: Apache-2.0
"""What a partition must contain, and what a reader may see of it. Nothing here does I/O."""

import bisect
import dataclasses

from log_model.wire import UNKNOWN

# The most that a marker takes in a segment, or a record in a batch of its own beside its value.
OVERHEAD_BYTES_MAX = 200


@dataclasses.dataclass
class Transaction:
    """The part of a transaction that lies in one partition."""
    first_offset: int
    commits: bool | None = None  # None while it is open
    marker_offset: int | None = None


@dataclasses.dataclass
class Record:
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: list
    offset: int = -1
    transaction: Transaction | None = None
    is_replaced: bool = False
    has_expired: bool = False  # It is a tombstone that compaction may remove.

    @property
    def may_be_gone(self):
        return self.is_replaced or self.has_expired

    @property
    def is_aborted(self):
        return self.transaction is not None and self.transaction.commits is False


@dataclasses.dataclass(eq=False)
class Log:
    """`records` also keeps what lies below `start`, which a lagging replica may still serve."""
    topic: str
    partition: int
    config: dict
    start: int = 0
    end: int = 0
    records: list = dataclasses.field(default_factory=list)
    transactions: list = dataclasses.field(default_factory=list)
    holes: set = dataclasses.field(default_factory=set)  # A repeat may still be a duplicate there.

    def __str__(self):
        return f"{self.topic}/{self.partition} [{self.start}, {self.stable}, {self.end})"

    @property
    def label(self):
        """The start of some values, by which a search finds the topic's records in any file."""
        return f"<record of {self.topic}>".encode()

    def has_policy(self, policy):
        return policy in self.config["cleanup_policy"]

    @property
    def stable(self):
        firsts = [part.first_offset for part in self.transactions if part.commits is None]
        return max(min([*firsts, self.end]), self.start)

    def visible_end(self, committed):
        return self.stable if committed else self.end

    def append(self, records, transaction=None):
        for record in records:
            record.offset, record.transaction = self.end, transaction
            self.records.append(record)
            self.end += 1

    def clear(self):
        self.start, self.end, self.records, self.transactions = 0, 0, [], []

    def truncate(self, end):
        self.records = self.between(0, end)

    def expire(self, start, retention_bytes):
        """Takes the log start that retention has chosen, which must leave `retention_bytes`."""
        assert self.start <= start <= self.end, f"retention has moved {self} to {start}"
        sizes = [len(record.value or b"") for record in self.between(start, self.end)]
        entry_count = min(self.end - start, len(sizes) + 2 * len(self.transactions))
        left_bytes_max = 1.01 * sum(sizes) + OVERHEAD_BYTES_MAX * entry_count  # Codecs add to it.
        assert start == self.start or left_bytes_max >= retention_bytes, (
            f"retention has moved {self} to {start}, and left less than {retention_bytes} bytes")
        self.start = start

    def between(self, first, end):
        low, high = (bisect.bisect_left(self.records, offset, key=lambda record: record.offset)
                     for offset in (first, end))
        return self.records[low:high]

    @property
    def last_record(self):
        """The last committed record, which compaction keeps. Before a marker it may yet go, on a
        replica that did not see the transaction being applied."""
        return next((record for record in reversed(self.between(0, self.stable))
                     if not record.is_aborted), None)

    def allow_compaction(self):
        """Notes what a compaction pass may remove now. Each replica compacts on its own, so a
        reader may get such a record or not."""
        if not self.has_policy("compact"):
            return
        keys = set()
        for record in reversed(self.between(0, self.stable)):
            record.is_replaced = record.is_aborted or record.key in keys
            record.has_expired |= (record.value is None and record.offset + 1 < self.end
                                   and not self.config["tombstone_retention_ms"])
            if record.key is not None and not record.is_aborted:
                keys.add(record.key)

    def required(self, first, end, committed):
        """Returns the records that a reader of these offsets must get."""
        return [record for record in self.between(max(first, self.start), end)
                if not record.may_be_gone and not (committed and record.is_aborted)]

    def check(self, seen, first, end, committed, lags=False):
        """Checks a reader that has moved from `first` to `end`, and got the records `seen`."""
        assert end <= max(first, self.visible_end(committed)), f"the reader has reached {end}"
        offsets = [record.offset for record in seen]
        assert offsets == sorted(set(offsets)), f"offsets repeat or go back: {offsets}"
        allowed = {record.offset: record
                   for record in self.between(first if lags else max(first, self.start), end)}
        for got in seen:
            record = allowed.get(got.offset)
            assert record, f"offset {got.offset} is no record between {first} and {end}"
            assert not (committed and record.is_aborted), f"offset {got.offset} was aborted"
            for name, value in got._asdict().items():
                assert value is UNKNOWN or value == getattr(record, name), (
                    f"offset {got.offset} has the {name} {value!r:.60}, "
                    f"not {getattr(record, name)!r:.60}")
        missing = {record.offset for record in self.required(first, end, committed)} - {*offsets}
        assert not missing, f"offsets are missing from {first} to {end}: {sorted(missing)[:10]}"

    def check_deletions(self, seen):
        """Checks a read of the whole log: a key's last record is never one that was replaced."""
        last = {got.key: got.offset for got in seen if got.key is not None}
        for offset in last.values():
            [record] = self.between(offset, offset + 1)
            assert not record.is_replaced, f"offset {offset} has outlived its key's tombstone"

    def check_search(self, timestamp, offset, committed):
        """Checks the answer to a search by time, which is None if nothing was found. As in Kafka,
        a search also finds aborted records."""
        matches = [record for record in self.between(self.start, self.visible_end(committed))
                   if record.timestamp >= timestamp]
        possible = []
        for record in matches:
            possible.append(record.offset)
            if not record.may_be_gone:
                break
        else:
            possible.append(None)
        assert offset in possible, f"the time {timestamp} is at {offset}, not at one of {possible}"
