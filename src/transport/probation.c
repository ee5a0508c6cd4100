/* SPDX-License-Identifier: Apache-2.0 */
/* A node that was unreachable, stalled or slow gets its leaderships back only after a delay, which
 * doubles with each further fault. A fault that comes and goes thus soon stops costing a failover
 * each time. Every node keeps these delays for its peers, and forgets them when the peer restarts.
 */
#include "transport/cluster_private.h"

#define FIRST_BEATS (1000 / ESK_HEARTBEAT_MS)
#define DOUBLINGS_MAX 5 /* The longest delay is 32 s. */
/* Each such time without a fault halves the next delay. */
#define HALVING_BEATS (60000 / ESK_HEARTBEAT_MS)

bool eski_probation_update(struct eski_probation *probation, bool has_fault) {
    if (has_fault && !probation->has_fault) {
        probation->beats_left = (uint32_t)FIRST_BEATS << probation->doublings;
        probation->doublings += probation->doublings < DOUBLINGS_MAX;
        probation->sound_beats = 0;
    }
    probation->has_fault = has_fault;
    return probation->beats_left > 0;
}

void eski_probation_beat(struct eski_probation *probation) {
    if (probation->has_fault) {
        return;
    }
    if (probation->beats_left > 0) {
        probation->beats_left--;
    } else if (++probation->sound_beats == HALVING_BEATS) {
        probation->sound_beats = 0;
        probation->doublings -= probation->doublings > 0;
    }
}
