/* SPDX-License-Identifier: Apache-2.0 */
/* Tests each finding beside the most similar healthy behaviour. Every test begins with a group of
 * one member, whose commit has stood before unread records for an hour. */
#include "broker/report/groups/diagnosis.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define MINUTE INT64_C(60000)
#define HOUR (60 * MINUTE)
#define NOW (1000 * HOUR)
#define BIT(kind) (1U << ESK_FINDING_##kind)
#define EXPECT(bits) assert_int_equal(findings(), bits)

static const char *topics[] = {"t"};
static struct esk_offset_view offsets[2];
static struct esk_commit_lag lags[2];
static struct esk_fetch_position positions[2];
static struct esk_group_fetch fetches[2];
static struct esk_group_view view;
static struct esk_group_lag lag;
static struct esk_group_facts facts;

static void commit_ago(int64_t age_ms) {
    offsets[0] = (struct esk_offset_view){
        .topic = "t", .offset = 10, .time_ms = NOW - age_ms, .unchanged_ms = (uint64_t)age_ms};
}

static int set_up(void **) {
    commit_ago(HOUR);
    lags[0] = (struct esk_commit_lag){
        .is_known = true, .has_readable = true, .lag = {.records = 500, .age_ms = HOUR}};
    lags[1] = (struct esk_commit_lag){0};
    view = (struct esk_group_view){.name = "g",
                                   .kind = ESK_GROUP_CLASSIC,
                                   .member_count = 1,
                                   .has_rates = true,
                                   .topics = topics,
                                   .topic_count = 1,
                                   .offsets = offsets,
                                   .offset_count = 1,
                                   .signs = {.now_ms = NOW, .reader_count = 1}};
    lag = (struct esk_group_lag){.total = lags[0].lag, .commits = lags};
    facts = (struct esk_group_facts){&view, &lag, fetches, .stuck_after_ms = 5 * MINUTE};
    return 0;
}

/* Adds a connection that has read everything for an hour. */
static struct esk_fetch_position *add_reader(void) {
    struct esk_fetch_position *position = &positions[facts.fetch_count];
    *position = (struct esk_fetch_position){.first_offset = 10,
                                            .asked_offset = 510,
                                            .next_offset = 510,
                                            .opened_ms = HOUR,
                                            .served_ms = HOUR};
    fetches[facts.fetch_count++] = (struct esk_group_fetch){"t", 0, position};
    return position;
}

static unsigned findings(void) {
    const struct esk_group_diagnosis diagnosis = esk_group_diagnose(&facts);
    unsigned bits = 0;
    for (unsigned kind = 0; kind < ESK_FINDING_COUNT; kind++) {
        bits |= (unsigned)diagnosis.findings[kind].is_found << kind;
    }
    return bits;
}

static void an_unknown_lag_leads_to_no_finding(void **) {
    EXPECT(BIT(STUCK));
    lags[0].is_known = false;
    lags[0].start_offset = 3000000000;
    lags[0].lag.retention_percent = 99;
    EXPECT(0);
    view.kind = ESK_GROUP_SHARE;
    offsets[0].signs = &(struct esk_partition_signs){
        .available = 1, .asked_age_ms = HOUR, .delivered_age_ms = HOUR};
    EXPECT(0);
}

static void a_stall_begins_when_both_the_commit_and_the_record_are_there(void **) {
    commit_ago(MINUTE); /* A first commit, or a seek, in an old backlog. */
    EXPECT(0);
    assert_false(esk_group_needs_fetches(&facts));
    offsets[0].unchanged_ms = HOUR; /* Java's consumer repeats its commit. */
    EXPECT(BIT(STUCK));
    assert_true(esk_group_needs_fetches(&facts));
    lags[0].lag.age_ms = MINUTE;
    EXPECT(0);
}

static void a_member_that_keeps_fetching_is_healthy(void **) {
    struct esk_fetch_position *own = add_reader();
    EXPECT(BIT(COMMITS_RARELY));
    own->asked_ms = HOUR / 2;
    EXPECT(BIT(STUCK));
    add_reader(); /* Another application with the same client id. */
    EXPECT(BIT(STUCK));
    view.signs.rebalanced_ms = NOW - HOUR / 2; /* The partition went to another member. */
    EXPECT(BIT(COMMITS_RARELY));
}

static void fetches_excuse_a_missing_commit_only_for_a_time(void **) {
    add_reader();
    commit_ago(2 * HOUR);
    EXPECT(BIT(COMMITS_RARELY)); /* There was nothing to commit in the first hour. */
    lags[0].lag.age_ms = 2 * HOUR;
    EXPECT(BIT(STUCK));
    facts.stuck_after_ms = 3 * HOUR;
    EXPECT(0);
    facts.stuck_after_ms = 10000;
    commit_ago(16 * MINUTE);
    EXPECT(BIT(COMMITS_RARELY));
    commit_ago(17 * MINUTE);
    EXPECT(BIT(STUCK));
}

static void only_lasting_restarts_without_a_commit_are_reported(void **) {
    view.offset_count = view.member_count = 0;
    view.protocol_type = esk_slice_text("consumer");
    view.signs.is_new = true;
    view.signs.rebalanced_ms = NOW;
    view.signs.restarts = (struct esk_restarts){4, NOW - 10 * MINUTE, NOW};
    EXPECT(0);
    view.signs.restarts = (struct esk_restarts){9, NOW - MINUTE, NOW};
    EXPECT(0);
    view.signs.restarts.count = 10;
    EXPECT(BIT(ENDS_UNCOMMITTED));
    view.signs.now_ms = NOW + HOUR;
    EXPECT(0);
    view.signs.now_ms = NOW;
    view.member_count = 1;
    add_reader()->first_offset = 510; /* It has nothing to read. */
    EXPECT(0);
    positions[0].first_offset = 0;
    EXPECT(BIT(ENDS_UNCOMMITTED));
    view.protocol_type = esk_slice_text("connect");
    EXPECT(0);
}

static void fetches_do_not_excuse_a_group_that_used_to_commit_often(void **) {
    add_reader();
    commit_ago(5 * MINUTE);
    offsets[0].interval_ms = 6000;
    EXPECT(BIT(STUCK));
    offsets[0].interval_ms = 10 * MINUTE;
    EXPECT(BIT(COMMITS_RARELY));
    offsets[0].unchanged_ms = 20 * MINUTE;
    EXPECT(BIT(STUCK));
}

static void a_long_interval_between_commits_fades(void **) {
    struct esk_commits commits = {0};
    esk_commits_change(&commits, &(struct esk_committed){.time_ms = NOW - HOUR}, 1);
    assert_int_equal(esk_committed_interval_ms(commits.items), 0);
    for (uint32_t i = 1; i <= 30; i++) {
        esk_commits_change(
            &commits, &(struct esk_committed){.offset = i, .time_ms = NOW + i * INT64_C(5000)}, 1);
        assert_int_equal(esk_committed_interval_ms(commits.items) > HOUR / 2, i <= 3);
    }
    assert_int_equal(esk_committed_interval_ms(commits.items), 6000);
    esk_commits_fini(&commits);
}

static void a_crash_loop_without_a_commit_must_get_the_same_records(void **) {
    view.offset_count = view.member_count = 0;
    view.protocol_type = esk_slice_text("consumer");
    view.signs.is_new = true;
    view.signs.restarts = (struct esk_restarts){9, NOW - 10 * MINUTE, NOW};
    add_reader()->ended_count = 1;
    add_reader()->ended_count = 1;
    positions[0].opened_ms = MINUTE;
    EXPECT(BIT(ENDS_UNCOMMITTED));
    positions[1].opened_ms = 6 * MINUTE;
    EXPECT(BIT(RESTARTS));
    positions[1].first_offset = 5;
    EXPECT(BIT(ENDS_UNCOMMITTED));
}

static void a_static_member_that_keeps_restarting_is_stuck(void **) {
    struct esk_fetch_position *own = add_reader();
    own->opened_ms = own->served_ms = MINUTE;
    EXPECT(BIT(STUCK));
    own->first_offset = 400; /* It has only reconnected. */
    EXPECT(BIT(COMMITS_RARELY));
    own->first_offset = 10;
    view.signs.rebalanced_ms = NOW - MINUTE; /* It has just joined. */
    EXPECT(BIT(COMMITS_RARELY));
}

static void going_back_once_is_no_failure(void **) {
    struct esk_fetch_position *own = add_reader();
    own->repeated_offset = 12;
    own->repeat_count = 1;
    EXPECT(BIT(COMMITS_RARELY));
    own->repeat_count = 3;
    EXPECT(BIT(REFETCHES));
    assert_int_equal(esk_group_diagnose(&facts).findings[ESK_FINDING_REFETCHES].offset, 12);
    own->repeated_ms = HOUR / 2;
    EXPECT(BIT(COMMITS_RARELY));
}

static void crashes_name_a_record_only_if_it_was_tried_twice(void **) {
    view.signs.restarts = (struct esk_restarts){3, NOW - 2 * MINUTE, NOW};
    view.signs.rebalances = &(struct esk_rebalance_event){
        .cause = ESK_REBALANCE_SESSION_EXPIRED, .time_ms = NOW, .repeat_count = 3};
    view.signs.rebalance_count = 1;
    commit_ago(MINUTE);
    EXPECT(BIT(REBALANCES));
    commit_ago(3 * MINUTE);
    EXPECT(BIT(RESTARTS));
    add_reader()->served_ms = 1000; /* Each new process fetches ahead before it fails. */
    lags[0].lag.retention_percent = 90;
    EXPECT(BIT(RESTARTS) | BIT(NEAR_RETENTION));
    positions[0].served_ms = HOUR; /* The crashes are those of another member. */
    EXPECT(BIT(REBALANCES) | BIT(NEAR_RETENTION));
}

static void a_timed_job_that_gave_up_a_topic_is_not_failing(void **) {
    view.signs.restarts = (struct esk_restarts){9, NOW - 2 * MINUTE, NOW};
    view.signs.rebalanced_ms = NOW;
    view.member_count = 0;
    EXPECT(BIT(RESTARTS));
    offsets[view.offset_count++] = (struct esk_offset_view){.topic = "u", .time_ms = NOW - 1};
    EXPECT(0);
}

static void a_dropped_topic_or_an_empty_group_explains_deleted_records(void **) {
    lags[0].start_offset = 50;
    EXPECT(BIT(STUCK) | BIT(OVERTAKEN));
    offsets[0].is_unsubscribed = true;
    EXPECT(BIT(UNSUBSCRIBED));
    offsets[0].is_unsubscribed = false;
    view.member_count = 0;
    EXPECT(BIT(WITHOUT_MEMBERS));
    offsets[0].time_ms = NOW; /* A consumer that is no member repeats its commit. */
    EXPECT(BIT(STUCK) | BIT(OVERTAKEN));
}

static void only_a_group_that_got_records_can_fail_to_commit(void **) {
    view.offset_count = 0;
    add_reader();
    EXPECT(BIT(NEVER_COMMITS));
    view.name = "console-consumer-17";
    EXPECT(0);
    view.name = "g";
    positions[0].served_ms = MINUTE;
    EXPECT(0);
}

static void a_group_that_resumes_at_the_end_did_not_begin_there(void **) {
    commit_ago(0);
    add_reader()->began_at_end = true;
    view.signs.rebalanced_ms = NOW - HOUR;
    EXPECT(0);
    view.signs.is_new = true;
    EXPECT(BIT(BEGAN_AT_END));
    positions[0].opened_ms = MINUTE; /* It has only reconnected. */
    EXPECT(0);
}

static void a_slow_group_is_warned_only_of_skew_and_retention(void **) {
    commit_ago(0);
    lags[0].partition_count = 4;
    lags[0].topic_produced_per_s = 100;
    lags[0].lag.produced_per_s = 30;
    lags[0].lag.retention_percent = 79;
    lags[0].start_offset = 10;
    EXPECT(0);
    lags[0].lag.produced_per_s = 90;
    lags[0].lag.retention_percent = 80;
    EXPECT(BIT(HOT_PARTITION) | BIT(NEAR_RETENTION));
    lag.unavailable_partitions = 1; /* The topic's rate is unknown. */
    EXPECT(BIT(NEAR_RETENTION));
}

static void a_queue_that_delivers_is_healthy_although_it_is_full(void **) {
    struct esk_partition_signs signs = {
        .next_offset = 110, .held = 99, .archiving = 1, .is_full = true};
    view.kind = ESK_GROUP_SHARE;
    offsets[0].signs = &signs;
    lags[0].undelivered_age_ms = HOUR;
    lags[0].start_offset = 10;
    EXPECT(0);
    signs.delivered_age_ms = HOUR;
    EXPECT(BIT(QUEUE_FULL));
    view.signs.dead_letter_error = esk_slice_text("refused");
    EXPECT(BIT(DEAD_LETTERS_BLOCKED));
    lags[0].start_offset = 200;
    EXPECT(BIT(DEAD_LETTERS_BLOCKED) | BIT(OVERTAKEN));
}

static void a_repeated_commit_stays_unchanged(void **) {
    struct esk_commits commits = {0};
    for (int64_t minute = 1; minute <= 10; minute++) {
        esk_commits_change(&commits,
                           &(struct esk_committed){.offset = 5, .time_ms = minute * MINUTE}, 1);
    }
    assert_int_equal(esk_committed_unchanged_ms(commits.items, 11 * MINUTE), 10 * MINUTE);
    esk_commits_change(&commits, &(struct esk_committed){.offset = 605, .time_ms = 20 * MINUTE}, 1);
    assert_int_equal(esk_committed_unchanged_ms(commits.items, 21 * MINUTE), MINUTE);
    assert_int_equal((int)(100 * esk_committed_rate(commits.items, 20 * MINUTE) + 0.5), 100);
    esk_commits_fini(&commits);
}

static void a_lag_of_one_is_healthy_only_while_its_reader_waits_at_the_end(void **) {
    view.member_count = 0;
    offsets[0].interval_ms = 1000;
    lags[0].lag.records = 1;
    lags[0].lag.retention_percent = 90;
    EXPECT(BIT(WITHOUT_MEMBERS));
    struct esk_fetch_position *own = add_reader();
    own->asked_offset = own->next_offset = 11;
    EXPECT(BIT(COMMITS_LAST_READ));
    own->asked_ms = HOUR / 2;
    EXPECT(BIT(WITHOUT_MEMBERS));
    own->asked_ms = 0;
    own->asked_offset = own->next_offset = 12;
    lags[0].lag.records = 2;
    EXPECT(BIT(WITHOUT_MEMBERS));
}

static void a_partition_waits_for_its_turn_unless_it_is_passed_over(void **) {
    struct esk_fetch_position *waiting = add_reader(), *busy = add_reader();
    offsets[view.offset_count++] = (struct esk_offset_view){
        .topic = "t", .partition = 1, .offset = 6000, .time_ms = NOW, .offsets_per_s = 10};
    lags[1] = lags[0];
    fetches[1].partition = 1;
    waiting->asked_offset = busy->asked_offset = 10;
    waiting->next_offset = busy->next_offset = 9010;
    waiting->asked_ms = busy->asked_ms = 15 * MINUTE;
    EXPECT(BIT(AWAITS_TURN));
    busy->reader = 7; /* Another consumer's progress explains nothing. */
    EXPECT(BIT(STUCK));
    *busy = (struct esk_fetch_position){.asked_offset = 9010, .next_offset = 18010};
    EXPECT(BIT(AWAITS_TURN)); /* The first turn is just ending. */
    waiting->asked_ms = HOUR;
    EXPECT(BIT(STUCK));
    waiting->asked_ms = 15 * MINUTE;
    lags[1].lag.age_ms = 1000; /* The other partition has no backlog. */
    EXPECT(BIT(STUCK));
}

static void a_silence_hides_neither_another_topic_nor_deleted_records(void **) {
    struct esk_silence silence = {.values.topic = esk_slice_text("t")};
    facts.silences = &(struct esk_silences){&silence, 1};
    view.member_count = 0;
    EXPECT(BIT(SILENCED));
    lags[0].start_offset = 50;
    EXPECT(BIT(SILENCED) | BIT(OVERTAKEN));
    view.member_count = 1;
    silence.values.reason = esk_slice_text("group_overtaken");
    EXPECT(BIT(SILENCED) | BIT(STUCK));
    silence.values.reason = esk_slice_text("group_stuck");
    lags[0].start_offset = 0;
    lags[1] = lags[0];
    offsets[view.offset_count++] =
        (struct esk_offset_view){.topic = "t2", .time_ms = NOW - HOUR / 2};
    EXPECT(BIT(STUCK));
    assert_string_equal(esk_group_diagnose(&facts).findings[ESK_FINDING_STUCK].topic, "t2");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(an_unknown_lag_leads_to_no_finding, set_up),
        cmocka_unit_test_setup(a_stall_begins_when_both_the_commit_and_the_record_are_there,
                               set_up),
        cmocka_unit_test_setup(a_member_that_keeps_fetching_is_healthy, set_up),
        cmocka_unit_test_setup(fetches_excuse_a_missing_commit_only_for_a_time, set_up),
        cmocka_unit_test_setup(only_lasting_restarts_without_a_commit_are_reported, set_up),
        cmocka_unit_test_setup(a_static_member_that_keeps_restarting_is_stuck, set_up),
        cmocka_unit_test_setup(fetches_do_not_excuse_a_group_that_used_to_commit_often, set_up),
        cmocka_unit_test_setup(a_long_interval_between_commits_fades, set_up),
        cmocka_unit_test_setup(a_crash_loop_without_a_commit_must_get_the_same_records, set_up),
        cmocka_unit_test_setup(a_lag_of_one_is_healthy_only_while_its_reader_waits_at_the_end,
                               set_up),
        cmocka_unit_test_setup(a_partition_waits_for_its_turn_unless_it_is_passed_over, set_up),
        cmocka_unit_test_setup(a_silence_hides_neither_another_topic_nor_deleted_records, set_up),
        cmocka_unit_test_setup(going_back_once_is_no_failure, set_up),
        cmocka_unit_test_setup(crashes_name_a_record_only_if_it_was_tried_twice, set_up),
        cmocka_unit_test_setup(a_timed_job_that_gave_up_a_topic_is_not_failing, set_up),
        cmocka_unit_test_setup(a_dropped_topic_or_an_empty_group_explains_deleted_records, set_up),
        cmocka_unit_test_setup(only_a_group_that_got_records_can_fail_to_commit, set_up),
        cmocka_unit_test_setup(a_group_that_resumes_at_the_end_did_not_begin_there, set_up),
        cmocka_unit_test_setup(a_slow_group_is_warned_only_of_skew_and_retention, set_up),
        cmocka_unit_test_setup(a_queue_that_delivers_is_healthy_although_it_is_full, set_up),
        cmocka_unit_test_setup(a_repeated_commit_stays_unchanged, set_up),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
