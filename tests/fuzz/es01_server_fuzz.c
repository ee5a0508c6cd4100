/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the ES01 listener of a whole broker in this process, over loopback. An input is a byte of
 * flags and one client's frames. Each frame is an opcode and a payload, whose u16 size is capped at
 * the remaining bytes. The broker must stay up, respond in whole frames and at most once to each
 * request, and close the connection. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "support/broker/loopback.h"

#include <zlib.h>

#define FRAMES_MAX 63

enum {
    ASKS_FOR_GZIP = 1,
    WRAPS_IN_GZIP = 2, /* A mutated gzip member would always fail its checksum. */
    IS_RAW = 4,        /* The rest of the input is sent as it is, and includes the handshake. */
};

static void create_topic(void) {
    static const char body[] = "{\"name\":\"t\",\"partitions\":2}";
    struct esk_buffer bytes = {0};
    esk_buffer_format(&bytes,
                      "POST /topics HTTP/1.1\r\nHost: localhost\r\n"
                      "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%s",
                      strlen(body), body);
    loopback_exchange(LOOPBACK_HTTP, &bytes);
    ESK_ASSERT(loopback_contains(esk_buffer_slice(&bytes), "HTTP/1.1 20"));
    esk_buffer_fini(&bytes);
}

/* Appends a gzip member with one stored block (RFC 1952; RFC 1951, 3.2.4). */
static void append_gzip(struct esk_slice payload, struct esk_buffer *out) {
    esk_buffer_append(out, "\x1f\x8b\x08\0\0\0\0\0\0\x03\x01", 11);
    esk_buffer_u16(out, __builtin_bswap16((uint16_t)payload.size));
    esk_buffer_u16(out, __builtin_bswap16((uint16_t)~payload.size));
    esk_buffer_append(out, payload.data, payload.size);
    esk_buffer_u32(out, __builtin_bswap32((uint32_t)crc32_z(0, payload.data, payload.size)));
    esk_buffer_u32(out, __builtin_bswap32((uint32_t)payload.size));
}

/* Returns the request ids as a bit set. */
static uint64_t make_frames(struct esk_reader *input, uint8_t flags, struct esk_buffer *out) {
    uint64_t ids = 0;
    esk_buffer_append_text(out, "ES01");
    esk_buffer_u32(out, flags & ASKS_FOR_GZIP);
    esk_buffer_u32(out, 0);
    for (uint32_t id = 1; id <= FRAMES_MAX && esk_reader_left(input) > 2; id++) {
        size_t start = out->size;
        esk_buffer_u32(out, 0);
        esk_buffer_u32(out, id);
        esk_buffer_u8(out, esk_read_u8(input));
        size_t size = esk_read_u16(input);
        size = ESK_MIN(size, esk_reader_left(input));
        const struct esk_slice payload = esk_read_bytes(input, size);
        if (flags & WRAPS_IN_GZIP) {
            append_gzip(payload, out);
        } else {
            esk_buffer_append(out, payload.data, payload.size);
        }
        esk_store_u32(out->data + start, (uint32_t)(out->size - start - sizeof(uint32_t)));
        ids |= UINT64_C(1) << id;
    }
    return ids;
}

static void check_responses(struct esk_slice bytes, uint64_t unanswered_ids) {
    struct esk_reader responses = esk_reader(bytes);
    ESK_ASSERT(esk_slice_equal(esk_read_bytes(&responses, 5), esk_slice("ES01\0", 5)));
    (void)esk_read_u64(&responses); /* The features, and the size of an empty message. */
    while (esk_reader_left(&responses) > 0) {
        struct esk_reader frame = esk_reader(esk_read_bytes(&responses, esk_read_u32(&responses)));
        uint32_t id = esk_read_u32(&frame);
        ESK_ASSERT(esk_read_u8(&frame) & 0x80);
        ESK_ASSERT(id <= FRAMES_MAX && (unanswered_ids >> id & 1));
        unanswered_ids ^= UINT64_C(1) << id;
    }
    ESK_ASSERT(!responses.failed);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_reader input = esk_reader(esk_slice(data, ESK_MIN(size, LOOPBACK_INPUT_BYTES_MAX)));
    struct esk_buffer bytes = {0};
    if (loopback_prepare(nullptr)) {
        create_topic();
    }
    uint8_t flags = esk_read_u8(&input);
    if (flags & IS_RAW) {
        esk_buffer_append(&bytes, data + 1, esk_reader_left(&input));
        loopback_exchange(LOOPBACK_ES01, &bytes);
    } else {
        uint64_t ids = make_frames(&input, flags, &bytes);
        loopback_exchange(LOOPBACK_ES01, &bytes);
        check_responses(esk_buffer_slice(&bytes), ids);
    }
    esk_buffer_fini(&bytes);
    return 0;
}
