/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the headers of a dead letter. dead_letter_batch.c writes them. */
#include "broker/queues/letter_private.h"

#include "model/names.h"
#include "queues/redrive_progress.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

struct esk_slice eski_letter_written(const struct esk_consume_walk *walk,
                                     char text[ESKI_LETTER_WRITTEN_BYTES]) {
    (void)snprintf(text, ESKI_LETTER_WRITTEN_BYTES, "%" PRId32 ":%" PRId64,
                   walk->batch.leader_epoch, esk_record_timestamp_ms(&walk->batch, &walk->record));
    return esk_slice_text(text);
}

static bool read_number(struct esk_slice text, uint64_t *number) {
    return esk_redrive_take_number(&text, ' ', number) && text.size == 0;
}

/* Gives the copy the packed headers, unless they are malformed. */
static bool unpack_headers(struct esk_slice packed, struct eski_letter *letter) {
    struct esk_record rest = {.header_count = INT32_MAX, .headers = esk_reader(packed)};
    for (struct esk_record_header header; esk_reader_left(&rest.headers) > 0;) {
        if (!esk_record_header_next(&rest, &header)) {
            return false;
        }
    }
    letter->copy.headers = esk_reader(packed);
    letter->copy.header_count = INT32_MAX - rest.header_count;
    letter->header_prefix = "";
    return true;
}

bool eski_letter_parse(const struct esk_record *record, struct eski_letter *letter) {
    struct esk_slice partition = {0}, offset = {0}, omitted = {0}, packed = {0};
    const struct {
        const char *name;
        struct esk_slice *value;
    } fields[] = {
        {ESKI_LETTER_GROUP, &letter->group},
        {ESKI_LETTER_TOPIC, &letter->topic},
        {ESKI_LETTER_TOPIC_ID, &letter->topic_id},
        {ESKI_LETTER_WRITTEN, &letter->written},
        {ESKI_LETTER_PARTITION, &partition},
        {ESKI_LETTER_OFFSET, &offset},
        {ESKI_LETTER_KEY, &letter->copy.key},
        {ESKI_LETTER_HEADERS_OMITTED, &omitted},
        {ESKI_LETTER_HEADERS, &packed},
    };
    const size_t prefix_size = strlen(ESKI_LETTER_HEADER_PREFIX);
    struct esk_record rest = *record;
    *letter = (struct eski_letter){.copy = *record, .header_prefix = ESKI_LETTER_HEADER_PREFIX};
    for (struct esk_record_header header; esk_record_header_next(&rest, &header);) {
        letter->has_copy |= header.name.size >= prefix_size &&
                            memcmp(header.name.data, ESKI_LETTER_HEADER_PREFIX, prefix_size) == 0;
        for (size_t i = 0; i < countof(fields); i++) {
            if (esk_slice_equal(header.name, esk_slice_text(fields[i].name))) {
                *fields[i].value = header.value;
            }
        }
    }
    /* An HTTP client that copies a letter may turn its null value into an empty value. */
    letter->has_copy |= letter->copy.key.data != nullptr || record->value.size > 0 ||
                        packed.size > 0 ||
                        (record->value.data != nullptr && letter->topic_id.size > 0);
    letter->lacks_headers =
        omitted.data != nullptr || (packed.size > 0 && !unpack_headers(packed, letter));
    return letter->group.size > 0 && esk_topic_name_check(letter->topic, nullptr) == ESK_OK &&
           read_number(partition, &letter->partition) && read_number(offset, &letter->offset);
}
