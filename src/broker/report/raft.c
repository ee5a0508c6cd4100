/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the Raft groups' states. The listing has a row for every group in the catalogue, and the
 * shards fill in their own rows one after another. */
#include "broker/report/raft.h"

#include "broker/core/visits_private.h"
#include "broker/metadata/replica_set.h"

#include <stdlib.h>

/* The most rows of the listing that a shard examines per loop iteration. A row takes about 0.1 us,
 * or 10 ns if it belongs to another shard. */
#define GROUPS_PER_ITERATION 1000

struct job {
    struct esk_raft_listing *listing;
    size_t next; /* The next row of the listing. */
    struct eski_visits visits;
};

static void fill(struct esk_broker_shard *shard, struct esk_raft_status *group) {
    struct esk_partition *partition = esk_log_shard_find(shard->owned->log, group->group_id);
    if (partition == nullptr) {
        return;
    }
    struct esk_partition_stats stats;
    esk_partition_stats(partition, &stats);
    group->is_there = true;
    group->role = stats.role;
    group->term = stats.term;
    group->last_index = stats.last_index;
    group->commit_index = stats.commit_index;
    group->applied_index = stats.applied_index;
    const struct esk_raft_group *consensus = esk_partition_raft_group(partition);
    group->is_lost = esk_raft_group_is_lost(consensus);
    group->leader = esk_raft_group_leader(consensus);
    group->replica_count =
        (uint32_t)esk_raft_group_replicas(consensus, group->replicas, ESK_REPLICAS_MAX);
}

static enum eski_visited fill_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    const struct esk_raft_listing *listing = job->listing;
    size_t end = job->next + GROUPS_PER_ITERATION;
    for (; job->next < listing->count && job->next < end; job->next++) {
        struct esk_raft_status *group = &listing->groups[job->next];
        if (esk_broker_replica_set(shard, group->group_id).shard == shard->index) {
            fill(shard, group);
        }
    }
    if (job->next < listing->count) {
        return ESKI_VISIT_AGAIN;
    }
    job->next = 0;
    return ESKI_VISIT_DONE;
}

static void all_filled(struct eski_visits *visits) {
    struct job *job = ESK_CONTAINER(visits, struct job, visits);
    struct esk_raft_listing *listing = job->listing;
    free(job);
    listing->done(listing);
}

static void list_groups(const struct esk_broker_shard *home, struct esk_raft_listing *listing) {
    uint32_t offset_partitions = home->broker->options.offset_partitions;
    size_t topic_count;
    const struct esk_topic **topics = esk_catalogue_sorted(&home->catalogue, &topic_count);
    size_t count = 1 + offset_partitions;
    for (size_t i = 0; i < topic_count; i++) {
        count += topics[i]->partition_count;
    }
    listing->groups = esk_alloc_zeroed(count, sizeof *listing->groups);
    listing->names = esk_alloc((topic_count + 1) * sizeof(char *));
    listing->groups[listing->count++].group_id = ESK_CATALOGUE_GROUP;
    for (uint32_t p = 0; p < offset_partitions; p++) {
        listing->groups[listing->count++] = (struct esk_raft_status){
            .group_id = ESK_FIRST_OFFSET_GROUP + p, .topic = ESK_OFFSETS_TOPIC, .partition = p};
    }
    for (size_t i = 0; i < topic_count; i++) {
        char *name = esk_text_copy(topics[i]->name);
        listing->names[listing->name_count++] = name;
        for (uint32_t p = 0; p < topics[i]->partition_count; p++) {
            listing->groups[listing->count++] =
                (struct esk_raft_status){.group_id = esk_partition_group(&topics[i]->groups, p),
                                         .topic = name,
                                         .partition = p};
        }
    }
    free(topics);
}

void esk_broker_list_raft_groups(struct esk_broker_shard *shard, struct esk_raft_listing *listing) {
    struct job *job = esk_alloc_zeroed(1, sizeof(*job));
    listing->node = esk_broker_node(shard);
    listing->count = 0;
    listing->name_count = 0;
    list_groups(shard, listing);
    job->listing = listing;
    job->visits.home = shard;
    job->visits.visit = fill_some;
    job->visits.done = all_filled;
    job->visits.one_by_one = true;
    eski_visits_start(&job->visits);
}

void esk_raft_listing_fini(struct esk_raft_listing *listing) {
    for (size_t i = 0; i < listing->name_count; i++) {
        free(listing->names[i]);
    }
    free(listing->names);
    free(listing->groups);
}
