/* SPDX-License-Identifier: Apache-2.0 */
/* Decides from the timing of a connection's produce requests whether a short delay would slow the
 * producer down. A producer that sends whenever it gets a response must not be delayed, because its
 * rate is its number of requests in flight divided by the latency. A producer that sends on its own
 * schedule loses no throughput. There are two signs of such a producer:
 * - It pauses although it has all its responses. The time from a response to the next request also
 *   contains the network's round trip and linger.ms, which are the same for each request. Only what
 *   exceeds the shortest recent such time counts as a pause. This also works behind a proxy.
 * - It sends again some time after its last request, although it got no response in between.
 *
 * A producer with five requests in flight can send no more. It may wait only if its batches have
 * room, because its next request then carries the records that arrived in the meantime. If its
 * batches are full, it replaces each answered request at once. Those requests can wait for each
 * other, and then share a write. */
#pragma once

#include <stdint.h>

/* A new connection's pattern is all zeros. */
struct esk_send_pattern {
    uint64_t requested_ns, answered_ns;
    uint64_t turnaround_ns; /* About the shortest recent time from a response to a request. */
    uint32_t in_flight;
    uint32_t credit;         /* The number of requests that may still wait without a new sign. */
    uint32_t expected_count; /* The requests that may still come before five are in flight again. */
    bool expects_next;       /* The last request is probably followed at once by another. */
};

/* Records a request whose batches have `bytes` in all, and returns whether it may wait for
 * `delay_ns`. */
bool esk_send_pattern_request(struct esk_send_pattern *pattern, uint64_t batch_count,
                              uint64_t bytes, uint64_t now_ns, uint64_t delay_ns);
void esk_send_pattern_answer(struct esk_send_pattern *pattern, uint64_t now_ns);
