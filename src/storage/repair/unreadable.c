/* SPDX-License-Identifier: Apache-2.0 */
/* Implements unreadable.h. */
#include "storage/repair/unreadable.h"

enum esk_err eski_unreadable_block_clear(const struct esk_storage *storage, struct esk_file *file,
                                         uint64_t position, struct esk_error *error) {
    static const uint8_t zeros[ESK_FILE_ALIGNMENT];
    uint64_t start = position - position % ESK_FILE_ALIGNMENT;
    struct esk_error cause;
    if (!esk_file_is_unreadable_at(file, start, &cause)) {
        return ESK_ERR_IO;
    }
    if (storage->keeps_io_errors) {
        return esk_fail(error, ESK_ERR_CORRUPT, "%s", cause.text);
    }
    ESK_LOG(storage->log, ESK_LOG_ERROR, "segment-unreadable",
            "a block of a segment cannot be read, and is replaced; check the disk",
            esk_field_text("detail", cause.text));
    const struct esk_slice block = esk_slice(zeros, sizeof(zeros));
    return esk_file_write(file, &block, 1, start, error);
}
