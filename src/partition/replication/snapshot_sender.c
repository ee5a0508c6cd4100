/* SPDX-License-Identifier: Apache-2.0 */
/* The leader's side of snapshot installation (InstallSnapshot; Raft thesis, 5). On a follower's
 * first pull, the leader describes its applied state within one event loop iteration, so the
 * producer state matches the snapshot's index exactly. Batches are read from files or the memory
 * tail as they are pulled. That works because applied data changes only through retention and
 * compaction, and both wait for the transfer, up to a bound. If a segment changes anyway, the
 * session ends and the follower starts a new one. The terms are defined in replica_message.h and
 * snapshot_plan.h. */
#include "partition/replication/snapshot_plan.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "partition/log/read/segment_read_private.h"
#include "storage/header_check.h"

#include <stdlib.h>

/* A snapshot transfer is ended if no chunk was requested or sent for this long. */
#define ABANDONED_NS (30000 * ESK_NS_PER_MS)
/* A node counts as busy with client writes for this long after its last entry. Followers pull
 * snapshots more slowly meanwhile. */
#define BUSY_NS (1000 * ESK_NS_PER_MS)
#define CHUNK_BYTES_MAX (4u << 20)
/* After this many failed file reads, the leader transfers leadership, so that another replica sends
 * the snapshot. */
#define FAILED_READS_MAX 3

struct eski_snapshot_sender {
    /* Unlinked once the transfer has ended; the sender is freed when its read completes. */
    struct esk_link link;
    struct esk_partition *partition;
    uint64_t to, session;
    uint64_t made_ns, pulled_ns;
    struct eski_partition_snapshot snapshot;
    struct esk_buffer description;
    uint64_t bytes; /* The total size of the description and the batches. */
    unsigned failed_reads;
    /* The lookup of cut_offset, which the first pull waits for, or nullptr. */
    struct eski_segment_read *lookup;
    struct eski_replica_message first_pull;
    struct esk_buffer state; /* The encoded applied state, until the description is written. */
    /* The snapshot's segment at cut_offset is the rest of the partition's segment at
     * cut_base_offset, from cut_position on. */
    bool is_cut;
    bool cuts_trimmed; /* The cut is at the log start, and not at the end of the follower's log. */
    uint64_t cut_offset, cut_base_offset, cut_position;
    /* Verifies batch headers. Belongs to the helper thread while a chunk is being read. */
    struct esk_header_check headers;

    uint32_t granted_bytes; /* What is left of the replication throttle's last grant. */
    bool awaits_grant;      /* `timer` runs until the grant may be used. */
    struct esk_timer timer;

    /* The follower has written the bytes below `written`, and has requested those from `position`
     * to end_position in chunks of pulled_bytes. */
    uint64_t written, position, end_position;
    uint32_t pulled_bytes;
    bool sends_one;  /* The last request was a PULL, which gets one chunk even if that is short. */
    bool has_window; /* The follower has sent a WINDOW. */

    /* The following members describe the chunk that was begun last. */
    uint64_t chunk_position;
    struct esk_block *chunk; /* Not nullptr while the chunk is being read from its file. */
    const struct esk_segment_summary *segment;
    uint64_t file_offset, segment_position; /* The base offset of its file, and the position. */
    struct eski_job job;
    enum esk_err err;
    struct esk_error error;
};

bool eski_node_is_busy(const struct esk_log_shard *shard) {
    uint64_t active_ns = shard->segment_writer.active_ns;
    if (shard->options.active_ns != nullptr) {
        active_ns = atomic_load_explicit(shard->options.active_ns, memory_order_relaxed);
    }
    return esk_loop_now_ns(shard->loop) < active_ns + BUSY_NS;
}

bool eski_throttle_ask(const struct esk_partition *partition, bool is_leader, uint32_t bytes,
                       struct esk_copy_grant *grant) {
    const struct esk_log_shard_options *options = &partition->shard->options;
    return options->peers->throttle != nullptr &&
           options->peers->throttle(options->peers_context, partition->group_id, is_leader, bytes,
                                    grant);
}

static struct eski_snapshot_sender *find_sender(const struct eski_replica *replica, uint64_t to) {
    for (struct esk_link *link = replica->snapshot_senders.next; link != &replica->snapshot_senders;
         link = link->next) {
        struct eski_snapshot_sender *sender =
            ESK_CONTAINER(link, struct eski_snapshot_sender, link);
        if (sender->to == to) {
            return sender;
        }
    }
    return nullptr;
}

static void end_sender(struct eski_snapshot_sender *sender) {
    esk_list_remove(&sender->link);
    if (sender->awaits_grant) {
        sender->awaits_grant = false;
        esk_timer_stop(sender->partition->shard->loop, &sender->timer);
    }
    if (sender->chunk == nullptr && sender->lookup == nullptr) {
        esk_buffer_fini(&sender->state);
        free(sender->snapshot.segments);
        esk_header_check_fini(&sender->headers);
        esk_buffer_fini(&sender->description);
        free(sender);
    }
}

/* Returns true if `replica` is a live member that lacks the entry at `index`. */
static bool lacks_entry(const struct esk_partition *partition, uint64_t replica, uint64_t index) {
    struct eski_members members;
    eski_members_get(partition, &members);
    for (size_t i = 0; i < members.count; i++) {
        if (members.all[i].id == replica) {
            return members.all[i].match_index < index &&
                   eski_replica_health(partition->shard, replica).is_alive;
        }
    }
    return false;
}

/* Returns the segment with the byte at *position of the snapshot, and makes *position relative to
 * that segment. A byte of the description counts as the first batch byte. */
static const struct esk_segment_summary *locate(const struct eski_snapshot_sender *sender,
                                                uint64_t *position) {
    const struct esk_segment_summary *segment = sender->snapshot.segments;
    const struct esk_segment_summary *last = segment + sender->snapshot.segment_count - 1;
    *position = *position > sender->description.size ? *position - sender->description.size : 0;
    *position += sender->snapshot.held_bytes;
    while (segment < last && *position >= segment->bytes) {
        *position -= segment++->bytes;
    }
    return segment;
}

static bool is_cut(const struct eski_snapshot_sender *sender,
                   const struct esk_segment_summary *segment) {
    return sender->is_cut && segment->base_offset == sender->cut_offset;
}

/* Returns the base offset of the partition's segment that has the batches of `segment`. */
static uint64_t file_offset_of(const struct eski_snapshot_sender *sender,
                               const struct esk_segment_summary *segment) {
    return is_cut(sender, segment) ? sender->cut_base_offset : segment->base_offset;
}

static const struct esk_segment_summary *
first_unwritten(const struct eski_snapshot_sender *sender) {
    uint64_t position = sender->written;
    return locate(sender, &position);
}

void eski_snapshot_senders_sweep(struct esk_partition *partition, bool all) {
    struct esk_link *snapshot_senders = &partition->replica->snapshot_senders;
    uint64_t *unsent_offset = &partition->replica->unsent_offset;
    *unsent_offset = UINT64_MAX;
    for (struct esk_link *link = snapshot_senders->next; link != snapshot_senders;) {
        struct eski_snapshot_sender *sender =
            ESK_CONTAINER(link, struct eski_snapshot_sender, link);
        link = link->next;
        if (all || eski_now_ns(partition) >= sender->pulled_ns + ABANDONED_NS ||
            !lacks_entry(partition, sender->to, sender->snapshot.metadata.index)) {
            end_sender(sender);
        } else if (partition->machine == nullptr) {
            uint64_t offset = file_offset_of(sender, first_unwritten(sender));
            *unsent_offset = ESK_MIN(offset, *unsent_offset);
        }
    }
}

struct eski_snapshot_progress eski_snapshot_sender_progress(const struct eski_replica *replica,
                                                            uint64_t to) {
    const struct eski_snapshot_sender *sender = find_sender(replica, to);
    return sender == nullptr ? (struct eski_snapshot_progress){0}
                             : (struct eski_snapshot_progress){sender->snapshot.metadata.index,
                                                               sender->position, sender->bytes};
}

void eski_snapshot_sender_on_damage(struct esk_partition *partition, uint64_t to) {
    const struct eski_snapshot_sender *sender = find_sender(partition->replica, to);
    if (sender == nullptr || sender->segment == nullptr) {
        return;
    }
    for (const struct esk_segment_summary *segment = first_unwritten(sender);
         segment <= sender->segment; segment++) {
        partition->shard->repairer->suspect(partition, file_offset_of(sender, segment));
    }
}

/* --- Describing the snapshot to send --- */

static void describe(struct eski_snapshot_sender *sender) {
    sender->snapshot.state = esk_buffer_slice(&sender->state);
    eski_snapshot_description_write(&sender->description, &sender->snapshot);
    sender->bytes = sender->description.size + eski_snapshot_batch_bytes(&sender->snapshot);
    esk_buffer_fini(&sender->state);
    sender->state = (struct esk_buffer){0};
    sender->snapshot.state = (struct esk_slice){0};
}

static void cut_snapshot(struct eski_snapshot_sender *sender, uint64_t offset, uint64_t position) {
    sender->is_cut = true;
    sender->cut_offset = offset;
    sender->cut_position = position;
    if (sender->cuts_trimmed) {
        eski_snapshot_plan_rest(offset, position, &sender->snapshot);
    } else {
        eski_snapshot_plan_continuation(&sender->first_pull, position, &sender->snapshot);
    }
}

/* If the lookup has failed, the snapshot has whole segments. */
static void looked_up(struct eski_job *job) {
    struct eski_snapshot_sender *sender = ESK_CONTAINER(job, struct eski_snapshot_sender, job);
    struct esk_partition *partition = sender->partition;
    struct eski_segment_read *io = sender->lookup;
    const struct eski_replica_message pull = sender->first_pull;
    sender->lookup = nullptr;
    if (sender->err == ESK_OK) {
        uint64_t found = io->to > io->from ? esk_load_u64(io->block->data + io->from) : UINT64_MAX;
        if (sender->cuts_trimmed || found >= sender->cut_offset) {
            cut_snapshot(sender, ESK_MIN(found, sender->cut_offset), io->position + io->from);
        }
    }
    eski_segment_read_destroy(io);
    if (esk_list_empty(&sender->link)) {
        end_sender(sender);
    } else {
        describe(sender);
        eski_snapshot_sender_on_pull(partition, &pull);
    }
}

static void look_up(struct eski_job *job) {
    struct eski_snapshot_sender *sender = ESK_CONTAINER(job, struct eski_snapshot_sender, job);
    sender->err = eski_segment_read_blocking(sender->lookup);
}

/* Chooses the snapshot's segments, and starts a lookup if one of them must be cut. */
static void plan_segments(struct eski_snapshot_sender *sender) {
    struct esk_partition *partition = sender->partition;
    const struct eski_replica_message *pull = &sender->first_pull;
    const struct eski_segment *to_cut = eski_snapshot_plan(partition, pull, &sender->snapshot);
    sender->cut_offset = pull->offset;
    if (to_cut == nullptr) {
        to_cut = eski_snapshot_plan_trimmed(partition, pull, &sender->snapshot);
        sender->cuts_trimmed = to_cut != nullptr;
        sender->cut_offset = partition->log_start;
    }
    if (to_cut == nullptr) {
        return;
    }
    sender->cut_base_offset = to_cut->base_offset;
    if (sender->cuts_trimmed && partition->log_start >= partition->flush.offset) {
        cut_snapshot(sender, partition->flush.offset, to_cut->written);
        return;
    }
    sender->lookup = eski_segment_read_create(partition, to_cut, sender->cut_offset);
    sender->lookup->size = ESKI_SEGMENT_READ_BYTES_MIN;
    eski_job_start(&sender->job, partition->shard->options.helpers, look_up, looked_up);
}

static struct eski_snapshot_sender *create_sender(struct esk_partition *partition,
                                                  const struct eski_replica_message *pull) {
    struct eski_partition_snapshot snapshot = {.log_start = partition->log_start};
    if (pull->applied_index >= partition->applied_index ||
        !lacks_entry(partition, pull->raft.from, eski_forgotten_index(partition)) ||
        !esk_raft_snapshot_metadata(partition->group, partition->applied_index,
                                    partition->applied_term, &snapshot.metadata)) {
        return nullptr;
    }
    struct eski_snapshot_sender *sender = esk_alloc_zeroed(1, sizeof(*sender));
    sender->partition = partition;
    sender->job = eski_partition_job(partition);
    sender->to = pull->raft.from;
    sender->session = pull->session;
    sender->first_pull = *pull;
    sender->made_ns = sender->pulled_ns = eski_now_ns(partition);
    sender->snapshot = snapshot;
    partition->replica->sent_snapshot_index = snapshot.metadata.index;
    if (partition->machine != nullptr || !ESK_MUTATED(INSTALL_WITHOUT_WINDOWS)) {
        eski_applied_encode(partition, &sender->state);
    }
    if (partition->machine == nullptr) {
        plan_segments(sender);
    }
    if (sender->lookup == nullptr) {
        describe(sender);
    }
    esk_list_append(&partition->replica->snapshot_senders, &sender->link);
    partition->replica->unsent_offset = 0; /* The next sweep raises it. */
    return sender;
}

/* --- Reading and sending the snapshot's chunks --- */

static void send_gone(struct esk_partition *partition, uint64_t to, uint64_t session) {
    struct eski_replica_message gone = {.kind = ESKI_REPLICA_SNAPSHOT_GONE, .session = session};
    eski_replica_message_send(partition, to, &gone, nullptr);
}

static void withdraw(struct eski_snapshot_sender *sender) {
    send_gone(sender->partition, sender->to, sender->session);
    end_sender(sender);
}

static enum eski_leader_load load_of(const struct esk_partition *partition) {
    if (eski_writes_await_catch_up(partition)) {
        return ESKI_LEADER_BLOCKED;
    }
    return eski_node_is_busy(partition->shard) ? ESKI_LEADER_BUSY : ESKI_LEADER_IDLE;
}

/* Takes the next `size` requested bytes for a chunk. */
static void begin_chunk(struct eski_snapshot_sender *sender, uint32_t size) {
    sender->pulled_ns = eski_now_ns(sender->partition);
    sender->chunk_position = sender->position;
    sender->position += size;
    sender->end_position = sender->sends_one ? sender->position : sender->end_position;
}

/* Sends `block` as the chunk that was begun last, and releases the block. */
static void send_chunk(struct eski_snapshot_sender *sender, struct esk_block *block) {
    struct eski_replica_message chunk = {
        .kind = ESKI_REPLICA_SNAPSHOT_CHUNK,
        .session = sender->session,
        .position = sender->chunk_position,
        .size = sender->description.size,
        .snapshot = sender->made_ns,
        .load = load_of(sender->partition),
    };
    sender->granted_bytes -= ESK_MIN(block->size, sender->granted_bytes);
    eski_replica_message_send(sender->partition, sender->to, &chunk,
                              block->size > 0 ? &(struct esk_frame_part){block, 0, block->size}
                                              : nullptr);
    esk_block_release(block);
}

/* Returns the partition's segment for the current chunk, or nullptr if that segment was deleted or
 * rewritten since the snapshot was described. */
static const struct eski_segment *live_segment(const struct eski_snapshot_sender *sender) {
    const struct eski_segment *segment = eski_segment_at(sender->partition, sender->file_offset);
    return segment->base_offset == sender->file_offset &&
                   segment->revision == sender->segment->revision
               ? segment
               : nullptr;
}

static void send_requested(struct eski_snapshot_sender *sender);

static void chunk_was_read(struct eski_job *job) {
    struct eski_snapshot_sender *sender = ESK_CONTAINER(job, struct eski_snapshot_sender, job);
    struct esk_partition *partition = sender->partition;
    struct esk_log_shard *shard = partition->shard;
    struct esk_block *block = sender->chunk;
    sender->chunk = nullptr;
    if (esk_list_empty(&sender->link)) {
        end_sender(sender);
    } else if (live_segment(sender) == nullptr || !eski_is_elected(partition)) {
        withdraw(sender);
    } else if (sender->err != ESK_OK) { /* The follower repeats its pull. */
        sender->position = sender->end_position = sender->chunk_position;
        ESK_LOG(shard->options.log, ESK_LOG_WARN, "copy-unreadable",
                "a segment cannot be read for another replica; check the disk",
                esk_field_text("detail", sender->error.text));
        shard->repairer->suspect(partition, sender->file_offset);
        if (++sender->failed_reads == FAILED_READS_MAX) {
            (void)esk_partition_transfer_leadership(partition, 0);
        }
    } else {
        send_chunk(sender, esk_block_retain(block));
        send_requested(sender);
    }
    esk_block_release(block);
}

static void read_chunk(struct eski_job *job) {
    struct eski_snapshot_sender *sender = ESK_CONTAINER(job, struct eski_snapshot_sender, job);
    const struct esk_log_shard *shard = sender->partition->shard;
    struct esk_segment *file = nullptr;
    size_t got = 0;
    sender->err = esk_segment_open_revision(shard->options.storage, sender->partition->group_id,
                                            sender->file_offset, sender->segment->revision, &file,
                                            &sender->error);
    if (sender->err == ESK_OK) {
        sender->err =
            esk_segment_read(file, sender->chunk->data, sender->chunk->size,
                             sender->segment_position, UINT64_MAX, 0, &got, &sender->error);
    }
    /* The end of a short file is sent as damage, which must not hold up the intact records. */
    if (file != nullptr && sender->err == ESK_ERR_CORRUPT) {
        memset(sender->chunk->data + got, 0, sender->chunk->size - got);
        sender->err = ESK_OK;
    }
    if (sender->err == ESK_OK) { /* Marks bad headers, which the follower then finds and reports. */
        bool is_damaged;
        sender->err = esk_header_check_run(&sender->headers, file, sender->segment_position,
                                           sender->chunk->data, sender->chunk->size, &is_damaged,
                                           &sender->error);
    }
    esk_segment_release(file);
}

static uint32_t lesser(uint32_t size, uint64_t limit) {
    return limit < size ? (uint32_t)limit : size;
}

static struct esk_block *copy_from_tail(const struct eski_snapshot_sender *sender, uint32_t size) {
    const struct esk_tail *tail = &sender->partition->tail;
    struct esk_block *block = esk_block_create(size);
    for (size_t i = esk_tail_find(tail, sender->segment->base_offset); block->size < size; i++) {
        const struct esk_tail_batch *batch = esk_tail_at(tail, i);
        uint64_t skipped = sender->segment_position + block->size - batch->segment_position;
        if (skipped < batch->block->size) {
            uint32_t taken = lesser(size - block->size, batch->block->size - skipped);
            memcpy(block->data + block->size, batch->block->data + skipped, taken);
            block->size += taken;
        }
    }
    return block;
}

/* Sends up to `size` bytes of batches from sender->position, or begins to read them. A chunk never
 * spans two segments. Returns false if the segment has changed. */
static bool send_batches(struct eski_snapshot_sender *sender, uint32_t size) {
    uint64_t position = sender->position;
    sender->segment = locate(sender, &position);
    size = lesser(size, sender->segment->bytes - position);
    position += is_cut(sender, sender->segment) ? sender->cut_position : 0;
    sender->file_offset = file_offset_of(sender, sender->segment);
    sender->segment_position = position;
    const struct eski_segment *segment = live_segment(sender);
    if (segment == nullptr) {
        return false;
    }
    if (position >= segment->written) {
        begin_chunk(sender, size);
        send_chunk(sender, copy_from_tail(sender, size));
        return true;
    }
    size = lesser(size, segment->written - position);
    begin_chunk(sender, size);
    sender->chunk = esk_block_create(size);
    sender->chunk->size = size;
    eski_job_start(&sender->job, sender->job.shard->options.helpers, read_chunk, chunk_was_read);
    return true;
}

static void grant_is_due(struct esk_timer *timer) {
    struct eski_snapshot_sender *sender = ESK_CONTAINER(timer, struct eski_snapshot_sender, timer);
    sender->awaits_grant = false;
    if (eski_is_elected(sender->partition)) {
        send_requested(sender);
    } else {
        withdraw(sender);
    }
}

/* Returns how many of `size` bytes the replication throttle allows now. After a result of 0,
 * sending continues when the grant is due or, without a grant, when the follower repeats its
 * request. */
static uint32_t allowed_bytes(struct eski_snapshot_sender *sender, uint32_t size) {
    struct esk_copy_grant grant = {0};
    if (sender->granted_bytes == 0 && !eski_throttle_ask(sender->partition, true, size, &grant)) {
        return size;
    }
    sender->granted_bytes += grant.bytes;
    if (grant.bytes > 0 && grant.wait_ns > 0) {
        sender->awaits_grant = true;
        sender->timer.run = grant_is_due;
        esk_timer_start(sender->partition->shard->loop, &sender->timer,
                        eski_now_ns(sender->partition) + grant.wait_ns);
        return 0;
    }
    return lesser(size, sender->granted_bytes);
}

/* Sends chunks until one must wait for the disk or the throttle. May free the sender. */
static void send_requested(struct eski_snapshot_sender *sender) {
    while (sender->position < sender->end_position && sender->chunk == nullptr &&
           !sender->awaits_grant) {
        uint32_t size = lesser(sender->pulled_bytes, sender->end_position - sender->position);
        if (sender->position < sender->description.size) {
            const uint8_t *bytes = sender->description.data + sender->position;
            size = lesser(size, sender->description.size - sender->position);
            begin_chunk(sender, size);
            send_chunk(sender, esk_block_copy(esk_slice(bytes, size)));
        } else if ((size = allowed_bytes(sender, size)) == 0) {
            return;
        } else if (!send_batches(sender, size)) {
            withdraw(sender);
            return;
        }
    }
}

static void take_pull(struct eski_snapshot_sender *sender, uint64_t position) {
    if (sender->chunk == nullptr || sender->chunk_position != position) {
        sender->sends_one = true;
        sender->written = sender->has_window ? sender->written : position;
        sender->position = position;
        sender->end_position = position + lesser(sender->pulled_bytes, sender->bytes - position);
    }
}

/* A window that asks for nothing new was repeated. An empty chunk then shows the follower whether
 * earlier chunks were lost or are only late. */
static void take_window(struct eski_snapshot_sender *sender,
                        const struct eski_replica_message *window) {
    sender->sends_one = false;
    sender->has_window = true;
    sender->written = window->position;
    sender->position = ESK_MAX(sender->position, sender->written);
    if (window->end_position > sender->end_position) {
        sender->end_position = window->end_position;
    } else if (sender->chunk == nullptr) {
        begin_chunk(sender, 0);
        send_chunk(sender, esk_block_create(0));
    }
}

void eski_snapshot_sender_on_pull(struct esk_partition *partition,
                                  const struct eski_replica_message *pull) {
    struct eski_snapshot_sender *sender = find_sender(partition->replica, pull->raft.from);
    bool is_its_leader =
        eski_is_elected(partition) && pull->raft.term == esk_raft_group_term(partition->group);
    if (is_its_leader && pull->position == 0 &&
        (sender == nullptr || sender->session != pull->session)) {
        if (sender != nullptr) {
            end_sender(sender);
        }
        sender = create_sender(partition, pull);
    }
    if (is_its_leader && sender != nullptr && sender->session == pull->session &&
        sender->lookup != nullptr) {
        return; /* The end of the lookup answers the first pull. */
    }
    if (!is_its_leader || sender == nullptr || sender->session != pull->session ||
        pull->position >= sender->bytes || pull->size == 0 || pull->end_position > sender->bytes) {
        send_gone(partition, pull->raft.from, pull->session);
        return;
    }
    if (pull->position < sender->written) {
        return; /* A later request has overtaken this one. */
    }
    sender->pulled_ns = eski_now_ns(partition);
    sender->pulled_bytes = lesser(CHUNK_BYTES_MAX, pull->size);
    eski_backlog_favour(partition->replica);
    if (pull->kind == ESKI_REPLICA_SNAPSHOT_WINDOW) {
        take_window(sender, pull);
    } else {
        take_pull(sender, pull->position);
    }
    send_requested(sender);
}
