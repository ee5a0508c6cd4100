/* SPDX-License-Identifier: Apache-2.0 */
/* Decides about a conditional append that has sequence numbers which were used before. Such an
 * append never writes anything. It is a retry if its sequences were written at the expected offset
 * and the log has the same records there. Records that retention or compaction has removed since
 * cannot be compared, and count as the same. Any other append fails with ESK_ERR_OFFSET_MISMATCH.
 *
 * Everything runs in the loop of the partition's leader, except that a helper thread compares the
 * records, which may be compressed. */
#include "broker/produce/produce_private.h"

#include "model/delayed_job.h"

#include <stdlib.h>

struct retry {
    struct eski_sequenced_write *write;
    uint64_t group_id;
    struct esk_submit originals; /* Waits until the original records are applied. */
    uint64_t offset;             /* The first offset that has not been compared. */
    struct esk_read read;
    struct esk_mail mail;
    enum esk_err err;
    bool differs;
};

/* Submits a condition that no log meets, so the refusal reports the log's end like any other. */
static void refuse(struct esk_partition *partition, struct esk_submit *submit) {
    submit->expected_offset = UINT64_MAX;
    esk_partition_submit(partition, submit);
}

static bool is_same(struct esk_slice one, struct esk_slice other) {
    return (one.data == NULL) == (other.data == NULL) && esk_slice_equal(one, other);
}

/* The time of a delayed job is ignored, because delay_ms gives each attempt its own. */
static bool have_same_headers(struct esk_record one, struct esk_record other) {
    struct esk_record_header left, right;
    bool are_same = one.header_count == other.header_count;
    while (are_same && esk_record_header_next(&one, &left) &&
           esk_record_header_next(&other, &right)) {
        are_same = esk_slice_equal(left.name, right.name) &&
                   (is_same(left.value, right.value) || esk_is_deliver_at_header(left.name));
    }
    return are_same;
}

/* A batch that cannot be decompressed has no records to compare. */
static struct esk_record_iterator records_of(const uint8_t *batch, uint32_t size,
                                             struct esk_buffer *scratch) {
    struct esk_batch_header header;
    struct esk_slice records;
    struct esk_error ignored;
    return esk_batch_parse(esk_slice(batch, size), &header, NULL) == ESK_OK &&
                   esk_batch_records(esk_slice(batch, size), &header, ESK_INFLATED_BYTES_MAX,
                                     scratch, &records, &ignored) == ESK_OK
               ? esk_record_iterator(records, header.record_count)
               : esk_record_iterator(esk_slice(batch, 0), 0);
}

/* Compares a stored batch with the records of the request that have the same offsets. Timestamps
 * are ignored, because the broker gives each attempt its own. */
static bool matches_batch(struct esk_record_iterator *sent, uint64_t first_offset,
                          struct esk_record_iterator stored,
                          const struct esk_batch_header *header) {
    struct esk_record original, record;
    while (esk_record_next(&stored, &original)) {
        int64_t delta = header->base_offset + original.offset_delta - (int64_t)first_offset;
        bool is_found = false;
        while (delta >= 0 && !is_found && esk_record_next(sent, &record)) {
            is_found = record.offset_delta == delta;
        }
        if (is_found &&
            !(is_same(record.key, original.key) && is_same(record.value, original.value) &&
              have_same_headers(record, original))) {
            return false;
        }
    }
    return true;
}

static bool matches_log(const struct eski_sequenced_write *write, const struct esk_read *read) {
    const struct esk_submit *submit = write->submit;
    const uint64_t end = submit->expected_offset + write->sequences->count;
    struct esk_buffer sent_scratch = {0}, scratch = {0};
    struct esk_record_iterator sent =
        records_of(submit->block->data, submit->block->size, &sent_scratch);
    struct esk_batch_header header;
    bool matches = true;
    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct esk_read_part *part = &read->parts[i];
        for (uint32_t at = 0; matches && at < part->size; at += header.size_bytes) {
            const uint8_t *batch = part->block->data + part->position + at;
            ESK_ASSERT(esk_batch_parse_stored(batch, part->size - at, &header) == NULL);
            matches = (uint64_t)header.base_offset >= end ||
                      matches_batch(&sent, submit->expected_offset,
                                    records_of(batch, header.size_bytes, &scratch), &header);
        }
    }
    esk_buffer_fini(&sent_scratch);
    esk_buffer_fini(&scratch);
    return matches;
}

static void read_originals(struct esk_mail *mail);

static void decide(struct esk_mail *mail) {
    struct retry *retry = ESK_CONTAINER(mail, struct retry, mail);
    struct eski_sequenced_write *write = retry->write;
    struct esk_submit *submit = write->submit;
    struct esk_partition *partition = esk_log_shard_find(write->owner->owned->log, retry->group_id);
    enum esk_err err = retry->err;
    bool differs = retry->differs;
    esk_read_release(&retry->read);
    /* A read ends early when memory is short. */
    if (partition != NULL && err == ESK_OK && !differs && retry->read.next_offset > retry->offset &&
        retry->read.next_offset < submit->expected_offset + write->sequences->count) {
        retry->offset = retry->read.next_offset;
        read_originals(mail);
        return;
    }
    free(retry);
    if (partition == NULL) {
        write->abandoned(write);
    } else if (differs) {
        refuse(partition, submit);
    } else {
        esk_block_release(submit->block);
        submit->block = NULL;
        submit->done(submit, err);
    }
}

static void compare_on_helper(struct esk_mail *mail) {
    struct retry *retry = ESK_CONTAINER(mail, struct retry, mail);
    retry->differs = retry->err == ESK_OK && !matches_log(retry->write, &retry->read);
    eski_post(retry->write->owner, mail, decide);
}

static void on_read(struct esk_read *read, enum esk_err err) {
    struct retry *retry = ESK_CONTAINER(read, struct retry, read);
    retry->err = err == ESK_OK ? ESK_OK : ESK_ERR_OUTCOME_UNKNOWN;
    retry->mail.run = compare_on_helper;
    esk_compute_pool_post(retry->write->owner->broker->compute, ESK_WORK_RECORDS, ESK_NO_CLIENT,
                          &retry->mail);
}

static void read_originals(struct esk_mail *mail) {
    struct retry *retry = ESK_CONTAINER(mail, struct retry, mail);
    const struct eski_sequenced_write *write = retry->write;
    struct esk_partition *partition = esk_log_shard_find(write->owner->owned->log, retry->group_id);
    if (partition == NULL || retry->err != ESK_OK) {
        decide(mail);
        return;
    }
    retry->read = (struct esk_read){.offset = retry->offset,
                                    .bytes_max = write->submit->block->size,
                                    .records_max = write->sequences->count,
                                    .done = on_read};
    esk_partition_read(partition, &retry->read);
}

static void on_applied(struct esk_submit *originals, enum esk_err err) {
    struct retry *retry = ESK_CONTAINER(originals, struct retry, originals);
    retry->err = err;
    eski_post(retry->write->owner, &retry->mail, read_originals);
}

void eski_conditional_retry_start(struct eski_sequenced_write *write) {
    struct esk_sequences *sequences = write->sequences;
    bool is_at_offset = sequences->new_count == 0;
    for (uint32_t i = 0; i < sequences->count; i++) {
        is_at_offset &= sequences->items[i].offset == write->submit->expected_offset + i;
    }
    if (esk_sequences_are_void(sequences)) {
        esk_sequences_unlock(sequences);
        write->abandoned(write);
    } else if (!is_at_offset) {
        refuse(sequences->partition, write->submit);
        esk_sequences_unlock(sequences);
    } else {
        struct retry *retry = esk_alloc_zeroed(1, sizeof *retry);
        retry->write = write;
        retry->offset = write->submit->expected_offset;
        retry->group_id = esk_partition_group_id(sequences->partition);
        retry->originals.done = on_applied;
        esk_sequences_await(sequences, &retry->originals);
    }
}
