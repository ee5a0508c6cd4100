/* SPDX-License-Identifier: Apache-2.0 */
/* Advances the timer from inside the calls of a fake disk, and checks the age that it reports. */
#include "platform/disk_timer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct esk_platform *timer;
static uint32_t waited_ms; /* The sum of the ages that the timer has reported. */

static void pass_ms(uint32_t ms) {
    waited_ms += esk_disk_timer_advance(timer, ms).oldest_ms;
}

static void close_slowly(struct esk_file *) {
    pass_ms(7);
}

static enum esk_err open_file(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    static const struct esk_file_ops ops = {.close = close_slowly};
    static struct esk_file only = {.ops = &ops};
    (void)platform, (void)path, (void)flags, (void)error;
    *file = &only;
    return ESK_OK;
}

static enum esk_err list_slowly(struct esk_platform *platform, const char *path,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error) {
    (void)platform, (void)error;
    pass_ms(1);
    enum esk_err err = visit(context, path, false);
    pass_ms(20);
    return err;
}

static enum esk_err visit_slowly(void *context, const char *name, bool is_folder) {
    (void)context, (void)name, (void)is_folder;
    pass_ms(300);
    return ESK_ERR_CORRUPT;
}

static void create_timer(void) {
    static const struct esk_platform_ops ops = {.file_open = open_file, .folder_list = list_slowly};
    static struct esk_platform disk = {.ops = &ops};
    timer = esk_disk_timer_create(&disk);
    waited_ms = 0;
}

static void expect_waited_ms(uint32_t ms) {
    pass_ms(4000); /* No call is in progress. */
    assert_int_equal(waited_ms, ms);
    esk_disk_timer_destroy(timer);
}

static void a_close_is_timed(void **) {
    struct esk_file *file = nullptr;
    create_timer();
    assert_int_equal(esk_file_open(timer, "file", ESK_FILE_READ, &file, nullptr), ESK_OK);
    esk_file_close(file);
    expect_waited_ms(7);
}

static void a_listing_is_timed_without_its_visitor(void **) {
    create_timer();
    assert_int_equal(esk_folder_list(timer, "folder", visit_slowly, nullptr, nullptr),
                     ESK_ERR_CORRUPT);
    expect_waited_ms(21);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_close_is_timed),
        cmocka_unit_test(a_listing_is_timed_without_its_visitor),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
