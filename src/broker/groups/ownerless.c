/* SPDX-License-Identifier: Apache-2.0 */
/* Decides who may use a group that has no owner, because it was created while authentication was
 * off or was restored from tiered storage. The first key to use such a group becomes its owner, so
 * the key must be allowed to read every topic that the group reads. No key can claim a group that
 * may have been used through an ACL. Somebody else has built such a group's state, so the key may
 * neither seek nor delete the group, before or after its claim. A queue is never claimed
 * (queue_rights.h).
 *
 * A request names the owner and not the key. While a key is being rotated, the old key and its
 * replacement have the same owner and share their groups, so both need the grants. A request does
 * not carry the client's address either, so an ALLOW for a particular host does not count here. */
#include "broker/groups/coordinator_private.h"

#include "broker/access/authorizer.h"
#include "broker/groups/queue_rights.h"
#include "queues/members.h"

/* Adds a topic name to `names`, a map that is used as a set. */
static void add_name(struct esk_map *names, struct esk_slice name) {
    esk_map_put(names, name, names);
}

static void add_committed_topics(const struct esk_broker_shard *shard,
                                 const struct esk_commits *commits, struct esk_map *names) {
    for (size_t i = 0; i < commits->count;
         i = esk_commits_position(commits, commits->items[i].topic + 1, 0)) {
        const struct esk_topic *topic =
            esk_catalogue_topic(&shard->catalogue, commits->items[i].topic);
        if (topic != nullptr && !topic->deleted) {
            add_name(names, esk_slice(topic->name, topic->name_size));
        }
    }
}

static void add_subscribed_topics(const struct esk_broker_shard *shard,
                                  const struct esk_consumer_group_state *state,
                                  const struct eski_consumer_group *group, struct esk_map *names) {
    struct esk_u64_map topics = {0};
    void *value;
    eski_consumer_group_subscribed_topics(shard, state, group, &topics);
    for (size_t position = 0; esk_u64_map_next(&topics, &position, nullptr, &value);) {
        const struct esk_topic *topic = value;
        add_name(names, esk_slice(topic->name, topic->name_size));
    }
    esk_u64_map_fini(&topics);
    if (group == nullptr || group->queue_members == nullptr) {
        return;
    }
    for (size_t position = 0; esk_map_next(group->queue_members, &position, nullptr, &value);) {
        const struct esk_queue_member *member = value;
        for (int32_t t = 0; t < member->topic_count; t++) {
            add_name(names, member->topics[t]);
        }
    }
}

static bool key_reads_all(const struct esk_catalogue *catalogue, struct esk_key *key,
                          const struct esk_map *names) {
    const struct esk_caller caller = {
        .key_id = key->about.id, .key = key, .acls = catalogue->acls.table};
    struct esk_slice name;
    void *value;
    for (size_t position = 0; !key->admin && esk_map_next(names, &position, &name, &value);) {
        if (esk_authorize_topic(&caller, ESK_ACL_READ, name, nullptr) != ESK_OK) {
            return false;
        }
    }
    return true;
}

static bool owner_reads_all(const struct esk_catalogue *catalogue, uint64_t owner,
                            const struct esk_map *names) {
    bool has_key = false;
    void *value;
    for (size_t position = 0;
         esk_u64_map_next(&catalogue->keys.by_id, &position, nullptr, &value);) {
        struct esk_key *key = value;
        if (key->about.owner == owner && !key_reads_all(catalogue, key, names)) {
            return false;
        }
        has_key |= key->about.owner == owner;
    }
    return has_key;
}

static const struct esk_offsets *offsets_of(const struct esk_broker_shard *coordinator,
                                            struct esk_slice group) {
    return coordinator->owned
        ->offsets[esk_offsets_partition(group, coordinator->broker->options.offset_partitions)];
}

/* Returns whether the group has state of unknown origin, and an ACL lets somebody use the group. */
static bool may_be_used_through_acl(const struct esk_broker_shard *coordinator,
                                    struct esk_slice name) {
    const struct esk_offsets *offsets = offsets_of(coordinator, name);
    return !esk_owners_has_row(&coordinator->catalogue.owners, name) &&
           (esk_offsets_group(offsets, name) != nullptr ||
            esk_staged_has_group(&offsets->staged, name)) &&
           esk_acl_table_allows_somebody(coordinator->catalogue.acls.table, ESK_RESOURCE_GROUP,
                                         name);
}

uint64_t eski_consumer_group_next_owner(const struct esk_broker_shard *coordinator,
                                        struct esk_slice group, uint64_t owner) {
    if (owner == 0) {
        return ESK_OWNER_AWAITED;
    }
    bool is_of_acls = esk_keys_is_keyless_owner(&coordinator->catalogue.keys, owner) ||
                      may_be_used_through_acl(coordinator, group) ||
                      esk_queue_is_prepared(coordinator, group);
    return is_of_acls ? ESK_OWNER_ACLS : owner;
}

static enum esk_err refuse_foreign(const struct esk_broker_shard *coordinator,
                                   struct esk_slice group, struct esk_error *error) {
    const enum esk_err err = eski_foreign_group_error(group, error);
    if (eski_is_queue(esk_offsets_group(offsets_of(coordinator, group), group), nullptr)) {
        esk_queue_advise_worker(nullptr, group, error);
    }
    return err;
}

enum esk_err eski_consumer_group_authorize(const struct esk_broker_shard *coordinator,
                                           struct esk_slice group, uint64_t owner, bool admin,
                                           struct esk_error *error) {
    enum eski_ownership ownership = eski_consumer_group_ownership(coordinator, group, owner, admin);
    if (ownership == ESKI_FOREIGN &&
        esk_keys_is_keyless_owner(&coordinator->catalogue.keys, owner)) {
        return esk_fail(
            error, ESK_ERR_FORBIDDEN,
            "the ACLs do not allow this use of the group; ask an admin for an ACL on the group");
    }
    if (ownership == ESKI_FOREIGN) {
        return refuse_foreign(coordinator, group, error);
    }
    if (ownership == ESKI_OWNED || admin) {
        return ESK_OK;
    }
    if (esk_queue_is_prepared(coordinator, group)) {
        return esk_queue_is_open(coordinator, group) ? ESK_OK
                                                     : esk_queue_refuse_claim(group, error);
    }
    if (esk_queue_check_redrive_claim(coordinator, group, owner, error) != ESK_OK) {
        return ESK_ERR_FORBIDDEN;
    }
    if (may_be_used_through_acl(coordinator, group)) {
        return esk_fail(error, ESK_ERR_FORBIDDEN,
                        "group '%.*s' has no owner, and an ACL lets another user use it; you "
                        "need an ACL too",
                        (int)group.size, (const char *)group.data);
    }
    static const struct esk_commits none;
    const struct esk_offsets *offsets = offsets_of(coordinator, group);
    const struct esk_consumer_group_state *state = esk_offsets_group(offsets, group);
    struct esk_commits staged = esk_staged_overlay(&offsets->staged, group, &none);
    struct esk_map names = {0};
    add_committed_topics(coordinator, state != nullptr ? &state->commits : &none, &names);
    add_committed_topics(coordinator, &staged, &names);
    add_subscribed_topics(coordinator, state, eski_consumer_group_find(coordinator, group), &names);
    bool is_allowed = names.count == 0 || owner_reads_all(&coordinator->catalogue, owner, &names);
    esk_commits_fini(&staged);
    esk_map_fini(&names);
    return is_allowed ? ESK_OK
                      : esk_fail(error, ESK_ERR_FORBIDDEN,
                                 "group '%.*s' has no owner; to use it, you need read on every "
                                 "topic that the group has commits for or subscribes to",
                                 (int)group.size, (const char *)group.data);
}

bool eski_consumer_group_has_state(const struct esk_broker_shard *coordinator,
                                   struct esk_slice group) {
    const struct esk_offsets *offsets = offsets_of(coordinator, group);
    return esk_offsets_group(offsets, group) != nullptr ||
           esk_staged_has_group(&offsets->staged, group) ||
           esk_owners_has_row(&coordinator->catalogue.owners, group);
}

enum esk_err eski_consumer_group_authorize_control(const struct esk_broker_shard *coordinator,
                                                   struct esk_slice group, uint64_t owner,
                                                   bool admin, struct esk_error *error) {
    const struct esk_owners *owners = &coordinator->catalogue.owners;
    const bool is_own = esk_owners_find(owners, group) == owner
                            ? !esk_owners_is_adopted(owners, group)
                            : !eski_consumer_group_has_state(coordinator, group);
    return admin || is_own ? ESK_OK
                           : esk_fail(error, ESK_ERR_FORBIDDEN,
                                      "you did not create the group '%.*s'; to move or delete its "
                                      "offsets, use an admin key, or ask for an ACL on the group",
                                      (int)group.size, (const char *)group.data);
}
