/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the generated entry codecs against tests/golden/entries-v1.txt and entries-v2.txt. Each
 * kind must round-trip, every version must decode, and every truncated, extended or newer payload
 * must be rejected. */
#include "model/entries.h"

#include "groups/offsets/offsets.h"
#include "groups/offsets/queue_rows.h"
#include "queues/window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define PAYLOAD_BYTES_MAX 240

#define GOLDEN_1 "tests/golden/entries-v1.txt"
#define GOLDEN_2 "tests/golden/entries-v2.txt"

static size_t golden(const char *path, const char *name, uint8_t bytes[PAYLOAD_BYTES_MAX]) {
    char line[512];
    size_t size = 0;
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    while (size == 0 && fgets(line, sizeof(line), file) != NULL) {
        size_t length = strlen(name);
        if (strncmp(line, name, length) != 0 || line[length] != ' ') {
            continue;
        }
        unsigned byte;
        for (const char *at = line + length + 1; sscanf(at, "%2x", &byte) == 1; at += 2) {
            assert_true(size < PAYLOAD_BYTES_MAX);
            bytes[size++] = (uint8_t)byte;
        }
    }
    fclose(file);
    assert_true(size > 2);
    return size;
}

static void check_topic_created(const char *path, int64_t segment_ms) {
    uint8_t bytes[PAYLOAD_BYTES_MAX];
    size_t size = golden(path, "catalogue.topic_created", bytes);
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

static void topic_created_has_its_golden_bytes(void **state) {
    (void)state;
    check_topic_created(GOLDEN_1, 3600000);
    check_topic_created(GOLDEN_2, 7200000);
}

static void topic_configured_has_its_golden_bytes(void **state) {
    (void)state;
    const struct {
        const char *path;
        int64_t segment_ms;
    } versions[] = {{GOLDEN_1, 3600000}, {GOLDEN_2, 1000}};
    for (size_t i = 0; i < 2; i++) {
        uint8_t bytes[PAYLOAD_BYTES_MAX];
        size_t size = golden(versions[i].path, "catalogue.topic_configured", bytes);
        struct esk_catalogue_change change;
        assert_int_equal(esk_catalogue_decode(esk_slice(bytes, size), &change, NULL), ESK_OK);
        assert_int_equal(change.kind, ESK_CATALOGUE_TOPIC_CONFIGURED);
        assert_int_equal(change.topic_configured.topic_id, 17);
        assert_int_equal(change.topic_configured.segment_ms, versions[i].segment_ms);
    }
}

static void offset_committed_has_its_golden_bytes(void **state) {
    (void)state;
    uint8_t bytes[PAYLOAD_BYTES_MAX];
    size_t size = golden(GOLDEN_1, "offsets.offset_committed", bytes);
    struct esk_offsets_change change;
    struct esk_error error;
    assert_int_equal(esk_offsets_decode(esk_slice(bytes, size), &change, &error), ESK_OK);
    assert_int_equal(change.kind, ESK_OFFSETS_OFFSET_COMMITTED);
    assert_int_equal(change.offset_committed.topic, 17);
    assert_int_equal(change.offset_committed.partition, 9999);
    assert_true(change.offset_committed.offset == INT64_MAX);
    assert_true(esk_slice_equal(change.offset_committed.group, esk_slice_text("grüße")));
}

static void a_window_has_its_golden_bytes(void **state) {
    (void)state;
    uint8_t bytes[PAYLOAD_BYTES_MAX];
    size_t size = golden(GOLDEN_1, "offsets.queue_stored", bytes);
    struct esk_offsets_change change;
    struct esk_buffer rows = {0};
    struct esk_queue_window window;
    assert_int_equal(esk_offsets_decode(esk_slice(bytes, size), &change, NULL), ESK_OK);
    assert_int_equal(esk_queue_rows_decode(change.queue_stored.windows, &rows, NULL), ESK_OK);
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
    assert_int_equal(offsets->machine.ops->apply(&offsets->machine, &entry, NULL), ESK_OK);
}

/* The golden patch acknowledges the first run of the golden window. */
static void a_patch_changes_only_the_window_that_it_was_made_for(void **state) {
    (void)state;
    uint8_t window_bytes[PAYLOAD_BYTES_MAX], patch_bytes[PAYLOAD_BYTES_MAX];
    struct esk_slice window =
        esk_slice(window_bytes, golden(GOLDEN_1, "offsets.queue_stored", window_bytes));
    struct esk_slice patch =
        esk_slice(patch_bytes, golden(GOLDEN_1, "offsets.queue_patched", patch_bytes));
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

/* Decodes the payload with the decoder of its entry family, and encodes the result into `again`. */
static enum esk_err there_and_back(const char *name, struct esk_slice payload,
                                   struct esk_buffer *again) {
    struct esk_error error;
    enum esk_err err;
    again->size = 0;
    if (strncmp(name, "catalogue.", 10) == 0) {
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

/* Checks one kind of entry. `path` is the golden file of the kind's newest version, which is the
 * version that the encoder writes. */
static void check_in(const char *path, const char *name) {
    uint8_t bytes[PAYLOAD_BYTES_MAX + 1];
    size_t size = golden(path, name, bytes);
    struct esk_buffer again;
    esk_buffer_init(&again);
    assert_int_equal(there_and_back(name, esk_slice(bytes, size), &again), ESK_OK);
    assert_int_equal(again.size, size);
    assert_memory_equal(again.data, bytes, size);
    /* Decode a copy, so that a read past its end is detected. */
    for (size_t shorter = 0; shorter < size; shorter++) {
        struct esk_block *copy = esk_block_copy(esk_slice(bytes, shorter));
        assert_int_equal(there_and_back(name, esk_slice(copy->data, shorter), &again),
                         ESK_ERR_CORRUPT);
        esk_block_release(copy);
    }
    bytes[size] = 0;
    assert_int_equal(there_and_back(name, esk_slice(bytes, size + 1), &again), ESK_ERR_CORRUPT);
    bytes[1]++;
    assert_int_equal(there_and_back(name, esk_slice(bytes, size), &again), ESK_ERR_VERSION);
    bytes[1]--;
    bytes[0] = 99;
    assert_int_equal(there_and_back(name, esk_slice(bytes, size), &again), ESK_ERR_VERSION);
    esk_buffer_fini(&again);
}

static void check(const char *name) {
    check_in(GOLDEN_1, name);
}

static void every_kind_round_trips_and_malformed_payloads_are_rejected(void **state) {
    (void)state;
    check_in(GOLDEN_2, "catalogue.topic_created");
    check_in("tests/golden/cold/catalogue-v1.txt", "catalogue.tier_state");
    check_in("tests/golden/cold/catalogue-v1.txt", "catalogue.tier_claims");
    check_in("tests/golden/cold/catalogue-v1.txt", "catalogue.tier_topic");
    check_in(GOLDEN_2, "catalogue.topic_configured");
    check("catalogue.topic_defined");
    check("catalogue.topic_settings");
    check("catalogue.partitions_added");
    check("catalogue.cluster_identified");
    check("catalogue.topic_deleted");
    check("catalogue.topic_gone");
    check("catalogue.revised");
    check("catalogue.node_described");
    check("catalogue.node_listeners");
    check("catalogue.node_named");
    check("catalogue.node_security");
    check("catalogue.node_version");
    check("catalogue.cluster_founded");
    check("catalogue.node_removed");
    check("catalogue.revision_reached");
    check("catalogue.level_raised");
    check("catalogue.groups_placed");
    check("catalogue.cluster_refounded");
    check("catalogue.next_group");
    check_in(GOLDEN_2, "catalogue.key_created");
    check("catalogue.key_edited");
    check("catalogue.expiring_key_created");
    check("catalogue.keys_used");
    check("catalogue.key_revoked");
    check("catalogue.acls_added");
    check("catalogue.acls_removed");
    check("catalogue.mirror_acls");
    check("catalogue.mirror_schema");
    check("catalogue.key_former_names");
    check("catalogue.producer_block");
    check("catalogue.producer_ids");
    check("catalogue.producer_created");
    check("catalogue.producer_owned");
    check("catalogue.producers_used");
    check("catalogue.producers_forgotten");
    check("offsets.offset_committed");
    check("offsets.group_purged");
    check("offsets.offsets_overridden");
    check("offsets.share_topic_started");
    check("offsets.transaction_changed");
    check("offsets.transaction_forgotten");
    check("offsets.offsets_staged");
    check("offsets.offsets_staged_in_order");
    check("offsets.offsets_marked");
    check("offsets.topic_dropped");
    check("offsets.named_topic_dropped");
    check("offsets.tombstone_kept");
    check("catalogue.group_owned");
    check("catalogue.group_settings");
    check("offsets.served_changed");
    check("catalogue.group_released");
    check("catalogue.schema_registered");
    check("offsets.group_assigned");
    check("offsets.queue_stored");
    check("offsets.queue_patched");
    check("offsets.queue_counted");
    check("catalogue.broker_settings");
    check("catalogue.metrics_subscribed");
    check("offsets.group_deleted");
    check("offsets.commits_reset");
}

static void the_entries_of_quotas_and_expiry_round_trip(void **state) {
    (void)state;
    check("catalogue.client_quota");
    check("catalogue.client_quota_extended");
    check("offsets.expiry_started");
    check("offsets.offsets_expired");
}

static void the_entries_of_mirrors_round_trip(void **state) {
    (void)state;
    check("catalogue.mirror_defined");
    check("catalogue.mirror_topic");
    check("catalogue.mirror_switched");
    check("catalogue.mirror_topic_retired");
    check("catalogue.mirror_deleted");
    check("offsets.offsets_copied");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(topic_created_has_its_golden_bytes),
        cmocka_unit_test(topic_configured_has_its_golden_bytes),
        cmocka_unit_test(offset_committed_has_its_golden_bytes),
        cmocka_unit_test(a_window_has_its_golden_bytes),
        cmocka_unit_test(a_patch_changes_only_the_window_that_it_was_made_for),
        cmocka_unit_test(the_entries_of_quotas_and_expiry_round_trip),
        cmocka_unit_test(the_entries_of_mirrors_round_trip),
        cmocka_unit_test(every_kind_round_trips_and_malformed_payloads_are_rejected),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
