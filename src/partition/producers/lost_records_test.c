/* SPDX-License-Identifier: Apache-2.0 */
/* Checks what a partition's producer state forgets when a recovery loses either end of the log. */
#include "partition/producers/key_window.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define PRODUCER 7
#define RECORDS 9

struct fixture {
    struct esk_counter counter;
    struct eski_producer_index index;
    struct eski_producers producers;
};

/* The records lie in three runs: at 0 to 2, 10 to 12 and 20 to 22. */
static uint64_t offset_of(uint32_t record) {
    return record / 3 * 10 + record % 3;
}

static struct esk_idempotency_hash hash_of(uint32_t name) {
    return esk_idempotency_hash(esk_slice(&name, sizeof name), esk_slice(nullptr, 0),
                                esk_slice_text("v"));
}

static void add_key(struct eski_producers *producers, uint32_t name, uint64_t offset) {
    const struct esk_idempotency_hash hash = hash_of(name);
    eski_keys_add(producers, 0, &hash, offset, 1000);
    producers->keys->applied_end++;
}

static bool has_key(const struct eski_producers *producers, uint32_t name) {
    const struct esk_idempotency_hash hash = hash_of(name);
    return eski_keys_find(producers, 0, &hash, 0) != nullptr;
}

/* Each record has its number as its idempotency key and as its sequence. */
static void begin(struct fixture *fixture) {
    *fixture = (struct fixture){0};
    eski_producer_index_init(&fixture->index, 0, &fixture->counter);
    eski_producers_init(&fixture->producers, &fixture->index, 1);
    struct eski_producer *producer = eski_producer_obtain(&fixture->producers, PRODUCER);
    for (uint32_t i = 0; i < RECORDS; i++) {
        add_key(&fixture->producers, i, offset_of(i));
        eski_producer_accept(producer, i, 1, offset_of(i));
    }
    producer->applied = true;
    producer->applied_next = producer->next;
}

static void reload(struct fixture *fixture) {
    struct esk_buffer bytes = {0};
    eski_producers_begin_snapshot(&fixture->producers, &bytes);
    assert_true(eski_producers_encode(&fixture->producers, &bytes, SIZE_MAX));
    eski_producers_fini(&fixture->producers);
    eski_producers_init(&fixture->producers, &fixture->index, 1);
    assert_true(bytes.size == 0 ||
                eski_producers_decode(&fixture->producers, esk_buffer_slice(&bytes), nullptr) ==
                    ESK_OK);
    esk_buffer_fini(&bytes);
}

static void end(struct fixture *fixture) {
    eski_producers_fini(&fixture->producers);
    assert_int_equal(fixture->index.bytes, 0);
    eski_producer_index_fini(&fixture->index);
}

static void a_hole_takes_only_its_own_keys(void **) {
    struct fixture fixture;
    begin(&fixture);
    assert_true(eski_producers_forget_lost(&fixture.producers, offset_of(2), offset_of(5)));
    reload(&fixture);
    for (uint32_t i = 0; i < RECORDS; i++) {
        assert_int_equal(has_key(&fixture.producers, i), i < 2 || i >= 5);
    }
    end(&fixture);
}

static void check_loss(uint64_t first, uint64_t end_offset) {
    struct fixture fixture;
    uint32_t kept = 0;
    begin(&fixture);
    const bool has_changed = eski_producers_forget_lost(&fixture.producers, first, end_offset);
    reload(&fixture);
    const struct eski_producer *producer = eski_producer_find(&fixture.producers, PRODUCER);
    for (uint32_t i = 0; i < RECORDS; i++) {
        const bool is_kept = offset_of(i) < first || offset_of(i) >= end_offset;
        uint64_t offset = offset_of(i);
        assert_int_equal(has_key(&fixture.producers, i), is_kept);
        assert_int_equal(producer != nullptr && eski_producer_offset(producer, i, &offset),
                         is_kept);
        assert_int_equal(offset, offset_of(i));
        kept += is_kept;
    }
    assert_int_equal(has_changed, kept < RECORDS);
    assert_int_equal(producer != nullptr ? producer->next : 0, first == 0 && kept ? RECORDS : kept);
    end(&fixture);
}

static void exactly_the_lost_records_are_forgotten(void **) {
    for (uint64_t offset = 0; offset < 25; offset++) {
        check_loss(offset, UINT64_MAX);
        check_loss(0, offset);
    }
}

static void keys_that_release_0_10_kept_at_reused_offsets_are_dropped(void **) {
    struct fixture fixture;
    begin(&fixture);
    add_key(&fixture.producers, RECORDS, 11);
    reload(&fixture);
    for (uint32_t i = 0; i <= RECORDS; i++) {
        assert_int_equal(has_key(&fixture.producers, i), i == RECORDS || offset_of(i) < 11);
    }
    end(&fixture);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_hole_takes_only_its_own_keys),
        cmocka_unit_test(exactly_the_lost_records_are_forgotten),
        cmocka_unit_test(keys_that_release_0_10_kept_at_reused_offsets_are_dropped),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
