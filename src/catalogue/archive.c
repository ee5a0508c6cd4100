/* SPDX-License-Identifier: Apache-2.0 */
#include "catalogue/archive.h"

#include <stdlib.h>

void esk_archive_fini(struct esk_archive *archive) {
    esk_buffer_fini(&archive->clusters);
    esk_buffer_fini(&archive->claims);
    free(archive->topics);
    *archive = (struct esk_archive){0};
}

/* Of its row, or where that belongs. */
static size_t position_of(const struct esk_archive *archive, struct esk_uuid topic) {
    size_t low = 0;
    for (size_t high = archive->topic_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (memcmp(archive->topics[middle].uuid.bytes, topic.bytes, ESK_UUID_BYTES) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct esk_archived_topic *esk_archive_find(const struct esk_archive *archive,
                                                  struct esk_uuid topic) {
    size_t at = position_of(archive, topic);
    bool is_there = at < archive->topic_count &&
                    memcmp(archive->topics[at].uuid.bytes, topic.bytes, ESK_UUID_BYTES) == 0;
    return is_there ? &archive->topics[at] : NULL;
}

enum esk_err esk_archive_check_settled(const struct esk_archive *archive, struct esk_error *error) {
    return archive->phase != ESK_ARCHIVE_RESTORING
               ? ESK_OK
               : esk_fail(
                     error, ESK_ERR_UNAVAILABLE,
                     "a restore from cold storage has not ended; esk tier restore goes on with it");
}

struct esk_catalogue_change esk_archive_topic_change(const struct esk_archived_topic *row) {
    return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_TIER_TOPIC,
                                         .tier_topic = {esk_uuid_high(row->uuid),
                                                        esk_uuid_low(row->uuid),
                                                        (uint8_t)row->stage, row->since_ms}};
}

static void apply_topic(struct esk_archive *archive, const struct esk_catalogue_tier_topic *entry) {
    const struct esk_archived_topic row = {esk_uuid(entry->uuid_high, entry->uuid_low),
                                           entry->stage, entry->since_ms};
    size_t at = position_of(archive, row.uuid);
    size_t before = esk_archive_find(archive, row.uuid) != NULL;
    size_t after = row.stage != ESK_ARCHIVE_NOTHING;
    archive->topics = esk_realloc(archive->topics, (archive->topic_count + 1) * sizeof(row));
    memmove(archive->topics + at + after, archive->topics + at + before,
            (archive->topic_count - at - before) * sizeof(row));
    memcpy(archive->topics + at, &row, after * sizeof(row));
    archive->topic_count += after - before;
}

static void replace_bytes(struct esk_buffer *buffer, struct esk_slice bytes) {
    buffer->size = 0;
    esk_buffer_append(buffer, bytes.data, bytes.size);
}

enum esk_err esk_archive_apply(struct esk_archive *archive,
                               const struct esk_catalogue_change *change, struct esk_error *error) {
    const struct esk_catalogue_tier_state *state = &change->tier_state;
    if (change->kind == ESK_CATALOGUE_TIER_TOPIC && change->tier_topic.stage <= ESK_ARCHIVE_EMPTY) {
        apply_topic(archive, &change->tier_topic);
    } else if (change->kind == ESK_CATALOGUE_TIER_CLAIMS &&
               change->tier_claims.claims.size % sizeof(uint64_t) == 0) {
        replace_bytes(&archive->claims, change->tier_claims.claims);
    } else if (change->kind == ESK_CATALOGUE_TIER_STATE && state->phase <= ESK_ARCHIVE_BORROWED &&
               state->clusters.size > 0 && state->clusters.size % ESK_UUID_BYTES == 0) {
        archive->phase = state->phase;
        replace_bytes(&archive->clusters, state->clusters);
    } else {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "the catalogue's entry of cold storage is malformed");
    }
    return ESK_OK;
}

static void emit_change(struct esk_catalogue_change change,
                        void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_buffer payload = {0};
    esk_catalogue_encode(&payload, &change);
    emit(context, esk_buffer_slice(&payload));
    esk_buffer_fini(&payload);
}

void esk_archive_snapshot(const struct esk_archive *archive,
                          void (*emit)(void *context, struct esk_slice payload), void *context) {
    const struct esk_catalogue_change state = {
        .kind = ESK_CATALOGUE_TIER_STATE,
        .tier_state = {(uint8_t)archive->phase, esk_buffer_slice(&archive->clusters)}};
    const struct esk_catalogue_change claims = {
        .kind = ESK_CATALOGUE_TIER_CLAIMS, .tier_claims = {esk_buffer_slice(&archive->claims)}};
    if (archive->clusters.size > 0) {
        emit_change(state, emit, context);
    }
    if (archive->claims.size > 0) {
        emit_change(claims, emit, context);
    }
    for (size_t i = 0; i < archive->topic_count; i++) {
        emit_change(esk_archive_topic_change(&archive->topics[i]), emit, context);
    }
}
