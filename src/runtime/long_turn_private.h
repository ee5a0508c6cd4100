/* SPDX-License-Identifier: Apache-2.0 */
/* The state with which a loop attributes its long iterations; see long_turn.h. */
#pragma once

#include "runtime/long_turn.h"

struct eski_span {
    const char *protocol, *operation; /* nullptr if no request has been noted. */
    uintptr_t function;               /* The callback's address. */
    uint8_t peer[16];
    char user[64]; /* A longer name is cut. */
};

struct eski_turn {
    _Atomic(const struct esk_log *) log; /* nullptr until long turns are logged. */
    uint64_t limit_ns;                   /* Written before `log`. */
    uint64_t span_start_ns, longest_ns;
    struct eski_span current, longest;
};

struct eski_turn *eski_loop_turn(struct esk_loop *loop);
void eski_turn_begin(struct eski_turn *turn);
/* Ends the previous span, and begins one for the callback at this address. */
void eski_turn_enter(struct eski_turn *turn, uintptr_t function);
/* Logs the iteration if it was long. `name` is the loop's name. */
void eski_turn_end(struct eski_turn *turn, const char *name, uint64_t cpu_ns);
