/* SPDX-License-Identifier: Apache-2.0 */
/* The quotas of Kafka's clients. A request is charged to the most specific quota that matches its
 * user and its client id. An API key's own quota (see quotas.h) counts as the quota of its user.
 * Each node enforces a quota for the traffic that it serves (client_throttle.h). All functions run
 * in the shard's loop. */
#pragma once

#include "broker/access/key_edit.h"
#include "broker/access/quotas.h"
#include "broker/metadata/changes.h"

/* Returns the client quota that applies to a request, or nullptr if the caller's API key decides.
 */
const struct esk_client_quota *esk_client_quota_find(const struct esk_broker_shard *shard,
                                                     const struct esk_caller *caller,
                                                     struct esk_slice client_id,
                                                     enum esk_quota quota);

/* Returns this shard's copy of the quotas, borrowed for this loop iteration. */
const struct esk_client_quotas *esk_broker_client_quotas(const struct esk_broker_shard *shard);

/* Returns whether the entity's byte rates are stored with an API key. A rate that was set before
 * the user had a key stays a client quota until it is removed. Unenforced quotas are always client
 * quotas. */
bool esk_broker_quota_is_of_key(const struct esk_broker_shard *shard,
                                const struct esk_quota_entity *entity);

/* An operation as described in broker.h. */
struct esk_client_quota_change {
    /* The entity and its new rates. A rate may be ESK_QUOTA_UNCHANGED, and 0 removes it. */
    struct esk_client_quota quota;
    bool changes_unenforced[ESK_UNENFORCED_COUNT]; /* The others keep their values. */
    bool is_dry_run;
    /* The caller sets change.done, which receives ESK_ERR_INVALID for an invalid entity or for too
     * many quotas. */
    struct esk_change change;
    struct esk_broker *broker; /* Internal. */
};
void esk_broker_client_quota_change(struct esk_broker_shard *shard,
                                    struct esk_client_quota_change *operation);
/* Returns a number that is the same for equal entities. */
uint64_t esk_quota_entity_hash(const struct esk_quota_entity *entity);
