/* SPDX-License-Identifier: Apache-2.0 */
/* Implements timeline.h. Adding a batch usually only extends the last span. */
#include "model/timeline.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/serde.h"

#include <stdlib.h>
#include <string.h>

#define SPAN_MS 1000
#define SPANS_PER_AGE 16 /* A span of old records may at once cover this part of its age. */
/* An abort cannot drop records that share a span with others, so such merges are avoided. */
#define MIXING_PENALTY 16
#define VERSION 1
#define AT_VERSION 8
#define AT_CRC 12
#define AT_BODY 16
#define TIME_MAX_MS (INT64_C(1) << 60) /* Differences of such times cannot overflow. */

static const uint8_t magic[8] = {'E', 'S', 'K', 'T', 'I', 'M', 'E', 'S'};

void esk_timeline_fini(struct esk_timeline *timeline) {
    free(timeline->spans);
    *timeline = (struct esk_timeline){0};
}

/* --- Changing a timeline --- */

static void absorb(struct esk_timeline_span *span, const struct esk_timeline_span *next) {
    span->end_offset = next->end_offset;
    span->records += next->records;
    span->bytes += next->bytes;
    span->last_ms = next->last_ms;
    span->producer_id = span->producer_id == next->producer_id ? span->producer_id : -1;
}

static void remove_span(struct esk_timeline *timeline, uint32_t index) {
    timeline->count--;
    memmove(&timeline->spans[index], &timeline->spans[index + 1],
            (timeline->count - index) * sizeof(*timeline->spans));
}

static void make_room(struct esk_timeline *timeline, uint64_t start_offset, int64_t now_ms) {
    struct esk_timeline_span *spans = timeline->spans;
    if (spans[0].end_offset <= start_offset && now_ms - spans[0].last_ms > ESK_RATE_WINDOW_MS) {
        remove_span(timeline, 0);
        return;
    }
    uint32_t best = 0;
    double least = 0;
    for (uint32_t i = 0; i + 1 < timeline->count; i++) {
        double cost = (double)(spans[i + 1].last_ms - spans[i].first_ms + 1) /
                      (double)(ESK_MAX(now_ms - spans[i + 1].last_ms, (int64_t)0) + SPAN_MS);
        cost *= spans[i].producer_id == spans[i + 1].producer_id ? 1 : MIXING_PENALTY;
        if (i == 0 || cost < least) {
            best = i;
            least = cost;
        }
    }
    absorb(&spans[best], &spans[best + 1]);
    remove_span(timeline, best + 1);
}

void esk_timeline_add(struct esk_timeline *timeline, struct esk_timeline_span span,
                      uint64_t start_offset, int64_t now_ms) {
    struct esk_timeline_span *last =
        timeline->count > 0 ? &timeline->spans[timeline->count - 1] : nullptr;
    timeline->end_offset = span.end_offset;
    timeline->is_end_unsure &= span.producer_id >= 0;
    span.first_ms = ESK_MAX(span.first_ms, last != nullptr ? last->last_ms : 0);
    span.last_ms = ESK_MAX(span.last_ms, span.first_ms);
    int64_t length_max_ms = ESK_MAX((now_ms - span.last_ms) / SPANS_PER_AGE, (int64_t)SPAN_MS);
    if (last != nullptr && last->end_offset == span.first_offset &&
        last->producer_id == span.producer_id && span.last_ms - last->first_ms < length_max_ms) {
        absorb(last, &span);
        return;
    }
    if (timeline->count == ESK_TIMELINE_SPANS_MAX) {
        make_room(timeline, start_offset, now_ms);
    } else if (timeline->count == timeline->capacity) {
        timeline->capacity = ESK_MIN(2 * timeline->count + 1, (uint32_t)ESK_TIMELINE_SPANS_MAX);
        timeline->spans = esk_realloc(timeline->spans, timeline->capacity * sizeof(span));
    }
    timeline->spans[timeline->count++] = span;
}

void esk_timeline_end_transaction(struct esk_timeline *timeline, int64_t producer_id,
                                  bool commits) {
    /* Aborted records may remain in a span that they share with other records. */
    timeline->is_end_unsure |= !commits;
    for (uint32_t i = timeline->count; i-- > 0;) {
        if (timeline->spans[i].producer_id != producer_id) {
            continue;
        }
        if (commits) {
            timeline->spans[i].producer_id = -1;
            timeline->is_end_unsure &= i + 1 < timeline->count;
        } else {
            remove_span(timeline, i);
        }
    }
}

void esk_timeline_cut(struct esk_timeline *timeline, uint64_t offset) {
    while (timeline->count > 0 && timeline->spans[timeline->count - 1].first_offset >= offset) {
        timeline->count--;
    }
    struct esk_timeline_span *last =
        timeline->count > 0 ? &timeline->spans[timeline->count - 1] : nullptr;
    if (last != nullptr && last->end_offset > offset) {
        last->end_offset = offset;
        last->records = ESK_MIN(last->records, offset - last->first_offset);
    }
}

/* --- Reading a timeline --- */

uint64_t esk_timeline_records_end(const struct esk_timeline *timeline, uint64_t offset) {
    for (uint32_t i = timeline->count; i-- > 0;) {
        if (timeline->spans[i].first_offset < offset) {
            return ESK_MIN(timeline->spans[i].end_offset, offset);
        }
    }
    return 0;
}

double esk_timeline_rate(const struct esk_timeline *timeline, int64_t now_ms) {
    int64_t since_ms = now_ms - ESK_RATE_WINDOW_MS;
    double records = 0;
    for (uint32_t i = timeline->count; i-- > 0 && timeline->spans[i].last_ms > since_ms;) {
        const struct esk_timeline_span *span = &timeline->spans[i];
        records += span->first_ms >= since_ms
                       ? (double)span->records
                       : (double)span->records * (double)(span->last_ms - since_ms) /
                             (double)(span->last_ms - span->first_ms);
    }
    if (timeline->count > 0) { /* A new partition has a shorter history. */
        since_ms = ESK_MAX(since_ms, timeline->spans[0].first_ms);
    }
    return records * 1000 / (double)ESK_MAX(now_ms - since_ms, (int64_t)SPAN_MS);
}

struct esk_backlog *esk_backlog_create(const struct esk_timeline *timeline, uint64_t offset,
                                       int64_t now_ms) {
    uint32_t first = timeline->count;
    while (first > 0 && timeline->spans[first - 1].end_offset > offset) {
        first--;
    }
    uint32_t count = timeline->count - first;
    struct esk_backlog *backlog = esk_alloc(sizeof(*backlog) + count * sizeof(*backlog->spans));
    *backlog = (struct esk_backlog){.now_ms = now_ms,
                                    .retention_ms = -1,
                                    .retention_bytes = -1,
                                    .produced_per_s = esk_timeline_rate(timeline, now_ms),
                                    .count = count};
    for (uint32_t i = 0; i < count; i++) {
        backlog->spans[i] = timeline->spans[first + i];
    }
    return backlog;
}

static uint32_t percent_of(double used, int64_t limit) {
    return limit < 0 ? 0 : used >= (double)limit ? 100 : (uint32_t)(100 * used / (double)limit);
}

struct esk_unread esk_backlog_unread(const struct esk_backlog *backlog,
                                     const struct esk_offset_gaps *gaps, uint64_t offset) {
    struct esk_unread unread = {0};
    double bytes = 0;
    for (uint32_t i = backlog->count; i-- > 0 && backlog->spans[i].end_offset > offset;) {
        const struct esk_timeline_span *span = &backlog->spans[i];
        uint64_t width = esk_offset_distance(gaps, span->first_offset, span->end_offset);
        uint64_t read = ESK_MIN(esk_offset_distance(gaps, span->first_offset, offset), width);
        if (read == width) {
            continue;
        }
        double share = (double)read / (double)width;
        uint64_t records = ESK_MIN(span->records, width);
        unread.records += ESK_MAX(ESK_MIN(records, width - read), (uint64_t)1);
        unread.likely_records += (1 - share) * (double)records;
        bytes += (1 - share) * (double)span->bytes;
        double passed = read == 0 ? 0 : (double)read / (double)(width - 1);
        unread.age_ms = backlog->now_ms - span->first_ms -
                        (int64_t)(passed * (double)(span->last_ms - span->first_ms));
    }
    unread.age_ms = ESK_MAX(unread.age_ms, (int64_t)0);
    if (unread.records > 0) {
        unread.size_percent = percent_of(bytes, backlog->retention_bytes);
        unread.retention_percent =
            ESK_MAX(percent_of((double)unread.age_ms, backlog->retention_ms), unread.size_percent);
    }
    return unread;
}

/* --- Encoding and decoding --- */

static void serde_spans(struct esk_serde *serde, struct esk_timeline_span *spans, uint32_t count) {
    struct esk_timeline_span previous = {0};
    for (struct esk_timeline_span *span = spans; span < spans + count; previous = *span++) {
        ESK_SERDE(serde, span->first_offset);
        ESK_SERDE(serde, span->end_offset);
        ESK_SERDE(serde, span->records);
        ESK_SERDE(serde, span->bytes);
        ESK_SERDE(serde, span->first_ms);
        ESK_SERDE(serde, span->last_ms);
        ESK_SERDE(serde, span->producer_id);
        if (esk_serde_is_decoding(serde)) {
            esk_serde_require(serde, previous.end_offset <= span->first_offset &&
                                         span->first_offset < span->end_offset &&
                                         previous.last_ms <= span->first_ms &&
                                         span->first_ms <= span->last_ms &&
                                         span->last_ms < TIME_MAX_MS);
        }
    }
}

static uint32_t serde_span_count(struct esk_serde *serde, uint32_t count) {
    size_t found = esk_serde_count(serde, count);
    return esk_serde_require(serde, found <= ESK_TIMELINE_SPANS_MAX) ? (uint32_t)found : 0;
}

void esk_rate_serde(struct esk_serde *serde, double *per_s) {
    bool is_decoding = esk_serde_is_decoding(serde);
    uint64_t thousandths = esk_serde_number(serde, is_decoding ? 0 : (uint64_t)(*per_s * 1000));
    if (is_decoding) {
        *per_s = (double)thousandths / 1000;
    }
}

void esk_backlog_serde(struct esk_serde *serde, struct esk_backlog **backlog) {
    bool is_present = esk_serde_number(serde, *backlog != nullptr) != 0;
    uint32_t count = is_present ? serde_span_count(serde, *backlog ? (*backlog)->count : 0) : 0;
    if (esk_serde_is_decoding(serde)) {
        size_t size = sizeof(**backlog) + count * sizeof(struct esk_timeline_span);
        free(*backlog);
        *backlog = is_present ? esk_alloc_zeroed(1, size) : nullptr;
    }
    if (*backlog != nullptr) {
        (*backlog)->count = count;
        ESK_SERDE(serde, (*backlog)->now_ms);
        ESK_SERDE(serde, (*backlog)->retention_ms);
        ESK_SERDE(serde, (*backlog)->retention_bytes);
        esk_rate_serde(serde, &(*backlog)->produced_per_s);
        serde_spans(serde, (*backlog)->spans, count);
        esk_serde_require(serde, (*backlog)->now_ms >= 0);
    }
}

static uint32_t checksum_of(const uint8_t *bytes, size_t size) {
    return esk_crc32c(esk_crc32c(0, bytes + AT_VERSION, sizeof(uint32_t)), bytes + AT_BODY,
                      size - AT_BODY);
}

void esk_timeline_encode(const struct esk_timeline *timeline, uint64_t group_id,
                         struct esk_buffer *out) {
    struct esk_serde serde = {.out = out};
    size_t start = out->size;
    esk_buffer_append(out, magic, sizeof(magic));
    esk_buffer_u32(out, VERSION);
    esk_buffer_u32(out, 0);
    esk_serde_number(&serde, group_id);
    esk_serde_number(&serde, timeline->end_offset);
    esk_serde_number(&serde, timeline->is_end_unsure);
    if (serde_span_count(&serde, timeline->count) > 0) {
        serde_spans(&serde, timeline->spans, timeline->count);
    }
    esk_store_u32(out->data + start + AT_CRC, checksum_of(out->data + start, out->size - start));
}

struct esk_timeline esk_timeline_decode(struct esk_slice bytes, uint64_t group_id) {
    struct esk_timeline timeline = {0};
    if (bytes.size < AT_BODY || memcmp(bytes.data, magic, sizeof(magic)) != 0 ||
        esk_load_u32(bytes.data + AT_VERSION) != VERSION ||
        esk_load_u32(bytes.data + AT_CRC) != checksum_of(bytes.data, bytes.size)) {
        return timeline;
    }
    struct esk_serde serde = {
        .in = esk_reader(esk_slice(bytes.data + AT_BODY, bytes.size - AT_BODY))};
    esk_serde_require(&serde, esk_serde_number(&serde, 0) == group_id);
    ESK_SERDE(&serde, timeline.end_offset);
    ESK_SERDE(&serde, timeline.is_end_unsure);
    timeline.count = timeline.capacity = serde_span_count(&serde, 0);
    if (timeline.count > 0) {
        timeline.spans = esk_alloc_zeroed(timeline.count, sizeof(*timeline.spans));
        serde_spans(&serde, timeline.spans, timeline.count);
    }
    if (!esk_serde_require(&serde, esk_timeline_records_end(&timeline, UINT64_MAX) <=
                                       timeline.end_offset)) {
        esk_timeline_fini(&timeline);
    }
    return timeline;
}
