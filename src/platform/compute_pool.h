/* SPDX-License-Identifier: Apache-2.0 */
/* The threads for computations that are too long for an event loop.
 *
 * Each class of work may use a limited number of threads at once, and the pool can grow to the sum
 * of these limits. A job therefore never waits for the jobs of another class. Within a class, the
 * clients take turns. One client's jobs start in order, but can run concurrently. */
#pragma once

#include "platform/platform.h"

enum esk_work_class {
    ESK_WORK_RECORDS,    /* Parses bodies, and builds, checks and compresses batches. */
    ESK_WORK_SCHEMAS,    /* Validates or converts records with their schemas. */
    ESK_WORK_CONTROL,    /* Compares schemas and searches ACLs, which can take seconds. */
    ESK_WORK_ADMIN,      /* Serves other requests without records, such as long listings. */
    ESK_WORK_HANDSHAKES, /* Runs TLS handshakes, and checks host names. */
    /* These classes run one job at a time: */
    ESK_WORK_PASSWORDS, /* The throttle must count a guess before it admits the next one. */
    ESK_WORK_TOKENS,    /* The checks use the provider's keys without a lock. */
    ESK_WORK_CLASS_COUNT,
};

/* The client id of the work that the broker does for no particular client. */
#define ESK_NO_CLIENT 0

struct esk_compute_pool;

struct esk_compute_pool *esk_compute_pool_create(struct esk_platform *platform,
                                                 uint32_t shard_count);
/* Blocks until all jobs have run. */
void esk_compute_pool_destroy(struct esk_compute_pool *pool);
/* Runs the mail in the client's turn. Any thread may call this. */
void esk_compute_pool_post(struct esk_compute_pool *pool, enum esk_work_class work_class,
                           uint64_t client_id, struct esk_mail *mail);
/* Runs a short mail that frees memory, ahead of all jobs that wait for their turns. */
void esk_compute_pool_post_cleanup(struct esk_compute_pool *pool, struct esk_mail *mail);
