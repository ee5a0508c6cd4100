/* SPDX-License-Identifier: Apache-2.0 */
/* Who may use a queue. A worker's acknowledgement removes a job for all other workers, so the right
 * to read a topic never makes a key the owner of a queue:
 *
 *   - A key creates a queue, or adds a topic to its queue, only if it may write to or create that
 *     topic, or is a named worker. Nor does an admin do either for a key without such a right.
 *   - A queue that has no owner is *prepared*: by an admin, a mirror or a restore, or while
 *     authentication was off. Nobody claims it, and its workers need an ACL. A name that has only
 *     the settings of a queue is prepared too.
 *   - The commits of QUEUE.redrive decide which dead jobs return, so only the queue's owner or a
 *     worker may claim that group. A queue gets no dead-letter topic while another key owns it.
 *
 * Every coordinator op passes eski_consumer_group_authorize, which refuses these claims, so a new
 * request needs no check of its own. No function blocks. */
#pragma once

#include "broker/access/authorizer.h"
#include "broker/groups/request.h"
#include "catalogue/settings/queue_settings.h"

#include <stdio.h>

struct esk_consumer_group_state;

#define ESK_WORKER_COMMAND "`esk queue create GROUP TOPIC --worker NAME`"

/* Call this and esk_queue_check_creation in the loop of the group's coordinator. */
bool esk_queue_is_prepared(const struct esk_broker_shard *coordinator, struct esk_slice group);
/* Returns whether --allow-without-acl lets everybody use the group. */
bool esk_queue_is_open(const struct esk_broker_shard *shard, struct esk_slice group);
/* Returns whether the group's name belongs to a key that is not the request's, is no named worker,
 * and may not write to the topic. That key would own a new queue with the name. */
bool esk_queue_is_claimed_by_reader(const struct esk_broker_shard *shard,
                                    const struct esk_group_request *request,
                                    struct esk_slice topic);
/* Checks that the request may create its queue with jobs from the topic that has this id. Returns
 * ESK_OK, ESK_ERR_FORBIDDEN, or ESK_ERR_UNAVAILABLE if this shard does not know the topic yet. */
enum esk_err esk_queue_check_creation(const struct esk_broker_shard *coordinator,
                                      struct esk_group_request *request, uint64_t topic_id);
/* Works like esk_queue_check_creation for a queue that exists, and passes a topic that the queue
 * has read before. `state` may be nullptr. */
enum esk_err esk_queue_check_topic(const struct esk_broker_shard *coordinator,
                                   struct esk_group_request *request,
                                   const struct esk_consumer_group_state *state, uint64_t topic_id);
/* Returns ESK_ERR_FORBIDDEN if `group` records a queue's redrives, and `owner` may not claim it. */
enum esk_err esk_queue_check_redrive_claim(const struct esk_broker_shard *shard,
                                           struct esk_slice group, uint64_t owner,
                                           struct esk_error *error);
/* Returns ESK_ERR_CONFLICT if the request's queue has no dead-letter topic yet, and the group that
 * would record its redrives belongs to a key that could not claim that group. */
enum esk_err esk_queue_check_redrive_owner(const struct esk_broker_shard *shard,
                                           const struct esk_group_request *request,
                                           struct esk_error *error);

/* These fill in the error for a key that may not create the queue, or not use a prepared queue, and
 * return ESK_ERR_FORBIDDEN. */
enum esk_err esk_queue_refuse_creation(struct esk_slice group, struct esk_error *error);
enum esk_err esk_queue_refuse_claim(struct esk_slice group, struct esk_error *error);
static inline enum esk_err esk_queue_refuse_claimed_name(struct esk_slice group,
                                                         struct esk_error *error) {
    return esk_fail(error, ESK_ERR_FORBIDDEN,
                    "the name '%.*s' belongs to a key that may not write to the topic, and that "
                    "would own the queue; choose another name, or free it with `esk group delete`",
                    (int)group.size, (const char *)group.data);
}
/* Adds the remedy to the error with which a worker was refused the group, unless a DENY matches.
 * `caller` may be nullptr. */
static inline void esk_queue_advise_worker(const struct esk_caller *caller, struct esk_slice group,
                                           struct esk_error *error) {
    if (caller == nullptr ||
        !esk_caller_is_denied(caller, ESK_ACL_READ, ESK_RESOURCE_GROUP, group)) {
        const size_t size = strlen(error->text);
        (void)snprintf(error->text + size, sizeof error->text - size,
                       "; to become a worker, ask an admin to run " ESK_WORKER_COMMAND);
    }
}
