/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the generated entry codecs against tests/golden/entries-v1.txt and entries-v2.txt. Each
 * kind must round-trip, every version must decode, and every truncated, extended or newer payload
 * must be rejected. */
#include "model/entries.h"

#include "groups/offsets/offsets.h"
#include "groups/offsets/queue_rows.h"
#include "queues/window.h"
#include "support/model/entry_script.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define GOLDEN_1 "tests/golden/entries-v1.txt"
#define GOLDEN_2 "tests/golden/entries-v2.txt"

static void check_topic_created(const char *path, int64_t segment_ms) {
    uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX];
    size_t size = golden_entry_in(path, "catalogue.topic_created", bytes);
    struct esk_catalogue_change change;
    struct esk_error error;
    assert_int_equal(esk_catalogue_decode(esk_slice(bytes, size), &change, &error), ESK_OK);
    assert_int_equal(change.kind, ESK_CATALOGUE_TOPIC_CREATED);
    const struct esk_catalogue_topic_created *created = &change.topic_created;
    assert_true(created->topic_id == 0x1122334455667788);
    assert_int_equal(created->partition_count, 10000);
    assert_true(esk_slice_equal(created->name, esk_slice_text("orders.v1")));
    assert_int_equal(created->retention_ms, 604800000);
    assert_int_equal(created->retention_bytes, -1);
    assert_int_equal(created->cleanup_policy, 3);
    assert_int_equal(created->segment_bytes, 67108864);
    assert_int_equal(created->tombstone_retention_ms, 86400000);
    assert_int_equal(created->partitioner, 1);
    assert_int_equal(created->segment_ms, segment_ms);
}

static void topic_created_has_its_golden_bytes(void **) {
    check_topic_created(GOLDEN_1, 3600000);
    check_topic_created(GOLDEN_2, 7200000);
}

static void topic_configured_has_its_golden_bytes(void **) {
    const struct {
        const char *path;
        int64_t segment_ms;
    } versions[] = {{GOLDEN_1, 3600000}, {GOLDEN_2, 1000}};
    for (size_t i = 0; i < 2; i++) {
        uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX];
        size_t size = golden_entry_in(versions[i].path, "catalogue.topic_configured", bytes);
        struct esk_catalogue_change change;
        assert_int_equal(esk_catalogue_decode(esk_slice(bytes, size), &change, nullptr), ESK_OK);
        assert_int_equal(change.kind, ESK_CATALOGUE_TOPIC_CONFIGURED);
        assert_int_equal(change.topic_configured.topic_id, 17);
        assert_int_equal(change.topic_configured.segment_ms, versions[i].segment_ms);
    }
}

static void offset_committed_has_its_golden_bytes(void **) {
    uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX];
    size_t size = golden_entry_in(GOLDEN_1, "offsets.offset_committed", bytes);
    struct esk_offsets_change change;
    struct esk_error error;
    assert_int_equal(esk_offsets_decode(esk_slice(bytes, size), &change, &error), ESK_OK);
    assert_int_equal(change.kind, ESK_OFFSETS_OFFSET_COMMITTED);
    assert_int_equal(change.offset_committed.topic, 17);
    assert_int_equal(change.offset_committed.partition, 9999);
    assert_true(change.offset_committed.offset == INT64_MAX);
    assert_true(esk_slice_equal(change.offset_committed.group, esk_slice_text("grüße")));
}

static void a_window_has_its_golden_bytes(void **) {
    uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX];
    size_t size = golden_entry_in(GOLDEN_1, "offsets.queue_stored", bytes);
    struct esk_offsets_change change;
    struct esk_buffer rows = {0};
    struct esk_queue_window window;
    assert_int_equal(esk_offsets_decode(esk_slice(bytes, size), &change, nullptr), ESK_OK);
    assert_int_equal(esk_queue_rows_decode(change.queue_stored.windows, &rows, nullptr), ESK_OK);
    const struct esk_committed *row = (const void *)rows.data;
    assert_true(row->topic == 17 && row->partition == 1 && row->time_ms == 500);
    assert_int_equal(esk_queue_window_decode(row->offset, row->metadata, 3, &window), ESK_OK);
    assert_true(esk_queue_window_holds(&window, 6, 40, 42) && window.runs[0].until_ms == 1000);
    assert_true(window.runs[1].first == 43 && window.runs[1].deliveries == 2);
    assert_int_equal(window.next_offset, 44);
    esk_queue_window_fini(&window);
    esk_buffer_fini(&rows);
}

static void apply_to(struct esk_offsets *offsets, struct esk_slice payload) {
    const struct esk_entry entry = {.kind = ESK_ENTRY_OFFSETS, .payload = payload};
    assert_int_equal(offsets->machine.ops->apply(&offsets->machine, &entry, nullptr), ESK_OK);
}

/* The golden patch acknowledges the first run of the golden window. */
static void a_patch_changes_only_the_window_that_it_was_made_for(void **) {
    uint8_t window_bytes[GOLDEN_ENTRY_BYTES_MAX], patch_bytes[GOLDEN_ENTRY_BYTES_MAX];
    struct esk_slice window =
        esk_slice(window_bytes, golden_entry_in(GOLDEN_1, "offsets.queue_stored", window_bytes));
    struct esk_slice patch =
        esk_slice(patch_bytes, golden_entry_in(GOLDEN_1, "offsets.queue_patched", patch_bytes));
    struct esk_offsets offsets;
    esk_offsets_init(&offsets);
    apply_to(&offsets, window);
    apply_to(&offsets, patch);
    const struct esk_consumer_group_state *group = esk_offsets_group(&offsets, esk_slice_text("g"));
    assert_int_equal(group->commits.items[0].offset, 43);
    assert_true(
        esk_slice_equal(group->windows.items[0].metadata, esk_slice("\0\0\0\3\1\0\2\0\0", 9)));
    struct esk_block *reset = esk_offsets_reset_payload(17, (const uint64_t[]){7, 7}, 2);
    apply_to(&offsets, window);
    apply_to(&offsets, esk_slice(reset->data, reset->size));
    apply_to(&offsets, patch);
    assert_int_equal(group->commits.items[0].offset, 7);
    assert_int_equal(group->windows.count, 0);
    esk_block_release(reset);
    esk_offsets_fini(&offsets);
}

/* The golden schedule has a due job at offset 5 and a parked one at 7, below the window's 40. */
static void the_commit_stays_at_the_first_delayed_job_until_a_seek(void **) {
    struct esk_offsets offsets;
    esk_offsets_init(&offsets);
    apply_to(&offsets, golden_entry("offsets", "queue_stored"));
    apply_to(&offsets, golden_entry("offsets", "queue_scheduled"));
    apply_to(&offsets, golden_entry("offsets", "queue_patched"));
    const struct esk_consumer_group_state *group = esk_offsets_group(&offsets, esk_slice_text("g"));
    const struct esk_stored_schedule *stored = esk_stored_schedules_find(&group->schedules, 17, 1);
    assert_true(group->has_safe_defaults && group->commits.items[0].offset == 5);
    assert_true(stored->window_start == 43 && stored->schedule.scanned_offset == 200);
    assert_true(stored->schedule.chunks[0].parked == 1 << 7 &&
                stored->schedule.chunks[0].earliest_ms == 1000);
    struct esk_block *reset = esk_offsets_reset_payload(17, (const uint64_t[]){9, 9}, 2);
    apply_to(&offsets, esk_slice(reset->data, reset->size));
    assert_true(group->commits.items[0].offset == 9 && group->schedules.count == 0);
    esk_block_release(reset);
    esk_offsets_fini(&offsets);
}

/* Decodes the payload with the decoder of its entry family, and encodes the result into `again`. */
static enum esk_err there_and_back(const char *family, struct esk_slice payload,
                                   struct esk_buffer *again) {
    struct esk_error error;
    enum esk_err err;
    again->size = 0;
    if (strcmp(family, "catalogue") == 0) {
        struct esk_catalogue_change change;
        err = esk_catalogue_decode(payload, &change, &error);
        if (err == ESK_OK) {
            esk_catalogue_encode(again, &change);
        }
    } else {
        struct esk_offsets_change change;
        err = esk_offsets_decode(payload, &change, &error);
        if (err == ESK_OK) {
            esk_offsets_encode(again, &change);
        }
    }
    return err;
}

/* Checks the newest version of a kind, which is the version that the encoder writes. */
static void check(const char *family, const char *kind) {
    uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX + 1];
    const struct esk_slice golden = golden_entry(family, kind);
    size_t size = golden.size;
    memcpy(bytes, golden.data, size);
    struct esk_buffer again;
    esk_buffer_init(&again);
    assert_int_equal(there_and_back(family, esk_slice(bytes, size), &again), ESK_OK);
    assert_int_equal(again.size, size);
    assert_memory_equal(again.data, bytes, size);
    /* Decode a copy, so that a read past its end is detected. */
    for (size_t shorter = 0; shorter < size; shorter++) {
        struct esk_block *copy = esk_block_copy(esk_slice(bytes, shorter));
        assert_int_equal(there_and_back(family, esk_slice(copy->data, shorter), &again),
                         ESK_ERR_CORRUPT);
        esk_block_release(copy);
    }
    bytes[size] = 0;
    assert_int_equal(there_and_back(family, esk_slice(bytes, size + 1), &again), ESK_ERR_CORRUPT);
    bytes[1]++;
    assert_int_equal(there_and_back(family, esk_slice(bytes, size), &again), ESK_ERR_VERSION);
    bytes[1]--;
    bytes[0] = 99;
    assert_int_equal(there_and_back(family, esk_slice(bytes, size), &again), ESK_ERR_VERSION);
    esk_buffer_fini(&again);
}

static void every_kind_round_trips_and_malformed_payloads_are_rejected(void **) {
    for (size_t kind = 0; kind <= UINT8_MAX; kind++) {
        if (esk_catalogue_kinds[kind].name != nullptr) {
            check("catalogue", esk_catalogue_kinds[kind].name);
        }
        if (esk_offsets_kinds[kind].name != nullptr) {
            check("offsets", esk_offsets_kinds[kind].name);
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topic_created_has_its_golden_bytes),
        cmocka_unit_test(topic_configured_has_its_golden_bytes),
        cmocka_unit_test(offset_committed_has_its_golden_bytes),
        cmocka_unit_test(a_window_has_its_golden_bytes),
        cmocka_unit_test(the_commit_stays_at_the_first_delayed_job_until_a_seek),
        cmocka_unit_test(a_patch_changes_only_the_window_that_it_was_made_for),
        cmocka_unit_test(every_kind_round_trips_and_malformed_payloads_are_rejected),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
