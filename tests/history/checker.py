# SPDX-License-Identifier: Apache-2.0
"""Judges what Kafka clients saw against the logs that the cluster has in the end.

A history is a list of events, in order for each client. Every event has `client` and `event`:

  send       topic, partition, value, and `transaction` (its number) if it belongs to one
  ack        topic, partition, value, offset
  outcome    transaction, and `result`: committed or aborted. Without an outcome, either may hold
  poll       topic, partition, offset, value; by a read_committed consumer
  commit     topic, partition, offset; an acknowledged commit of that group
  committed  topic, partition, offset; what the coordinator then answered, or -1 for no commit

Values are unique. Each transaction also commits its own number as an offset of a second group.
"""
import bisect
import collections
import itertools
from collections.abc import Iterator
from typing import Any

Event = dict[str, Any]
Partition = tuple[str, int]
Logs = dict[Partition, dict[int, str]]  # the committed records: offset to value
Problem = tuple[str, str]  # kind, detail


def partition_of(event: Event) -> Partition:
    return event["topic"], event["partition"]


class Checker:
    """transactional_offsets: for each client, the final offset of its second group, or -1."""

    def __init__(self, history: list[Event], logs: Logs,
                 transactional_offsets: dict[str, int]) -> None:
        self.history, self.logs, self.transactional_offsets = history, logs, transactional_offsets
        self.sent = {event["value"]: event for event in self.events("send")}
        self.outcomes = {(event["client"], event["transaction"]): event["result"]
                         for event in self.events("outcome")}
        self.stored = collections.Counter(value for log in logs.values() for value in log.values())

    def events(self, *names: str) -> Iterator[Event]:
        return (event for event in self.history if event["event"] in names)

    def outcome_of(self, value: str) -> str | None:
        """A record outside a transaction counts as committed."""
        send = self.sent.get(value, {})
        if "transaction" not in send:
            return "committed"
        return self.outcomes.get((send["client"], send["transaction"]))

    def problems(self) -> list[Problem]:
        return [*self.check_offsets(), *self.check_values(), *self.check_order(),
                *self.check_transactions(), *self.check_polls(), *self.check_commits()]

    def check_offsets(self) -> Iterator[Problem]:
        seen = {(place, offset): value
                for place, log in self.logs.items() for offset, value in log.items()}
        for event in self.events("ack", "poll"):
            place, offset, value = partition_of(event), event["offset"], event["value"]
            if (other := seen.setdefault((place, offset), value)) != value:
                yield "two values", f"{place} offset {offset} has {other} and {value}"
            must_stay = event["event"] == "poll" or self.outcome_of(value) == "committed"
            if must_stay and self.logs[place].get(offset) != value:
                yield "lost", f"{value} is not at offset {offset} of {place}"

    def check_values(self) -> Iterator[Problem]:
        polled = (event["value"] for event in self.events("poll"))
        for value in dict.fromkeys(itertools.chain(self.stored, polled)):
            if value not in self.sent:
                yield "never sent", value
            if self.stored[value] > 1:
                yield "duplicate", value
            if self.outcome_of(value) == "aborted":
                yield "aborted", f"{value} can be read"

    def check_order(self) -> Iterator[Problem]:
        ranks = {value: rank for rank, value in enumerate(self.sent)}
        for place, log in self.logs.items():
            last: dict[str, int] = {}
            for value in (log[offset] for offset in sorted(log) if log[offset] in ranks):
                client = self.sent[value]["client"]
                if ranks[value] < last.get(client, -1):
                    yield "reordered", f"{value} in {place} follows a later record"
                last[client] = ranks[value]

    def check_transactions(self) -> Iterator[Problem]:
        values = collections.defaultdict(list)
        for value, send in self.sent.items():
            if "transaction" in send:
                values[send["client"], send["transaction"]].append(value)
        newest = dict.fromkeys(self.transactional_offsets, -1)
        for (client, number), own in values.items():
            count = sum(value in self.stored for value in own)
            if 0 < count < len(own):
                yield "torn", f"transaction {number} of {client} has {count} of {len(own)} records"
            if count == 0 and self.outcomes.get((client, number)) == "committed":
                yield "lost", f"transaction {number} of {client}"
            if count > 0:
                newest[client] = max(newest[client], number)
        for client, offset in self.transactional_offsets.items():
            if offset != newest[client]:
                yield "torn", f"{client} has offset {offset} after transaction {newest[client]}"

    def check_polls(self) -> Iterator[Problem]:
        """A member may read records again after a rebalance, but may never pass over one."""
        offsets = {place: sorted(log) for place, log in self.logs.items()}
        highest: dict[tuple[str, Partition], int] = {}
        for event in self.events("poll"):
            place = partition_of(event)
            before = highest.get((event["client"], place), -1)
            index = bisect.bisect_right(offsets[place], before)
            following = offsets[place][index:index + 1]
            if following and following[0] < event["offset"]:
                yield "skipped", f"{event['client']} passed over offset {following[0]} of {place}"
            highest[event["client"], place] = max(before, event["offset"])

    def check_commits(self) -> Iterator[Problem]:
        highest: dict[tuple[str, Partition], int] = {}
        for event in self.events("commit", "committed"):
            key = event["client"], partition_of(event)
            before = highest.get(key, -1)
            if event["event"] == "committed" and event["offset"] < before:
                yield "commit went back", f"{key} from {before} to {event['offset']}"
            highest[key] = max(before, event["offset"])
