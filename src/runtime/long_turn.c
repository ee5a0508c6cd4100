/* SPDX-License-Identifier: Apache-2.0 */
/* Attributes and logs long iterations; see long_turn.h. Spans are timed with the coarse clock,
 * which costs a few nanoseconds, and whose steps of some milliseconds are small beside a long turn.
 */
#include "runtime/long_turn_private.h"

#include "base/time_units.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <time.h>

static uint64_t coarse_ns(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint64_t)now.tv_sec * ESK_NS_PER_S + (uint64_t)now.tv_nsec;
}

void eski_turn_begin(struct eski_turn *turn) {
    turn->span_start_ns = coarse_ns();
    turn->longest_ns = 0;
    turn->current.operation = turn->longest.operation = nullptr;
    turn->current.function = turn->longest.function = 0;
}

void eski_turn_enter(struct eski_turn *turn, uintptr_t function) {
    uint64_t now_ns = coarse_ns();
    if (now_ns - turn->span_start_ns > turn->longest_ns) {
        turn->longest_ns = now_ns - turn->span_start_ns;
        turn->longest = turn->current;
    }
    turn->span_start_ns = now_ns;
    turn->current.operation = nullptr;
    turn->current.function = function;
}

void esk_loop_note_request(struct esk_loop *loop, const char *protocol, const char *operation,
                           struct esk_slice user, const uint8_t peer[16]) {
    struct eski_turn *turn = eski_loop_turn(loop);
    struct eski_span *span = &turn->current;
    if (span->operation != nullptr) {
        eski_turn_enter(turn, span->function);
    }
    size_t size = user.size < sizeof span->user ? user.size : sizeof span->user - 1;
    if (size > 0) {
        memcpy(span->user, user.data, size);
    }
    span->user[size] = '\0';
    span->protocol = protocol;
    span->operation = operation;
    memcpy(span->peer, peer, sizeof span->peer);
}

void esk_loop_log_long_turns(struct esk_loop *loop, const struct esk_log *log, uint32_t limit_ms) {
    struct eski_turn *turn = eski_loop_turn(loop);
    turn->limit_ns = limit_ms * ESK_NS_PER_MS;
    atomic_store(&turn->log, log);
}

void eski_turn_end(struct eski_turn *turn, const char *name, uint64_t cpu_ns) {
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    const struct esk_log *log = atomic_load(&turn->log);
    if (log == nullptr || cpu_ns < turn->limit_ns) {
        return;
    }
    eski_turn_enter(turn, 0);
    const struct eski_span *span = &turn->longest;
    const bool is_request = span->operation != nullptr;
    char peer[INET6_ADDRSTRLEN] = "", function[48];
    if (is_request) {
        bool is_ipv4 = memcmp(span->peer, mapped, sizeof mapped) == 0;
        (void)inet_ntop(is_ipv4 ? AF_INET : AF_INET6, span->peer + (is_ipv4 ? sizeof mapped : 0),
                        peer, sizeof peer);
    }
    /* The distance from a known function does not depend on where the program was loaded. */
    (void)snprintf(function, sizeof function, "eski_turn_end%+" PRIdPTR,
                   (intptr_t)(span->function - (uintptr_t)eski_turn_end));
    ESK_LOG(log, ESK_LOG_WARN, "long-turn",
            "one piece of work has held up the other clients of an event loop",
            esk_field_text("loop", name), esk_field_u64("cpu_ms", cpu_ns / ESK_NS_PER_MS),
            esk_field_text("protocol", is_request ? span->protocol : ""),
            esk_field_text("operation", is_request ? span->operation : "background"),
            esk_field_text("name", is_request ? span->user : ""), esk_field_text("peer", peer),
            esk_field_text("callback", function));
}
