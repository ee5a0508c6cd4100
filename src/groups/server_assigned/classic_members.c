/* SPDX-License-Identifier: Apache-2.0 */
/* Supports classic consumers in a server-assigned group, as in KIP-848's online migration. No
 * member is the group leader. A JoinGroup acts as a heartbeat that reports the subscription and the
 * owned partitions, and the generation is the member epoch. A SyncGroup fetches the assignment. A
 * Heartbeat fails with REBALANCE_IN_PROGRESS whenever the member has to rejoin.
 *
 * The member state keeps the member's classic metadata, so that the group can revert to a classic
 * group. */
#include "groups/server_assigned/rebalance_round_private.h"

#include "groups/consumer_protocol.h"

#define CONSUMER esk_slice_text(ESK_CONSUMER_PROTOCOL_TYPE)

static void read_row(const struct esk_member_state *member_state,
                     struct esk_classic_member_metadata *row) {
    struct esk_reader reader = esk_reader(member_state->attributes[ESK_ATTRIBUTE_CLASSIC_METADATA]);
    esk_classic_metadata_read_member(&reader, row);
}

static struct esk_slice partitions_of(struct eski_round_context *work,
                                      struct esk_consumer_topics topics) {
    struct esk_buffer heap = {0};
    while (esk_consumer_topics_next(&topics)) {
        const struct esk_listed_topic *topic =
            esk_map_get(&work->round->directory->by_name, topics.name);
        for (uint32_t i = 0; topic != nullptr && i < topics.partition_count; i++) {
            esk_partition_set_add(&heap, topic->id, esk_consumer_partition(&topics, i));
        }
    }
    return esk_partition_set_seal(&heap, &work->arena);
}

static void fill_attributes(struct eski_round_context *work, struct esk_classic_member_metadata row,
                            struct esk_slice attributes[ESK_ATTRIBUTE_COUNT]) {
    struct esk_buffer names = {0};
    struct esk_buffer bytes = {0};
    struct esk_consumer_topics topics =
        esk_consumer_subscription(CONSUMER, row.protocols[0].metadata);
    while (esk_consumer_topics_next(&topics)) {
        esk_texts_add(&names, topics.name);
    }
    row.assignment.size = 0;
    esk_classic_metadata_write_member(&bytes, &row);
    attributes[ESK_ATTRIBUTE_INSTANCE] = row.instance_id;
    attributes[ESK_ATTRIBUTE_CLIENT] = row.client_id;
    attributes[ESK_ATTRIBUTE_HOST] = row.host;
    attributes[ESK_ATTRIBUTE_TOPICS] = esk_buffer_move_to_arena(&names, &work->arena);
    attributes[ESK_ATTRIBUTE_CLASSIC_METADATA] = esk_buffer_move_to_arena(&bytes, &work->arena);
}

/* Returns the first of `protocols` that all classic members support, or nullptr if there is none.
 */
static const struct esk_member_protocol *
common_protocol(const struct eski_round_context *work, const struct esk_member_protocol *protocols,
                uint32_t count) {
    uint32_t lacking = 0; /* Bit i is set if some member lacks protocols[i]. */
    ESKI_DRAFTS_EACH(draft, work) {
        if (!draft->is_gone && draft->member_state.group_protocol == ESK_GROUP_PROTOCOL_CLASSIC) {
            struct esk_classic_member_metadata row;
            read_row(&draft->member_state, &row);
            for (uint32_t i = 0; i < count; i++) {
                lacking |=
                    (uint32_t)(esk_classic_metadata_protocol(&row, protocols[i].name) == nullptr)
                    << i;
            }
        }
    }
    uint32_t first = (uint32_t)__builtin_ctz(~lacking);
    return first < count ? &protocols[first] : nullptr;
}

/* --- conversion from and to a classic group --- */

/* librdkafka's cooperative-sticky assignor puts the member's previous assignment into the user data
 * of the next assignment, but also works without that data. */
static bool is_sticky(struct esk_slice protocol) {
    return esk_slice_equal(protocol, esk_slice_text("cooperative-sticky"));
}

bool esk_server_assigned_can_convert(const struct esk_classic *group) {
    ESK_CLASSIC_EACH(member, group) {
        if (!esk_consumer_subscription_is_valid(member->about.protocols[0].metadata) ||
            !(is_sticky(esk_buffer_slice(&group->protocol)) ||
              esk_consumer_assignment_is_plain(member->about.assignment))) {
            return false;
        }
    }
    return esk_slice_equal(esk_buffer_slice(&group->protocol_type), CONSUMER);
}

void eski_convert_classic_members(struct eski_round_context *work) {
    struct esk_reader reader = esk_reader(work->round->classic_metadata);
    for (uint32_t left = esk_classic_metadata_read_head(&reader).member_count; left > 0; left--) {
        struct esk_classic_member_metadata row;
        esk_classic_metadata_read_member(&reader, &row);
        struct esk_member_state *member_state = &eski_draft_add_named(work, row.id)->member_state;
        member_state->group_protocol = ESK_GROUP_PROTOCOL_CLASSIC;
        member_state->epoch = esk_epoch_of(work->round->generation);
        member_state->session_timeout_ms = row.session_timeout_ms;
        member_state->rebalance_timeout_ms = row.rebalance_timeout_ms;
        member_state->assigned =
            partitions_of(work, esk_consumer_assignment(CONSUMER, row.assignment));
        fill_attributes(work, row, member_state->attributes);
        work->group_metadata = (struct esk_group_metadata){0};
    }
}

struct esk_slice eski_classic_metadata_of_drafts(struct eski_round_context *work) {
    uint32_t count = work->target.member_count;
    struct esk_classic_member_metadata row = {0};
    for (uint32_t m = 0; m < count; m++) {
        const struct esk_member_state *member_state = &work->by_position[m]->member_state;
        if (member_state->group_protocol != ESK_GROUP_PROTOCOL_CLASSIC ||
            !esk_member_state_is_reconciled(member_state, (uint64_t)eski_round_epoch(work))) {
            return esk_slice(nullptr, 0);
        }
        read_row(member_state, &row);
    }
    const struct esk_member_protocol *protocol =
        common_protocol(work, row.protocols, row.protocol_count);
    if (protocol == nullptr) { /* The group has no members. */
        return esk_slice(nullptr, 0);
    }
    struct esk_buffer classic_metadata = {0};
    esk_classic_metadata_write_head(
        &classic_metadata, &(struct esk_classic_metadata_head){CONSUMER, protocol->name, count});
    for (uint32_t m = 0; m < count; m++) {
        const struct esk_member_state *member_state = &work->by_position[m]->member_state;
        read_row(member_state, &row);
        row.assignment = esk_topic_directory_assignment(work->round->directory,
                                                        member_state->assigned, &work->arena);
        esk_classic_metadata_write_member(&classic_metadata, &row);
    }
    return esk_buffer_move_to_arena(&classic_metadata, &work->arena);
}

/* --- Admitting the calls of classic members --- */

static enum esk_err check_join(const struct eski_round_context *work,
                               const struct esk_classic_call *call) {
    const struct esk_classic_join *join = &call->join;
    struct eski_member_draft *draft;
    if (work->group_metadata.is_streams || !esk_slice_equal(call->protocol_type, CONSUMER) ||
        join->protocol_count > ESK_MEMBER_PROTOCOLS_MAX ||
        common_protocol(work, join->protocols, join->protocol_count) == nullptr ||
        !esk_consumer_subscription_is_valid(join->protocols[0].metadata)) {
        return ESK_ERR_GROUP_PROTOCOL;
    }
    /* Issued member ids are not recorded, so any id is accepted. */
    if (call->member.instance_id.data == nullptr) {
        return call->member.id.size == 0 && join->asks_for_id ? ESK_ERR_MEMBER_ID_REQUIRED : ESK_OK;
    }
    return call->member.id.size == 0
               ? ESK_OK
               : eski_draft_identify(work, call->member.id, call->member.instance_id, &draft);
}

static enum esk_err admit_join(struct eski_round_context *work,
                               struct esk_server_assigned_call *member_call,
                               struct eski_member_draft **draft) {
    struct esk_classic_call *call = member_call->classic;
    const struct esk_classic_join *join = &call->join;
    enum esk_err err = check_join(work, call);
    if (err == ESK_OK || err == ESK_ERR_MEMBER_ID_REQUIRED) {
        call->answer.member_id =
            call->member.id.size > 0 ? call->member.id : esk_classic_make_id(call);
    }
    if (err != ESK_OK) {
        return err;
    }
    struct esk_classic_member_metadata row = {
        .id = call->answer.member_id,
        .instance_id = call->member.instance_id,
        .client_id = join->client_id,
        .host = join->host,
        .session_timeout_ms = join->session_timeout_ms,
        .rebalance_timeout_ms = join->rebalance_timeout_ms,
        .protocol_count = join->protocol_count,
    };
    memcpy(row.protocols, join->protocols, join->protocol_count * sizeof(row.protocols[0]));
    struct esk_server_assigned_call heartbeat = *member_call;
    heartbeat.name = row.id;
    heartbeat.epoch = ESK_EPOCH_JOIN;
    heartbeat.rebalance_timeout_ms = (int32_t)row.rebalance_timeout_ms;
    heartbeat.owned = partitions_of(work, esk_consumer_owned(row.protocols[0].metadata));
    fill_attributes(work, row, heartbeat.attributes);
    err = eski_admit_heartbeat(work, &heartbeat, draft);
    if (err == ESK_OK) {
        (*draft)->member_state.session_timeout_ms = row.session_timeout_ms;
    }
    return err;
}

/* Handles LeaveGroup. Admin tools use it to remove members of any of Kafka's group protocols, and
 * identify static members by the instance id alone. */
static void admit_leave(struct eski_round_context *work, struct esk_classic_call *call) {
    for (uint32_t i = 0; i < call->peer_count; i++) {
        struct esk_classic_peer *peer = &call->peers[i];
        struct eski_member_draft *draft;
        peer->err = eski_draft_identify(work, peer->id, peer->instance_id, &draft);
        if (peer->err == ESK_OK || (peer->err == ESK_ERR_FENCED_MEMBER && peer->id.size == 0)) {
            peer->err = ESK_OK;
            eski_draft_remove(work, draft);
        }
    }
}

enum esk_err eski_admit_classic(struct eski_round_context *work,
                                struct esk_server_assigned_call *call,
                                struct eski_member_draft **draft) {
    const struct esk_member_identity *identity = &call->classic->member;
    if (call->classic->action == ESK_CLASSIC_JOIN) {
        return admit_join(work, call, draft);
    }
    if (call->classic->action == ESK_CLASSIC_LEAVE) {
        admit_leave(work, call->classic);
        return ESK_OK;
    }
    enum esk_err err = eski_draft_identify(work, identity->id, identity->instance_id, draft);
    if (err != ESK_OK || (*draft)->member_state.group_protocol != ESK_GROUP_PROTOCOL_CLASSIC) {
        return err != ESK_OK ? err : ESK_ERR_UNKNOWN_MEMBER;
    }
    (*draft)->only_polls = true;
    return identity->generation == (*draft)->member_state.epoch ? ESK_OK : ESK_ERR_GENERATION;
}

enum esk_err eski_answer_classic(struct eski_round_context *work, struct esk_classic_call *call,
                                 const struct eski_member_draft *draft) {
    const struct esk_member_state *member_state = &draft->member_state;
    struct esk_classic_answer *answer = &call->answer;
    bool is_join = call->action == ESK_CLASSIC_JOIN;
    if (member_state->group_protocol != ESK_GROUP_PROTOCOL_CLASSIC ||
        !esk_slice_equal(member_state->name, is_join ? answer->member_id : call->member.id)) {
        return ESK_ERR_FENCED_MEMBER; /* A later call in this round replaced the member. */
    }
    if (call->action == ESK_CLASSIC_HEARTBEAT) {
        bool must_join = member_state->epoch != eski_round_epoch(work) ||
                         member_state->revoking.size > 0 || draft->could_gain;
        return must_join ? ESK_ERR_REBALANCING : ESK_OK;
    }
    struct esk_classic_member_metadata row;
    read_row(member_state, &row);
    if (call->protocol.data != nullptr &&
        esk_classic_metadata_protocol(&row, call->protocol) == nullptr) {
        return ESK_ERR_GROUP_PROTOCOL;
    }
    answer->generation = member_state->epoch;
    answer->protocol_type = CONSUMER;
    answer->protocol = call->protocol.data != nullptr
                           ? call->protocol
                           : esk_arena_copy(&answer->arena, row.protocols[0].name);
    answer->leader = esk_slice_text("");
    if (!is_join) {
        answer->assignment = esk_topic_directory_assignment(work->round->directory,
                                                            member_state->assigned, &answer->arena);
    }
    return ESK_OK;
}
