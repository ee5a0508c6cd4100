/* SPDX-License-Identifier: Apache-2.0 */
/* Implements disk_compression.h. */
#include "platform/disk_compression.h"

#include "base/min_max.h"
#include "base/time_units.h"

#define BEGIN_NS (300 * ESK_NS_PER_MS)
#define END_NS (2 * ESK_NS_PER_S)
#define BARRED_NS (60 * ESK_NS_PER_S)
/* Shares of the disk's rate. The rest of it is for checkpoints and for the file system. */
#define BEGIN_SHARE 0.3
#define EARLY_SHARE 0.36
#define END_SHARE 0.25
#define USABLE_SHARE 0.92
#define STORED_SHARE_MAX 0.5
#define LONG_WAIT_S 0.04
/* At its bandwidth limit, a disk has slow flushes in only about half of the periods, so they count
 * for this long. It is less than BEGIN_NS, so that one slow period does not begin compression. */
#define SLOW_FLUSHES_NS (250 * ESK_NS_PER_MS)
/* Producers that wait long send in bursts, so the rate and the backlog are averaged. */
#define AVERAGE_NS (400 * ESK_NS_PER_MS)

static bool waits_long(const struct esk_disk_compression *compression) {
    return compression->backlog_mb > LONG_WAIT_S * compression->rate;
}

static bool is_about_to_wait(const struct esk_disk_compression *compression,
                             const struct esk_disk_demand *demand, uint64_t now_ns) {
    return now_ns < compression->slow_until_ns &&
           compression->rate > EARLY_SHARE * demand->limit_rate &&
           demand->journal_rate > compression->rate / 2;
}

static bool shrinks_enough(const struct esk_disk_compression *compression) {
    return compression->has_share && compression->stored_share <= STORED_SHARE_MAX;
}

static bool fits(const struct esk_disk_compression *compression, double rate) {
    return shrinks_enough(compression) &&
           rate * (1 + compression->stored_share) < USABLE_SHARE * ESK_DISK_USUAL_MB_PER_SECOND;
}

static void update_averages(struct esk_disk_compression *compression,
                            const struct esk_disk_demand *demand) {
    const double weight = (double)demand->duration_ns / (double)(demand->duration_ns + AVERAGE_NS);
    compression->rate += weight * (demand->accepted_rate - compression->rate);
    compression->backlog_mb +=
        weight * ((double)demand->backlog_bytes / 1e6 - compression->backlog_mb);
}

static void update_share(struct esk_disk_compression *compression) {
    const uint64_t offered_bytes = atomic_exchange(&compression->offered_bytes, 0);
    const uint64_t stored_bytes = atomic_exchange(&compression->stored_bytes, 0);
    if (offered_bytes > 0) {
        compression->stored_share = (double)stored_bytes / (double)offered_bytes;
        compression->has_share = true;
    }
}

/* Returns whether a change has been indicated for long enough. */
static bool is_confirmed(struct esk_disk_compression *compression, bool is_indicated,
                         uint64_t duration_ns) {
    if (is_indicated) {
        compression->indicated_ns += duration_ns;
    } else {
        compression->indicated_ns -= ESK_MIN(compression->indicated_ns, duration_ns);
    }
    return compression->indicated_ns >= (compression->is_on ? END_NS : BEGIN_NS);
}

static void consider_beginning(struct esk_disk_compression *compression,
                               const struct esk_disk_demand *demand, uint64_t now_ns) {
    const double least_rate = BEGIN_SHARE * demand->limit_rate;
    const bool has_many_waiting = atomic_exchange(&compression->has_many_waiting, false);
    if (demand->has_slow_flushes) {
        compression->slow_until_ns = now_ns + SLOW_FLUSHES_NS;
    }
    const bool is_slow = (has_many_waiting && waits_long(compression)) ||
                         is_about_to_wait(compression, demand, now_ns);
    const bool is_wanted = now_ns >= compression->barred_until_ns && is_slow &&
                           compression->rate > least_rate && demand->transfer_rate > least_rate;
    /* The average lags behind a load that has just begun at the disk's full rate. */
    const double recent_rate = (demand->accepted_rate + compression->previous_rate) / 2;
    compression->previous_rate = demand->accepted_rate;
    compression->wants_sample = is_wanted;
    compression->has_share &= is_wanted || compression->indicated_ns > 0; /* Or it may be stale. */
    if (is_confirmed(compression,
                     is_wanted && fits(compression, ESK_MAX(compression->rate, recent_rate)),
                     demand->duration_ns)) {
        compression->is_on = true;
        compression->indicated_ns = 0;
    }
}

static void consider_ending(struct esk_disk_compression *compression,
                            const struct esk_disk_demand *demand, uint64_t now_ns) {
    const bool is_suitable =
        compression->rate > END_SHARE * demand->limit_rate && shrinks_enough(compression);
    const bool has_failed =
        is_suitable && (waits_long(compression) || !fits(compression, compression->rate));
    if (is_confirmed(compression, has_failed || !is_suitable, demand->duration_ns)) {
        compression->is_on = false;
        compression->indicated_ns = 0;
        compression->barred_until_ns = has_failed ? now_ns + BARRED_NS : 0;
    }
}

void esk_disk_compression_note_period(struct esk_disk_compression *compression,
                                      const struct esk_disk_demand *demand, uint64_t now_ns) {
    update_averages(compression, demand);
    update_share(compression);
    if (compression->is_on) {
        consider_ending(compression, demand, now_ns);
    } else {
        consider_beginning(compression, demand, now_ns);
    }
}

bool esk_disk_compression_take_turn(struct esk_disk_compression *compression) {
    return compression->is_on ||
           (compression->wants_sample && atomic_exchange(&compression->wants_sample, false));
}

void esk_disk_compression_note_frame(struct esk_disk_compression *compression,
                                     uint64_t offered_bytes, uint64_t stored_bytes) {
    compression->stored_bytes += stored_bytes;
    compression->offered_bytes += offered_bytes;
}
