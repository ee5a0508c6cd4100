/* SPDX-License-Identifier: Apache-2.0 */
/* Names and owner ids of principals; see principal.h. */
#include "security/principal.h"

#include "base/assert.h"
#include "model/names.h"
#include "security/acl.h"
#include "security/secret.h"

const char *esk_principal_source_name(enum esk_principal_source source) {
    static const char *const names[] = {
        [ESK_PRINCIPAL_ANONYMOUS] = "anonymous",
        [ESK_PRINCIPAL_KEY] = "key",
        [ESK_PRINCIPAL_CERTIFICATE] = "certificate",
        [ESK_PRINCIPAL_TOKEN] = "token",
        [ESK_PRINCIPAL_FILE] = "file",
        [ESK_PRINCIPAL_CLUSTER_KEY] = "cluster_key",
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
    const uint8_t *end = names->size > 0 ? memchr(names->data, '\0', names->size) : nullptr;
    if (end == nullptr) {
        return false;
    }
    *name = esk_slice(names->data, (size_t)(end - names->data));
    *names = esk_slice(end + 1, names->size - name->size - 1);
    return true;
}

/* Moves the next user's name to *name. Returns false at the end, or at another kind of text. */
static bool next_super_user(const char **list, struct esk_slice *name) {
    *list += strspn(*list, "; \n");
    if (strncmp(*list, ESK_USER_PREFIX, strlen(ESK_USER_PREFIX)) != 0) {
        return false;
    }
    *list += strlen(ESK_USER_PREFIX);
    *name = esk_slice(*list, strcspn(*list, ";\n"));
    *list += name->size;
    while (name->size > 0 && name->data[name->size - 1] == ' ') {
        name->size--;
    }
    return true;
}

enum esk_err esk_super_users_check(const char *list, struct esk_error *error) {
    const char *rest = list;
    bool is_valid = *list != '\0';
    for (struct esk_slice name; next_super_user(&rest, &name);) {
        is_valid &= name.size > 0;
    }
    return (is_valid && *rest == '\0') || strcmp(list, "*") == 0
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "expected a list such as User:alice;User:bob");
}

bool esk_super_users_have(const char *list, struct esk_slice name) {
    bool has = list != nullptr && strcmp(list, "*") == 0;
    for (struct esk_slice listed; !has && list != nullptr && next_super_user(&list, &listed);) {
        has = esk_slice_equal(listed, name);
    }
    return has;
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
