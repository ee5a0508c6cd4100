/* SPDX-License-Identifier: Apache-2.0 */
/* Names and owner ids of principals; see principal.h. */
#include "security/principal.h"

#include "base/assert.h"
#include "model/names.h"
#include "security/secret.h"

const char *esk_principal_source_name(enum esk_principal_source source) {
    static const char *const names[] = {
        [ESK_PRINCIPAL_ANONYMOUS] = "anonymous",
        [ESK_PRINCIPAL_KEY] = "key",
        [ESK_PRINCIPAL_CERTIFICATE] = "certificate",
        [ESK_PRINCIPAL_TOKEN] = "token",
    };
    return names[source];
}

bool esk_text_is_printable(struct esk_slice text) {
    bool is_printable = esk_utf8_valid(text);
    for (size_t i = 0; is_printable && i < text.size; i++) {
        uint8_t byte = text.data[i];
        /* The text is valid UTF-8, so a second byte follows 0xc2. */
        is_printable = byte >= 0x20 && byte != 0x7f && (byte != 0xc2 || text.data[i + 1] >= 0xa0);
    }
    return is_printable;
}

enum esk_err esk_principal_name_check(struct esk_slice name, struct esk_error *error) {
    if (name.size == 0 || name.size > ESK_PRINCIPAL_NAME_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "a user name must have 1 to %d bytes, not %zu",
                        ESK_PRINCIPAL_NAME_BYTES_MAX, name.size);
    }
    if (!esk_text_is_printable(name)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a user name must be UTF-8 without control characters");
    }
    return ESK_OK;
}

bool esk_former_name_next(struct esk_slice *names, struct esk_slice *name) {
    const uint8_t *end = names->size > 0 ? memchr(names->data, '\0', names->size) : NULL;
    if (end == NULL) {
        return false;
    }
    *name = esk_slice(names->data, (size_t)(end - names->data));
    *names = esk_slice(end + 1, names->size - name->size - 1);
    return true;
}

uint64_t esk_principal_owner(enum esk_principal_source source, struct esk_slice name) {
    ESK_ASSERT(name.size <= ESK_PRINCIPAL_NAME_BYTES_MAX);
    uint8_t text[1 + ESK_PRINCIPAL_NAME_BYTES_MAX];
    uint8_t hash[ESK_SECRET_HASH_BYTES];
    text[0] = (uint8_t)source;
    memcpy(text + 1, name.data, name.size);
    esk_secret_hash(esk_slice(text, 1 + name.size), hash);
    return esk_load_u64(hash) | ESK_KEYLESS_OWNER_BITS;
}
