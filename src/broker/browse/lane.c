/* SPDX-License-Identifier: Apache-2.0 */
/* A log is read forwards only. So a lane that goes backwards reads the span of offsets before its
 * position, and that counts only if the read got as far as the position. The span halves when it
 * did not, and doubles while reads bring little: a gap of a million offsets takes twenty reads. */
#include "broker/browse/lane_private.h"

#include "base/assert.h"

#include <stdlib.h>

#define RECORD_WORK_BYTES 16 /* what looking at a record costs beyond its size */

static uint64_t least(uint64_t one, uint64_t other) {
    return one < other ? one : other;
}

void eski_lane_advance(struct eski_lane *lane, uint64_t position) {
    position = position < lane->low ? lane->low : least(position, lane->high);
    *(lane->is_backward ? &lane->high : &lane->low) = position;
}

/* --- matches --- */

static struct eski_match *match_of(struct esk_link *link) {
    return ESK_CONTAINER(link, struct eski_match, link);
}

struct eski_match *eski_lane_first(const struct eski_lane *lane) {
    if (lane->match_count == 0) {
        return NULL;
    }
    return match_of(lane->is_backward ? lane->matches.previous : lane->matches.next);
}

void eski_lane_drop(struct eski_lane *lane, struct eski_match *match) {
    lane->match_count--;
    lane->match_bytes -= match->size;
    esk_list_remove(&match->link);
    free(match);
}

static void drop_all(struct eski_lane *lane) {
    struct esk_link *link = lane->matches.next;
    while (link != &lane->matches) {
        struct eski_match *match = match_of(link);
        link = link->next;
        eski_lane_drop(lane, match);
    }
}

void eski_lane_forget(struct eski_lane *lane) {
    const struct eski_match *first = eski_lane_first(lane);
    if (first == NULL) {
        return;
    }
    if (lane->is_backward) {
        lane->high = first->offset + 1;
    } else {
        lane->low = first->offset;
    }
    lane->reached_ms = first->timestamp_ms;
    drop_all(lane);
}

static int64_t time_of(const struct eski_lane *lane) {
    const struct eski_match *first = eski_lane_first(lane);
    return first ? first->timestamp_ms : lane->reached_ms;
}

bool eski_lane_precedes(const struct eski_lane *one, const struct eski_lane *other) {
    int64_t one_ms = time_of(one);
    int64_t other_ms = time_of(other);
    if (one->is_preferred != other->is_preferred) {
        return one->is_preferred;
    }
    if (one_ms == other_ms) {
        return (one->partition > other->partition) == one->is_backward;
    }
    if (one_ms == ESKI_TIME_UNKNOWN || other_ms == ESKI_TIME_UNKNOWN) {
        return one_ms == ESKI_TIME_UNKNOWN;
    }
    return (one_ms > other_ms) == one->is_backward;
}

/* --- the filter --- */

static bool holds(struct esk_slice bytes, struct esk_slice part) {
    return bytes.size >= part.size && memmem(bytes.data, bytes.size, part.data, part.size) != NULL;
}

static bool record_holds(struct esk_record record, struct esk_slice part) {
    bool is_found = holds(record.key, part) || holds(record.value, part);
    for (struct esk_record_header header; !is_found && esk_record_header_next(&record, &header);) {
        is_found = holds(header.name, part) || holds(header.value, part);
    }
    return is_found;
}

static bool is_wanted(const struct esk_browse *browse, const struct esk_record *record,
                      int64_t time_ms) {
    if (browse->timestamp_ms >= 0 &&
        (browse->newest_first ? time_ms > browse->timestamp_ms : time_ms < browse->timestamp_ms)) {
        return false;
    }
    if (browse->key.data && !(record->key.data && esk_slice_equal(record->key, browse->key))) {
        return false;
    }
    return browse->contains.size == 0 || record_holds(*record, browse->contains);
}

/* --- a read --- */

void eski_lane_aim(const struct eski_lane *lane, struct esk_consume *consume) {
    uint64_t span = least(lane->span, eski_lane_unread(lane));
    ESK_ASSERT(span > 0);
    ESK_ASSERT(lane->match_count == 0);
    consume->partition = lane->partition;
    consume->offset = lane->is_backward ? lane->high - span : lane->low;
    consume->records_max = (uint32_t)least(span, ESK_BROWSE_PART_BYTES / RECORD_WORK_BYTES);
    consume->bytes_max = ESK_BROWSE_PART_BYTES;
}

/* What a read has covered. */
struct sieve {
    const struct esk_browse *browse;
    uint32_t wanted;
    struct esk_consume_walk walk;
    struct esk_buffer scratch;
    uint64_t from, to;      /* all matches between them are in the lane */
    int64_t from_ms, to_ms; /* the timestamps there, if there was a record */
    uint64_t work_bytes;    /* 0: there was none */
};

static bool is_full(const struct eski_lane *lane, const struct sieve *sieve) {
    return lane->match_count >= sieve->wanted || lane->match_bytes >= ESK_BROWSE_PART_BYTES;
}

static void keep_record(struct eski_lane *lane, struct sieve *sieve, int64_t time_ms) {
    struct esk_link *link = lane->matches.next;
    while (is_full(lane, sieve)) { /* backwards, the later ones are needed first */
        struct eski_match *oldest = match_of(link);
        link = link->next;
        sieve->from = oldest->offset + 1;
        sieve->from_ms = oldest->timestamp_ms;
        eski_lane_drop(lane, oldest);
    }
    sieve->scratch.size = 0;
    sieve->browse->render(sieve->browse, &sieve->walk, &sieve->scratch);
    struct eski_match *match = esk_alloc(sizeof *match + sieve->scratch.size);
    *match = (struct eski_match){.offset = sieve->walk.record_offset,
                                 .timestamp_ms = time_ms,
                                 .record_bytes = esk_record_size(&sieve->walk.record),
                                 .size = sieve->scratch.size};
    if (match->size > 0) {
        memcpy(match->rendered, sieve->scratch.data, match->size);
    }
    esk_list_append(&lane->matches, &match->link);
    lane->match_count++;
    lane->match_bytes += match->size;
}

static enum esk_err walk_through(struct eski_lane *lane, struct sieve *sieve,
                                 struct esk_error *error) {
    struct esk_consume_walk *walk = &sieve->walk;
    for (;;) {
        bool found;
        enum esk_err err = esk_consume_walk_next(walk, &found, error);
        if (err || !found) {
            sieve->to = walk->consume->part_count > 0 ? walk->next_offset : lane->high;
            return err;
        }
        if (walk->record_offset >= lane->high || (!lane->is_backward && is_full(lane, sieve))) {
            sieve->to = walk->record_offset;
            return ESK_OK;
        }
        sieve->to_ms = esk_record_timestamp_ms(&walk->batch, &walk->record);
        if (sieve->work_bytes == 0) {
            sieve->from_ms = sieve->to_ms;
        }
        sieve->work_bytes += esk_record_size(&walk->record) + RECORD_WORK_BYTES;
        if (is_wanted(sieve->browse, &walk->record, sieve->to_ms)) {
            keep_record(lane, sieve, sieve->to_ms);
        }
    }
}

enum esk_err eski_lane_sift(struct eski_lane *lane, const struct esk_browse *browse,
                            const struct esk_consume *consume, uint32_t wanted,
                            uint64_t *work_bytes, struct esk_error *error) {
    ESK_ASSERT(wanted > 0);
    uint64_t span = least(lane->span, eski_lane_unread(lane));
    /* Not the consume's offset: where it found nothing, that has moved on. */
    struct sieve sieve = {.browse = browse,
                          .wanted = wanted,
                          .from = lane->is_backward ? lane->high - span : lane->low};
    esk_consume_walk_begin(&sieve.walk, consume);
    enum esk_err err = walk_through(lane, &sieve, error);
    *work_bytes += sieve.work_bytes + sieve.walk.inflated.size;
    esk_consume_walk_end(&sieve.walk);
    esk_buffer_fini(&sieve.scratch);
    if (err) {
        return err;
    }
    if (lane->is_backward && sieve.to < lane->high && span > 1) {
        drop_all(lane);
        lane->span = least(span / 2, lane->high - sieve.to);
        return ESK_OK;
    }
    eski_lane_advance(lane, lane->is_backward ? sieve.from : sieve.to);
    if (sieve.work_bytes > 0) {
        lane->reached_ms = lane->is_backward ? sieve.from_ms : sieve.to_ms;
    }
    if (sieve.work_bytes < ESK_BROWSE_PART_BYTES / 2 && !is_full(lane, &sieve)) {
        lane->span = 2 * span;
    }
    return ESK_OK;
}
