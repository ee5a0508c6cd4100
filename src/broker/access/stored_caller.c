/* SPDX-License-Identifier: Apache-2.0 */
/* Stores a caller as text, and recreates the caller for each check. */
#include "broker/access/stored_caller.h"

#include "broker/core/broker_private.h"
#include "identity/user_groups.h"

#include <inttypes.h>
#include <stdlib.h>

/* The positions of the fields in the stored form. */
enum { AT_OWNER = 2, AT_ADDRESS = 19, AT_NAME = AT_ADDRESS + 2 * ESK_CLIENT_ADDRESS_BYTES + 1 };

void esk_caller_store(const struct esk_caller *caller, struct esk_buffer *out) {
    const struct esk_slice name = esk_caller_name(caller);
    esk_buffer_format(out, "%u:%016" PRIx64 ":%016" PRIx64 "%016" PRIx64 ":",
                      (unsigned)caller->source, caller->owner, esk_load_u64(caller->address),
                      esk_load_u64(caller->address + sizeof(uint64_t)));
    if (caller->keyless_name != nullptr) {
        esk_buffer_append(out, name.data, name.size);
    }
    if (caller->groups != nullptr) {
        esk_buffer_append(out, caller->groups->data, caller->groups->size);
    }
}

static uint64_t read_hexadecimal(const uint8_t *text) {
    char digits[2 * sizeof(uint64_t) + 1] = "";
    memcpy(digits, text, sizeof digits - 1);
    return strtoull(digits, nullptr, 16);
}

/* Checks the caller from its stored address, and releases it. */
static bool check_once(struct esk_caller caller, struct esk_slice stored, enum esk_action action,
                       struct esk_slice topic) {
    uint8_t address[ESK_CLIENT_ADDRESS_BYTES];
    for (size_t at = 0; at < sizeof address; at += sizeof(uint64_t)) {
        esk_store_u64(address + at, read_hexadecimal(stored.data + AT_ADDRESS + 2 * at));
    }
    esk_caller_set_address(&caller, address);
    bool is_allowed = esk_caller_may(&caller, action, topic);
    esk_caller_release(&caller);
    return is_allowed;
}

static bool any_key_may(const struct esk_broker_shard *shard, struct esk_slice stored,
                        enum esk_action action, struct esk_slice topic) {
    uint64_t owner = read_hexadecimal(stored.data + AT_OWNER);
    void *value;
    for (size_t position = 0;
         esk_u64_map_next(&shard->catalogue.keys.by_id, &position, nullptr, &value);) {
        struct esk_key *key = value;
        if (key->about.owner == owner &&
            !esk_key_has_expired(key, esk_wall_ms(shard->broker->options.platform)) &&
            check_once(esk_broker_caller_of(shard, key), stored, action, topic)) {
            return true;
        }
    }
    return false;
}

bool esk_stored_caller_may(const struct esk_broker_shard *shard, struct esk_slice stored,
                           enum esk_action action, struct esk_slice topic) {
    struct esk_caller caller;
    struct esk_error error;
    if (stored.size < AT_NAME) {
        return false;
    }
    int source = stored.data[0] - '0';
    if (source == ESK_PRINCIPAL_ANONYMOUS || !esk_broker_auth_required(shard)) {
        return check_once(esk_broker_caller_anonymous(shard), stored, action, topic);
    }
    if (source == ESK_PRINCIPAL_KEY) {
        return any_key_may(shard, stored, action, topic);
    }
    if (source == ESK_PRINCIPAL_CLUSTER_KEY) {
        return check_once(esk_broker_caller_of_cluster_key(shard), stored, action, topic);
    }
    size_t end = AT_NAME;
    while (end < stored.size && stored.data[end] != ESK_USER_GROUP_SEPARATOR) {
        end++;
    }
    if (source < ESK_PRINCIPAL_CERTIFICATE || source > ESK_PRINCIPAL_FILE ||
        esk_broker_caller_keyless(shard, (enum esk_principal_source)source,
                                  esk_slice(stored.data + AT_NAME, end - AT_NAME), &caller,
                                  &error) != ESK_OK) {
        return false;
    }
    esk_broker_caller_set_groups(shard, &caller, esk_slice(stored.data + end, stored.size - end));
    return check_once(caller, stored, action, topic);
}
