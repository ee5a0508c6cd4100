/* SPDX-License-Identifier: Apache-2.0 */
/* A redrive runs in the shard that received the request, because only that shard knows the caller.
 * It holds the group's redrive lock, and handles the letters of one partition after another in
 * pages:
 *
 *   1. read a page of letters, and note the offsets that have none   (redrive_page.c)
 *   2. find their jobs, and produce them durably                     (redrive_jobs.c)
 *   3. report the letters, and commit the progress                   (redrive.c)
 *
 * Invariant: each offset below the committed progress was sent, was reported, or is in the commit's
 * list of kept letters. Step 3 also runs after an error. A crash between steps 2 and 3, or a
 * produce whose outcome is unknown, makes the next redrive send at most one page again. */
#pragma once

#include "broker/access/authorizer.h"
#include "broker/consume/walk.h"
#include "broker/core/broker_private.h"
#include "broker/groups/commit_batch.h"
#include "broker/groups/commits.h"
#include "broker/groups/redrive_groups.h"
#include "broker/offsets/queries.h"
#include "broker/queues/letter_private.h"
#include "broker/queues/redrive.h"
#include "broker/rpc/rpc.h"
#include "queues/redrive_progress.h"

#define ESKI_REDRIVE_PAGE_LETTERS 200
#define ESKI_REDRIVE_BYTES                                                                         \
    (1u << 20) /* The size of a read, and of the jobs that wait in memory.                         \
                */

enum eski_letter_state {
    /* The work on the letter is not finished: */
    ESKI_LETTER_UNREAD, /* The original record must be read. */
    ESKI_LETTER_READY,
    ESKI_LETTER_SENDING,
    /* The letter is only counted: */
    ESKI_LETTER_SENT,
    ESKI_LETTER_FOREIGN,
    /* The letter is reported with this reason: */
    ESKI_LETTER_INVALID,
    ESKI_LETTER_DUPLICATE,
    ESKI_LETTER_REMOVED,
    ESKI_LETTER_JOB_GONE,
    /* The letter is reported, and is kept for a later redrive: */
    ESKI_LETTER_FORBIDDEN,
    ESKI_LETTER_NOT_FOUND,
    ESKI_LETTER_DOUBTFUL,
    ESKI_LETTER_REFUSED,
};

/* One letter of the page, or a range of offsets without letters. */
struct eski_page_item {
    uint64_t offset, end;
    enum eski_letter_state state;
    const char *message;
    struct eski_letter letter;
    uint64_t topic; /* The id of the topic that gets the job. */
    struct esk_produce_record job;
    uint64_t job_bytes; /* An upper bound on the job's size in a batch. */
};

/* These values are sent between nodes. */
enum eski_lock_action { ESKI_LOCK_ACQUIRE, ESKI_LOCK_RENEW, ESKI_LOCK_RELEASE };

struct eski_lock_call {
    struct esk_rpc rpc;
    struct esk_slice group;
    uint64_t holder;
    enum eski_lock_action action;
};

struct eski_redrive {
    struct esk_redrive *request;
    struct esk_broker_shard *shard;
    enum esk_err err; /* The first error, whose message is in the request. */
    struct esk_timer timer;
    uint64_t deadline_ns; /* For the lock at first, and then for the start of a page. */
    struct eski_lock_call lock;
    struct esk_group_description share_group;
    struct esk_offset_fetch commits; /* Of GROUP.redrive; read again before each commit. */
    uint64_t letter_topic;           /* The id of the dead-letter topic. */
    uint32_t letters_left;
    /* Maps a topic's name to another group that would see its jobs. Empty if the call is forced. */
    struct esk_map readers;
    struct esk_group_listing listing;
    void (*readers_done)(struct eski_redrive *redrive);
    struct esk_map seen; /* The identities of the jobs so far, because a letter may exist twice. */
    /* The current partition: */
    struct esk_offset_queries queries;
    struct esk_offset_query bounds;
    struct esk_redrive_progress progress;
    struct esk_commit_batch commit;
    struct esk_commit_item commit_item;
    struct esk_buffer metadata;
    /* The current page: */
    struct esk_consume letters, originals;
    struct esk_buffer items; /* An array of struct eski_page_item. */
    uint64_t page_end;
    struct esk_arena jobs; /* Holds the bytes of the jobs that are ready. */
    uint64_t ready_bytes;
    uint32_t batch_jobs_max; /* Shrinks to find the job for which a topic refuses a batch. */
    struct esk_produce_record batch[ESKI_REDRIVE_PAGE_LETTERS];
    struct esk_produce produce;
    void (*page_done)(struct eski_redrive *redrive);
};

static inline struct eski_page_item *eski_page_items(const struct eski_redrive *redrive,
                                                     size_t *count) {
    *count = redrive->items.size / sizeof(struct eski_page_item);
    return (void *)redrive->items.data;
}

/* Records `err` if it is the first error. Returns whether the redrive has failed. */
static inline bool eski_redrive_fails(struct eski_redrive *redrive, enum esk_err err,
                                      const struct esk_error *error) {
    if (err != ESK_OK && redrive->err == ESK_OK) {
        redrive->err = esk_fail(&redrive->request->error, err, "%s", error->text);
    }
    return redrive->err != ESK_OK;
}

/* Fills `readers` (redrive_readers.c). Then calls `readers_done`, also after a failure. */
void eski_redrive_find_readers(struct eski_redrive *redrive);
/* Returns false, after failing the redrive, if another group would see a job in this topic. A dry
 * run only notes that. */
bool eski_redrive_admits(struct eski_redrive *redrive, struct esk_slice topic);

/* Reads the page at the cursor, and continues with eski_redrive_send_jobs. */
void eski_redrive_read_page(struct eski_redrive *redrive);
/* Finishes the work on the page's letters, or stops at an error. Then calls `page_done`. */
void eski_redrive_send_jobs(struct eski_redrive *redrive);
/* Fails the redrive, and returns true, unless the name still belongs to the topic with this id. */
bool eski_redrive_lacks_topic(struct eski_redrive *redrive, struct esk_slice name, uint64_t id);

/* Sends the call. `done` gets ESK_ERR_CONFLICT if the lock is not the holder's (redrive_lock.c). */
void eski_redrive_lock(struct esk_broker_shard *shard, struct eski_lock_call *call,
                       enum eski_lock_action action,
                       void (*done)(struct esk_rpc *rpc, enum esk_err err));
/* Frees the locks of a shard that is stopping. */
void eski_redrive_locks_stop(struct esk_broker_shard *shard);
