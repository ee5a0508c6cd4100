/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps one user from filling the registry. A user's share is what the subjects that the user may
 * write hold, and it may grow until it equals the room that is left for all users. Users who have
 * stored little can therefore always register, and the last part is kept for administrators. */
#include "broker/registry/schemas_private.h"

#include "broker/access/authorizer.h"
#include "observe/limits.h"

#define USERS_BYTES_MAX (ESK_SCHEMAS_BYTES_MAX - (8u << 20))

static bool exceeds_share(const struct esk_schemas *schemas, const struct esk_caller *caller,
                          uint64_t added_bytes) {
    uint64_t used =
        schemas->bytes + schemas->version_count * ESK_SCHEMA_OVERHEAD_BYTES + added_bytes;
    if (used <= USERS_BYTES_MAX / 2 || used > USERS_BYTES_MAX) {
        return used > USERS_BYTES_MAX;
    }
    uint64_t share = added_bytes;
    struct esk_slice name;
    void *subject;
    for (size_t at = 0; used + share <= USERS_BYTES_MAX &&
                        esk_map_next(&schemas->subjects, &at, &name, &subject);) {
        if (esk_caller_is_allowed_subject_itself(caller, ESK_ACL_WRITE, name)) {
            share += ((const struct esk_subject *)subject)->bytes;
        }
    }
    return used + share > USERS_BYTES_MAX;
}

enum esk_err eski_schema_check_room(const struct esk_schema_operation *operation,
                                    const struct esk_schemas *schemas, struct esk_error *error) {
    const struct esk_caller *caller = operation->caller;
    const uint64_t bytes = operation->text.size + operation->links.size;
    if (bytes > ESK_SCHEMAS_BYTES_MAX - schemas->bytes) {
        esk_limit_refuse(ESK_LIMIT_SCHEMA_REGISTRY);
        return esk_fail(
            error, ESK_ERR_NO_SPACE,
            "the schema registry is full: it holds %u MiB; permanently delete unused versions",
            ESK_SCHEMAS_BYTES_MAX >> 20);
    }
    if (caller != nullptr && esk_authorize_cluster(caller, ESK_ACL_ALTER, nullptr) != ESK_OK &&
        exceeds_share(schemas, caller, bytes + ESK_SCHEMA_OVERHEAD_BYTES)) {
        esk_limit_refuse(ESK_LIMIT_SCHEMA_REGISTRY);
        return esk_fail(
            error, ESK_ERR_NO_SPACE,
            "the subjects that this user may write would hold more than the room that "
            "is left for others; delete versions permanently, or let an admin register");
    }
    return ESK_OK;
}
