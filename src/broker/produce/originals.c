/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the records at given offsets on the partition's leader, so that retries can be compared
 * with them. The callbacks stand for this:
 *
 *   while (an original is left, and the visitor wants more) {
 *       read the log from that original on;
 *       visit the originals that were read, on a helper thread;
 *   }
 */
#include "broker/produce/produce_private.h"

#define READ_BYTES_MAX (1u << 20)

struct esk_record_iterator eski_batch_records(const uint8_t *batch, uint32_t size,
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

/* Returns the offset of the next original that is still to be visited, or UINT64_MAX. */
static uint64_t wanted_offset(const struct eski_originals *originals) {
    return originals->next < originals->count ? originals->offset_of(originals, originals->next)
                                              : UINT64_MAX;
}

static void visit_batch(struct eski_originals *originals, const uint8_t *batch,
                        const struct esk_batch_header *header, struct esk_buffer *scratch) {
    struct esk_record_iterator stored = eski_batch_records(batch, header->size_bytes, scratch);
    for (struct esk_record original; esk_record_next(&stored, &original);) {
        const uint64_t offset = (uint64_t)(header->base_offset + original.offset_delta);
        for (; wanted_offset(originals) <= offset; originals->next++) {
            if (wanted_offset(originals) == offset) {
                originals->is_stopped |= !originals->visit(originals, originals->next, original);
            }
        }
    }
}

static void read_more(struct esk_mail *mail) {
    eski_originals_read(ESK_CONTAINER(mail, struct eski_originals, mail));
}

static void visit_on_helper(struct esk_mail *mail) {
    struct eski_originals *originals = ESK_CONTAINER(mail, struct eski_originals, mail);
    const struct esk_read *read = &originals->read;
    struct esk_buffer scratch = {0};
    struct esk_batch_header header;
    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct esk_read_part *part = &read->parts[i];
        for (uint32_t at = 0; at < part->size; at += header.size_bytes) {
            const uint8_t *batch = part->block->data + part->position + at;
            ESK_ASSERT(esk_batch_parse_stored(batch, part->size - at, &header) == nullptr);
            if (wanted_offset(originals) < esk_batch_end_offset(&header)) {
                visit_batch(originals, batch, &header, &scratch);
            }
        }
    }
    while (wanted_offset(originals) < read->next_offset) {
        originals->next++;
    }
    esk_buffer_fini(&scratch);
    eski_post(originals->owner, mail, read_more);
}

static void on_read(struct esk_read *read, enum esk_err err) {
    struct eski_originals *originals = ESK_CONTAINER(read, struct eski_originals, read);
    if (err == ESK_OK && read->next_offset > wanted_offset(originals)) {
        originals->mail.run = visit_on_helper;
        esk_compute_pool_post(originals->owner->broker->compute, ESK_WORK_RECORDS, ESK_NO_CLIENT,
                              &originals->mail);
    } else { /* The read has failed, or the log has no batch from there on. */
        esk_read_release(read);
        originals->done(originals, err == ESK_OK ? ESK_OK : ESK_ERR_OUTCOME_UNKNOWN);
    }
}

void eski_originals_read(struct eski_originals *originals) {
    esk_read_release(&originals->read);
    if (originals->is_stopped || originals->next == originals->count ||
        esk_sequences_are_void(originals->sequences)) {
        originals->done(originals, ESK_OK);
        return;
    }
    const uint64_t offset = wanted_offset(originals);
    const uint64_t last = originals->offset_of(originals, originals->count - 1);
    originals->read =
        (struct esk_read){.offset = offset,
                          .bytes_max = READ_BYTES_MAX,
                          .records_max = (uint32_t)ESK_MIN(last - offset + 1, (uint64_t)INT32_MAX),
                          .as_stored = true,
                          .is_repeated = true,
                          .done = on_read};
    esk_partition_read(originals->sequences->partition, &originals->read);
}
