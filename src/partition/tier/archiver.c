/* SPDX-License-Identifier: Apache-2.0 */
/* The tier scheduler: chooses which of a shard's archivers runs next, and completes their tasks. A
 * failed task is retried with exponential backoff while the other tasks continue. The terms are
 * defined in archiver_private.h. */
#include "partition/tier/archiver_private.h"

#include "base/mutation.h"
#include "observe/exposition.h"

#include <stdlib.h>

/* The most archivers of a shard that run a task at once, which bounds the uploaders' queue. */
#define BUSY_MAX 8
#define RETRY_DOUBLINGS_MAX 4
#define ARCHIVERS_PER_ITERATION 256

struct esk_tier_scheduler {
    struct esk_log_shard *shard;
    struct esk_tier_scheduler_options options;
    struct esk_tier_cache *cache;
    struct esk_u64_map by_group;
    struct esk_link archivers, queue;
    unsigned busy;
    uint64_t round;
    /* The totals of the leading partitions polled so far in this round. */
    struct esk_tier_stats sums;
    /* How many of them keep failing, and that count of the last round. */
    unsigned failing_count, reported_failing_count;
    struct esk_counter objects, stored_bytes, pending_bytes;
};

static const struct {
    eski_archiver_task *begin;
    bool needs_manifest;
    /* The task writes to the object store or the log, so it needs leadership and the cluster's
     * claim on the object store. */
    bool writes;
} tasks[ESKI_ARCHIVER_TASKS] = {
    {eski_archiver_task_open_page, true, false},   {eski_archiver_task_upload, false, true},
    {eski_archiver_task_copy, true, true},         {eski_archiver_task_mirror, true, false},
    {eski_archiver_task_adopt, true, true},        {eski_archiver_task_mark, true, true},
    {eski_archiver_task_delete, true, true},       {eski_archiver_task_sweep, true, true},
    {eski_archiver_task_check_store, false, true}, {eski_archiver_task_release, true, true},
    {eski_archiver_task_drop, true, true},
};

struct esk_partition *eski_archiver_partition(const struct eski_archiver *archiver) {
    struct esk_partition *partition =
        esk_log_shard_find(archiver->tier_scheduler->shard, archiver->group_id);
    return partition != nullptr && eski_is_serving(partition) ? partition : nullptr;
}

static void begin_due_task(struct eski_archiver *archiver) {
    struct esk_partition *partition = eski_archiver_partition(archiver);
    if (partition == nullptr || esk_tier_is_closing(archiver->tier)) {
        return;
    }
    if (archiver->term != esk_raft_group_term(partition->group)) {
        archiver->term = esk_raft_group_term(partition->group);
        archiver->copied = (struct eski_uploaded_manifest){0};
        archiver->copy_changed_ns = esk_loop_now_ns(partition->shard->loop);
        memset(archiver->job_failures, 0, sizeof(archiver->job_failures));
        archiver->claim_asked_ns = archiver->passed_offset = 0;
        archiver->is_stored_manifest_safe = false;
        eski_pending_uploads_drop(archiver, archiver->upload_count);
    }
    bool may_write = esk_partition_leads(partition) && esk_tier_is_writable(archiver->tier) &&
                     archiver->config.is_listed;
    for (unsigned tried = 0; tried < ESKI_ARCHIVER_TASKS && archiver->out == 0; tried++) {
        unsigned task = archiver->task = (archiver->task + 1) % ESKI_ARCHIVER_TASKS;
        bool waits = eski_archiver_must_check_store(archiver) &&
                     tasks[task].begin != eski_archiver_task_check_store;
        if (archiver->retry_ns[task] <= esk_loop_now_ns(partition->shard->loop) &&
            ((may_write && !waits) || !tasks[task].writes) &&
            (eski_manifest_of(partition) != nullptr || !tasks[task].needs_manifest)) {
            tasks[task].begin(archiver, partition);
            bool awaits_claim = atomic_load(&archiver->tier->claimed_ns) < archiver->claim_asked_ns;
            if (archiver->out == 0 && !awaits_claim) {
                archiver->job_failures[task] = 0;
            }
        }
    }
    archiver->tier_scheduler->busy += archiver->out > 0;
}

/* Queues the archiver, and tries to start a task for up to `looks` queued archivers. The others are
 * served by the next tick. */
static void enqueue(struct eski_archiver *archiver, unsigned looks) {
    struct esk_tier_scheduler *tier_scheduler = archiver->tier_scheduler;
    struct esk_link *link;
    if (archiver->out == 0 && esk_list_empty(&archiver->queue)) {
        esk_list_append(&tier_scheduler->queue, &archiver->queue);
    }
    while (looks-- > 0 && tier_scheduler->busy < BUSY_MAX &&
           (link = esk_list_first(&tier_scheduler->queue))) {
        esk_list_remove(link);
        begin_due_task(ESK_CONTAINER(link, struct eski_archiver, queue));
    }
}

/* --- Running a task's jobs and submitting its manifest entries --- */

static void begin_step(struct eski_archiver *archiver) {
    archiver->out++;
    ++*archiver->tier_scheduler->options.operations;
}

static void end_step(struct eski_archiver *archiver, enum esk_err err) {
    struct esk_tier_scheduler *tier_scheduler = archiver->tier_scheduler;
    unsigned *failures = &archiver->failures[archiver->task];
    archiver->has_failed |= err != ESK_OK;
    --*tier_scheduler->options.operations;
    if (--archiver->out > 0) {
        return;
    }
    if (archiver->has_failed) {
        archiver->retry_ns[archiver->task] = esk_loop_now_ns(tier_scheduler->shard->loop) +
                                             (esk_tier_tick_ns(archiver->tier) << *failures) / 2;
    }
    *failures = archiver->has_failed ? *failures + (*failures < RETRY_DOUBLINGS_MAX) : 0;
    unsigned *job_failures = &archiver->job_failures[archiver->task];
    *job_failures = archiver->has_job_failed ? *job_failures + 1 : 0;
    archiver->has_failed = archiver->has_job_failed = false;
    atomic_store(&archiver->is_removed, false);
    tier_scheduler->busy--;
    enqueue(archiver, ARCHIVERS_PER_ITERATION);
}

static void complete_job(struct eski_job *base) {
    struct eski_archiver_job *job = ESK_CONTAINER(base, struct eski_archiver_job, base);
    struct eski_archiver *archiver = job->archiver;
    struct esk_partition *partition = eski_archiver_partition(archiver);
    enum esk_err err = job->err;
    if (err != ESK_OK && partition != nullptr) {
        esk_tier_report_failure(archiver->tier, &job->error);
        archiver->has_job_failed |= tasks[archiver->task].writes;
    }
    bool is_same = partition != nullptr &&
                   esk_raft_group_term(partition->group) == archiver->term &&
                   (eski_manifest_of(partition) != nullptr ||
                    tasks[archiver->task].begin == eski_archiver_task_check_store);
    job->complete(job, is_same ? partition : nullptr);
    end_step(archiver, err);
}

static void run_job(struct eski_job *base) {
    struct eski_archiver_job *job = ESK_CONTAINER(base, struct eski_archiver_job, base);
    struct eski_archiver *archiver = job->archiver;
    job->err =
        tasks[archiver->task].writes && !esk_tier_is_writable(archiver->tier)
            ? esk_fail(&job->error, ESK_ERR_UNAVAILABLE, "the claim on the object store was lost")
            : job->work(job);
}

void eski_archiver_start_job(struct eski_archiver *archiver, struct eski_archiver_job *job,
                             struct esk_executor *worker) {
    job->archiver = archiver;
    job->location = (struct esk_remote_location){archiver->tier, archiver->config.owner,
                                                 archiver->tier_scheduler->shard->options.storage,
                                                 archiver->group_id, &archiver->is_removed};
    job->base = eski_shard_job(archiver->tier_scheduler->shard);
    begin_step(archiver);
    eski_job_start(&job->base, worker != nullptr ? worker : archiver->tier->uploaders, run_job,
                   complete_job);
}

struct archiver_entry {
    struct esk_submit submit;
    struct eski_archiver *archiver;
    void (*then)(struct eski_archiver *archiver);
};

static void complete_entry(struct esk_mail *mail) {
    struct archiver_entry *entry = ESK_CONTAINER(mail, struct archiver_entry, submit.mail);
    if (entry->submit.err == ESK_OK && entry->then != nullptr) {
        entry->then(entry->archiver);
    }
    end_step(entry->archiver, entry->submit.err);
    free(entry);
}

/* Defers the completion to a mail, because the next task must not start inside a call from the
 * partition. */
static void entry_answered(struct esk_submit *submit, enum esk_err err) {
    submit->err = err;
    submit->mail.run = complete_entry;
    esk_post(&((struct archiver_entry *)submit)->archiver->tier_scheduler->shard->loop->executor,
             &submit->mail);
}

void eski_archiver_submit(struct eski_archiver *archiver, struct esk_partition *partition,
                          struct esk_manifest_entry entry,
                          void (*then)(struct eski_archiver *archiver)) {
    struct archiver_entry *pending = esk_alloc(sizeof(*pending));
    *pending =
        (struct archiver_entry){.submit.done = entry_answered, .archiver = archiver, .then = then};
    begin_step(archiver);
    esk_partition_submit_manifest_entry(partition, &entry, &pending->submit);
}

/* --- Polling the archivers in rounds --- */

/* Adds the partition's statistics to the round's totals. They are cached, because computing them
 * scans the manifest. */
static void add_stats(struct eski_archiver *archiver, const struct esk_partition *partition) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    struct esk_tier_stats *sums = &archiver->tier_scheduler->sums;
    uint64_t version = partition->log_start + eski_active_segment(partition)->base_offset +
                       eski_partition_uploads(partition) +
                       (manifest != nullptr ? 2 * manifest->index : 0);
    if (archiver->stats_version != version) {
        archiver->stats_version = version;
        archiver->stats = esk_partition_tier_stats(partition);
    }
    sums->object_count += archiver->stats.object_count;
    sums->remote_bytes += archiver->stats.remote_bytes;
    sums->pending_bytes += archiver->stats.pending_bytes;
}

static bool keeps_failing(const struct eski_archiver *archiver,
                          const struct esk_manifest *manifest) {
    bool fails = manifest != nullptr &&
                 (manifest->has_copy_failed || archiver->passed_offset > manifest->gone_offset);
    for (size_t task = 0; task < ESKI_ARCHIVER_TASKS; task++) {
        fails |= archiver->job_failures[task] >= ESK_TIER_FAILURES_MIN;
    }
    return fails;
}

void esk_tier_scheduler_poll(struct esk_tier_scheduler *tier_scheduler,
                             struct esk_partition *partition, const char *topic_name,
                             const struct esk_archiver_config *config) {
    struct eski_archiver *archiver =
        esk_u64_map_get(&tier_scheduler->by_group, partition->group_id);
    eski_assert_in_loop(tier_scheduler->shard);
    if (archiver == nullptr) {
        archiver = esk_alloc(sizeof(*archiver));
        *archiver = (struct eski_archiver){.tier_scheduler = tier_scheduler,
                                           .tier = tier_scheduler->options.tier,
                                           .group_id = partition->group_id,
                                           .topic_name = esk_text_copy(topic_name)};
        esk_u64_map_init(&archiver->kept_pages);
        esk_list_init(&archiver->link);
        esk_list_init(&archiver->queue);
        esk_u64_map_put(&tier_scheduler->by_group, archiver->group_id, archiver);
    }
    archiver->config = *config;
    archiver->round = tier_scheduler->round;
    esk_list_remove(&archiver->link);
    esk_list_append(&tier_scheduler->archivers, &archiver->link);
    if (esk_partition_leads(partition)) {
        add_stats(archiver, partition);
        tier_scheduler->failing_count += keeps_failing(archiver, eski_manifest_of(partition));
    }
    enqueue(archiver, 2);
}

/* Uploads large segments one by one as soon as they are checkpointed. Small segments wait for the
 * tick, and are combined into one object. */
static void checkpointed(struct esk_tier_scheduler *tier_scheduler,
                         struct esk_partition *partition) {
    struct eski_archiver *archiver =
        esk_u64_map_get(&tier_scheduler->by_group, partition->group_id);
    if (archiver != nullptr &&
        partition->settings.segment_bytes > archiver->tier->options.object_bytes / 2) {
        enqueue(archiver, 1);
    }
}

static enum eski_release_verdict request_release(struct esk_tier_scheduler *tier_scheduler,
                                                 struct esk_partition *partition) {
    struct eski_archiver *archiver =
        esk_u64_map_get(&tier_scheduler->by_group, partition->group_id);
    if (archiver == nullptr) {
        return ESKI_RELEASE_LATER;
    }
    enum eski_release_verdict verdict = eski_archiver_request_release(archiver, partition);
    if (verdict == ESKI_RELEASE_SOON) {
        enqueue(archiver, 1);
    }
    return verdict;
}

static void drop_unpolled(struct esk_tier_scheduler *tier_scheduler) {
    for (struct esk_link *link = tier_scheduler->archivers.next;
         link != &tier_scheduler->archivers;) {
        struct eski_archiver *archiver = ESK_CONTAINER(link, struct eski_archiver, link);
        link = link->next;
        if (archiver->round == tier_scheduler->round) {
            break;
        }
        if (archiver->out == 0) {
            esk_u64_map_remove(&tier_scheduler->by_group, archiver->group_id);
            esk_list_remove(&archiver->link);
            esk_list_remove(&archiver->queue);
            eski_pending_uploads_drop(archiver, archiver->upload_count);
            esk_manifest_items_fini(&archiver->mirrored);
            esk_u64_map_fini(&archiver->kept_pages);
            free(archiver->topic_name);
            free(archiver);
        } else if (eski_archiver_partition(archiver) == nullptr) {
            atomic_store(&archiver->is_removed, true);
        }
    }
}

void esk_tier_scheduler_end_round(struct esk_tier_scheduler *tier_scheduler) {
    drop_unpolled(tier_scheduler);
    tier_scheduler->round++;
    esk_counter_set(&tier_scheduler->objects, tier_scheduler->sums.object_count);
    esk_counter_set(&tier_scheduler->stored_bytes, tier_scheduler->sums.remote_bytes);
    esk_counter_set(&tier_scheduler->pending_bytes, tier_scheduler->sums.pending_bytes);
    tier_scheduler->sums = (struct esk_tier_stats){0};
    atomic_fetch_add(&tier_scheduler->options.tier->failing_partitions,
                     tier_scheduler->failing_count - tier_scheduler->reported_failing_count);
    tier_scheduler->reported_failing_count = tier_scheduler->failing_count;
    tier_scheduler->failing_count = 0;
}

struct esk_tier_scheduler *
esk_tier_scheduler_create(struct esk_log_shard *shard,
                          const struct esk_tier_scheduler_options *options) {
    const struct esk_tier_cache_options cache = {
        .tier = options->tier,
        .loop = shard->loop,
        .readers = ESK_MUTATED(TIER_READS_ON_WRITER) ? shard->writer : options->tier->readers,
        .bytes_max = options->cache_bytes,
        .wake = eski_remote_wake,
        .operations = options->operations,
    };
    struct esk_tier_scheduler *tier_scheduler = esk_alloc(sizeof(*tier_scheduler));
    *tier_scheduler = (struct esk_tier_scheduler){
        .shard = shard, .options = *options, .cache = esk_tier_cache_create(&cache)};
    esk_u64_map_init(&tier_scheduler->by_group);
    esk_list_init(&tier_scheduler->archivers);
    esk_list_init(&tier_scheduler->queue);
    esk_metrics_add(options->metrics, ESK_METRIC_TIER_OBJECTS, nullptr, &tier_scheduler->objects);
    esk_metrics_add(options->metrics, ESK_METRIC_TIER_STORED_BYTES, nullptr,
                    &tier_scheduler->stored_bytes);
    esk_metrics_add(options->metrics, ESK_METRIC_TIER_LAG_BYTES, nullptr,
                    &tier_scheduler->pending_bytes);
    shard->cleaning->tier_scheduler = tier_scheduler;
    shard->cleaning->notify_tier_scheduler = checkpointed;
    shard->cleaning->request_release = request_release;
    shard->reads.tier = options->tier;
    shard->reads.tier_cache = tier_scheduler->cache;
    return tier_scheduler;
}

void esk_tier_scheduler_stop(struct esk_tier_scheduler *tier_scheduler) {
    esk_tier_cache_stop(tier_scheduler->cache);
}

void esk_tier_scheduler_destroy(struct esk_tier_scheduler *tier_scheduler) {
    ESK_ASSERT(tier_scheduler->busy == 0);
    tier_scheduler->round++;
    drop_unpolled(tier_scheduler);
    esk_u64_map_fini(&tier_scheduler->by_group);
    esk_tier_cache_destroy(tier_scheduler->cache);
    free(tier_scheduler);
}
