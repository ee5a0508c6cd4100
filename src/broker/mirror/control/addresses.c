/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/mirror/control/addresses.h"

#include "broker/mirror/control/table_private.h"

static bool is_separator(uint8_t byte) {
    return byte == ',' || byte == ' ';
}

/* Takes the next address from a list, without slashes at its end. Returns false if none is left. */
static bool next_address(struct esk_slice *list, struct esk_slice *address) {
    size_t start = 0, end;
    while (start < list->size && is_separator(list->data[start])) {
        start++;
    }
    if (start == list->size) {
        return false;
    }
    for (end = start; end < list->size && !is_separator(list->data[end]);) {
        end++;
    }
    *address = esk_slice(list->data + start, end - start);
    *list = esk_slice(list->data + end, list->size - end);
    while (address->size > 0 && address->data[address->size - 1] == '/') {
        address->size--;
    }
    return true;
}

/* librdkafka allows a protocol before a broker's address, as in SASL_SSL://kafka:9093. */
static struct esk_slice without_protocol(struct esk_slice address) {
    const uint8_t *end = memmem(address.data, address.size, "://", 3);
    return end != nullptr ? esk_slice(end + 3, address.size - (size_t)(end + 3 - address.data))
                          : address;
}

static bool has_address(struct esk_slice list, struct esk_slice wanted, bool is_url) {
    for (struct esk_slice address; next_address(&list, &address);) {
        if (esk_slice_equal(is_url ? address : without_protocol(address), wanted)) {
            return true;
        }
    }
    return false;
}

static enum esk_err check_list(struct esk_slice wanted, struct esk_slice stored, const char *named,
                               bool is_url, struct esk_error *error) {
    const struct esk_slice allowed = esk_slice_text(named != nullptr ? named : "");
    for (struct esk_slice address; next_address(&wanted, &address);) {
        if (!has_address(stored, address, is_url) && !has_address(allowed, address, is_url)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "the credentials file does not allow its secret to be sent to %.*s; "
                            "add that address to %s in the file",
                            ESKI_NAME(address),
                            is_url ? "schema.registry.url" : "bootstrap.servers");
        }
    }
    return ESK_OK;
}

bool esk_mirror_addresses_change(const struct esk_catalogue_mirror_defined *old,
                                 const struct esk_catalogue_mirror_defined *next) {
    return next->credentials.size > 0 &&
           (!esk_slice_equal(old->credentials, next->credentials) ||
            !esk_slice_equal(old->bootstrap_servers, next->bootstrap_servers) ||
            (next->schema_registry.size > 0 &&
             !esk_slice_equal(old->schema_registry, next->schema_registry)));
}

enum esk_err esk_mirror_addresses_check(const struct esk_catalogue_mirror_defined *old,
                                        const struct esk_catalogue_mirror_defined *next,
                                        const struct esk_source_credentials *file,
                                        struct esk_error *error) {
    static const struct esk_catalogue_mirror_defined none = {};
    const struct esk_catalogue_mirror_defined *stored =
        esk_slice_equal(old->credentials, next->credentials) ? old : &none;
    enum esk_err err = file->has_sasl
                           ? check_list(next->bootstrap_servers, stored->bootstrap_servers,
                                        file->servers, false, error)
                           : ESK_OK;
    if (err != ESK_OK || (file->registry_login == nullptr && file->registry_token == nullptr)) {
        return err;
    }
    return check_list(next->schema_registry, stored->schema_registry, file->registry_urls, true,
                      error);
}
