/* SPDX-License-Identifier: Apache-2.0 */
/* Produce in a cluster. Each partition's batch is sent as an ordered RPC, even if this node is the
 * leader, because leadership may move. The leader validates the sequences. The RPC keeps the batch
 * for retries. A conditional append has its own kind of RPC. So has
 * a batch with idempotency keys, which takes this path on a single broker too. */
#include "broker/metadata/split_keys.h"
#include "broker/produce/produce_private.h"
#include "broker/rpc/rpc.h"
#include "model/refused_record.h"
#include "partition/replicas.h"

#include <stdlib.h>

struct forwarded_batch {
    struct esk_rpc rpc;
    struct eski_produce_part *part; /* Set only on the requesting node. */
    struct esk_block *block;
    uint32_t size; /* The batch's original size; a submit may append a trailer to the block. */
    uint32_t trailer_bytes; /* The room that the block needs for that. */
    uint32_t partition;
    struct esk_sequences sequences; /* sequences.count is 0 if there is no producer id. */
    uint64_t expected_offset;       /* Used only by a conditional append. */
    bool was_submitted;
    bool is_encoded, keeps_empty_values; /* They end the request, unless they are false. */
    bool splits_keys;                    /* It ends the response, and is left out if it is false. */
    struct esk_submit submit;
    struct eski_sequenced_write write;
    struct eski_keyed_write *keyed; /* nullptr without idempotency keys. */
};

static struct forwarded_batch *batch_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct forwarded_batch, rpc);
}

static struct esk_block *copy_with_room(const struct forwarded_batch *batch,
                                        struct esk_slice bytes) {
    struct esk_block *block = esk_block_create((uint32_t)bytes.size + batch->trailer_bytes);
    memcpy(block->data, bytes.data, bytes.size);
    block->size = (uint32_t)bytes.size;
    return block;
}

/* --- RPC encoding --- */

static void serde_sequences(struct esk_serde *serde, struct forwarded_batch *batch) {
    struct esk_sequences *sequences = &batch->sequences;
    ESK_SERDE(serde, batch->partition);
    ESK_SERDE(serde, sequences->producer_id);
    ESK_SERDE_ARRAY(serde, sequences->items, sequences->count);
    for (uint32_t i = 0; i < sequences->count; i++) {
        ESK_SERDE(serde, sequences->items[i].sequence);
        ESK_SERDE(serde, sequences->items[i].record);
        esk_serde_require(serde, sequences->items[i].sequence >= 0);
    }
}

static void serde_batch(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct forwarded_batch *batch = batch_of(rpc);
    struct esk_sequences *sequences = &batch->sequences;
    struct esk_slice bytes = esk_slice(batch->block ? batch->block->data : nullptr, batch->size);
    struct esk_batch_header header;
    esk_serde_view(serde, &bytes);
    serde_sequences(serde, batch);
    if (esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0
                                     : batch->is_encoded || batch->keeps_empty_values) {
        ESK_SERDE(serde, batch->is_encoded);
    }
    if (esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0
                                     : batch->keeps_empty_values) {
        ESK_SERDE(serde, batch->keeps_empty_values);
    }
    if (!esk_serde_is_decoding(serde)) {
        return;
    }
    batch->trailer_bytes = ESK_MAX(batch->trailer_bytes, (uint32_t)ESK_SEQUENCE_TRAILER_BYTES);
    bool is_sound = bytes.size <= ESK_BATCH_ENTRY_BYTES_MAX - batch->trailer_bytes &&
                    esk_batch_parse(bytes, &header, nullptr) == ESK_OK &&
                    header.size_bytes == bytes.size && header.record_count > 0 &&
                    (sequences->count == 0 || sequences->count == (uint32_t)header.record_count);
    if (esk_serde_require(serde, is_sound)) {
        batch->block = copy_with_room(batch, bytes);
        batch->size = batch->block->size;
    }
}

static void serde_conditional_batch(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, batch_of(rpc)->expected_offset);
    serde_batch(serde, rpc);
}

static void serde_offsets(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct forwarded_batch *batch = batch_of(rpc);
    ESK_SERDE(serde, batch->submit.base_offset);
    for (uint32_t i = 0; i < batch->sequences.count; i++) {
        struct esk_sequence *item = &batch->sequences.items[i];
        ESK_SERDE(serde, item->duplicate);
        ESK_SERDE(serde, item->here);
        ESK_SERDE(serde, item->offset);
    }
    bool has_flag =
        esk_serde_is_decoding(serde) ? esk_reader_left(&serde->in) > 0 : batch->splits_keys;
    if (has_flag) {
        ESK_SERDE(serde, batch->splits_keys);
    }
}

static void serde_keyed_batch(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct forwarded_batch *batch = batch_of(rpc);
    if (esk_serde_is_decoding(serde)) {
        batch->keyed = esk_alloc_zeroed(1, sizeof(*batch->keyed));
    }
    struct esk_keyed_records *keyed = &batch->keyed->keyed;
    ESK_SERDE(serde, batch->keyed->submit.owner);
    ESK_SERDE(serde, batch->keyed->submit.is_conditional);
    eski_keyed_serde_request(serde, keyed);
    batch->trailer_bytes = esk_key_trailer_bytes(keyed->new_count);
    serde_conditional_batch(serde, rpc);
    esk_serde_require(serde, batch->block != nullptr && batch->sequences.count == 0 &&
                                 esk_load_u32(batch->block->data + ESK_BATCH_AT_RECORD_COUNT) ==
                                     keyed->count);
}

static void serde_keyed_offsets(struct esk_serde *serde, struct esk_rpc *rpc) {
    eski_keyed_serde_answer(serde, &batch_of(rpc)->keyed->keyed);
    serde_offsets(serde, rpc);
}

static void release_batch(struct esk_rpc *rpc) {
    free(batch_of(rpc)->keyed);
    esk_block_release(batch_of(rpc)->block);
}

/* --- On the partition's leader: validating and submitting a forwarded batch --- */

static void batch_written(struct esk_submit *submit, enum esk_err err) {
    esk_rpc_respond(&ESK_CONTAINER(submit, struct forwarded_batch, submit)->rpc, err);
}

static struct esk_block *block_to_submit(struct forwarded_batch *batch) {
    bool is_used = batch->was_submitted;
    batch->was_submitted = true;
    return is_used ? copy_with_room(batch, esk_slice(batch->block->data, batch->size))
                   : esk_block_retain(batch->block);
}

static void batch_abandoned(struct eski_sequenced_write *write) {
    struct forwarded_batch *batch = ESK_CONTAINER(write, struct forwarded_batch, write);
    esk_block_release(batch->submit.block);
    esk_rpc_respond(&batch->rpc, ESK_ERR_NOT_LEADER);
}

static void on_compared(struct eski_sequenced_write *write, enum esk_err err) {
    struct forwarded_batch *batch = ESK_CONTAINER(write, struct forwarded_batch, write);
    if (err != ESK_OK) {
        esk_sequences_unlock(write->sequences);
        esk_block_release(batch->submit.block);
        esk_rpc_respond(&batch->rpc, err == ESK_ERR_NOT_FOUND ? ESK_ERR_NOT_LEADER : err);
    } else if (write->different != nullptr && !batch->submit.is_conditional) {
        esk_partition_refuse(write->sequences->partition, &batch->submit,
                             eski_duplicates_explain(write, batch->partition, &batch->rpc.error));
        esk_sequences_unlock(write->sequences);
    } else {
        eski_sequenced_write_start(write);
    }
}

static void on_lock_acquired(struct esk_sequences *sequences, enum esk_err err) {
    struct forwarded_batch *batch = ESK_CONTAINER(sequences, struct forwarded_batch, sequences);
    if (err != ESK_OK) {
        esk_rpc_respond(&batch->rpc, ESK_ERR_NOT_LEADER);
        return;
    }
    err = esk_sequences_are_void(sequences)
              ? ESK_ERR_NOT_LEADER
              : eski_sequences_validate(sequences, batch->partition, &batch->rpc.error);
    if (err != ESK_OK) {
        esk_partition_refuse(sequences->partition, &batch->submit, err);
        esk_sequences_unlock(sequences);
        return;
    }
    batch->submit.block = block_to_submit(batch);
    batch->write = (struct eski_sequenced_write){.owner = batch->rpc.server,
                                                 .sequences = sequences,
                                                 .submit = &batch->submit,
                                                 .is_encoded = batch->is_encoded,
                                                 .abandoned = batch_abandoned};
    if (sequences->new_count < sequences->count) {
        eski_duplicates_compare(&batch->write, on_compared);
    } else {
        eski_sequenced_write_start(&batch->write);
    }
}

static void sample_keys(struct forwarded_batch *batch) {
    struct esk_broker_shard *shard = batch->rpc.server;
    const struct esk_producer *producer =
        esk_producer_by_id(&shard->catalogue.producers, batch->sequences.producer_id);
    esk_split_keys_sample(shard, batch->rpc.group_id, batch->partition,
                          esk_slice_text(producer != nullptr ? producer->name : ""),
                          esk_slice(batch->block->data, batch->size));
    batch->splits_keys = esk_raft_group_splits_keys(shard, batch->rpc.group_id);
}

static void serve_batch(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct forwarded_batch *batch = batch_of(rpc);
    struct esk_sequences *sequences = &batch->sequences;
    batch->submit = (struct esk_submit){.kind = ESK_ENTRY_BATCH,
                                        .is_conditional = rpc->kind == &esk_conditional_append_rpc,
                                        .expected_offset = batch->expected_offset,
                                        .strict = rpc->kind == &esk_strict_produce_rpc,
                                        .may_be_early = true,
                                        .keeps_empty_values = batch->keeps_empty_values,
                                        .lacks_delays = batch->part != nullptr &&
                                                        batch->part->submit.lacks_delays,
                                        .done = batch_written};
    if (batch->part == nullptr) { /* The requesting node has taken its own sample. */
        sample_keys(batch);
    }
    if (sequences->count == 0) {
        batch->submit.block = block_to_submit(batch);
        batch->submit.record_count = esk_load_u32(batch->block->data + ESK_BATCH_AT_RECORD_COUNT);
        esk_partition_submit(partition, &batch->submit);
        return;
    }
    if (esk_producer_by_id(&rpc->server->catalogue.producers, sequences->producer_id) == nullptr) {
        /* The producer is not known here yet, or is expiring. */
        esk_rpc_respond(rpc, ESK_ERR_NOT_LEADER);
        return;
    }
    *sequences = (struct esk_sequences){.producer_id = sequences->producer_id,
                                        .items = sequences->items,
                                        .count = sequences->count,
                                        .taken = on_lock_acquired};
    if (esk_sequences_lock(partition, sequences)) {
        on_lock_acquired(sequences, ESK_OK);
    }
}

static void keyed_batch_written(struct eski_keyed_write *write, enum esk_err err) {
    struct forwarded_batch *batch = ESK_CONTAINER(write->error, struct forwarded_batch, rpc.error);
    batch->submit.base_offset = write->submit.base_offset;
    esk_rpc_respond(&batch->rpc, err);
}

static void serve_keyed_batch(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct forwarded_batch *batch = batch_of(rpc);
    struct eski_keyed_write *write = batch->keyed;
    if (batch->part == nullptr) {
        sample_keys(batch);
    }
    write->shard = rpc->server;
    write->group_id = esk_partition_group_id(partition);
    write->partition = batch->partition;
    write->whole = block_to_submit(batch);
    write->submit.expected_offset = batch->expected_offset;
    write->submit.keeps_empty_values = batch->keeps_empty_values;
    write->error = &rpc->error;
    write->done = keyed_batch_written;
    eski_keyed_write_start(write);
}

const struct esk_rpc_kind esk_keyed_produce_rpc = {
    .number = ESK_RPC_KEYED_PRODUCE,
    .size = sizeof(struct forwarded_batch),
    .is_ordered = true,
    .request = serde_keyed_batch,
    .answer = serde_keyed_offsets,
    .serve = serve_keyed_batch,
    .clean = release_batch,
};

const struct esk_rpc_kind esk_produce_rpc = {
    .number = ESK_RPC_PRODUCE,
    .size = sizeof(struct forwarded_batch),
    .is_ordered = true,
    .ignores_catalogue = true,
    .request = serde_batch,
    .answer = serde_offsets,
    .serve = serve_batch,
    .clean = release_batch,
};

const struct esk_rpc_kind esk_conditional_append_rpc = {
    .number = ESK_RPC_CONDITIONAL_APPEND,
    .size = sizeof(struct forwarded_batch),
    .is_ordered = true,
    .ignores_catalogue = true,
    .request = serde_conditional_batch,
    .answer = serde_offsets,
    .serve = serve_batch,
    .clean = release_batch,
};

const struct esk_rpc_kind esk_strict_produce_rpc = {
    .number = ESK_RPC_STRICT_PRODUCE,
    .size = sizeof(struct forwarded_batch),
    .ignores_catalogue = true,
    .request = serde_batch,
    .answer = serde_offsets,
    .serve = serve_batch,
    .clean = release_batch,
};

/* --- In the requesting shard: sending the batches and receiving their results --- */

static void on_batch_response(struct esk_rpc *rpc, enum esk_err err) {
    struct forwarded_batch *batch = batch_of(rpc);
    struct eski_produce_part *part = batch->part;
    /* A retry that is merely too old was written, so it must not hide a record that was not. */
    if ((err == ESK_ERR_SEQUENCE_TOO_LOW &&
         (part->job->sequenced->err != err || esk_refusal_says_not_stored(rpc->error.text))) ||
        (err == ESK_ERR_SEQUENCE_GAP && part->job->sequenced->err == ESK_OK)) {
        part->job->sequenced->err = err;
        part->job->produce->error = rpc->error;
    }
    if (batch->keyed != nullptr && part->job->keyed_err != ESK_ERR_IDEMPOTENCY_KEY_REUSED &&
        (err == ESK_ERR_IDEMPOTENCY_KEY_REUSED || err == ESK_ERR_LIMIT)) {
        part->job->keyed_err = err == ESK_ERR_LIMIT ? ESK_ERR_UNAVAILABLE : err;
        part->job->produce->error = rpc->error;
    }
    part->job->produce->splits_keys |= batch->splits_keys;
    part->submit.base_offset = batch->submit.base_offset;
    release_batch(rpc);
    free(batch);
    eski_produce_part_written(&part->submit, err == ESK_ERR_UNAVAILABLE ? ESK_ERR_NOT_LEADER : err);
}

void eski_produce_forward(struct eski_produce_job *job) {
    job->waiting = job->part_count;
    for (uint32_t i = 0; i < job->part_count; i++) {
        struct eski_produce_part *part = &job->parts[i];
        struct forwarded_batch *batch = esk_alloc_zeroed(1, sizeof(*batch));
        batch->trailer_bytes = ESK_SEQUENCE_TRAILER_BYTES;
        if (job->has_idempotency_keys) {
            batch->rpc.kind = &esk_keyed_produce_rpc;
            batch->trailer_bytes = esk_key_trailer_bytes(part->keyed.new_count);
            batch->keyed = esk_alloc_zeroed(1, sizeof(*batch->keyed));
            batch->keyed->keyed = part->keyed;
            batch->keyed->submit.owner = job->produce->owner;
            batch->keyed->submit.lacks_delays = part->submit.lacks_delays;
            batch->keyed->submit.is_conditional = part->submit.is_conditional;
        } else if (part->submit.is_conditional) {
            batch->rpc.kind = &esk_conditional_append_rpc;
        } else {
            batch->rpc.kind = job->produce->is_strict ? &esk_strict_produce_rpc : &esk_produce_rpc;
        }
        batch->expected_offset = part->submit.expected_offset;
        batch->rpc.group_id = esk_partition_group(&job->groups, part->partition);
        batch->rpc.is_unordered = job->produce->is_unordered;
        batch->rpc.wait_ms = ESK_RPC_STORAGE_WAIT_MS;
        batch->rpc.done = on_batch_response;
        batch->keeps_empty_values = part->submit.keeps_empty_values;
        batch->part = part;
        batch->partition = part->partition;
        batch->block = part->submit.block;
        batch->size = batch->block->size;
        if (part->sequenced != nullptr) {
            batch->sequences = part->sequenced->sequences;
            batch->sequences.producer_id = job->sequenced->producer_id;
            batch->is_encoded = job->produce->is_encoded;
        }
        part->submit.block = nullptr;
        part->owner = job->home;
        esk_rpc_send(job->home, &batch->rpc);
    }
}
