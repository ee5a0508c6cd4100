/* SPDX-License-Identifier: Apache-2.0 */
/* Decides whether a member of a server-assigned group may commit. A heartbeat can raise the
 * member's epoch while a commit is in flight, so an earlier epoch is accepted for partitions that
 * the member has held continuously since that epoch. */
#include "broker/groups/server_assigned_private.h"

const struct esk_group_member *eski_member_named(const struct esk_consumer_group_state *state,
                                                 struct esk_slice name) {
    uint32_t at = state == nullptr ? 0 : esk_member_state_find(&state->membership, name);
    return state == nullptr || at == state->membership.member_count
               ? nullptr
               : &state->membership.members[at];
}

enum esk_err eski_server_assigned_check_epoch(const struct esk_consumer_group_state *state,
                                              const struct esk_member_identity *identity) {
    const struct esk_group_member *member = eski_member_named(state, identity->id);
    if (member == nullptr) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    const struct esk_member_state member_state = esk_member_state_of(member);
    if (member_state.epoch == identity->generation && !member_state.has_left_temporarily) {
        return ESK_OK;
    }
    return member_state.group_protocol == ESK_GROUP_PROTOCOL_CLASSIC ? ESK_ERR_GENERATION
                                                                     : ESK_ERR_STALE_EPOCH;
}

static bool holds_all_items(struct eski_consumer_group *group,
                            const struct esk_member_state *member_state,
                            const struct esk_commit_batch *batch) {
    const struct esk_topic_directory *directory = eski_topic_directory_current(group->coordinator);
    const struct esk_group_metadata group_metadata =
        esk_group_metadata_of(&eski_consumer_group_get_state(group)->membership);
    struct esk_arena arena = {0};
    struct esk_buffer heap = {0};
    for (size_t i = 0; i < batch->count; i++) {
        const struct esk_listed_topic *topic =
            esk_map_get(&directory->by_name, batch->items[i].topic);
        if (topic != nullptr) {
            esk_partition_set_add(&heap, topic->id, batch->items[i].partition);
        }
    }
    struct esk_slice held =
        esk_partition_set_union(member_state->assigned, member_state->revoking, &arena);
    if (group_metadata.is_streams) {
        held = esk_topology_inputs(group_metadata.layout, held, 0, directory, &arena);
    }
    bool holds_all =
        esk_partition_set_difference(esk_partition_set_seal(&heap, &arena), held, &arena).size == 0;
    esk_arena_fini(&arena);
    return holds_all;
}

enum esk_err eski_server_assigned_check_commit(struct eski_consumer_group *group,
                                               const struct esk_commit_batch *batch) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    const struct esk_member_identity *identity = &batch->member;
    /* A submitted entry removes this member, and the commit would be applied after that entry has
     * given the member's partitions to others. */
    if (group->submitted != nullptr &&
        esk_member_state_find(group->submitted, identity->id) == group->submitted->member_count) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    enum esk_err err = eski_server_assigned_check_epoch(state, identity);
    if (err != ESK_OK && err != ESK_ERR_STALE_EPOCH) {
        return err;
    }
    const struct esk_group_member *member = eski_member_named(state, identity->id);
    const struct eski_member_session *session = esk_u64_map_get(&group->sessions, member->id);
    if (session != nullptr && session->is_dismissed) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    const struct esk_member_state member_state = esk_member_state_of(member);
    if (batch->is_classic_only && member_state.group_protocol != ESK_GROUP_PROTOCOL_CLASSIC) {
        return ESK_ERR_VERSION;
    }
    bool is_trusted = !member_state.has_left_temporarily &&
                      identity->generation < member_state.epoch &&
                      identity->generation >= member_state.trusted_epoch;
    return is_trusted && holds_all_items(group, &member_state, batch) ? ESK_OK : err;
}
