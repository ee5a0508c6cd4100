/* SPDX-License-Identifier: Apache-2.0 */
/* Tests prefix matching against the documented examples and a naive model, the inclusion of one
 * action in another, and the rejection of invalid grants. */
#include "security/grants.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static bool covers(const char *prefix, const char *topic) {
    return esk_prefix_covers(esk_slice_text(prefix), esk_slice_text(topic));
}

static void a_prefix_covers_the_topic_and_those_below_it(void **) {
    assert_true(covers("orders", "orders"));
    assert_true(covers("orders", "orders.eu"));
    assert_true(covers("orders", "orders-archive"));
    assert_true(covers("orders", "orders_old"));
    assert_false(covers("orders", "ordersecret"));
    assert_false(covers("orders", "order"));
    assert_true(covers("orders.", "orders.eu"));
    assert_true(covers("orders.", "orders."));
    assert_true(covers("orders.", "orders.eucalyptus"));
    assert_false(covers("orders.", "orders"));
    assert_false(covers("orders.", "orders-eu"));
    assert_true(covers("*", "anything"));
    assert_false(covers("", "anything"));
}

/* Implements the documented rule naively, by building each prefix that a covered topic may have. */
static bool model(const char *prefix, const char *topic) {
    char beginning[32];
    if (strcmp(prefix, "*") == 0 || strcmp(prefix, topic) == 0) {
        return true;
    }
    size_t size = strlen(prefix);
    if (size > 0 && strchr(".-_", prefix[size - 1]) && strncmp(topic, prefix, size) == 0) {
        return true;
    }
    for (const char *separator = ".-_"; *separator && size > 0; separator++) {
        (void)snprintf(beginning, sizeof beginning, "%s%c", prefix, *separator);
        if (strncmp(topic, beginning, strlen(beginning)) == 0) {
            return true;
        }
    }
    return false;
}

static void random_name(char name[8], const char *letters, size_t size_max) {
    size_t size = (size_t)rand() % (size_max + 1);
    for (size_t i = 0; i < size; i++) {
        name[i] = letters[(size_t)rand() % strlen(letters)];
    }
    name[size] = '\0';
}

static void prefix_matching_agrees_with_a_naive_model(void **) {
    unsigned covered = 0;
    srand(7);
    for (unsigned i = 0; i < 300000; i++) {
        char prefix[8];
        char topic[8];
        random_name(prefix, "ab.-_", 4);
        random_name(topic, "ab.-_", 6);
        if (i % 50 == 0) {
            strcpy(prefix, "*");
        }
        if (*topic == '\0') { /* A topic name cannot be empty. */
            strcpy(topic, "a");
        }
        covered += covers(prefix, topic);
        if (covers(prefix, topic) != model(prefix, topic)) {
            fail_msg("prefix '%s', topic '%s'", prefix, topic);
        }
    }
    assert_in_range(covered, 10000, 290000); /* Both results must occur often. */
}

static void read_is_part_of_write_and_both_of_admin(void **) {
    const struct esk_slice topic = esk_slice_text("orders.eu");
    for (enum esk_action has = ESK_ACTION_READ; has <= ESK_ACTION_ADMIN; has++) {
        const struct esk_grant grants[] = {
            {ESK_ACTION_READ, esk_slice_text("other")},
            {has, has == ESK_ACTION_ADMIN ? esk_slice_text("*") : esk_slice_text("orders")},
        };
        for (enum esk_action asked = ESK_ACTION_READ; asked <= ESK_ACTION_ADMIN; asked++) {
            assert_int_equal(esk_grants_allow(grants, 2, asked, topic), asked <= has);
        }
    }
    assert_false(esk_grants_allow(nullptr, 0, ESK_ACTION_READ, topic));
}

static void invalid_grants_are_refused_with_the_field_name(void **) {
    char long_prefix[ESK_GRANT_PREFIX_BYTES_MAX + 2];
    memset(long_prefix, 'a', sizeof long_prefix - 1);
    long_prefix[sizeof long_prefix - 1] = '\0';
    const struct {
        enum esk_action action;
        const char *prefix;
        bool valid;
    } examples[] = {
        {ESK_ACTION_READ, "orders", true},
        {ESK_ACTION_WRITE, "orders.", true},
        {ESK_ACTION_ADMIN, "*", true},
        {ESK_ACTION_READ, "*", true},
        {ESK_ACTION_READ, long_prefix + 1, true},
        {ESK_ACTION_READ, long_prefix, false},
        {ESK_ACTION_READ, "", false},
        {ESK_ACTION_ADMIN, "orders", false},
        {ESK_ACTION_READ, "orders*", false},
        {ESK_ACTION_READ, "a b", false},
        {ESK_ACTION_READ, "\xc3\xa9", false},
    };
    for (size_t i = 0; i < countof(examples); i++) {
        const struct esk_grant grant = {examples[i].action, esk_slice_text(examples[i].prefix)};
        struct esk_error error = {0};
        enum esk_err err = esk_grant_check(&grant, &error);
        assert_int_equal(err, examples[i].valid ? ESK_OK : ESK_ERR_INVALID);
        assert_int_equal(strncmp(error.text, "topic_prefix", 12) == 0, !examples[i].valid);
    }
    const struct esk_grant nul = {ESK_ACTION_READ, esk_slice("a\0b", 3)};
    assert_int_equal(esk_grant_check(&nul, nullptr), ESK_ERR_INVALID);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_prefix_covers_the_topic_and_those_below_it),
        cmocka_unit_test(prefix_matching_agrees_with_a_naive_model),
        cmocka_unit_test(read_is_part_of_write_and_both_of_admin),
        cmocka_unit_test(invalid_grants_are_refused_with_the_field_name),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
