/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parsing, stored form and modification of topic settings. */
#include "model/topic_config.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

/* Asserts that the change either yields the stored form `expected` or fails with that message. */
static struct esk_topic_config check_change(const char *before,
                                            const struct esk_topic_config_change *change,
                                            const char *expected) {
    struct esk_slice stored = esk_slice_text(before ? before : "");
    struct esk_topic_config config = {0};
    struct esk_error error;
    struct esk_buffer after;
    esk_buffer_init(&after);
    enum esk_err err =
        esk_topic_config_apply(before ? &stored : nullptr, change, &after, &config, &error);
    esk_buffer_u8(&after, 0);
    assert_string_equal(err ? error.text : (const char *)after.data, expected);
    esk_buffer_fini(&after);
    return config;
}

static void every_default_is_stored_and_read_back(void **) {
    struct esk_setting_values values;
    struct esk_buffer first, second;
    esk_buffer_init(&first);
    esk_buffer_init(&second);
    assert_int_equal(esk_setting_values_read(esk_slice(nullptr, 0), &values, nullptr), ESK_OK);
    values.given = UINT64_MAX;
    esk_setting_values_write(&values, &first);
    assert_int_equal(esk_setting_values_read(esk_buffer_slice(&first), &values, nullptr), ESK_OK);
    assert_int_equal(__builtin_popcountll(values.given), ESK_SETTING_COUNT);
    esk_setting_values_write(&values, &second);
    assert_true(esk_slice_equal(esk_buffer_slice(&first), esk_buffer_slice(&second)));
    esk_buffer_fini(&first);
    esk_buffer_fini(&second);
}

static void the_partitioner_is_fixed(void **) {
    struct esk_topic_config_change change = {0};
    esk_setting_give(&change.values, ESK_SETTING_PARTITIONER, ESK_PARTITIONER_MURMUR2);
    check_change("", &change, "partitioner is fixed when the topic is created");
    check_change("partitioner=murmur2\n", &change, "partitioner=murmur2\n");
    assert_int_equal(check_change(nullptr, &change, "partitioner=murmur2\n").partitioner,
                     ESK_PARTITIONER_MURMUR2);
}

static void a_change_sets_resets_and_leaves_the_rest(void **) {
    struct esk_topic_config_change change = {.reset = ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS)};
    esk_setting_give(&change.values, ESK_SETTING_SEGMENT_BYTES, INT32_MAX);
    struct esk_topic_config config = check_change("retention_ms=5\nsegment_ms=7\n", &change,
                                                  "segment_bytes=2147483647\nsegment_ms=7\n");
    assert_int_equal(config.retention_ms, 604800000);
    /* The value is clamped to the supported range. */
    assert_int_equal(config.segment_bytes, 1 << 30);
    assert_int_equal(config.segment_ms, 7);
    esk_setting_give(&change.values, ESK_SETTING_SEGMENT_BYTES, 4095);
    check_change("", &change, "segment_bytes must be 4096 to 2147483647");
}

static void a_policy_is_added_to_and_subtracted_from(void **) {
    struct esk_topic_config_change change = {.added = ESK_SETTING_BIT(ESK_SETTING_CLEANUP_POLICY)};
    esk_setting_give(&change.values, ESK_SETTING_CLEANUP_POLICY, ESK_CLEANUP_COMPACT);
    check_change("", &change, "cleanup_policy=delete,compact\n");
    change.subtracted = change.added;
    change.added = 0;
    check_change("cleanup_policy=delete,compact\n", &change, "cleanup_policy=delete\n");
}

static void damaged_and_unknown_settings_give_different_errors(void **) {
    const char *const damaged[] = {"segment_ms=1",
                                   "segment_ms\n",
                                   "segment_ms=\n",
                                   "segment_ms=1e3\n",
                                   "\n",
                                   "cleanup_policy=delete,\n",
                                   "segment_ms=9223372036854775808\n",
                                   "partitioner=FNV1A\n"};
    struct esk_setting_values values;
    for (size_t i = 0; i < countof(damaged); i++) {
        assert_int_equal(esk_setting_values_read(esk_slice_text(damaged[i]), &values, nullptr),
                         ESK_ERR_CORRUPT);
    }
    assert_int_equal(esk_setting_values_read(esk_slice_text("colour=red\n"), &values, nullptr),
                     ESK_ERR_VERSION);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_default_is_stored_and_read_back),
        cmocka_unit_test(the_partitioner_is_fixed),
        cmocka_unit_test(a_change_sets_resets_and_leaves_the_rest),
        cmocka_unit_test(a_policy_is_added_to_and_subtracted_from),
        cmocka_unit_test(damaged_and_unknown_settings_give_different_errors),
    };
    return cmocka_run_group_tests_name("model.topic_config", tests, nullptr, nullptr);
}
