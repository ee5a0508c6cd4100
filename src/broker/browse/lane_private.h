/* SPDX-License-Identifier: Apache-2.0 */
/* A lane is one partition's part in a browse: the offsets that are unread, and before them the
 * matches of its last read. Those are only a cache: forgetting them makes their offsets unread
 * again. So a position and a time are all that a cursor needs of a lane. */
#ifndef ESK_BROKER_BROWSE_LANE_PRIVATE_H
#define ESK_BROKER_BROWSE_LANE_PRIVATE_H

#include "base/list.h"
#include "broker/browse/browse.h"

#define ESKI_TIME_UNKNOWN INT64_MIN /* such a lane is read before anything is given */

struct eski_match {
    struct esk_link link;
    uint64_t offset;
    int64_t timestamp_ms;
    uint64_t record_bytes;
    size_t size;
    uint8_t rendered[];
};

struct eski_lane {
    uint32_t partition;
    bool is_backward;
    bool is_preferred;       /* the key's partition */
    uint64_t low, high;      /* unread: from low to before high */
    uint64_t span;           /* offsets that the next read covers; at least 1 */
    int64_t reached_ms;      /* the timestamp at the edge of what is unread */
    struct esk_link matches; /* by offset */
    uint32_t match_count;
    uint64_t match_bytes;
};

/* --- lane.c --- */

static inline uint64_t eski_lane_unread(const struct eski_lane *lane) {
    return lane->high - lane->low;
}
static inline uint64_t eski_lane_position(const struct eski_lane *lane) {
    return lane->is_backward ? lane->high : lane->low;
}
/* Passes over what lies before the position in the lane's direction; never goes back. */
void eski_lane_advance(struct eski_lane *lane, uint64_t position);

struct eski_match *eski_lane_first(const struct eski_lane *lane); /* NULL: none */
void eski_lane_drop(struct eski_lane *lane, struct eski_match *match);
void eski_lane_forget(struct eski_lane *lane);
/* Whether it is one's turn before the other's. */
bool eski_lane_precedes(const struct eski_lane *one, const struct eski_lane *other);

/* Says what to read next; the lane has unread offsets and no matches. */
void eski_lane_aim(const struct eski_lane *lane, struct esk_consume *consume);
/* Takes up to `wanted` matches from that read; adds the bytes that it looked at to *work_bytes.
 * Afterwards the lane has fewer unread offsets or a smaller span. On a helper. */
enum esk_err eski_lane_sift(struct eski_lane *lane, const struct esk_browse *browse,
                            const struct esk_consume *consume, uint32_t wanted,
                            uint64_t *work_bytes, struct esk_error *error);

/* --- cursor.c; `question` tells cursors of other topics, partitions and directions apart --- */

void eski_cursor_write(uint64_t question, const struct eski_lane *lanes, uint32_t count,
                       struct esk_buffer *text);
/* Advances the lanes; those of partitions that came since stay. false: it is no such cursor. */
bool eski_cursor_read(struct esk_slice text, uint64_t question, struct eski_lane *lanes,
                      uint32_t count);

#endif
