/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the input as the metadata of a redrive's commit, and as a record in a dead-letter topic. */
#include "broker/queues/letter_private.h"
#include "fuzz.h"
#include "queues/redrive_progress.h"

#include "base/assert.h"

#define POSITION (INT64_MAX / 2)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct esk_redrive_progress progress, again;
    struct esk_buffer text = {0};
    esk_redrive_progress_decode(POSITION, esk_slice(data, size), &progress);
    esk_redrive_progress_finish(&progress, esk_redrive_progress_next(&progress, size));
    esk_redrive_progress_encode(&progress, &text);
    ESK_ASSERT(text.size <= progress.text_bytes);
    esk_redrive_progress_decode(POSITION, esk_buffer_slice(&text), &again);
    ESK_ASSERT(again.handled_count == progress.handled_count);
    ESK_ASSERT(again.kept_count == progress.kept_count);
    ESK_ASSERT(memcmp(again.kept, progress.kept, again.kept_count * sizeof *again.kept) == 0);
    esk_buffer_fini(&text);

    struct esk_record_iterator records = esk_record_iterator(esk_slice(data, size), 1);
    struct esk_record record;
    struct eski_letter letter;
    if (esk_record_next(&records, &record) && eski_letter_parse(&record, &letter)) {
        ESK_ASSERT(letter.offset <= INT64_MAX);
        for (struct esk_record_header header; esk_record_header_next(&letter.copy, &header);) {
        }
        ESK_ASSERT(*letter.header_prefix != '\0' || !letter.copy.headers.failed);
    }
    return 0;
}
