/* SPDX-License-Identifier: Apache-2.0 */
/* Coroutines built on ucontext, annotated for the address and thread sanitizers. They run on one
 * thread without nesting: the scheduler resumes a coroutine, which runs until it yields or returns.
 * An abandoned coroutine is never resumed. Its stack is reused and its allocations leak, which is
 * harmless because each run is a separate process. */
#pragma once

#include <setjmp.h>
#include <stddef.h>
#include <ucontext.h>

struct sim_context {
    ucontext_t whole;
    jmp_buf registers;
    bool has_registers;
};

struct sim_coroutine {
    struct sim_context context;
    struct sim_stack *stack;
    void (*run)(void *argument);
    void *argument;
    bool done;
    void *fake_stack; /* For the address sanitizer. */
    void *fiber;      /* For the thread sanitizer. */
};

void sim_coroutine_start(struct sim_coroutine *coroutine, void (*run)(void *), void *argument);
/* Runs the coroutine until it yields or sets `done`. Only the scheduler may call it. */
void sim_coroutine_resume(struct sim_coroutine *coroutine);
/* Returns control to the scheduler. Only a coroutine may call it. */
void sim_coroutine_yield(void);
struct sim_coroutine *sim_coroutine_current(void); /* Returns nullptr outside of a coroutine. */
/* Releases a coroutine, finished or not. It must not be the running coroutine. */
void sim_coroutine_abandon(struct sim_coroutine *coroutine);
