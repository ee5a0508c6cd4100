/* SPDX-License-Identifier: Apache-2.0 */
/* Compares commits with a plain table, and compares the entries for commits and classic group
 * metadata with their golden files, which were written from docs/internals/format-groups.md. */
#include "groups/classic/classic.h"
#include "groups/consumer_protocol.h"
#include "groups/offsets/offsets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define SLOTS 48 /* Three topics of 16 partitions each. */

static void assert_text(struct esk_slice bytes, const char *text) {
    assert_true(esk_slice_equal(bytes, esk_slice_text(text)));
}

/* Compares the commits with the table. A commit with offset n has n % 5 bytes of metadata. */
static void check_table(const struct esk_commits *commits, const uint64_t table[SLOTS]) {
    size_t at = 0;
    size_t metadata_bytes = 0;
    for (uint32_t topic_partition = 0; topic_partition < SLOTS; topic_partition++) {
        const struct esk_committed *found =
            esk_commits_find(commits, topic_partition / 16, topic_partition % 16);
        assert_ptr_equal(found,
                         table[topic_partition] == ESK_NO_COMMIT ? nullptr : &commits->items[at++]);
        if (found != nullptr) {
            assert_int_equal(found->offset, table[topic_partition]);
            assert_true(
                esk_slice_equal(found->metadata, esk_slice("abcd", table[topic_partition] % 5)));
            metadata_bytes += found->metadata.size;
        }
    }
    assert_int_equal(commits->count, at);
    assert_int_equal(commits->metadata_bytes, metadata_bytes);
}

static void random_changes_leave_what_a_table_has(void **) {
    struct esk_commits commits = {0};
    uint64_t table[SLOTS];
    unsigned seed = 1;
    memset(table, 0xff, sizeof(table));
    for (int round = 0; round < 5000; round++) {
        struct esk_committed changes[SLOTS];
        size_t count = 0;
        for (uint32_t topic_partition = 0; topic_partition < SLOTS; topic_partition++) {
            if (rand_r(&seed) % (1 + round % 11) == 0) {
                table[topic_partition] =
                    rand_r(&seed) % 4 < round % 5 ? ESK_NO_COMMIT : (uint64_t)rand_r(&seed);
                changes[count++] = (struct esk_committed){
                    topic_partition / 16, topic_partition % 16, .offset = table[topic_partition],
                    .metadata = esk_slice("abcd", table[topic_partition] % 5)};
            }
        }
        esk_commits_change(&commits, changes, count);
        if (round % 13 == 0) {
            esk_commits_drop_topic(&commits, 1);
            memset(&table[16], 0xff, 16 * sizeof(*table));
        }
        check_table(&commits, table);
    }
    esk_commits_fini(&commits);
}

/* --- golden entries --- */

static void emitted(void *context, struct esk_slice payload) {
    esk_buffer_append(context, payload.data, payload.size);
}

/* Applies the entry in the file, and checks that a snapshot reproduces the entry exactly. */
static const struct esk_consumer_group_state *load(struct esk_offsets *offsets, const char *path) {
    uint8_t bytes[512];
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    const struct esk_entry entry = {.payload =
                                        esk_slice(bytes, fread(bytes, 1, sizeof(bytes), file))};
    fclose(file);
    struct esk_buffer again = {0};
    esk_offsets_init(offsets);
    assert_int_equal(offsets->machine.ops->apply(&offsets->machine, &entry, nullptr), ESK_OK);
    offsets->machine.ops->snapshot(&offsets->machine, emitted, &again);
    assert_true(esk_slice_equal(esk_buffer_slice(&again), entry.payload));
    esk_buffer_fini(&again);
    return esk_offsets_group(offsets, esk_slice_text("grüße"));
}

static void commits_have_their_golden_bytes(void **) {
    struct esk_offsets offsets;
    const struct esk_commits *commits =
        &load(&offsets, "tests/golden/offsets-committed-v1.bin")->commits;
    const struct esk_committed *first = esk_commits_find(commits, 17, 9999);
    const struct esk_committed *second = esk_commits_find(commits, 300, 0);
    assert_true(first->offset == INT64_MAX && first->leader_epoch == 3);
    assert_true(first->time_ms == 1798156800000 && first->retention_ms == ESK_COMMIT_EXPIRES);
    assert_text(first->metadata, "note");
    assert_true(second->offset == 5 && second->leader_epoch == -1 &&
                second->retention_ms == ESK_COMMIT_KEPT);
    esk_offsets_fini(&offsets);
}

static void a_negative_commit_has_its_golden_bytes(void **) {
    struct esk_offsets offsets;
    const struct esk_commits *commits =
        &load(&offsets, "tests/golden/offsets-negative-v1.bin")->commits;
    const struct esk_committed *negative = esk_commits_find(commits, 17, 1);
    assert_int_equal(esk_committed_position(esk_commits_find(commits, 17, 0)), 5);
    assert_true(negative->negative_offset == -2 && negative->leader_epoch == 3);
    assert_true(esk_committed_position(negative) == ESK_NO_COMMIT);
    assert_text(negative->metadata, "m");
    esk_offsets_fini(&offsets);
}

static void a_malformed_list_of_negative_commits_is_refused(void **) {
    const struct esk_committed commits[] = {{.topic = 1}, {.topic = 2}};
    /* The cases are: truncated, index out of range, value not negative, and out of order. */
    const char *const lists[] = {"\1", "\2\3", "\1\2", "\1\3\1\3"};
    for (size_t i = 0; i < countof(lists); i++) {
        struct esk_buffer bytes = {0};
        struct esk_committed *decoded;
        size_t count;
        esk_commits_encode(commits, 2, &bytes);
        esk_buffer_append_text(&bytes, lists[i]);
        assert_int_equal(esk_commits_decode(esk_buffer_slice(&bytes), &decoded, &count, nullptr),
                         ESK_ERR_CORRUPT);
        esk_buffer_fini(&bytes);
    }
}

static void classic_metadata_has_its_golden_bytes(void **) {
    struct esk_offsets offsets;
    const struct esk_consumer_group_state *stored =
        load(&offsets, "tests/golden/classic-stored-v1.bin");
    struct esk_slice classic_metadata = esk_consumer_group_classic_metadata(stored);
    assert_true(stored->generation == 7 && stored->metadata_ms == 1798156800000);
    for (size_t size = 0; size < classic_metadata.size; size++) {
        assert_int_equal(
            esk_classic_metadata_check(esk_slice(classic_metadata.data, size), nullptr),
            ESK_ERR_CORRUPT);
    }
    struct esk_classic_host host = {0};
    struct esk_classic group;
    esk_classic_init(&group, &host, 7, classic_metadata, 0);
    const struct esk_classic_member *leader = esk_classic_next(&group, nullptr);
    const struct esk_classic_member_metadata *about = &leader->about;
    assert_text(esk_buffer_slice(&group.protocol), "range");
    assert_text(about->id, "a-1");
    assert_text(about->instance_id, "a");
    assert_text(about->client_id, "app");
    assert_text(about->host, "/127.0.0.1");
    assert_true(about->session_timeout_ms == 45000 && about->rebalance_timeout_ms == 300000);
    assert_text(esk_classic_metadata_protocol(about, esk_slice_text("sticky"))->metadata, "s");
    assert_null(esk_classic_next(&group, leader)->about.instance_id.data);
    struct esk_consumer_topics held =
        esk_consumer_assignment(esk_buffer_slice(&group.protocol_type), about->assignment);
    assert_true(esk_consumer_topics_next(&held));
    assert_text(held.name, "orders");
    assert_true(held.partition_count == 2 && esk_consumer_partition(&held, 1) == 2);

    struct esk_buffer again = {0};
    group.is_dirty = true;
    esk_classic_store_begin(&group, &again);
    assert_true(esk_slice_equal(esk_buffer_slice(&again), classic_metadata));
    esk_buffer_fini(&again);
    esk_classic_fini(&group);
    esk_offsets_fini(&offsets);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_changes_leave_what_a_table_has),
        cmocka_unit_test(commits_have_their_golden_bytes),
        cmocka_unit_test(a_negative_commit_has_its_golden_bytes),
        cmocka_unit_test(a_malformed_list_of_negative_commits_is_refused),
        cmocka_unit_test(classic_metadata_has_its_golden_bytes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
