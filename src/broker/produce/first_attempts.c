/* SPDX-License-Identifier: Apache-2.0 */
/* Tells on a partition's leader which of some records the partition has already. It writes nothing.
 * The callbacks stand for this:
 *
 *   pass a read barrier, because a deposed leader would not know its successor's records;
 *   if (the records have idempotency keys) {
 *       look the keys up;
 *   } else {
 *       take the producer lock, and find the sequences in the producer's window;
 *       wait until those records are applied, and compare their keys and values;
 *   }
 *
 * Sequences count for each partition, so a known sequence alone proves nothing. A record whose
 * original has been deleted therefore counts as new. */
#include "broker/produce/produce_private.h"

#include "partition/replicas.h"

#include <stdlib.h>

struct lookup {
    struct eski_first_attempts *call;
    struct esk_read_barrier read_barrier;
    struct esk_sequences sequences;
    struct esk_submit applied;
    struct eski_originals originals;
    struct esk_sequence items[];
};

static struct eski_first_attempts *call_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct eski_first_attempts, rpc);
}

struct esk_idempotency_hash eski_contents_hash(struct esk_slice key, struct esk_slice value) {
    const struct esk_hash128 hash =
        esk_hash128(value.data, value.size, esk_hash64(key.data, key.size));
    return (struct esk_idempotency_hash){.low = hash.low, .high = (uint32_t)hash.high};
}

/* --- RPC encoding --- */

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_first_attempts *call = call_of(rpc);
    ESK_SERDE(serde, call->owner);
    ESK_SERDE(serde, call->producer_id);
    ESK_SERDE_ARRAY(serde, call->records, call->count);
    for (uint32_t i = 0; i < call->count; i++) {
        ESK_SERDE(serde, call->records[i].sequence);
        ESK_SERDE(serde, call->records[i].hash.low);
        ESK_SERDE(serde, call->records[i].hash.high);
    }
    if (esk_serde_require(serde, call->count > 0 && call->count <= ESKI_MOVED_RECORDS_MAX) &&
        esk_serde_is_decoding(serde)) {
        call->is_found = esk_alloc_zeroed(call->count, sizeof *call->is_found);
    }
}

static void serde_response(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_first_attempts *call = call_of(rpc);
    for (uint32_t i = 0; call->is_found != nullptr && i < call->count; i++) {
        ESK_SERDE(serde, call->is_found[i]);
    }
}

static void clean(struct esk_rpc *rpc) {
    free(call_of(rpc)->is_found);
}

/* --- Serving --- */

static void finish(struct lookup *lookup, enum esk_err err) {
    struct esk_rpc *rpc = &lookup->call->rpc;
    free(lookup);
    esk_rpc_respond(rpc, err == ESK_OK ? ESK_OK : ESK_ERR_NOT_LEADER);
}

static void unlock_and_finish(struct lookup *lookup, enum esk_err err) {
    err = esk_sequences_are_void(&lookup->sequences) ? ESK_ERR_NOT_FOUND : err;
    esk_sequences_unlock(&lookup->sequences);
    finish(lookup, err);
}

static uint64_t offset_of(const struct eski_originals *originals, uint32_t index) {
    return ESK_CONTAINER(originals, struct lookup, originals)->items[index].offset;
}

static bool compare(struct eski_originals *originals, uint32_t index, struct esk_record original) {
    const struct lookup *lookup = ESK_CONTAINER(originals, struct lookup, originals);
    const uint32_t record = lookup->items[index].record;
    const struct esk_idempotency_hash hash = eski_contents_hash(original.key, original.value);
    lookup->call->is_found[record] =
        esk_idempotency_keys_equal(&hash, &lookup->call->records[record].hash);
    return true;
}

static void on_compared(struct eski_originals *originals, enum esk_err err) {
    unlock_and_finish(ESK_CONTAINER(originals, struct lookup, originals), err);
}

static int compare_offsets(const void *a, const void *b) {
    const struct esk_sequence *left = a, *right = b;
    return (left->offset > right->offset) - (left->offset < right->offset);
}

static void on_applied(struct esk_submit *applied, enum esk_err err) {
    struct lookup *lookup = ESK_CONTAINER(applied, struct lookup, applied);
    if (err != ESK_OK) {
        unlock_and_finish(lookup, err);
        return;
    }
    qsort(lookup->items, lookup->sequences.count, sizeof *lookup->items, compare_offsets);
    lookup->originals = (struct eski_originals){.owner = lookup->call->rpc.server,
                                                .sequences = &lookup->sequences,
                                                .count = lookup->sequences.count,
                                                .offset_of = offset_of,
                                                .visit = compare,
                                                .done = on_compared};
    eski_originals_read(&lookup->originals);
}

static void on_locked(struct esk_sequences *sequences, enum esk_err err) {
    struct lookup *lookup = ESK_CONTAINER(sequences, struct lookup, sequences);
    if (err != ESK_OK) {
        finish(lookup, err);
        return;
    }
    esk_sequences_keep_known(sequences);
    lookup->applied.done = on_applied;
    esk_sequences_await(sequences, &lookup->applied);
}

static void find_sequences(struct lookup *lookup, struct esk_partition *partition) {
    const struct eski_first_attempts *call = lookup->call;
    for (uint32_t i = 0; i < call->count; i++) {
        lookup->items[i] =
            (struct esk_sequence){.sequence = call->records[i].sequence, .record = i};
    }
    lookup->sequences = (struct esk_sequences){.producer_id = call->producer_id,
                                               .items = lookup->items,
                                               .count = call->count,
                                               .taken = on_locked};
    if (esk_sequences_lock(partition, &lookup->sequences)) {
        on_locked(&lookup->sequences, ESK_OK);
    }
}

static bool has_sequences(const struct eski_first_attempts *call) {
    return call->records[0].sequence != ESK_SEQUENCE_NONE;
}

static void on_confirmed(struct esk_read_barrier *read_barrier, enum esk_err err) {
    struct lookup *lookup = ESK_CONTAINER(read_barrier, struct lookup, read_barrier);
    struct eski_first_attempts *call = lookup->call;
    struct esk_partition *partition =
        err == ESK_OK ? esk_log_shard_find(call->rpc.server->owned->log, call->rpc.group_id)
                      : nullptr;
    if (partition == nullptr) {
        finish(lookup, ESK_ERR_NOT_LEADER);
    } else if (has_sequences(call)) {
        find_sequences(lookup, partition);
    } else {
        for (uint32_t i = 0; i < call->count; i++) {
            call->is_found[i] =
                esk_partition_has_key(partition, call->owner, &call->records[i].hash);
        }
        finish(lookup, ESK_OK);
    }
}

static void serve(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct eski_first_attempts *call = call_of(rpc);
    const size_t item_count = has_sequences(call) ? call->count : 0;
    struct lookup *lookup =
        esk_alloc_zeroed(1, sizeof *lookup + item_count * sizeof *lookup->items);
    lookup->call = call;
    lookup->read_barrier.done = on_confirmed;
    esk_partition_read_barrier(partition, &lookup->read_barrier);
}

const struct esk_rpc_kind esk_first_attempts_rpc = {
    .number = ESK_RPC_FIRST_ATTEMPTS,
    .size = sizeof(struct eski_first_attempts),
    .is_idempotent = true,
    .request = serde_request,
    .answer = serde_response,
    .serve = serve,
    .clean = clean,
};
