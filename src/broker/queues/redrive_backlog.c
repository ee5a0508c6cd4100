/* SPDX-License-Identifier: Apache-2.0 */
/* The callbacks stand for: fetch the progress of the group's redrives, query the bounds of the
 * dead-letter topic, and add up the kept letters and those that no redrive has reached.
 *
 * If no other group or cluster has written to the dead-letter topic, the offsets give the number.
 * Otherwise, only the letters tell whose they are. The shard then remembers how far it has counted,
 * so that it reads each letter once between two redrives, and a request that runs out of time helps
 * the next.
 */
#include "broker/queues/redrive_backlog.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/groups/commits.h"
#include "broker/groups/redrive_groups.h"
#include "broker/groups/views.h"
#include "broker/offsets/queries.h"
#include "broker/queues/letter_private.h"
#include "queues/redrive_progress.h"

#include <stdlib.h>

#define READ_NS ESK_NS_PER_S /* No read begins after this time. */
#define READ_BYTES_MAX (1u << 20)
#define READ_RECORDS_MAX 2000
#define TALLIES_MAX 20000 /* A shard that has this many forgets them all. */

/* The group has `count` letters at the offsets [first, end) of a partition. */
struct tally {
    uint64_t first, end, count;
};

struct count_job {
    struct esk_broker_shard *shard;
    struct esk_redrive_backlog *backlog;
    char *progress_group;
    struct esk_offset_fetch commits;
    struct esk_offset_queries ends;
    bool is_shared;
    uint64_t deadline_ns;
    /* The current partition: */
    uint32_t partition;
    struct esk_redrive_progress progress;
    struct tally tally;
    struct esk_buffer key; /* Of the tally in the shard's letter_counts. */
    struct esk_consume letters;
};

void esk_redrive_backlogs_forget(struct esk_broker_shard *shard) {
    void *tally;
    for (size_t position = 0; esk_map_next(&shard->letter_counts, &position, nullptr, &tally);) {
        free(tally);
    }
    esk_map_fini(&shard->letter_counts);
    shard->letter_counts = (struct esk_map){0};
}

static void end_job(struct count_job *job) {
    struct esk_redrive_backlog *backlog = job->backlog;
    esk_offset_fetch_fini(&job->commits);
    esk_buffer_fini(&job->key);
    free(job->ends.items);
    free(job->progress_group);
    free(job);
    backlog->done(backlog);
}

static void remember_tally(struct count_job *job) {
    struct esk_broker_shard *shard = job->shard;
    if (shard->letter_counts.count >= TALLIES_MAX) {
        esk_redrive_backlogs_forget(shard);
    }
    if (!shard->stopping) {
        struct tally *kept = esk_alloc(sizeof *kept);
        *kept = job->tally;
        free(esk_map_put(&shard->letter_counts, esk_buffer_slice(&job->key), kept));
    }
}

static void enter_partition(struct count_job *job) {
    const struct esk_offset_query *ends = &job->ends.items[job->partition];
    const struct esk_group_view view = {.offsets = job->commits.offsets,
                                        .offset_count = job->commits.count};
    const struct esk_offset_view *commit =
        esk_group_view_offset(&view, ends->topic, job->partition);
    esk_redrive_progress_decode(commit != nullptr ? commit->offset : 0,
                                commit != nullptr ? commit->metadata : esk_slice(nullptr, 0),
                                &job->progress);
    const uint64_t first = ESK_MAX(job->progress.position, ends->start_offset);
    const uint64_t end = ESK_MAX(first, ends->stable_offset);
    if (!job->is_shared) {
        job->tally = (struct tally){first, end, esk_offset_distance(&ends->gaps, first, end)};
        return;
    }
    job->key.size = 0;
    esk_buffer_append(&job->key, &ends->group_id, sizeof ends->group_id);
    esk_buffer_append(&job->key, job->backlog->group.data, job->backlog->group.size);
    const struct tally *known =
        esk_map_get(&job->shard->letter_counts, esk_buffer_slice(&job->key));
    job->tally =
        known != nullptr && known->first == first ? *known : (struct tally){first, first, 0};
}

static uint64_t count_letters(const struct count_job *job) {
    const struct esk_redrive_progress *progress = &job->progress;
    uint64_t count = job->tally.count;
    for (size_t i = 0; i < progress->handled_count; i++) {
        count -= count > 0 && progress->handled[i] >= job->tally.first;
    }
    for (size_t i = 0; i < progress->kept_count; i++) {
        count += progress->kept[i] >= job->ends.items[job->partition].start_offset;
    }
    return count;
}

static void count_on(struct count_job *job);

static void on_read(struct esk_consume *consume, enum esk_err err) {
    struct count_job *job = ESK_CONTAINER(consume, struct count_job, letters);
    if (err == ESK_OK) {
        struct esk_consume_walk walk;
        struct eski_letter letter;
        bool found;
        esk_consume_walk_begin(&walk, consume);
        while ((err = esk_consume_walk_next(&walk, &found, &consume->error)) == ESK_OK && found) {
            job->tally.count += eski_letter_parse(&walk.record, &letter) &&
                                esk_slice_equal(letter.group, job->backlog->group);
        }
        job->tally.end = walk.next_offset;
        esk_consume_walk_end(&walk);
    }
    const bool has_advanced = err == ESK_OK && job->tally.end > consume->offset;
    esk_consume_fini(consume);
    if (has_advanced) {
        remember_tally(job);
        count_on(job);
    } else {
        end_job(job);
    }
}

static void count_on(struct count_job *job) {
    while (job->tally.end >= job->ends.items[job->partition].stable_offset) {
        job->backlog->count += count_letters(job);
        if (++job->partition == job->ends.count) {
            job->backlog->is_known = true;
            end_job(job);
            return;
        }
        enter_partition(job);
    }
    if (esk_loop_now_ns(job->shard->loop) > job->deadline_ns || job->shard->stopping) {
        end_job(job);
        return;
    }
    job->letters = (struct esk_consume){.topic = job->backlog->topic,
                                        .partition = job->partition,
                                        .offset = job->tally.end,
                                        .records_max = READ_RECORDS_MAX,
                                        .bytes_max = READ_BYTES_MAX,
                                        .is_response = true,
                                        .done = on_read};
    esk_broker_consume(job->shard, &job->letters);
}

static bool is_shared(const struct count_job *job) {
    const struct esk_group_settings *settings = &job->shard->catalogue.group_settings;
    struct esk_slice group;
    void *lines;
    for (size_t position = 0; esk_map_next(&settings->groups, &position, &group, &lines);) {
        if (!esk_slice_equal(group, job->backlog->group) &&
            esk_slice_equal(esk_group_setting_text(settings, group,
                                                   ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME),
                            job->backlog->topic)) {
            return true;
        }
    }
    return false;
}

static void on_ends(struct esk_offset_queries *ends) {
    struct count_job *job = ESK_CONTAINER(ends, struct count_job, ends);
    for (size_t i = 0; i < ends->count; i++) {
        if (ends->items[i].err != ESK_OK) {
            end_job(job);
            return;
        }
    }
    job->is_shared = job->backlog->is_mirrored || is_shared(job);
    job->deadline_ns = esk_loop_now_ns(job->shard->loop) + READ_NS;
    enter_partition(job);
    count_on(job);
}

static void on_commits(struct esk_offset_fetch *commits, enum esk_err err) {
    struct count_job *job = ESK_CONTAINER(commits, struct count_job, commits);
    const struct esk_topic *topic = eski_serving_topic(job->shard, commits->topic);
    if (err != ESK_OK || topic == nullptr) {
        end_job(job);
        return;
    }
    job->backlog->is_mirrored = topic->mirror_id != 0;
    job->ends = (struct esk_offset_queries){
        .items = esk_alloc(topic->partition_count * sizeof *job->ends.items),
        .count = topic->partition_count,
        .done = on_ends};
    for (uint32_t p = 0; p < topic->partition_count; p++) {
        job->ends.items[p] = (struct esk_offset_query){commits->topic, p, .kind = ESK_OFFSET_END};
    }
    esk_broker_query_offsets(job->shard, &job->ends);
}

void esk_broker_redrive_backlog(struct esk_broker_shard *shard,
                                struct esk_redrive_backlog *backlog) {
    struct count_job *job = esk_alloc_zeroed(1, sizeof *job);
    job->shard = shard;
    job->backlog = backlog;
    job->progress_group = esk_text_format("%.*s" ESK_REDRIVE_SUFFIX, (int)backlog->group.size,
                                          (const char *)backlog->group.data);
    job->commits = (struct esk_offset_fetch){esk_slice_text(job->progress_group), backlog->topic,
                                             .admin = true, .done = on_commits};
    esk_broker_offset_fetch(shard, &job->commits);
}
