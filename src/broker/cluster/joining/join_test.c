/* SPDX-License-Identifier: Apache-2.0 */
/* Decides a join request from the address at which node 2 is joining, with another run's token. */
#include "broker/cluster/joining/join_private.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static enum esk_err decide(uint32_t first_later_id, struct esk_catalogue_change *entry) {
    static char none[] = "", address[] = "two:1";
    struct esk_catalogue catalogue;
    struct esk_error error;
    struct eski_join_admission admission = {
        .join_params = {.token = 5, .address = address, .first_later_id = first_later_id}};
    esk_catalogue_init(&catalogue, 17);
    catalogue.nodes.all[catalogue.nodes.count++] = (struct esk_node){.id = 2,
                                                                     .state = ESK_NODE_JOINING,
                                                                     .level = 1,
                                                                     .token = 6,
                                                                     .address = address,
                                                                     .rack = none,
                                                                     .http = none,
                                                                     .binary = none,
                                                                     .kafka = none};
    enum esk_err err = eski_join_admission_decide(&admission.change, &catalogue, entry, &error);
    assert_int_equal(admission.replica, 0);
    catalogue.nodes.count = 0;
    esk_catalogue_fini(&catalogue);
    return err;
}

static void an_earlier_attempt_is_removed(void **state) {
    struct esk_catalogue_change entry = {0};
    (void)state;
    assert_int_equal(decide(3, &entry), ESK_OK);
    assert_int_equal(entry.node_described.node, 2);
    assert_int_equal(entry.node_described.state, ESK_NODE_REMOVING);
}

static void a_node_newer_than_the_join_request_stays(void **) {
    struct esk_catalogue_change entry = {0};
    assert_int_equal(decide(0, &entry), ESK_ERR_UNAVAILABLE);
    assert_int_equal(decide(2, &entry), ESK_ERR_UNAVAILABLE);
    assert_int_equal(entry.kind, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_earlier_attempt_is_removed),
        cmocka_unit_test(a_node_newer_than_the_join_request_stays),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
