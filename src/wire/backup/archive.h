/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes a backup file (docs/reference/file-formats.md). The file consists of frames,
 * each with a checksum over itself and all earlier frames. The functions do no I/O. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#define ESK_ARCHIVE_BYTES_MAX (256u * 1024) /* The largest payload of one frame. */
#define ESK_ARCHIVE_NAME_BYTES_MAX 1024
/* Version 1 holds one data directory. Version 2 holds one part for each node of a cluster. */
#define ESK_ARCHIVE_VERSION_FOLDER 1
#define ESK_ARCHIVE_VERSION_CLUSTER 2
/* The name of the file in a partial backup that has a line TOPIC/PARTITION for each partition that
 * the backup lacks. */
#define ESK_ARCHIVE_MISSING_FILE "missing-partitions"
/* In version 2, all other names are in this folder. In version 1, none is. */
#define ESK_ARCHIVE_PARTS_FOLDER "restore.parts"

enum esk_archive_kind : uint32_t {
    /* `number` is the approximate total size of all files in bytes; `bytes` holds the backup's time
     * in milliseconds as a u64. */
    ESK_ARCHIVE_BEGIN = 1,
    ESK_ARCHIVE_FOLDER = 2, /* `bytes` is the path relative to the data directory. */
    ESK_ARCHIVE_FILE = 3,   /* `bytes` is the relative path; `number` is the file's size. */
    /* `bytes` is content of the file that the most recent FILE frame named, at byte position
     * `number`. Parts of the file that no DATA frame covers are zero. */
    ESK_ARCHIVE_DATA = 4,
    ESK_ARCHIVE_END = 5,
    ESK_ARCHIVE_FAILED = 6, /* `bytes` is the reason why the broker aborted the backup. */
};

struct esk_archive_frame {
    enum esk_archive_kind kind;
    uint64_t number;
    struct esk_slice bytes;
};

/* Appends the magic, the version and the BEGIN frame, and initializes *checksum. */
void esk_archive_begin(uint32_t version, uint64_t total_bytes, int64_t time_ms, uint32_t *checksum,
                       struct esk_buffer *out);
/* Appends the frames of a file whose content is in memory. */
void esk_archive_write_file(const char *name, struct esk_slice content, uint32_t *checksum,
                            struct esk_buffer *out);
/* Appends a frame and updates *checksum, the running checksum of all frames. */
void esk_archive_write(const struct esk_archive_frame *frame, uint32_t *checksum,
                       struct esk_buffer *out);

struct esk_archive_reader {
    /* Called for each valid frame; may be nullptr. An error from the callback stops the reading. */
    enum esk_err (*visit)(struct esk_archive_reader *reader, const struct esk_archive_frame *frame,
                          struct esk_error *error);
    int64_t time_ms; /* This member and total_bytes come from the BEGIN frame. */
    uint64_t total_bytes;
    /* The bytes of all files that have been read so far, out of total_bytes. */
    uint64_t done_bytes;
    uint64_t file_count;
    uint64_t position; /* The position in the archive at which `pending` starts. */

    struct esk_buffer pending;
    uint32_t version;
    uint32_t checksum;
    uint32_t last_kind; /* The kind of the previous frame; 0 before the first frame. */
    uint64_t file_size;
    uint64_t file_position;
};

void esk_archive_reader_init(struct esk_archive_reader *reader);
void esk_archive_reader_fini(struct esk_archive_reader *reader);
/* Consumes the next bytes of the archive, in chunks of any size. Returns ESK_ERR_CORRUPT for
 * damage, ESK_ERR_VERSION for an unknown version, and ESK_ERR_UNAVAILABLE with the frame's text for
 * a FAILED frame. Rejects any path that could lead out of the destination folder. */
enum esk_err esk_archive_feed(struct esk_archive_reader *reader, struct esk_slice bytes,
                              struct esk_error *error);
/* Ends the input. Returns ESK_ERR_CORRUPT if the END frame has not been read. */
enum esk_err esk_archive_finish(const struct esk_archive_reader *reader, struct esk_error *error);
