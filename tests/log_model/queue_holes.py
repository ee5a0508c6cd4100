# SPDX-License-Identifier: Apache-2.0
"""Adds the rules of retention to the queue's model: an unfinished job stays, also on a mirror and
through a full disk, and it holds no segment but its own.

A seed that ends in 8 has a mirror, and one that ends in 9 has disks that fill."""

import itertools

from harness import mirrors, small_disks
from harness.waiting import until
from log_model.queue_run import QueueRun

FULL_DISK_STEPS = 20


def stored_offsets(get, partition):
    """`get` returns the body of a path."""
    offsets, start = set(), 0
    while True:
        page = get(f"/topics/jobs/consume?partition={partition}&offset={start}")
        offsets |= {record["offset"] for record in page["records"]}
        if (start := page["next_offset"]) >= page["high_watermark"]:
            return offsets


class HolesRun(QueueRun):
    def __init__(self, seed, make_cluster, root, paths, make_disk):
        super().__init__(seed, make_cluster, root, paths)
        self.disks = [make_disk(128) for _ in range(self.nodes)] if seed % 10 == 9 else []
        self.standby = None

    def node_options(self, number):
        return {"data_dir": self.disks[number].data_dir} if self.disks else {}

    def set_up(self):
        super().set_up()
        if self.seed % 10 == 8:
            self.standby = self.cluster.make_broker("--retention-interval", "200ms")
            servers = ",".join(broker.door("kafka") for broker in self.cluster)
            mirrors.Mirror(self.standby.client(), servers)

    def use_single_jobs(self, step):
        super().use_single_jobs(step)
        if self.disks and step % FULL_DISK_STEPS == FULL_DISK_STEPS // 2:
            self.note(f"--- {step}: a full disk")
            self.work_on_full_disks()

    def work_on_full_disks(self):
        self.revive()
        for disk in self.disks:
            disk.leave(2 * small_disks.MIB)
        for operation in [self.produce, self.take, self.respond] * 4:
            operation()
        self.run_retention()
        for disk in self.disks:
            disk.give_back()
        until(lambda: self.produce(1, [0]) or [*self.queue.jobs.values()][-1].state != "unsure")
        self.paths["full_disks"] += 1

    def expect_unfinished_jobs(self, get, where):
        """Returns the stored offsets of each partition."""
        stored = [stored_offsets(get, partition) for partition in range(self.partitions)]
        self.read_letters()
        lost = [job for job in self.queue.in_state("pending")
                if job.offset is not None and job.offset not in stored[job.partition]]
        assert not lost, f"{where} lacks {len(lost)} unfinished jobs, such as {lost[0]}"
        return stored

    def run_retention(self):
        partitions = super().run_retention()
        self.expect_unfinished_jobs(lambda path: self.call("GET", path), "the topic")
        return partitions

    def needless_segments(self, partition, stored):
        """Returns the sealed segments that still have records, but only of finished jobs. A job
        of unknown state or offset may hold any segment, and so may an aborted transaction."""
        jobs = [job for job in self.queue.jobs.values() if job.partition == partition]
        if any(job.state in {"unsure", "aborted"} or job.offset is None for job in jobs):
            return []
        leader = self.cluster.leader("jobs", partition)
        group = self.cluster.replicas("jobs", partition)[leader.node]["group_id"]
        bases = sorted({int(path.name[:20])
                        for path in leader.data_dir.glob(f"groups/{group:016x}/*.segment")})
        accepted_end = max((job.offset for job in jobs if job.state == "accepted"), default=0)
        held = {job.offset for job in jobs if job.state == "pending" or job.is_resting}
        segments = [set(range(first, end)) for first, end in itertools.pairwise(bases)
                    if end <= accepted_end]
        self.paths["holes"] += any(not segment & stored and min(segment) > min(stored, default=1e9)
                                   for segment in segments)
        return [min(segment) for segment in segments if segment & stored and not segment & held]

    def expect_holes(self):
        def find_needless():
            self.hire(2000).respond(lambda _: ("accept", 0))
            stored = self.expect_unfinished_jobs(lambda path: self.call("GET", path), "the topic")
            return [(partition, base) for partition in range(self.partitions)
                    for base in self.needless_segments(partition, stored[partition])]

        self.revive()
        self.await_due_jobs()
        self.call("PUT", "/topics/jobs/config", {"default_retention_ms": 0})
        until(lambda: not find_needless(), lambda: f"the deletion of {find_needless()}")

    def finish(self):
        for job in self.queue.jobs.values():
            job.is_poison = False
        self.expect_holes()
        if self.standby:
            client = self.standby.client()
            assert set(mirrors.states(mirrors.catch_up(self.standby)).values()) == {"following"}
            self.expect_unfinished_jobs(lambda path: client.get(path).json, "the mirror")
            assert not (faults := mirrors.verify(client)[1]), faults
            assert self.standby.stop() == 0
            self.paths["mirrors"] += 1
        super().finish()
