/* SPDX-License-Identifier: Apache-2.0 */
/* The follower's side of snapshot installation (InstallSnapshot; Raft thesis, 5), for a follower
 * that needs entries that its leader no longer has in memory. The terms are defined in
 * snapshot_writer_private.h and log/file_lock.h.
 *
 * The follower stops applying, checkpoints, and waits until nothing else uses the partition. It
 * then pulls the snapshot (snapshot_puller.c), and writes what has arrived while more is on its
 * way. Once all data is durable, the Raft group decides whether the snapshot is still needed, and a
 * single journal record commits the installation. Before that record, the replica votes based on
 * its old log and the installation can be aborted at any time. After it, the installation is always
 * completed, if necessary by the next start.
 *
 * For a small snapshot, the syncs and the journal record take most of the time. An installation
 * therefore passes its memory to the next one when its batches are written, and many installations
 * sync at a time, which lets the file system and the journal serve them with shared flushes. */
#include "partition/replication/snapshot_puller_private.h"
#include "partition/replication/snapshot_writer_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "partition/log/active_index.h"
#include "partition/log/name.h"
#include "platform/huge_page.h"

#include <stdlib.h>

/* The most bytes in one write, which the journal and tail flushes may have to wait for. */
#define WRITE_BYTES_MAX (2u << 20)
#define DESCRIPTION_BYTES_MAX (UINT64_C(1) << 32)
/* An installation fails if other operations still use the partition's files after this long. On a
 * full disk they would never finish, and the waiting installation would keep old segments from
 * being deleted. */
#define QUIESCE_NS (30000 * ESK_NS_PER_MS)
/* Needing another snapshot within this time of the last installation means that producers outran
 * it. The next installation is then urgent: it goes first, and is not paced. */
#define ROUND_NS (5000 * ESK_NS_PER_MS)
/* The delay before a new installation after a failure. */
#define FAILURE_NS (5000 * ESK_NS_PER_MS)
/* The delay before a new installation after refusing a damaged snapshot, so that the leader can
 * transfer leadership. */
#define REFUSAL_NS (500 * ESK_NS_PER_MS)
#define REFUSALS_MAX 3
#define INSTALLS_MAX (2 * ESKI_SYNCS_OUT_MAX)

enum phase { QUIESCING, PULLING, WRITING, DISCARDING, RECORDING, SWITCHING, PHASES };

/* The legal changes of phase, as [from][to]. An installation begins in QUIESCING. RECORDING leads
 * to DISCARDING only if the record discarded old segments instead of committing the snapshot. */
static const bool phase_may_follow[PHASES][PHASES] = {
    [QUIESCING] = {[PULLING] = true},
    [PULLING] = {[WRITING] = true, [DISCARDING] = true},
    [WRITING] = {[PULLING] = true, [WRITING] = true, [DISCARDING] = true, [RECORDING] = true},
    [RECORDING] = {[DISCARDING] = true, [SWITCHING] = true},
};

struct eski_install_snapshot {
    struct esk_partition *partition; /* The installation holds a reference. */
    enum phase phase;
    uint64_t leader, term;
    uint64_t snapshot; /* The leader's id for this transfer. */
    bool has_ended_reads, has_relocated;
    bool has_memory; /* The installation counts in the shard's pulling_installs. */
    /* While the phase is QUIESCING, the wait for the files and its timeout. */
    struct eski_file_waiter waiter;
    struct esk_timer timer;
    struct eski_snapshot_puller puller;
    struct esk_buffer description;
    /* The batches that were taken from the puller, and how many of their bytes are written. */
    struct esk_buffer batches;
    size_t written_bytes;
    struct eski_snapshot_writer writer;

    struct eski_job job;
    enum esk_err (*work)(struct eski_snapshot_writer *writer, struct esk_error *error);
    void (*job_done)(struct eski_install_snapshot *install);
    enum esk_err err;
    struct esk_error error;

    struct esk_journal_append append;
    struct esk_raft_group_state state;
};

static void begin_offered(struct esk_log_shard *shard);

static void set_phase(struct eski_install_snapshot *install, enum phase phase) {
    ESK_ASSERT(phase_may_follow[install->phase][phase]);
    install->phase = phase;
}

/* --- Ending a snapshot installation --- */

static void release_memory(struct eski_install_snapshot *install) {
    install->partition->shard->replicas.pulling_installs -= install->has_memory;
    install->has_memory = false;
    esk_buffer_fini(&install->batches);
    esk_buffer_fini(&install->puller.arrived);
}

void eski_install_snapshot_destroy(struct eski_install_snapshot *install) {
    struct eski_replication *replicas = &install->partition->shard->replicas;
    ESK_ASSERT(install->partition->machine != nullptr || replicas->installs > 0);
    replicas->installs -= install->partition->machine == nullptr;
    if (replicas->installs == 0 && replicas->stage != nullptr) {
        esk_huge_page_destroy(replicas->stage);
        replicas->stage = nullptr;
    }
    install->partition->replica->install = nullptr;
    eski_snapshot_writer_fini(&install->writer);
    esk_buffer_fini(&install->description);
    release_memory(install);
    free(install);
}

static void end_install_snapshot(struct eski_install_snapshot *install) {
    struct esk_partition *partition = install->partition;
    struct esk_log_shard *shard = partition->shard;
    if (install->phase == QUIESCING) {
        eski_file_lock_cancel(&install->waiter);
    } else {
        eski_file_lock_release(partition, ESKI_USE_INSTALLATION);
    }
    eski_install_snapshot_destroy(install);
    if (!eski_is_removed(partition)) {
        eski_partition_set_state(partition, ESKI_PARTITION_FOLLOWING);
        eski_summaries_update(partition);
        eski_active_index_update(partition);
    }
    eski_partition_mark_ready(partition);
    eski_partition_release(partition);
    begin_offered(shard);
}

static void job_returns(struct eski_job *job) {
    struct eski_install_snapshot *install = ESK_CONTAINER(job, struct eski_install_snapshot, job);
    if (install->err == ESK_ERR_IO || (install->err != ESK_OK && install->phase == SWITCHING)) {
        eski_shard_fail(job->shard, &install->error);
    }
    install->job_done(install);
}

static void run_job(struct eski_job *job) {
    struct eski_install_snapshot *install = ESK_CONTAINER(job, struct eski_install_snapshot, job);
    install->err = install->work(&install->writer, &install->error);
}

/* Runs `work` on the shard's writer thread, which orders it with all other changes to the
 * partition's files, and then runs `done` in the loop. */
static void start_job(struct eski_install_snapshot *install, enum phase phase,
                      enum esk_err (*work)(struct eski_snapshot_writer *writer,
                                           struct esk_error *error),
                      void (*done)(struct eski_install_snapshot *install)) {
    set_phase(install, phase);
    install->work = work;
    install->job_done = done;
    install->job = eski_partition_job(install->partition);
    eski_job_start(&install->job, install->job.shard->writer, run_job, job_returns);
}

static void concurrent_job_returns(struct eski_job *job) {
    eski_file_lock_release(job->partition, ESKI_USE_CONCURRENT_FLUSH);
    eski_segment_writer_kick(job->shard);
    job_returns(job);
}

/* Works like start_job, but on a syncer thread if other installations would have to wait. Like a
 * concurrent checkpoint, `work` must only add to the partition's files. The shared staging buffer
 * may be used only on the writer thread. */
static void start_concurrent_job(struct eski_install_snapshot *install,
                                 enum esk_err (*work)(struct eski_snapshot_writer *writer,
                                                      struct esk_error *error),
                                 void (*done)(struct eski_install_snapshot *install)) {
    struct esk_partition *partition = install->partition;
    if (partition->shard->replicas.installs <= 1 || partition->machine != nullptr ||
        install->writer.stage != nullptr ||
        !eski_file_lock_allows(partition, ESKI_USE_CONCURRENT_FLUSH)) {
        start_job(install, WRITING, work, done);
        return;
    }
    eski_file_lock_acquire(partition, ESKI_USE_CONCURRENT_FLUSH);
    set_phase(install, WRITING);
    install->work = work;
    install->job_done = done;
    install->job = eski_partition_job(partition);
    eski_job_start(&install->job, eski_segment_writer_syncers(partition->shard), run_job,
                   concurrent_job_returns);
}

/* Returns true if the partition was removed or the shard is stopping or has failed. The removal or
 * the next start then deals with the installation's files. */
static bool is_cut_short(const struct eski_install_snapshot *install) {
    const struct esk_partition *partition = install->partition;
    return eski_is_removed(partition) || partition->shard->stopping || partition->shard->failed;
}

static bool is_outdated(const struct eski_install_snapshot *install) {
    const struct esk_raft_group *group = install->partition->group;
    return is_cut_short(install) || esk_raft_group_term(group) != install->term ||
           esk_raft_group_leader_replica(group) != install->leader;
}

static void abort_install(struct eski_install_snapshot *install) {
    ESK_REACHED(INSTALL_GIVEN_UP);
    eski_puller_stop(&install->puller);
    esk_timer_stop(install->partition->shard->loop, &install->timer);
    if (install->writer.has_begun && !is_cut_short(install)) {
        start_job(install, DISCARDING, eski_snapshot_writer_discard, end_install_snapshot);
    } else {
        end_install_snapshot(install);
    }
}

void eski_install_snapshot_abort_if_stale(struct esk_partition *partition) {
    struct eski_install_snapshot *install = partition->replica->install;
    if (install != nullptr && install->phase <= PULLING && is_outdated(install)) {
        abort_install(install);
    }
}

/* --- Switching the partition to the received snapshot --- */

static void adopt_snapshot(struct eski_install_snapshot *install) {
    struct esk_partition *partition = install->partition;
    struct esk_log_shard *shard = partition->shard;
    if (eski_is_removed(partition)) {
        end_install_snapshot(install);
        return;
    }
    if (is_cut_short(install)) {
        return; /* The partition must not serve again: its memory state is older than its files. */
    }
    if (eski_snapshot_writer_adopt(&install->writer, partition, &install->error) != ESK_OK) {
        esk_wrap(&install->error, "install group %016llx", (unsigned long long)partition->group_id);
        eski_shard_fail(shard, &install->error);
        return;
    }
    ESK_LOG(shard->options.log, ESK_LOG_DEBUG, "replica-installed",
            "a replica has caught up from its leader's files",
            esk_field_u64("group", partition->group_id),
            esk_field_u64("bytes", install->puller.received));
    partition->replica->installed_ns = eski_now_ns(partition);
    partition->replica->refused_snapshots = 0;
    partition->replica->needs_replacement = false;
    if (!eski_is_removed(partition)) {
        esk_raft_group_state_stored(partition->group);
        eski_partition_advance(partition, nullptr);
        shard->cleaner->on_checkpoint(partition);
        /* The repair restores the damaged records from the copies in lost/. Other replicas can then
         * repair their files from this replica. */
        for (size_t i = 0; install->writer.copy_count > 0 && i < install->writer.damaged_count;
             i++) {
            shard->repairer->suspect(partition, install->writer.damaged[i].from);
        }
    }
    end_install_snapshot(install);
}

static void record_persisted(struct esk_journal_append *append) {
    (void)append; /* Only the `durable` callback matters. */
}

static void record_durable(struct esk_journal_append *append) {
    struct eski_install_snapshot *install =
        ESK_CONTAINER(append, struct eski_install_snapshot, append);
    install->partition->shard->admission.in_journal--;
    eski_partition_release(install->partition);
    if (install->writer.snapshot.replaces && !is_cut_short(install)) {
        ESK_REACHED(INSTALL_REPLACES);
        start_job(install, SWITCHING, eski_snapshot_writer_switch, adopt_snapshot);
    } else {
        ESK_REACHED(INSTALL_CONTINUES);
        adopt_snapshot(install);
    }
}

static void record_install(struct eski_install_snapshot *install) {
    struct esk_partition *partition = install->partition;
    const struct esk_raft_snapshot_metadata *metadata = &install->writer.snapshot.metadata;
    set_phase(install, RECORDING);
    /* The snapshot replaces the log, so it must include every committed entry. */
    ESK_ASSERT(metadata->index >= partition->commit_index);
    eski_pending_cut(partition, partition->applied_index + 1);
    eski_backlog_restart(partition->replica, metadata->index);
    eski_backlog_note_term_end(&partition->replica->backlog, metadata->index, metadata->log_term);
    eski_replica_peers_update(partition);
    partition->commit_index = metadata->index;
    partition->recovered.install_index = install->writer.snapshot.replaces ? metadata->index : 0;
    partition->recovered.configuration = metadata->configuration;
    eski_partition_state(partition, &install->state);
    install->state.checkpoint = eski_snapshot_writer_checkpoint(&install->writer);
    install->state.clock.segment_begun_ms = install->writer.snapshot.begun_ms;
    install->append = (struct esk_journal_append){
        .group_id = partition->group_id,
        .state = &install->state,
        .part = ESK_STATE_INSTALL_SNAPSHOT,
        .strict = true,
        .persisted = record_persisted,
        .durable = record_durable,
    };
    eski_partition_append(partition, &install->append);
}

static void finish_writing(struct eski_install_snapshot *install) {
    struct esk_partition *partition = install->partition;
    bool counts =
        esk_raft_group_install_snapshot(partition->group, &install->writer.snapshot.metadata);
    if (counts) {
        record_install(install);
    }
    eski_partition_advance(partition, nullptr);
    if (!counts) {
        abort_install(install);
    }
}

/* --- Discarding the follower's segments to make room for the snapshot --- */

/* Returns true if the snapshot would fit once the follower discards its sealed segments. A snapshot
 * that replaces the follower's files is normally written next to them. If there is no space for
 * both, the follower first discards its segments by raising its own log start offset.
 *
 * Before that, a dry run pulls and verifies the whole snapshot, because the follower may hold the
 * last intact copy of a record that is damaged on the leader.
 *
 * Discarding is safe because the follower's log ends before the snapshot's index, which is
 * committed. A majority without this follower therefore has all committed entries, and this
 * follower cannot win an election (Raft thesis, 3.6.1). To preserve that, it accepts no appends
 * until it has installed a snapshot. It keeps its term, its vote and the end of its log, so it
 * votes as before. */
static bool would_fit_in_place(const struct eski_install_snapshot *install) {
    const struct esk_partition *partition = install->partition;
    const struct eski_snapshot_writer *writer = &install->writer;
    uint64_t sealed_bytes = 0;
    for (size_t i = 0; i + 1 < partition->segment_count; i++) {
        sealed_bytes += partition->segments[i]->bytes;
    }
    return writer->snapshot.replaces && writer->lacking_bytes > 0 &&
           writer->lacking_bytes <= sealed_bytes &&
           partition->log_start < partition->checkpoint.segment_offset &&
           esk_raft_group_last_index(partition->group) < writer->snapshot.metadata.index;
}

/* Returns true if the last chunk revealed damage at offsets that the sealed segments cover. */
static bool damage_overlaps_sealed_segments(const struct eski_install_snapshot *install) {
    const struct eski_snapshot_writer *writer = &install->writer;
    return writer->damage != nullptr &&
           writer->damage_offset < install->partition->checkpoint.segment_offset;
}

/* Deletes the discarded segments and aborts this installation. The leader repeats its offer, and
 * the next installation has enough space. */
static void discard_durable(struct esk_journal_append *append) {
    struct eski_install_snapshot *install =
        ESK_CONTAINER(append, struct eski_install_snapshot, append);
    struct esk_partition *partition = install->partition;
    partition->shard->admission.in_journal--;
    eski_partition_release(partition);
    partition->log_start = partition->checkpoint.log_start_offset =
        install->state.checkpoint.log_start_offset;
    if (!is_cut_short(install)) {
        partition->shard->cleaner->log_start_applied(partition);
    }
    abort_install(install);
}

static void discard_segments(struct eski_install_snapshot *install) {
    struct esk_partition *partition = install->partition;
    ESK_ASSERT(esk_raft_group_role(partition->group) != ESK_ROLE_LEADER);
    const struct eski_partition_name name =
        eski_partition_name(partition->shard, partition->group_id);
    ESK_LOG(partition->shard->options.log, ESK_LOG_WARN, "segments-discarded",
            "a follower has no room for its leader's files beside its own, and discards its own",
            esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
            esk_field_u64("group", partition->group_id));
    set_phase(install, RECORDING);
    partition->recovered.install_index = ESK_SNAPSHOT_AWAITED;
    eski_partition_state(partition, &install->state);
    install->state.checkpoint.log_start_offset = partition->checkpoint.segment_offset;
    install->append = (struct esk_journal_append){
        .group_id = partition->group_id,
        .state = &install->state,
        .part = ESK_STATE_WHOLE,
        .strict = true,
        .persisted = record_persisted,
        .durable = discard_durable,
    };
    eski_partition_append(partition, &install->append);
}

/* --- Writing the snapshot's chunks as they arrive --- */

static void fail_install_snapshot(struct eski_install_snapshot *install, const char *detail) {
    struct esk_partition *partition = install->partition;
    const struct eski_partition_name name =
        eski_partition_name(partition->shard, partition->group_id);
    ESK_LOG(partition->shard->options.log, ESK_LOG_WARN, "install-failed",
            "a replica could not install its leader's snapshot, and will try again",
            esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
            esk_field_u64("group", partition->group_id), esk_field_text("detail", detail));
    partition->replica->install_after_ns = eski_now_ns(partition) + FAILURE_NS;
    abort_install(install);
}

/* Returns true if a damaged snapshot should be refused in the hope of a leader with intact files.
 * If none turns up, the damage is copied. Reads detect it here just as on the leader, whereas
 * refusing forever would leave all the intact records without this replica. */
static bool may_find_intact_copy(const struct eski_install_snapshot *install) {
    return install->partition->replica->refused_snapshots < REFUSALS_MAX &&
           esk_configuration_voter_count(&install->writer.snapshot.metadata.configuration) > 1;
}

static void log_damage(const struct eski_install_snapshot *install, bool is_refused) {
    const struct eski_partition_name name =
        eski_partition_name(install->partition->shard, install->partition->group_id);
    ESK_LOG(install->partition->shard->options.log, ESK_LOG_ERROR,
            is_refused ? "damage-refused" : "damage-copied",
            is_refused ? "a leader's segment is damaged; another replica is requested"
                       : "a leader's segment is damaged, and no intact copy is available; see "
                         "docs/guides/recovery.md",
            esk_field_u64("node", esk_replica_node(install->leader)),
            esk_field_text("name", eski_node_name(install->partition->shard,
                                                  esk_replica_node(install->leader))),
            esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
            esk_field_u64("group", install->partition->group_id),
            esk_field_u64("offset", install->writer.damage_offset),
            esk_field_text("detail", install->writer.damage));
}

static void refuse_snapshot(struct eski_install_snapshot *install, uint64_t pause_ns) {
    struct esk_partition *partition = install->partition;
    partition->replica->refused_snapshots++;
    partition->replica->install_after_ns = eski_now_ns(partition) + pause_ns;
    eski_replica_message_send(partition, install->leader,
                              &(struct eski_replica_message){.kind = ESKI_REPLICA_SNAPSHOT_DAMAGED},
                              nullptr);
    abort_install(install);
}

static void own_records_copied(struct eski_install_snapshot *install) {
    struct esk_partition *partition = install->partition;
    if (is_outdated(install)) {
        abort_install(install);
    } else if (install->err != ESK_OK) {
        fail_install_snapshot(install, install->error.text);
    } else {
        const struct eski_partition_name name =
            eski_partition_name(partition->shard, partition->group_id);
        ESK_LOG(partition->shard->options.log, ESK_LOG_WARN, "records-set-aside",
                "a leader's segment is damaged, so this replica's own records are copied to lost/",
                esk_field_text("topic", name.topic), esk_field_u64("partition", name.partition),
                esk_field_u64("group", partition->group_id));
        finish_writing(install);
    }
}

static void fail_write(struct eski_install_snapshot *install) {
    /* A replacement may fit in the place of the files where their continuation does not fit. */
    install->partition->replica->needs_replacement |= install->err == ESK_ERR_NO_SPACE;
    fail_install_snapshot(install, install->error.text);
}

static void snapshot_synced(struct eski_install_snapshot *install) {
    if (is_outdated(install)) {
        abort_install(install);
    } else if (install->err != ESK_OK) {
        fail_write(install);
    } else if (eski_own_records_collect(&install->writer, install->partition)) {
        start_job(install, WRITING, eski_own_records_set_aside, own_records_copied);
    } else {
        finish_writing(install);
    }
}

/* Makes the written snapshot durable, and lets the next installation pull meanwhile. */
static void sync_snapshot(struct eski_install_snapshot *install) {
    release_memory(install);
    begin_offered(install->partition->shard);
    install->writer.stage = nullptr;
    start_concurrent_job(install, eski_snapshot_writer_sync, snapshot_synced);
}

static void write_arrived(struct eski_install_snapshot *install);

/* The first job only checks the free space, and no batch is requested before it has succeeded. */
static void continue_copy(struct eski_install_snapshot *install) {
    if (install->puller.bytes == 0) {
        eski_puller_request_batches(&install->puller,
                                    eski_snapshot_batch_bytes(&install->writer.snapshot));
    } else {
        install->written_bytes += install->writer.chunk.size;
        eski_puller_advance(&install->puller, install->writer.chunk.size);
    }
    set_phase(install, PULLING);
    write_arrived(install);
}

static void chunk_written(struct eski_install_snapshot *install) {
    if (eski_snapshot_writer_is_whole(&install->writer)) {
        eski_puller_finish(&install->puller);
    }
    if (is_outdated(install)) {
        abort_install(install);
        return;
    }
    if (install->writer.is_dry_run && damage_overlaps_sealed_segments(install)) {
        const bool is_refused = true;
        log_damage(install, is_refused);
        refuse_snapshot(install, may_find_intact_copy(install) ? REFUSAL_NS : FAILURE_NS);
        return;
    }
    if (install->writer.damage != nullptr) {
        log_damage(install, may_find_intact_copy(install));
    }
    if (install->writer.damage != nullptr && may_find_intact_copy(install)) {
        refuse_snapshot(install, REFUSAL_NS);
    } else if (install->err == ESK_ERR_NO_SPACE && would_fit_in_place(install)) {
        install->writer.is_dry_run = true;
        install->writer.chunk.size = 0;
        start_concurrent_job(install, eski_snapshot_writer_write, chunk_written);
    } else if (install->err != ESK_OK) {
        fail_write(install);
    } else if (!eski_snapshot_writer_is_whole(&install->writer)) {
        continue_copy(install);
    } else if (install->writer.is_dry_run) {
        discard_segments(install);
    } else {
        sync_snapshot(install);
    }
}

/* Returns the buffer for writing a chunk past the page cache, or nullptr for a cached write.
 * Caching old records would evict pages that readers need and cost most of the copy's CPU time. The
 * writer thread handles one chunk at a time, so a shard's installations share one buffer. */
static uint8_t *stage_for(struct esk_log_shard *shard, size_t chunk_bytes) {
    if (shard->options.range_bytes_min == 0 || chunk_bytes < shard->options.range_bytes_min) {
        return nullptr;
    }
    if (shard->replicas.stage == nullptr) {
        shard->replicas.stage = esk_huge_page_create();
    }
    return shard->replicas.stage;
}

static void swap_buffers(struct esk_buffer *one, struct esk_buffer *other) {
    const struct esk_buffer held = *one;
    *one = *other;
    *other = held;
}

/* Begins to write the bytes that have arrived, if there are any. Chunks that arrived during the
 * previous write share a sync. */
static void write_arrived(struct eski_install_snapshot *install) {
    struct eski_snapshot_writer *writer = &install->writer;
    if (writer->snapshot.segment_count == 1 && eski_puller_try_gather(&install->puller)) {
        return;
    }
    if (install->written_bytes == install->batches.size) {
        install->written_bytes = install->batches.size = 0;
        swap_buffers(&install->batches, &install->puller.arrived);
    }
    size_t size = install->batches.size - install->written_bytes;
    uint64_t room = writer->snapshot.segments[writer->segment].bytes - writer->segment_position;
    size = ESK_MIN(size, room);
    size = ESK_MIN(size, WRITE_BYTES_MAX);
    if (size > 0) {
        writer->chunk = esk_slice(install->batches.data + install->written_bytes, size);
        if (!install->puller.is_small) {
            writer->stage = stage_for(install->partition->shard, size);
        }
        start_concurrent_job(install, eski_snapshot_writer_write, chunk_written);
    }
}

static void take_description(struct eski_install_snapshot *install, uint64_t size) {
    if (install->puller.received < size && size <= DESCRIPTION_BYTES_MAX) {
        eski_puller_request_description(&install->puller);
        return;
    }
    swap_buffers(&install->description, &install->puller.arrived);
    if (install->description.size == size &&
        eski_snapshot_writer_init(&install->writer, install->partition,
                                  esk_buffer_slice(&install->description))) {
        start_concurrent_job(install, eski_snapshot_writer_write, chunk_written);
    } else {
        fail_install_snapshot(install, "the leader's description of the snapshot is malformed");
    }
}

static void take_chunk(struct eski_install_snapshot *install,
                       const struct eski_replica_message *chunk) {
    if (!eski_puller_receive(&install->puller, chunk) || install->phase != PULLING) {
        return;
    }
    install->snapshot = chunk->snapshot;
    if (install->writer.has_begun) {
        write_arrived(install);
    } else {
        take_description(install, chunk->size);
    }
}

/* A write in progress cannot be aborted. The puller then repeats its request, and fails again. */
static void pull_failed(struct eski_snapshot_puller *puller) {
    struct eski_install_snapshot *install =
        ESK_CONTAINER(puller, struct eski_install_snapshot, puller);
    if (install->phase == PULLING) {
        abort_install(install);
    }
}

/* Takes one step towards exclusive use of the partition, and then begins to pull. Each step that
 * must wait ends with the release of a use or of a reference, which calls this function again.
 *
 * The snapshot will overwrite directly written batches that are not yet applied but that this
 * replica has acknowledged. Those batches are therefore first copied to the journal in full,
 * followed by a state that keeps the partition busy until both are durable. */
static void quiesce_partition(struct eski_file_waiter *waiter) {
    struct eski_install_snapshot *install =
        ESK_CONTAINER(waiter, struct eski_install_snapshot, waiter);
    struct esk_partition *partition = install->partition;
    if (is_outdated(install)) {
        abort_install(install);
        return;
    }
    if (!install->has_ended_reads) { /* From now on, no read begins to wait. */
        install->has_ended_reads = true;
        eski_reads_end(partition, ESK_OK);
    }
    if (partition->applied_index > partition->checkpoint.applied_index ||
        eski_partition_dirty(partition)) {
        eski_segment_writer_request_checkpoint(partition);
        return;
    }
    if (partition->references > 1) {
        return;
    }
    struct eski_segment *active =
        partition->machine == nullptr ? eski_active_segment(partition) : nullptr;
    if (active != nullptr && active->direct_end > active->bytes && !install->has_relocated &&
        !ESK_MUTATED(INSTALL_OVER_RANGE)) {
        install->has_relocated = eski_pending_relocate(partition);
        eski_commit_store(partition, UINT64_MAX);
        if (!install->has_relocated) {
            abort_install(install);
        }
    } else if (eski_file_lock_take(waiter)) {
        if (active != nullptr) {
            active->direct_end = active->bytes;
        }
        esk_timer_stop(partition->shard->loop, &install->timer);
        set_phase(install, PULLING);
        eski_puller_request_description(&install->puller);
    }
}

static void quiesce_timed_out(struct esk_timer *timer) {
    struct eski_install_snapshot *install =
        ESK_CONTAINER(timer, struct eski_install_snapshot, timer);
    if (is_outdated(install)) {
        abort_install(install);
    } else {
        fail_install_snapshot(install, "operations on its own files did not finish");
    }
}

/* --- Starting a snapshot installation --- */

static void begin_install_snapshot(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    struct esk_log_shard *shard = partition->shard;
    uint64_t leader = esk_raft_group_leader_replica(partition->group);
    uint64_t now_ns = eski_now_ns(partition);
    if (leader == 0 || leader == replica->id) {
        return;
    }
    struct eski_install_snapshot *install = esk_alloc_zeroed(1, sizeof(*install));
    install->partition = partition;
    install->leader = leader;
    install->term = esk_raft_group_term(partition->group);
    install->puller = (struct eski_snapshot_puller){
        .partition = partition,
        .leader = leader,
        .session = now_ns,
        .is_urgent = replica->installed_ns != 0 && now_ns < replica->installed_ns + ROUND_NS,
        .timed_out = pull_failed,
    };
    install->timer.run = quiesce_timed_out;
    ESK_ASSERT(replica->install == nullptr);
    replica->install = install;
    eski_follower_reads_interrupt(partition);
    eski_partition_set_state(partition, ESKI_PARTITION_INSTALLING);
    eski_direct_writer_drain(partition);
    shard->replicas.installs += partition->machine == nullptr;
    install->has_memory = partition->machine == nullptr;
    shard->replicas.pulling_installs += install->has_memory;
    eski_partition_retain(partition);
    esk_timer_start(shard->loop, &install->timer, now_ns + QUIESCE_NS);
    eski_file_lock_wait(&install->waiter, partition, ESKI_USE_INSTALLATION, quiesce_partition);
}

static void begin_offered(struct esk_log_shard *shard) {
    struct esk_link *link;
    while (shard->replicas.pulling_installs < ESKI_PULLERS_MAX &&
           shard->replicas.installs < INSTALLS_MAX && !shard->stopping &&
           (link = esk_list_first(&shard->replicas.offered)) != nullptr) {
        esk_list_remove(link);
        begin_install_snapshot(ESK_CONTAINER(link, struct eski_replica, offered)->partition);
    }
}

static void take_offer(struct esk_partition *partition, const struct eski_replica_message *offer) {
    struct eski_replica *replica = partition->replica;
    struct esk_link *queue = &partition->shard->replicas.offered;
    if (!eski_is_serving(partition) || !esk_list_empty(&replica->offered) ||
        partition->applied_index >= offer->shared_index ||
        eski_now_ns(partition) < replica->install_after_ns) {
        return;
    }
    if (partition->machine != nullptr) {
        begin_install_snapshot(partition);
        return;
    }
    if (replica->installed_ns != 0 && eski_now_ns(partition) < replica->installed_ns + ROUND_NS) {
        esk_list_prepend(queue, &replica->offered);
    } else {
        esk_list_append(queue, &replica->offered);
    }
    if (eski_partition_dirty(partition)) { /* Its turn then begins without that wait. */
        eski_segment_writer_request_checkpoint(partition);
    }
    begin_offered(partition->shard);
}

void eski_install_snapshot_receive(struct esk_partition *partition,
                                   const struct eski_replica_message *message) {
    struct eski_install_snapshot *install = partition->replica->install;
    if (message->raft.from != esk_raft_group_leader_replica(partition->group) ||
        message->raft.term != esk_raft_group_term(partition->group)) {
        return;
    }
    if (message->kind == ESKI_REPLICA_SNAPSHOT_OFFER) {
        take_offer(partition, message);
    } else if (install == nullptr || (install->phase != PULLING && install->phase != WRITING) ||
               message->session != install->puller.session) {
        return;
    } else if (message->kind != ESKI_REPLICA_SNAPSHOT_CHUNK ||
               (install->puller.received > 0 && message->snapshot != install->snapshot)) {
        pull_failed(&install->puller);
    } else {
        take_chunk(install, message);
    }
}
