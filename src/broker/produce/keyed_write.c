/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a batch with idempotency keys on the partition's leader. The callbacks stand for this:
 *
 *   do {
 *       leave the duplicates out of the batch, on a helper thread if it is large;
 *       submit the rest, if any;
 *   } while (the partition has found further duplicates, and none differs from its original);
 *
 * Each round marks at least one more record. A new request takes one round, and so does the retry
 * of one that was written. */
#include "broker/produce/produce_private.h"

#include <inttypes.h>

static void finish(struct eski_keyed_write *write, enum esk_err err) {
    esk_block_release(write->whole);
    write->whole = nullptr;
    write->done(write, err);
}

/* Gives every record its offset, after the last round. */
static void succeed(struct eski_keyed_write *write) {
    struct esk_keyed_record *items = write->keyed.items;
    uint64_t next = write->submit.base_offset;
    for (uint32_t i = 0; i < write->keyed.count; i++) {
        if (esk_keyed_record_is_in_batch(&items[i])) {
            items[i].offset = next++;
        } else if (items[i].state == ESK_KEYED_REPEATED) {
            items[i].offset = items[items[i].original].offset;
        }
    }
    finish(write, ESK_OK);
}

static void count_records(struct eski_keyed_write *write) {
    write->submit.record_count = write->keyed.new_count = 0;
    for (uint32_t i = 0; i < write->keyed.count; i++) {
        write->submit.record_count += esk_keyed_record_is_in_batch(&write->keyed.items[i]);
        write->keyed.new_count += write->keyed.items[i].state == ESK_KEYED_NEW;
    }
}

static void begin_round(struct eski_keyed_write *write);

static void on_duplicates(struct eski_keyed_write *write) {
    const struct esk_keyed_record *conflict = write->keyed.conflict;
    count_records(write);
    if (conflict != nullptr) {
        finish(write, esk_fail(write->error, ESK_ERR_IDEMPOTENCY_KEY_REUSED,
                               "records[%" PRIu32 "].idempotency_key was used for offset %" PRIu64
                               " of partition %" PRIu32
                               ", which has another key or value; give each record its own",
                               conflict->record, conflict->offset, write->partition));
    } else if (write->submit.record_count == 0) {
        succeed(write);
    } else if (write->submit.is_conditional) {
        finish(write, esk_fail(write->error, ESK_ERR_IDEMPOTENCY_KEY_REUSED,
                               "the append mixes new records with idempotency keys that partition "
                               "%" PRIu32 " already has; send only the new records",
                               write->partition));
    } else {
        begin_round(write);
    }
}

static void on_submitted(struct esk_submit *submit, enum esk_err err) {
    struct eski_keyed_write *write = ESK_CONTAINER(submit, struct eski_keyed_write, submit);
    if (err == ESK_ERR_LIMIT) {
        finish(write,
               esk_fail(write->error, err,
                        "too many idempotency keys: the leader of partition %" PRIu32
                        " has no memory for more of this user's keys; retry when older ones have "
                        "expired, lower the topic's idempotency_window_ms, or raise --memory",
                        write->partition));
    } else if (err != ESK_OK) {
        finish(write, err);
    } else if (write->keyed.has_duplicates) {
        on_duplicates(write);
    } else {
        succeed(write);
    }
}

static void submit_batch(struct esk_mail *mail) {
    struct eski_keyed_write *write = ESK_CONTAINER(mail, struct eski_keyed_write, mail);
    struct esk_submit *submit = &write->submit;
    struct esk_partition *partition = esk_log_shard_find(write->shard->owned->log, write->group_id);
    if (partition == nullptr) {
        esk_block_release(submit->block);
        finish(write, ESK_ERR_NOT_LEADER);
        return;
    }
    write->keyed.has_duplicates = false;
    submit->kind = write->keyed.new_count > 0 ? ESK_ENTRY_KEYED_BATCH : ESK_ENTRY_BATCH;
    submit->keyed = write->keyed.new_count > 0 ? &write->keyed : nullptr;
    submit->strict = true;
    submit->done = on_submitted;
    esk_partition_submit(partition, submit);
}

static bool is_in_batch(const void *items, uint32_t index) {
    return esk_keyed_record_is_in_batch((const struct esk_keyed_record *)items + index);
}

static void filter(struct eski_keyed_write *write) {
    write->submit.block = eski_batch_filter(write->whole, is_in_batch, write->keyed.items,
                                            esk_key_trailer_bytes(write->keyed.new_count));
}

static void filter_on_helper(struct esk_mail *mail) {
    struct eski_keyed_write *write = ESK_CONTAINER(mail, struct eski_keyed_write, mail);
    filter(write);
    eski_post(write->shard, mail, submit_batch);
}

static void begin_round(struct eski_keyed_write *write) {
    if (write->submit.record_count == write->keyed.count) {
        write->submit.block = esk_block_retain(write->whole);
    } else if (!eski_batch_filter_needs_helper(write->whole)) {
        filter(write);
    } else {
        write->mail.run = filter_on_helper;
        esk_compute_pool_post(write->shard->broker->compute, ESK_WORK_RECORDS, ESK_NO_CLIENT,
                              &write->mail);
        return;
    }
    submit_batch(&write->mail);
}

void eski_keyed_write_start(struct eski_keyed_write *write) {
    /* An earlier attempt may have found originals that were then never committed. */
    for (uint32_t i = 0; i < write->keyed.count; i++) {
        struct esk_keyed_record *item = &write->keyed.items[i];
        item->state = item->state == ESK_KEYED_DUPLICATE ? ESK_KEYED_NEW : item->state;
    }
    count_records(write);
    begin_round(write);
}

/* --- The keys in the RPC of a forwarded batch --- */

void eski_keyed_serde_request(struct esk_serde *serde, struct esk_keyed_records *keyed) {
    uint32_t key_count = 0;
    ESK_SERDE_ARRAY(serde, keyed->items, keyed->count);
    for (uint32_t i = 0; i < keyed->count; i++) {
        struct esk_keyed_record *item = &keyed->items[i];
        ESK_SERDE(serde, item->state);
        if (item->state == ESK_KEYED_REPEATED) {
            ESK_SERDE(serde, item->original);
            esk_serde_require(serde, item->original < i);
        } else if (item->state != ESK_KEYED_WITHOUT_KEY) {
            ESK_SERDE(serde, item->record);
            ESK_SERDE(serde, item->hash.low);
            ESK_SERDE(serde, item->hash.high);
            ESK_SERDE(serde, item->hash.contents);
            key_count++;
        }
        esk_serde_require(serde,
                          item->state <= ESK_KEYED_DUPLICATE && key_count <= ESK_BATCH_KEYS_MAX);
    }
    keyed->new_count = ESK_MIN(key_count, (uint32_t)ESK_BATCH_KEYS_MAX);
}

void eski_keyed_serde_answer(struct esk_serde *serde, struct esk_keyed_records *keyed) {
    for (uint32_t i = 0; i < keyed->count; i++) {
        struct esk_keyed_record *item = &keyed->items[i];
        bool is_duplicate = item->state == ESK_KEYED_DUPLICATE;
        ESK_SERDE(serde, is_duplicate);
        ESK_SERDE(serde, item->offset);
        if (item->state == ESK_KEYED_NEW || item->state == ESK_KEYED_DUPLICATE) {
            item->state = is_duplicate ? ESK_KEYED_DUPLICATE : ESK_KEYED_NEW;
        }
    }
}
