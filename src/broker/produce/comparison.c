/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the duplicates of a validated batch with their originals, on the partition's leader. The
 * callbacks stand for this:
 *
 *   wait until the originals are applied;
 *   on a helper thread, sort the records by the offsets of their originals;
 *   while (an original is left, and no record differs) {
 *       read the log from that original on;
 *       compare what was read, on a helper thread;
 *   }
 *
 * The sequence lock stays held, so the producer's later batches keep their order. An original that
 * retention or compaction has removed counts as equal. Timestamps are never compared, because the
 * broker gives each attempt its own. */
#include "broker/produce/produce_private.h"

#include "model/delayed_job.h"
#include "model/refused_record.h"

#include <inttypes.h>
#include <stdlib.h>

#define READ_BYTES_MAX (1u << 20)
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
    uint32_t stored_count, next;
    struct esk_read read;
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

/* A batch that cannot be decompressed has no records to compare. */
static struct esk_record_iterator records_of(const uint8_t *batch, uint32_t size,
                                             struct esk_buffer *scratch) {
    struct esk_batch_header header;
    struct esk_slice records;
    struct esk_error ignored;
    return esk_batch_parse(esk_slice(batch, size), &header, nullptr) == ESK_OK &&
                   esk_batch_records(esk_slice(batch, size), &header, ESK_INFLATED_BYTES_MAX,
                                     scratch, &records, &ignored) == ESK_OK
               ? esk_record_iterator(records, header.record_count)
               : esk_record_iterator(esk_slice(batch, 0), 0);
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
    struct esk_record_iterator sent = records_of(block->data, block->size, &comparison->inflated);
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

/* Returns the offset of the next original that is still to be compared, or UINT64_MAX. */
static uint64_t wanted_offset(const struct comparison *comparison) {
    return comparison->next < comparison->stored_count
               ? comparison->sorted[comparison->next].item->offset
               : UINT64_MAX;
}

static void compare_batch(struct comparison *comparison, const uint8_t *batch,
                          const struct esk_batch_header *header, struct esk_buffer *scratch) {
    struct esk_record_iterator stored = records_of(batch, header->size_bytes, scratch);
    for (struct esk_record original; esk_record_next(&stored, &original);) {
        const uint64_t offset = (uint64_t)(header->base_offset + original.offset_delta);
        for (; wanted_offset(comparison) <= offset; comparison->next++) {
            if (wanted_offset(comparison) == offset) {
                compare(comparison, comparison->next, original);
            }
        }
    }
}

static void compare_on_helper(struct esk_mail *mail) {
    struct comparison *comparison = ESK_CONTAINER(mail, struct comparison, mail);
    const struct esk_read *read = &comparison->read;
    struct esk_buffer scratch = {0};
    struct esk_batch_header header;
    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct esk_read_part *part = &read->parts[i];
        for (uint32_t at = 0; at < part->size; at += header.size_bytes) {
            const uint8_t *batch = part->block->data + part->position + at;
            ESK_ASSERT(esk_batch_parse_stored(batch, part->size - at, &header) == nullptr);
            if (wanted_offset(comparison) < esk_batch_end_offset(&header)) {
                compare_batch(comparison, batch, &header, &scratch);
            }
        }
    }
    while (wanted_offset(comparison) < read->next_offset) {
        comparison->next++;
    }
    esk_buffer_fini(&scratch);
    eski_post(comparison->write->owner, mail, read_originals);
}

/* --- Reading the originals, in the leader's loop --- */

static void finish(struct comparison *comparison, enum esk_err err) {
    struct eski_sequenced_write *write = comparison->write;
    void (*done)(struct eski_sequenced_write *, enum esk_err) = comparison->done;
    esk_read_release(&comparison->read);
    esk_buffer_fini(&comparison->inflated);
    free(comparison->sorted);
    free(comparison);
    done(write, esk_sequences_are_void(write->sequences) ? ESK_ERR_NOT_FOUND : err);
}

static void run_on_helper(struct comparison *comparison, void (*run)(struct esk_mail *mail)) {
    comparison->mail.run = run;
    esk_compute_pool_post(comparison->write->owner->broker->compute, ESK_WORK_RECORDS,
                          ESK_NO_CLIENT, &comparison->mail);
}

static void on_read(struct esk_read *read, enum esk_err err) {
    struct comparison *comparison = ESK_CONTAINER(read, struct comparison, read);
    if (err != ESK_OK) {
        finish(comparison, ESK_ERR_OUTCOME_UNKNOWN);
    } else if (read->next_offset > wanted_offset(comparison)) {
        run_on_helper(comparison, compare_on_helper);
    } else { /* The log has no batch from there on. */
        finish(comparison, ESK_OK);
    }
}

static void read_originals(struct esk_mail *mail) {
    struct comparison *comparison = ESK_CONTAINER(mail, struct comparison, mail);
    const struct eski_sequenced_write *write = comparison->write;
    if (write->different != nullptr || comparison->next == comparison->stored_count ||
        esk_sequences_are_void(write->sequences)) {
        finish(comparison, ESK_OK);
        return;
    }
    const uint64_t offset = wanted_offset(comparison);
    const uint64_t last = comparison->sorted[comparison->stored_count - 1].item->offset;
    esk_read_release(&comparison->read);
    comparison->read =
        (struct esk_read){.offset = offset,
                          .bytes_max = READ_BYTES_MAX,
                          .records_max = (uint32_t)ESK_MIN(last - offset + 1, (uint64_t)INT32_MAX),
                          .as_stored = true,
                          .is_repeated = true,
                          .done = on_read};
    esk_partition_read(write->sequences->partition, &comparison->read);
}

static void on_applied(struct esk_submit *originals, enum esk_err err) {
    struct comparison *comparison = ESK_CONTAINER(originals, struct comparison, originals);
    if (err == ESK_OK) {
        run_on_helper(comparison, sort_on_helper);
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
