/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the logins of all three protocols against a whole broker in this process, over loopback.
 * An input's first byte chooses the way to log in, and the rest is what the client presents. The
 * broker must stay up, and may admit only a client that has presented one of the three secrets. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "support/broker/loopback.h"
#include "wire/json/base64.h"

#include <stdcountof.h>

#define SASL_MESSAGES_MAX 8
#define PROBE_ID 0x70726f62 /* The correlation id of a request that needs a login. */
/* The claims of the only token that server_seeds.py signs. */
#define SIGNED_CLAIMS ".eyJpc3MiOiJpIiwiYXVkIjoiYSIsInN1YiI6ImJvYiIsImV4cCI6NDEwMjQ0NDgwMH0."

enum { METADATA = 3, SASL_HANDSHAKE = 17, SASL_AUTHENTICATE = 36 };

static const struct loopback_credentials credentials = {
    .admin_secret = "0123456789abcdef0123456789abcdef0123456789abcdef",
    .user = "ann",
    .password = "correct-horse",
    /* The private key is the number 1. */
    .key_set = "{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\","
               "\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","
               "\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\"}]}",
};

/* Each way to log in returns whether the broker has admitted the client. `bytes` is empty. */

static bool finish_http(struct esk_buffer *bytes) {
    esk_buffer_append_text(bytes, "\r\nHost: localhost\r\n\r\n");
    loopback_exchange(LOOPBACK_HTTP, bytes);
    return bytes->size > 12 && memcmp(bytes->data, "HTTP/1.1 200", 12) == 0;
}

static bool by_bearer(struct esk_slice text, struct esk_buffer *bytes) {
    const struct esk_slice line = loopback_take(&text, "\n");
    esk_buffer_append_text(bytes, "GET /topics HTTP/1.1\r\nAuthorization: Bearer ");
    esk_buffer_append(bytes, line.data, line.size);
    return finish_http(bytes);
}

/* Opens a session, whose token must then be accepted too. */
static bool by_basic(struct esk_slice text, struct esk_buffer *bytes) {
    size_t size = esk_base64_encoded_size(text.size);
    esk_buffer_append_text(bytes, "POST /sessions HTTP/1.1\r\nAuthorization: Basic ");
    esk_base64_encode(text, esk_buffer_grow(bytes, size));
    bytes->size += size;
    if (!finish_http(bytes)) {
        return false;
    }
    struct esk_slice response = esk_buffer_slice(bytes);
    struct esk_buffer next = {0};
    (void)loopback_take(&response, "\"token\":\"");
    ESK_ASSERT(by_bearer(loopback_take(&response, "\""), &next));
    esk_buffer_fini(&next);
    return true;
}

static bool by_es01(struct esk_slice text, struct esk_buffer *bytes) {
    esk_buffer_append(bytes, "ES01\0\0\0\0", 8);
    esk_buffer_u32(bytes, (uint32_t)text.size);
    esk_buffer_append(bytes, text.data, text.size);
    loopback_exchange(LOOPBACK_ES01, bytes);
    return bytes->size > 4 && bytes->data[4] == 0;
}

static void begin_request(struct esk_buffer *bytes, uint16_t api, uint16_t version, size_t size) {
    esk_buffer_u32(bytes, (uint32_t)(10 + size));
    esk_buffer_u16(bytes, api);
    esk_buffer_u16(bytes, version);
    esk_buffer_u32(bytes, api == METADATA ? PROBE_ID : 0);
    esk_buffer_u16(bytes, 0); /* An empty client id. */
}

/* Each line is a SASL token, or "=" and a mechanism. After a handshake of version 0, tokens have no
 * request header. */
static bool exchange_sasl(struct esk_slice text, uint16_t version, struct esk_buffer *bytes) {
    for (unsigned i = 0; i < SASL_MESSAGES_MAX && text.size > 0; i++) {
        struct esk_slice line = loopback_take(&text, "\n");
        if (line.size > 0 && line.data[0] == '=') {
            (void)loopback_take(&line, "=");
            begin_request(bytes, SASL_HANDSHAKE, version, sizeof(uint16_t) + line.size);
            esk_buffer_u16(bytes, (uint16_t)line.size);
        } else {
            if (version > 0) {
                begin_request(bytes, SASL_AUTHENTICATE, 1, sizeof(uint32_t) + line.size);
            }
            esk_buffer_u32(bytes, (uint32_t)line.size);
        }
        esk_buffer_append(bytes, line.data, line.size);
    }
    begin_request(bytes, METADATA, 1, sizeof(uint32_t));
    esk_buffer_u32(bytes, 0);
    loopback_exchange(LOOPBACK_KAFKA, bytes);
    struct esk_reader responses = esk_reader(esk_buffer_slice(bytes));
    struct esk_reader last = responses;
    while (esk_reader_left(&responses) > 0) {
        last = esk_reader(esk_read_bytes(&responses, esk_read_u32(&responses)));
    }
    ESK_ASSERT(!responses.failed);
    /* A token without a header can itself be a request with that id, but gets no broker's address.
     */
    return esk_read_u32(&last) == PROBE_ID &&
           loopback_contains(esk_buffer_slice(bytes), "127.0.0.1");
}

static bool by_sasl(struct esk_slice text, struct esk_buffer *bytes) {
    return exchange_sasl(text, 1, bytes);
}

static bool by_bare_sasl(struct esk_slice text, struct esk_buffer *bytes) {
    return exchange_sasl(text, 0, bytes);
}

/* Shows that the target would notice an admitted client. */
static void check_right_secrets(void) {
    static const char plain[] = "=PLAIN\n\0ann\0correct-horse";
    struct esk_buffer bytes = {0};
    ESK_ASSERT(by_basic(esk_slice_text("ann:correct-horse"), &bytes));
    bytes.size = 0;
    ESK_ASSERT(by_es01(esk_slice_text(credentials.admin_secret), &bytes));
    bytes.size = 0;
    ESK_ASSERT(by_sasl(esk_slice(plain, sizeof plain - 1), &bytes));
    esk_buffer_fini(&bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static bool (*const ways[])(struct esk_slice, struct esk_buffer *) = {
        by_bearer, by_basic, by_es01, by_sasl, by_bare_sasl};
    if (size == 0) {
        return 0;
    }
    const struct esk_slice text = esk_slice(data + 1, ESK_MIN(size - 1, LOOPBACK_INPUT_BYTES_MAX));
    struct esk_buffer bytes = {0};
    if (loopback_prepare(&credentials)) {
        check_right_secrets();
    }
    if (ways[data[0] % (countof(ways))](text, &bytes)) {
        ESK_ASSERT(loopback_contains(text, credentials.admin_secret) ||
                   loopback_contains(text, credentials.password) ||
                   loopback_contains(text, SIGNED_CLAIMS));
    }
    esk_buffer_fini(&bytes);
    return 0;
}
