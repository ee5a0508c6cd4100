/* SPDX-License-Identifier: Apache-2.0 */
/* Decides who may create and use a queue; see queue_rights.h. As in ownerless.c, a request names
 * neither the key nor the client's address, so an ALLOW for a particular host does not count. */
#include "broker/groups/queue_rights.h"

#include "broker/groups/coordinator_private.h"
#include "broker/groups/redrive_groups.h"
#include "broker/groups/settings.h"
#include "groups/offsets/awaited_topics.h"

#include <stdlib.h>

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
static bool owner_may(const struct esk_catalogue *catalogue, uint64_t owner,
                      enum esk_acl_operation operation, enum esk_acl_resource resource,
                      struct esk_slice name) {
    void *value;
    for (size_t at = 0; esk_u64_map_next(&catalogue->keys.by_id, &at, nullptr, &value);) {
        struct esk_key *key = value;
        const struct esk_caller caller = {
            .key_id = key->about.id, .key = key, .acls = catalogue->acls.table};
        if (key->about.owner == owner &&
            esk_rule_permits(esk_authorize(&caller, operation, resource, name, nullptr))) {
            return true;
        }
    }
    return false;
}

static bool is_worker(const struct esk_catalogue *catalogue, uint64_t owner,
                      struct esk_slice queue) {
    return owner_may(catalogue, owner, ESK_ACL_READ, ESK_RESOURCE_GROUP, queue);
}

/* The right to create the topic is that to set up its queue. */
static bool may_get_jobs(const struct esk_catalogue *catalogue, uint64_t owner,
                         struct esk_slice queue, struct esk_slice topic) {
    return owner_may(catalogue, owner, ESK_ACL_WRITE, ESK_RESOURCE_TOPIC, topic) ||
           owner_may(catalogue, owner, ESK_ACL_CREATE, ESK_RESOURCE_TOPIC, topic) ||
           owner_may(catalogue, owner, ESK_ACL_CREATE, ESK_RESOURCE_CLUSTER, topic) ||
           is_worker(catalogue, owner, queue);
}

static bool has_key(const struct esk_catalogue *catalogue, uint64_t owner) {
    void *value;
    for (size_t at = 0; esk_u64_map_next(&catalogue->keys.by_id, &at, nullptr, &value);) {
        if (((const struct esk_key *)value)->about.owner == owner) {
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
    return owner != 0 && owner != request->owner && !esk_queue_is_open(shard, request->group) &&
           has_key(catalogue, owner) && !may_get_jobs(catalogue, owner, request->group, topic);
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
    return topic != nullptr && may_get_jobs(catalogue, request->owner, request->group,
                                            esk_slice(topic->name, topic->name_size))
               ? ESK_OK
               : esk_queue_refuse_creation(request->group, &request->error);
}

/* A topic that was created again under its name is no new topic of the queue. Until the deletion
 * reaches the offset partition, the queue still has its positions in the old topic. */
static bool is_awaited(const struct esk_catalogue *catalogue,
                       const struct esk_consumer_group_state *state,
                       const struct esk_topic *topic) {
    const struct esk_commits *commits = &state->commits;
    for (size_t i = 0; i < commits->count;
         i = esk_commits_position(commits, commits->items[i].topic + 1, 0)) {
        const struct esk_topic *old = esk_catalogue_topic(catalogue, commits->items[i].topic);
        if (old != nullptr && strcmp(old->name, topic->name) == 0) {
            return true;
        }
    }
    for (struct esk_slice names = esk_awaited_topics(state), name; esk_texts_next(&names, &name);) {
        if (esk_slice_equal(name, esk_slice(topic->name, topic->name_size))) {
            return true;
        }
    }
    return false;
}

enum esk_err esk_queue_check_topic(const struct esk_broker_shard *coordinator,
                                   struct esk_group_request *request,
                                   const struct esk_consumer_group_state *state,
                                   uint64_t topic_id) {
    if (state != nullptr && !esk_topic_is_new_to(state, topic_id)) {
        return ESK_OK;
    }
    const struct esk_topic *topic = esk_catalogue_topic(&coordinator->catalogue, topic_id);
    const bool is_gone =
        topic != nullptr ? topic->deleted : topic_id < coordinator->catalogue.next_group;
    if (is_gone || (topic != nullptr && state != nullptr &&
                    is_awaited(&coordinator->catalogue, state, topic))) {
        return ESK_OK;
    }
    const enum esk_err err = esk_queue_check_creation(coordinator, request, topic_id);
    return err != ESK_ERR_FORBIDDEN || topic == nullptr
               ? err
               : esk_fail(
                     &request->error, err,
                     "the queue does not read the topic '%.100s', and adding it needs write on "
                     "that topic for the queue's owner; ask an admin to set up another queue "
                     "with " ESK_WORKER_COMMAND,
                     topic->name);
}

static bool may_record_redrives(const struct esk_broker_shard *shard, struct esk_slice queue,
                                uint64_t owner) {
    const uint64_t queue_owner = esk_owners_find(&shard->catalogue.owners, queue);
    return queue_owner == owner || (queue_owner == 0 && esk_queue_is_open(shard, queue)) ||
           is_worker(&shard->catalogue, owner, queue);
}

enum esk_err esk_queue_check_redrive_claim(const struct esk_broker_shard *shard,
                                           struct esk_slice group, uint64_t owner,
                                           struct esk_error *error) {
    const struct esk_slice queue = esk_redrive_group_queue(group);
    return !esk_queue_has_letter_settings(shard, queue) || may_record_redrives(shard, queue, owner)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_FORBIDDEN,
                          "the group records the redrives of the queue '%.*s'; using it needs that "
                          "queue's owner, a worker, or an ACL on the group",
                          (int)queue.size, (const char *)queue.data);
}

enum esk_err esk_queue_check_redrive_owner(const struct esk_broker_shard *shard,
                                           const struct esk_group_request *request,
                                           struct esk_error *error) {
    const struct esk_slice queue = request->group;
    char *name =
        esk_text_format("%.*s" ESK_REDRIVE_SUFFIX, (int)queue.size, (const char *)queue.data);
    const uint64_t owner = esk_owners_find(&shard->catalogue.owners, esk_slice_text(name));
    enum esk_err err = ESK_OK;
    if (owner != 0 && owner != request->owner && has_key(&shard->catalogue, owner) &&
        esk_broker_dead_letter_topic(shard, queue).size == 0 &&
        !may_record_redrives(shard, queue, owner)) {
        err = esk_fail(error, ESK_ERR_CONFLICT,
                       "the group '%s' would record the queue's redrives, but belongs to another "
                       "key; choose another name, or free that one with `esk group delete`",
                       name);
    }
    free(name);
    return err;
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
