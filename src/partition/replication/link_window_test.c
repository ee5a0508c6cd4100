/* SPDX-License-Identifier: Apache-2.0 */
/* Runs windows against a model of a link with one queue. */
#include "partition/replication/link_window.h"

#include "base/min_max.h"
#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define PIECES 20000
#define WINDOWS_MAX 4
#define CHUNK_BYTES (256u << 10)

struct model {
    uint64_t megabytes_per_s, round_trip_ms;
    uint64_t piece_bytes[WINDOWS_MAX]; /* 0 for a window that is not used. */
    bool is_unpaced;
    struct eski_link_window windows[WINDOWS_MAX];
    uint64_t now_ns;
    /* The results of the last run. */
    uint64_t rate_percent, shares_percent[WINDOWS_MAX]; /* Of the link's rate. */
    uint64_t queue_ms;                                  /* The longest wait in the link's queue. */
};

static void run(struct model *model) {
    static struct {
        struct eski_piece piece;
        size_t window;
        uint64_t written_ns;
    } sent[PIECES];
    uint64_t flight_bytes[WINDOWS_MAX] = {0}, busy_ns[WINDOWS_MAX] = {0};
    uint64_t begun_ns = model->now_ns, free_ns = 0;
    model->queue_ms = model->rate_percent = 0;
    for (size_t i = 0; i < WINDOWS_MAX; i++) {
        eski_link_window_refresh(&model->windows[i], model->now_ns);
    }
    for (size_t written = 0, count = 0; written < PIECES; written++) {
        for (size_t i = 0; i < WINDOWS_MAX && model->piece_bytes[i] > 0; i++) {
            uint64_t bytes = model->piece_bytes[i], ns = bytes * 1000 / model->megabytes_per_s;
            while (count < PIECES &&
                   eski_link_window_admits(&model->windows[i], flight_bytes[i], bytes)) {
                free_ns = ESK_MAX(free_ns, model->now_ns);
                uint64_t queue_ms = (free_ns - model->now_ns) / ESK_NS_PER_MS;
                model->queue_ms = ESK_MAX(queue_ms, model->queue_ms);
                free_ns += ns;
                busy_ns[i] += ns;
                flight_bytes[i] += bytes;
                sent[count].piece = (struct eski_piece){bytes, flight_bytes[i], model->now_ns};
                sent[count].window = i;
                sent[count++].written_ns = free_ns + model->round_trip_ms * ESK_NS_PER_MS;
            }
        }
        model->now_ns = sent[written].written_ns;
        flight_bytes[sent[written].window] -= sent[written].piece.bytes;
        eski_link_window_record(&model->windows[sent[written].window], &sent[written].piece,
                                model->now_ns, !model->is_unpaced);
    }
    for (size_t i = 0; i < WINDOWS_MAX; i++) {
        model->shares_percent[i] = busy_ns[i] * 100 / (model->now_ns - begun_ns);
        model->rate_percent += model->shares_percent[i];
    }
}

static void a_paced_copy_fills_the_link_and_about_doubles_its_delay(void **) {
    for (uint64_t round_trip_ms = 2; round_trip_ms <= 30; round_trip_ms++) {
        struct model model = {125, round_trip_ms, .piece_bytes = {CHUNK_BYTES}};
        run(&model);
        assert_in_range(model.rate_percent, 90, 100);
        assert_in_range(model.queue_ms, 0, round_trip_ms + 6);
    }
}

static void pieces_of_any_size_fill_the_link(void **) {
    for (uint64_t bytes = 4096; bytes <= 16u << 20; bytes *= 4) {
        struct model model = {10, 30, .piece_bytes = {bytes}};
        run(&model);
        assert_in_range(model.rate_percent, 85, 100);
    }
}

static void an_unpaced_copy_opens_the_window_until_clients_return(void **) {
    struct model model = {1000, 2, .piece_bytes = {CHUNK_BYTES}, .is_unpaced = true};
    run(&model);
    assert_in_range(model.rate_percent, 99, 100);
    assert_int_equal(model.windows[0].bytes, ESKI_WINDOW_BYTES_MAX);
    model.is_unpaced = false;
    run(&model);
    assert_in_range(model.windows[0].bytes, 1u << 20, 8u << 20);
}

static void a_longer_route_does_not_starve_the_copy(void **) {
    struct model model = {125, 2, .piece_bytes = {CHUNK_BYTES}};
    run(&model);
    model.round_trip_ms = 30;
    run(&model);
    assert_in_range(model.rate_percent, 80, 100);
}

static void windows_that_share_a_link_keep_its_queue_short(void **) {
    struct model model = {10, 30, .piece_bytes = {CHUNK_BYTES, 100000, CHUNK_BYTES, 100000}};
    run(&model);
    assert_in_range(model.rate_percent, 90, 100);
    assert_in_range(model.queue_ms, 0, 300);
    for (size_t i = 0; i < WINDOWS_MAX; i++) {
        assert_in_range(model.shares_percent[i], 10, 50);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_paced_copy_fills_the_link_and_about_doubles_its_delay),
        cmocka_unit_test(pieces_of_any_size_fill_the_link),
        cmocka_unit_test(an_unpaced_copy_opens_the_window_until_clients_return),
        cmocka_unit_test(a_longer_route_does_not_starve_the_copy),
        cmocka_unit_test(windows_that_share_a_link_keep_its_queue_short),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
