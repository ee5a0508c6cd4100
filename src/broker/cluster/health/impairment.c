/* SPDX-License-Identifier: Apache-2.0 */
/* See impairment.h. The thresholds are far above what a busy but sound node shows, because moving
 * leaderships adds to every node's work. */
#include "broker/cluster/health/impairment.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "transport/cluster.h"

#define SLOW_FLUSH_MS 200
#define SLOW_LINK_MS 1000
#define LASTING_MS 3000        /* How long a disk or link must seem slow. */
#define HUNG_MS 10000          /* No working disk takes this long for one operation. */
#define LARGE_WRITE_MS 5000    /* How long a sound disk may take for the largest batch. */
#define FLUSHES_VALID_MS 10000 /* How long an idle disk is judged by its last flushes. */
#define LINKS_VALID_MS 10000   /* How long links keep their verdict without two peers. */

static bool is_far_slower(uint64_t own_ms, uint64_t peers_ms, uint64_t least_ms) {
    return own_ms > least_ms &&
           (own_ms > ESKI_SLOWER_FACTOR * peers_ms || ESK_MUTATED(PEERS_NOT_COMPARED));
}

/* One pause of the disk delays many flushes at once. So the median must stay high until most of the
 * flushes in it are new. */
static bool has_slow_flushes(const struct eski_impairment *impairment) {
    return impairment->slow_disk_ms >= LASTING_MS &&
           impairment->slow_flushes > ESK_TIMED_FLUSHES / 2;
}

static void judge_flushes(struct eski_impairment *impairment,
                          const struct eski_node_delays *delays) {
    uint64_t new_flushes = delays->disk.flushes - impairment->flushes;
    impairment->flushes = delays->disk.flushes;
    impairment->idle_ms = new_flushes > 0 ? 0 : impairment->idle_ms + delays->elapsed_ms;
    uint32_t flush_ms =
        impairment->idle_ms < FLUSHES_VALID_MS ? ESK_MAX(delays->disk.flush_ms, 1) : 0;
    impairment->disk_ms = ESK_MAX(flush_ms, ESK_MAX(delays->wait_ms, delays->disk.oldest_ms));
    /* A slow disk recovers at half the thresholds, so that it does not flap around them. */
    uint64_t weight = has_slow_flushes(impairment) ? 2 : 1;
    if (delays->peer_disk_ms > 0 &&
        is_far_slower(weight * flush_ms, delays->peer_disk_ms, SLOW_FLUSH_MS)) {
        impairment->slow_flushes += impairment->slow_disk_ms > 0 ? new_flushes : 0;
        impairment->slow_disk_ms += delays->elapsed_ms;
    } else {
        impairment->slow_disk_ms = impairment->slow_flushes = 0;
    }
}

static void judge_links(struct eski_impairment *impairment, const struct eski_node_delays *delays) {
    impairment->few_peers_ms =
        delays->peer_count > 1 ? 0 : impairment->few_peers_ms + delays->elapsed_ms;
    if (delays->peer_count <= 1 && impairment->few_peers_ms < LINKS_VALID_MS) {
        return; /* Bad links often make a node lose its peers for a moment, which is no recovery. */
    }
    /* With a single peer, nothing shows at which end of the link the fault is. */
    bool is_link_slow =
        delays->peer_count > 1 && is_far_slower(ESK_MAX(delays->link_ms, delays->inbound_ms),
                                                delays->peer_link_ms, SLOW_LINK_MS);
    impairment->slow_link_ms = is_link_slow ? impairment->slow_link_ms + delays->elapsed_ms : 0;
}

static bool is_stalled(const struct eski_impairment *impairment,
                       const struct eski_node_delays *delays) {
    if (impairment->is_stalled || delays->wait_ms >= HUNG_MS) {
        return delays->wait_ms > ESK_STALL_MS;
    }
    /* A disk that is known to be slow does not stall anew with each flush. */
    uint32_t usual_ms = has_slow_flushes(impairment) ? delays->disk.flush_ms : 0;
    return is_far_slower(delays->wait_ms, ESK_MAX(delays->peer_disk_ms, usual_ms),
                         delays->has_large_write ? LARGE_WRITE_MS : ESK_STALL_MS);
}

uint32_t eski_impairment_update(struct eski_impairment *impairment,
                                const struct eski_node_delays *delays) {
    judge_flushes(impairment, delays);
    judge_links(impairment, delays);
    impairment->is_stalled = is_stalled(impairment, delays);
    if (impairment->is_stalled) {
        return ESK_CONDITION_DISK_STALLED;
    }
    /* A node with a hung read or background write can still store entries as a follower. */
    bool has_hung_call = delays->peer_count > 0 &&
                         is_far_slower(delays->disk.oldest_ms, delays->peer_disk_ms, HUNG_MS);
    uint32_t conditions = 0;
    if (has_slow_flushes(impairment) || has_hung_call) {
        conditions |= ESK_CONDITION_DISK_SLOW;
    }
    if (impairment->slow_link_ms >= LASTING_MS) {
        conditions |= ESK_CONDITION_LINK_SLOW;
    }
    return conditions;
}
