/* SPDX-License-Identifier: Apache-2.0 */
/* Audits and edits segment files without the cache of open files; see audit.h.
 *
 * After damage, the audit continues at the next batch with a correct CRC and a later offset. That
 * may be a batch inside a record's value. Such a run lies between holes, and is harmless, whereas a
 * stricter test could overlook the last copy of a real batch. */
#include "storage/repair/audit.h"

#include "base/min_max.h"
#include "model/batch_cursor.h"
#include "storage/segment/segment_private.h"

#include <stdlib.h>

#define READ_BYTES (1u << 20)

void esk_runs_add_batch(struct esk_buffer *runs, enum esk_run_kind kind, uint64_t segment_offset,
                        uint64_t position, const struct esk_batch_header *header) {
    const struct esk_run run = {.kind = kind,
                                .start_offset = (uint64_t)header->base_offset,
                                .end_offset = esk_batch_end_offset(header),
                                .epoch = (uint64_t)ESK_MAX(header->leader_epoch, 0),
                                .segment_offset = segment_offset,
                                .position = position,
                                .bytes = header->size_bytes};
    struct esk_run *last =
        runs->size > 0 ? (void *)(runs->data + runs->size - sizeof(run)) : nullptr;
    if (last != nullptr && last->kind == kind && last->epoch == run.epoch &&
        last->segment_offset == segment_offset && last->end_offset == run.start_offset) {
        last->end_offset = run.end_offset;
        last->bytes += run.bytes;
    } else {
        esk_buffer_append(runs, &run, sizeof(run));
    }
}

bool esk_run_intersect(const struct esk_run *run, const struct esk_run *wanted,
                       struct esk_run *part) {
    bool is_aligned = run->segment_offset == wanted->segment_offset;
    *part = *run;
    if (run->start_offset < wanted->start_offset) {
        if (!is_aligned || run->position > wanted->position) {
            return wanted->kind != ESK_RUN_HOLE && run->end_offset > wanted->start_offset;
        }
        part->start_offset = wanted->start_offset;
        part->position = wanted->position;
    }
    uint64_t end_position = run->position + run->bytes;
    if (wanted->kind == ESK_RUN_HOLE) {
        if (!is_aligned || part->position < wanted->position) {
            return false;
        }
        part->end_offset = ESK_MIN(run->end_offset, wanted->end_offset);
        end_position = ESK_MIN(end_position, wanted->position + wanted->bytes);
    }
    part->bytes = end_position - part->position;
    return part->start_offset < part->end_offset && part->position < end_position;
}

char *esk_run_path(const struct esk_storage *storage, uint64_t group_id,
                   const struct esk_run *run) {
    return eski_segment_path(storage, group_id, run->segment_offset, run->revision);
}

enum header_state { HEADER_INTACT, HEADER_DAMAGED, HEADER_FOREIGN };

static enum header_state examine_header(struct esk_file *file, uint64_t group_id,
                                        const struct esk_run *run) {
    uint8_t bytes[ESK_SEGMENT_HEADER_BYTES];
    struct eski_segment_header found;
    if (esk_file_read_exactly(file, bytes, sizeof(bytes), 0, nullptr) != ESK_OK ||
        eski_segment_header_parse(bytes, "", &found, nullptr) != ESK_OK) {
        return HEADER_DAMAGED;
    }
    return found.use == ESKI_USE_SEGMENT && found.group_id == group_id &&
                   found.base_offset == run->segment_offset && found.revision == run->revision
               ? HEADER_INTACT
               : HEADER_FOREIGN;
}

bool esk_run_header_is_damaged(const struct esk_storage *storage, uint64_t group_id,
                               const struct esk_run *run) {
    char *path = esk_run_path(storage, group_id, run);
    struct esk_file *file = nullptr;
    uint64_t size = 0;
    const bool is_damaged =
        esk_file_open(storage->platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK &&
        esk_file_size(file, &size, nullptr) == ESK_OK && size > ESK_SEGMENT_HEADER_BYTES &&
        examine_header(file, group_id, run) == HEADER_DAMAGED;
    esk_file_close(file);
    free(path);
    return is_damaged;
}

/* --- Reading one segment --- */

struct reading {
    const struct esk_segment_audit *audit;
    struct esk_file *file;
    struct esk_run whole;
    uint64_t readable_bytes; /* The segment's bytes that the file has. */
    struct esk_buffer window;
    uint64_t window_position;
    enum esk_err err;
    struct esk_error *error;
};

/* Returns `size` bytes at `position`, or nullptr if the file lacks them. */
static const uint8_t *bytes_at(struct reading *reading, uint64_t position, size_t size) {
    struct esk_buffer *window = &reading->window;
    if (position + size > reading->readable_bytes || reading->err != ESK_OK) {
        return nullptr;
    }
    uint64_t old_end = reading->window_position + window->size;
    if (position < reading->window_position || position + size > old_end) {
        size_t wanted = ESK_MAX(size, ESK_MIN(READ_BYTES, reading->readable_bytes - position));
        window->size = 0;
        reading->window_position = position;
        reading->err = esk_file_read(reading->file, esk_buffer_grow(window, wanted), wanted,
                                     ESK_SEGMENT_HEADER_BYTES + position, ESK_READ_FILL_UNREADABLE,
                                     &window->size, reading->error);
        if (reading->err != ESK_OK || window->size < size) {
            return nullptr;
        }
        if (reading->audit->advance != nullptr && position + window->size > old_end) {
            reading->audit->advance(reading->audit->context, position + window->size - old_end);
        }
    }
    return window->data + (position - reading->window_position);
}

/* Returns the batch at the cursor and advances past it, or returns nullptr if it is damaged. */
static const uint8_t *take_batch(struct reading *reading, struct esk_batch_cursor *cursor) {
    const uint8_t *head = bytes_at(reading, cursor->position, ESK_BATCH_HEADER_BYTES);
    if (head == nullptr || esk_batch_cursor_peek(cursor, head) != nullptr) {
        return nullptr;
    }
    const uint8_t *batch = bytes_at(reading, cursor->position, cursor->header.size_bytes);
    return batch != nullptr && esk_batch_cursor_take(cursor, batch) == nullptr ? batch : nullptr;
}

static bool resumes_at(struct reading *reading, struct esk_batch_cursor *cursor,
                       uint64_t position) {
    struct esk_batch_cursor trial = *cursor;
    trial.position = position;
    trial.next_offset++;
    trial.allows_gaps = true;
    if (take_batch(reading, &trial) == nullptr) {
        return false;
    }
    cursor->position = position;
    cursor->next_offset = (uint64_t)trial.header.base_offset;
    return true;
}

/* Moves the cursor from a damaged batch to the next intact one, or to the segment's end. The
 * declared length is tried first, because a record's value may itself be a batch. */
static void pass_damage(struct reading *reading, struct esk_batch_cursor *cursor) {
    const uint8_t *head = bytes_at(reading, cursor->position, ESK_BATCH_HEADER_BYTES);
    struct esk_batch_header header;
    if (head != nullptr &&
        esk_batch_parse_stored(head, cursor->end_position - cursor->position, &header) == nullptr &&
        resumes_at(reading, cursor, cursor->position + header.size_bytes)) {
        return;
    }
    for (uint64_t at = cursor->position + 1;
         (head = bytes_at(reading, at, ESK_BATCH_HEADER_BYTES)) != nullptr; at++) {
        if (head[ESK_BATCH_AT_MAGIC] == ESK_BATCH_MAGIC && resumes_at(reading, cursor, at)) {
            return;
        }
    }
    cursor->position = cursor->end_position;
    cursor->next_offset = cursor->end_offset;
}

static void add_hole(const struct reading *reading, const struct esk_batch_cursor *from,
                     const struct esk_batch_cursor *to) {
    const struct esk_run hole = {.kind = ESK_RUN_HOLE,
                                 .start_offset = from->next_offset,
                                 .end_offset = to->next_offset,
                                 .segment_offset = reading->whole.segment_offset,
                                 .position = from->position,
                                 .bytes = to->position - from->position};
    esk_buffer_append(reading->audit->runs, &hole, sizeof(hole));
}

static void audit_original(struct reading *reading, struct esk_batch_cursor cursor) {
    while (cursor.position < cursor.end_position) {
        const struct esk_batch_cursor before = cursor;
        if (take_batch(reading, &cursor) != nullptr) {
            esk_runs_add_batch(reading->audit->runs, ESK_RUN_SEGMENT, reading->whole.segment_offset,
                               before.position, &cursor.header);
        } else {
            pass_damage(reading, &cursor);
            add_hole(reading, &before, &cursor);
        }
    }
}

/* Offsets cannot be verified by counting here, so the index has checksums of the batch headers. */
static bool is_compacted_intact(struct reading *reading, struct esk_batch_cursor cursor) {
    const struct esk_segment_audit *audit = reading->audit;
    struct esk_segment_summary summary;
    struct esk_index index;
    size_t entry = 0;
    uint32_t crc = 0;
    bool is_intact = true;
    esk_index_init(&index);
    (void)!eski_index_load(audit->storage, audit->group_id, reading->whole.segment_offset, &summary,
                           &index, nullptr);
    cursor.allows_gaps = true;
    while (is_intact && cursor.position < cursor.end_position) {
        const uint8_t *batch = take_batch(reading, &cursor);
        is_intact = batch != nullptr;
        if (is_intact && entry < index.head_count) {
            crc = esk_index_head_crc(crc, batch);
            if (cursor.position >= (entry + 1 < index.count ? index.entries[entry + 1].position
                                                            : cursor.end_position)) {
                is_intact = crc == index.head_crcs[entry++];
                crc = 0;
            }
        }
    }
    esk_index_fini(&index);
    return is_intact;
}

/* Opens the file, and finds out how many of the segment's bytes it has. */
static enum header_state open_for_reading(struct reading *reading) {
    const struct esk_segment_audit *audit = reading->audit;
    char *path = esk_run_path(audit->storage, audit->group_id, &reading->whole);
    enum header_state state = HEADER_DAMAGED;
    uint64_t size = 0;
    enum esk_err err = esk_file_open(audit->storage->platform, audit->path ? audit->path : path,
                                     ESK_FILE_READ, &reading->file, reading->error);
    free(path);
    if (err == ESK_OK) {
        state = examine_header(reading->file, audit->group_id, &reading->whole);
        err = esk_file_size(reading->file, &size, reading->error);
    }
    reading->err = err == ESK_ERR_NOT_FOUND || err == ESK_ERR_IO ? ESK_OK : err;
    size = state == HEADER_FOREIGN ? 0 : size - ESK_MIN(size, ESK_SEGMENT_HEADER_BYTES);
    if (reading->whole.bytes == UINT64_MAX) {
        reading->whole.bytes = size - ESK_MIN(size, ESKI_END_MARK_BYTES);
    }
    reading->readable_bytes = ESK_MIN(size, reading->whole.bytes);
    return state;
}

enum esk_err esk_segment_audit(const struct esk_segment_audit *audit,
                               const struct esk_segment_summary *expected,
                               struct esk_error *error) {
    struct reading reading = {.audit = audit,
                              .whole = {.revision = expected->revision,
                                        .start_offset = expected->base_offset,
                                        .end_offset = expected->end_offset,
                                        .segment_offset = expected->base_offset,
                                        .bytes = expected->bytes},
                              .error = error};
    bool has_header = open_for_reading(&reading) == HEADER_INTACT;
    const struct esk_batch_cursor cursor = {.position = audit->start_position,
                                            .end_position = reading.whole.bytes,
                                            .next_offset = expected->base_offset,
                                            .end_offset = expected->end_offset,
                                            .allows_gaps = audit->start_position > 0};
    if (expected->revision > 0) {
        reading.whole.kind = has_header && is_compacted_intact(&reading, cursor)
                                 ? ESK_RUN_COMPACTED
                                 : ESK_RUN_COMPACTED_DAMAGED;
        esk_buffer_append(audit->runs, &reading.whole, sizeof(reading.whole));
    } else {
        if (!has_header) {
            add_hole(&reading, &cursor, &cursor);
        }
        audit_original(&reading, cursor);
    }
    esk_file_close(reading.file);
    esk_buffer_fini(&reading.window);
    return reading.err;
}

/* --- Reading all sealed segments --- */

/* Returns whether the runs from `first` on are intact, and reach `end_offset`. */
static bool are_whole(const struct esk_buffer *buffer, size_t first, uint64_t end_offset) {
    const struct esk_run *runs = (const void *)buffer->data;
    size_t count = buffer->size / sizeof(*runs);
    for (size_t i = first; i < count; i++) {
        if (esk_run_is_damage(&runs[i]) && runs[i].start_offset < runs[i].end_offset) {
            return false;
        }
    }
    return count > first && runs[count - 1].end_offset == end_offset;
}

enum esk_err esk_sealed_segments_audit(const struct esk_segment_audit *audit, uint64_t start_offset,
                                       uint64_t end_offset, bool *is_loadable,
                                       struct esk_error *error) {
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    uint64_t reached = 0; /* Files below it are leftovers of a compaction. */
    enum esk_err err = esk_segment_list(audit->storage, audit->group_id, &files, &count, error);
    for (size_t i = 0; i < count && files[i].base_offset < end_offset && err == ESK_OK; i++) {
        struct esk_segment_summary summary;
        size_t first_run = audit->runs->size / sizeof(struct esk_run), next = i;
        if (files[i].base_offset < reached) {
            continue;
        }
        bool has_index = eski_index_load(audit->storage, audit->group_id, files[i].base_offset,
                                         &summary, nullptr, nullptr) == ESK_OK;
        if (!has_index) { /* A start rebuilds the index, but only from intact batches. */
            while (next < count && files[next].base_offset == files[i].base_offset) {
                next++;
            }
            summary = (struct esk_segment_summary){
                .base_offset = files[i].base_offset,
                .end_offset =
                    ESK_MIN(next < count ? files[next].base_offset : end_offset, end_offset),
                .bytes = UINT64_MAX,
                .revision = files[i].revision};
        }
        if (summary.end_offset > start_offset) {
            err = esk_segment_audit(audit, &summary, error);
            *is_loadable &= summary.base_offset <= ESK_MAX(reached, start_offset) &&
                            (has_index || are_whole(audit->runs, first_run, summary.end_offset));
        }
        reached = summary.end_offset;
    }
    *is_loadable &= ESK_MAX(reached, start_offset) >= end_offset;
    free(files);
    return err;
}

/* --- Writing files --- */

static void encode_header(uint8_t *bytes, uint64_t group_id, const struct esk_run *run) {
    eski_segment_header_encode(bytes, &(struct eski_segment_header){
                                          .generation = 1,
                                          .group_id = group_id,
                                          .base_offset = run->segment_offset,
                                          .use = ESKI_USE_SEGMENT,
                                          .revision = run->revision,
                                      });
}

enum esk_err esk_placeholder_remove(const struct esk_storage *storage, uint64_t group_id,
                                    const struct esk_run *run, bool *is_removed,
                                    struct esk_error *error) {
    ESK_CLEANUP_FREE char *index =
        eski_file_path(storage, group_id, run->segment_offset, ESKI_INDEX_SUFFIX);
    ESK_CLEANUP_FREE char *path = esk_run_path(storage, group_id, run);
    uint8_t bytes[ESK_PLACEHOLDER_BYTES] = {}, zeros[ESK_PLACEHOLDER_BYTES] = {};
    struct esk_file *file = nullptr;
    enum esk_err err = esk_file_open(storage->platform, path, ESK_FILE_READ, &file, nullptr);
    err =
        err ? err
            : esk_file_read_exactly(file, bytes, sizeof(bytes), ESK_SEGMENT_HEADER_BYTES, nullptr);
    esk_file_close(file);
    *is_removed =
        (err == ESK_OK || err == ESK_ERR_NOT_FOUND) && memcmp(bytes, zeros, sizeof(bytes)) == 0;
    if (!*is_removed) {
        return ESK_OK;
    }
    err = eski_storage_path_remove(storage->platform, path, error);
    return err ? err : eski_storage_path_remove(storage->platform, index, error);
}

enum esk_err esk_run_file_mend(const struct esk_storage *storage, uint64_t group_id,
                               const struct esk_run *run, struct esk_file **file,
                               struct esk_error *error) {
    const unsigned flags = ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE;
    uint8_t header[ESK_SEGMENT_HEADER_BYTES];
    uint64_t size = 0, end = ESK_SEGMENT_HEADER_BYTES + run->position + run->bytes;
    char *folder = eski_raft_group_path(storage, group_id);
    char *path = esk_run_path(storage, group_id, run);
    *file = nullptr;
    enum esk_err err = esk_folder_make(storage->platform, folder, error);
    err = err == ESK_OK ? esk_file_open(storage->platform, path, flags, file, error) : err;
    enum header_state state = err == ESK_OK ? examine_header(*file, group_id, run) : HEADER_INTACT;
    if (state == HEADER_FOREIGN) {
        char *aside = esk_text_format("%s.foreign", path);
        esk_file_close(*file);
        *file = nullptr;
        err = esk_path_rename(storage->platform, path, aside, error);
        err = err == ESK_OK ? esk_file_open(storage->platform, path, flags, file, error) : err;
        free(aside);
    }
    if (err == ESK_OK && state != HEADER_INTACT) {
        encode_header(header, group_id, run);
        err = esk_file_write(*file, &(struct esk_slice){header, sizeof(header)}, 1, 0, error);
    }
    err = err == ESK_OK ? esk_file_size(*file, &size, error) : err;
    if (err == ESK_OK && size < end + ESKI_END_MARK_BYTES) {
        err = esk_file_truncate(*file, end + ESKI_END_MARK_BYTES, error);
    }
    free(path);
    free(folder);
    return err;
}
