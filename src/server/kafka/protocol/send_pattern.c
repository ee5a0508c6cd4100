/* SPDX-License-Identifier: Apache-2.0 */
#include "server/kafka/protocol/send_pattern.h"

/* Requests that are closer together than 0.4 ms count as one burst. */
#define BURST_NS 400000
/* An idempotent producer with this many requests in flight can send no more. */
#define IN_FLIGHT_MAX 5
/* A quarter of the default batch.size of Java's producer. */
#define SMALL_BATCH_BYTES 4096
/* Larger batches may be written once, and a partition has only one such write at a time. */
#define JOURNAL_BATCH_BYTES (64u << 10)
/* Each request that no response prompted lets this many requests wait, up to the maximum. */
#define CREDIT_STEP 8
#define CREDIT_MAX 32
/* A producer that sends only once in this many delays loses at most 5 % of its rate by waiting. */
#define SELDOM_DELAYS 20
/* The turnaround follows longer times by this fraction of the difference. */
#define TURNAROUND_STEPS 16

/* Records the time since the last response, and returns whether it contains a pause. */
static bool ends_pause(struct esk_send_pattern *pattern, uint64_t now_ns, uint64_t delay_ns) {
    uint64_t gap_ns = now_ns - pattern->answered_ns;
    if (pattern->answered_ns == 0 || gap_ns >= delay_ns * SELDOM_DELAYS) {
        return true;
    }
    uint64_t usual_ns = pattern->turnaround_ns;
    if (usual_ns == 0 || gap_ns <= usual_ns) {
        pattern->turnaround_ns = gap_ns + 1; /* It is 0 only while it is unknown. */
        return false;
    }
    pattern->turnaround_ns += (gap_ns - usual_ns) / TURNAROUND_STEPS;
    return gap_ns >= usual_ns + usual_ns / 4 + delay_ns / 2; /* A quarter allows for jitter. */
}

bool esk_send_pattern_request(struct esk_send_pattern *pattern, uint64_t batch_count,
                              uint64_t bytes, uint64_t now_ns, uint64_t delay_ns) {
    bool has_paused = pattern->in_flight == 0 && ends_pause(pattern, now_ns, delay_ns);
    bool is_unprompted =
        pattern->answered_ns < pattern->requested_ns && now_ns >= pattern->requested_ns + BURST_NS;
    pattern->requested_ns = now_ns;
    /* A request with a single batch may come from a producer that does not accumulate records. */
    bool has_room = batch_count > 1 && bytes < batch_count * SMALL_BATCH_BYTES;
    if (++pattern->in_flight >= IN_FLIGHT_MAX && !has_room) {
        pattern->credit /= 2;
        pattern->expected_count = IN_FLIGHT_MAX - 1;
        pattern->expects_next = false;
        return false;
    }
    pattern->expects_next = pattern->expected_count > 0 && pattern->in_flight < IN_FLIGHT_MAX;
    pattern->expected_count -= pattern->expects_next;
    /* The journal has two writes in flight, so it writes three requests while two are on their way.
     */
    if (pattern->expected_count == 1 && bytes <= batch_count * JOURNAL_BATCH_BYTES) {
        pattern->expects_next = false;
    }
    if (is_unprompted && pattern->credit + CREDIT_STEP <= CREDIT_MAX) {
        pattern->credit += CREDIT_STEP;
    }
    if (has_paused || pattern->credit == 0) {
        return has_paused;
    }
    pattern->credit--;
    return true;
}

void esk_send_pattern_answer(struct esk_send_pattern *pattern, uint64_t now_ns) {
    pattern->in_flight--;
    pattern->answered_ns = now_ns;
}
