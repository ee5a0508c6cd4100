/* SPDX-License-Identifier: Apache-2.0 */
/* Tests record headers, fetches and queries against their golden bytes. */
#include "support/es01/golden_bytes.h"
#include "wire/es01/consume.h"
#include "wire/es01/headers.h"
#include "wire/es01/query.h"

#include <stdcountof.h>

static void check_query(const char *name, enum esk_es01_opcode opcode) {
    const struct esk_es01_query query = {
        .opcode = opcode,
        .topics = {esk_slice_text("orders"), esk_slice_text("t")},
        .topic_count = 2,
        .group = esk_slice_text("g"),
        .member_id = esk_slice_text("m_1"),
        .generation = 5,
        .released_generation = 4,
        .lease = 6,
        .lease_ms = 30000,
        .duration_ms = 1000,
        .max_records = 10,
        .max_bytes = 1 << 20,
        .action = ESK_ES01_RELEASE,
        .delay_ms = ESK_ES01_DELAY_NONE,
        .text = esk_slice_text("n"),
        .software = esk_slice_text("s"),
        .partition_count = 7,
        .partition = 3,
        .offset = 256,
        .partitioner = 1,
        .status = ESK_ES01_MEMBER_UNKNOWN,
        .job_state = 2,
        .attempts = 7,
        .next_attempt_ms = 1000,
        .ack_count = 1,
        .acks = esk_slice(golden("ack").data + 11, golden("ack").size - 11),
        .row_count = 1,
    };
    struct esk_buffer out;
    esk_buffer_init(&out);
    esk_es01_query_write(&query, &out);
    esk_es01_row_write(opcode, &(struct esk_es01_row){1, 3, 256, 259, 9}, &out);
    assert_golden(esk_buffer_slice(&out), name);

    size_t whole = out.size;
    esk_buffer_u8(&out, 0);
    for (size_t size = 0; size <= out.size; size++) {
        struct esk_es01_query read;
        assert_int_equal(esk_es01_query_parse(opcode, esk_slice(out.data, size), &read, nullptr),
                         size == whole ? ESK_OK : ESK_ERR_INVALID);
    }
    esk_buffer_fini(&out);
}

static void queries_have_their_bytes_and_no_other_length(void **) {
    check_query("describe", ESK_ES01_DESCRIBE);
    check_query("describe.answer", ESK_ES01_DESCRIBE | 0x80);
    check_query("watch", ESK_ES01_WATCH);
    check_query("watch.answer", ESK_ES01_WATCH | 0x80);
    check_query("commit", ESK_ES01_COMMIT);
    check_query("offsets", ESK_ES01_OFFSETS);
    check_query("offsets.answer", ESK_ES01_OFFSETS | 0x80);
    check_query("join", ESK_ES01_JOIN);
    check_query("join.answer", ESK_ES01_JOIN | 0x80);
    check_query("heartbeat", ESK_ES01_HEARTBEAT);
    check_query("heartbeat.answer", ESK_ES01_HEARTBEAT | 0x80);
    check_query("leave", ESK_ES01_LEAVE);
    check_query("layout", ESK_ES01_LAYOUT);
    check_query("layout.answer", ESK_ES01_LAYOUT | 0x80);
    check_query("sync", ESK_ES01_SYNC);
    check_query("sync.answer", ESK_ES01_SYNC | 0x80);
    check_query("member_commit", ESK_ES01_MEMBER_COMMIT);
    check_query("name", ESK_ES01_NAME);
    check_query("take", ESK_ES01_TAKE);
    check_query("ack", ESK_ES01_ACK);
    check_query("ack_and_take", ESK_ES01_ACK_AND_TAKE);
    check_query("job", ESK_ES01_JOB);
    check_query("job.answer", ESK_ES01_JOB | 0x80);
    check_query("cancel", ESK_ES01_CANCEL);
    check_query("cancel.answer", ESK_ES01_CANCEL | 0x80);
}

static void check_headers(struct esk_slice bytes) {
    struct esk_reader r = esk_reader(bytes);
    struct esk_es01_header headers[4];
    uint8_t again[10];
    uint8_t *at = again;
    for (size_t i = 0; i < 3; i++) {
        assert_true(esk_es01_header_next(&r, &headers[i]));
        at = esk_es01_header_write(at, &headers[i]);
    }
    assert_false(esk_es01_header_next(&r, &headers[3]));
    assert_true(esk_slice_equal(bytes, esk_slice(again, (size_t)(at - again))));
    assert_text(headers[0].name, "a");
    assert_text(headers[0].value, "1");
    assert_non_null(headers[1].value.data);
    assert_null(headers[2].value.data);
}

static void headers_follow_each_record_both_ways(void **) {
    struct esk_es01_produce produce;
    struct esk_es01_record record;
    struct esk_reader r;
    assert_int_equal(esk_es01_produce_parse(golden("append"), &produce, &r, nullptr), ESK_OK);
    esk_es01_record_read(&r, &record);
    check_headers(esk_es01_headers_read(&r));
    esk_es01_record_read(&r, &record);
    assert_int_equal(record.partition, 7);
    assert_int_equal(esk_es01_headers_read(&r).size, 0);
    assert_true(!r.failed && r.at == r.end);

    struct esk_es01_fetched fetched;
    struct esk_es01_fetched_record stored;
    assert_int_equal(esk_es01_fetched_parse(golden("fetch.answer"), &fetched, &r, nullptr), ESK_OK);
    esk_es01_fetched_record_read(&r, &stored);
    check_headers(esk_es01_headers_read(&r));
}

static void malformed_headers_are_seen(void **) {
    static const char *const cases[] = {"\1\1", "\2", "\2n", "\2n\3", "\2n\4v", "\x80"};
    for (size_t i = 0; i < countof(cases); i++) {
        assert_false(esk_es01_headers_valid(esk_slice_text(cases[i])));
    }
}

static void a_fetch_is_a_consume_with_a_wait_time(void **) {
    struct esk_es01_consume consume;
    uint32_t wait_ms;
    assert_int_equal(esk_es01_fetch_parse(golden("fetch"), &consume, &wait_ms, nullptr), ESK_OK);
    assert_int_equal(consume.offset, 256);
    assert_int_equal(wait_ms, 1000);
    assert_int_equal(esk_es01_fetch_parse(golden("consume"), &consume, &wait_ms, nullptr),
                     ESK_ERR_INVALID);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(queries_have_their_bytes_and_no_other_length),
        cmocka_unit_test(headers_follow_each_record_both_ways),
        cmocka_unit_test(malformed_headers_are_seen),
        cmocka_unit_test(a_fetch_is_a_consume_with_a_wait_time),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
