/* SPDX-License-Identifier: Apache-2.0 */
/* Records which API key owns a group, or that the group is used through ACLs. The first join or
 * commit creates the owner row in the catalogue. The coordinator checks the row again before it
 * writes, so that nothing is written to a group that has meanwhile been deleted and taken by
 * another key. */
#include "broker/groups/membership_private.h"

#include "base/list.h"
#include "broker/metadata/change_batch.h"
#include "model/limits.h"
#include "observe/limits.h"

/* The number of groups that may have an owner row regardless of --memory. An owner row outlives a
 * failed first join, and a group whose topics were deleted. The memory budget for groups therefore
 * does not bound the number of rows, and they have their own limit. */
#define OWNERS_MIN 10000
#define OWNER_BYTES 4096 /* One further row is allowed per this many bytes of --memory. */

enum eski_ownership eski_consumer_group_ownership(const struct esk_broker_shard *shard,
                                                  struct esk_slice group, uint64_t owner,
                                                  bool admin) {
    uint64_t row = esk_owners_find(&shard->catalogue.owners, group);
    if (row == owner) {
        return ESKI_OWNED;
    }
    /* With an owner id that no key has, ACLs have decided; see struct esk_group_access. */
    if (row == 0 && (!esk_keys_is_keyless_owner(&shard->catalogue.keys, owner) || admin)) {
        return ESKI_UNOWNED;
    }
    return admin ? ESKI_OWNED : ESKI_FOREIGN;
}

enum esk_err eski_foreign_group_error(struct esk_slice group, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_FORBIDDEN, "group '%.*s' belongs to another key or user",
                    group.size > ESK_ID_BYTES_MAX ? ESK_ID_BYTES_MAX : (int)group.size,
                    (const char *)group.data);
}

enum esk_err eski_unknown_group_error(struct esk_slice group, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_NOT_FOUND, "group '%.*s' does not exist", (int)group.size,
                    (const char *)group.data);
}

enum esk_err eski_queue_conflict(enum esk_err err, struct esk_error *error) {
    return esk_fail(error, err,
                    "the group is a share group, so its records must be taken and acknowledged; a "
                    "consumer group needs another name");
}

enum esk_err eski_classic_conflict(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CONFLICT,
                    "the group has members that joined by Kafka's protocol; stop them first");
}

enum esk_err eski_check_new_name(struct esk_slice group, struct esk_error *error) {
    if (esk_slice_equal(group, esk_slice_text(".")) ||
        esk_slice_equal(group, esk_slice_text(".."))) {
        return esk_fail(error, ESK_ERR_GROUP_NAME,
                        "group must not be '.' or '..': clients drop these from a path");
    }
    return ESK_OK;
}

static enum esk_err decide_owner(struct esk_change *change, const struct esk_catalogue *catalogue,
                                 struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct eski_owner_assignment *owner_assignment =
        ESK_CONTAINER(change, struct eski_owner_assignment, change);
    if (!esk_change_claim(change, ESK_CLAIM_GROUP, owner_assignment->group) ||
        esk_change_postpone_at_limit(change, catalogue->owners.groups.count,
                                     owner_assignment->owners_max)) {
        return ESK_ERR_AGAIN;
    }
    uint64_t row = esk_owners_find(&catalogue->owners, owner_assignment->group);
    if (row == 0 && owner_assignment->is_new_group &&
        catalogue->owners.groups.count >= owner_assignment->owners_max) {
        esk_limit_refuse(ESK_LIMIT_GROUP_OWNERS);
        return esk_fail(error, ESK_ERR_LIMIT,
                        "too many groups belong to keys; delete unused groups or raise --memory");
    }
    if (row == 0) {
        entry->kind = ESK_CATALOGUE_GROUP_OWNED;
        entry->group_owned = (struct esk_catalogue_group_owned){
            owner_assignment->owner, owner_assignment->group, owner_assignment->is_adopted};
        return ESK_OK;
    }
    if (row != owner_assignment->owner && !owner_assignment->admin) {
        return eski_foreign_group_error(owner_assignment->group, error);
    }
    return ESK_OK;
}

static void done(struct esk_change *change, enum esk_err err) {
    struct eski_owner_assignment *owner_assignment =
        ESK_CONTAINER(change, struct eski_owner_assignment, change);
    owner_assignment->done(owner_assignment, err);
}

uint64_t eski_consumer_group_owners_max(const struct esk_broker *broker) {
    return OWNERS_MIN + broker->options.memory_bytes / OWNER_BYTES;
}

void eski_owner_assignment_start(struct esk_broker_shard *home,
                                 struct eski_owner_assignment *owner_assignment) {
    owner_assignment->owners_max = eski_consumer_group_owners_max(home->broker);
    owner_assignment->change =
        (struct esk_change){.decide = decide_owner, .done = done, .may_batch = true};
    esk_change_submit(home, &owner_assignment->change);
}
