/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the accounts of clients in virtual time. */
#include "base/time_units.h"
#include "broker/report/clients/advice.h"
#include "broker/report/problems.h"
#include "observe/log.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define TABLE_BYTES (1u << 20)

static struct esk_clients_table *table;
static struct esk_arena arena;
static struct esk_buffer words;
static uint64_t now_s;

static uint64_t now_ns(void) {
    return now_s * ESK_NS_PER_S;
}

static int set_up(void **) {
    table = esk_clients_table_create(TABLE_BYTES, nullptr);
    now_s = 1000;
    return 0;
}

static int tear_down(void **) {
    esk_clients_table_destroy(table);
    esk_arena_fini(&arena);
    esk_buffer_fini(&words);
    arena = (struct esk_arena){0};
    words = (struct esk_buffer){0};
    return 0;
}

static struct esk_client_account *account(const char *id, const char *address) {
    const struct esk_clients_identity identity = {"shop", id, "java/4.1", address, "kafka", false};
    return esk_clients_table_open(table, &identity, now_ns()).account;
}

static void produce(const char *id, const char *address, uint64_t bytes) {
    struct esk_client_account *found = account(id, address);
    esk_clients_count_traffic(found, (uint64_t[]){1, bytes, 0}, now_ns());
    esk_clients_count_topic(found, esk_slice_text("orders"), ESK_CLIENTS_PRODUCED, bytes, now_ns());
}

static void refuse(const char *topic, const char *text, bool is_transient) {
    const struct esk_clients_error error = {.kind = "MESSAGE_TOO_LARGE",
                                            .operation = "Produce",
                                            .topic = esk_slice_text(topic),
                                            .text = esk_slice_text(text),
                                            .records = 421,
                                            .is_of_write = true,
                                            .is_transient = is_transient};
    esk_clients_count_error(account("api", "10.0.3.7"), "api", &error, now_ns());
}

/* A nullptr id selects all clients. */
static struct esk_clients_rows listed(const char *id) {
    struct esk_clients_query query = {.with_topics = true, .limit = ESK_CLIENTS_ROWS_MAX};
    query.filters[ESK_CLIENTS_ID] = id != nullptr ? esk_slice_text(id) : esk_slice(nullptr, 0);
    return esk_clients_table_read(table, &query, now_ns(), &arena);
}

static bool is_refused(void) {
    return esk_clients_error_lasts(listed("api").rows->errors, ESK_CLIENTS_LASTING_MS);
}

static void totals_cover_the_window_and_rates_the_last_minute(void **) {
    for (unsigned second = 1; second <= 1800; second++) {
        produce("api", "10.0.3.7", 1000);
        now_s++;
        const struct esk_clients_row *row = listed(nullptr).rows;
        assert_in_range(esk_clients_rate(row, row->topics->flows[ESK_CLIENTS_PRODUCED]), 999, 1001);
        assert_in_range(row->traffic[ESK_TRAFFIC_REQUESTS].total, second < 900 ? second : 900, 960);
    }
    now_s += 120;
    assert_int_equal(listed(nullptr).rows->traffic[ESK_TRAFFIC_BYTES_RECEIVED].recent, 0);
    now_s += 780;
    assert_int_equal(listed(nullptr).count, 0);
    uint64_t bytes = esk_clients_table_bytes(table);
    produce("new", "10.0.3.7", 1);
    assert_int_equal(esk_clients_table_bytes(table), bytes);
}

static void numbered_ids_are_one_source(void **) {
    char id[32];
    for (unsigned i = 0; i < 10000; i++) {
        (void)snprintf(id, sizeof id, "producer-%u", i);
        produce(id, "10.0.3.7", 1);
    }
    const struct esk_clients_rows all = listed("producer-*");
    assert_int_equal(all.count, 1);
    assert_int_equal(all.rows->traffic[ESK_TRAFFIC_REQUESTS].total, 10000);
    esk_clients_append_id(&words, all.rows);
    assert_string_equal(esk_problem_text(&words), "producer-*");
}

static void floods_stay_within_the_budget_and_displace_nobody(void **) {
    char name[32];
    produce("api", "10.0.3.7", 1);
    for (unsigned i = 0; i < 10000; i++) {
        (void)snprintf(name, sizeof name, "%ux", i);
        produce(name, "10.0.3.7", 1);
    }
    assert_int_equal(listed(nullptr).count, 65);
    assert_int_equal(listed("*").rows->traffic[ESK_TRAFFIC_REQUESTS].total, 10000 - 63);
    for (unsigned i = 0; i < 10000; i++) {
        (void)snprintf(name, sizeof name, "2001:db8::%x", i);
        produce("scanner", name, 1);
        esk_clients_count_topic(account("api", "10.0.3.7"), esk_slice_text(name),
                                ESK_CLIENTS_CONSUMED, 1, now_ns());
        refuse(name, "a leader has changed", true);
    }
    assert_in_range(esk_clients_table_bytes(table), TABLE_BYTES / 2, TABLE_BYTES);
    refuse("orders", "too large", false);
    assert_string_equal(listed("api").rows->errors->topic, "orders");
    produce("late", "10.9.9.9", 1);
    assert_string_equal(listed("late").rows->address, "*");
    now_s += 100;
    produce("api", "10.0.3.7", 1);
    now_s += 30;
    produce("late", "10.9.9.9", 1);
    assert_int_equal(listed(nullptr).count, 2);
}

static void a_refusal_lasts_after_20_seconds_and_ends_by_itself(void **) {
    for (unsigned i = 0; i < 100; i++) {
        refuse("orders", "a burst", false);
    }
    now_s += 19;
    assert_false(is_refused());
    now_s += 100;
    for (unsigned i = 0; i <= 20; i++, now_s++) {
        refuse("orders", "a batch is too large", false);
        assert_int_equal(is_refused(), i == 20);
    }
    const struct esk_clients_row *row = listed("api").rows;
    esk_clients_explain_error(&words, row, row->errors);
    assert_string_equal(esk_problem_text(&words),
                        "api (user shop, 10.0.3.7) had 50,941 records refused for topic orders in "
                        "the last 2 minutes: a batch is too large.");
    now_s += 19;
    assert_true(is_refused());
    now_s++;
    assert_false(is_refused());
}

static void transient_errors_never_last(void **) {
    for (unsigned i = 0; i < 100; i++, now_s++) {
        refuse("orders", "a leader has changed", true);
        assert_false(is_refused());
    }
    assert_true(esk_clients_error_is_transient("REBALANCE_IN_PROGRESS", false));
    assert_false(esk_clients_error_is_transient("IN_PROGRESS", false));
}

static void a_streak_is_judged_over_all_shards(void **) {
    struct esk_clients_table *shards[6];
    struct esk_clients_rows sum = {0};
    esk_clients_table_destroy(table);
    for (unsigned i = 0; i < 6; i++, now_s += 10) {
        table = shards[i] = esk_clients_table_create(TABLE_BYTES, nullptr);
        refuse("orders", i == 5 ? "the last" : "an earlier one", false);
    }
    for (unsigned i = 0; i < 6; i++) {
        table = shards[5 - i];
        assert_false(is_refused());
        const struct esk_clients_rows more = listed(nullptr);
        sum = esk_clients_rows_merge(&sum, &more, 10, &arena);
        esk_clients_table_destroy(table);
    }
    table = nullptr;
    assert_true(sum.count == 1 && sum.rows->error_count == 1 && sum.rows->errors->count == 6);
    assert_true(esk_clients_error_lasts(sum.rows->errors, ESK_CLIENTS_LASTING_MS));
    assert_string_equal(sum.rows->errors->text, "the last");
}

/* Judges the client as the status does, over several shards. */
static bool is_looping(struct esk_clients_table **shards, size_t count) {
    struct esk_clients_rows sums[2] = {0};
    for (size_t i = 0; i < 2 * count; i++) {
        const struct esk_clients_query query = {.only_troubled = i % 2 == 0, .limit = 10};
        const struct esk_clients_rows more =
            esk_clients_table_read(shards[i / 2], &query, now_ns(), &arena);
        sums[i % 2] = esk_clients_rows_merge(&sums[i % 2], &more, 10, &arena);
    }
    return sums[0].count > 0 && esk_clients_error_recurs(sums[0].rows->errors) &&
           !esk_clients_has_recovered(sums[0].rows, sums[0].rows->errors, &sums[1]);
}

static void a_crash_loop_is_reported_without_gaps_until_the_client_works(void **) {
    struct esk_clients_table *shards[5] = {table};
    for (unsigned i = 1; i < 5; i++) {
        shards[i] = esk_clients_table_create(TABLE_BYTES, nullptr);
    }
    for (unsigned attempt = 0; attempt < 8; attempt++) {
        for (unsigned connection = 0; connection < 2; connection++, now_s++) {
            table = shards[(2 * attempt + connection) % 5];
            refuse("orders", "too large", false);
        }
        produce("api", "10.0.3.7", 1);
        for (unsigned step = 0; step < 34; step++, now_s += 10) {
            table = shards[step % 5];
            produce("neighbour", "10.0.3.7", 1);
            produce("api", "10.0.3.8", 1);
            assert_int_equal(is_looping(shards, 5), attempt >= 2);
        }
    }
    table = shards[0];
    produce("api", "10.0.3.7", 1);
    assert_false(is_looping(shards, 5));
    for (unsigned i = 1; i < 5; i++) {
        esk_clients_table_destroy(shards[i]);
    }
}

static void rare_errors_are_no_crash_loop_and_a_loop_expires(void **) {
    for (unsigned i = 0; i < 8; i++, now_s += i < 6 ? 480 : 300) {
        refuse("orders", "too large", false);
        assert_int_equal(is_looping(&table, 1), i == 7);
    }
    now_s += 121;
    assert_false(is_looping(&table, 1));
}

static void a_client_that_renews_its_token_after_a_refusal_has_recovered(void **) {
    const struct esk_clients_identity nameless = {"", "api", "", "10.0.3.7", "kafka", false};
    const struct esk_clients_error error = {.kind = "UNAUTHENTICATED", .operation = "none"};
    for (unsigned i = 0; i < 5; i++, now_s += 300) {
        esk_clients_count_error(esk_clients_table_open(table, &nameless, now_ns()).account, "api",
                                &error, now_ns());
        produce("api", "10.0.3.7", 1);
        assert_false(is_looping(&table, 1));
    }
}

static void failed_handshakes_displace_no_account(void **) {
    const struct esk_clients_error error = {.kind = "TLS_REQUIRED",
                                            .operation = ESK_CLIENTS_HANDSHAKE};
    char address[32];
    produce("idle", "10.0.3.7", 1);
    for (unsigned i = 0; i < 10000; i++, now_s += i % 20 == 0) {
        (void)snprintf(address, sizeof address, "2001:db8::%x", i);
        const struct esk_clients_identity identity = {"", "", "", address, "kafka", true};
        esk_clients_count_error(esk_clients_table_open(table, &identity, now_ns()).account, "",
                                &error, now_ns());
    }
    produce("late", "10.9.9.9", 1);
    assert_string_equal(listed("late").rows->address, "10.9.9.9");
    assert_int_equal(listed("idle").count, 1);
    assert_in_range(esk_clients_table_bytes(table), TABLE_BYTES / 32, TABLE_BYTES / 8);
}

static void only_throttling_most_of_the_time_lasts(void **) {
    for (unsigned i = 0; i < 240; i++, now_s++) {
        for (unsigned connection = 0; connection < 3; connection++) {
            esk_clients_count_throttle(account("api", "::1"), i < 120 ? 400 : 900, "why", now_ns());
        }
        if (i < 120 || i > 180) {
            assert_int_equal(esk_clients_throttling_lasts(listed("api").rows, 20000), i > 180);
        }
    }
    assert_int_equal(listed("api").rows->throttled_ms.total, 120 * 400 + 120 * 900);
    now_s += 21;
    assert_false(esk_clients_throttling_lasts(listed("api").rows, 20000));
}

static void texts_lose_record_contents_and_control_characters(void **) {
    static const char *const cases[][2] = {
        {"the value of record 0: does not fit schema 1: 4711 is too large for an int",
         "the value of record 0: does not fit schema 1"},
        {"records[0].value: field 'cards.4711': must be a string", "records[0].value"},
        {"records[0].value: 'SECRET' is not a symbol of the enum E", "records[0].value"},
        {"invalid JSON at byte 9: duplicate key 'SECRET'", "invalid JSON at byte 9"},
        {"not found: topic 'a' does not exist", "not found: topic 'a' does not exist"},
        {"a\nb\xff\xc3\xa9", "a?b?\xc3\xa9"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        refuse("orders", cases[i][0], false);
        assert_string_equal(listed("api").rows->errors->text, cases[i][1]);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(totals_cover_the_window_and_rates_the_last_minute),
        TEST(numbered_ids_are_one_source),
        TEST(floods_stay_within_the_budget_and_displace_nobody),
        TEST(a_refusal_lasts_after_20_seconds_and_ends_by_itself),
        TEST(transient_errors_never_last),
        TEST(a_streak_is_judged_over_all_shards),
        TEST(a_crash_loop_is_reported_without_gaps_until_the_client_works),
        TEST(rare_errors_are_no_crash_loop_and_a_loop_expires),
        TEST(a_client_that_renews_its_token_after_a_refusal_has_recovered),
        TEST(failed_handshakes_displace_no_account),
        TEST(only_throttling_most_of_the_time_lasts),
        TEST(texts_lose_record_contents_and_control_characters),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
