/* SPDX-License-Identifier: Apache-2.0 */
/* Applies a share group's windows (delivery states) to an offset partition. Every window is
 * validated when its entry is applied, so readers of the state need no checks. */
#include "groups/offsets/queue_rows.h"

#include "base/hash.h"
#include "groups/offsets/notes.h"
#include "groups/offsets/offsets.h"
#include "model/entries.h"
#include "queues/index.h"
#include "queues/patch.h"

#include <stdlib.h>

void esk_queue_row_encode(const struct esk_committed *row, struct esk_buffer *out) {
    esk_buffer_u64(out, row->topic);
    esk_buffer_u32(out, row->partition);
    esk_buffer_u64(out, row->offset);
    esk_buffer_u64(out, (uint64_t)row->time_ms);
    esk_buffer_u32(out, (uint32_t)row->metadata.size);
    esk_buffer_append(out, row->metadata.data, row->metadata.size);
}

static struct esk_committed read_row(struct esk_reader *reader) {
    struct esk_committed row = {.leader_epoch = -1, .retention_ms = ESK_COMMIT_KEPT};
    row.topic = esk_read_u64(reader);
    row.partition = esk_read_u32(reader);
    row.offset = esk_read_u64(reader);
    row.time_ms = esk_read_i64(reader);
    row.metadata = esk_read_bytes(reader, esk_read_u32(reader));
    return row;
}

static bool is_valid_row(const struct esk_committed *row) {
    return row->offset == ESK_NO_COMMIT ? row->metadata.size == 0 : row->time_ms >= 0;
}

enum esk_err esk_queue_rows_decode(struct esk_slice bytes, struct esk_buffer *rows,
                                   struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    struct esk_committed last = {0};
    while (esk_reader_left(&reader) > 0) {
        const struct esk_committed row = read_row(&reader);
        if (reader.failed || !is_valid_row(&row) || esk_committed_compare(&last, &row) >= 0) {
            return esk_fail(error, ESK_ERR_CORRUPT,
                            "a queue's window is malformed or out of order");
        }
        esk_buffer_append(rows, &row, sizeof row);
        last = row;
    }
    return ESK_OK;
}

struct esk_queue_encoded esk_queue_rows_find(const struct esk_consumer_group_state *group,
                                             uint64_t topic, uint32_t partition) {
    const struct esk_committed *row =
        group != nullptr ? esk_commits_find(&group->windows, topic, partition) : nullptr;
    if (row == nullptr) {
        return (struct esk_queue_encoded){0};
    }
    struct esk_queue_encoded stored = {.start = row->offset, .bytes = row->metadata};
    const struct esk_committed *index = esk_commits_find(&group->window_indexes, topic, partition);
    if (index != nullptr) {
        stored.blocks = (const void *)index->metadata.data;
        stored.block_count = index->metadata.size / sizeof *stored.blocks;
    }
    return stored;
}

enum esk_err esk_queue_rows_index(const struct esk_consumer_group_state *group,
                                  const struct esk_buffer *rows, struct esk_buffer *indexes,
                                  struct esk_error *error) {
    const struct esk_committed *changes = (const void *)rows->data;
    struct esk_buffer index = {0};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < rows->size / sizeof *changes && err == ESK_OK; i++) {
        const struct esk_committed *row = &changes[i];
        const struct esk_queue_encoded old = esk_queue_rows_find(group, row->topic, row->partition);
        size_t decoded_count;
        index.size = 0;
        if (row->offset != ESK_NO_COMMIT) {
            err = esk_queue_index_build(&old, row->offset, row->metadata, &index, &decoded_count);
        }
        esk_buffer_u32(indexes, (uint32_t)index.size);
        esk_buffer_append(indexes, index.data, index.size);
    }
    esk_buffer_fini(&index);
    return err == ESK_OK ? ESK_OK : esk_fail(error, err, "a queue's window is malformed");
}

void esk_queue_rows_apply(struct esk_consumer_group_state *group, struct esk_buffer *rows,
                          const struct esk_buffer *indexes) {
    struct esk_committed *changes = (void *)rows->data;
    size_t count = rows->size / sizeof *changes;
    struct esk_committed *starts = esk_alloc(rows->size);
    for (size_t i = 0; i < count; i++) {
        starts[i] = changes[i];
        starts[i].metadata = esk_slice(nullptr, 0);
        starts[i].offset = esk_stored_schedules_move(&group->schedules, changes[i].topic,
                                                     changes[i].partition, changes[i].offset);
        changes[i].offset = changes[i].metadata.size > 0 ? changes[i].offset : ESK_NO_COMMIT;
    }
    esk_consumer_group_advance(group, starts, count);
    esk_commits_change(&group->windows, changes, count);
    struct esk_reader reader = esk_reader(esk_buffer_slice(indexes));
    for (size_t i = 0; i < count; i++) {
        changes[i].metadata = esk_read_bytes(&reader, esk_read_u32(&reader));
        changes[i].offset = changes[i].metadata.size > 0 ? changes[i].offset : ESK_NO_COMMIT;
    }
    esk_commits_change(&group->window_indexes, changes, count);
    free(starts);
}

void esk_queue_rows_forget(struct esk_commits *windows, const struct esk_committed *moved,
                           size_t count) {
    if (windows->count == 0) {
        return;
    }
    struct esk_committed *removals = esk_alloc(count * sizeof *removals);
    for (size_t i = 0; i < count; i++) {
        removals[i] = (struct esk_committed){
            .topic = moved[i].topic, .partition = moved[i].partition, .offset = ESK_NO_COMMIT};
    }
    esk_commits_change(windows, removals, count);
    free(removals);
}

static struct esk_block *payload_of(struct esk_offsets_change change) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    esk_offsets_encode(&payload, &change);
    return esk_block_copy(esk_buffer_slice(&payload));
}

struct esk_block *esk_queue_rows_payload(struct esk_slice group, struct esk_slice rows) {
    return payload_of((struct esk_offsets_change){.kind = ESK_OFFSETS_QUEUE_STORED,
                                                  .queue_stored = {group, rows, false}});
}

struct esk_block *esk_queue_created_payload(struct esk_slice group, struct esk_slice rows) {
    return payload_of((struct esk_offsets_change){.kind = ESK_OFFSETS_QUEUE_STORED,
                                                  .queue_stored = {group, rows, true}});
}

struct esk_block *esk_queue_state_payload(const struct esk_consumer_group_state *group,
                                          struct esk_slice rows) {
    const struct esk_slice name = esk_consumer_group_name(group);
    return group->has_safe_defaults ? esk_queue_created_payload(name, rows)
                                    : esk_queue_rows_payload(name, rows);
}

/* --- Patches to a share group's windows --- */

/* Returns a nonzero fingerprint of a window's row, by which a patch names the window that it
 * applies to. */
static uint64_t identify_window(const struct esk_committed *stored) {
    return UINT64_C(1) << 63 | stored->offset << 32 |
           esk_crc32c(0, stored->metadata.data, stored->metadata.size);
}

void esk_queue_patch_encode(const struct esk_consumer_group_state *group,
                            const struct esk_committed *row, struct esk_buffer *out) {
    const struct esk_committed *stored =
        esk_commits_find(&group->windows, row->topic, row->partition);
    struct esk_committed patched = *row;
    struct esk_buffer bytes = {0};
    if (stored != nullptr && row->metadata.size > 0) {
        esk_buffer_u64(&bytes, identify_window(stored));
        const struct esk_queue_encoded old = esk_queue_rows_find(group, row->topic, row->partition);
        esk_queue_patch_make(&old, row->offset, row->metadata, &bytes);
    }
    if (bytes.size == 0 || bytes.size >= sizeof(uint64_t) + row->metadata.size) {
        bytes.size = 0;
        esk_buffer_u64(&bytes, 0);
        esk_buffer_append(&bytes, row->metadata.data, row->metadata.size);
    }
    patched.metadata = esk_buffer_slice(&bytes);
    esk_queue_row_encode(&patched, out);
    esk_buffer_fini(&bytes);
}

enum esk_err esk_queue_patches_expand(const struct esk_commits *windows, struct esk_slice patches,
                                      struct esk_buffer *rows, struct esk_error *error) {
    struct esk_reader reader = esk_reader(patches);
    struct esk_buffer window = {0};
    struct esk_committed last = {0};
    bool is_valid = true;
    while (is_valid && esk_reader_left(&reader) > 0) {
        struct esk_committed row = read_row(&reader);
        struct esk_reader metadata = esk_reader(row.metadata);
        uint64_t base = esk_read_u64(&metadata);
        const struct esk_committed *stored = esk_commits_find(windows, row.topic, row.partition);
        row.metadata = esk_read_bytes(&metadata, esk_reader_left(&metadata));
        is_valid = !reader.failed && !metadata.failed && esk_committed_compare(&last, &row) < 0;
        last = row;
        if (is_valid && base == 0) {
            esk_queue_row_encode(&row, rows);
        } else if (is_valid && stored != nullptr && identify_window(stored) == base) {
            window.size = 0;
            is_valid = esk_queue_patch_apply(stored->metadata, row.metadata, &window);
            row.metadata = esk_buffer_slice(&window);
            esk_queue_row_encode(&row, rows);
        }
    }
    esk_buffer_fini(&window);
    return is_valid ? ESK_OK
                    : esk_fail(error, ESK_ERR_CORRUPT,
                               "the patch for a queue's window is malformed or out of order");
}

struct esk_block *esk_queue_patches_payload(struct esk_slice group, struct esk_slice patches) {
    return payload_of((struct esk_offsets_change){.kind = ESK_OFFSETS_QUEUE_PATCHED,
                                                  .queue_patched = {group, patches}});
}

struct esk_block *esk_queue_totals_payload(struct esk_slice group, struct esk_slice patches,
                                           struct esk_slice totals) {
    return payload_of((struct esk_offsets_change){.kind = ESK_OFFSETS_QUEUE_COUNTED,
                                                  .queue_counted = {group, patches, totals}});
}
