/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the duplicates of a finished produce with their originals, which it reads from the log.
 * An original that has been deleted counts as equal. Headers are not compared, because a retry may
 * have a new traceparent. */
#include "server/http/calls/records/duplicates_private.h"

#include "base/min_max.h"
#include "broker/consume/walk.h"

#include <inttypes.h>
#include <stdlib.h>

#define READ_BYTES_MAX (256u * 1024)
#define READ_RECORDS_MAX 1000
#define SCHEMA_PREFIX_BYTES 5 /* A zero and the schema's id. */

struct comparison {
    struct esk_request *request;
    struct esk_produce *produce;
    void (*done)(struct esk_produce *produce, enum esk_err err);
    /* The records by partition and offset. An original comes before its duplicates. */
    const struct esk_produce_record **sorted;
    uint32_t next; /* The first record of `sorted` that is still to be compared. */
    uint32_t duplicate_count;
    const struct esk_produce_record *different; /* The first duplicate that differs, or nullptr. */
    struct esk_consume consume;
};

static int compare_places(const void *a, const void *b) {
    const struct esk_produce_record *left = *(const struct esk_produce_record *const *)a;
    const struct esk_produce_record *right = *(const struct esk_produce_record *const *)b;
    if (left->written_partition != right->written_partition) {
        return left->written_partition < right->written_partition ? -1 : 1;
    }
    if (left->written_offset != right->written_offset) {
        return left->written_offset < right->written_offset ? -1 : 1;
    }
    return (left > right) - (left < right);
}

/* The subject may have got a new version since the first attempt. The encodings of two schemas
 * cannot be compared, so they count as equal. */
static bool is_same(const struct comparison *comparison, struct esk_slice sent,
                    struct esk_slice original) {
    return esk_slice_equal(sent, original) ||
           (comparison->produce->is_encoded && sent.size >= SCHEMA_PREFIX_BYTES &&
            original.size >= SCHEMA_PREFIX_BYTES && sent.data[0] == 0 && original.data[0] == 0 &&
            memcmp(sent.data, original.data, SCHEMA_PREFIX_BYTES) != 0);
}

/* Null equals empty, because a compacted topic stores an empty value as null. */
static void compare_next(struct comparison *comparison, struct esk_slice key,
                         struct esk_slice value) {
    const struct esk_produce_record *record = comparison->sorted[comparison->next++];
    if (comparison->different == nullptr &&
        !(is_same(comparison, record->key, key) && is_same(comparison, record->value, value))) {
        comparison->different = record;
    }
}

/* Passes the records whose original is in the request, and returns the next record or nullptr. */
static const struct esk_produce_record *next_to_read(struct comparison *comparison) {
    while (comparison->different == nullptr &&
           comparison->next < comparison->produce->record_count) {
        const struct esk_produce_record *record = comparison->sorted[comparison->next];
        const struct esk_produce_record *before =
            comparison->next > 0 ? comparison->sorted[comparison->next - 1] : nullptr;
        if (!record->duplicate) {
            comparison->next++;
        } else if (before != nullptr && before->written_partition == record->written_partition &&
                   before->written_offset == record->written_offset) {
            compare_next(comparison, before->key, before->value);
        } else {
            return record;
        }
    }
    return nullptr;
}

/* Passes the duplicates of the read partition whose originals lie below `end`, and were deleted. */
static const struct esk_produce_record *skip_deleted(struct comparison *comparison, uint64_t end) {
    const struct esk_produce_record *record;
    while ((record = next_to_read(comparison)) != nullptr &&
           record->written_partition == comparison->consume.partition) {
        if (record->written_offset >= end) {
            return record;
        }
        comparison->next++;
    }
    return nullptr;
}

static void finish(struct comparison *comparison, enum esk_err err) {
    struct esk_produce *produce = comparison->produce;
    void (*done)(struct esk_produce *produce, enum esk_err err) = comparison->done;
    produce->is_written_in_part =
        err != ESK_OK && comparison->duplicate_count < produce->record_count;
    free(comparison->sorted);
    free(comparison);
    done(produce, err);
}

static enum esk_err refuse_if_different(const struct comparison *comparison) {
    const struct esk_produce_record *record = comparison->different;
    if (record == nullptr) {
        return ESK_OK;
    }
    return esk_fail(&comparison->produce->error, ESK_ERR_SEQUENCE_TOO_LOW,
                    "sequence too low: records[%td].sequence is %" PRId64
                    ": this record was not stored, because its sequence was used for another key "
                    "or value; use a new producer_id",
                    record - comparison->produce->records, record->sequence);
}

static void on_read(struct esk_consume *consume, enum esk_err err);

static void read_originals(struct comparison *comparison) {
    const struct esk_produce_record *record = next_to_read(comparison);
    if (record == nullptr) {
        finish(comparison, refuse_if_different(comparison));
        return;
    }
    uint32_t left = comparison->produce->record_count - comparison->next;
    comparison->consume =
        (struct esk_consume){.topic = comparison->produce->topic,
                             .partition = record->written_partition,
                             .offset = record->written_offset,
                             .records_max = ESK_MIN(left, (uint32_t)READ_RECORDS_MAX),
                             .bytes_max = READ_BYTES_MAX,
                             .shows_uncommitted = true,
                             .is_response = true,
                             .done = on_read};
    esk_broker_consume(comparison->request->broker, &comparison->consume);
}

static enum esk_err compare_read(struct comparison *comparison) {
    struct esk_consume *consume = &comparison->consume;
    const uint32_t first = comparison->next;
    const struct esk_produce_record *record;
    struct esk_consume_walk walk;
    enum esk_err err;
    bool found;
    esk_consume_walk_begin(&walk, consume);
    while ((err = esk_consume_walk_next(&walk, &found, &consume->error)) == ESK_OK && found &&
           (record = skip_deleted(comparison, walk.record_offset)) != nullptr) {
        if (record->written_offset == walk.record_offset) {
            compare_next(comparison, walk.record.key, walk.record.value);
        }
    }
    (void)skip_deleted(comparison, walk.next_offset);
    esk_consume_walk_end(&walk);
    return err == ESK_OK && comparison->next == first
               ? esk_fail(&consume->error, ESK_ERR_UNAVAILABLE, "the replica is behind; try again")
               : err;
}

/* A produce that has succeeded is not failed by a read. */
static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct comparison *comparison = ESK_CONTAINER(consume, struct comparison, consume);
    err = err ? err : compare_read(comparison);
    esk_consume_fini(consume);
    if (err == ESK_OK) {
        read_originals(comparison);
    } else {
        esk_request_warn(comparison->request,
                         "the duplicates could not be compared with their originals");
        finish(comparison, ESK_OK);
    }
}

void eski_duplicates_verify(struct esk_request *request, struct esk_produce *produce,
                            void (*done)(struct esk_produce *produce, enum esk_err err)) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < produce->record_count; i++) {
        count += produce->records[i].duplicate;
    }
    if (count == 0) {
        done(produce, ESK_OK);
        return;
    }
    struct comparison *comparison = esk_alloc(sizeof *comparison);
    *comparison = (struct comparison){request, produce, done, .duplicate_count = count};
    comparison->sorted = esk_alloc(produce->record_count * sizeof(void *));
    for (uint32_t i = 0; i < produce->record_count; i++) {
        comparison->sorted[i] = &produce->records[i];
    }
    qsort(comparison->sorted, produce->record_count, sizeof(void *), compare_places);
    read_originals(comparison);
}
