/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the maps with a plain array, through growth, removal and reuse of removed slots. */
#include "base/map.h"

#include "base/map_scan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define KEYS 500

static struct esk_slice key_of(size_t i, char text[16]) {
    int length = snprintf(text, 16, "k%zu", i);
    return esk_slice(text, (size_t)length);
}

static void string_map_agrees_with_an_array(void **) {
    struct esk_map map;
    esk_map_init(&map);
    int values[2];
    void *model[KEYS] = {nullptr};
    uint32_t random = 1;
    size_t count = 0;
    for (int step = 0; step < 20000; step++) {
        random = random * 1664525u + 1013904223u;
        size_t i = (random >> 8) % KEYS;
        char text[16];
        struct esk_slice key = key_of(i, text);
        if (random >> 31) {
            void *value = &values[step & 1];
            assert_ptr_equal(esk_map_put(&map, key, value), model[i]);
            count += model[i] == nullptr;
            model[i] = value;
        } else {
            assert_ptr_equal(esk_map_remove(&map, key), model[i]);
            count -= model[i] != nullptr;
            model[i] = nullptr;
        }
        assert_int_equal(map.count, count);
    }
    assert_true(map.capacity <= 4096); /* Removed slots are reused or cleared. */
    size_t position = 0;
    size_t seen = 0;
    struct esk_slice key;
    void *value;
    while (esk_map_next(&map, &position, &key, &value)) {
        assert_ptr_equal(esk_map_get(&map, key), value);
        seen++;
    }
    assert_int_equal(seen, count);
    for (size_t i = 0; i < KEYS; i++) {
        char text[16];
        assert_ptr_equal(esk_map_get(&map, key_of(i, text)), model[i]);
    }
    esk_map_fini(&map);
}

static void string_map_keeps_its_own_keys_and_takes_empty_ones(void **) {
    struct esk_map map;
    esk_map_init(&map);
    int value;
    char key[] = "a";
    assert_null(esk_map_get(&map, esk_slice(nullptr, 0)));
    esk_map_put(&map, esk_slice(key, 1), &value);
    key[0] = 'b';
    assert_null(esk_map_get(&map, esk_slice(key, 1)));
    assert_ptr_equal(esk_map_get(&map, esk_slice_text("a")), &value);
    assert_null(esk_map_put(&map, esk_slice(nullptr, 0), &value));
    assert_ptr_equal(esk_map_get(&map, esk_slice_text("")), &value);
    esk_map_fini(&map);
}

static void u64_map_agrees_with_an_array(void **) {
    struct esk_u64_map map;
    esk_u64_map_init(&map);
    int values[2];
    void *model[KEYS] = {nullptr};
    uint32_t random = 7;
    for (int step = 0; step < 20000; step++) {
        random = random * 1664525u + 1013904223u;
        size_t i = (random >> 8) % KEYS;
        /* The keys have equal low bits, so the hash must spread them. */
        uint64_t key = (uint64_t)i << 40;
        if (random >> 31) {
            void *value = &values[step & 1];
            assert_ptr_equal(esk_u64_map_put(&map, key, value), model[i]);
            model[i] = value;
        } else {
            assert_ptr_equal(esk_u64_map_remove(&map, key), model[i]);
            model[i] = nullptr;
        }
    }
    size_t position = 0;
    size_t seen = 0;
    uint64_t key;
    void *value;
    while (esk_u64_map_next(&map, &position, &key, &value)) {
        assert_ptr_equal(model[key >> 40], value);
        seen++;
    }
    assert_int_equal(seen, map.count);
    for (size_t i = 0; i < KEYS; i++) {
        assert_ptr_equal(esk_u64_map_get(&map, (uint64_t)i << 40), model[i]);
    }
    esk_u64_map_fini(&map);
}

static void count_visit(void *, void *count) {
    ++*(int *)count;
}

/* Other keys are added and removed in bursts, so that the map grows and shrinks between the
 * steps. */
static void a_scan_in_steps_visits_lasting_entries_exactly_once(void **) {
    struct esk_map map = {0};
    int visits[KEYS / 10] = {0}, other_visits = 0;
    size_t next_key = KEYS, shrinks = 0;
    char text[16];
    for (size_t i = 0; i < KEYS / 10; i++) {
        esk_map_put(&map, key_of(i, text), &visits[i]);
    }
    uint64_t cursor = 0;
    for (size_t step = 0; esk_map_scan(&map, &cursor, count_visit, nullptr); step++) {
        size_t capacity = map.capacity, count = step % 50 == 0 ? 300 : 1;
        for (size_t round = 0; round < 300 / count; round++, next_key += count) {
            for (size_t i = 0; i < count; i++) {
                esk_map_put(&map, key_of(next_key + i, text), &other_visits);
            }
            for (size_t i = 0; i < count; i++) {
                esk_map_remove(&map, key_of(next_key + i, text));
            }
        }
        shrinks += map.capacity < capacity;
    }
    assert_true(shrinks > 0);
    for (size_t i = 0; i < KEYS / 10; i++) {
        assert_int_equal(visits[i], 1);
    }
    esk_map_fini(&map);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(string_map_agrees_with_an_array),
        cmocka_unit_test(string_map_keeps_its_own_keys_and_takes_empty_ones),
        cmocka_unit_test(a_scan_in_steps_visits_lasting_entries_exactly_once),
        cmocka_unit_test(u64_map_agrees_with_an_array),
    };
    return cmocka_run_group_tests_name("base.map", tests, nullptr, nullptr);
}
