/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the timing wheel with a fake clock and bare connection structs. */
#include "server/connection/listener_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "runtime/loop.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define COUNT 400

static uint64_t clock_ns;
static uint64_t timer_due_ns; /* 0 while the timer is stopped. */
/* esk_loop_should_yield returns true on every nth call; 0 for never. */
static unsigned spent_every;
static unsigned questions;
static struct esk_server server;
static struct eski_shard shard;
static struct esk_connection connections[COUNT];
static uint64_t expired_ms[COUNT];

/* Stubs for the functions that the wheel calls. */
bool esk_loop_should_yield(struct esk_loop *) {
    return spent_every && ++questions % spent_every == 0;
}
void eski_connection_expire(struct esk_connection *connection) {
    connection->due_tick = 0;
    expired_ms[connection - connections] = clock_ns / ESK_NS_PER_MS;
}
void eski_listener_resume_all(struct esk_server *) {
}
void eski_pools_trim(struct eski_shard *) {
}

static uint64_t now_ns(struct esk_loop *) {
    return clock_ns;
}
static void timer_start(struct esk_loop *, struct esk_timer *, uint64_t due_ns) {
    timer_due_ns = due_ns;
}
static void timer_stop(struct esk_loop *, struct esk_timer *) {
    timer_due_ns = 0;
}
static const struct esk_loop_ops loop_ops = {now_ns, timer_start, timer_stop};
static struct esk_loop loop = {.ops = &loop_ops};

static void begin(void) {
    memset(&shard, 0, sizeof shard);
    memset(connections, 0, sizeof connections);
    memset(expired_ms, 0, sizeof expired_ms);
    shard.loop = &loop;
    shard.server = &server;
    esk_list_init(&shard.connections);
    eski_deadlines_init(&shard);
    for (size_t i = 0; i < COUNT; i++) {
        connections[i].shard = &shard;
        esk_list_init(&connections[i].wheel_link);
        esk_list_init(&connections[i].link);
        esk_list_append(&shard.connections, &connections[i].link);
    }
    clock_ns = 123456789 * ESK_NS_PER_MS;
    eski_deadlines_start(&shard);
}

static void run_until(uint64_t ms) {
    while (timer_due_ns && timer_due_ns <= ms * ESK_NS_PER_MS) {
        clock_ns = ESK_MAX(timer_due_ns, clock_ns);
        timer_due_ns = 0;
        shard.tick.run(&shard.tick);
    }
    clock_ns = ms * ESK_NS_PER_MS;
}

static void set(size_t i, uint32_t delay_ms) {
    connections[i].due_tick = eski_deadlines_tick(&shard, delay_ms);
    eski_deadlines_schedule(&connections[i]);
}

/* Deadlines range from 250 ms to ten minutes, which is many revolutions of the wheel. */
static void deadlines_come_in_time(void **) {
    for (spent_every = 0; spent_every <= 7; spent_every += 7) {
        begin();
        uint64_t start_ms = clock_ns / ESK_NS_PER_MS;
        for (size_t i = 0; i < COUNT; i++) {
            set(i, (uint32_t)i * 1500);
        }
        run_until(start_ms + 700000);
        for (size_t i = 0; i < COUNT; i++) {
            uint64_t due_ms = start_ms + i * 1500;
            assert_in_range(expired_ms[i], due_ms, due_ms + 2 * ESKI_TICK_MS);
        }
    }
}

static void deadlines_move_and_stop(void **) {
    spent_every = 0;
    begin();
    uint64_t start_ms = clock_ns / ESK_NS_PER_MS;
    set(0, 1000);
    set(1, 100000);
    set(2, 1000);
    /* Postponed without rescheduling. */
    connections[0].due_tick = eski_deadlines_tick(&shard, 5000);
    set(1, 2000);                /* Brought forward, which changes the slot. */
    connections[2].due_tick = 0; /* Cleared. */
    connections[3].due_tick = eski_deadlines_tick(&shard, 9000);
    /* The earlier of the two deadlines applies. */
    connections[3].stall_due_tick = eski_deadlines_tick(&shard, 3000);
    eski_deadlines_schedule(&connections[3]);
    run_until(start_ms + 200000);
    assert_in_range(expired_ms[0], start_ms + 5000, start_ms + 5000 + 2 * ESKI_TICK_MS);
    assert_in_range(expired_ms[1], start_ms + 2000, start_ms + 2000 + 2 * ESKI_TICK_MS);
    assert_int_equal(expired_ms[2], 0);
    assert_in_range(expired_ms[3], start_ms + 3000, start_ms + 3000 + 2 * ESKI_TICK_MS);
}

static void the_timer_stops_without_connections(void **) {
    begin();
    shard.number = 1;
    for (size_t i = 0; i < COUNT; i++) {
        esk_list_remove(&connections[i].link);
    }
    run_until(clock_ns / ESK_NS_PER_MS + 1000);
    assert_int_equal(timer_due_ns, 0);
    assert_false(shard.is_ticking);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deadlines_come_in_time),
        cmocka_unit_test(deadlines_move_and_stop),
        cmocka_unit_test(the_timer_stops_without_connections),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
