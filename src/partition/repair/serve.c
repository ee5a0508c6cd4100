/* SPDX-License-Identifier: Apache-2.0 */
/* Answers another replica's repair read with an ordinary read of this replica's log. Every batch is
 * therefore verified, and damage found here starts a local repair too. The terms are defined in
 * repair_private.h. */
#include "partition/log/tier.h"
#include "partition/repair/repair_private.h"

#include "base/mutation.h"

#include <stdlib.h>

/* Reading for one response stops after the batch with which the total reaches this size. */
#define READ_BYTES (512u << 10)
/* The most batch bytes in one response, unless a single batch is larger. */
#define RESPONSE_BYTES_MAX (2u << 20)
/* The most repair reads that a shard serves at once. Further requests are dropped, and their
 * senders retry. */
#define SERVED_READS_MAX 16

struct served_read {
    struct esk_read read;
    uint64_t to, id;
};

/* Sends the response to a repair read. A next_offset of 0 is a refusal. `batches` may be nullptr.
 */
static void respond(struct esk_partition *partition, uint64_t to, uint64_t id, uint64_t next_offset,
                    struct esk_block *batches) {
    struct eski_replica_message response = {
        .kind = ESKI_REPLICA_READ_RESPONSE, .session = id, .offset = next_offset};
    const struct esk_frame_part part = {batches, 0, batches != nullptr ? batches->size : 0};
    if (!eski_is_removed(partition) && partition->replica != nullptr &&
        !partition->shard->stopping) {
        eski_replica_message_send(partition, to, &response, batches != nullptr ? &part : nullptr);
    }
}

/* Copies the read's parts into one owned block. Returns nullptr if the read found only an offset
 * gap. */
static struct esk_block *join_parts(const struct esk_read *read) {
    uint32_t count = 0;
    uint32_t size = 0;
    while (count < read->part_count &&
           (count == 0 || size + read->parts[count].size <= RESPONSE_BYTES_MAX)) {
        size += read->parts[count++].size;
    }
    struct esk_block *block = count > 0 ? esk_block_create(size) : nullptr;
    for (uint32_t i = 0; i < count; i++) {
        const struct esk_read_part *part = &read->parts[i];
        memcpy(block->data + block->size, part->block->data + part->position, part->size);
        block->size += part->size;
    }
    return block;
}

static void read_done(struct esk_read *read, enum esk_err err) {
    struct served_read *served = ESK_CONTAINER(read, struct served_read, read);
    struct esk_partition *partition = read->partition;
    bool has_offset =
        err == ESK_OK && read->start_offset <= read->offset && read->next_offset > read->offset;
    struct esk_block *batches = has_offset ? join_parts(read) : nullptr;
    respond(partition, served->to, served->id, has_offset ? read->next_offset : 0, batches);
    partition->records_out -= read->records; /* Repair reads do not count as consumer traffic. */
    partition->bytes_out -= read->bytes;
    esk_block_release(batches);
    esk_read_release(read);
    free(served);
    partition->shard->repairs->served_reads--;
    eski_gate_leave(partition->shard);
}

static void compacted(struct esk_compaction_pass *pass) {
    pass->done = nullptr;
}

/* Returns true if this replica has compacted as far as the request demands. Otherwise it may still
 * have records that the requester has removed together with their tombstones. In that case this
 * function starts a compaction pass, and the requester retries later. */
static bool is_compacted_enough(struct esk_partition *partition,
                                const struct eski_replica_message *request) {
    struct esk_compaction_pass *pass = &partition->shard->repairs->compaction;
    if (request->cleaned_offset == 0 || ESK_MUTATED(REPAIR_FROM_LESS_COMPACTED)) {
        return true;
    }
    if (partition->cleaned.is_known && partition->cleaned.offset >= request->cleaned_offset) {
        return !eski_is_remote(partition, request->offset);
    }
    if (request->cleaned_offset > partition->cleaned.offset_wanted) {
        partition->cleaned.offset_wanted = request->cleaned_offset;
    }
    if (pass->done == nullptr) {
        pass->done = compacted;
        esk_log_shard_run_compaction(partition->shard, pass);
    }
    return false;
}

void eski_serve_read(struct esk_partition *partition, const struct eski_replica_message *request) {
    struct eski_repairs *repairs = partition->shard->repairs;
    uint64_t from = request->raft.from;
    if (repairs->served_reads == SERVED_READS_MAX) {
        return;
    }
    if (partition->machine != nullptr || eski_cleaning_is_stopping(partition->shard) ||
        esk_raft_group_is_lost(partition->group) || !is_compacted_enough(partition, request)) {
        respond(partition, from, request->session, 0, nullptr);
        return;
    }
    struct served_read *served = esk_alloc_zeroed(1, sizeof(*served));
    served->to = from;
    served->id = request->session;
    served->read.offset = request->offset;
    served->read.bytes_max = READ_BYTES;
    served->read.records_max = UINT32_MAX;
    served->read.as_stored = true;
    served->read.own_copy_only = true;
    served->read.done = read_done;
    repairs->served_reads++;
    eski_gate_enter(partition->shard);
    esk_partition_read(partition, &served->read);
}
