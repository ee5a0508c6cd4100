/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that an entry above the cluster's feature level is refused where it is proposed, even if
 * its caller has not checked the level. */
#include "support/broker/scene.h"

#include "broker/core/broker_private.h"

static enum esk_err outcome;

static int setup(void **state) {
    struct scene *scene = *state = scene_create();
    start(scene);
    return 0;
}

static void submitted(struct esk_submit *, enum esk_err err) {
    outcome = err;
}

static void an_offset_partition_refuses_a_newer_kind(void **state) {
    struct scene *scene = *state;
    struct esk_log_shard *log = eski_owner(scene->broker, ESK_FIRST_OFFSET_GROUP)->owned->log;
    for (unsigned level = ESK_BASELINE_LEVEL; level <= ESK_FEATURE_LEVEL; level++) {
        struct esk_submit submit = {
            .kind = ESK_ENTRY_OFFSETS,
            .strict = true,
            .block = esk_offsets_topic_started_payload(esk_slice_text("g"), false, 100, 1),
            .done = submitted};
        atomic_store(&scene->broker->feature_level, level);
        outcome = ESK_ERR_IO;
        esk_partition_submit(esk_log_shard_find(log, ESK_FIRST_OFFSET_GROUP), &submit);
        run_all(scene->world);
        assert_int_equal(outcome, level == ESK_FEATURE_LEVEL ? ESK_OK : ESK_ERR_UNAVAILABLE);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(an_offset_partition_refuses_a_newer_kind, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
