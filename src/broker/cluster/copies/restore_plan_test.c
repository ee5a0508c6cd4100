/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the plans of a restore. A log is written with a character for each offset: a digit is the
 * epoch of an intact batch, x is a damaged batch, c and d are a compacted segment without and with
 * damage, and a dot is an offset below the log start. */
#include "broker/cluster/copies/restore_plan.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define BATCH_BYTES 100
#define OFFSETS_MAX 16

struct log {
    const char *batches;
    uint64_t last_term; /* 0 for a salvaged replica. */
    uint64_t committed_end;
    bool is_unloadable;
};

struct group {
    struct esk_replica_audit audits[3];
    struct esk_buffer runs[3];
    struct eski_restore_plan plan;
};

static void audit_log(const struct log *log, struct esk_buffer *runs,
                      struct esk_replica_audit *audit) {
    uint64_t end = strlen(log->batches), start = strspn(log->batches, ".");
    for (uint64_t at = start; at < end; at++) {
        char batch = log->batches[at];
        const struct esk_batch_header header = {
            .base_offset = (int64_t)at, .size_bytes = BATCH_BYTES, .leader_epoch = batch - '0'};
        const struct esk_run other = {.kind = batch == 'x'   ? ESK_RUN_HOLE
                                              : batch == 'c' ? ESK_RUN_COMPACTED
                                                             : ESK_RUN_COMPACTED_DAMAGED,
                                      .start_offset = at,
                                      .end_offset = at + 1,
                                      .position = at * BATCH_BYTES,
                                      .bytes = BATCH_BYTES};
        if (batch <= '9') {
            esk_runs_add_batch(runs, ESK_RUN_SEGMENT, 0, at * BATCH_BYTES, &header);
        } else {
            esk_buffer_append(runs, &other, sizeof(other));
        }
    }
    *audit = (struct esk_replica_audit){.term = log->last_term > 0 ? log->last_term : 9,
                                        .last_term = log->last_term,
                                        .log_start = start,
                                        .files_start = start,
                                        .written_end = end,
                                        .committed_end = log->committed_end,
                                        .end_offset = end,
                                        .end_position = end * BATCH_BYTES,
                                        .is_lost = log->last_term == 0,
                                        .may_be_salvaged = log->last_term == 0,
                                        .is_loadable = !log->is_unloadable,
                                        .runs = (void *)runs->data,
                                        .run_count = runs->size / sizeof(struct esk_run)};
}

/* The first log is the best by term and index. `taken` has, for each offset, the replica that gives
 * it as a piece. `left` has the number of replicas that set it aside. Both use a dash for none. */
static void expect(const struct log logs[3], size_t base, const char *taken, const char *left) {
    const struct esk_replica_audit *audits[ESKI_PLAN_REPLICAS_MAX] = {0};
    char found_taken[OFFSETS_MAX] = "", found_left[OFFSETS_MAX] = "";
    struct group group = {0};
    struct esk_buffer ranges = {0};
    for (size_t i = 0; i < 3 && logs[i].batches != nullptr; i++) {
        audit_log(&logs[i], &group.runs[i], &group.audits[i]);
        audits[i] = &group.audits[i];
    }
    eski_restore_plan_init(&group.plan, audits);
    assert_int_equal(eski_restore_plan_choose(&group.plan, 0), base);
    eski_restore_plan_build(&group.plan, base, UINT32_MAX, UINT32_MAX);
    memset(found_taken, '-', strlen(taken));
    memset(found_left, '-', strlen(taken));
    const struct eski_piece *pieces = (const void *)group.plan.pieces.data;
    for (size_t i = 0; i < group.plan.pieces.size / sizeof(*pieces); i++) {
        const struct esk_run *part = &pieces[i].part;
        assert_int_equal(part->position, part->start_offset * BATCH_BYTES);
        assert_int_equal(part->bytes, (part->end_offset - part->start_offset) * BATCH_BYTES);
        memset(found_taken + part->start_offset, '0' + (int)pieces[i].replica,
               part->end_offset - part->start_offset);
    }
    for (size_t i = 0; i < 3; i++) {
        if (i != base) {
            eski_restore_plan_list_left(&group.plan, i, &ranges);
        }
    }
    const struct eski_record_range *range = (const void *)ranges.data;
    for (size_t i = 0; i < ranges.size / sizeof(*range); i++) {
        for (uint64_t at = range[i].start_offset; at < range[i].end_offset; at++) {
            found_left[at] = found_left[at] == '-' ? '1' : '2';
        }
    }
    assert_string_equal(found_taken, taken);
    assert_string_equal(found_left, left);
    for (size_t i = 0; i < 3; i++) {
        esk_buffer_fini(&group.runs[i]);
    }
    esk_buffer_fini(&ranges);
    eski_restore_plan_fini(&group.plan);
}

#define INTACT(text, term) {.batches = (text), .last_term = (term)}
#define SALVAGED(text) {.batches = (text)}
#define LOGS(...) ((const struct log[3]){__VA_ARGS__})

static void healthy_replicas_need_no_piece_and_leave_nothing(void **) {
    expect(LOGS(INTACT("..1122", 2), INTACT("1111", 1), INTACT("cc112", 2)), 0, "------", "------");
    expect(LOGS(INTACT("cccc22", 2), INTACT("1111", 1), INTACT("", 1)), 0, "------", "------");
}

static void a_longer_log_of_an_earlier_term_is_not_taken_over(void **) {
    expect(LOGS(INTACT("112", 2), INTACT("11111", 1)), 0, "-----", "-----");
    expect(LOGS(INTACT("11", 2), INTACT("11111", 1)), 0, "-----", "-----");
    expect(LOGS(INTACT("11", 2), SALVAGED("11111")), 0, "-----", "--111");
    expect(LOGS(INTACT("112", 2), {"11111", 1, .committed_end = 4}), 0, "-----", "--111");
}

/* Figure 3.7 of the Raft thesis: the batch of epoch 2 was never committed. */
static void the_last_term_decides_a_conflict(void **) {
    expect(LOGS(INTACT("1x3", 3), INTACT("12", 2), INTACT("11", 1)), 0, "-1-", "---");
    expect(LOGS(INTACT("1x13", 3), INTACT("12", 2), INTACT("11", 1)), 0, "-2--", "----");
}

static void holes_are_filled_from_several_replicas(void **) {
    expect(LOGS(INTACT("1xxx2x", 2), INTACT("11x22", 2), SALVAGED("xx1xx2")), 0, "-121-2",
           "------");
    expect(LOGS(INTACT("1x1", 1), INTACT("1x1", 1)), 0, "---", "---");
}

static void salvaged_replicas_extend_the_intact_one(void **) {
    expect(LOGS(INTACT("11", 1), SALVAGED(".112"), SALVAGED("...222")), 0, "--1122", "------");
    expect(LOGS(INTACT("111", 1), SALVAGED("....22")), 0, "----11", "------");
}

static void the_replica_that_keeps_the_most_becomes_the_base(void **) {
    expect(LOGS(INTACT("1111", 1), SALVAGED("11222")), 1, "-----", "-----");
    expect(LOGS(INTACT("1", 1), SALVAGED("...222")), 0, "---111", "------");
    expect(LOGS(SALVAGED("...222"), INTACT("1", 1)), 1, "---000", "------");
    expect(LOGS(INTACT("1x12", 2), SALVAGED("111222x2"), INTACT("11111", 1)), 0, "-1--11-1",
           "--------");
    expect(LOGS(INTACT("cd112", 2), INTACT("cc1", 1)), 1, "---00", "-----");
    expect(LOGS({"1122", 2, .is_unloadable = true}, SALVAGED("1122"), INTACT("11", 1)), 2, "--00",
           "----");
}

static void compacted_segments_are_never_mixed(void **) {
    expect(LOGS(INTACT("cdc", 1), INTACT("ccd", 1)), 0, "---", "-1-");
}

static void an_accepted_loss_stands_and_its_records_are_kept(void **) {
    expect(LOGS(INTACT("......", 1025), INTACT("1111", 1)), 0, "------", "1111--");
    expect(LOGS(INTACT("11", 1025), INTACT("1111", 1)), 0, "----", "--11");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(healthy_replicas_need_no_piece_and_leave_nothing),
        cmocka_unit_test(a_longer_log_of_an_earlier_term_is_not_taken_over),
        cmocka_unit_test(the_last_term_decides_a_conflict),
        cmocka_unit_test(holes_are_filled_from_several_replicas),
        cmocka_unit_test(salvaged_replicas_extend_the_intact_one),
        cmocka_unit_test(the_replica_that_keeps_the_most_becomes_the_base),
        cmocka_unit_test(compacted_segments_are_never_mixed),
        cmocka_unit_test(an_accepted_loss_stands_and_its_records_are_kept),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
