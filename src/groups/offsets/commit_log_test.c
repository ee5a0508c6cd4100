/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that the log of the offsets view stays compact. The scenario test offsets_view checks its
 * format. */
#include "groups/offsets/commit_log.h"

#include "model/record_batch.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define GROUP esk_slice_text("billing")
#define TOPIC esk_slice_text("orders")

static void put(struct esk_commit_log *log, uint32_t partition, uint64_t offset) {
    const struct esk_committed commit = {.topic = 17, .partition = partition, .offset = offset};
    esk_commit_log_put(log, GROUP, TOPIC, &commit);
}

/* Reads the whole log in pieces, and returns the number of its records. */
static size_t count_records(const struct esk_commit_log *log, size_t bytes_max) {
    size_t count = 0;
    for (uint64_t offset = 0; offset < log->end_offset;) {
        struct esk_block *block = esk_commit_log_read(log, offset, bytes_max);
        assert_in_range(block->size, 1, bytes_max);
        struct esk_batch_header header;
        for (size_t at = 0; at < block->size; at += header.size_bytes) {
            assert_null(esk_batch_parse_stored(block->data + at, block->size - at, &header));
            assert_true((uint64_t)header.base_offset >= offset);
            offset = (uint64_t)header.base_offset + (uint64_t)header.record_count;
            count += (size_t)header.record_count;
        }
        esk_block_release(block);
    }
    return count;
}

static void only_the_newest_commit_of_a_key_is_kept(void **) {
    struct esk_commit_log log;
    esk_commit_log_init(&log, 1000, 2, 0);
    for (uint32_t i = 0; i < 5000; i++) {
        put(&log, i % 3 == 0 ? i % 50 : 50, i);
    }
    put(&log, 50, 4999); /* The log has this commit already. */
    assert_int_equal(log.end_offset, 6001);
    assert_int_equal(count_records(&log, 300), 52);
    assert_true(log.slots.size < 4096);
    esk_commit_log_fini(&log);
}

static void old_tombstones_are_removed_and_commits_stay(void **) {
    struct esk_commit_log log;
    esk_commit_log_init(&log, 0, 1, 0);
    for (uint32_t i = 0; i < 3 * ESK_TOMBSTONES_KEPT; i++) {
        put(&log, i, 1);
    }
    esk_commit_log_put(&log, GROUP, esk_slice_text("other"), &(struct esk_committed){.topic = 18});
    esk_commit_log_remove_topic(&log, 17, 0);
    /* The tombstone of a group, with which the log begins, stays too. */
    assert_int_equal(count_records(&log, 65536), ESK_TOMBSTONES_KEPT + 2);
    esk_commit_log_fini(&log);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_newest_commit_of_a_key_is_kept),
        cmocka_unit_test(old_tombstones_are_removed_and_commits_stay),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
