/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the kind of backup, and names the partitions that a backup lacks. */
#include "broker/backup/rpc_private.h"

#include <stdlib.h>

/* The limit for the partition names in an error. Any single name fits. */
#define NAMES_BYTES_MAX 280

void eski_missing_add(struct esk_buffer *lines, const struct esk_catalogue *catalogue,
                      uint64_t group_id) {
    const struct esk_topic *topic = esk_catalogue_topic_of(catalogue, group_id);
    uint32_t partition = (uint32_t)(group_id - ESK_FIRST_OFFSET_GROUP);
    if (topic != nullptr) {
        esk_group_partition(&topic->groups, group_id, &partition);
        esk_buffer_format(lines, "%s/%u\n", topic->name, partition);
    } else if (group_id == ESK_CATALOGUE_GROUP) {
        esk_buffer_format(lines, "$catalogue/0\n");
    } else if (group_id < catalogue->first_topic_group) {
        esk_buffer_format(lines, "$offsets/%u\n", partition);
    }
}

static enum esk_err fail_with_missing(const struct esk_buffer *lines, enum esk_err err,
                                      const char *reason, const char *advice,
                                      struct esk_error *error) {
    struct esk_buffer names = {0};
    size_t count = 0, named = 0;
    for (size_t at = 0, start = 0; at < lines->size; at++) {
        if (lines->data[at] != '\n') {
            continue;
        }
        if (named == count++ && names.size + at - start <= NAMES_BYTES_MAX) {
            esk_buffer_format(&names, "%s%.*s", named++ > 0 ? ", " : "", (int)(at - start),
                              (const char *)lines->data + start);
        }
        start = at + 1;
    }
    if (named < count) {
        esk_buffer_format(&names, " and %zu more", count - named);
    }
    esk_error_set(error, err, "the backup would lack %.*s: %s. %s", (int)names.size,
                  (const char *)names.data, reason, advice);
    esk_buffer_fini(&names);
    return err;
}

enum esk_err eski_missing_refuse(const struct esk_buffer *lines, enum esk_err err,
                                 const char *reason, struct esk_error *error) {
    return fail_with_missing(lines, err, reason, "--partial saves as much as possible", error);
}

enum esk_err eski_missing_interrupt(const struct esk_buffer *lines, const char *reason,
                                    struct esk_error *error) {
    return fail_with_missing(lines, ESK_ERR_UNAVAILABLE, reason, "Run the backup again", error);
}

enum esk_err eski_refuse_damaged_catalogue(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_UNAVAILABLE,
                    "the snapshot of this node's catalogue is damaged and could not be repaired, "
                    "so a backup could not be restored; see docs/guides/recovery.md");
}

struct esk_backup *esk_broker_backup_create(struct esk_broker_shard *shard, bool is_partial,
                                            void (*done)(void *context), void *context) {
    return shard->catalogue.nodes.count > 1
               ? eski_cluster_backup_create(shard, is_partial, done, context)
               : eski_folder_backup_create(shard, is_partial, done, context);
}

void esk_broker_backup_init(struct esk_broker_shard *shard) {
    shard->owned->backup = esk_alloc_zeroed(1, sizeof(*shard->owned->backup));
    shard->owned->backup->shard = shard;
    esk_u64_map_init(&shard->owned->backup->snapshots);
}

void esk_broker_backup_stop(struct esk_broker_shard *shard) {
    eski_snapshots_drop(shard);
    eski_part_close(shard);
}

void esk_broker_backup_fini(struct esk_broker_shard *shard) {
    esk_u64_map_fini(&shard->owned->backup->snapshots);
    free(shard->owned->backup);
}
