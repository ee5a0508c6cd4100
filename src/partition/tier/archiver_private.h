/* SPDX-License-Identifier: Apache-2.0 */
/* An archiver runs one partition's tiered storage tasks, one at a time and in rotation. The
 * manifest determines which tasks are due, so a new leader continues where the previous one
 * stopped, and an archiver's state can be lost at any time. An archiver does not retain its
 * partition during object store requests, so the partition may be removed or lose leadership
 * meanwhile. */
#pragma once

#include "partition/cleaning/cleaning.h"
#include "partition/log/tier.h"

#define ESKI_ARCHIVER_TASKS 11

struct eski_archiver;

/* One job of a task, and the first member of the task's own struct. */
struct eski_archiver_job {
    struct eski_archiver *archiver;
    struct esk_remote_location location;
    enum esk_err (*work)(struct eski_archiver_job *job); /* Runs in a worker. */
    /* Runs in the shard's loop after `work`, and may free the job. `partition` is nullptr if the
     * partition was removed or its term changed. */
    void (*complete)(struct eski_archiver_job *job, struct esk_partition *partition);
    enum esk_err err;
    struct esk_error error;
    struct eski_job base;
};

struct eski_archiver {
    struct esk_tier_scheduler *tier_scheduler;
    struct esk_tier *tier;
    uint64_t group_id;
    struct esk_archiver_config config;
    char *topic_name;
    /* The state of archiver.c. */
    /* The last round (tick of the tier scheduler) in which the archiver was polled. */
    uint64_t round;
    struct esk_link link;  /* The link in the list of all archivers, ordered by `round`. */
    struct esk_link queue; /* The link in the queue of archivers that wait to run a task. */
    uint64_t term;
    unsigned task; /* The task that was started last. */
    unsigned out;  /* The number of that task's unfinished jobs and manifest entries. */
    bool has_failed;
    /* The partition was removed during that task, whose uploads must end. Their retries could
     * otherwise outlast the deletion of the topic's objects. */
    atomic_bool is_removed;
    unsigned failures[ESKI_ARCHIVER_TASKS]; /* The consecutive failures of each task. */
    bool has_job_failed;
    /* How often in a row a job of each task has failed; 0 once the task is no longer due. */
    unsigned job_failures[ESKI_ARCHIVER_TASKS];
    uint64_t retry_ns[ESKI_ARCHIVER_TASKS];
    /* Cached statistics, valid while stats_version (a sum of their inputs) is unchanged. */
    struct esk_tier_stats stats;
    uint64_t stats_version;
    /* For uploads.c: the uploads that a BEGIN entry named and that have no DONE entry yet, in
     * order. */
    struct eski_pending_upload *uploads[ESK_MANIFEST_BEGUN_MAX];
    size_t upload_count;
    /* The state of manifest_sync.c. */
    struct eski_uploaded_manifest {
        uint64_t start_offset, end_offset, item_count;
        uint64_t time_ns; /* When the manifest was uploaded; 0 if not in this term. */
        bool is_repeated;
        bool is_outdated; /* It lists objects that were dropped since. */
    } copied;
    uint64_t copy_changed_ns; /* When the stored copy may last have changed. */
    /* The manifest items of the manifest pages that have a copy in a local file. */
    struct esk_manifest_items mirrored;
    bool is_stored_manifest_safe; /* For stored_manifest.c: checked in this term. */
    /* The state of release.c. */
    bool wants_release, has_release_failed;
    /* The object with the offset before this one was found missing or damaged; 0 if none was. */
    uint64_t lost_end_offset;
    /* For hole_objects.c: maps the id of a page that has no object to drop to the number of its
     * offsets that were in holes then. */
    struct esk_u64_map kept_pages;
    /* The state of deletions.c. */
    /* When a renewal of the cluster's claim on the object store was requested; 0 if none is
     * awaited. */
    uint64_t claim_asked_ns;
    uint64_t deletes_until_ns;
    /* If this is above the manifest's gone_offset, an object could not be deleted, and the
     * deletions continue here. They last began at gone_offset at passed_since_ns. */
    uint64_t passed_offset, passed_since_ns;
    size_t next_orphan; /* Where the search for due orphans begins. */
};

/* --- archiver.c: a task lasts until all of its jobs and entries have completed --- */

/* Returns nullptr if the partition was removed or does not serve. */
struct esk_partition *eski_archiver_partition(const struct eski_archiver *archiver);
/* Starts a job on `worker`, or on one of the uploader threads if `worker` is nullptr. */
void eski_archiver_start_job(struct eski_archiver *archiver, struct eski_archiver_job *job,
                             struct esk_executor *worker);
/* Submits a manifest entry. Calls `then`, unless it is nullptr, after the entry is applied. */
void eski_archiver_submit(struct eski_archiver *archiver, struct esk_partition *partition,
                          struct esk_manifest_entry entry,
                          void (*then)(struct eski_archiver *archiver));

/* --- The archiver's tasks: each function starts its work if that work is due --- */

typedef void eski_archiver_task(struct eski_archiver *archiver, struct esk_partition *partition);

eski_archiver_task eski_archiver_task_upload; /* uploads.c */
eski_archiver_task eski_archiver_task_copy, eski_archiver_task_open_page,
    eski_archiver_task_mirror; /* manifest_sync.c */
eski_archiver_task eski_archiver_task_adopt, eski_archiver_task_mark, eski_archiver_task_delete,
    eski_archiver_task_sweep; /* deletions.c */

eski_archiver_task eski_archiver_task_drop; /* hole_objects.c */

eski_archiver_task eski_archiver_task_release; /* release.c */
/* Makes that task due, unless the verdict is ESKI_RELEASE_NOW. */
enum eski_release_verdict eski_archiver_request_release(struct eski_archiver *archiver,
                                                        const struct esk_partition *partition);

eski_archiver_task eski_archiver_task_check_store; /* stored_manifest.c */
/* Returns whether the other tasks that write must wait for that task. */
bool eski_archiver_must_check_store(const struct eski_archiver *archiver);

/* Frees the first `count` pending uploads. */
void eski_pending_uploads_drop(struct eski_archiver *archiver, size_t count);
