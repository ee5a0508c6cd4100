/* SPDX-License-Identifier: Apache-2.0 */
/* Builds the cluster overview in steps, one per event loop iteration, and notes which topics each
 * fault affects. See esk_broker_collect_health. */
#include "broker/access/authorizer.h"
#include "broker/core/broker_private.h"
#include "broker/report/health_private.h"

#include <stdlib.h>

static bool any_node_restores_majority(const struct eski_health_job *job, uint64_t group_id) {
    const struct esk_node_set voters = esk_broker_voters(job->home, group_id);
    uint32_t live = 0;
    for (uint32_t i = 0; i < job->overview.node_count; i++) {
        const struct esk_node_overview *node = &job->overview.nodes[i];
        bool votes = esk_node_set_has(&voters, node->id);
        if (node->liveness > ESK_NODE_UNKNOWN) {
            live += votes;
        } else if (!votes) {
            return false;
        }
    }
    return live == voters.count / 2;
}

static void note_fault(struct esk_cluster_overview *overview, uint64_t group_id,
                       enum esk_partition_condition worst) {
    struct eski_health_job *job = ESK_CONTAINER(overview, struct eski_health_job, overview);
    struct eski_affected *affected = &job->affected[worst];
    const struct esk_topic *topic = esk_catalogue_topic_of(&job->home->catalogue, group_id);
    const struct esk_caller *caller = job->query->caller;
    job->needs_certain_nodes |=
        esk_condition_is_unwritable(worst) && !any_node_restores_majority(job, group_id);
    if (topic == nullptr) {
        affected->has_catalogue |= group_id == ESK_CATALOGUE_GROUP;
        affected->has_offsets |= group_id != ESK_CATALOGUE_GROUP;
        return;
    }
    affected->partitions++;
    if (esk_u64_map_get(&affected->topics, topic->topic_id) == nullptr) {
        esk_u64_map_put(&affected->topics, topic->topic_id, job);
        affected->topic_partitions += topic->partition_count;
        if (affected->name_count < ESKI_NAMED_TOPICS_MAX && caller != nullptr &&
            esk_caller_sees_topic(caller, esk_slice_text(topic->name))) {
            affected->names[affected->name_count++] = esk_text_copy(topic->name);
        }
    }
}

static void destroy(struct eski_health_job *job) {
    for (size_t i = 0; i < ESK_PARTITION_CONDITIONS; i++) {
        esk_u64_map_fini(&job->affected[i].topics);
        for (size_t n = 0; n < job->affected[i].name_count; n++) {
            free(job->affected[i].names[n]);
        }
    }
    eski_operation_end(job->home);
    free(job);
}

static void name_silences(const struct esk_silences *silences, struct esk_buffer *out) {
    for (size_t i = 0; i < silences->count; i++) {
        const struct esk_slice name = silences->items[i].values.name;
        esk_buffer_append(out, name.data, name.size);
        esk_buffer_u8(out, 0);
    }
}

static void run_step(struct esk_mail *mail) {
    struct eski_health_job *job = ESK_CONTAINER(mail, struct eski_health_job, mail);
    struct esk_health_query *query = job->query;
    if (esk_broker_overview_step(job->home, query->has_room, &job->next_group, &job->overview)) {
        eski_post(job->home, mail, run_step);
        return;
    }
    esk_health_of(&job->overview, &query->health);
    eski_diagnose(job);
    if (query->stuck_after_ms > 0) {
        name_silences(&job->home->catalogue.silences, &query->silences);
        if (job->overview.node_count == 2 &&
            query->health.reasons[ESK_REASON_NODE_DOWN].count == 0) {
            esk_problems_add(&query->problems, ESK_REASON_TWO_NODES,
                             &(struct esk_problem_values){0});
        }
        /* The report of an outage must not wait for RPCs to partitions that have no leader. */
        const uint32_t *faults = job->overview.faults;
        eski_warnings_collect(job->home, query,
                              !job->affected[ESK_PARTITION_NO_MAJORITY].has_offsets &&
                                  faults[ESK_PARTITION_NO_LEADER] +
                                          faults[ESK_PARTITION_MAJORITY_STALLED] +
                                          faults[ESK_PARTITION_NO_ROOM] ==
                                      0);
    } else {
        query->done(query);
    }
    destroy(job);
}

void esk_broker_collect_health(struct esk_broker_shard *shard, struct esk_health_query *query) {
    struct eski_health_job *job = esk_alloc_zeroed(1, sizeof *job);
    job->home = shard;
    job->query = query;
    job->overview.on_fault = note_fault;
    for (size_t i = 0; i < ESK_PARTITION_CONDITIONS; i++) {
        esk_u64_map_init(&job->affected[i].topics);
    }
    eski_operation_begin(shard);
    eski_post(shard, &job->mail, run_step);
}
