/* SPDX-License-Identifier: Apache-2.0 */
/* Visits the partitions of a restore on several threads, because each partition mostly waits for
 * the object store. The threads exist only during the visit. Each stops at its first failure, so
 * one bad partition holds up no other, and a store that is down ends the restore soon. */
#include "broker/tier/restore_private.h"

#include <stdlib.h>

#define WORKERS 16

struct worker {
    struct esk_mail mail;
    struct eski_restore restore; /* A shallow copy, with the worker's own operation and error. */
    struct esk_tier_operation operation;
    eski_restore_visitor *visit;
    atomic_size_t *next; /* The index of the first partition that no worker has taken. */
    const struct eski_restored_partition *last;
    enum esk_err err;
};

static void work(struct esk_mail *mail) {
    struct worker *worker = ESK_CONTAINER(mail, struct worker, mail);
    const struct eski_restored_partition *rows = (const void *)worker->restore.partitions.data;
    size_t count = worker->restore.partitions.size / sizeof(*rows);
    for (size_t i; worker->err == ESK_OK && (i = atomic_fetch_add(worker->next, 1)) < count;) {
        worker->last = &rows[i];
        worker->err = worker->visit(&worker->restore, &rows[i]);
    }
}

static void add_counts(struct esk_tier_operation *total, const struct esk_tier_operation *part) {
    total->object_count += part->object_count;
    total->bytes += part->bytes;
    total->skipped_count += part->skipped_count;
    total->empty_count += part->empty_count;
    total->incomplete_count += part->incomplete_count;
}

enum esk_err eski_restore_visit_partitions(struct eski_restore *restore,
                                           eski_restore_visitor *visit) {
    struct esk_platform *platform = restore->tier_manager->tier->platform;
    struct esk_executor *threads = esk_worker_create(platform, "tier restore", WORKERS);
    struct worker *workers = esk_alloc_zeroed(WORKERS, sizeof(*workers));
    atomic_size_t next = 0;
    for (struct worker *worker = workers; worker < workers + WORKERS; worker++) {
        *worker = (struct worker){.mail.run = work,
                                  .restore = *restore,
                                  .operation.has_no_gap = restore->operation->has_no_gap,
                                  .visit = visit,
                                  .next = &next};
        worker->restore.operation = &worker->operation;
        worker->restore.error = &worker->operation.error;
        esk_post(threads, &worker->mail);
    }
    esk_worker_destroy(platform, threads); /* This waits for all of them. */
    const struct eski_restored_partition *failed = nullptr;
    enum esk_err err = ESK_OK;
    for (const struct worker *worker = workers; worker < workers + WORKERS; worker++) {
        add_counts(restore->operation, &worker->operation);
        if (worker->err != ESK_OK && (failed == nullptr || worker->last < failed)) {
            failed = worker->last;
            err = worker->err;
            *restore->error = worker->operation.error;
        }
    }
    free(workers);
    return err;
}
