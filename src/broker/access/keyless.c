/* SPDX-License-Identifier: Apache-2.0 */
/* Creates the callers that have no API key: the users that a certificate, a token or a file names,
 * and User:ANONYMOUS. */
#include "broker/access/caller.h"

#include "base/assert.h"
#include "base/hash.h"
#include "broker/access/keys_private.h"
#include "identity/user_groups.h"
#include "security/file_users.h"

/* The OIDC provider's users may choose their names, so a name that the broker has given to somebody
 * else must not bring that user's rights. */
static bool is_taken(const struct esk_broker_shard *shard, struct esk_slice name) {
    const struct esk_file_user *const *lists = shard->broker->options.file_users;
    bool is_found = esk_map_get(&shard->catalogue.keys.by_name, name) != nullptr;
    for (; !is_found && lists != nullptr && *lists != nullptr; lists++) {
        is_found = esk_file_user_find(*lists, name) != nullptr;
    }
    return is_found;
}

struct esk_caller eski_caller_without_key(const struct esk_broker_shard *shard,
                                          enum esk_principal_source source, struct esk_slice name) {
    const struct esk_broker_options *options = &shard->broker->options;
    const bool has_taken_name =
        source == ESK_PRINCIPAL_TOKEN && !options->has_user_prefix && is_taken(shard, name);
    return (struct esk_caller){
        .owner = esk_principal_owner(source, name),
        /* Only the list "*" has the empty name. */
        .admin =
            esk_super_users_have(options->super_users, has_taken_name ? esk_slice("", 0) : name),
        .has_taken_name = has_taken_name,
        .acls = shard->catalogue.acls.table,
        .keys = options->auth_required ? &shard->catalogue.keys : nullptr,
        .source = source,
        .keyless_name = source == ESK_PRINCIPAL_ANONYMOUS ? nullptr : esk_block_copy(name),
    };
}

static struct esk_caller caller_of(const struct esk_broker_shard *shard,
                                   enum esk_principal_source source, struct esk_slice name) {
    struct esk_caller caller = eski_caller_without_key(shard, source, name);
    if (!shard->broker->options.auth_required) {
        caller.owner = 0;
        caller.admin = true;
    }
    return caller;
}

enum esk_err esk_broker_caller_keyless(const struct esk_broker_shard *shard,
                                       enum esk_principal_source source, struct esk_slice name,
                                       struct esk_caller *caller, struct esk_error *error) {
    ESK_ASSERT(source >= ESK_PRINCIPAL_CERTIFICATE);
    struct esk_error reason;
    *caller = (struct esk_caller){0};
    if (esk_principal_name_check(name, &reason) != ESK_OK) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED, "the %s names no valid user: %s",
                        esk_principal_source_name(source), reason.text);
    }
    *caller = caller_of(shard, source, name);
    /* Only a key that an earlier release created can have an id in the keyless range. */
    if (!caller->admin && !esk_keys_is_keyless_owner(&shard->catalogue.keys, caller->owner)) {
        esk_caller_release(caller);
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                        "the user's owner id is the id of a key; use another user name");
    }
    return ESK_OK;
}

struct esk_caller esk_broker_caller_of_cluster_key(const struct esk_broker_shard *shard) {
    struct esk_caller caller =
        caller_of(shard, ESK_PRINCIPAL_CLUSTER_KEY, esk_slice_text("cluster-key"));
    caller.admin = true;
    return caller;
}

void esk_broker_caller_set_groups(const struct esk_broker_shard *shard, struct esk_caller *caller,
                                  struct esk_slice groups) {
    const char *admins = shard->broker->options.admin_groups;
    ESK_ASSERT(caller->groups == nullptr);
    caller->groups = groups.size > 0 ? esk_block_copy(groups) : nullptr;
    for (struct esk_slice name; admins != nullptr && esk_user_groups_next(&groups, &name);) {
        caller->admin |= esk_comma_list_has(admins, name);
    }
}

uint64_t esk_caller_client_id(const struct esk_caller *caller) {
    if (caller == nullptr) {
        return 0;
    }
    return caller->owner != 0 ? caller->owner : esk_hash64(caller->address, sizeof caller->address);
}

struct esk_caller esk_broker_caller_anonymous(const struct esk_broker_shard *shard) {
    return caller_of(shard, ESK_PRINCIPAL_ANONYMOUS, esk_slice_text(ESK_PRINCIPAL_ANONYMOUS_NAME));
}
