/* SPDX-License-Identifier: Apache-2.0 */
/* The folder `resumed` gives a repeated recovery what the changes of an earlier attempt have
 * hidden, as empty files that are durable before those changes.
 *
 * A log that has skipped its gap no longer shows where its records ended, and would get a second
 * gap. So each log has a file PLAN-GROUP-OWN_END-END-RESUME, which only the same plan uses.
 *
 * A hole looks like compaction, and would neither be reported nor be filled from tiered storage. So
 * each has a file lost-GROUP-START-END, which any plan uses until the recovery has ended. */
#include "base/min_max.h"
#include "broker/lifecycle/layout.h"
#include "broker/lifecycle/reconcile_private.h"
#include "partition/span.h"
#include "recovery/plan.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define FOLDER "%s/resumed"
#define LOST "lost"

static const char *plan_of(const struct eski_reconciliation *work) {
    const struct esk_recovery_plan *plan = work->broker->options.plan;
    return plan == nullptr ? "restore" : plan->accepted_id != nullptr ? plan->accepted_id : "none";
}

static bool parse(const char *name, const char *prefix, uint64_t *numbers, size_t count) {
    if (strncmp(name, prefix, strlen(prefix)) != 0) {
        return false;
    }
    char *rest = (char *)name + strlen(prefix);
    for (size_t i = 0; i < count && *rest == '-'; i++) {
        numbers[i] = strtoull(rest + 1, &rest, 16);
    }
    return true;
}

static enum esk_err read_names(struct eski_reconciliation *work,
                               enum esk_err (*read)(void *, const char *, bool),
                               struct esk_error *error) {
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, work->broker->data_folder);
    const enum esk_err err =
        esk_folder_list(work->broker->options.platform, folder, read, work, error);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static enum esk_err create_empty(struct esk_platform *platform, const char *path,
                                 struct esk_error *error) {
    struct esk_file *file = nullptr;
    const enum esk_err err =
        esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    esk_file_close(file);
    return err;
}

static enum esk_err read_loss(void *context, const char *name, bool) {
    const struct eski_reconciliation *work = context;
    uint64_t numbers[3] = {0};
    const struct eski_reconciled_log *row = parse(name, LOST, numbers, countof(numbers))
                                                ? esk_u64_map_get(&work->by_group, numbers[0])
                                                : nullptr;
    if (row != nullptr) {
        esk_plan_lose(esk_plan_partition(work->broker->options.plan, row->topic->name, row->number),
                      numbers[1], numbers[2]);
    }
    return ESK_OK;
}

enum esk_err eski_resumed_losses_read(struct eski_reconciliation *work, struct esk_error *error) {
    return work->broker->options.plan != nullptr ? read_names(work, read_loss, error) : ESK_OK;
}

enum esk_err eski_resumed_loss_record(void *context, uint64_t group_id, uint64_t start_offset,
                                      uint64_t end_offset, struct esk_error *error) {
    const struct esk_broker *broker = context;
    struct esk_platform *platform = broker->options.platform;
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, broker->data_folder);
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/" LOST "-%" PRIx64 "-%" PRIx64 "-%" PRIx64,
                                                  folder, group_id, start_offset, end_offset);
    enum esk_err err = esk_folder_make(platform, folder, error);
    err = err ? err : create_empty(platform, path, error);
    err = err ? err : esk_folder_sync(platform, folder, error);
    return err ? err : esk_folder_sync(platform, broker->data_folder, error);
}

static enum esk_err read_offsets(void *context, const char *name, bool) {
    struct eski_reconciliation *work = context;
    uint64_t numbers[4] = {0};
    if (!parse(name, plan_of(work), numbers, countof(numbers))) {
        return ESK_OK;
    }
    struct eski_reconciled_log *row = esk_u64_map_get(&work->by_group, numbers[0]);
    const uint64_t end = row != nullptr ? esk_partition_end_offset(row->partition) : 0;
    /* Markers may follow the gap. A log that takes further uploads is resumed anew. */
    if (row != nullptr && end >= numbers[3] && row->log.end_offset <= end &&
        numbers[3] >= row->log.resume_offset) {
        row->is_resumed = true;
        row->own_end = numbers[1];
        row->log.end_offset = numbers[2];
        row->log.start_offset = ESK_MIN(row->log.start_offset, numbers[2]);
        row->log.resume_offset = numbers[3];
    }
    return ESK_OK;
}

enum esk_err eski_resumed_logs_read(struct eski_reconciliation *work, struct esk_error *error) {
    return read_names(work, read_offsets, error);
}

enum esk_err eski_resumed_logs_record(const struct eski_reconciliation *work,
                                      struct esk_error *error) {
    struct esk_platform *platform = work->broker->options.platform;
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, work->broker->data_folder);
    enum esk_err err = esk_folder_make(platform, folder, error);
    for (size_t i = 0; i < work->log_count && err == ESK_OK; i++) {
        const struct eski_reconciled_log *row = &work->logs[i];
        ESK_CLEANUP_FREE char *path =
            esk_text_format("%s/%s-%" PRIx64 "-%" PRIx64 "-%" PRIx64 "-%" PRIx64, folder,
                            plan_of(work), esk_partition_group_id(row->partition), row->own_end,
                            row->log.end_offset, row->log.resume_offset);
        err = create_empty(platform, path, error);
    }
    err = err ? err : esk_folder_sync(platform, folder, error);
    return err ? err : esk_folder_sync(platform, work->broker->data_folder, error);
}

void eski_resumed_logs_forget(struct esk_platform *platform, const char *data_folder) {
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, data_folder);
    (void)eski_remove_tree(platform, folder, &(struct esk_error){0}); /* The files are empty. */
}
