/* SPDX-License-Identifier: Apache-2.0 */
/* What every source of a read does with it: add parts, leave it to a later turn, end it. */
#include "partition/log/fetch_private.h"

#include <stdlib.h>

#define BYTES_PER_TURN (1u << 20) /* and bytes, of all reads: 0.2 ms of copying */
#define BYTES_BEYOND (256u << 10) /* and this, of one that has begun */

void esk_read_release(struct esk_read *read) {
    for (uint32_t i = 0; i < read->part_count; i++) {
        esk_block_release(read->parts[i].block);
    }
    free(read->parts);
    read->parts = NULL;
    read->part_count = read->part_capacity = 0;
}

static void tell_reader(struct esk_mail *mail) {
    struct esk_read *read = ESK_CONTAINER(mail, struct esk_read, mail);
    read->done(read, read->result);
}

void eski_read_finish(struct esk_read *read, enum esk_err err) {
    struct esk_partition *partition = read->partition;
    if (err != ESK_OK && read->part_count > 0) {
        err = ESK_OK; /* what lies before the trouble is good; the next read meets it first */
    }
    read->start_offset = partition->log_start;
    read->high_watermark = partition->next_offset;
    partition->records_out += read->records;
    partition->bytes_out += read->bytes;
    if (read->reader == NULL || read->reader == partition->shard) {
        read->done(read, err);
    } else {
        read->result = err;
        read->mail.run = tell_reader;
        esk_post(&read->reader->loop->executor, &read->mail);
    }
    eski_partition_release(partition);
}

void eski_read_add(struct esk_read *read, struct esk_block *block, uint64_t position, uint64_t size,
                   uint64_t records, uint64_t content, uint64_t next_offset) {
    ESK_ASSERT(position + size <= UINT32_MAX);
    if (read->part_count == read->part_capacity) {
        read->part_capacity = read->part_capacity == 0 ? 4 : 2 * read->part_capacity;
        read->parts = esk_realloc(read->parts, read->part_capacity * sizeof(*read->parts));
    }
    struct esk_read_part *part = &read->parts[read->part_count++];
    part->block = esk_block_retain(block);
    part->position = (uint32_t)position;
    part->size = (uint32_t)size;
    read->bytes += size;
    read->records += records;
    read->content += read->as_stored ? size : content;
    read->next_offset = next_offset;
}

bool eski_read_satisfied(const struct esk_read *read) {
    return read->part_count == ESK_READ_PARTS_MAX ||
           (read->part_count > 0 &&
            (read->content >= read->bytes_max || read->records >= read->records_max));
}

/* What a read brought is encoded and sent before the next one drives it out of the processor's
 * cache. */
void eski_read_later(struct esk_shard *shard, struct esk_read *read) {
    esk_list_append(&shard->reads.later, &read->link);
    if (!shard->reads.posted) {
        shard->reads.posted = true;
        esk_post(&shard->loop->executor, &shard->reads.mail);
    }
}

/* So that one of 1 MiB need not wait for its end. */
uint64_t eski_read_bytes_per_turn(const struct esk_read *read) {
    return BYTES_PER_TURN + (read->bytes == 0 ? 0 : BYTES_BEYOND);
}
