# SPDX-License-Identifier: Apache-2.0
"""What happens to a log besides writes: idle time, restarts, cleaning, trims, moves and damage."""

import contextlib
import os
import shutil
import signal

from harness.broker import pause
from harness.kafka_errors import Errors
from harness.waiting import attempts, until
from log_model import readers, writers
from log_model.site import RETRIABLE_STATUS

DAY_MS = 24 * 3600 * 1000
SEGMENT_HEADER_BYTES = 4096
BATCH_HEADER_BYTES = 61
LEADER_EPOCH_BYTES = range(12, 16)  # No checksum covers them in a segment that is not compacted.


def stored_batches(path):
    """Returns the position, size and end offset of each batch in a segment file."""
    found, position, offset = [], SEGMENT_HEADER_BYTES, int(path.name[:20])
    with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
        while len(head := os.pread(file.fileno(), 27, position)) == 27:
            base, size = int.from_bytes(head[:8]), 12 + int.from_bytes(head[8:12])
            if head[16] != 2 or base < offset or size < BATCH_HEADER_BYTES:
                break
            offset = base + int.from_bytes(head[23:]) + 1
            found.append((position, size, offset))
            position += size
    return found


def configure(site, log, **settings):
    site.call("PUT", f"/topics/{log.topic}/config?force=true", settings)


def run_pass(run, kind):
    for log in run.logs if kind == "compaction" else ():
        log.allow_compaction()
    run.site.call("POST", f"/admin/run-{kind}")


def idle(run, log):
    """Waits until the broker has written a small batch to its segment without being asked."""
    writers.write_kafka(run, log, writers.SHAPES[0])
    folder = run.site.folder(run.site.leader(log), log)

    def is_flushed():
        return any(int(path.name[:20]) >= log.end or
                   any(end >= log.end for _, _, end in stored_batches(path))
                   for path in sorted(folder.glob("*.segment"))[-2:])

    until(is_flushed, f"{log} in its segment")


# --- Restarts and moves ---


def restart(run, brokers, kills, site=None):
    """Some starts change the number of shards and journals."""
    run.note(f"{'kill' if kills else 'stop'} {[broker.rack for broker in brokers]}")
    site = site or run.site
    is_only_failure = len(brokers) == 1 and all(has_other_replicas(run, log) for log in run.logs)
    for broker in brokers:
        site.stop(broker, kills, is_only_failure=is_only_failure)
    for broker in brokers:
        if run.random.random() < 0.3:
            broker.options += run.draw_shards()
        broker.start(ready=False)
    for broker in brokers:
        broker.wait_for_event("ready")
    site.settle()
    run.paths["kills" if kills else "restarts"] += 1


def stop_and_start(run, _log):
    restart(run, run.random.choice([run.site.brokers, [run.any_broker()]]), kills=False)


def kill(run, log):
    """Kills the leader during a write, which the producer then repeats."""
    producer = run.random.choice([run.idempotent, *run.transactional])
    kills_all = run.random.random() < 0.3
    producer.write(log, interrupt=lambda leader: restart(
        run, run.site.brokers if kills_all else [leader], kills=True))
    for producer in run.idempotent, *run.transactional:
        producer.repeat()


def kill_after_decision(run, log):
    producer = run.random.choice(run.transactional)
    producer.write(log)
    producer.end(run.random.random() < 0.5,
                 interrupt=lambda: restart(run, [run.site.leader(log)], kills=True))


def fall_behind(run, log):
    """Reads large, interleaved transactions from files, as a consumer does after a pause."""
    first = log.end
    for commits in run.random.sample([True, False, False], 3):
        for producer in run.random.sample(run.transactional, 2):
            producer.write(log, writers.LARGE)
        producer.end(commits)
    run.end_transactions(run.random.sample(run.transactional, 2))
    restart(run, [run.site.leader(log)], kills=run.random.random() < 0.3)
    for reader in [readers.FETCH, readers.ES01] * 3:
        offset = run.random.choice([first, max(first, run.draw_offset(log))])
        readers.read(run, run.site, log, reader, offset, True)


def has_other_replicas(run, log):
    return len(run.site.brokers) >= 3 and log.config.get("replicas") != 1


def outage(run, log):
    """Writes and cleans while a node is down. The node may lose its journals meanwhile."""
    if not all(has_other_replicas(run, each) for each in run.logs):
        return
    broker = run.any_broker()
    run.site.stop(broker, kills=run.random.random() < 0.5, is_only_failure=True)
    run.site.settle()
    run.write_some(8)
    run.random.choice([trim, compact, expire])(run, log)
    if run.random.random() < 0.3:
        run.note(f"{broker.rack} loses its journals")
        shutil.rmtree(broker.data_dir / "journal")
    broker.start(ready=False).wait_for_event("ready")
    run.site.settle()
    lead_at(run, log, broker)


def depose(run, log):
    """A leader stores a batch that no follower gets, and the next leader overwrites it. The
    producer then repeats the batch at the first leader."""
    site = run.site
    if len(site.brokers) != 3 or not all(has_other_replicas(run, each) for each in run.logs):
        return
    site.await_commits()
    leader = site.leader(log)
    followers = [broker for broker in site.brokers if broker is not leader]

    def overwrite(_):
        until(lambda: site.raft_row(leader, log)["role"] != "leader" or
              site.raft_row(leader, log)["last_index"] > stored_index, "the leader's entry")
        pause(leader.process)
        site.paused = leader
        for broker in followers:
            site.stop(broker, kills=True, counts=False)
        for broker in followers:
            broker.start(ready=False)
        for broker in followers:
            broker.wait_for_event("ready")
        writers.write_kafka(run, log)
        leader.process.send_signal(signal.SIGCONT)
        site.paused = None
        site.settle()
        if run.random.random() < 0.5:
            restart(run, [leader], kills=True)
        lead_at(run, log, leader)

    stored_index = site.raft_row(leader, log)["last_index"]
    with contextlib.ExitStack() as stack:
        for broker in site.brokers:
            stack.callback(lambda broker=broker: broker.process.send_signal(signal.SIGCONT))
        for broker in followers:
            site.count_paths(broker)
        run.idempotent.write(log, run.random.choice([None, writers.LARGE]), interrupt=overwrite,
                             prepare=lambda: [pause(broker.process) for broker in followers])
    run.paths["deposed_leaders"] += 1


def lead_at(run, log, leader, writes=0):
    if len(run.site.brokers) == 1:
        return
    others = run.random.sample([each for each in run.site.brokers if each is not leader], 2)
    nodes = [broker.node for broker in [leader, *others][:log.config.get("replicas", 3)]]
    run.note(f"move {log} to {nodes}")
    run.site.call("POST", "/cluster/moves",
                  {"topic": log.topic, "partition": log.partition, "nodes": nodes})
    run.write_some(writes)
    until(lambda: run.site.find(log) is leader, f"{leader.rack} as the leader of {log}")
    run.site.settle()
    run.paths["moves"] += 1


def move(run, log):
    lead_at(run, log, run.any_broker(), writes=3)


# --- Cleaning ---


def request_trims(run, logs):
    """Trims the logs to their starts in the model. It asks for them in turn until all succeed,
    because one may need the space that another frees."""
    def over_http(log):
        answer = run.site.last_response = run.site.http(run.any_broker()).post(
            f"/topics/{log.topic}/trim", {"partition": log.partition, "offset": log.start})
        assert answer.status in (200, *RETRIABLE_STATUS), answer
        return answer.status == 200

    def over_kafka(log):
        asked = {"PartitionIndex": log.partition, "Offset": log.start}
        response = run.site.try_once(log, "DeleteRecords", 2, TimeoutMs=5000,
                                     Topics=[{"Name": log.topic, "Partitions": [asked]}])
        assert not response or response["ErrorCode"] == Errors.NONE, response
        return bool(response)

    request = over_http if run.random.random() < 0.5 else over_kafka
    run.note(f"trim {request.__name__} to {[*map(str, logs)]}")
    for _ in attempts(lambda: f"a trim: {run.site.last_response}"):
        if not (logs := [log for log in logs if not request(log)]):
            return


def trim(run, log):
    if not log.has_policy("delete"):
        return
    offset = min(run.draw_offset(log), run.draw_offset(log))
    run.paths["trims"] += offset > log.start
    log.start = offset
    request_trims(run, [log])
    run.wrote(log)


def expire(run, log):
    """Lowers retention_bytes for one pass. The broker chooses the log start, so the model checks
    only that enough remains."""
    if not log.has_policy("delete"):
        return

    def sizes():
        rows = run.site.call("GET", f"/topics/{log.topic}")["partitions"]
        return [row["size_bytes"] for row in rows]

    limit = int(sizes()[log.partition] * run.random.uniform(0.5, 1))
    for retention_bytes in limit, None:
        configure(run.site, log, retention_bytes=retention_bytes)
        run_pass(run, "retention")
    for each in [each for each in run.logs if each.topic == log.topic]:
        start = run.site.list_offset(each, -2)["Offset"]
        run.note(f"retention of {limit} bytes moves {each} to {start}")
        if start > each.start and not each.has_policy("compact") and not each.config.get("tiered"):
            assert sizes()[each.partition] >= limit, sizes()
        each.expire(start, limit)
        run.wrote(each)


@contextlib.contextmanager
def sealing(run, log):
    """Makes each cleaning pass seal the topic's active segments."""
    configure(run.site, log, segment_ms=0)
    yield
    configure(run.site, log, segment_ms=log.config["segment_ms"])


def compact(run, log):
    """Runs one pass, or as many as it takes to remove everything that may go."""
    run_pass(run, "compaction")
    if not log.has_policy("compact") or run.random.random() < 0.5:
        return
    run.end_transactions()
    expires = run.site.running == run.site.brokers and not log.config["tombstone_retention_ms"]
    with sealing(run, log):
        left, last = [], log.last_record
        for _ in attempts(lambda: f"the removal of {left} from {log}"):
            run_pass(run, "compaction")
            seen = {got.offset for got in
                    readers.read(run, run.site, log, readers.FETCH, log.start, False)}
            left[:] = [record.offset for record in log.records if record.offset in seen and
                       (record.may_be_gone if expires else record.is_replaced)
                       and record is not last]
            if not left:
                break


def tier_status(site, log):
    """Waits for the partition's figures, which are absent while its leader changes."""
    return next(row for _ in attempts(f"the figures of {log} in tiered storage")
                for row in site.call("GET", "/admin/tier")["partitions"]
                if (row["topic"], row["partition"]) == (log.topic, log.partition)
                and "objects" in row)


def upload(run, log):
    """Waits until all stable records are in tiered storage, and only there if none may be local."""
    if not log.config.get("tiered"):
        return
    if run.random.random() < 0.5:
        run.end_transactions()
    field = "cold_end_offset" if log.config["local_retention_bytes"] else "local_start_offset"
    with sealing(run, log):
        for _ in attempts(lambda: f"the upload of {log}: {tier_status(run.site, log)}"):
            run_pass(run, "retention")
            records = log.between(log.start, log.end)
            if log.stable < log.end or not records or (
                    tier_status(run.site, log)[field] > records[-1].offset):
                break
    run_pass(run, "retention")


# --- Damage ---


def draw_damage(run, log, folder):
    """Returns a sealed segment, the position of one of its bytes, and that batch's end offset."""
    sealed = {path.name[:20] for path in folder.glob("*.index")}
    places = [(path, *batch) for path in sorted(folder.glob("*.segment"))
              if path.name[:20] in sealed for batch in stored_batches(path) if batch[2] > log.start]
    if not places:
        return None
    path, position, size, end = run.random.choice(places)
    at = run.random.randrange(run.random.choice([BATCH_HEADER_BYTES, size]))
    return path, position + (0 if at in LEADER_EPOCH_BYTES else at), end


def read_up_to_damage(run, log, segment_offset):
    """Without another copy, a reader gets at least the earlier segments, and then an error."""
    offset, broker = log.start, run.site.leader(log)
    while offset < log.end:
        answer = run.site.http(broker).get(readers.query(log, "consume", False, offset=offset))
        if answer.status == 500:
            assert not log.required(offset, segment_offset, committed=False), (offset, answer)
            run.paths["refused_damage"] += 1
            return
        assert answer.status == 200, answer
        records = [readers.from_json(record) for record in answer.json["records"]]
        log.check(records, offset, answer.json["next_offset"], False)
        offset = answer.json["next_offset"]


def scrub(run):
    until(lambda: run.site.call("POST", "/admin/scrub")["files_damaged"] == 0, "the repair")


def damage_segment(run, log):
    """Changes one bit at the leader. The operator replaces the file if no other copy exists."""
    run.write_some(2, log)
    writers.write_kafka(run, log)
    with sealing(run, log):
        run_pass(run, "retention" if log.has_policy("delete") else "compaction")
    upload(run, log)
    broker = run.site.leader(log)
    folder = run.site.folder(broker, log)
    restart(run, [broker], kills=False)  # A stop writes the files, and empties the caches.
    lead_at(run, log, broker)
    if not (place := draw_damage(run, log, folder)):
        return
    path, position, end = place
    run.note(f"damage byte {position} of {path}, in the batch before offset {end}")
    has_copy = has_other_replicas(run, log) or (
        log.config.get("tiered") and end <= tier_status(run.site, log)["cold_end_offset"])
    if run.cleans_always and not has_copy:
        return
    if has_other_replicas(run, log):
        # A replica compacts before it serves a repair, and its pass covers other partitions too.
        for each in run.logs:
            each.allow_compaction()
    with contextlib.suppress(FileNotFoundError), path.open("r+b", buffering=0) as file:
        byte = os.pread(file.fileno(), 1, position)
        os.pwrite(file.fileno(), bytes([byte[0] ^ 1 << run.random.randrange(8)]), position)
        if has_copy:
            reader = run.random.choice([readers.FETCH, readers.HTTP])
            readers.read(run, run.site, log, reader, log.start, run.random.random() < 0.7)
            run.read_some(2, log)
        else:
            read_up_to_damage(run, log, int(path.name[:20]))
            os.pwrite(file.fileno(), byte, position)
    scrub(run)


def damage_stopped(run, log):
    """Damages an index, which the broker rebuilds, or a snapshot, which needs another replica."""
    broker = run.site.leader(log)
    folder = run.site.folder(broker, log)
    run.site.stop(broker)
    kinds = ["index", "snapshot"] if has_other_replicas(run, log) else ["index"]
    if paths := sorted(folder.glob(f"*.{run.random.choice(kinds)}")):
        path = run.random.choice(paths)
        data = bytearray(path.read_bytes())
        position = run.random.randrange(len(data))
        run.note(f"damage byte {position} of {path}")
        data[position] ^= 0x10
        path.write_bytes(data)
    broker.start(ready=False).wait_for_event("ready")
    run.site.settle()
    run.read_some(3, log)
    scrub(run)


# How often each operation appears in a seed, on average.
UPKEEP = {idle: 0.3, stop_and_start: 0.5, kill: 1, kill_after_decision: 0.5, fall_behind: 1,
          outage: 1, move: 1.5, trim: 1.5, expire: 1, compact: 3, upload: 2, damage_segment: 1,
          damage_stopped: 0.5, depose: 0.7}
