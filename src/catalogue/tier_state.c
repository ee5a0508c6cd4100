/* SPDX-License-Identifier: Apache-2.0 */
/* Applies and snapshots the catalogue's state of tiered storage; see tier_state.h. */
#include "catalogue/tier_state.h"

#include <stdlib.h>

void esk_tier_state_fini(struct esk_tier_state *tier_state) {
    esk_buffer_fini(&tier_state->clusters);
    esk_buffer_fini(&tier_state->claims);
    free(tier_state->topics);
    *tier_state = (struct esk_tier_state){0};
}

/* Returns the position of the topic's row, or the position at which to insert it. */
static size_t position_of(const struct esk_tier_state *tier_state, struct esk_uuid topic) {
    size_t low = 0;
    for (size_t high = tier_state->topic_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (memcmp(tier_state->topics[middle].uuid.bytes, topic.bytes, ESK_UUID_BYTES) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

const struct esk_tier_topic *esk_tier_state_find(const struct esk_tier_state *tier_state,
                                                 struct esk_uuid topic) {
    size_t at = position_of(tier_state, topic);
    bool is_there = at < tier_state->topic_count &&
                    memcmp(tier_state->topics[at].uuid.bytes, topic.bytes, ESK_UUID_BYTES) == 0;
    return is_there ? &tier_state->topics[at] : nullptr;
}

struct esk_catalogue_change esk_tiered_topic_change(const struct esk_tier_topic *row) {
    return (struct esk_catalogue_change){.kind = ESK_CATALOGUE_TIER_TOPIC,
                                         .tier_topic = {esk_uuid_high(row->uuid),
                                                        esk_uuid_low(row->uuid),
                                                        (uint8_t)row->stage, row->since_ms}};
}

static void apply_topic(struct esk_tier_state *tier_state,
                        const struct esk_catalogue_tier_topic *entry) {
    const struct esk_tier_topic row = {esk_uuid(entry->uuid_high, entry->uuid_low), entry->stage,
                                       entry->since_ms};
    size_t at = position_of(tier_state, row.uuid);
    size_t before = esk_tier_state_find(tier_state, row.uuid) != nullptr;
    size_t after = row.stage != ESK_TIERED_TOPIC_NONE;
    tier_state->topics =
        esk_realloc(tier_state->topics, (tier_state->topic_count + 1) * sizeof(row));
    memmove(tier_state->topics + at + after, tier_state->topics + at + before,
            (tier_state->topic_count - at - before) * sizeof(row));
    memcpy(tier_state->topics + at, &row, after * sizeof(row));
    tier_state->topic_count += after - before;
}

static void replace_bytes(struct esk_buffer *buffer, struct esk_slice bytes) {
    buffer->size = 0;
    esk_buffer_append(buffer, bytes.data, bytes.size);
}

enum esk_err esk_tier_state_apply(struct esk_tier_state *tier_state,
                                  const struct esk_catalogue_change *change,
                                  struct esk_error *error) {
    const struct esk_catalogue_tier_state *state = &change->tier_state;
    if (change->kind == ESK_CATALOGUE_TIER_TOPIC &&
        change->tier_topic.stage <= ESK_TIERED_TOPIC_EMPTY) {
        apply_topic(tier_state, &change->tier_topic);
    } else if (change->kind == ESK_CATALOGUE_TIER_CLAIMS &&
               change->tier_claims.claims.size % sizeof(uint64_t) == 0) {
        replace_bytes(&tier_state->claims, change->tier_claims.claims);
    } else if (change->kind == ESK_CATALOGUE_TIER_STATE &&
               state->phase <= ESK_TIER_STATE_BORROWED && state->clusters.size > 0 &&
               state->clusters.size % ESK_UUID_BYTES == 0) {
        tier_state->phase = state->phase;
        replace_bytes(&tier_state->clusters, state->clusters);
    } else {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "the catalogue's tiered storage entry is malformed");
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

void esk_tier_state_snapshot(const struct esk_tier_state *tier_state,
                             void (*emit)(void *context, struct esk_slice payload), void *context) {
    const struct esk_catalogue_change state = {
        .kind = ESK_CATALOGUE_TIER_STATE,
        .tier_state = {(uint8_t)tier_state->phase, esk_buffer_slice(&tier_state->clusters)}};
    const struct esk_catalogue_change claims = {
        .kind = ESK_CATALOGUE_TIER_CLAIMS, .tier_claims = {esk_buffer_slice(&tier_state->claims)}};
    if (tier_state->clusters.size > 0) {
        emit_change(state, emit, context);
    }
    if (tier_state->claims.size > 0) {
        emit_change(claims, emit, context);
    }
    for (size_t i = 0; i < tier_state->topic_count; i++) {
        emit_change(esk_tiered_topic_change(&tier_state->topics[i]), emit, context);
    }
}
