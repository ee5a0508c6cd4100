/* SPDX-License-Identifier: Apache-2.0 */
/* Sends the source's commits to this cluster's coordinators, and reports the groups that differ. A
 * promotion overwrites local commits only after all its checks have passed. */
#include "broker/mirror/control/commits_rpc.h"
#include "broker/mirror/control/round_private.h"

#include <stdlib.h>

#define CALL_GROUPS_MAX 200
#define CALL_BYTES (256u << 10)
#define CALLS_IN_FLIGHT 16
#define NAMES_BYTES_MAX 260 /* The part of a refusal that lists groups. */

struct delivery {
    struct esk_rpc_round calls;
    struct eski_round *round;
    struct esk_mirrored_group *groups;
    size_t next; /* The first group that no call has yet. */
    uint64_t *topics;
    size_t topic_count;
    bool overwrites;
};

/* There is an index for each group, and a call for each index at which a batch begins. */
static bool prepare_call(struct esk_rpc_round *calls, size_t index, struct esk_rpc *rpc) {
    struct delivery *delivery = ESK_CONTAINER(calls, struct delivery, calls);
    struct esk_mirror_commits_call *call = ESK_CONTAINER(rpc, struct esk_mirror_commits_call, rpc);
    uint32_t offset_partition = delivery->groups[index].offset_partition;
    if (index < delivery->next || delivery->round->is_cancelled) {
        return false;
    }
    for (size_t bytes = 0; delivery->next < calls->count && bytes < CALL_BYTES &&
                           call->group_count < CALL_GROUPS_MAX &&
                           delivery->groups[delivery->next].offset_partition == offset_partition;
         call->group_count++) {
        bytes += delivery->groups[delivery->next++].commits.size;
    }
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + offset_partition;
    call->groups = &delivery->groups[index];
    call->topics = delivery->topics;
    call->topic_count = delivery->topic_count;
    call->overwrites = delivery->overwrites;
    return true;
}

static void collect_call(struct esk_rpc_round *calls, size_t index, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct delivery *delivery = ESK_CONTAINER(calls, struct delivery, calls);
    if (err != ESK_OK) {
        eski_round_fail(delivery->round, ESK_ERR_UNAVAILABLE,
                        "the coordinator of group '%.*s' did not store the copied offsets: %s",
                        ESKI_NAME(delivery->groups[index].name), rpc->error.text);
    }
}

static void report_outcomes(struct esk_rpc_round *calls) {
    struct delivery *delivery = ESK_CONTAINER(calls, struct delivery, calls);
    struct eski_round *round = delivery->round;
    struct esk_buffer names = {0};
    bool has_more = false;
    for (size_t i = 0; i < calls->count; i++) {
        const struct esk_mirrored_group *group = &delivery->groups[i];
        if (group->has_members && round->offsets == ESK_MIRROR_OFFSETS_SOURCE) {
            eski_round_fail(round, ESK_ERR_CONFLICT,
                            "group '%.*s' has members here, which would overwrite the source's "
                            "offsets; stop its consumers first",
                            ESKI_NAME(group->name));
        }
        bool differs = group->outcome == ESK_MIRRORED_GROUP_DIFFERS ||
                       group->outcome == ESK_MIRRORED_GROUP_MOVED;
        if (group->outcome == ESK_MIRRORED_GROUP_MOVED &&
            round->offsets == ESK_MIRROR_OFFSETS_SOURCE) {
            round->step.warn(&round->step, ESK_WARN_GROUP,
                             "group '%.*s' is not rewound to the source's offsets, because it has "
                             "moved in an earlier stage",
                             ESKI_NAME(group->name));
        }
        if (differs && round->offsets != ESK_MIRROR_OFFSETS_REFUSE) {
            continue;
        }
        if (differs) {
            round->step.warn(&round->step, ESK_WARN_GROUP,
                             "group '%.*s' has committed offsets here that differ from the "
                             "source's; choose a side with --offsets when you promote or "
                             "fail over",
                             ESKI_NAME(group->name));
            has_more |= names.size + group->name.size > NAMES_BYTES_MAX;
            if (!has_more) {
                esk_buffer_format(&names, "%s'%.*s'", names.size ? ", " : "",
                                  ESKI_NAME(group->name));
            }
        } else if (group->outcome != ESK_MIRRORED_GROUP_EQUAL) {
            eski_round_fail(round, ESK_ERR_CONFLICT,
                            "the offsets of group '%.*s' are not copied: %s",
                            ESKI_NAME(group->name),
                            group->outcome == ESK_MIRRORED_GROUP_OTHER_KIND
                                ? group->is_queue ? "a consumer group has that name here; delete it"
                                                  : "a share group has that name here; delete it"
                                : "the memory for groups is full; raise --memory");
        }
    }
    if (names.size > 0 && round->step.is_final) {
        eski_round_fail(
            round, ESK_ERR_CONFLICT,
            "these groups have committed offsets here that differ from the source's: "
            "%.*s%s; choose with \"offsets\":\"source\" or \"local\" (--offsets in esk)",
            (int)names.size, (const char *)names.data,
            has_more ? ", and others that the mirror's warnings name" : "");
    }
    esk_buffer_fini(&names);
    eski_round_release(round);
}

static int compare_groups(const void *a, const void *b) {
    const struct esk_mirrored_group *left = a, *right = b;
    return left->offset_partition != right->offset_partition
               ? (left->offset_partition < right->offset_partition ? -1 : 1)
               : esk_slice_compare(left->name, right->name);
}

static void deliver(struct eski_round *round, bool overwrites) {
    const struct eski_mirror_table *table = &round->table;
    if (round->groups.size == 0) {
        return;
    }
    struct delivery *delivery = eski_round_allocate(round, 1, sizeof(*delivery));
    *delivery =
        (struct delivery){.calls = {.kind = &esk_mirror_commits_rpc,
                                    .count = round->groups.size / sizeof(struct esk_mirrored_group),
                                    .width = CALLS_IN_FLIGHT,
                                    .prepare = prepare_call,
                                    .collect = collect_call,
                                    .done = report_outcomes},
                          .round = round,
                          .groups = (void *)round->groups.data,
                          .topics = eski_round_allocate(round, table->count, sizeof(uint64_t)),
                          .overwrites = overwrites};
    qsort(delivery->groups, delivery->calls.count, sizeof(*delivery->groups), compare_groups);
    for (size_t i = 0; i < table->count; i += table->rows[i].partition_count) {
        if (table->rows[i].phase == ESK_MIRROR_FOLLOWING &&
            eski_round_original(round, table->rows[i].topic_id) != nullptr) {
            delivery->topics[delivery->topic_count++] = table->rows[i].topic_id;
        }
    }
    round->holds++;
    esk_rpc_round_start(round->step.shard, &delivery->calls);
}

void eski_round_mirror_commits(struct eski_round *round) {
    deliver(round, false);
}

void eski_round_overwrite_commits(struct eski_round *round) {
    if (round->offsets == ESK_MIRROR_OFFSETS_SOURCE && !round->is_dry_run) {
        deliver(round, true);
    }
}
