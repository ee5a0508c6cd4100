/* SPDX-License-Identifier: Apache-2.0 */
/* After a topic's entry: its partitions are made on their shards, a bounded number a turn, and the
 * topic is seen everywhere once all of them serve. */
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
    uint64_t first_group;
    uint32_t partition_count;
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
    for (; share->next < creation->partition_count && count < PARTITIONS_PER_TURN; share->next++) {
        uint64_t group_id = creation->first_group + share->next;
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

void eski_topic_make_partitions(struct esk_applied_change *applied) {
    struct esk_broker_shard *zero = esk_applied_change_shard(applied);
    const struct esk_topic *topic = esk_catalogue_topic(
        &zero->catalogue, esk_applied_change_entry(applied)->topic_defined.first_group);
    struct creation *creation =
        esk_alloc_zeroed(1, sizeof(*creation) + zero->broker->shard_count * sizeof(struct share));
    creation->applied = applied;
    creation->first_group = topic->first_group;
    creation->partition_count = topic->partition_count;
    creation->settings = topic->config;
    creation->visits.home = zero;
    creation->visits.visit = make_some;
    creation->visits.done = all_made;
    eski_visits_start(&creation->visits);
}
