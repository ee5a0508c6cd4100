/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes ES01's additional operations. The input is an opcode followed by a payload. An accepted
 * query or reply must encode to the same bytes, and record headers must survive a round trip. */
#include "base/assert.h"
#include "fuzz.h"
#include "wire/es01/consume.h"
#include "wire/es01/headers.h"
#include "wire/es01/query.h"

#include <stdlib.h>

static void try_query(enum esk_es01_opcode opcode, struct esk_slice payload) {
    struct esk_es01_query query;
    struct esk_buffer again;
    if (esk_es01_query_parse(opcode, payload, &query, nullptr) != ESK_OK) {
        return;
    }
    esk_buffer_init(&again);
    esk_es01_query_write(&query, &again);
    for (uint32_t i = 0; i < query.row_count; i++) {
        struct esk_es01_row row = esk_es01_query_row(&query, i);
        esk_es01_row_write(opcode, &row, &again);
    }
    ESK_ASSERT(esk_slice_equal(esk_buffer_slice(&again), payload));
    esk_buffer_fini(&again);
}

static void try_headers(struct esk_slice bytes) {
    struct esk_reader r = esk_reader(bytes);
    struct esk_es01_header header;
    while (esk_es01_header_next(&r, &header)) {
        size_t size = esk_es01_header_bytes(&header);
        uint8_t *written = esk_alloc(size);
        ESK_ASSERT(esk_es01_header_write(written, &header) == written + size);
        struct esk_reader back = esk_reader(esk_slice(written, size));
        struct esk_es01_header again;
        ESK_ASSERT(esk_es01_header_next(&back, &again));
        ESK_ASSERT(esk_slice_equal(again.name, header.name));
        ESK_ASSERT(esk_slice_equal(again.value, header.value));
        ESK_ASSERT(!again.value.data == !header.value.data);
        free(written);
    }
    ESK_ASSERT(esk_es01_headers_valid(bytes) == !r.failed);
}

static void try_append(struct esk_slice payload, bool has_options) {
    struct esk_es01_produce produce;
    struct esk_es01_record record;
    struct esk_reader r;
    if (esk_es01_produce_parse(payload, &produce, &r, nullptr) != ESK_OK) {
        return;
    }
    for (uint32_t i = 0; i < produce.record_count; i++) {
        esk_es01_record_read(&r, &record);
        try_headers(esk_es01_headers_read(&r));
        if (has_options) {
            (void)esk_es01_record_options_read(&r);
        }
    }
}

static void try_conditional_append(struct esk_slice payload) {
    struct esk_es01_condition condition;
    uint8_t again[ESK_ES01_CONDITION_BYTES + ESK_ES01_MISMATCH_BYTES];
    uint64_t end_offset;
    if (esk_es01_mismatch_parse(payload, &end_offset)) {
        esk_es01_mismatch_write(again, end_offset);
        ESK_ASSERT(esk_slice_equal(esk_slice(again, ESK_ES01_MISMATCH_BYTES), payload));
    }
    if (esk_es01_condition_take(&payload, &condition, nullptr) == ESK_OK) {
        esk_es01_condition_write(again, &condition);
        ESK_ASSERT(memcmp(again, payload.data + payload.size, ESK_ES01_CONDITION_BYTES) == 0);
        try_append(payload, false);
    }
}

static void try_fetch(struct esk_slice payload) {
    struct esk_es01_consume consume;
    uint32_t wait_ms;
    if (esk_es01_fetch_parse(payload, &consume, &wait_ms, nullptr) == ESK_OK) {
        ESK_ASSERT(payload.size ==
                   ESK_ES01_CONSUME_BYTES(consume.topic.size) + ESK_ES01_WAIT_BYTES);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) {
        return 0;
    }
    struct esk_slice payload = esk_slice(data + 1, size - 1);
    uint8_t request = data[0] & 0x7f;
    if (esk_es01_is_query(request)) {
        try_query(data[0], payload);
    } else if (request == ESK_ES01_FETCH) {
        try_fetch(payload);
    } else if (request == ESK_ES01_CONDITIONAL_APPEND) {
        try_conditional_append(payload);
    } else {
        try_append(payload, request == ESK_ES01_WRITE);
    }
    return 0;
}
