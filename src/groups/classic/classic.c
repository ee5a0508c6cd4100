/* SPDX-License-Identifier: Apache-2.0 */
/* Handles JoinGroup, SyncGroup, Heartbeat and LeaveGroup for a classic group. Each call is fully
 * validated before anything changes. A valid join or sync always becomes the member's waiting call,
 * even if it is then answered immediately. */
#include "groups/classic/classic_private.h"

#include "base/min_max.h"
#include "model/limits.h"
#include "model/names.h"
#include "observe/limits.h"

/* The most bytes of the client id or instance id that become the prefix of a member id. */
#define ID_PREFIX_BYTES_MAX 255
#define UUID_TEXT_BYTES 36

static struct esk_classic_member *static_member(const struct esk_classic *group,
                                                struct esk_slice instance_id) {
    return instance_id.data == nullptr ? nullptr : esk_map_get(&group->by_instance, instance_id);
}

/* Finds a joined or pending member, by its instance id if the call has one. */
static enum esk_err identify(const struct esk_classic *group, struct esk_slice id,
                             struct esk_slice instance_id, struct esk_classic_member **member) {
    *member = instance_id.data == nullptr ? esk_map_get(&group->by_id, id)
                                          : static_member(group, instance_id);
    if (*member == nullptr) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    return esk_slice_equal((*member)->about.id, id) ? ESK_OK : ESK_ERR_FENCED_MEMBER;
}

static enum esk_err identify_current(const struct esk_classic *group,
                                     const struct esk_member_identity *identity,
                                     struct esk_classic_member **member) {
    enum esk_err err = identify(group, identity->id, identity->instance_id, member);
    if (err != ESK_OK) {
        return err;
    }
    if ((*member)->is_pending) {
        return ESK_ERR_UNKNOWN_MEMBER;
    }
    return identity->generation == group->generation ? ESK_OK : ESK_ERR_GENERATION;
}

/* --- JoinGroup --- */

/* Generates a member id in Kafka's format (a prefix, a dash and a UUID), because tools show the id
 * and some clients parse it. */
struct esk_slice esk_classic_make_id(struct esk_classic_call *call) {
    struct esk_slice prefix =
        call->member.instance_id.data != nullptr ? call->member.instance_id : call->join.client_id;
    prefix.size = ESK_MIN(prefix.size, ID_PREFIX_BYTES_MAX);
    prefix.size = esk_utf8_valid_size(prefix);
    size_t size = prefix.size + 1 + UUID_TEXT_BYTES;
    struct esk_writer id = esk_writer(esk_arena_alloc(&call->answer.arena, size), size);
    esk_write_bytes(&id, prefix);
    for (size_t i = 0; i < sizeof(call->join.random); i++) {
        static const uint8_t digits[] = "0123456789abcdef";
        if (i == 0 || i == 4 || i == 6 || i == 8 || i == 10) {
            esk_write_u8(&id, '-');
        }
        esk_write_u8(&id, digits[call->join.random[i] >> 4]);
        esk_write_u8(&id, digits[call->join.random[i] & 15]);
    }
    return esk_slice(id.start, size);
}

static bool fits_protocols(const struct esk_classic *group, const struct esk_classic_call *call) {
    if (call->protocol_type.size == 0 || call->protocol_type.size > ESK_ID_BYTES_MAX ||
        call->join.protocol_count > ESK_MEMBER_PROTOCOLS_MAX ||
        (group->member_count > 0 &&
         !esk_slice_equal(call->protocol_type, esk_buffer_slice(&group->protocol_type)))) {
        return false;
    }
    for (uint32_t i = 0; i < call->join.protocol_count; i++) {
        if (eski_classic_all_support(group, call->join.protocols[i].name)) {
            return true;
        }
    }
    return false;
}

static bool offers_as_before(const struct esk_classic_member_metadata *about,
                             const struct esk_classic_join *join) {
    bool same = about->protocol_count == join->protocol_count;
    for (uint32_t i = 0; same && i < join->protocol_count; i++) {
        same = esk_slice_equal(about->protocols[i].name, join->protocols[i].name) &&
               esk_slice_equal(about->protocols[i].metadata, join->protocols[i].metadata);
    }
    return same;
}

/* Updates *member from the join, or creates a member if *member is nullptr, provided that the
 * limits allow it. */
static enum esk_err take_join(struct esk_classic *group, struct esk_classic_call *call,
                              struct esk_classic_member **member) {
    const struct esk_classic_join *join = &call->join;
    const struct esk_classic_member *old = *member;
    if (old == nullptr && group->by_id.count >= ESK_GROUP_MEMBERS_MAX) {
        esk_limit_refuse(ESK_LIMIT_GROUP_MEMBERS);
        return ESK_ERR_GROUP_FULL;
    }
    struct esk_classic_member_metadata about = {
        .id = call->member.id.size > 0 ? call->member.id : esk_classic_make_id(call),
        .instance_id = old != nullptr ? old->about.instance_id : call->member.instance_id,
        .client_id = join->client_id,
        .host = join->host,
        .session_timeout_ms = join->session_timeout_ms,
        .rebalance_timeout_ms = join->rebalance_timeout_ms,
        .protocol_count = join->protocol_count,
        .assignment = old != nullptr ? old->about.assignment : esk_slice(nullptr, 0),
    };
    size_t size = 0;
    for (uint32_t i = 0; i < join->protocol_count; i++) {
        about.protocols[i] = join->protocols[i];
        size += join->protocols[i].metadata.size;
    }
    if (size > ESK_CLASSIC_BYTES_MAX) { /* Reject oversized metadata before copying it. */
        esk_limit_refuse(ESK_LIMIT_GROUP_MEMBERS);
        return ESK_ERR_GROUP_FULL;
    }
    struct esk_block *bytes = eski_classic_pack(&about);
    enum esk_err err =
        eski_classic_check_room(group, old == nullptr ? 0 : eski_classic_cost(old->bytes),
                                eski_classic_cost(bytes), old == nullptr);
    if (err != ESK_OK) {
        esk_block_release(bytes);
        return err;
    }
    *member = eski_classic_put(group, *member, bytes);
    return ESK_OK;
}

/* Makes `call` the member's waiting call. An earlier waiting call is failed: its client has
 * abandoned it, or it came from the previous incarnation of a static member. */
static void wait_with(struct esk_classic *group, struct esk_classic_member *member,
                      struct esk_classic_call *call) {
    eski_classic_complete_call(
        group, member, call->member.id.size == 0 ? ESK_ERR_FENCED_MEMBER : ESK_ERR_REBALANCING);
    member->waiting = call;
}

static void join_next_generation(struct esk_classic *group, struct esk_classic_member *member,
                                 struct esk_classic_call *call) {
    bool is_new = member->is_pending;
    if (is_new) {
        eski_classic_add_member(group, member);
        eski_classic_set_text(&group->protocol_type, call->protocol_type);
    }
    if (is_new) { /* Its reason only says that it was given an id. */
        eski_classic_report(group, member, ESK_REBALANCE_JOINED, call, esk_slice(nullptr, 0));
    } else if (group->phase != ESK_GROUP_JOINING) {
        eski_classic_report(group, member, ESK_REBALANCE_REQUESTED, call, call->join.reason);
    }
    wait_with(group, member, call);
    esk_classic_rebalance(group);
    member->has_reported = true;
    if (is_new) {
        eski_classic_extend_initial_delay(group);
    }
    eski_classic_advance(group);
}

/* Lets a restarted static member replace its previous incarnation (KIP-345). A stable group does
 * not rebalance unless the selected protocol would change. */
static enum esk_err join_as_successor(struct esk_classic *group, struct esk_classic_member *member,
                                      struct esk_classic_call *call) {
    call->answer.leader =
        esk_arena_copy(&call->answer.arena, esk_classic_next(group, nullptr)->about.id);
    enum esk_err err = take_join(group, call, &member);
    if (err != ESK_OK) {
        return err;
    }
    if (group->phase == ESK_GROUP_STABLE &&
        esk_slice_equal(eski_classic_select_protocol(group), esk_buffer_slice(&group->protocol))) {
        wait_with(group, member, call);
        group->is_dirty = true;
    } else {
        join_next_generation(group, member, call);
    }
    return ESK_OK;
}

static enum esk_err join_without_id(struct esk_classic *group, struct esk_classic_call *call) {
    struct esk_classic_member *member = static_member(group, call->member.instance_id);
    if (member != nullptr) {
        return join_as_successor(group, member, call);
    }
    enum esk_err err = take_join(group, call, &member);
    if (err != ESK_OK) {
        return err;
    }
    if (call->join.asks_for_id && call->member.instance_id.data == nullptr) {
        eski_classic_renew_session(group, member);
        call->answer.member_id = esk_arena_copy(&call->answer.arena, member->about.id);
        return ESK_ERR_MEMBER_ID_REQUIRED;
    }
    join_next_generation(group, member, call);
    return ESK_OK;
}

static enum esk_err join_with_id(struct esk_classic *group, struct esk_classic_call *call) {
    struct esk_classic_member *member;
    enum esk_err err = identify(group, call->member.id, call->member.instance_id, &member);
    if (err != ESK_OK) {
        return err;
    }
    /* A leader that rejoins a stable group does so because the topics have changed, so its join
     * must start a rebalance. */
    bool may_repeat =
        group->phase == ESK_GROUP_SYNCING ||
        (group->phase == ESK_GROUP_STABLE && member != esk_classic_next(group, nullptr));
    if (may_repeat && !member->is_pending && offers_as_before(&member->about, &call->join)) {
        wait_with(group, member, call);
        eski_classic_complete_call(group, member, ESK_OK);
        return ESK_OK;
    }
    err = take_join(group, call, &member);
    if (err == ESK_OK) {
        join_next_generation(group, member, call);
    }
    return err;
}

static enum esk_err step_join(struct esk_classic *group, struct esk_classic_call *call) {
    if (!fits_protocols(group, call)) {
        return ESK_ERR_GROUP_PROTOCOL;
    }
    return call->member.id.size == 0 ? join_without_id(group, call) : join_with_id(group, call);
}

/* --- SyncGroup --- */

/* Copies the leader's assignments into the members. An omitted member gets an empty assignment. If
 * a member is listed twice, the last assignment wins. */
static enum esk_err take_assignments(struct esk_classic *group, struct esk_classic_call *call) {
    struct esk_map given;
    esk_map_init(&given);
    size_t before = 0;
    size_t after = 0;
    for (uint32_t i = 0; i < call->peer_count; i++) {
        if (esk_map_get(&group->by_id, call->peers[i].id) != nullptr) {
            esk_map_put(&given, call->peers[i].id, &call->peers[i].bytes);
            after += call->peers[i].bytes.size;
        }
    }
    ESK_CLASSIC_EACH(member, group) {
        before += member->about.assignment.size;
    }
    enum esk_err err = eski_classic_check_room(group, before, after, false);
    if (err == ESK_OK) {
        ESK_CLASSIC_EACH(member, group) {
            const struct esk_slice *bytes = esk_map_get(&given, member->about.id);
            struct esk_classic_member_metadata about = member->about;
            about.assignment = bytes != nullptr ? *bytes : esk_slice(nullptr, 0);
            eski_classic_put(group, member, eski_classic_pack(&about));
        }
        group->is_assigned = group->is_dirty = true;
    }
    esk_map_fini(&given);
    return err;
}

static bool contradicts(struct esk_slice claimed, const struct esk_buffer *known) {
    return claimed.data != nullptr && known->size > 0 &&
           !esk_slice_equal(claimed, esk_buffer_slice(known));
}

static enum esk_err step_sync(struct esk_classic *group, struct esk_classic_call *call) {
    struct esk_classic_member *member;
    enum esk_err err = identify_current(group, &call->member, &member);
    if (err != ESK_OK) {
        return err;
    }
    if (contradicts(call->protocol_type, &group->protocol_type) ||
        contradicts(call->protocol, &group->protocol)) {
        return ESK_ERR_GROUP_PROTOCOL;
    }
    if (group->phase == ESK_GROUP_JOINING) {
        return ESK_ERR_REBALANCING;
    }
    if (!group->is_assigned && member == esk_classic_next(group, nullptr)) {
        err = take_assignments(group, call);
    }
    if (err != ESK_OK) {
        esk_classic_rebalance(group); /* Otherwise the other members would keep waiting. */
        return err;
    }
    wait_with(group, member, call);
    member->has_reported = true;
    if (group->phase == ESK_GROUP_STABLE) {
        eski_classic_complete_call(group, member, ESK_OK);
    }
    return ESK_OK;
}

/* --- Heartbeat, offset commits and LeaveGroup --- */

static enum esk_err step_heartbeat(struct esk_classic *group, const struct esk_classic_call *call) {
    struct esk_classic_member *member;
    enum esk_err err = identify_current(group, &call->member, &member);
    if (err != ESK_OK) {
        return err;
    }
    eski_classic_renew_session(group, member);
    return group->phase == ESK_GROUP_JOINING ? ESK_ERR_REBALANCING : ESK_OK;
}

enum esk_err esk_classic_admit_commit(struct esk_classic *group,
                                      const struct esk_member_identity *identity,
                                      bool needs_heartbeat, uint64_t now_ms) {
    struct esk_classic_member *member;
    enum esk_err err = identify_current(group, identity, &member);
    if (err != ESK_OK) {
        return err;
    }
    /* The member has not received its new assignment yet. */
    if (group->phase == ESK_GROUP_SYNCING) {
        return ESK_ERR_REBALANCING;
    }
    group->now_ms = now_ms;
    if (!(needs_heartbeat && member->is_inherited)) {
        eski_classic_renew_session(group, member);
    }
    return ESK_OK;
}

static void step_leave(struct esk_classic *group, struct esk_classic_call *call) {
    bool had_members = group->member_count > 0;
    for (uint32_t i = 0; i < call->peer_count; i++) {
        struct esk_classic_peer *peer = &call->peers[i];
        struct esk_classic_member *member;
        peer->err = identify(group, peer->id, peer->instance_id, &member);
        if (peer->err == ESK_ERR_FENCED_MEMBER && peer->id.size == 0) {
            peer->err = ESK_OK; /* Admin tools identify a static member by its instance id alone. */
        }
        if (peer->err == ESK_OK) {
            eski_classic_report(group, member, ESK_REBALANCE_LEFT, call, peer->reason);
            eski_classic_evict(group, member);
        }
    }
    eski_classic_advance(group);
    if (had_members && group->member_count == 0) {
        /* Delay the response until the empty group is written to the log, so that the client then
         * finds it empty. */
        group->last_leave = call;
    } else {
        group->host->answer(call, ESK_OK);
    }
}

void esk_classic_step(struct esk_classic *group, struct esk_classic_call *call, uint64_t now_ms) {
    enum esk_err refusal = ESK_OK;
    group->now_ms = now_ms;
    switch (call->action) {
    case ESK_CLASSIC_JOIN:
        refusal = step_join(group, call);
        break;
    case ESK_CLASSIC_SYNC:
        refusal = step_sync(group, call);
        break;
    case ESK_CLASSIC_HEARTBEAT:
        group->host->answer(call, step_heartbeat(group, call));
        break;
    case ESK_CLASSIC_LEAVE:
        step_leave(group, call);
        break;
    }
    if (refusal != ESK_OK) {
        group->host->answer(call, refusal);
    }
}
