/* SPDX-License-Identifier: Apache-2.0 */
/* An upload reads its segments twice. The first pass validates every batch and computes the index,
 * and the size and checksum that the request headers need. The second pass streams the bytes to the
 * object store. Memory use is therefore small for any object size.
 *
 * Segments without readers were written around the page cache. They are evicted again after the
 * upload, so that the next upload reuses their pages instead of taking fresh pages or those of
 * consumers. */
#include "tier/transfer.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "model/batch_cursor.h"
#include "storage/header_check.h"
#include "tier/object.h"

#include <inttypes.h>

/* The bytes of a segment read at once; small enough for the CPU cache. */
#define SCAN_BYTES (256u << 10)

struct sending {
    struct esk_store_call call;
    const struct esk_remote_location *location;
    struct esk_remote_upload *upload;
    struct esk_object_builder builder;
    bool has_gaps;
    bool is_all_sent;
    uint64_t next_offset;
    struct esk_header_check headers;
    const struct esk_upload_source *open; /* The one source whose file is open. */
    struct esk_segment *file;
    struct esk_error error; /* An error from the local files; code 0 if none. */
};

static enum esk_err report_segment(struct sending *sending, const char *what) {
    return esk_fail(&sending->error, ESK_ERR_CORRUPT,
                    "segment %" PRIu64 " of group %016" PRIx64 " cannot be uploaded: %s",
                    sending->open->base_offset, sending->location->group_id, what);
}

static enum esk_err open_source(struct sending *sending, const struct esk_upload_source *source) {
    const struct esk_remote_location *location = sending->location;
    enum esk_err err = ESK_OK;
    if (esk_tier_is_closing(location->tier)) {
        return esk_fail(&sending->error, ESK_ERR_UNAVAILABLE, "the broker is stopping");
    }
    if (sending->open != source || sending->file == nullptr) {
        esk_segment_release(sending->file);
        sending->file = nullptr;
        sending->open = source;
        err = esk_segment_open_revision(location->storage, location->group_id, source->base_offset,
                                        source->revision, &sending->file, &sending->error);
    }
    return err;
}

static enum esk_err read_source(struct sending *sending, const struct esk_upload_source *source,
                                uint64_t position, uint8_t *bytes, size_t size) {
    size_t got = 0;
    enum esk_err err = open_source(sending, source);
    if (err == ESK_OK) {
        err = esk_segment_read(sending->file, bytes, size, position, source->bytes, 0, &got,
                               &sending->error);
    }
    return err == ESK_OK && got < size ? report_segment(sending, "the file is too short") : err;
}

/* Sets was_uncached by testing whether the byte in the middle of the segment is in the page
 * cache. */
static void record_caching(struct sending *sending, struct esk_upload_source *source) {
    uint8_t byte;
    size_t got;
    source->was_uncached =
        open_source(sending, source) == ESK_OK &&
        esk_segment_read(sending->file, &byte, 1, source->bytes / 2, source->bytes, ESK_READ_NOWAIT,
                         &got, nullptr) == ESK_ERR_AGAIN;
}

static void leave_cache(struct sending *sending) {
    for (size_t i = 0; i < sending->upload->source_count; i++) {
        const struct esk_upload_source *source = &sending->upload->sources[i];
        if (source->was_uncached && open_source(sending, source) == ESK_OK) {
            esk_segment_drop_cache(sending->file);
        }
    }
}

/* --- First pass: validate the batches, and compute the index and the checksum --- */

/* Adds a batch, whose header the cursor has accepted, to the object. Returns nullptr, or a
 * description of the fault. */
static const char *index_batch(struct sending *sending, struct esk_upload_source *source,
                               struct esk_batch_cursor *cursor, const uint8_t *batch) {
    uint64_t base = (uint64_t)cursor->header.base_offset;
    const struct esk_manifest_item *item = &sending->upload->item;
    if (esk_batch_end_offset(&cursor->header) <= item->name.base_offset && item->batch_bytes == 0) {
        /* Compaction gave this replica other segment boundaries. */
        esk_batch_cursor_skip(cursor);
        source->skipped_bytes = cursor->position;
        return nullptr;
    }
    if (base < sending->next_offset || (base > sending->next_offset && !sending->has_gaps)) {
        return "a batch with an unexpected offset"; /* The segment does not continue the object. */
    }
    const char *fault = esk_batch_cursor_take(cursor, batch);
    if (fault == nullptr) {
        sending->next_offset = cursor->next_offset;
        esk_object_add(&sending->builder, batch, &cursor->header);
    }
    return fault;
}

static enum esk_err read_checked(struct sending *sending, const struct esk_upload_source *source,
                                 uint64_t position, uint8_t *bytes, size_t size) {
    bool is_damaged = false;
    enum esk_err err = read_source(sending, source, position, bytes, size);
    if (err == ESK_OK) {
        err = esk_header_check_run(&sending->headers, sending->file, position, bytes, size,
                                   &is_damaged, &sending->error);
    }
    return is_damaged ? report_segment(sending, "batch headers whose checksum is wrong") : err;
}

static enum esk_err scan_source(struct sending *sending, struct esk_upload_source *source,
                                struct esk_buffer *held) {
    struct esk_batch_cursor cursor = {.end_position = source->bytes,
                                      .next_offset = source->base_offset,
                                      .end_offset = sending->upload->item.end_offset,
                                      .allows_gaps = source->revision > 0};
    source->skipped_bytes = 0;
    record_caching(sending, source);
    for (uint64_t position = 0; position < source->bytes;) {
        size_t size = ESK_MIN(source->bytes - position, SCAN_BYTES);
        enum esk_err err =
            read_checked(sending, source, position, esk_buffer_grow(held, size), size);
        if (err != ESK_OK) {
            return err;
        }
        position += size;
        held->size += size;
        const uint8_t *at = held->data;
        for (; held->size >= ESK_BATCH_HEADER_BYTES; at += cursor.header.size_bytes) {
            const char *fault = esk_batch_cursor_peek(&cursor, at);
            if (fault == nullptr && cursor.header.size_bytes > held->size) {
                break;
            }
            if (fault != nullptr ||
                (fault = index_batch(sending, source, &cursor, at)) != nullptr) {
                return report_segment(sending, fault);
            }
            held->size -= cursor.header.size_bytes;
        }
        if (at != held->data) { /* Otherwise a large batch would be moved after every read. */
            memmove(held->data, at, held->size);
        }
    }
    return held->size > 0 ? report_segment(sending, "the file ends within a batch") : ESK_OK;
}

static enum esk_err build_object(struct sending *sending) {
    struct esk_remote_upload *upload = sending->upload;
    struct esk_buffer held = {0};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < upload->source_count; i++) {
        sending->has_gaps |= upload->sources[i].revision > 0;
    }
    sending->next_offset = upload->item.name.base_offset;
    esk_object_begin(&sending->builder, &upload->item, &sending->location->owner,
                     upload->topic_name, sending->has_gaps);
    for (size_t i = 0; i < upload->source_count && err == ESK_OK; i++) {
        err = scan_source(sending, &upload->sources[i], &held);
    }
    esk_object_end(&sending->builder, esk_buffer_slice(&upload->aborted));
    if (err == ESK_OK) {
        esk_buffer_append(&upload->frame, sending->builder.head, ESK_OBJECT_HEAD_BYTES);
        esk_buffer_append(&upload->frame, sending->builder.tail.data, sending->builder.tail.size);
    }
    esk_object_builder_fini(&sending->builder);
    esk_header_check_fini(&sending->headers);
    esk_buffer_fini(&held);
    return err;
}

/* --- Second pass: stream the object's bytes to the object store --- */

/* Supplies bytes of the object, which consists of the header, each source segment and the trailing
 * sections. */
static bool supply_object(struct esk_store_call *call, uint64_t position, uint8_t *bytes,
                          size_t size) {
    struct sending *sending = (struct sending *)call;
    const struct esk_remote_upload *upload = sending->upload;
    const struct esk_slice head = {upload->frame.data, ESK_OBJECT_HEAD_BYTES};
    const struct esk_slice tail = {head.data + head.size, upload->frame.size - head.size};
    sending->is_all_sent |= position + size == call->object_bytes;
    for (size_t i = 0; size > 0; i++) {
        const struct esk_upload_source *source =
            i > 0 && i <= upload->source_count ? &upload->sources[i - 1] : nullptr;
        struct esk_slice made = i == 0 ? head : tail;
        uint64_t length = source != nullptr ? source->bytes - source->skipped_bytes : made.size;
        if (position >= length) {
            position -= length;
            continue;
        }
        size_t part = ESK_MIN(length - position, size);
        if (source == nullptr) {
            memcpy(bytes, made.data + position, part);
        } else if (read_source(sending, source, source->skipped_bytes + position, bytes, part)) {
            return false;
        }
        bytes += part;
        size -= part;
        position = 0;
    }
    return true;
}

enum esk_err esk_remote_upload(const struct esk_remote_location *location,
                               struct esk_remote_upload *upload, struct esk_error *error) {
    const struct esk_remote_path path = esk_remote_path(&location->owner, &upload->item.name);
    struct sending sending = {.location = location, .upload = upload};
    enum esk_err err = upload->frame.size > 0 ? ESK_OK : build_object(&sending);
    if (err == ESK_OK) {
        sending.error.code = ESK_OK;
        sending.call = (struct esk_store_call){.method = ESK_STORE_PUT,
                                               .name = path.text,
                                               .object_bytes = upload->item.size,
                                               .checksum = upload->item.checksum,
                                               .supply = supply_object,
                                               .is_cancelled = location->is_removed};
        err = esk_tier_call(location->tier, &sending.call, error);
    }
    if (err != ESK_OK && sending.error.code != ESK_OK) {
        *error = sending.error;
    }
    leave_cache(&sending);
    esk_segment_release(sending.file);
    /* Keep the object's header and trailing sections (`frame`) if the store was unreachable, to
     * avoid a second scan. If the store got all bytes and rejected them, they may be wrong, so scan
     * again. */
    if (sending.is_all_sent) {
        esk_buffer_fini(&upload->frame);
    }
    if (err == ESK_OK && !ESK_MUTATED(TIER_NOT_READ_BACK)) {
        err = esk_remote_verify(location, &upload->item, !sending.call.is_checked, error);
    }
    upload->item.uploaded_ms = esk_wall_ms(location->tier->platform);
    return err;
}
