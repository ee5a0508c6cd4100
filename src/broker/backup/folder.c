/* SPDX-License-Identifier: Apache-2.0 */
/* A backup of only this node's data directory. The first read waits until the acknowledged records
 * are in the files, checks the files, and then starts the underlying backup (backup/backup.h), to
 * which later reads are forwarded. */
#include "broker/backup/rpc_private.h"

#include "broker/core/visits_private.h"

#include <stdlib.h>

struct folder_backup {
    struct esk_backup backup;
    struct esk_broker_shard *home;
    bool is_partial;
    void (*done)(void *context);
    void *context;
    struct esk_buffer missing; /* One line for each missing partition. */
    struct esk_arena arena;
    struct eski_visits visits;
    bool lacks_records; /* The disk has not taken all acknowledged records. */
    struct eski_part_rpc check;
    struct esk_backup *copy; /* The underlying backup; nullptr until the files are checked. */
};

static void on_copy_read(void *context) {
    struct folder_backup *folder = context;
    struct esk_backup *backup = &folder->backup, *copy = folder->copy;
    const struct esk_buffer spare = backup->bytes;
    backup->bytes = copy->bytes;
    copy->bytes = spare;
    backup->checksum = copy->checksum;
    backup->is_whole = copy->is_whole;
    backup->err = copy->err;
    backup->error = copy->error;
    backup->total_bytes = copy->total_bytes;
    folder->done(folder->context);
}

static enum esk_err note_damage(struct folder_backup *folder, struct esk_error *error) {
    const struct esk_damaged_replica *damaged = folder->check.damaged;
    struct esk_u64_map named;
    enum esk_err err = ESK_OK;
    esk_u64_map_init(&named);
    for (size_t i = 0; i < folder->check.damaged_count; i++) {
        if (damaged[i].group_id == ESK_CATALOGUE_GROUP) {
            err = eski_refuse_damaged_catalogue(error);
        } else if (esk_u64_map_put(&named, damaged[i].group_id, folder) == nullptr) {
            eski_missing_add(&folder->missing, &folder->home->catalogue, damaged[i].group_id);
        }
    }
    esk_u64_map_fini(&named);
    return err != ESK_OK || folder->missing.size == 0 || folder->is_partial
               ? err
               : eski_missing_refuse(&folder->missing, ESK_ERR_UNAVAILABLE, ESKI_DAMAGE_REASON,
                                     error);
}

static void on_files_checked(struct esk_rpc *rpc, enum esk_err err) {
    struct folder_backup *folder = ESK_CONTAINER(rpc, struct folder_backup, check.rpc);
    struct esk_broker_shard *home = folder->home;
    folder->backup.error = rpc->error;
    folder->backup.err = err != ESK_OK ? err : note_damage(folder, &folder->backup.error);
    if (folder->backup.err != ESK_OK) {
        folder->done(folder->context);
        return;
    }
    const struct esk_backup_scope scope = {.missing = esk_buffer_slice(&folder->missing)};
    folder->copy =
        esk_backup_create(home->broker->options.backups, &scope, home->loop, on_copy_read, folder);
    esk_backup_read(folder->copy);
}

static void check_files(struct eski_visits *visits) {
    struct folder_backup *folder = ESK_CONTAINER(visits, struct folder_backup, visits);
    if (folder->lacks_records && !folder->is_partial) {
        folder->backup.err = esk_fail(
            &folder->backup.error, ESK_ERR_UNAVAILABLE,
            "the backup would lack records that write caching has acknowledged, because the disk "
            "is full or does not respond. --partial saves as much as possible");
        folder->done(folder->context);
        return;
    }
    folder->check.step = ESKI_PART_CHECK;
    folder->check.rpc = (struct esk_rpc){.kind = &eski_backup_part_rpc,
                                         .node = folder->home->broker->node,
                                         .wait_ms = ESKI_CHECK_WAIT_MS,
                                         .arena = &folder->arena,
                                         .done = on_files_checked};
    esk_rpc_send(folder->home, &folder->check.rpc);
}

static enum eski_visited await_early_batches(struct eski_visits *visits,
                                             struct esk_broker_shard *shard) {
    const enum esk_err err = eski_visit_await_early_batches(visits, shard, nullptr);
    if (err == ESK_ERR_AGAIN) {
        return ESKI_VISIT_WAITS;
    }
    ESK_CONTAINER(visits, struct folder_backup, visits)->lacks_records |= err != ESK_OK;
    return ESKI_VISIT_DONE;
}

static void read_folder(struct esk_backup *backup) {
    struct folder_backup *folder = ESK_CONTAINER(backup, struct folder_backup, backup);
    if (folder->copy != nullptr) {
        esk_backup_read(folder->copy);
        return;
    }
    folder->visits = (struct eski_visits){.home = folder->home,
                                          .visit = await_early_batches,
                                          .done = check_files,
                                          .one_by_one = true};
    eski_visits_start(&folder->visits);
}

static void destroy_folder(struct esk_backup *backup) {
    struct folder_backup *folder = ESK_CONTAINER(backup, struct folder_backup, backup);
    if (folder->copy != nullptr) {
        esk_backup_destroy(folder->copy);
    }
    esk_buffer_fini(&backup->bytes);
    esk_buffer_fini(&folder->missing);
    esk_arena_fini(&folder->arena);
    free(folder);
}

struct esk_backup *eski_folder_backup_create(struct esk_broker_shard *home, bool is_partial,
                                             void (*done)(void *context), void *context) {
    struct folder_backup *folder = esk_alloc(sizeof(*folder));
    *folder = (struct folder_backup){.backup = {.read = read_folder, .destroy = destroy_folder},
                                     .home = home,
                                     .is_partial = is_partial,
                                     .done = done,
                                     .context = context};
    esk_arena_init(&folder->arena, 0);
    return &folder->backup;
}
