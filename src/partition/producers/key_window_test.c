/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a window of idempotency keys with a plain list, and checks its stored bytes. */
#include "partition/producers/key_window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define NAMES 3000
#define OWNERS 3

struct fixture {
    struct esk_counter counter;
    struct eski_producer_index index;
    struct eski_producers producers;
};

static void begin(struct fixture *fixture, uint64_t bytes_max) {
    *fixture = (struct fixture){0};
    eski_producer_index_init(&fixture->index, bytes_max, &fixture->counter);
    eski_producers_init(&fixture->producers, &fixture->index, 1);
}

static void end(struct fixture *fixture) {
    eski_producers_fini(&fixture->producers);
    assert_int_equal(fixture->index.bytes, 0);
    assert_int_equal(fixture->index.key_owners.count, 0);
    eski_producer_index_fini(&fixture->index);
}

static struct esk_idempotency_hash hash_of(uint32_t name) {
    return esk_idempotency_hash(esk_slice(&name, sizeof name), esk_slice(nullptr, 0),
                                esk_slice_text("v"));
}

/* Replaces the window with its snapshot, which lacks the keys in flight. */
static void reload(struct eski_producers *producers) {
    struct esk_buffer bytes = {0};
    eski_producers_begin_snapshot(producers, &bytes);
    while (!eski_producers_encode(producers, &bytes, bytes.size + 1)) {
    }
    eski_keys_clear(producers);
    assert_true(bytes.size == 0 ||
                eski_producers_decode(producers, esk_buffer_slice(&bytes), nullptr) == ESK_OK);
    esk_buffer_fini(&bytes);
}

static void a_window_has_exactly_the_keys_that_have_not_left(void **) {
    static struct {
        uint32_t name, owner, time_s;
    } list[60000];
    struct fixture fixture;
    struct eski_producers *producers = &fixture.producers;
    unsigned seed = 1;
    size_t first = 0, applied = 0, count = 0;
    uint32_t now_s = UINT32_MAX - 500; /* The time wraps around. */
    begin(&fixture, 0);
    for (int step = 0; step < 1200; step++, now_s++) {
        for (int left = rand_r(&seed) % (step % 400 < 200 ? 90 : 3); left > 0; left--, count++) {
            list[count].name = (uint32_t)rand_r(&seed) % NAMES;
            list[count].owner = (uint32_t)rand_r(&seed) % OWNERS;
            list[count].time_s = now_s;
            const struct esk_idempotency_hash hash = hash_of(list[count].name);
            eski_keys_add(producers, list[count].owner, &hash, 2 * count, now_s);
        }
        int choice = rand_r(&seed) % 20;
        if (choice < 3) {
            (choice == 0 ? reload : eski_keys_discard)(producers);
            count = applied;
        } else if (choice < 15 && count > applied) {
            producers->keys->applied_end = producers->keys->end;
            applied = count;
        }
        const uint32_t expired_s = now_s - (step % 400 < 350 ? 120 : 0);
        for (size_t left = eski_keys_expire(producers, expired_s, 200); left > 0; left--) {
            assert_true(first < applied && expired_s - list[first].time_s <= INT32_MAX);
            first++;
        }
        assert_int_equal(eski_keys_count(producers), count - first);
        for (int probe = 0; probe < 10; probe++) {
            const uint32_t name = (uint32_t)rand_r(&seed) % NAMES, owner = name % OWNERS;
            size_t at = count;
            while (at > first && (list[at - 1].name != name || list[at - 1].owner != owner)) {
                at--;
            }
            const struct esk_idempotency_hash hash = hash_of(name);
            const struct eski_key *key = eski_keys_find(producers, owner, &hash, expired_s);
            bool is_known =
                at > first && (at > applied || expired_s - list[at - 1].time_s > INT32_MAX);
            assert_int_equal(key != nullptr ? key->offset : 1, is_known ? 2 * (at - 1) : 1);
        }
    }
    end(&fixture);
}

/* Ten minutes at 1,000 keys a second, and the allowance for clocks, in an eighth of 512 MiB. */
static void the_default_window_fits_the_memory_of_the_chart(void **) {
    struct fixture fixture;
    begin(&fixture, 64u << 20);
    for (uint32_t name = 0; name < 621000; name++) {
        const struct esk_idempotency_hash hash = hash_of(name);
        eski_keys_add(&fixture.producers, 7, &hash, name, name / 1000);
    }
    assert_true(eski_keys_have_room(&fixture.producers, 7, 100000));
    assert_in_range(fixture.index.bytes, 28u << 20, 29u << 20);
    end(&fixture);
}

static struct esk_slice golden(const char *name, uint8_t bytes[256]) {
    char path[128];
    (void)snprintf(path, sizeof path, "tests/golden/%s", name);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    const size_t size = fread(bytes, 1, 256, file);
    (void)fclose(file);
    return esk_slice(bytes, size);
}

static void trailers_and_snapshots_have_their_golden_bytes(void **state) {
    (void)state;
    struct esk_keyed_record items[] = {
        {esk_idempotency_hash(esk_slice_text("a"), esk_slice_text("k"), esk_slice_text("v")),
         .state = ESK_KEYED_NEW},
        {.state = ESK_KEYED_DUPLICATE},
        {.state = ESK_KEYED_WITHOUT_KEY},
        {esk_idempotency_hash(esk_slice_text("b"), esk_slice(nullptr, 0), esk_slice(nullptr, 0)),
         .state = ESK_KEYED_NEW}};
    struct esk_keyed_records keyed = {items, 4, .new_count = 2};
    struct esk_submit submit = {.block = esk_block_create(100), .keyed = &keyed, .owner = 7};
    struct fixture leader, follower;
    struct esk_buffer snapshot = {0};
    uint8_t bytes[256];
    begin(&leader, 0);
    begin(&follower, 0);
    const size_t size = eski_keys_submit(&leader.producers, &submit, 500, 1800000000001);
    struct eski_sequenced batch = {golden("key-trailer-v1.bin", bytes), .index = 9,
                                   .base_offset = 500, .record_count = 2};
    assert_true(esk_slice_equal(batch.payload, esk_slice(submit.block->data, size)));
    assert_int_equal(eski_keys_apply(&follower.producers, &batch, nullptr), ESK_ERR_CORRUPT);
    batch.record_count = 3;
    for (int replay = 0; replay < 2; replay++) {
        assert_int_equal(eski_keys_apply(&follower.producers, &batch, nullptr), ESK_OK);
    }
    bytes[0] = 2;
    assert_int_equal(eski_keys_apply(&follower.producers, &batch, nullptr), ESK_ERR_VERSION);
    eski_producers_begin_snapshot(&follower.producers, &snapshot);
    assert_true(eski_producers_encode(&follower.producers, &snapshot, SIZE_MAX));
    assert_true(esk_slice_equal(esk_buffer_slice(&snapshot), golden("key-window-v1.bin", bytes)));
    esk_buffer_fini(&snapshot);
    esk_block_release(submit.block);
    end(&leader);
    end(&follower);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_window_has_exactly_the_keys_that_have_not_left),
        cmocka_unit_test(the_default_window_fits_the_memory_of_the_chart),
        cmocka_unit_test(trailers_and_snapshots_have_their_golden_bytes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
