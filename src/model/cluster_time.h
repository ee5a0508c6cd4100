/* SPDX-License-Identifier: Apache-2.0 */
/* Estimates the time from the wall clocks of several nodes, a minority of which may be wrong. The
 * functions are pure. All times are milliseconds since 1970. */
#pragma once

#include <stdint.h>

/* Wall clocks that differ by at most this much are considered to agree. */
#define ESK_CLOCK_TOLERANCE_MS 60000
/* The highest clock reading that is used: the end of the year 9999. */
#define ESK_CLOCK_MS_MAX INT64_C(253402300799999)

/* A majority of the nodes confirms that the time is at least earliest_ms, and a majority confirms
 * that it is at most latest_ms. For example, if two of three nodes answer, with 12:00 and 15:00,
 * the bounds are 12:00 and 15:00. If the third one adds 12:01, both bounds are 12:01. */
struct esk_time_bounds {
    int64_t earliest_ms, latest_ms;
};

/* Computes the bounds from the readings in wall_ms, which come from `count` of the cluster's
 * `members` nodes. Returns false if those nodes are not a majority. */
bool esk_time_bounds_find(const int64_t *wall_ms, uint32_t count, uint32_t members,
                          struct esk_time_bounds *bounds);

/* Returns this node's clock skew. Selects the smallest majority of the readings that are closest to
 * own_ms, and returns how far own_ms is ahead of the farthest of them. The readings must include
 * own_ms. Of three clocks, only a wrong one has a large skew; two clocks that differ both have
 * one. */
int64_t esk_clock_skew_ms(int64_t own_ms, const int64_t *wall_ms, uint32_t count);
