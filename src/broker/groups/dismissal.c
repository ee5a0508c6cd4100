/* SPDX-License-Identifier: Apache-2.0 */
/* Dismisses the members of a server-assigned group: their sessions expire at once.
 *
 * Kafka's protocol refuses the commits of a removed member. HTTP and ES01 accept them, so the
 * coordinator remembers the dismissed ids for the rest of its term, and refuses their commits for
 * the topics that were reset since they joined. A commit over HTTP need not name its member. Such
 * commits for those topics are refused until each dismissed member has left, has learnt of its
 * removal and joined again, or would have expired.
 *
 * A member that has joined again may still have its old page in work. So while the group has
 * members, a partition stays *fenced* against such commits until a consumer has read its commit. A
 * read of all commits does not say whose it is, so it counts only until the next member returns. A
 * member may keep its positions elsewhere and never read them, so a fence also ends one member
 * timeout after its first refusal.
 *
 * A later coordinator knows none of this, so the reset's commits have its time as their metadata,
 * called a mark. Members' commits pass the mark on for a day. Where that coordinator finds a mark,
 * it refuses every id that is not a member's, and refuses commits without an id until the dismissed
 * members would have expired. */
#include "broker/groups/dismissal_private.h"

#include "broker/groups/server_assigned_private.h"
#include "model/limits.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define MARK_PREFIX "esker-reset-ms="
#define MARK_DIGITS_MAX 18
#define MARK_KEPT_MS (INT64_C(24) * 3600 * 1000)

/* Resets are numbered from 1, and the values of `ids` and `topics` are such numbers. */
struct eski_dismissals {
    struct esk_u64_map ids;     /* The dismissed HTTP and ES01 members. */
    struct esk_u64_map topics;  /* The topics, each with its last reset. */
    struct esk_u64_map unaware; /* The members that have not called since their removal. */
    struct esk_u64_map aware;   /* Those that have, but have neither left nor joined again. */
    /* The fenced partitions, each with the time at which its fence ends, or UINTPTR_MAX. */
    struct esk_u64_map fences;
    bool has_read_all;     /* Since the last reset, and since the last return of a member. */
    uint64_t expired_ms;   /* When the sessions of all these would have expired. */
    uintptr_t first_reset; /* The reset that dismissed the first of these. */
    uintptr_t last_reset;
};

static void clear(struct esk_u64_map *map) {
    esk_u64_map_fini(map);
    esk_u64_map_init(map);
}

/* Returns 0 if the map lacks the key. */
static uintptr_t reset_of(const struct esk_u64_map *map, uint64_t key) {
    return (uintptr_t)esk_u64_map_get(map, key);
}

void eski_dismissals_destroy(struct eski_dismissals *dismissals) {
    if (dismissals != nullptr) {
        esk_u64_map_fini(&dismissals->ids);
        esk_u64_map_fini(&dismissals->topics);
        esk_u64_map_fini(&dismissals->unaware);
        esk_u64_map_fini(&dismissals->aware);
        esk_u64_map_fini(&dismissals->fences);
        free(dismissals);
    }
}

/* Returns whether a dismissed member may still be at work without having joined again. */
static bool has_absent(const struct eski_consumer_group *group) {
    const struct eski_dismissals *dismissals = group->dismissals;
    return dismissals->unaware.count + dismissals->aware.count > 0 &&
           eski_now_ms(group->coordinator->shard) < dismissals->expired_ms;
}

static void remember(struct eski_consumer_group *group, uint64_t member_id) {
    const struct esk_broker_shard *shard = group->coordinator->shard;
    const uint64_t now_ms = eski_now_ms(shard);
    struct eski_dismissals *dismissals = group->dismissals;
    if (dismissals == nullptr) {
        dismissals = group->dismissals = esk_alloc_zeroed(1, sizeof(*dismissals));
    }
    if (dismissals->has_read_all && !has_absent(group)) {
        clear(&dismissals->fences);
    }
    if (dismissals->expired_ms <= now_ms) {
        clear(&dismissals->unaware);
        clear(&dismissals->aware);
        if (dismissals->ids.count > ESK_GROUP_MEMBERS_MAX) {
            clear(&dismissals->ids);
            clear(&dismissals->topics);
        }
    }
    const uintptr_t reset = dismissals->last_reset + 1;
    if (dismissals->unaware.count + dismissals->aware.count == 0) {
        dismissals->first_reset = reset;
    }
    esk_u64_map_put(&dismissals->ids, member_id, (void *)reset);
    esk_u64_map_put(&dismissals->unaware, member_id, group);
    dismissals->expired_ms = now_ms + shard->broker->options.member_timeout_ms;
}

void eski_members_dismiss(struct eski_consumer_group *group) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    for (uint32_t m = 0; state != nullptr && m < state->membership.member_count; m++) {
        const struct esk_group_member *member = &state->membership.members[m];
        struct eski_member_session *session = esk_u64_map_get(&group->sessions, member->id);
        if (session == nullptr || session->is_dismissed) {
            continue;
        }
        session->is_dismissed = true;
        eski_member_session_set_timeout(group, member->id, 0);
        if (esk_member_state_of(member).group_protocol == ESK_GROUP_PROTOCOL_HTTP) {
            remember(group, member->id);
        }
    }
}

void eski_dismissal_note_reset(struct eski_consumer_group *group, uint64_t topic_id) {
    if (group == nullptr || group->dismissals == nullptr) {
        return;
    }
    const struct esk_broker_shard *shard = group->coordinator->shard;
    const struct esk_topic *topic = esk_catalogue_topic(&shard->catalogue, topic_id);
    struct eski_dismissals *dismissals = group->dismissals;
    esk_u64_map_put(&dismissals->topics, topic_id, (void *)++dismissals->last_reset);
    /* Below this level, other nodes do not report their reads. */
    if (topic == nullptr || !has_absent(group) ||
        !esk_broker_has_level(shard->broker, ESK_LEVEL_RESET_MARKS)) {
        return;
    }
    dismissals->has_read_all = false;
    for (uint32_t p = 0; p < topic->groups.count; p++) {
        esk_u64_map_put(&dismissals->fences, esk_topic_partition_pack(topic_id, p),
                        (void *)UINTPTR_MAX);
    }
}

void eski_dismissal_note_read(const struct eski_consumer_group *group, struct esk_slice name,
                              int32_t partition) {
    if (group == nullptr || group->dismissals == nullptr) {
        return;
    }
    struct eski_dismissals *dismissals = group->dismissals;
    const struct esk_topic *topic = eski_serving_topic(group->coordinator->shard, name);
    if (partition < 0) {
        dismissals->has_read_all = true;
    } else if (topic != nullptr && (uint32_t)partition < topic->groups.count) {
        esk_u64_map_remove(&dismissals->fences,
                           esk_topic_partition_pack(topic->topic_id, (uint32_t)partition));
    }
}

/* Starts the fence's time with its first refusal. */
static bool is_fenced(const struct eski_consumer_group *group, uint64_t topic, uint32_t partition) {
    const struct esk_broker_shard *shard = group->coordinator->shard;
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    struct eski_dismissals *dismissals = group->dismissals;
    const uint64_t place = esk_topic_partition_pack(topic, partition);
    const uint64_t end_ms = (uintptr_t)esk_u64_map_get(&dismissals->fences, place);
    if (dismissals->has_read_all || state == nullptr || state->membership.member_count == 0 ||
        end_ms <= eski_now_ms(shard)) {
        return false;
    }
    if (end_ms == UINTPTR_MAX) {
        esk_u64_map_put(
            &dismissals->fences, place,
            (void *)(uintptr_t)(eski_now_ms(shard) + shard->broker->options.member_timeout_ms));
    }
    return true;
}

bool eski_dismissal_is_pending(const struct eski_consumer_group *group) {
    size_t position = 0;
    for (void *session; esk_u64_map_next(&group->sessions, &position, nullptr, &session);) {
        if (((const struct eski_member_session *)session)->is_dismissed) {
            return true;
        }
    }
    const struct esk_classic *classic = group->classic;
    return classic != nullptr && (classic->is_dirty || classic->is_storing ||
                                  (classic->member_count == 0 && classic->is_stale));
}

void eski_dismissal_note_call(struct eski_consumer_group *group,
                              const struct eski_member_job *job) {
    uint64_t id = job->member_id;
    if (group == nullptr || group->dismissals == nullptr ||
        esk_u64_map_get(&group->sessions, id) != nullptr) {
        return;
    }
    struct eski_dismissals *dismissals = group->dismissals;
    if (esk_u64_map_remove(&dismissals->unaware, id) != nullptr) {
        esk_u64_map_put(&dismissals->aware, id, group);
    }
    /* A new member does not say whom it succeeds, so it stands for any that has been told. */
    if (job->action == ESKI_JOIN && esk_u64_map_get(&dismissals->aware, id) == nullptr) {
        size_t position = 0;
        void *value;
        (void)esk_u64_map_next(&dismissals->aware, &position, &id, &value); /* There may be none. */
    }
    if ((job->action == ESKI_JOIN || job->action == ESKI_LEAVE) &&
        esk_u64_map_remove(&dismissals->aware, id) != nullptr && job->action == ESKI_JOIN) {
        dismissals->has_read_all = false;
    }
}

static enum esk_err refuse_commit(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_NOT_HELD,
                    ESKI_DISMISSAL_REASON
                    ", which this commit could undo; join again, read from "
                    "the committed offsets, and commit with the new member_id");
}

enum esk_err eski_dismissal_check_commit(const struct eski_consumer_group *group, uint64_t topic,
                                         uint32_t partition, struct esk_slice member_id,
                                         struct esk_error *error) {
    const struct eski_dismissals *dismissals = group != nullptr ? group->dismissals : nullptr;
    if (dismissals == nullptr) {
        return ESK_OK;
    }
    const uintptr_t dismissal = member_id.size > 0
                                    ? reset_of(&dismissals->ids, eski_member_id_parse(member_id))
                                : has_absent(group) ? dismissals->first_reset
                                                    : 0;
    const bool is_stale = dismissal != 0 && reset_of(&dismissals->topics, topic) >= dismissal;
    return is_stale || (member_id.size == 0 && is_fenced(group, topic, partition))
               ? refuse_commit(error)
               : ESK_OK;
}

/* --- Marks, which outlast the coordinator --- */

struct esk_slice eski_dismissal_make_mark(const struct eski_consumer_group *group, int64_t now_ms,
                                          char text[ESKI_MARK_BYTES]) {
    if (group == nullptr || group->dismissals == nullptr ||
        !esk_broker_has_level(group->coordinator->shard->broker, ESK_LEVEL_RESET_MARKS)) {
        return esk_slice(nullptr, 0);
    }
    (void)snprintf(text, ESKI_MARK_BYTES, MARK_PREFIX "%" PRId64, now_ms);
    return esk_slice_text(text);
}

/* Returns whether the commit has a mark that is younger than age_ms. */
static bool is_marked(const struct esk_committed *commit, int64_t now_ms, int64_t age_ms) {
    const size_t start = strlen(MARK_PREFIX);
    if (commit == nullptr || commit->metadata.size <= start ||
        commit->metadata.size > start + MARK_DIGITS_MAX ||
        memcmp(commit->metadata.data, MARK_PREFIX, start) != 0) {
        return false;
    }
    int64_t reset_ms = 0;
    for (size_t i = start; i < commit->metadata.size; i++) {
        const uint8_t digit = commit->metadata.data[i];
        if (digit < '0' || digit > '9') {
            return false;
        }
        reset_ms = 10 * reset_ms + (digit - '0');
    }
    return reset_ms <= now_ms && now_ms - reset_ms < age_ms;
}

struct esk_slice eski_dismissal_keep_mark(const struct esk_committed *old, int64_t now_ms) {
    return is_marked(old, now_ms, MARK_KEPT_MS) ? old->metadata : esk_slice(nullptr, 0);
}

enum esk_err eski_dismissal_check_mark(struct esk_broker_shard *shard,
                                       const struct esk_consumer_group_state *state,
                                       const struct esk_committed *old, struct esk_slice member_id,
                                       struct esk_error *error) {
    if (old == nullptr || old->metadata.size == 0) {
        return ESK_OK;
    }
    const struct esk_slice name = esk_consumer_group_name(state);
    const struct eski_consumer_group *group = eski_consumer_group_find(shard, name);
    if (group != nullptr && group->dismissals != nullptr &&
        reset_of(&group->dismissals->topics, old->topic) != 0) {
        return ESK_OK;
    }
    const int64_t now_ms = esk_coordinator_term_time_ms(
        shard, esk_offsets_partition(name, shard->broker->options.offset_partitions));
    const bool is_stale =
        member_id.size > 0
            ? is_marked(old, now_ms, MARK_KEPT_MS) &&
                  eski_member_with_id(state, eski_member_id_parse(member_id)) == nullptr
            : is_marked(old, now_ms, (int64_t)shard->broker->options.member_timeout_ms);
    return is_stale ? refuse_commit(error) : ESK_OK;
}
