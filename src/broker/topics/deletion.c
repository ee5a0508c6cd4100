/* SPDX-License-Identifier: Apache-2.0 */
/* After a topic's tombstone: every shard drops its partitions (then the client is answered: the
 * data is out of reach for good), their files go, the commits on it go, and an entry says that
 * nothing is left. A start after a crash begins again behind the tombstone; each step may be done
 * twice. */
#include "broker/groups/coordinator_private.h"
#include "broker/shards/visits_private.h"
#include "broker/topics/topics_private.h"

#include <stdlib.h>

#define PARTITIONS_PER_TURN 256

/* The commits on the topic in one offset partition. */
struct commit_drop {
    struct share *share;
    uint32_t partition;
    struct esk_submit submit;
};

struct share {
    struct deletion *deletion;
    struct esk_broker_shard *shard;
    uint64_t *group_ids;
    size_t count;
    size_t next; /* of group_ids: those before it are dropped */
    struct esk_partition_removal removal;
    struct commit_drop *commit_drops;
    size_t going;    /* offset partitions, and 1 for the files */
    bool is_awaited; /* by the second visits */
    bool incomplete; /* the tombstone stays for the next start */
};

struct deletion {
    struct esk_applied_change *applied; /* NULL: nobody waits for it */
    struct esk_topic_groups groups;
    struct eski_visits dropping; /* until all partitions are dropped */
    struct eski_visits clearing; /* until files and commits are gone */
    struct esk_change forget;
    struct share shares[];
};

static void part_gone(struct share *share) {
    if (--share->going == 0 && share->is_awaited) {
        eski_visit_resume(&share->deletion->clearing, share->shard);
    }
}

/* --- commits --- */

static void commits_dropped(struct esk_submit *submit, enum esk_err err) {
    struct commit_drop *drop = ESK_CONTAINER(submit, struct commit_drop, submit);
    struct share *share = drop->share;
    if (err == ESK_OK) {
        eski_membership_topic_dropped(share->shard, drop->partition);
    }
    share->incomplete |= err != ESK_OK;
    part_gone(share);
}

static void drop_commits(struct share *share) {
    const struct esk_broker_shard *shard = share->shard;
    uint32_t count = shard->broker->options.offset_partitions;
    share->commit_drops = esk_alloc_zeroed(count, sizeof(struct commit_drop));
    for (uint32_t i = 0; i < count; i++) {
        struct commit_drop *drop = &share->commit_drops[i];
        if (shard->offsets[i] == NULL) {
            continue;
        }
        drop->share = share;
        drop->partition = i;
        drop->submit = (struct esk_submit){
            .kind = ESK_ENTRY_OFFSETS,
            .strict = true,
            .frees_room = true,
            .block = esk_offsets_drop_payload(share->deletion->groups.first),
            .done = commits_dropped,
        };
        share->going++;
        esk_partition_submit(esk_shard_find(shard->log, ESK_FIRST_OFFSET_GROUP + i), &drop->submit);
    }
}

/* --- partitions --- */

static void removal_done(struct esk_partition_removal *removal) {
    struct share *share = ESK_CONTAINER(removal, struct share, removal);
    share->incomplete |= removal->incomplete;
    if (share->next < share->count) {
        eski_visit_resume(&share->deletion->dropping, share->shard);
    } else {
        part_gone(share);
    }
}

static void begin_share(struct share *share) {
    const struct deletion *deletion = share->deletion;
    struct esk_broker *broker = share->shard->broker;
    /* Each of the two blocks may give this shard one more than its even share. */
    share->group_ids =
        esk_alloc((deletion->groups.count / broker->shard_count + 2) * sizeof(uint64_t));
    for (uint32_t i = 0; i < deletion->groups.count; i++) {
        if (eski_owner(broker, esk_partition_group(&deletion->groups, i)) == share->shard) {
            share->group_ids[share->count++] = esk_partition_group(&deletion->groups, i);
        }
    }
    share->going = share->count > 0;
}

static enum eski_visited drop_some(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct deletion *deletion = ESK_CONTAINER(visits, struct deletion, dropping);
    struct share *share = &deletion->shares[shard->index];
    bool is_first = share->deletion == NULL;
    if (is_first) {
        share->deletion = deletion;
        share->shard = shard;
        begin_share(share);
    }
    size_t left = share->count - share->next;
    size_t count = left < PARTITIONS_PER_TURN ? left : PARTITIONS_PER_TURN;
    if (count > 0) {
        share->removal = (struct esk_partition_removal){
            .group_ids = share->group_ids + share->next, .count = count, .done = removal_done};
        share->next += count;
        esk_shard_remove_partitions(shard->log, &share->removal);
    }
    if (is_first) {
        drop_commits(share);
    }
    return count == left ? ESKI_VISIT_DONE : ESKI_VISIT_WAITS;
}

/* --- the end --- */

static void destroy(struct deletion *deletion, uint32_t shard_count) {
    for (uint32_t i = 0; i < shard_count; i++) {
        free(deletion->shares[i].group_ids);
        free(deletion->shares[i].commit_drops);
    }
    free(deletion);
}

static enum esk_err decide_forget(struct esk_change *change, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    (void)catalogue;
    (void)error;
    entry->kind = ESK_CATALOGUE_TOPIC_GONE;
    entry->topic_gone.first_group = ESK_CONTAINER(change, struct deletion, forget)->groups.first;
    return ESK_OK;
}

/* If it failed, the next start does all of it again. */
static void forgotten(struct esk_change *change, enum esk_err err) {
    struct deletion *deletion = ESK_CONTAINER(change, struct deletion, forget);
    (void)err;
    destroy(deletion, deletion->clearing.home->broker->shard_count);
}

static enum eski_visited wait_for_share(struct eski_visits *visits,
                                        struct esk_broker_shard *shard) {
    struct share *share = &ESK_CONTAINER(visits, struct deletion, clearing)->shares[shard->index];
    share->is_awaited = true;
    return share->going == 0 ? ESKI_VISIT_DONE : ESKI_VISIT_WAITS;
}

static void all_gone(struct eski_visits *visits) {
    struct deletion *deletion = ESK_CONTAINER(visits, struct deletion, clearing);
    uint32_t shard_count = visits->home->broker->shard_count;
    for (uint32_t i = 0; i < shard_count; i++) {
        if (deletion->shares[i].incomplete) {
            destroy(deletion, shard_count);
            return;
        }
    }
    deletion->forget =
        (struct esk_change){.decide = decide_forget, .done = forgotten, .frees_room = true};
    esk_change_submit(visits->home, &deletion->forget);
}

static void all_dropped(struct eski_visits *visits) {
    struct deletion *deletion = ESK_CONTAINER(visits, struct deletion, dropping);
    deletion->clearing.home = visits->home;
    deletion->clearing.visit = wait_for_share;
    deletion->clearing.done = all_gone;
    eski_visits_start(&deletion->clearing);
    if (deletion->applied != NULL) {
        esk_applied_change_continue(deletion->applied);
    }
}

/* --- start --- */

static void start_deletion(struct esk_broker_shard *zero, uint64_t first_group,
                           struct esk_applied_change *applied) {
    struct deletion *deletion =
        esk_alloc_zeroed(1, sizeof(*deletion) + zero->broker->shard_count * sizeof(struct share));
    deletion->applied = applied;
    deletion->groups = esk_catalogue_topic(&zero->catalogue, first_group)->groups;
    deletion->dropping.home = zero;
    deletion->dropping.visit = drop_some;
    deletion->dropping.done = all_dropped;
    eski_visits_start(&deletion->dropping);
}

void eski_topic_drop_partitions(struct esk_applied_change *applied) {
    start_deletion(esk_applied_change_shard(applied),
                   esk_applied_change_entry(applied)->topic_deleted.first_group, applied);
}

void eski_topic_delete_again(struct esk_broker_shard *zero, uint64_t first_group) {
    start_deletion(zero, first_group, NULL);
}
