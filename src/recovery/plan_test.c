/* SPDX-License-Identifier: Apache-2.0 */
#include "recovery/plan.h"

#include "wire/json/writer.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void fill(struct esk_recovery_plan *plan) {
    struct esk_plan_partition *orders = esk_plan_partition(plan, "orders", 10);
    esk_plan_lose(orders, 7, 8);
    esk_plan_keep(orders, 20, 30);
    esk_plan_keep(orders, 0, 20);
    esk_plan_lose(orders, 30, ESK_PLAN_UNKNOWN_END);
    esk_plan_add_transaction(orders, (struct esk_plan_transaction){4, 25});
    orders->revives_values = true;
    esk_plan_keep(esk_plan_partition(plan, "orders", 9), 3, 3);
    esk_plan_note(plan, "Node %d is missing.", 2);
}

static void the_text_is_ordered_and_a_loss_overrides_a_kept_range(void **) {
    struct esk_recovery_plan plan = {0};
    struct esk_buffer text = {0};
    fill(&plan);
    fill(&plan);
    esk_plan_write_text(&plan, &text);
    esk_buffer_u8(&text, 0);
    assert_string_equal(
        (char *)text.data,
        "TOPIC   PARTITION  OFFSETS KEPT              OFFSETS LOST\n"
        "orders          9  none                      none\n"
        "orders         10  0-6, 8-29                 7, 30 and later, if any\n"
        "  The transaction of producer 4 from offset 25 is undecided.\n"
        "  Older values return for the keys that the lost records replaced or deleted.\n"
        "Node 2 is missing.\n");
    esk_buffer_fini(&text);
    esk_plan_fini(&plan);
}

static void another_loss_or_binding_gives_another_id(void **) {
    struct esk_recovery_plan plan = {0};
    char ids[4][ESK_PLAN_ID_BYTES];
    fill(&plan);
    esk_plan_id(&plan, ids[0]);
    fill(&plan);
    esk_plan_id(&plan, ids[1]);
    esk_plan_lose(esk_plan_partition(&plan, "orders", 10), 8, 9);
    esk_plan_id(&plan, ids[2]);
    esk_plan_bind(&plan, "1", 1);
    esk_plan_id(&plan, ids[3]);
    assert_string_equal(ids[0], ids[1]);
    assert_string_not_equal(ids[1], ids[2]);
    assert_string_not_equal(ids[2], ids[3]);
    esk_plan_fini(&plan);
}

static void json_has_exclusive_ends_and_null_for_an_unknown_one(void **) {
    struct esk_recovery_plan plan = {0};
    struct esk_buffer json = {0};
    struct esk_json_writer writer = esk_json_writer(&json);
    fill(&plan);
    esk_plan_write_json(&plan, &writer);
    esk_buffer_u8(&json, 0);
    assert_non_null(strstr((char *)json.data, "\"lost\":[{\"start_offset\":7,\"end_offset\":8},"
                                              "{\"start_offset\":30,\"end_offset\":null}]"));
    esk_buffer_fini(&json);
    esk_plan_fini(&plan);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_text_is_ordered_and_a_loss_overrides_a_kept_range),
        cmocka_unit_test(another_loss_or_binding_gives_another_id),
        cmocka_unit_test(json_has_exclusive_ends_and_null_for_an_unknown_one),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
