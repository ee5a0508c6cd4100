/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the cluster key file. Blank lines and lines that begin with # are skipped. */
#include "security/cluster_key/keys.h"

#include "base/text_file.h"

#include <ctype.h>
#include <gnutls/crypto.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Removes the next line from the text, and returns it without surrounding spaces. */
static struct esk_slice take_key_line(struct esk_slice *text) {
    const uint8_t *start = text->data;
    size_t size = 0;
    while (size < text->size && start[size] != '\n' && start[size] != '\r') {
        size++;
    }
    size_t used = size + (size < text->size);
    used += used < text->size && start[size] == '\r' && start[used] == '\n';
    *text = esk_slice(start + used, text->size - used);
    for (; size > 0 && isspace(*start); size--) {
        start++;
    }
    while (size > 0 && isspace(start[size - 1])) {
        size--;
    }
    return esk_slice(start, size);
}

static bool decode_key(struct esk_slice line, struct esk_cluster_key *key) {
    const gnutls_datum_t digits = {(uint8_t *)(uintptr_t)line.data, (unsigned)line.size};
    size_t size = sizeof key->bytes;
    if (line.size != 2 * size || gnutls_hex_decode(&digits, key->bytes, &size) != 0) {
        return false;
    }
    uint8_t hash[32];
    if (gnutls_hash_fast(GNUTLS_DIG_SHA256, key->bytes, size, hash) != 0) {
        return false;
    }
    (void)snprintf(key->identity, sizeof key->identity, "%016" PRIx64, esk_load_u64(hash));
    return true;
}

enum esk_err esk_cluster_keys_parse(struct esk_slice text, struct esk_cluster_keys *keys,
                                    struct esk_error *error) {
    keys->count = 0;
    if (text.size > 0 && memchr(text.data, 0, text.size) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "it is UTF-16 or binary: save it as UTF-8");
    }
    text = esk_text_without_bom(text);
    for (unsigned number = 1; text.size > 0; number++) {
        struct esk_slice line = take_key_line(&text);
        if (line.size == 0 || line.data[0] == '#') {
            continue;
        }
        if (keys->count == ESK_CLUSTER_KEYS_MAX) {
            return esk_fail(error, ESK_ERR_INVALID, "line %u: there may be two keys at most",
                            number);
        }
        if (!decode_key(line, &keys->items[keys->count++])) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "line %u: a key is 64 hex digits; `esk cluster key` prints one",
                            number);
        }
    }
    return keys->count > 0
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "it has no key; `esk cluster key` prints one");
}
