/* SPDX-License-Identifier: Apache-2.0 */
/* A log that has skipped its gap no longer shows where its records ended, so a repeated recovery
 * would add a second gap. The folder `resumed` therefore has an empty file for each log, named
 * PLAN-GROUP-OWN_END-END-RESUME. Only the same plan uses these names, so a leftover is harmless. */
#include "base/min_max.h"
#include "broker/lifecycle/layout.h"
#include "broker/lifecycle/reconcile_private.h"
#include "partition/span.h"
#include "recovery/plan.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define FOLDER "%s/resumed"

static const char *plan_of(const struct eski_reconciliation *work) {
    const struct esk_recovery_plan *plan = work->broker->options.plan;
    return plan == nullptr ? "restore" : plan->accepted_id != nullptr ? plan->accepted_id : "none";
}

static enum esk_err read_name(void *context, const char *name, bool) {
    struct eski_reconciliation *work = context;
    const char *plan = plan_of(work);
    if (strncmp(name, plan, strlen(plan)) != 0) {
        return ESK_OK;
    }
    char *rest = (char *)name + strlen(plan);
    uint64_t numbers[4] = {0};
    for (size_t i = 0; i < countof(numbers) && *rest == '-'; i++) {
        numbers[i] = strtoull(rest + 1, &rest, 16);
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
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, work->broker->data_folder);
    const enum esk_err err =
        esk_folder_list(work->broker->options.platform, folder, read_name, work, error);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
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
        struct esk_file *file = nullptr;
        err = esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
        esk_file_close(file);
    }
    err = err ? err : esk_folder_sync(platform, folder, error);
    return err ? err : esk_folder_sync(platform, work->broker->data_folder, error);
}

void eski_resumed_logs_forget(struct esk_platform *platform, const char *data_folder) {
    ESK_CLEANUP_FREE char *folder = esk_text_format(FOLDER, data_folder);
    (void)eski_remove_tree(platform, folder, &(struct esk_error){0}); /* The files are empty. */
}
