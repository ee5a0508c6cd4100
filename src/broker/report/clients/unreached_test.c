/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the evidence on advertised addresses with two nodes, in virtual time. Every client is
 * called "rdkafka". */
#include "broker/report/clients/unreached.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum verdict { NOTHING, REMARK, WARNING };

static struct esk_referrals *nodes[2];
static uint64_t now_ms, started_ms;
static const char *listener;

static int set_up(void **) {
    nodes[0] = esk_referrals_create();
    nodes[1] = esk_referrals_create();
    now_ms = 1000000;
    started_ms = 0;
    listener = "kafka";
    return 0;
}

static int tear_down(void **) {
    esk_referrals_destroy(nodes[0]);
    esk_referrals_destroy(nodes[1]);
    return 0;
}

static struct esk_referred_client client_at(const char *host) {
    return (struct esk_referred_client){esk_slice_text(listener), esk_slice_text("rdkafka"),
                                        esk_slice_text(host)};
}

/* The client asks `node` once a second, and is sent to node 2. */
static void ask(const char *host, uint32_t node, enum esk_referral_kind kind, unsigned count) {
    const struct esk_referral referral = {
        .client = client_at(host), .kind = kind, .node = 2, .address = esk_slice_text("n2:9092")};
    for (unsigned i = 0; i < count; i++, now_ms += 1000) {
        esk_referrals_add(nodes[node - 1], &referral, now_ms);
    }
}

static void arrive(const char *host, uint32_t node) {
    const struct esk_referred_client client = client_at(host);
    esk_referrals_arrive(nodes[node - 1], &client, now_ms);
}

static enum verdict verdict_on(const char *host) {
    const struct esk_clients_row row = {
        .client_id = "rdkafka", .address = host, .protocol = "kafka"};
    struct esk_arena arena = {0};
    struct esk_referral_report reports[2];
    for (uint32_t i = 0; i < 2; i++) {
        reports[i] = esk_referrals_report(nodes[i], now_ms - started_ms, now_ms, &arena);
        reports[i].node = i + 1;
    }
    const struct esk_unreached_list own =
        esk_unreached_of_row(esk_unreached_find(reports, 2, &arena), &row);
    enum verdict verdict = own.count == 0 ? NOTHING : own.items->is_warning ? WARNING : REMARK;
    assert_in_range(own.count, 0, 1);
    esk_arena_fini(&arena);
    return verdict;
}

static void a_client_that_may_be_idle_gets_a_remark_until_it_arrives(void **) {
    ask("a", 1, ESK_REFERRAL_BROKER, 1);
    assert_int_equal(verdict_on("a"), REMARK);
    ask("a", 1, ESK_REFERRAL_LEADER, 60);
    assert_int_equal(verdict_on("a"), REMARK);
    arrive("a", 2);
    assert_int_equal(verdict_on("a"), NOTHING);
}

static void a_producer_need_not_use_every_leader(void **) {
    ask("a", 1, ESK_REFERRAL_LEADER, 2);
    arrive("a", 1);
    assert_int_equal(verdict_on("a"), NOTHING);
    ask("a", 1, ESK_REFERRAL_LEADER, 60);
    assert_int_equal(verdict_on("a"), WARNING);
    arrive("b", 2);
    assert_int_equal(verdict_on("a"), REMARK);
}

static void a_periodic_refresh_raises_no_warning(void **) {
    for (unsigned i = 0; i < 40; i++, now_ms += 4000) {
        ask("a", 1, ESK_REFERRAL_LEADER, 1);
        arrive("a", 1);
    }
    assert_int_equal(verdict_on("a"), REMARK);
}

static void arrivals_and_referrals_expire(void **) {
    ask("a", 1, ESK_REFERRAL_COORDINATOR, 60);
    arrive("a", 2);
    ask("a", 1, ESK_REFERRAL_COORDINATOR, 3);
    assert_int_equal(verdict_on("a"), NOTHING);
    ask("a", 1, ESK_REFERRAL_COORDINATOR, 60);
    assert_int_equal(verdict_on("a"), WARNING);
    now_ms += ESK_REFERRAL_PAUSE_MS_MAX;
    assert_int_equal(verdict_on("a"), NOTHING);
    now_ms += ESK_CLIENTS_WINDOW_MS;
    assert_int_equal(verdict_on("a"), NOTHING);
    ask("a", 1, ESK_REFERRAL_LEADER, 1);
    assert_int_equal(verdict_on("a"), REMARK);
}

static void namesakes_neither_hide_a_fault_nor_add_up_to_one(void **) {
    for (char host[] = "b"; host[0] <= 'z'; host[0]++) {
        ask(host, 1, ESK_REFERRAL_COORDINATOR, 1);
    }
    assert_int_equal(verdict_on("b"), REMARK);
    ask("a", 1, ESK_REFERRAL_COORDINATOR, 60);
    arrive("b", 2);
    listener = "inside";
    arrive("a", 2);
    assert_int_equal(verdict_on("a"), WARNING);
    assert_int_equal(verdict_on("b"), NOTHING);
}

static void a_client_with_another_host_at_the_node_raises_no_warning(void **) {
    ask("a", 1, ESK_REFERRAL_COORDINATOR, 60);
    arrive("translated", 2);
    assert_int_equal(verdict_on("a"), REMARK);
    ask("translated", 2, ESK_REFERRAL_LEADER, 1);
    assert_int_equal(verdict_on("a"), REMARK);
}

static void forgotten_arrivals_accuse_nobody(void **) {
    ask("a", 1, ESK_REFERRAL_COORDINATOR, 60);
    started_ms = now_ms;
    assert_int_equal(verdict_on("a"), NOTHING);
    for (unsigned i = 0; i < 5000; i++) {
        char host[16];
        (void)snprintf(host, sizeof host, "%u", i);
        arrive(host, 2);
    }
    now_ms += 20000;
    ask("a", 1, ESK_REFERRAL_COORDINATOR, 60);
    assert_int_equal(verdict_on("a"), WARNING);
    arrive("a", 2);
    assert_int_equal(verdict_on("a"), NOTHING);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_client_that_may_be_idle_gets_a_remark_until_it_arrives),
        TEST(a_producer_need_not_use_every_leader),
        TEST(a_periodic_refresh_raises_no_warning),
        TEST(arrivals_and_referrals_expire),
        TEST(namesakes_neither_hide_a_fault_nor_add_up_to_one),
        TEST(a_client_with_another_host_at_the_node_raises_no_warning),
        TEST(forgotten_arrivals_accuse_nobody),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
