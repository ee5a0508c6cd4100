/* SPDX-License-Identifier: Apache-2.0 */
/* Decides who may create and use a queue; see queue_rights.h. As in ownerless.c, a request names
 * neither the key nor the client's address, so an ALLOW for a particular host does not count. */
#include "broker/groups/queue_rights.h"

#include "broker/groups/coordinator_private.h"

bool esk_queue_is_prepared(const struct esk_broker_shard *coordinator, struct esk_slice group) {
    if (esk_owners_find(&coordinator->catalogue.owners, group) != 0) {
        return false;
    }
    const uint32_t partition =
        esk_offsets_partition(group, coordinator->broker->options.offset_partitions);
    const struct esk_consumer_group_state *state =
        esk_offsets_group(coordinator->owned->offsets[partition], group);
    return eski_is_queue(state, eski_consumer_group_find(coordinator, group)) ||
           (state == nullptr &&
            esk_queue_has_settings(&coordinator->catalogue.group_settings, group));
}

bool esk_queue_is_open(const struct esk_broker_shard *shard, struct esk_slice group) {
    return esk_acl_table_is_open(shard->catalogue.acls.table, ESK_RESOURCE_GROUP, group);
}

/* During a rotation, either key's right is enough, so that a new key takes nothing from the old. */
static bool owner_writes(const struct esk_catalogue *catalogue, uint64_t owner,
                         struct esk_slice topic) {
    void *value;
    for (size_t at = 0; esk_u64_map_next(&catalogue->keys.by_id, &at, nullptr, &value);) {
        struct esk_key *key = value;
        const struct esk_caller caller = {
            .key_id = key->about.id, .key = key, .acls = catalogue->acls.table};
        if (key->about.owner == owner && esk_caller_may(&caller, ESK_ACTION_WRITE, topic)) {
            return true;
        }
    }
    return false;
}

bool esk_queue_is_claimed_by_reader(const struct esk_broker_shard *shard,
                                    const struct esk_group_request *request,
                                    struct esk_slice topic) {
    const struct esk_catalogue *catalogue = &shard->catalogue;
    const uint64_t owner = esk_owners_find(&catalogue->owners, request->group);
    if (owner == 0 || owner == request->owner || esk_queue_is_open(shard, request->group)) {
        return false;
    }
    void *value;
    for (size_t at = 0; esk_u64_map_next(&catalogue->keys.by_id, &at, nullptr, &value);) {
        if (((const struct esk_key *)value)->about.owner == owner) {
            return !owner_writes(catalogue, owner, topic);
        }
    }
    return false;
}

enum esk_err esk_queue_check_creation(const struct esk_broker_shard *coordinator,
                                      struct esk_group_request *request, uint64_t topic_id) {
    const struct esk_catalogue *catalogue = &coordinator->catalogue;
    const struct esk_topic *topic = esk_catalogue_topic(catalogue, topic_id);
    if (request->admin && topic != nullptr &&
        esk_queue_is_claimed_by_reader(coordinator, request,
                                       esk_slice(topic->name, topic->name_size))) {
        return esk_queue_refuse_claimed_name(request->group, &request->error);
    }
    if (request->admin || esk_queue_is_open(coordinator, request->group)) {
        return ESK_OK;
    }
    if (topic_id >= catalogue->next_group) {
        return esk_fail(&request->error, ESK_ERR_UNAVAILABLE,
                        "the queue's coordinator does not know the topic yet; try again");
    }
    return topic != nullptr &&
                   owner_writes(catalogue, request->owner, esk_slice(topic->name, topic->name_size))
               ? ESK_OK
               : esk_queue_refuse_creation(request->group, &request->error);
}

enum esk_err esk_queue_refuse_creation(struct esk_slice group, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_FORBIDDEN,
                    "the queue '%.*s' does not exist, and creating it needs write on its topic; "
                    "ask an admin to run " ESK_WORKER_COMMAND,
                    (int)group.size, (const char *)group.data);
}

enum esk_err esk_queue_refuse_claim(struct esk_slice group, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_FORBIDDEN,
                    "the queue '%.*s' has no owner, so its workers need an ACL; ask an admin to "
                    "run " ESK_WORKER_COMMAND,
                    (int)group.size, (const char *)group.data);
}
