/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that an entry above the cluster's feature level is refused where it is proposed, even if
 * its caller has not checked the level. */
#include "support/broker/scene.h"

#include "broker/core/broker_private.h"
#include "broker/metadata/changes.h"

static enum esk_err outcome;

static int setup(void **state) {
    struct scene *scene = *state = scene_create();
    start(scene);
    return 0;
}

static enum esk_err decide_alias(struct esk_change *change, const struct esk_catalogue *catalogue,
                                 struct esk_catalogue_change *entry, struct esk_error *error) {
    (void)change;
    (void)catalogue;
    (void)error;
    *entry = esk_schema_settings_entry(esk_slice_text("a"),
                                       (struct esk_schema_settings){.alias = esk_slice_text("b")});
    return ESK_OK;
}

static void changed(struct esk_change *change, enum esk_err err) {
    (void)change;
    outcome = err;
}

static void submitted(struct esk_submit *submit, enum esk_err err) {
    (void)submit;
    outcome = err;
}

static void the_catalogue_refuses_a_newer_kind(void **state) {
    struct scene *scene = *state;
    for (unsigned level = ESK_LEVEL_COMMIT_EXPIRY - 1; level <= ESK_LEVEL_COMMIT_EXPIRY; level++) {
        struct esk_change change = {.decide = decide_alias, .done = changed};
        atomic_store(&scene->broker->feature_level, level);
        outcome = ESK_ERR_IO;
        esk_change_submit(shard(scene, 0), &change);
        run_all(scene->world);
        assert_int_equal(outcome, level == ESK_LEVEL_COMMIT_EXPIRY ? ESK_OK : ESK_ERR_CONFLICT);
    }
}

static void an_offset_partition_refuses_a_newer_kind(void **state) {
    struct scene *scene = *state;
    struct esk_log_shard *log = eski_owner(scene->broker, ESK_FIRST_OFFSET_GROUP)->owned->log;
    for (unsigned level = ESK_LEVEL_COMMIT_EXPIRY - 1; level <= ESK_LEVEL_COMMIT_EXPIRY; level++) {
        struct esk_submit submit = {.kind = ESK_ENTRY_OFFSETS,
                                    .strict = true,
                                    .block = esk_offsets_expiry_started_payload(5),
                                    .done = submitted};
        atomic_store(&scene->broker->feature_level, level);
        outcome = ESK_ERR_IO;
        esk_partition_submit(esk_log_shard_find(log, ESK_FIRST_OFFSET_GROUP), &submit);
        run_all(scene->world);
        assert_int_equal(outcome, level == ESK_LEVEL_COMMIT_EXPIRY ? ESK_OK : ESK_ERR_UNAVAILABLE);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_catalogue_refuses_a_newer_kind, setup, teardown),
        cmocka_unit_test_setup_teardown(an_offset_partition_refuses_a_newer_kind, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
