/* SPDX-License-Identifier: Apache-2.0 */
/* Tests ACLs in the catalogue: their entries, and the installation of a snapshot. */
#include "catalogue/catalogue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define FIRST_TOPIC_GROUP 17

static struct esk_acl deny(const char *topic) {
    return (struct esk_acl){ESK_RESOURCE_TOPIC, ESK_PATTERN_LITERAL,   ESK_ACL_READ,
                            ESK_ACL_DENY,       esk_slice_text(topic), esk_slice_text("User:*"),
                            esk_slice_text("*")};
}

static enum esk_err apply(struct esk_catalogue *catalogue, struct esk_acl acl, bool adds) {
    struct esk_buffer list = {0};
    esk_acl_encode(&acl, &list);
    struct esk_catalogue_change change = {.kind = ESK_CATALOGUE_ACLS_ADDED,
                                          .acls_added = {esk_buffer_slice(&list)}};
    if (!adds) {
        change = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_ACLS_REMOVED,
                                               .acls_removed = {esk_buffer_slice(&list)}};
    }
    struct esk_block *payload = esk_catalogue_payload(&change);
    enum esk_err err =
        esk_catalogue_apply(catalogue, esk_slice(payload->data, payload->size), nullptr, nullptr);
    esk_block_release(payload);
    esk_buffer_fini(&list);
    return err;
}

static void entries_can_be_repeated_and_an_invalid_acl_is_corrupt(void **) {
    struct esk_catalogue catalogue;
    esk_catalogue_init(&catalogue, FIRST_TOPIC_GROUP);
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(apply(&catalogue, deny("a"), i < 2), ESK_OK);
        assert_int_equal(esk_acl_table_count(catalogue.acls.table), i < 2);
    }
    assert_int_equal(apply(&catalogue, deny(""), true), ESK_ERR_CORRUPT);
    esk_catalogue_fini(&catalogue);
}

static void apply_payload(void *catalogue, struct esk_slice payload) {
    assert_int_equal(esk_catalogue_apply(catalogue, payload, nullptr, nullptr), ESK_OK);
}

static void a_snapshot_replaces_the_acls_of_the_same_table_in_one_step(void **) {
    struct esk_catalogue source, copy;
    const struct esk_acl old = deny("old"), new = deny("new");
    esk_catalogue_init(&source, FIRST_TOPIC_GROUP);
    esk_catalogue_init(&copy, FIRST_TOPIC_GROUP);
    assert_int_equal(apply(&source, new, true), ESK_OK);
    assert_int_equal(apply(&copy, old, true), ESK_OK);
    const struct esk_acl_table *table = copy.acls.table;
    uint64_t version = esk_acl_table_version(table);
    esk_catalogue_install_snapshot_begin(&copy);
    source.machine.ops->snapshot(&source.machine, apply_payload, &copy);
    assert_true(esk_acl_table_has(table, &old) && !esk_acl_table_has(table, &new));
    esk_catalogue_install_snapshot_end(&copy);
    assert_true(!esk_acl_table_has(table, &old) && esk_acl_table_has(table, &new));
    assert_true(esk_acl_table_version(table) > version);
    esk_catalogue_fini(&source);
    esk_catalogue_fini(&copy);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(entries_can_be_repeated_and_an_invalid_acl_is_corrupt),
        cmocka_unit_test(a_snapshot_replaces_the_acls_of_the_same_table_in_one_step),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
