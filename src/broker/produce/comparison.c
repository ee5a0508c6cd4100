/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the duplicates of a validated batch with their originals, on the partition's leader. The
 * callbacks stand for this:
 *
 *   wait until the originals are applied;
 *   on a helper thread, sort the records by the offsets of their originals;
 *   read the originals and compare them, until a record differs;   // originals.c
 *
 * The sequence lock stays held, so the producer's later batches keep their order. An original that
 * retention or compaction has removed counts as equal. Timestamps are never compared, because the
 * broker gives each attempt its own. */
#include "broker/produce/produce_private.h"

#include "model/delayed_job.h"
#include "model/refused_record.h"

#include <inttypes.h>
#include <stdlib.h>

#define SCHEMA_PREFIX_BYTES 5 /* A zero and the schema's id. */

struct sent_record {
    const struct esk_sequence *item;
    const uint8_t *bytes;
};

struct comparison {
    struct eski_sequenced_write *write;
    void (*done)(struct eski_sequenced_write *write, enum esk_err err);
    struct esk_submit originals; /* Waits until the original records are applied. */
    struct esk_buffer inflated;
    struct esk_slice records;
    /* First come the records whose originals are in the log, and then those of this batch. */
    struct sent_record *sorted;
    uint32_t stored_count;
    struct eski_originals reader;
    struct esk_mail mail;
};

/* --- Comparing records, on a helper thread --- */

static bool is_identical(struct esk_slice one, struct esk_slice other) {
    return (one.data == nullptr) == (other.data == nullptr) && esk_slice_equal(one, other);
}

/* The time of a delayed job is ignored, because delay_ms gives each attempt its own. */
static bool have_same_headers(struct esk_record one, struct esk_record other) {
    struct esk_record_header left, right;
    bool are_same = one.header_count == other.header_count;
    while (are_same && esk_record_header_next(&one, &left) &&
           esk_record_header_next(&other, &right)) {
        are_same = esk_slice_equal(left.name, right.name) &&
                   (is_identical(left.value, right.value) || esk_is_deliver_at_header(left.name));
    }
    return are_same;
}

/* A subject may have got a new version since the first attempt, and the encodings of two schemas
 * cannot be compared. In a produce, null equals empty, as which a compacted topic stores it. */
static bool is_same(const struct eski_sequenced_write *write, struct esk_slice sent,
                    struct esk_slice original) {
    if (write->is_encoded && sent.size >= SCHEMA_PREFIX_BYTES &&
        original.size >= SCHEMA_PREFIX_BYTES && sent.data[0] == 0 && original.data[0] == 0 &&
        memcmp(sent.data, original.data, SCHEMA_PREFIX_BYTES) != 0) {
        return true;
    }
    return write->submit->is_conditional ? is_identical(sent, original)
                                         : esk_slice_equal(sent, original);
}

static struct esk_record parse_sent(const struct comparison *comparison, uint32_t index) {
    const uint8_t *at = comparison->sorted[index].bytes;
    const uint8_t *end = comparison->records.data + comparison->records.size;
    struct esk_record_iterator iterator = esk_record_iterator(esk_slice(at, (size_t)(end - at)), 2);
    struct esk_record record;
    ESK_ASSERT(esk_record_next(&iterator, &record));
    return record;
}

/* A produce ignores the headers, because a retry may have a new traceparent. A conditional append
 * does not, because it would take another writer's record for its own. */
static void compare(struct comparison *comparison, uint32_t index, struct esk_record original) {
    struct eski_sequenced_write *write = comparison->write;
    const struct esk_record sent = parse_sent(comparison, index);
    const struct esk_sequence *item = comparison->sorted[index].item;
    if ((write->different == nullptr || item < write->different) &&
        !(is_same(write, sent.key, original.key) && is_same(write, sent.value, original.value) &&
          (!write->submit->is_conditional || have_same_headers(sent, original)))) {
        write->different = item;
    }
}

static int compare_places(const void *a, const void *b) {
    const struct esk_sequence *left = ((const struct sent_record *)a)->item;
    const struct esk_sequence *right = ((const struct sent_record *)b)->item;
    if (left->here != right->here) {
        return left->here ? 1 : -1;
    }
    if (left->offset != right->offset) {
        return left->offset < right->offset ? -1 : 1;
    }
    return (left > right) - (left < right);
}

static void read_originals(struct esk_mail *mail);

/* Also compares the records that repeat a sequence of their own batch. */
static void sort_on_helper(struct esk_mail *mail) {
    struct comparison *comparison = ESK_CONTAINER(mail, struct comparison, mail);
    const struct esk_sequences *sequences = comparison->write->sequences;
    const struct esk_block *block = comparison->write->submit->block;
    struct esk_record_iterator sent =
        eski_batch_records(block->data, block->size, &comparison->inflated);
    struct sent_record *sorted = comparison->sorted = esk_alloc(sequences->count * sizeof *sorted);
    struct esk_record record;
    comparison->records = esk_slice(sent.at, (size_t)(sent.end - sent.at));
    for (uint32_t i = 0; i < sequences->count; i++) {
        sorted[i] = (struct sent_record){&sequences->items[i], sent.at};
        comparison->stored_count += !sequences->items[i].here;
        ESK_ASSERT(esk_record_next(&sent, &record));
    }
    qsort(sorted, sequences->count, sizeof *sorted, compare_places);
    for (uint32_t i = comparison->stored_count + 1; i < sequences->count; i++) {
        if (sorted[i].item->duplicate) {
            compare(comparison, i, parse_sent(comparison, i - 1));
        }
    }
    eski_post(comparison->write->owner, mail, read_originals);
}

static uint64_t offset_of(const struct eski_originals *reader, uint32_t index) {
    return ESK_CONTAINER(reader, struct comparison, reader)->sorted[index].item->offset;
}

static bool compare_original(struct eski_originals *reader, uint32_t index,
                             struct esk_record original) {
    struct comparison *comparison = ESK_CONTAINER(reader, struct comparison, reader);
    compare(comparison, index, original);
    return comparison->write->different == nullptr;
}

/* --- Reading the originals, in the leader's loop --- */

static void finish(struct comparison *comparison, enum esk_err err) {
    struct eski_sequenced_write *write = comparison->write;
    void (*done)(struct eski_sequenced_write *, enum esk_err) = comparison->done;
    esk_buffer_fini(&comparison->inflated);
    free(comparison->sorted);
    free(comparison);
    done(write, esk_sequences_are_void(write->sequences) ? ESK_ERR_NOT_FOUND : err);
}

static void on_read(struct eski_originals *reader, enum esk_err err) {
    finish(ESK_CONTAINER(reader, struct comparison, reader), err);
}

static void read_originals(struct esk_mail *mail) {
    struct comparison *comparison = ESK_CONTAINER(mail, struct comparison, mail);
    const struct eski_sequenced_write *write = comparison->write;
    comparison->reader =
        (struct eski_originals){.owner = write->owner,
                                .sequences = write->sequences,
                                .count = write->different == nullptr ? comparison->stored_count : 0,
                                .offset_of = offset_of,
                                .visit = compare_original,
                                .done = on_read};
    eski_originals_read(&comparison->reader);
}

static void on_applied(struct esk_submit *originals, enum esk_err err) {
    struct comparison *comparison = ESK_CONTAINER(originals, struct comparison, originals);
    if (err == ESK_OK) {
        comparison->mail.run = sort_on_helper;
        esk_compute_pool_post(comparison->write->owner->broker->compute, ESK_WORK_RECORDS,
                              ESK_NO_CLIENT, &comparison->mail);
    } else {
        finish(comparison, err);
    }
}

void eski_duplicates_compare(struct eski_sequenced_write *write,
                             void (*done)(struct eski_sequenced_write *write, enum esk_err err)) {
    struct comparison *comparison = esk_alloc(sizeof *comparison);
    *comparison = (struct comparison){.write = write, .done = done, .originals.done = on_applied};
    esk_sequences_await(write->sequences, &comparison->originals);
}

enum esk_err eski_duplicates_explain(const struct eski_sequenced_write *write, uint32_t partition,
                                     struct esk_error *error) {
    const struct esk_sequences *sequences = write->sequences;
    return esk_fail(error, ESK_ERR_SEQUENCE_TOO_LOW,
                    "sequence too low: records[%" PRIu32 "].sequence is %" PRId64
                    ", partition %" PRIu32 " expects %" PRIu64 ": this record " ESK_NOT_STORED_TEXT
                    ", because its sequence was used for another key or value; continue at the "
                    "expected sequence, or use a new producer_id",
                    write->different->record, write->different->sequence, partition,
                    sequences->new_count > 0 ? sequences->first : sequences->expected);
}
