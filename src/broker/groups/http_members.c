/* SPDX-License-Identifier: Apache-2.0 */
/* Handles HTTP and ES01 members in the coordinator. In a group of only such members, each member
 * holds what the membership assigns to it. In a group that also has Kafka members, each has a
 * member state, and holds what that state lists.
 *
 * A plain member starts on its partitions at once. Esker's own clients hand partitions over:
 * each heartbeat names the last generation for which the member has released all that it lost, and
 * a member starts on new partitions only when all others have released the current generation. The
 * handover needs no stored state, because a member that a new coordinator has not heard yet counts
 * as having released nothing. The wait ends at the latest when that member's session expires.
 *
 * A subscription lists topics by id, so it loses a deleted topic. When a topic of that name is
 * created, the member's next heartbeat removes the member, which then joins again and drops its
 * positions in the old topic. A member that hands over watches the topics' ids itself. The
 * names are only in the session, so a new coordinator removes a member that has no topic left. */
#include "broker/groups/server_assigned_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/groups/dismissal_private.h"

#include <stdlib.h>
#include <string.h>

static const struct esk_group_member *http_member(const struct eski_consumer_group *group,
                                                  uint64_t id) {
    const struct esk_group_member *member =
        group == nullptr ? nullptr : eski_member_with_id(eski_consumer_group_get_state(group), id);
    return member != nullptr &&
                   esk_member_state_of(member).group_protocol == ESK_GROUP_PROTOCOL_HTTP
               ? member
               : nullptr;
}

void eski_member_session_renew_for_job(struct eski_consumer_group *group,
                                       const struct eski_member_job *job) {
    const struct esk_group_member *member = http_member(group, job->member_id);
    if (member == nullptr || !esk_group_member_fits(member->owner, job->owner)) {
        return;
    }
    struct eski_member_session *session = esk_u64_map_get(&group->sessions, member->id);
    if (session != nullptr && job->action == ESKI_HEARTBEAT) {
        session->manner = job->operation->hands_over ? ESKI_HANDS_OVER : ESKI_TAKES_AT_ONCE;
        session->released_generation =
            ESK_MAX(session->released_generation, job->operation->released_generation);
    }
    eski_member_session_renew(group, member);
}

void eski_member_remember_topics(struct eski_consumer_group *group, uint64_t member_id,
                                 const struct eski_member_job *join) {
    const struct esk_group_member *member = http_member(group, member_id);
    struct eski_member_session *session = esk_u64_map_get(&group->sessions, member_id);
    if (member == nullptr || session == nullptr) {
        return;
    }
    const struct esk_group_topic *topics = eski_consumer_group_get_state(group)->membership.topics;
    free(session->name_hashes);
    session->name_count = join != nullptr ? join->topic_count : member->topic_count;
    session->name_hashes = esk_alloc_zeroed(session->name_count + 1, sizeof(uint32_t));
    session->topics_fingerprint = 0;
    for (uint32_t i = 0; i < session->name_count; i++) {
        const struct esk_topic *topic = esk_catalogue_topic(
            &group->coordinator->shard->catalogue,
            join != nullptr ? join->topics[i].id : topics[member->topics[i]].id);
        if (topic != nullptr) {
            session->name_hashes[i] = esk_crc32c(0, topic->name, strlen(topic->name));
        }
    }
}

static bool lacks_topic(const struct eski_member_session *session,
                        const struct esk_group_member *member,
                        const struct esk_listed_topic *topic) {
    const struct esk_group_topic *topics =
        eski_consumer_group_get_state(session->group)->membership.topics;
    const uint32_t hash = esk_crc32c(0, topic->name.data, topic->name.size);
    bool is_lacking = false;
    for (uint32_t i = 0; !is_lacking && i < session->name_count; i++) {
        is_lacking = session->name_hashes[i] == hash;
    }
    for (uint32_t i = 0; is_lacking && i < member->topic_count; i++) {
        is_lacking = topics[member->topics[i]].id != topic->id;
    }
    return is_lacking;
}

/* Returns whether the member of this heartbeat may miss a recreated topic until it joins again. */
static bool must_rejoin(struct eski_consumer_group *group, const struct eski_member_job *job) {
    const struct esk_group_member *member = http_member(group, job->member_id);
    struct eski_member_session *session = esk_u64_map_get(&group->sessions, job->member_id);
    if (member == nullptr || session == nullptr || job->operation->hands_over ||
        !esk_group_member_fits(member->owner, job->owner)) {
        return false;
    }
    if (member->topic_count >= session->name_count) {
        return member->topic_count == 0;
    }
    const struct esk_topic_directory *directory = eski_topic_directory_current(group->coordinator);
    size_t position = 0;
    for (void *topic; directory->fingerprint != session->topics_fingerprint &&
                      esk_u64_map_next(&directory->by_id, &position, nullptr, &topic);) {
        if (lacks_topic(session, member, topic)) {
            return true;
        }
    }
    session->topics_fingerprint = directory->fingerprint;
    return false;
}

/* Kafka's members do not count, because a rebalance round withholds their partitions. */
static bool is_handed_over(const struct eski_consumer_group *group) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    for (uint32_t m = 0; m < state->membership.member_count; m++) {
        uint64_t id = state->membership.members[m].id;
        const struct eski_member_session *session = esk_u64_map_get(&group->sessions, id);
        bool has_released =
            session != nullptr && (session->manner == ESKI_TAKES_AT_ONCE ||
                                   session->released_generation >= state->generation);
        if (!has_released && http_member(group, id) != nullptr) {
            return false;
        }
    }
    return true;
}

static enum esk_member_status handover_status(struct eski_consumer_group *group) {
    if (group->generation != eski_consumer_group_get_state(group)->generation) {
        return ESK_MEMBER_HANDOVER; /* The sessions do not match the new members yet. */
    }
    group->is_handed_over = group->is_handed_over || is_handed_over(group);
    return group->is_handed_over ? ESK_MEMBER_OK : ESK_MEMBER_HANDOVER;
}

bool eski_member_has_partition(const struct esk_consumer_group_state *state,
                               struct esk_slice member_id, uint64_t topic, uint32_t partition) {
    const struct esk_group_member *member =
        eski_member_with_id(state, eski_member_id_parse(member_id));
    if (member == nullptr) {
        return false;
    }
    const uint64_t place = esk_topic_partition_pack(topic, partition);
    if (member->member_state != nullptr) {
        struct esk_partition_set_cursor cursor =
            esk_partition_set_first(esk_member_state_of(member).assigned);
        return esk_partition_set_seek(&cursor, place);
    }
    const uint16_t *owner = esk_membership_owner(&state->membership, place);
    return owner != nullptr && *owner == member - state->membership.members;
}

static void list_held(const struct esk_membership *membership,
                      const struct esk_group_member *member, struct eski_member_job *job) {
    struct esk_arena arena = {0};
    struct esk_slice partition_set =
        member->member_state != nullptr
            ? esk_member_state_of(member).assigned
            : esk_membership_target_of(membership, (uint32_t)(member - membership->members),
                                       &arena);
    free(job->held);
    /* Each element of a set takes at least one byte, so its size bounds the count. */
    job->held = esk_alloc(partition_set.size * sizeof(*job->held));
    job->held_count = 0;
    ESK_PARTITION_SET_EACH(at, partition_set) {
        job->held[job->held_count++] =
            (struct eski_assigned_partition){esk_topic_partition_topic(at.topic_partition),
                                             esk_topic_partition_index(at.topic_partition)};
    }
    esk_arena_fini(&arena);
}

enum esk_err eski_member_report(struct eski_consumer_group *group, struct eski_member_job *job) {
    const struct esk_group_member *member = http_member(group, job->member_id);
    if (member == nullptr && job->action == ESKI_HEARTBEAT) {
        job->status = ESK_MEMBER_UNKNOWN;
        return ESK_OK;
    }
    if (member == nullptr) {
        return job->action == ESKI_JOIN
                   ? esk_fail(&job->error, ESK_ERR_CONFLICT,
                              "member_id: the member left meanwhile; join the group again")
                   : esk_fail(&job->error, ESK_ERR_NOT_FOUND,
                              "member_id: no such member of the group; join without one "
                              "to get a new id");
    }
    if (!esk_group_member_fits(member->owner, job->owner)) {
        return esk_fail(&job->error, ESK_ERR_FORBIDDEN,
                        "member_id: the member belongs to another key or user");
    }
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    job->generation = state->generation;
    if (job->action == ESKI_HEARTBEAT) {
        bool has_fetched = member->member_state == nullptr ||
                           esk_member_state_of(member).epoch == esk_epoch_of(state->generation);
        job->status = has_fetched && job->operation->known_generation == state->generation
                          ? ESK_MEMBER_OK
                          : ESK_MEMBER_REBALANCE_REQUIRED;
        if (job->status == ESK_MEMBER_OK && job->operation->hands_over) {
            job->status = handover_status(group);
        }
    } else {
        list_held(&state->membership, member, job);
    }
    return ESK_OK;
}

/* Returns whether the job needs a rebalance round. A heartbeat may find that partitions have become
 * free, and an assignment request may release partitions. */
static bool needs_round(struct eski_consumer_group *group, const struct eski_member_job *job) {
    const struct esk_group_member *member = http_member(group, job->member_id);
    if (member == nullptr || member->member_state == nullptr ||
        !esk_group_member_fits(member->owner, job->owner)) {
        return false;
    }
    bool is_behind = esk_member_state_of(member).epoch !=
                     esk_epoch_of(eski_consumer_group_get_state(group)->generation);
    return is_behind ? job->action == ESKI_ASSIGNMENT : eski_member_needs_round(group, member);
}

void eski_member_job_start(struct eski_member_job *job) {
    struct esk_broker_shard *shard = job->op->coordinator;
    struct eski_consumer_group *group = eski_consumer_group_find(shard, job->group);
    eski_dismissal_note_call(group, job);
    if (job->action != ESKI_HEARTBEAT && job->action != ESKI_ASSIGNMENT) {
        eski_consumer_group_enqueue(
            eski_consumer_group_obtain(shard, job->group, job->op->partition), job);
        return;
    }
    if (job->action == ESKI_HEARTBEAT && group != nullptr) {
        eski_member_session_renew_for_job(group, job);
        if (!group->busy && must_rejoin(group, job)) {
            job->action = ESKI_LEAVE;
            job->status = ESK_MEMBER_UNKNOWN;
            eski_consumer_group_enqueue(group, job);
            return;
        }
        if (!group->busy) {
            /* An earlier rebalance for new partitions may have failed because the disk was full. */
            eski_consumer_group_check_topic_growth(group);
        }
    }
    if (needs_round(group, job)) {
        job->http_call = (struct esk_server_assigned_call){
            .member_id = job->member_id, .fetches = job->action == ESKI_ASSIGNMENT};
        job->call = &job->http_call;
        eski_consumer_group_enqueue(group, job);
    } else {
        eski_member_answer(job, eski_member_report(group, job));
    }
}
