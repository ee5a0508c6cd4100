/* SPDX-License-Identifier: Apache-2.0 */
/* See catch_up_window.h. */
#include "partition/log/raft/catch_up_window.h"

#include "base/min_max.h"
#include "base/time_units.h"

#define FIRST_CHUNKS 2
/* A request may wait in queues for half of base_ns, or for this long if that is more. */
#define PACED_QUEUE_NS (2 * ESK_NS_PER_MS)
/* The same without pacing. Longer queues catch up no faster, and delay the nodes' other messages.
 */
#define UNPACED_QUEUE_NS (200 * ESK_NS_PER_MS)
#define PAUSE_NS_MAX (200 * ESK_NS_PER_MS)
#define VALID_NS (10000 * ESK_NS_PER_MS)
/* A delay that remains at the smallest window is not the catch-up's doing. Each round then adds
 * this fraction of it to base_ns, so that clients or a changed route cannot starve the catch-up. */
#define DRIFT_SHARE 8

void eski_catch_up_window_join(struct eski_catch_up_window *window, uint64_t now_ns) {
    if (window->users == 0 && (window->chunks == 0 || now_ns > window->round_begun_ns + VALID_NS)) {
        *window = (struct eski_catch_up_window){
            .chunks = FIRST_CHUNKS, .base_ns = UINT64_MAX, .round_begun_ns = now_ns};
    }
    window->users++;
}

static uint64_t end_round(struct eski_catch_up_window *window, bool is_paced) {
    uint64_t queue_ns = window->round_fastest_ns - window->base_ns;
    uint64_t least_ns = is_paced ? PACED_QUEUE_NS : UNPACED_QUEUE_NS;
    uint64_t target_ns = ESK_MAX(window->base_ns / 2, least_ns);
    if (queue_ns <= target_ns / 2) {
        uint32_t chunks = window->chunks + 1 + (queue_ns <= target_ns / 8 ? window->chunks / 3 : 0);
        window->chunks = ESK_MIN(chunks, ESKI_WINDOW_CHUNKS_MAX);
    } else if (queue_ns > target_ns && window->chunks > 1) {
        uint64_t chunks = window->chunks * (window->base_ns + target_ns) / window->round_fastest_ns;
        window->chunks = chunks > window->chunks / 2 ? (uint32_t)chunks : window->chunks / 2;
    } else if (window->chunks == 1) {
        window->base_ns += queue_ns / DRIFT_SHARE;
        return !is_paced || queue_ns <= target_ns ? 0 : ESK_MIN(queue_ns, PAUSE_NS_MAX);
    }
    return 0;
}

uint64_t eski_catch_up_window_record(struct eski_catch_up_window *window, uint64_t requested_ns,
                                     uint64_t now_ns, bool is_paced) {
    uint64_t taken_ns = now_ns - requested_ns;
    window->base_ns = ESK_MIN(taken_ns, window->base_ns);
    if (requested_ns <= window->round_begun_ns) {
        return 0; /* The request met the queues of the previous size. */
    }
    if (window->round_requests++ == 0 || taken_ns < window->round_fastest_ns) {
        window->round_fastest_ns = taken_ns;
    }
    if (window->round_requests < window->chunks) {
        return 0;
    }
    window->round_requests = 0;
    window->round_begun_ns = now_ns;
    return end_round(window, is_paced);
}
