/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the shares under small and large limits, and the retry of opens that lack a descriptor. */
#include "platform/descriptors.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <string.h>

#include <cmocka.h>

static void shares_fit_into_the_limit(void **) {
    const uint64_t limits[] = {64, 256, 512, 1024, 4096, 65536, 1u << 20, UINT64_MAX};
    for (size_t i = 0; i < countof(limits); i++) {
        for (uint32_t shards = 1; shards <= 256; shards *= 4) {
            struct esk_descriptors parts = esk_descriptors_divide(limits[i], shards);
            uint64_t sum = (uint64_t)parts.connections + parts.administration + parts.segments;
            assert_true(sum < limits[i]);
            assert_true(parts.segments >= 4 && parts.connections >= 4);
            assert_true(parts.segments <= 1024 * shards);
        }
    }
    struct esk_descriptors small = esk_descriptors_divide(256, 1);
    assert_true(small.connections > 100 && small.segments > 40);
}

struct scarce {
    struct esk_platform platform;
    unsigned refusals; /* The number of calls that will still fail. */
    unsigned closable;
    unsigned pauses;
    unsigned calls;
};

static enum esk_err refuse(struct esk_platform *platform, struct esk_error *error) {
    struct scarce *scarce = (struct scarce *)platform;
    scarce->calls++;
    if (scarce->refusals == 0) {
        return ESK_OK;
    }
    scarce->refusals--;
    return esk_fail(error, ESK_ERR_LIMIT, "no descriptor");
}

static enum esk_err scarce_open(struct esk_platform *platform, const char *, unsigned,
                                struct esk_file **file, struct esk_error *error) {
    *file = nullptr;
    return refuse(platform, error);
}

static enum esk_err scarce_sync(struct esk_platform *platform, const char *,
                                struct esk_error *error) {
    return refuse(platform, error);
}

static enum esk_err scarce_list(struct esk_platform *platform, const char *,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error) {
    enum esk_err err = refuse(platform, error);
    return err == ESK_OK ? visit(context, "name", false) : err;
}

static void scarce_pause(struct esk_platform *platform, uint64_t) {
    ((struct scarce *)platform)->pauses++;
}

static bool relieve(void *context) {
    struct scarce *scarce = context;
    scarce->closable -= scarce->closable > 0;
    return scarce->closable > 0;
}

static enum esk_err count_name(void *context, const char *name, bool) {
    unsigned *count = context;
    assert_string_equal(name, "name");
    (*count)++;
    return ESK_ERR_LIMIT; /* This failure comes from the visitor, not from the open. */
}

static void an_open_without_a_descriptor_is_tried_again(void **) {
    static const struct esk_platform_ops ops = {.file_open = scarce_open,
                                                .folder_sync = scarce_sync,
                                                .folder_list = scarce_list,
                                                .pause = scarce_pause};
    struct scarce scarce = {.platform = {.ops = &ops}, .refusals = 5, .closable = 3};
    struct esk_platform *guard = esk_descriptors_guard_create(&scarce.platform, relieve, &scarce);
    struct esk_file *file;
    assert_int_equal(esk_file_open(guard, "x", ESK_FILE_READ, &file, nullptr), ESK_OK);
    assert_int_equal(scarce.calls, 6);
    /* Two retries needed no pause, because a file was closed. */
    assert_int_equal(scarce.pauses, 3);
    scarce.refusals = 2;
    assert_int_equal(esk_folder_sync(guard, "x", nullptr), ESK_OK);
    scarce.refusals = 2;
    unsigned names = 0;
    assert_int_equal(esk_folder_list(guard, "x", count_name, &names, nullptr), ESK_ERR_LIMIT);
    assert_int_equal(names, 1);
    scarce.refusals = UINT32_MAX;
    struct esk_error error = {0};
    assert_int_equal(esk_file_open(guard, "x", ESK_FILE_READ, &file, &error), ESK_ERR_LIMIT);
    assert_non_null(strstr(error.text, "no descriptor"));
    esk_descriptors_guard_destroy(guard);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(shares_fit_into_the_limit),
        cmocka_unit_test(an_open_without_a_descriptor_is_tried_again),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
