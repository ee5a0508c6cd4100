/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the encoding of replica messages. The golden file has one message of each kind, each
 * preceded by a size byte. */
#include "partition/replication/replica_message.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct esk_entry entries[ESK_RAFT_ENTRIES_MAX];

static struct esk_slice read_golden(unsigned kind, struct eski_replica_message *message) {
    static uint8_t bytes[1024];
    FILE *file = fopen("tests/golden/letters-v1.bin", "rb");
    assert_non_null(file);
    struct esk_reader reader = esk_reader(esk_slice(bytes, fread(bytes, 1, sizeof(bytes), file)));
    struct esk_slice found = {0};
    fclose(file);
    for (unsigned i = 0; i < kind; i++) {
        found = esk_read_bytes(&reader, esk_read_u8(&reader));
    }
    assert_true(eski_replica_message_read(found, message, entries));
    assert_int_equal(message->kind, kind);
    return found;
}

static void each_kind_has_its_golden_bytes_and_no_shorter_form(void **) {
    for (unsigned kind = ESKI_REPLICA_RAFT; kind <= ESKI_REPLICA_SNAPSHOT_DAMAGED; kind++) {
        struct eski_replica_message message;
        struct esk_buffer written = {0};
        struct esk_slice golden = read_golden(kind, &message);
        size_t needed = golden.size - message.bytes.size;
        assert_int_equal(message.raft.to, esk_replica_id(2, 1));
        assert_int_equal(message.raft.term, 7);
        eski_replica_message_write(&written, &message, entries);
        esk_buffer_append_text(&written, kind == ESKI_REPLICA_RAFT ? "entry" : "");
        assert_int_equal(written.size, needed);
        assert_memory_equal(written.data, golden.data, needed);
        esk_buffer_fini(&written);
        for (size_t size = 0; size < needed; size++) {
            assert_false(
                eski_replica_message_read(esk_slice(golden.data, size), &message, entries));
        }
    }
}

static void a_snapshot_continues_at_the_pulled_position(void **state) {
    (void)state;
    struct eski_replica_message pull, chunk;
    struct eski_partition_snapshot snapshot;
    struct esk_buffer written = {0};
    read_golden(ESKI_REPLICA_SNAPSHOT_PULL, &pull);
    read_golden(ESKI_REPLICA_SNAPSHOT_CHUNK, &chunk);
    assert_int_equal(chunk.size, chunk.bytes.size);
    assert_true(eski_snapshot_description_read(chunk.bytes, &snapshot));
    assert_int_equal(snapshot.segments[0].base_offset, pull.segment_offset);
    assert_int_equal(snapshot.held_bytes, pull.segment_bytes);
    assert_int_equal(eski_snapshot_batch_bytes(&snapshot), 4400);
    assert_true(esk_slice_equal(snapshot.state, esk_slice_text("state")));
    eski_snapshot_description_write(&written, &snapshot);
    assert_true(esk_slice_equal(esk_buffer_slice(&written), chunk.bytes));
    esk_buffer_fini(&written);
    free(snapshot.segments);
}

static void repair_messages_have_their_golden_bytes(void **) {
    const struct esk_raft_message address = {.from = 1, .to = esk_replica_id(2, 1), .term = 7};
    const struct eski_replica_message messages[] = {
        {ESKI_REPLICA_READ_REQUEST, address, .session = 99, .offset = 1234, .cleaned_offset = 2000},
        {ESKI_REPLICA_READ_RESPONSE, address, .session = 99, .offset = 1240,
         .bytes = esk_slice_text("batches")},
        {.kind = ESKI_REPLICA_SNAPSHOT_REQUEST, .raft = address},
        {.kind = ESKI_REPLICA_CONTRADICTED, .raft = address},
        {ESKI_REPLICA_COMPACTED, address, .applied_index = 99, .cleaned_offset = 1234,
         .cleaned_offset_wanted = 2000, .has_remote_objects = 1},
    };
    uint8_t bytes[256];
    FILE *file = fopen("tests/golden/letters-repair-v1.bin", "rb");
    assert_non_null(file);
    struct esk_reader reader = esk_reader(esk_slice(bytes, fread(bytes, 1, sizeof(bytes), file)));
    fclose(file);
    for (size_t i = 0; i < countof(messages); i++) {
        struct esk_slice golden = esk_read_bytes(&reader, esk_read_u8(&reader));
        struct esk_buffer written = {0};
        struct eski_replica_message read;
        eski_replica_message_write(&written, &messages[i], entries);
        assert_int_equal(written.size + messages[i].bytes.size, golden.size);
        assert_memory_equal(written.data, golden.data, written.size);
        assert_true(eski_replica_message_read(golden, &read, entries));
        assert_int_equal(read.kind, messages[i].kind);
        assert_int_equal(read.cleaned_offset_wanted, messages[i].cleaned_offset_wanted);
        assert_int_equal(read.has_remote_objects, messages[i].has_remote_objects);
        assert_int_equal(read.offset, messages[i].offset);
        assert_int_equal(read.cleaned_offset, messages[i].cleaned_offset);
        assert_int_equal(read.bytes.size, messages[i].bytes.size);
        esk_buffer_fini(&written);
    }
}

static void expect_golden(const struct eski_replica_message *message, const char *path) {
    struct esk_buffer written = {0};
    uint8_t bytes[64];
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    const struct esk_slice golden = esk_slice(bytes, fread(bytes, 1, sizeof(bytes), file));
    fclose(file);
    eski_replica_message_write(&written, message, entries);
    assert_true(esk_slice_equal(esk_buffer_slice(&written), golden));
    esk_buffer_fini(&written);
}

static void a_window_has_its_golden_bytes(void **) {
    const struct eski_replica_message window = {.kind = ESKI_REPLICA_SNAPSHOT_WINDOW,
                                                .raft = {.from = 1, .to = 2, .term = 7},
                                                .session = 99,
                                                .position = 128,
                                                .size = 256,
                                                .end_position = 1024};
    expect_golden(&window, "tests/golden/snapshot-window-v1.bin");
}

static void a_pull_from_an_offset_has_its_golden_bytes(void **) {
    const struct eski_replica_message pull = {.kind = ESKI_REPLICA_SNAPSHOT_PULL_FROM,
                                              .raft = {.from = 1, .to = 2, .term = 7},
                                              .session = 99,
                                              .size = 256,
                                              .applied_index = 50,
                                              .segment_offset = 100,
                                              .segment_bytes = 1000,
                                              .offset = 130};
    expect_golden(&pull, "tests/golden/snapshot-pull-from-v1.bin");
}

static void a_request_to_overdraw_has_its_golden_bytes(void **) {
    const struct eski_replica_message request = {
        .kind = ESKI_REPLICA_OVERDRAW, .raft = {.from = 1, .to = 2, .term = 7}, .last_index = 50};
    expect_golden(&request, "tests/golden/overdraw-v1.bin");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_window_has_its_golden_bytes),
        cmocka_unit_test(a_pull_from_an_offset_has_its_golden_bytes),
        cmocka_unit_test(a_request_to_overdraw_has_its_golden_bytes),
        cmocka_unit_test(each_kind_has_its_golden_bytes_and_no_shorter_form),
        cmocka_unit_test(repair_messages_have_their_golden_bytes),
        cmocka_unit_test(a_snapshot_continues_at_the_pulled_position),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
