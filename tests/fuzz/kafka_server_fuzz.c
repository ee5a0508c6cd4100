/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the Kafka listener of a whole broker in this process, over loopback. An input is one
 * client's frames, each preceded by a u16 size that is capped at the remaining bytes. Batch CRCs
 * are corrected, since mutated batches would otherwise always be refused. The broker must stay up,
 * respond in whole frames, and close the connection. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "model/record_batch.h"
#include "support/broker/loopback.h"

static void make_frames(struct esk_slice input, struct esk_buffer *out) {
    struct esk_reader reader = esk_reader(input);
    while (esk_reader_left(&reader) > 2) {
        size_t size = esk_read_u16(&reader);
        size = size < esk_reader_left(&reader) ? size : esk_reader_left(&reader);
        esk_buffer_u32(out, (uint32_t)size);
        esk_buffer_append(out, esk_read_span(&reader, size), size);
    }
    for (size_t at = 0; at < out->size; at++) {
        struct esk_batch_header header;
        uint8_t *batch = out->data + at;
        if (esk_batch_parse(esk_slice(batch, out->size - at), &header, nullptr) == ESK_OK) {
            esk_store_u32(batch + ESK_BATCH_AT_CRC,
                          esk_crc32c(0, batch + ESK_BATCH_AT_ATTRIBUTES,
                                     header.size_bytes - ESK_BATCH_AT_ATTRIBUTES));
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    loopback_prepare(nullptr);
    struct esk_buffer bytes = {0};
    make_frames(esk_slice(data, ESK_MIN(size, LOOPBACK_INPUT_BYTES_MAX)), &bytes);
    loopback_exchange(LOOPBACK_KAFKA, &bytes);
    struct esk_reader answers = esk_reader(esk_buffer_slice(&bytes));
    while (esk_reader_left(&answers) > 0) {
        (void)esk_read_bytes(&answers, esk_read_u32(&answers));
    }
    ESK_ASSERT(!answers.failed);
    esk_buffer_fini(&bytes);
    return 0;
}
