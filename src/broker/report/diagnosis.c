/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the reasons of the cluster's health into problems, so that each cause is stated once. Two
 * dead nodes of three give the reasons node_down, no_majority and under_replicated. The last two
 * follow the first, so they become its effect, and each partition counts only for its worst fault.
 */
#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/access/authorizer.h"
#include "broker/cluster/health/conditions.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/metadata/split_keys.h"
#include "broker/report/health_private.h"
#include "broker/tier/tier.h"

#include <stdlib.h>

struct node_list {
    const struct esk_node_overview *nodes[ESK_NODES_MAX];
    uint32_t count;
};

static struct node_list nodes_with(const struct eski_health_job *job, uint32_t condition,
                                   uint32_t excluded) {
    struct node_list list = {0};
    for (uint32_t i = 0; i < job->overview.node_count; i++) {
        const struct esk_node_overview *node = &job->overview.nodes[i];
        if ((node->status.conditions & condition) && !(node->status.conditions & excluded)) {
            list.nodes[list.count++] = node;
        }
    }
    return list;
}

static const char *name_nodes(const struct eski_health_job *job, const struct node_list *list,
                              struct esk_buffer *out) {
    for (uint32_t i = 0; i < list->count; i++) {
        const struct esk_node *node = list->nodes[i]->member;
        const char *name =
            job->query->hides_addresses ? node->name : esk_broker_node_name(job->home, node->id);
        esk_enumeration_append(out, i, list->count, esk_node_label(node->id, name).text);
    }
    return esk_problem_text(out);
}

/* --- Effects --- */

static const char *name_topics(const struct eski_affected *affected, size_t total,
                               struct esk_buffer *out) {
    size_t count = affected->topics.count, unnamed = count - affected->name_count;
    if (count >= total && count > 1 && unnamed > 0) {
        esk_buffer_format(out, "All %zu topics", count);
    } else if (affected->name_count == 0) {
        esk_buffer_format(out, "%zu topic%s", count, count == 1 ? "" : "s");
    } else {
        esk_buffer_append_text(out, count == 1 ? "The topic " : "The topics ");
        for (size_t i = 0; i < affected->name_count; i++) {
            esk_enumeration_append(out, i, count, affected->names[i]);
        }
        if (unnamed > 0) {
            esk_buffer_format(out, " and %zu more", unnamed);
        }
    }
    return esk_problem_text(out);
}

/* A full disk still takes commits and changes of the catalogue, from its reserve. */
static void append_internal_effect(const struct eski_affected *affected,
                                   enum esk_partition_condition condition, struct esk_buffer *out) {
    if (esk_condition_is_unwritable(condition) && condition != ESK_PARTITION_NO_ROOM &&
        (affected->has_offsets || affected->has_catalogue)) {
        esk_buffer_format(out, "%s%s", out->size > 0 ? " " : "",
                          !affected->has_offsets ? "Topics cannot be changed."
                          : affected->has_catalogue
                              ? "Groups cannot commit, and topics cannot be changed."
                              : "Some groups cannot commit.");
    }
}

static void append_effect(const struct eski_health_job *job, enum esk_reason reason,
                          struct esk_buffer *out) {
    const struct esk_reason_description *row = &esk_reason_table[reason];
    const struct eski_affected *affected = &job->affected[row->partitions];
    const struct node_list list = nodes_with(job, row->nodes, 0);
    struct esk_buffer subject = {0}, share = {0};
    if (affected->partitions < affected->topic_partitions) {
        esk_buffer_format(&share, "%u of %u partitions", affected->partitions,
                          affected->topic_partitions);
    }
    if (list.count + affected->topics.count > 0) {
        const struct esk_problem_values values = {
            .subject = list.count > 0
                           ? name_nodes(job, &list, &subject)
                           : name_topics(affected, job->home->catalogue.serving->count, &subject),
            .detail = esk_problem_text(&share),
            .is_plural = list.count + affected->topics.count > 1,
        };
        esk_sentences_append(out, row->effect, &values);
    }
    append_internal_effect(affected, row->partitions, out);
    esk_buffer_fini(&subject);
    esk_buffer_fini(&share);
}

/* --- Causes --- */

/* Says for how long all of the nodes have been silent. A node that has not responded since this
 * node started may have been down for longer. */
static const char *silence_of(const struct eski_health_job *job, const struct node_list *list,
                              struct esk_buffer *out) {
    uint64_t now_ns = esk_loop_now_ns(job->home->loop), since_ns = 0;
    bool is_bound = false;
    for (uint32_t i = 0; i < list->count; i++) {
        const struct esk_node_status *status = &list->nodes[i]->status;
        since_ns =
            ESK_MAX(since_ns, status->silent_since_ns != 0 ? status->silent_since_ns : now_ns);
        is_bound |= status->start == 0;
    }
    if (now_ns > since_ns) {
        esk_buffer_format(out, "%s%s", is_bound ? "at least " : "",
                          esk_time_in_words((now_ns - since_ns) / ESK_NS_PER_MS).text);
    }
    return esk_problem_text(out);
}

/* Returns whether lost replicas stay as they are, because the catalogue cannot change. No loss can
 * then be accepted, and no replica moves to lost/. */
static bool are_losses_stuck(const struct eski_health_job *job) {
    return job->query->health.reasons[ESK_REASON_REPLICAS_LOST].count > 0 &&
           esk_broker_leader(job->home, ESK_CATALOGUE_GROUP) == 0;
}

static const char *detail_of(const struct eski_health_job *job, enum esk_reason reason,
                             const struct node_list *list, struct esk_buffer *out) {
    const struct esk_health_query *query = job->query;
    if (reason == ESK_REASON_NODE_DOWN && list->count > 1) {
        if (job->needs_certain_nodes) {
            return "them";
        }
        return list->count == 2 ? "either node" : "any of them";
    }
    if (reason == ESK_REASON_REPLICAS_LOST && are_losses_stuck(job)) {
        return "if none is, stop all nodes, and run `esker recover` on their data directories. "
               "Records "
               "that were only in lost journals do not return";
    }
    if (reason == ESK_REASON_KAFKA_ADDRESS_SHARED && !query->hides_addresses) {
        esk_buffer_append(out, list->nodes[0]->shared_address.data,
                          list->nodes[0]->shared_address.size);
    }
    const struct esk_topic *split =
        reason == ESK_REASON_KEYS_SPLIT ? esk_split_keys_topic(job->home) : nullptr;
    if (split != nullptr && query->caller != nullptr &&
        esk_caller_sees_topic(query->caller, esk_slice_text(split->name))) {
        return split->name;
    }
    if (reason == ESK_REASON_OBJECT_STORE_FAILING && query->caller != nullptr &&
        query->caller->admin &&
        esk_node_set_has(&query->health.reasons[reason].nodes, job->overview.node)) {
        esk_buffer_append_text(out, esk_broker_tier_failure(job->home->broker).error.text);
    }
    return esk_problem_text(out);
}

static const char *advice_of(const struct eski_health_job *job, enum esk_reason reason) {
    if (reason == ESK_REASON_NODE_DOWN && esk_broker_is_isolated(job->home)) {
        return "The cluster's metadata has no majority, so only `esker recover`";
    }
    return reason == ESK_REASON_OBJECT_STORE_FAILING ? esk_broker_tier_remedy(job->home->broker)
                                                     : nullptr;
}

/* The operator has given up a dead node that is being removed, and its name and address may now
 * belong to its replacement. */
static const char *remedy_of(const struct eski_health_job *job, enum esk_reason reason,
                             const struct node_list *list, enum esk_health_status status) {
    const struct esk_reason_description *row = &esk_reason_table[reason];
    const bool is_outage = status == ESK_HEALTH_UNAVAILABLE && row->outage_remedy != nullptr;
    bool are_removed = reason == ESK_REASON_NODE_DOWN && !esk_broker_is_isolated(job->home);
    for (uint32_t i = 0; are_removed && i < list->count; i++) {
        are_removed = list->nodes[i]->member->state == ESK_NODE_REMOVING;
    }
    if (!are_removed) {
        return is_outage ? row->outage_remedy : row->remedy;
    }
    return is_outage ? "The cluster is removing {subject}, but still needs {its|their} data. Start "
                       "{it|them} with the old data {directory|directories}, in place of any "
                       "replacement; see docs/guides/recovery.md. If the data is lost, run `esk "
                       "cluster accept-loss`."
                     : "The cluster is removing {subject}. Stop no other node until `esk cluster "
                       "nodes` no longer lists {it|them}.";
}

/* Returns how many replicas a StatefulSet needs to have a pod for each node, or nullptr unless the
 * nodes are its last pods. A pod's address is like esker-4.esker-nodes.shop.svc.cluster.local. */
static const char *replicas_needed(const struct eski_health_job *job, const struct node_list *down,
                                   struct esk_buffer *out) {
    unsigned long highest = 0;
    uint32_t last_node = 0;
    for (uint32_t i = 0; i < job->overview.node_count; i++) {
        const struct esk_node *node = job->overview.nodes[i].member;
        const char *dash =
            node != nullptr && node->name != nullptr ? strrchr(node->name, '-') : nullptr;
        if (dash == nullptr || strstr(node->address, ".svc.") == nullptr) {
            return nullptr;
        }
        unsigned long ordinal = strtoul(dash + 1, nullptr, 10);
        last_node = ordinal >= highest ? node->id : last_node;
        highest = ESK_MAX(highest, ordinal);
    }
    for (uint32_t i = 0; i < down->count; i++) {
        if (down->nodes[i]->id == last_node) {
            esk_buffer_format(out, "%lu", highest + 1);
        }
    }
    return esk_problem_text(out);
}

/* Adds the problem of a reason about nodes, with the effects that no earlier problem has stated. */
static void add_cause(const struct eski_health_job *job, enum esk_reason reason,
                      bool is_stated[ESK_REASON_COUNT]) {
    const struct esk_reason_description *row = &esk_reason_table[reason];
    const struct node_list list = nodes_with(
        job, row->nodes,
        reason == ESK_REASON_NODE_DOWN ? ESK_CONDITION_DROPS_LARGE_PACKETS | ESK_CONDITION_OUTDATED
                                       : 0);
    struct esk_problem problem = {0};
    struct esk_buffer subject = {0}, time = {0}, detail = {0}, figure = {0};
    is_stated[reason] = true;
    if (list.count == 0 || (reason == ESK_REASON_RECORDS_SET_ASIDE && are_losses_stuck(job))) {
        return;
    }
    const char *broker = row->cause[0] == '{' ? "The broker" : "the broker";
    const struct esk_problem_values values = {
        .subject = esk_broker_is_standalone(job->home) ? broker : name_nodes(job, &list, &subject),
        .time = silence_of(job, &list, &time),
        .detail = detail_of(job, reason, &list, &detail),
        .figure = reason == ESK_REASON_NODE_DOWN ? replicas_needed(job, &list, &figure) : nullptr,
        .advice = advice_of(job, reason),
        .is_plural = list.count > 1,
    };
    problem.status = row->status;
    if (reason == ESK_REASON_KEYS_SPLIT) {
        esk_buffer_append_text(&problem.topic, values.detail);
    }
    for (enum esk_reason effect = 0; effect < ESK_REASON_COUNT; effect++) {
        if (esk_reason_table[effect].follows[reason] &&
            job->query->health.reasons[effect].count > 0) {
            problem.status = ESK_MAX(problem.status, esk_reason_table[effect].status);
            if (!is_stated[effect]) {
                append_effect(job, effect, &problem.effect);
            }
            is_stated[effect] = true;
        }
    }
    esk_sentences_append(&problem.cause, row->cause, &values);
    if (problem.effect.size == 0) {
        esk_sentences_append(&problem.effect, row->effect, &values);
    }
    esk_sentences_append(&problem.remedy, remedy_of(job, reason, &list, problem.status), &values);
    esk_problems_take(&job->query->problems, reason, &problem);
    esk_buffer_fini(&subject);
    esk_buffer_fini(&time);
    esk_buffer_fini(&detail);
    esk_buffer_fini(&figure);
}

/* Adds the problem of a reason that could follow others, none of which applies. */
static void add_unexplained(const struct eski_health_job *job, enum esk_reason reason) {
    const struct esk_reason_description *row = &esk_reason_table[reason];
    const struct eski_affected *affected = &job->affected[row->partitions];
    struct esk_problem problem = {0};
    append_effect(job, reason, &problem.effect);
    if (problem.effect.size == 0 && (affected->has_catalogue || affected->has_offsets)) {
        esk_buffer_append_text(&problem.effect, "Only internal partitions are affected.");
    }
    if (problem.effect.size > 0) { /* Otherwise all its partitions have a worse fault. */
        problem.status = row->status;
        esk_buffer_append_text(&problem.cause, row->cause);
        esk_buffer_append_text(&problem.remedy, row->remedy);
        esk_problems_take(&job->query->problems, reason, &problem);
    }
    esk_buffer_fini(&problem.effect);
}

static bool follows_any(const struct esk_reason_description *row) {
    return memchr(row->follows, true, sizeof(row->follows)) != nullptr;
}

static void write_text(const struct eski_health_job *job, enum esk_reason reason) {
    const struct esk_reason_description *row = &esk_reason_table[reason];
    const struct node_list list = nodes_with(job, row->nodes, 0);
    struct esk_buffer *out = &job->query->texts[reason];
    uint32_t count = job->query->health.reasons[reason].count;
    if (list.count > 0) {
        name_nodes(job, &list, out);
    } else {
        esk_buffer_format(out, "%u partition%s", count, count == 1 ? "" : "s");
    }
    esk_buffer_format(out, " %s", row->text);
}

void eski_diagnose(const struct eski_health_job *job) {
    const struct esk_health_reason *reasons = job->query->health.reasons;
    bool is_stated[ESK_REASON_COUNT] = {0};
    for (enum esk_reason reason = 0; reason < ESK_REASON_COUNT; reason++) {
        if (!follows_any(&esk_reason_table[reason])) {
            add_cause(job, reason, is_stated);
        }
    }
    for (enum esk_reason reason = 0; reason < ESK_REASON_COUNT; reason++) {
        if (reasons[reason].count > 0 && !is_stated[reason]) {
            add_unexplained(job, reason);
        }
        if (reasons[reason].count > 0 && esk_reason_table[reason].status != ESK_HEALTH_HEALTHY) {
            write_text(job, reason);
        }
    }
}
