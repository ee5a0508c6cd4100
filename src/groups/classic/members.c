/* SPDX-License-Identifier: Apache-2.0 */
/* The members of a classic group: memory accounting, protocol selection and responses. A member is
 * kept in its stored encoding, which takes one allocation whose size is easy to account for. */
#include "groups/classic/classic_private.h"

#include "base/assert.h"
#include "observe/limits.h"

#include <stdlib.h>

struct esk_block *eski_classic_pack(const struct esk_classic_member_metadata *about) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    esk_classic_metadata_write_member(&bytes, about);
    return esk_block_copy(esk_buffer_slice(&bytes));
}

size_t eski_classic_cost(const struct esk_block *bytes) {
    /* The group's own struct is included, because this may be its only member. */
    return sizeof(struct esk_classic) + sizeof(struct esk_classic_member) + bytes->size;
}

enum esk_err eski_classic_check_room(const struct esk_classic *group, size_t before, size_t after,
                                     bool is_new_member) {
    if (after <= before) {
        return ESK_OK;
    }
    if (group->bytes + (after - before) > ESK_CLASSIC_BYTES_MAX) {
        esk_limit_refuse(ESK_LIMIT_GROUP_MEMBERS);
        return ESK_ERR_GROUP_FULL;
    }
    const struct esk_limit_usage usage = {group->host->bytes, group->host->bytes_max};
    if (usage.used + (after - before) > usage.max &&
        (is_new_member ||
         group->bytes + (after - before) > esk_limit_holder_max(usage, group->bytes))) {
        esk_limit_refuse(ESK_LIMIT_MEMBER_MEMORY);
        return ESK_ERR_UNAVAILABLE;
    }
    return ESK_OK;
}

static void forget_bytes(struct esk_classic *group, struct esk_classic_member *member) {
    esk_map_remove(&group->by_id, member->about.id);
    if (member->about.instance_id.data != nullptr) {
        esk_map_remove(&group->by_instance, member->about.instance_id);
    }
    group->bytes -= eski_classic_cost(member->bytes);
    group->host->bytes -= eski_classic_cost(member->bytes);
    esk_block_release(member->bytes);
}

struct esk_classic_member *eski_classic_put(struct esk_classic *group,
                                            struct esk_classic_member *member,
                                            struct esk_block *bytes) {
    if (member == nullptr) {
        member = esk_alloc_zeroed(1, sizeof(*member));
        member->is_pending = true;
        esk_list_append(&group->expected, &member->link);
    } else {
        forget_bytes(group, member);
    }
    struct esk_reader reader = esk_reader(esk_slice(bytes->data, bytes->size));
    esk_classic_metadata_read_member(&reader, &member->about);
    ESK_ASSERT(!reader.failed);
    member->bytes = bytes;
    group->bytes += eski_classic_cost(bytes);
    group->host->bytes += eski_classic_cost(bytes);
    esk_map_put(&group->by_id, member->about.id, member);
    if (member->about.instance_id.data != nullptr) {
        esk_map_put(&group->by_instance, member->about.instance_id, member);
    }
    return member;
}

void eski_classic_add_member(struct esk_classic *group, struct esk_classic_member *member) {
    ESK_ASSERT(member->is_pending);
    member->is_pending = false;
    esk_list_remove(&member->link);
    esk_list_append(&group->members, &member->link);
    group->member_count++;
}

void eski_classic_remove(struct esk_classic *group, struct esk_classic_member *member) {
    ESK_ASSERT(member->waiting == nullptr);
    group->member_count -= !member->is_pending;
    esk_list_remove(&member->link);
    forget_bytes(group, member);
    free(member);
}

void eski_classic_renew_session(struct esk_classic *group, struct esk_classic_member *member) {
    member->is_inherited = false;
    member->session_expires_ms = group->now_ms + member->about.session_timeout_ms;
    eski_classic_wake_at(group, member->session_expires_ms);
}

/* --- Selecting the assignment protocol --- */

bool eski_classic_all_support(const struct esk_classic *group, struct esk_slice protocol) {
    ESK_CLASSIC_EACH(member, group) {
        if (esk_classic_metadata_protocol(&member->about, protocol) == nullptr) {
            return false;
        }
    }
    return true;
}

struct esk_slice eski_classic_select_protocol(const struct esk_classic *group) {
    const struct esk_classic_member_metadata *leader = &esk_classic_next(group, nullptr)->about;
    /* Both arrays are indexed by position in the leader's protocol list. */
    bool is_shared[ESK_MEMBER_PROTOCOLS_MAX] = {0};
    uint32_t votes[ESK_MEMBER_PROTOCOLS_MAX] = {0};
    for (uint32_t i = 0; i < leader->protocol_count; i++) {
        is_shared[i] = eski_classic_all_support(group, leader->protocols[i].name);
    }
    ESK_CLASSIC_EACH(member, group) {
        for (uint32_t i = 0; i < member->about.protocol_count; i++) {
            const struct esk_member_protocol *choice =
                esk_classic_metadata_protocol(leader, member->about.protocols[i].name);
            if (choice != nullptr && is_shared[choice - leader->protocols]) {
                votes[choice - leader->protocols]++;
                break;
            }
        }
    }
    uint32_t best = 0;
    for (uint32_t i = 1; i < leader->protocol_count; i++) {
        best = votes[i] > votes[best] ? i : best;
    }
    ESK_ASSERT(votes[best] > 0);
    return leader->protocols[best].name;
}

/* --- Responses to joins and syncs --- */

static void list_members(const struct esk_classic *group, struct esk_classic_answer *answer) {
    struct esk_arena *arena = &answer->arena;
    answer->members = esk_arena_alloc_array(arena, group->member_count, sizeof(*answer->members));
    ESK_CLASSIC_EACH(member, group) {
        const struct esk_classic_member_metadata *about = &member->about;
        answer->members[answer->member_count++] = (struct esk_classic_peer){
            .id = esk_arena_copy(arena, about->id),
            .instance_id = about->instance_id.data == nullptr
                               ? about->instance_id
                               : esk_arena_copy(arena, about->instance_id),
            .bytes = esk_arena_copy(
                arena, esk_classic_metadata_protocol(about, answer->protocol)->metadata),
        };
    }
}

static void fill_answer(const struct esk_classic *group, const struct esk_classic_member *member,
                        struct esk_classic_call *call) {
    struct esk_classic_answer *answer = &call->answer;
    struct esk_arena *arena = &answer->arena;
    answer->generation = group->generation;
    answer->protocol_type = esk_arena_copy(arena, esk_buffer_slice(&group->protocol_type));
    answer->protocol = esk_arena_copy(arena, esk_buffer_slice(&group->protocol));
    if (call->action == ESK_CLASSIC_SYNC) {
        answer->assignment = esk_arena_copy(arena, member->about.assignment);
        return;
    }
    const struct esk_classic_member *leader = esk_classic_next(group, nullptr);
    bool is_leader_back = member == leader && group->phase == ESK_GROUP_STABLE;
    answer->member_id = esk_arena_copy(arena, member->about.id);
    if (is_leader_back && !call->join.can_skip_assignment) {
        /* answer->leader keeps the member's former id, so the client does not act as leader. */
        return;
    }
    answer->leader = esk_arena_copy(arena, leader->about.id);
    answer->skips_assignment = is_leader_back;
    if (member == leader) {
        list_members(group, answer);
    }
}

void eski_classic_complete_call(struct esk_classic *group, struct esk_classic_member *member,
                                enum esk_err err) {
    struct esk_classic_call *call = member->waiting;
    if (call == nullptr) {
        return;
    }
    member->waiting = nullptr;
    eski_classic_renew_session(group, member);
    if (err == ESK_OK) {
        fill_answer(group, member, call);
    }
    group->host->answer(call, err);
}
