/* SPDX-License-Identifier: Apache-2.0 */
/* A rebalance round is one step of a server-assigned group. From the stored state and the queued
 * calls, it computes the next state as one log entry, and the response that each call gets once
 * that entry is durable. A round is pure and is meant to run on a helper thread.
 *
 * If all members use HTTP, the membership is their actual assignment. Once a Kafka client is a
 * member, the membership is the target assignment, and each member reconciles towards it through
 * its own calls, as in KIP-848. The member is asked to revoke partitions, confirms the revocation,
 * advances to the group epoch, and receives its new partitions as their previous holders release
 * them.
 *
 * Invariants:
 * - A partition is assigned only while no other member has it as assigned or revoking.
 * - A member keeps the partitions that remain in its target throughout a rebalance.
 * - A Kafka Streams process never has the same task twice. */
#pragma once

#include "groups/classic/classic.h"
#include "groups/edit.h"
#include "groups/server_assigned/task_offsets.h"
#include "groups/server_assigned/topology.h"

/* The most bytes of a group's member states, which must fit into one log entry together with the
 * target assignment. */
#define ESK_MEMBER_STATES_BYTES_MAX (6u << 20)
#define ESK_EPOCH_JOIN 0
#define ESK_EPOCH_LEAVE (-1)
#define ESK_EPOCH_STATIC_LEAVE (-2)
#define ESK_ASSIGNOR_UNIFORM "uniform"
#define ESK_ASSIGNOR_RANGE "range"

static inline const char *
esk_group_metadata_assignor(const struct esk_group_metadata *group_metadata) {
    return group_metadata->is_streams       ? "sticky"
           : group_metadata->assigns_ranges ? ESK_ASSIGNOR_RANGE
                                            : ESK_ASSIGNOR_UNIFORM;
}

/* A member's call in a round. HTTP joins and leaves are edits instead. All pointers are
 * borrowed. */
struct esk_server_assigned_call {
    enum esk_group_protocol group_protocol;
    /* The fields from `name` to `shuts_down` are the heartbeat of a consumer or streams member. In
     * the optional fields, nullptr data or a negative number means "unchanged". */
    struct esk_slice name;
    int32_t epoch; /* The member's epoch, or one of the ESK_EPOCH_ constants. */
    int32_t rebalance_timeout_ms;
    struct esk_slice attributes[ESK_ATTRIBUTE_COUNT];
    struct esk_slice owned;
    struct esk_slice task_offsets; /* The round reads them only from a join. */
    struct esk_slice topology;     /* Set in a join. */
    int32_t topology_epoch;
    bool shuts_down;
    /* The call of a classic member, whose answer the round fills in. Of the attributes, only
     * ESK_ATTRIBUTE_READABLE is then set. */
    struct esk_classic_call *classic;
    /* For an HTTP member: true if it fetches its assignment, false for a heartbeat. */
    bool fetches;
    /* The numeric member id. It is an input for an HTTP member. For a Kafka member it is an output,
     * where 0 means that the caller is not a member now. */
    uint64_t member_id;
    /* The remaining fields are outputs of the round. */
    bool assignment_changed; /* The round changed the member's assignment. */
    enum esk_err
        err; /* The call's result; docs/reference/kafka-compatibility.md lists the errors. */
    const char *reason; /* A static string that explains `err`, or nullptr. */
};

static inline bool esk_server_assigned_call_joins(const struct esk_server_assigned_call *call) {
    return call->group_protocol == ESK_GROUP_PROTOCOL_CLASSIC
               ? call->classic->action == ESK_CLASSIC_JOIN
               : call->group_protocol != ESK_GROUP_PROTOCOL_HTTP && call->epoch == ESK_EPOCH_JOIN;
}

struct esk_rebalance_round {
    struct esk_slice group;
    uint64_t generation;
    /* The group's membership as last applied from the log, adjusted for deleted topics and added
     * partitions. */
    const struct esk_membership *old;
    /* The task offsets of the members of `old`, in their order. The array and its items may be
     * nullptr. */
    struct esk_block **task_offsets;
    /* If not empty, the metadata of a classic group that this round converts to a server-assigned
     * group. */
    struct esk_slice classic_metadata;
    struct esk_group_edit *edits;
    size_t edit_count;
    struct esk_server_assigned_call **calls;
    size_t call_count;
    const struct esk_topic_directory *directory;
    bool have_topics_changed; /* Topics have changed since the last round, or may have. */
    int64_t now_ms;
    /* The most bytes that all member states may take with a new member, and the most that they may
     * take when existing members grow. */
    size_t bytes_max, grown_bytes_max;
    uint32_t standby_count;
    int64_t initial_delay_ms;
    /* Outputs, which the caller owns. They are nullptr and empty if nothing changed. */
    struct esk_block *payload;
    struct esk_membership made;
    bool hit_size_limit; /* The group is full, so the round did not apply changes of the topics. */
};
/* Runs the round. It may be run again on the same calls. If only classic members remain and all are
 * reconciled, the group reverts to a classic group, and the payload stores its classic metadata. */
void esk_rebalance_round_run(struct esk_rebalance_round *round);

/* --- Functions that are cheap enough to run in an event loop --- */

/* Runs the round if its few calls can only advance consumers towards the stored target. `old` may
 * be the stored membership itself, and `made` stays empty, because no member comes or goes. After
 * false, the round needs esk_rebalance_round_run. */
bool esk_rebalance_round_try_short(struct esk_rebalance_round *round);
/* Returns whether the call reports nothing new, so that the call itself requires no round. */
bool esk_server_assigned_is_routine(const struct esk_member_state *member_state,
                                    const struct esk_server_assigned_call *call);
static inline bool esk_member_state_is_reconciled(const struct esk_member_state *member_state,
                                                  uint64_t generation) {
    return member_state->holds_target && member_state->epoch == esk_epoch_of(generation);
}
/* Returns whether a classic group can be converted to a server-assigned group. Its members must be
 * consumers whose assignments have no assignor user data, except with cooperative-sticky. */
bool esk_server_assigned_can_convert(const struct esk_classic *group);
