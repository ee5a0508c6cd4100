/* SPDX-License-Identifier: Apache-2.0 */
/* After the entry of a topic, or of more partitions: they are made on their shards, a bounded
 * number a turn, and are seen everywhere once all of them serve. */
#include "broker/shards/visits_private.h"
#include "broker/topics/topics_private.h"

#include <stdlib.h>

#define PARTITIONS_PER_TURN 256 /* about 1 us each: a quarter of a millisecond */

struct share {
    struct creation *creation;
    struct esk_broker_shard *shard;
    uint32_t next; /* of the topic's partitions; those of other shards are passed over */
    struct esk_partition_spec *specs;
    struct esk_partition_creation turn;
};

struct creation {
    struct esk_applied_change *applied;
    struct esk_topic_groups groups;
    struct esk_topic_config settings;
    struct eski_visits visits;
    struct share shares[];
};

static void turn_done(struct esk_partition_creation *turn) {
    struct share *share = ESK_CONTAINER(turn, struct share, turn);
    free(share->specs);
    eski_visit_resume(&share->creation->visits, share->shard);
}

/* The next ones of this shard; 0: there are no more. */
static size_t fill_turn(struct share *share) {
    const struct creation *creation = share->creation;
    size_t count = 0;
    share->specs = esk_alloc_zeroed(PARTITIONS_PER_TURN, sizeof(struct esk_partition_spec));
    for (; share->next < creation->groups.count && count < PARTITIONS_PER_TURN; share->next++) {
        uint64_t group_id = esk_partition_group(&creation->groups, share->next);
        if (eski_owner(share->shard->broker, group_id) == share->shard) {
            share->specs[count++] = (struct esk_partition_spec){
                .group_id = group_id,
                .settings = creation->settings,
            };
        }
    }
    return count;
}

static enum eski_visited make_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct creation *creation = ESK_CONTAINER(visits, struct creation, visits);
    struct share *share = &creation->shares[shard->index];
    share->creation = creation;
    share->shard = shard;
    size_t count = fill_turn(share);
    if (count == 0) {
        free(share->specs);
        return ESKI_VISIT_DONE;
    }
    share->turn =
        (struct esk_partition_creation){.specs = share->specs, .count = count, .done = turn_done};
    esk_shard_create_partitions(shard->log, &share->turn);
    return ESKI_VISIT_WAITS;
}

static void all_made(struct eski_visits *visits) {
    struct creation *creation = ESK_CONTAINER(visits, struct creation, visits);
    struct esk_applied_change *applied = creation->applied;
    free(creation);
    esk_applied_change_continue(applied);
}

static struct esk_topic *topic_of_entry(const struct esk_broker_shard *shard,
                                        const struct esk_catalogue_change *entry) {
    bool is_new = entry->kind == ESK_CATALOGUE_TOPIC_DEFINED;
    return esk_catalogue_topic(&shard->catalogue, is_new ? entry->topic_defined.first_group
                                                         : entry->partitions_added.first_group);
}

void eski_topic_serve_partitions(struct esk_broker_shard *shard,
                                 const struct esk_catalogue_change *entry) {
    esk_topic_serve(topic_of_entry(shard, entry));
}

void eski_topic_make_partitions(struct esk_applied_change *applied) {
    struct esk_broker_shard *zero = esk_applied_change_shard(applied);
    const struct esk_topic *topic = topic_of_entry(zero, esk_applied_change_entry(applied));
    struct creation *creation =
        esk_alloc_zeroed(1, sizeof(*creation) + zero->broker->shard_count * sizeof(struct share));
    creation->applied = applied;
    creation->groups = topic->groups;
    for (uint32_t i = 0; i < zero->broker->shard_count; i++) {
        creation->shares[i].next = topic->serving ? topic->partition_count : 0;
    }
    creation->settings = topic->config;
    creation->visits.home = zero;
    creation->visits.visit = make_some;
    creation->visits.done = all_made;
    eski_visits_start(&creation->visits);
}
