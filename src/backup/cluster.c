/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the opening frames, offset partition snapshots and end frame of a cluster backup. */
#include "backup/cluster.h"

#include "base/min_max.h"
#include "wire/backup/archive.h"

#include <inttypes.h>
#include <stdlib.h>

#define FRAMES_PER_READ 4

static void append_frame(struct esk_backup *backup, enum esk_archive_kind kind, uint64_t number,
                         struct esk_slice bytes) {
    esk_archive_write(&(struct esk_archive_frame){kind, number, bytes}, &backup->checksum,
                      &backup->bytes);
}

void esk_backup_put_head(struct esk_backup *backup, uint64_t total_bytes, int64_t time_ms,
                         struct esk_slice missing) {
    esk_archive_begin(ESK_ARCHIVE_VERSION_CLUSTER, total_bytes, time_ms, &backup->checksum,
                      &backup->bytes);
    if (missing.size > 0) {
        esk_archive_write_file(ESK_ARCHIVE_MISSING_FILE, missing, &backup->checksum,
                               &backup->bytes);
    }
    append_frame(backup, ESK_ARCHIVE_FOLDER, 0, esk_slice_text(ESK_BACKUP_PARTS_FOLDER));
}

size_t esk_backup_put_offsets(struct esk_backup *backup, uint64_t group_id,
                              struct esk_slice snapshot, size_t position) {
    const size_t frame_bytes = (size_t)ESK_ARCHIVE_BYTES_MAX;
    if (position == 0) {
        char *name = esk_text_format(
            ESK_BACKUP_PARTS_FOLDER "/" ESK_BACKUP_OFFSETS_PREFIX "%" PRIu64, group_id);
        append_frame(backup, ESK_ARCHIVE_FILE, snapshot.size, esk_slice_text(name));
        free(name);
    }
    for (int i = 0; i < FRAMES_PER_READ && position < snapshot.size; i++) {
        size_t left = snapshot.size - position;
        size_t size = ESK_MIN(left, frame_bytes);
        append_frame(backup, ESK_ARCHIVE_DATA, position, esk_slice(snapshot.data + position, size));
        position += size;
    }
    return position;
}

void esk_backup_put_end(struct esk_backup *backup) {
    append_frame(backup, ESK_ARCHIVE_END, 0, esk_slice(nullptr, 0));
    backup->is_whole = true;
}
