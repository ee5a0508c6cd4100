/* SPDX-License-Identifier: Apache-2.0 */
/* Heartbeats and descriptions for Kafka's consumer protocol (KIP-848) and streams protocol
 * (KIP-1071). The logic is in groups/server_assigned/rebalance_round.h. These operations are not
 * forwarded: they fail with ESK_ERR_NOT_LEADER if another node coordinates the group. */
#pragma once

#include "broker/groups/request.h"
#include "groups/server_assigned/rebalance_round.h"

/* The caller zeroes everything except the inputs, and calls esk_server_assigned_operation_fini
 * after `done`, whatever the result. */
struct esk_server_assigned_operation {
    struct esk_group_request request;
    /* The heartbeat. If its name is empty, a member id is generated. */
    struct esk_server_assigned_call call;
    int32_t endpoints_epoch; /* The endpoints epoch that a streams member last saw. */
    /* Outputs: */
    uint64_t generation;
    enum esk_group_phase phase; /* Set by a description. */
    struct esk_group_member
        member; /* Only its member_state is set, which is nullptr after a leave. */
    /* After a heartbeat, this has only the group metadata, unless the member needs the
     * endpoints. */
    struct esk_membership membership;
    struct esk_topic_directory *directory;
    char made_name[ESK_UUID_TEXT_BYTES];
};

/* Processes a heartbeat, and responds only with state that is durable. Fails with
 * ESK_ERR_GROUP_PROTOCOL if the group's type does not admit a member of this protocol. */
void esk_broker_server_assigned_heartbeat(struct esk_broker_shard *shard,
                                          struct esk_server_assigned_operation *operation);
/* Describes the group. Fails with ESK_ERR_NOT_FOUND if it is unknown or not server-assigned. */
void esk_broker_server_assigned_describe(struct esk_broker_shard *shard,
                                         struct esk_server_assigned_operation *operation);
void esk_server_assigned_operation_fini(struct esk_server_assigned_operation *operation);
