/* SPDX-License-Identifier: Apache-2.0 */
/* The start and the end of a redrive, its way through the partitions, and its report. */
#include "broker/queues/redrive_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/groups/settings.h"

#include <stdlib.h>

#define WORK_MS 3000 /* No page begins after this time. */
#define LOCK_WAIT_MS 10000
#define LOCK_PAUSE_MS 20
#define UNSENT_MAX 1000 /* No page begins once the report has this many rows. */

static_assert(ESK_REDRIVE_METADATA_BYTES_MAX <= ESK_COMMIT_METADATA_BYTES_MAX,
              "the kept letters must fit into a commit");

static const struct {
    const char *reason, *outcome;
} reports[] = {
    [ESKI_LETTER_INVALID] = {"invalid", "ignored"},
    [ESKI_LETTER_DUPLICATE] = {"duplicate", "ignored"},
    [ESKI_LETTER_REMOVED] = {"removed", "lost"},
    [ESKI_LETTER_JOB_GONE] = {"job_gone", "lost"},
    [ESKI_LETTER_FORBIDDEN] = {"forbidden", "kept"},
    [ESKI_LETTER_NOT_FOUND] = {"not_found", "kept"},
    [ESKI_LETTER_DOUBTFUL] = {"doubtful", "kept"},
    [ESKI_LETTER_REFUSED] = {"refused", "kept"},
};

static void next_page(struct eski_redrive *redrive);

static uint64_t time_in_ns(const struct eski_redrive *redrive, uint64_t delay_ms) {
    return esk_loop_now_ns(redrive->shard->loop) + delay_ms * ESK_NS_PER_MS;
}

/* --- Ending the call --- */

void esk_redrive_fini(struct esk_redrive *redrive) {
    esk_map_fini(&redrive->topics);
    esk_buffer_fini(&redrive->unsent);
    esk_arena_fini(&redrive->arena);
}

static void complete(struct eski_redrive *redrive) {
    struct esk_redrive *request = redrive->request;
    enum esk_err err = redrive->err == ESK_ERR_THROTTLED ? ESK_OK : redrive->err;
    eski_operation_end(redrive->shard);
    esk_arena_fini(&redrive->share_group.arena);
    esk_offset_fetch_fini(&redrive->commits);
    esk_map_fini(&redrive->seen);
    esk_map_fini(&redrive->readers);
    esk_group_listing_fini(&redrive->listing);
    esk_buffer_fini(&redrive->metadata);
    esk_buffer_fini(&redrive->items);
    esk_arena_fini(&redrive->jobs);
    free(redrive);
    request->done(request, err);
}

static void on_unlocked(struct esk_rpc *rpc, enum esk_err err) {
    (void)err; /* The lock expires by itself. */
    complete(ESK_CONTAINER(rpc, struct eski_redrive, lock.rpc));
}

static void finish(struct eski_redrive *redrive) {
    if (redrive->lock.rpc.kind != nullptr) {
        eski_redrive_lock(redrive->shard, &redrive->lock, ESKI_LOCK_RELEASE, on_unlocked);
    } else {
        complete(redrive);
    }
}

/* --- Reporting a page, and committing the progress --- */

static void commit_progress(struct eski_redrive *redrive, bool is_dry_run,
                            void (*done)(struct esk_group_request *request, enum esk_err err)) {
    const struct esk_offset_fetch *commits = &redrive->commits;
    redrive->commit_item =
        (struct esk_commit_item){.topic = redrive->request->from,
                                 .partition = redrive->bounds.partition,
                                 .leader_epoch = -1,
                                 .offset = redrive->progress.position,
                                 .metadata = esk_buffer_slice(&redrive->metadata)};
    redrive->commit = (struct esk_commit_batch){
        .request = {commits->group, commits->owner, commits->admin, .done = done},
        .rule = ESK_COMMIT_PLAIN,
        .retention_ms = ESK_COMMIT_KEPT,
        .is_dry_run = is_dry_run,
        .items = &redrive->commit_item,
        .count = 1,
    };
    esk_broker_commit_batch(redrive->shard, &redrive->commit);
}

/* Works like eski_redrive_fails, for an error that concerns the group GROUP.redrive. */
static bool progress_fails(struct eski_redrive *redrive, enum esk_err err,
                           struct esk_error *error) {
    if (err != ESK_OK) {
        const struct esk_slice group = redrive->commits.group;
        esk_wrap(error, "the group '%.*s', which records the progress", (int)group.size,
                 (const char *)group.data);
        redrive->err = redrive->err == ESK_ERR_THROTTLED ? ESK_OK : redrive->err;
    }
    return eski_redrive_fails(redrive, err, error);
}

static void on_committed(struct esk_group_request *request, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(request, struct eski_redrive, commit.request);
    (void)progress_fails(redrive, err, &request->error);
    next_page(redrive);
}

static const struct esk_offset_view *find_commit(const struct eski_redrive *redrive) {
    const struct esk_group_view view = {.offsets = redrive->commits.offsets,
                                        .offset_count = redrive->commits.count};
    return esk_group_view_offset(&view, redrive->request->from, redrive->bounds.partition);
}

/* The lock may have been lost during a slow produce. A commit below the progress of the redrive
 * that took over would send all its jobs again. */
static void on_commits_reread(struct esk_offset_fetch *commits, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(commits, struct eski_redrive, commits);
    const struct esk_offset_view *commit = err == ESK_OK ? find_commit(redrive) : nullptr;
    if (commit != nullptr && commit->offset > redrive->progress.position) {
        err = esk_fail(&commits->error, ESK_ERR_CONFLICT,
                       "another redrive or a seek has changed its offsets; run the redrive again");
    }
    if (err == ESK_OK) {
        commit_progress(redrive, false, on_committed);
    } else {
        (void)progress_fails(redrive, err, &commits->error);
        finish(redrive);
    }
}

static void reread_commits(struct eski_redrive *redrive) {
    struct esk_offset_fetch *commits = &redrive->commits;
    esk_offset_fetch_fini(commits);
    *commits = (struct esk_offset_fetch){commits->group, commits->topic, commits->owner,
                                         commits->admin, .done = on_commits_reread};
    esk_broker_offset_fetch(redrive->shard, commits);
}

static void add_unsent(struct eski_redrive *redrive, struct esk_redrive_unsent unsent) {
    struct esk_buffer *rows = &redrive->request->unsent;
    struct esk_redrive_unsent *last =
        rows->size > 0 ? (void *)(rows->data + rows->size - sizeof unsent) : nullptr;
    unsent.partition = redrive->bounds.partition;
    if (last != nullptr && last->partition == unsent.partition && last->message == unsent.message &&
        last->offset + last->count == unsent.offset) {
        last->count += unsent.count;
    } else if (unsent.count > 0) {
        esk_buffer_append(rows, &unsent, sizeof unsent);
    }
}

static void report_item(struct eski_redrive *redrive, const struct eski_page_item *item) {
    struct esk_redrive *request = redrive->request;
    if (item->state == ESKI_LETTER_SENT) {
        request->sent_count++;
        esk_map_put(&request->topics, item->letter.topic, request);
    } else if (item->state == ESKI_LETTER_FOREIGN) {
        request->foreign_count++;
    } else {
        bool is_discarded = request->discards && item->state >= ESKI_LETTER_FORBIDDEN;
        const struct esk_redrive_unsent unsent = {
            .offset = item->offset,
            .count = item->offset < redrive->letters.start_offset
                         ? esk_offset_distance_estimate(item->offset, item->end)
                         : esk_offset_distance(&redrive->bounds.gaps, item->offset, item->end),
            .reason = reports[item->state].reason,
            .outcome = is_discarded ? "discarded" : reports[item->state].outcome,
            .message = item->message,
        };
        add_unsent(redrive, unsent);
    }
}

static void end_page(struct eski_redrive *redrive) {
    struct esk_redrive *request = redrive->request;
    struct esk_redrive_progress *progress = &redrive->progress;
    size_t count, reported_count = 0;
    const struct eski_page_item *items = eski_page_items(redrive, &count);
    uint64_t next = redrive->page_end;
    for (size_t i = 0; i < count; i++) {
        const struct eski_page_item *item = &items[i];
        bool is_kept = item->state >= ESKI_LETTER_FORBIDDEN && !request->discards;
        if (item->state < ESKI_LETTER_SENT) {
            next = ESK_MIN(item->offset, next);
        } else if (!is_kept || item->offset < next) { /* The next call reports the others. */
            report_item(redrive, item);
            reported_count++;
            progress->position = ESK_MAX(item->end, progress->position);
            if (!is_kept) {
                esk_redrive_progress_finish(progress, item->offset);
            }
        }
    }
    request->cursor.offset = next;
    esk_consume_fini(&redrive->letters);
    redrive->metadata.size = 0;
    esk_redrive_progress_encode(progress, &redrive->metadata);
    esk_redrive_progress_decode(progress->position, esk_buffer_slice(&redrive->metadata), progress);
    if (request->is_dry_run || reported_count == 0 ||
        eski_redrive_lacks_topic(redrive, request->from, redrive->letter_topic)) {
        next_page(redrive);
    } else {
        reread_commits(redrive);
    }
}

/* --- Going through the partitions --- */

/* Moves the cursor to the next letter, and returns whether its partition has one. */
static bool find_letter(struct eski_redrive *redrive) {
    struct esk_redrive_cursor *cursor = &redrive->request->cursor;
    cursor->offset = esk_redrive_progress_next(&redrive->progress, cursor->offset);
    return cursor->offset < cursor->end;
}

static void load_progress(struct eski_redrive *redrive) {
    const struct esk_offset_view *commit = find_commit(redrive);
    esk_redrive_progress_decode(commit != nullptr ? commit->offset : 0,
                                commit != nullptr ? commit->metadata : esk_slice(nullptr, 0),
                                &redrive->progress);
}

static void on_handled(struct esk_group_request *request, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(request, struct eski_redrive, commit.request);
    (void)progress_fails(redrive, err, &request->error);
    finish(redrive);
}

static void mark_handled(struct eski_redrive *redrive) {
    struct esk_redrive *request = redrive->request;
    request->cursor.is_set = false;
    if (request->cursor.offset >= redrive->bounds.stable_offset) {
        redrive->err = esk_fail(&request->error, ESK_ERR_NOT_FOUND,
                                "the dead-letter topic has no letter at this offset");
    } else if (!esk_redrive_progress_handle(&redrive->progress, request->cursor.offset)) {
        redrive->err = esk_fail(&request->error, ESK_ERR_CONFLICT,
                                "this partition of the dead-letter topic has too many handled or "
                                "kept letters; send or discard the others with a redrive first");
    }
    if (redrive->err != ESK_OK) {
        finish(redrive);
        return;
    }
    esk_redrive_progress_encode(&redrive->progress, &redrive->metadata);
    commit_progress(redrive, request->is_dry_run, on_handled);
}

static void on_bounds(struct esk_offset_queries *queries) {
    struct eski_redrive *redrive = ESK_CONTAINER(queries, struct eski_redrive, queries);
    struct esk_redrive_cursor *cursor = &redrive->request->cursor;
    const struct esk_offset_query *bounds = &redrive->bounds;
    if (bounds->err != ESK_OK) {
        redrive->err = esk_offset_query_explain(redrive->shard, bounds, &redrive->request->error);
        esk_wrap(&redrive->request->error, "partition %u of the dead-letter topic",
                 bounds->partition);
        finish(redrive);
        return;
    }
    load_progress(redrive);
    if (redrive->request->marks_handled) {
        mark_handled(redrive);
        return;
    }
    if (cursor->end == 0 || cursor->end > bounds->stable_offset) {
        const struct esk_redrive_unsent blocked = {
            .offset = bounds->stable_offset,
            .count = bounds->high_watermark - bounds->stable_offset,
            .reason = "open_transaction",
            .outcome = "kept",
            .message =
                "an open transaction hides these records; run the redrive after it has ended",
        };
        add_unsent(redrive, blocked);
        cursor->end = bounds->stable_offset;
    }
    if (redrive->request->ends != nullptr) {
        bool is_listed = cursor->partition < redrive->request->end_count;
        cursor->end =
            is_listed ? ESK_MIN(cursor->end, redrive->request->ends[cursor->partition]) : 0;
    }
    /* No cursor may move the progress past letters that nobody has examined. */
    if (!redrive->request->is_dry_run && cursor->offset > redrive->progress.position) {
        cursor->offset = redrive->progress.position;
    }
    if (find_letter(redrive)) {
        eski_redrive_read_page(redrive);
    } else {
        next_page(redrive);
    }
}

static void enter_partition(struct eski_redrive *redrive) {
    redrive->bounds =
        (struct esk_offset_query){.topic = redrive->request->from,
                                  .partition = (uint32_t)redrive->request->cursor.partition,
                                  .kind = ESK_OFFSET_END};
    redrive->queries = (struct esk_offset_queries){&redrive->bounds, 1, .done = on_bounds};
    esk_broker_query_offsets(redrive->shard, &redrive->queries);
}

static void next_page(struct eski_redrive *redrive) {
    struct esk_redrive *request = redrive->request;
    if (redrive->err != ESK_OK ||
        eski_redrive_lacks_topic(redrive, request->from, redrive->letter_topic)) {
        finish(redrive);
        return;
    }
    bool has_letter = find_letter(redrive);
    if (!has_letter) {
        uint64_t next = request->cursor.partition + 1;
        request->cursor = (struct esk_redrive_cursor){
            .is_set = next < eski_serving_topic(redrive->shard, request->from)->partition_count,
            .partition = next};
    }
    /* A caller who has lost a right learns that from the next call. */
    if (!request->cursor.is_set || redrive->letters_left == 0 || redrive->shard->stopping ||
        time_in_ns(redrive, 0) >= redrive->deadline_ns ||
        request->unsent.size >= UNSENT_MAX * sizeof(struct esk_redrive_unsent) ||
        esk_caller_is_revoked(request->caller) ||
        !esk_caller_may(request->caller, ESK_ACTION_READ, request->from)) {
        finish(redrive);
    } else if (has_letter) {
        eski_redrive_read_page(redrive);
    } else {
        enter_partition(redrive);
    }
}

/* --- Starting the call: the checks, the lock, and the progress so far --- */

static void on_commits(struct esk_offset_fetch *commits, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(commits, struct eski_redrive, commits);
    if (progress_fails(redrive, err, &commits->error)) {
        finish(redrive);
    } else {
        redrive->deadline_ns = time_in_ns(redrive, WORK_MS);
        enter_partition(redrive);
    }
}

static void on_locked(struct esk_rpc *rpc, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(rpc, struct eski_redrive, lock.rpc);
    if (err == ESK_ERR_CONFLICT && time_in_ns(redrive, 0) < redrive->deadline_ns &&
        !redrive->shard->stopping) {
        esk_timer_start(redrive->shard->loop, &redrive->timer, time_in_ns(redrive, LOCK_PAUSE_MS));
    } else if (eski_redrive_fails(redrive, err, &rpc->error)) {
        finish(redrive);
    } else {
        esk_broker_offset_fetch(redrive->shard, &redrive->commits);
    }
}

static void try_lock(struct esk_timer *timer) {
    struct eski_redrive *redrive = ESK_CONTAINER(timer, struct eski_redrive, timer);
    eski_redrive_lock(redrive->shard, &redrive->lock, ESKI_LOCK_ACQUIRE, on_locked);
}

static void on_commit_checked(struct esk_group_request *request, enum esk_err err) {
    struct eski_redrive *redrive = ESK_CONTAINER(request, struct eski_redrive, commit.request);
    if (progress_fails(redrive, err, &request->error)) {
        finish(redrive);
        return;
    }
    redrive->lock.group = redrive->commits.group;
    esk_random_bytes(redrive->shard->broker->options.platform, &redrive->lock.holder,
                     sizeof redrive->lock.holder);
    redrive->deadline_ns = time_in_ns(redrive, LOCK_WAIT_MS);
    redrive->timer.run = try_lock;
    try_lock(&redrive->timer);
}

static enum esk_err find_letter_topic(struct eski_redrive *redrive, struct esk_error *error) {
    struct esk_redrive *request = redrive->request;
    struct esk_slice name = request->from.size > 0
                                ? request->from
                                : esk_broker_dead_letter_topic(redrive->shard, request->group);
    if (redrive->share_group.view.kind != ESK_GROUP_SHARE) {
        return esk_fail(error, ESK_ERR_GROUP_KIND,
                        "the group is not a share group, so it has no dead letters to send back");
    }
    if (request->from.size == 0 &&
        esk_dead_letter_topic_is_hidden(request->caller, request->group, name)) {
        return esk_fail(error, ESK_ERR_FORBIDDEN,
                        "an ACL hides the group's dead-letter topic from the caller; name the "
                        "topic with the option 'from'");
    }
    if (name.size == 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the group has no dead-letter topic; name one with the option 'from'");
    }
    request->from = esk_arena_copy(&request->arena, name);
    const struct esk_topic *topic = eski_serving_topic(redrive->shard, name);
    enum esk_err err = esk_caller_check(request->caller, ESK_ACTION_READ, name, error);
    if (err != ESK_OK) {
        esk_wrap(error, "the dead-letter topic '%.*s'", (int)name.size, (const char *)name.data);
        return err;
    }
    if (topic == nullptr) {
        return eski_unknown_topic(name, error);
    }
    redrive->letter_topic = topic->topic_id;
    return request->cursor.partition < topic->partition_count
               ? ESK_OK
               : eski_unknown_partition(name, request->cursor.partition, error);
}

static void open_progress(struct eski_redrive *redrive) {
    if (redrive->err != ESK_OK) {
        finish(redrive);
    } else if (redrive->request->is_dry_run) {
        esk_broker_offset_fetch(redrive->shard, &redrive->commits);
    } else {
        /* No job is sent unless the progress can be committed afterwards. */
        commit_progress(redrive, true, on_commit_checked);
    }
}

static void on_described(struct esk_group_request *described, enum esk_err err) {
    struct eski_redrive *redrive =
        ESK_CONTAINER(described, struct eski_redrive, share_group.request);
    struct esk_redrive *request = redrive->request;
    struct esk_error *error = &described->error;
    if (eski_redrive_fails(redrive, err ? err : find_letter_topic(redrive, error), error)) {
        finish(redrive);
        return;
    }
    struct esk_buffer name = {0};
    esk_buffer_format(&name, "%.*s" ESK_REDRIVE_SUFFIX, (int)request->group.size,
                      (const char *)request->group.data);
    const struct esk_slice group = esk_arena_copy(&request->arena, esk_buffer_slice(&name));
    esk_buffer_fini(&name);
    const struct esk_group_access access = esk_broker_group_access(
        redrive->shard, request->caller, request->is_dry_run ? ESK_ACL_DESCRIBE : ESK_ACL_READ,
        group, error);
    /* An admin must not take the progress away from the key that owns the queue. */
    uint64_t owner = request->caller->admin ? 0 : access.owner;
    redrive->commits =
        (struct esk_offset_fetch){group, request->from, owner, access.admin, .done = on_commits};
    if (progress_fails(redrive, access.is_refused ? ESK_ERR_FORBIDDEN : ESK_OK, error) ||
        request->is_forced || request->marks_handled) {
        open_progress(redrive);
    } else {
        eski_redrive_find_readers(redrive);
    }
}

void esk_broker_redrive(struct esk_broker_shard *shard, struct esk_redrive *redrive) {
    struct eski_redrive *run = esk_alloc_zeroed(1, sizeof *run);
    const struct esk_group_access access =
        esk_broker_group_access(shard, redrive->caller, ESK_ACL_DESCRIBE, redrive->group, nullptr);
    redrive->cursor.is_set = true;
    run->request = redrive;
    run->shard = shard;
    run->letters_left = redrive->letters_max;
    run->batch_jobs_max = ESKI_REDRIVE_PAGE_LETTERS;
    run->page_done = end_page;
    run->readers_done = open_progress;
    run->share_group = (struct esk_group_description){
        .request = {redrive->group, access.owner, access.admin, .done = on_described},
        .scope.topics = true,
    };
    eski_operation_begin(shard);
    esk_broker_group_describe(shard, &run->share_group);
}
