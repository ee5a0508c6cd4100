/* SPDX-License-Identifier: Apache-2.0 */
/* Tests an empty node's promises across restarts, and the bytes of the file that holds them. */
#include "broker/cluster/joining/founding.h"

#include "support/platform/fake_disk.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define LIST "a:1,b:1,c:1"

static struct {
    struct fake_disk disk;
    struct esk_broker_options options;
    struct eski_founding founding;
} world;

static int setup(void **) {
    memset(&world, 0, sizeof(world));
    fake_disk_init(&world.disk);
    world.options.platform = &world.disk.platform;
    world.options.data_folder = "/data";
    return esk_folder_make(world.options.platform, "/data", nullptr) != ESK_OK;
}

static int teardown(void **) {
    eski_founding_fini(&world.founding);
    fake_disk_fini(&world.disk);
    return 0;
}

/* Starts the node, or starts it again with the same folder. */
static void start(const char *address, const char *list) {
    struct esk_error error;
    eski_founding_fini(&world.founding);
    world.options.cluster_address = address;
    world.options.join = list;
    assert_int_equal(eski_founding_init(&world.founding, &world.options, &error), ESK_OK);
}

static bool agrees(enum eski_founding_step step, uint64_t id) {
    const struct eski_join_params request = {
        .address = "a:1", .list = LIST, .promised = esk_uuid(0, id), .step = step};
    struct esk_error error;
    return eski_founding_answer(&world.founding, &request, &error) == ESK_OK;
}

static void a_probe_binds_nobody_and_a_promise_outlasts_a_restart(void **) {
    start("b:1", "a:1, b:1, c:1");
    assert_true(agrees(ESKI_FOUNDING_PROBE, 0));
    assert_true(agrees(ESKI_FOUNDING_PROMISE, 7));
    start("b:1", LIST);
    assert_false(agrees(ESKI_FOUNDING_PROBE, 0));
    assert_false(agrees(ESKI_FOUNDING_PROMISE, 8));
    assert_true(agrees(ESKI_FOUNDING_PROMISE, 7));
}

static void only_a_listed_node_with_the_same_list_promises(void **) {
    start("d:1", LIST);
    assert_false(agrees(ESKI_FOUNDING_PROMISE, 7));
    start("b:1", "a:1,b:1");
    assert_false(agrees(ESKI_FOUNDING_PROMISE, 7));
    start("a:1", LIST);
    assert_false(agrees(ESKI_FOUNDING_PROMISE, 7));
    start("c:1", LIST);
    assert_false(agrees(ESKI_FOUNDING_NONE, 7));
    assert_true(agrees(ESKI_FOUNDING_PROMISE, 8));
}

static void the_founder_keeps_its_id_across_a_restart(void **) {
    struct esk_error error;
    start("a:1", LIST);
    assert_int_equal(eski_founding_step(&world.founding), ESKI_FOUNDING_PROBE);
    assert_int_equal(eski_founding_begin(&world.founding, &error), ESK_OK);
    const struct esk_uuid id = world.founding.promise.cluster;
    start("a:1", LIST);
    assert_int_equal(eski_founding_step(&world.founding), ESKI_FOUNDING_PROMISE);
    assert_memory_equal(&id, &world.founding.promise.cluster, sizeof(id));
}

static void a_node_that_promised_to_another_founder_never_founds(void **) {
    start("b:1", LIST);
    assert_int_equal(eski_founding_step(&world.founding), ESKI_FOUNDING_NONE);
    assert_true(agrees(ESKI_FOUNDING_PROMISE, 7));
    start("b:1", "b:1,c:1");
    assert_int_equal(eski_founding_step(&world.founding), ESKI_FOUNDING_NONE);
}

static void the_file_has_its_golden_bytes(void **) {
    struct eski_cluster_file file;
    struct esk_buffer written = {0};
    uint8_t stored[64];
    FILE *golden = fopen("tests/golden/cluster-file-v1.bin", "rb");
    assert_non_null(golden);
    size_t size = fread(stored, 1, sizeof(stored), golden);
    fclose(golden);
    assert_true(eski_cluster_file_decode(esk_slice(stored, size), &file));
    assert_int_equal(esk_uuid_low(file.cluster), 2);
    assert_string_equal(file.address, "a:9003");
    eski_cluster_file_encode(&file, &written);
    assert_int_equal(written.size, size);
    assert_memory_equal(written.data, stored, size);
    for (size_t at = 0; at < size; at++) {
        stored[at] ^= 1;
        assert_false(eski_cluster_file_decode(esk_slice(stored, size), &file));
        stored[at] ^= 1;
    }
    esk_buffer_fini(&written);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_probe_binds_nobody_and_a_promise_outlasts_a_restart,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(only_a_listed_node_with_the_same_list_promises, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_founder_keeps_its_id_across_a_restart, setup, teardown),
        cmocka_unit_test_setup_teardown(a_node_that_promised_to_another_founder_never_founds, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(the_file_has_its_golden_bytes, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
