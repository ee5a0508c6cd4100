/* SPDX-License-Identifier: Apache-2.0 */
/* The part of a produce with idempotency keys that precedes and follows its writes: listing the
 * keys of each partition's batch, finding those that the request itself repeats, and reading the
 * results. keyed_write.c has the leader's part. */
#include "broker/produce/produce_private.h"

#include "broker/core/size_limits.h"

#include <inttypes.h>
#include <stdlib.h>

static void list_records(struct eski_produce_job *job) {
    job->keyed_items = esk_alloc(job->record_count * sizeof(*job->keyed_items));
    struct esk_keyed_record *items = job->keyed_items;
    for (uint32_t i = 0; i < job->part_count; i++) {
        job->parts[i].keyed.items = items;
        items += job->parts[i].builder.record_count;
    }
    for (uint32_t i = 0; i < job->record_count; i++) {
        const struct esk_idempotency_hash *hash = job->produce->records[i].idempotency;
        struct esk_keyed_records *keyed = &job->parts[eski_produce_part_index(job, i)].keyed;
        struct esk_keyed_record *item = &keyed->items[keyed->count++];
        *item = (struct esk_keyed_record){.record = i};
        if (hash != nullptr) {
            item->hash = *hash;
            item->state = ESK_KEYED_NEW;
            keyed->new_count++;
        }
    }
}

/* Marks the records whose keys occur earlier in the batch. Returns the first of them with another
 * key or value, or nullptr. */
static const struct esk_keyed_record *mark_repeats(struct esk_keyed_records *keyed,
                                                   struct esk_platform *platform) {
    const uint64_t salt = esk_idempotency_salt(esk_monotonic_ns(platform));
    unsigned bits = 2;
    while (keyed->new_count >> (bits - 1) > 0) {
        bits++;
    }
    /* A slot has an item's index plus one, or 0. */
    uint32_t *slots = esk_alloc_zeroed((size_t)1 << bits, sizeof(*slots));
    const struct esk_keyed_record *conflict = nullptr;
    for (uint32_t i = 0; i < keyed->count && conflict == nullptr; i++) {
        struct esk_keyed_record *item = &keyed->items[i];
        if (item->state != ESK_KEYED_NEW) {
            continue;
        }
        uint32_t at = esk_idempotency_bucket(&item->hash, salt, bits);
        while (slots[at] != 0 &&
               !esk_idempotency_keys_equal(&keyed->items[slots[at] - 1].hash, &item->hash)) {
            at = (at + 1) & ((1u << bits) - 1);
        }
        if (slots[at] == 0) {
            slots[at] = i + 1;
        } else {
            item->state = ESK_KEYED_REPEATED;
            item->original = slots[at] - 1;
            conflict =
                keyed->items[item->original].hash.contents != item->hash.contents ? item : nullptr;
        }
    }
    free(slots);
    return conflict;
}

static enum esk_err check_part(struct eski_produce_job *job, struct eski_produce_part *part) {
    struct esk_keyed_records *keyed = &part->keyed;
    struct esk_error *error = &job->produce->error;
    if (keyed->new_count > ESK_BATCH_KEYS_MAX) {
        return esk_fail(error, ESK_ERR_TOO_LARGE,
                        "the request has %" PRIu32 " idempotency keys for partition %" PRIu32
                        ", but the limit is %d; send smaller batches",
                        keyed->new_count, part->partition, ESK_BATCH_KEYS_MAX);
    }
    const struct esk_keyed_record *conflict =
        keyed->new_count > 1 ? mark_repeats(keyed, job->home->broker->options.platform) : nullptr;
    if (conflict != nullptr) {
        return esk_fail(error, ESK_ERR_IDEMPOTENCY_KEY_REUSED,
                        "records[%" PRIu32 "].idempotency_key is also that of records[%" PRIu32
                        "], which has another key or value; give each record its own",
                        conflict->record, keyed->items[conflict->original].record);
    }
    return esk_batch_size_check(
        job->home, (uint64_t)part->builder.block->size + esk_key_trailer_bytes(keyed->new_count),
        error);
}

enum esk_err eski_keyed_init(struct eski_produce_job *job) {
    struct esk_produce *produce = job->produce;
    ESK_ASSERT(job->is_array);
    if (produce->producer_id.data != nullptr) {
        return esk_fail(&produce->error, ESK_ERR_INVALID,
                        "idempotency_key cannot be used with a producer_id; leave one of them out");
    }
    list_records(job);
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < job->part_count && err == ESK_OK; i++) {
        err = check_part(job, &job->parts[i]);
    }
    return err;
}

void eski_keyed_next_run(struct eski_produce_part *part, struct esk_produce_run *run) {
    const struct esk_keyed_record *item = &part->keyed.items[part->next++];
    *run = (struct esk_produce_run){.partition = part->partition,
                                    .count = 1,
                                    .offset = item->offset,
                                    .duplicate = !esk_keyed_record_is_in_batch(item),
                                    .err = part->err};
}
