/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the catalogue as a state machine: the effect of each change, inconsistent entries, and that
 * a snapshot recreates the state. */
#include "catalogue/catalogue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define FIRST 17

static enum esk_err apply(struct esk_catalogue *catalogue,
                          const struct esk_catalogue_change *change) {
    struct esk_block *payload = esk_catalogue_payload(change);
    const struct esk_entry entry = {.kind = ESK_ENTRY_CATALOGUE,
                                    .payload = esk_slice(payload->data, payload->size)};
    struct esk_error error;
    enum esk_err err = catalogue->machine.ops->apply(&catalogue->machine, &entry, &error);
    esk_block_release(payload);
    return err;
}

static struct esk_catalogue_change created(uint64_t id, uint32_t partitions, const char *name) {
    struct esk_topic_config config;
    esk_topic_config_init(&config);
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_CREATED,
        .topic_created = {id, partitions, esk_slice_text(name), config.retention_ms,
                          config.retention_bytes, config.cleanup_policy, config.segment_bytes,
                          config.tombstone_retention_ms, ESK_PARTITIONER_MURMUR2,
                          config.segment_ms}};
}

static enum esk_err create(struct esk_catalogue *catalogue, uint64_t id, uint32_t partitions,
                           const char *name) {
    const struct esk_catalogue_change change = created(id, partitions, name);
    return apply(catalogue, &change);
}

static enum esk_err change_by_id(struct esk_catalogue *catalogue, enum esk_catalogue_kind kind,
                                 uint64_t id) {
    struct esk_catalogue_change change = {.kind = kind};
    if (kind == ESK_CATALOGUE_TOPIC_DELETED) {
        change.topic_deleted.topic_id = id;
    } else if (kind == ESK_CATALOGUE_TOPIC_GONE) {
        change.topic_gone.topic_id = id;
    } else {
        change.next_group.next_group = id;
    }
    return apply(catalogue, &change);
}

static void collect(void *context, struct esk_slice payload) {
    struct esk_buffer *buffer = context;
    esk_buffer_u32(buffer, (uint32_t)payload.size);
    esk_buffer_append(buffer, payload.data, payload.size);
}

static void snapshot(struct esk_catalogue *catalogue, struct esk_buffer *buffer) {
    esk_buffer_init(buffer);
    catalogue->machine.ops->snapshot(&catalogue->machine, collect, buffer);
}

static int setup(void **state) {
    struct esk_catalogue *catalogue = esk_alloc_zeroed(1, sizeof(*catalogue));
    esk_catalogue_init(catalogue, FIRST);
    *state = catalogue;
    return 0;
}

static int teardown(void **state) {
    esk_catalogue_fini(*state);
    free(*state);
    return 0;
}

static void a_name_is_free_again_once_its_topic_is_deleted(void **state) {
    struct esk_catalogue *catalogue = *state;
    struct esk_slice name = esk_slice_text("orders");
    assert_int_equal(create(catalogue, FIRST, 3, "orders"), ESK_OK);
    assert_int_equal(esk_catalogue_find(catalogue, name)->topic_id, FIRST);
    assert_int_equal(create(catalogue, FIRST + 3, 1, "orders"), ESK_ERR_CORRUPT);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST), ESK_OK);
    assert_null(esk_catalogue_find(catalogue, name));
    assert_int_equal(create(catalogue, FIRST + 3, 1, "orders"), ESK_OK);
    assert_int_equal(esk_catalogue_find(catalogue, name)->topic_id, FIRST + 3);
    assert_true(esk_catalogue_topic(catalogue, FIRST)->deleted);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_GONE, FIRST), ESK_OK);
    assert_null(esk_catalogue_topic(catalogue, FIRST));
    assert_int_equal(esk_catalogue_find(catalogue, name)->topic_id, FIRST + 3);
}

static void group_ids_are_never_used_again(void **state) {
    struct esk_catalogue *catalogue = *state;
    assert_int_equal(create(catalogue, FIRST, 10000, "a"), ESK_OK);
    assert_int_equal(catalogue->next_group, FIRST + 10000);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_GONE, FIRST), ESK_OK);
    assert_int_equal(catalogue->next_group, FIRST + 10000);
    assert_int_equal(create(catalogue, FIRST, 1, "b"), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, FIRST + 9999, 1, "b"), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, 0, 1, "b"), ESK_ERR_CORRUPT);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_NEXT_GROUP, FIRST), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, FIRST + 10000, 1, "b"), ESK_OK);
}

static void a_snapshot_makes_the_same_state(void **state) {
    struct esk_catalogue *catalogue = *state;
    assert_int_equal(create(catalogue, FIRST, 1, "gone"), ESK_OK);
    assert_int_equal(create(catalogue, FIRST + 1, 2, "orders"), ESK_OK);
    assert_int_equal(create(catalogue, FIRST + 3, 4, "kept"), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_GONE, FIRST), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST + 1), ESK_OK);
    /* The name is reused while its tombstone exists. */
    assert_int_equal(create(catalogue, FIRST + 7, 2, "orders"), ESK_OK);
    const struct esk_catalogue_change configured = {
        .kind = ESK_CATALOGUE_TOPIC_CONFIGURED,
        .topic_configured = {FIRST + 3, -1, 1000000, 1, 4096, 5, 7}};
    assert_int_equal(apply(catalogue, &configured), ESK_OK);
    assert_int_equal(create(catalogue, FIRST + 9, 5, "last"), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST + 9), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_GONE, FIRST + 9), ESK_OK);

    struct esk_buffer first, second;
    struct esk_catalogue again;
    snapshot(catalogue, &first);
    esk_catalogue_init(&again, FIRST);
    struct esk_reader reader = esk_reader(esk_buffer_slice(&first));
    while (esk_reader_left(&reader) > 0) {
        const struct esk_entry entry = {.payload = esk_read_bytes(&reader, esk_read_u32(&reader))};
        assert_int_equal(again.machine.ops->apply(&again.machine, &entry, nullptr), ESK_OK);
    }
    assert_int_equal(again.next_group, FIRST + 14);
    assert_true(esk_catalogue_topic(&again, FIRST + 1)->deleted);
    const struct esk_topic *kept = esk_catalogue_find(&again, esk_slice_text("kept"));
    assert_int_equal(kept->partition_count, 4);
    assert_int_equal(kept->config.retention_ms, -1);
    assert_int_equal(kept->config.retention_bytes, 1000000);
    assert_int_equal(kept->config.segment_bytes, 4096);
    assert_int_equal(kept->config.segment_ms, 7);
    assert_int_equal(kept->config.tombstone_retention_ms, 5);
    /* The partitioner is fixed at creation. */
    assert_int_equal(kept->config.partitioner, ESK_PARTITIONER_MURMUR2);
    snapshot(&again, &second);
    assert_true(esk_slice_equal(esk_buffer_slice(&first), esk_buffer_slice(&second)));
    esk_buffer_fini(&first);
    esk_buffer_fini(&second);
    esk_catalogue_fini(&again);
}

static void what_does_not_fit_is_refused_and_changes_nothing(void **state) {
    struct esk_catalogue *catalogue = *state;
    assert_int_equal(create(catalogue, FIRST, 1, "a"), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST + 1),
                     ESK_ERR_CORRUPT);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_GONE, FIRST), ESK_ERR_CORRUPT);
    struct esk_catalogue_change configured = {.kind = ESK_CATALOGUE_TOPIC_SETTINGS,
                                              .topic_settings.topic_id = FIRST + 1};
    assert_int_equal(apply(catalogue, &configured), ESK_ERR_CORRUPT);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST), ESK_ERR_CORRUPT);
    assert_int_equal(catalogue->by_id.count, 1);
    assert_int_equal(catalogue->next_group, FIRST + 1);
}

static void values_that_no_request_can_give_are_refused(void **state) {
    struct esk_catalogue *catalogue = *state;
    assert_int_equal(create(catalogue, FIRST, 0, "a"), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, FIRST, 10001, "a"), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, UINT64_MAX - 1, 2, "a"), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, FIRST, 1, ""), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, FIRST, 1, ".."), ESK_ERR_CORRUPT);
    assert_int_equal(create(catalogue, FIRST, 1, "a/b"), ESK_ERR_CORRUPT);
    struct esk_catalogue_change change = created(FIRST, 1, "a");
    change.topic_created.name = esk_slice("a\0b", 3);
    assert_int_equal(apply(catalogue, &change), ESK_ERR_CORRUPT);
    change = created(FIRST, 1, "a");
    change.topic_created.partitioner = ESK_PARTITIONER_COUNT;
    assert_int_equal(apply(catalogue, &change), ESK_ERR_CORRUPT);
    change = created(FIRST, 1, "a");
    change.topic_created.segment_bytes = 0;
    assert_int_equal(apply(catalogue, &change), ESK_ERR_CORRUPT);
    change = created(FIRST, 1, "a");
    change.topic_created.cleanup_policy = 4;
    assert_int_equal(apply(catalogue, &change), ESK_ERR_CORRUPT);
    change = created(FIRST, 1, "a");
    change.topic_created.retention_ms = INT64_MIN;
    assert_int_equal(apply(catalogue, &change), ESK_ERR_CORRUPT);
    assert_int_equal(catalogue->by_id.count, 0);
    assert_int_equal(create(catalogue, FIRST, 1, "a"), ESK_OK);
    change = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
        .topic_settings = {FIRST, esk_slice_text("retention_ms=-2\n")}};
    assert_int_equal(apply(catalogue, &change), ESK_ERR_CORRUPT);
}

static void copies_share_the_round_robin_and_outlive_each_other(void **state) {
    struct esk_catalogue *catalogue = *state;
    struct esk_catalogue copy;
    assert_int_equal(create(catalogue, FIRST, 3, "a"), ESK_OK);
    struct esk_topic *topic = esk_catalogue_topic(catalogue, FIRST);
    const struct esk_catalogue_change change = esk_catalogue_creation(topic);
    struct esk_block *payload = esk_catalogue_payload(&change);
    esk_catalogue_init(&copy, FIRST);
    assert_int_equal(
        esk_catalogue_apply(&copy, esk_slice(payload->data, payload->size), topic->cursor, nullptr),
        ESK_OK);
    esk_block_release(payload);
    atomic_fetch_add(&topic->cursor->next, 5);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST), ESK_OK);
    /* The original releases the shared cursor. */
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_GONE, FIRST), ESK_OK);
    assert_int_equal(atomic_load(&esk_catalogue_topic(&copy, FIRST)->cursor->next), 5);
    esk_catalogue_fini(&copy);
}

static void lists_come_sorted_by_name_without_what_does_not_serve(void **state) {
    struct esk_catalogue *catalogue = *state;
    const char *const names[] = {"zebra", "apple", "Zoo", "hidden", "deleted"};
    for (uint64_t i = 0; i < 5; i++) {
        assert_int_equal(create(catalogue, FIRST + i, 1, names[i]), ESK_OK);
        if (i != 3) {
            esk_topic_serve(catalogue, esk_catalogue_topic(catalogue, FIRST + i), 1);
        }
    }
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST + 4), ESK_OK);
    size_t count;
    const struct esk_topic **topics = esk_catalogue_sorted(catalogue, &count);
    assert_int_equal(count, 3);
    assert_string_equal(topics[0]->name, "Zoo");
    assert_string_equal(topics[1]->name, "apple");
    assert_string_equal(topics[2]->name, "zebra");
    free(topics);
}

static enum esk_err grow(struct esk_catalogue *catalogue, uint64_t id, uint64_t added,
                         uint32_t count) {
    const struct esk_catalogue_change change = {.kind = ESK_CATALOGUE_PARTITIONS_ADDED,
                                                .partitions_added = {id, added, count, 0}};
    return apply(catalogue, &change);
}

static void feed(void *catalogue, struct esk_slice payload) {
    assert_int_equal(esk_catalogue_apply(catalogue, payload, nullptr, nullptr), ESK_OK);
}

static void added_partitions_have_a_block_of_their_own(void **state) {
    struct esk_catalogue *catalogue = *state, again;
    assert_int_equal(create(catalogue, FIRST, 2, "a"), ESK_OK);
    assert_int_equal(create(catalogue, FIRST + 2, 1, "b"), ESK_OK);
    assert_int_equal(grow(catalogue, FIRST, FIRST + 2, 3), ESK_ERR_CORRUPT);
    assert_int_equal(grow(catalogue, FIRST, FIRST + 3, 2), ESK_ERR_CORRUPT);
    assert_int_equal(grow(catalogue, FIRST, FIRST + 3, 10001), ESK_ERR_CORRUPT);
    assert_int_equal(grow(catalogue, FIRST, FIRST + 3, 3), ESK_OK);
    assert_int_equal(grow(catalogue, FIRST + 2, catalogue->next_group, 2), ESK_OK);
    assert_int_equal(grow(catalogue, FIRST, catalogue->next_group, 5), ESK_ERR_CORRUPT);
    assert_int_equal(grow(catalogue, FIRST, FIRST + 3, 5), ESK_OK);
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST + 2), ESK_OK);
    assert_int_equal(create(catalogue, FIRST + 20003, 1, "b"), ESK_OK);
    esk_catalogue_init(&again, FIRST);
    catalogue->machine.ops->snapshot(&catalogue->machine, feed, &again);
    const struct esk_topic_groups *groups = &esk_catalogue_topic(&again, FIRST)->groups;
    uint32_t partition;
    for (uint32_t p = 0; p < 5; p++) {
        assert_int_equal(esk_partition_group(groups, p), FIRST + p + (p >= 2));
        assert_true(esk_group_partition(groups, esk_partition_group(groups, p), &partition));
        assert_int_equal(partition, p);
    }
    assert_false(esk_group_partition(groups, FIRST + 2, &partition));
    assert_false(esk_group_partition(groups, FIRST + 6, &partition));
    assert_true(esk_catalogue_topic(&again, FIRST + 2)->deleted);
    esk_catalogue_fini(&again);
}

static void older_topics_get_uuids_with_the_cluster(void **state) {
    struct esk_catalogue *catalogue = *state;
    const struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_CLUSTER_IDENTIFIED,
        .cluster_identified = {0x0011223344556677, 0x8899aabbccddeeff}};
    const struct esk_uuid none = {0}, uuid = esk_uuid(0x0011223344556677, 0x8899aabbccddeeee);
    assert_int_equal(create(catalogue, FIRST, 1, "a"), ESK_OK);
    assert_null(esk_catalogue_find_uuid(catalogue, none.bytes));
    assert_int_equal(apply(catalogue, &change), ESK_OK);
    assert_int_equal(apply(catalogue, &change), ESK_ERR_CORRUPT);
    assert_string_equal(catalogue->uuid_text, "ABEiM0RVZneImaq7zN3u_w");
    assert_ptr_equal(esk_catalogue_find_uuid(catalogue, uuid.bytes),
                     esk_catalogue_topic(catalogue, FIRST));
    assert_int_equal(change_by_id(catalogue, ESK_CATALOGUE_TOPIC_DELETED, FIRST), ESK_OK);
    assert_null(esk_catalogue_find_uuid(catalogue, uuid.bytes));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

/* Applies a batch of two empty revisions. */
static enum esk_err apply_batch(struct esk_catalogue *catalogue, uint64_t first, uint64_t second) {
    const uint64_t revisions[] = {first, second};
    struct esk_buffer batch = {0};
    for (size_t i = 0; i < 2; i++) {
        struct esk_block *payload = esk_catalogue_payload(&(struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_REVISED, .revised.revision = revisions[i]});
        esk_buffer_u32(&batch, (uint32_t)payload->size);
        esk_buffer_append(&batch, payload->data, payload->size);
        esk_block_release(payload);
    }
    const struct esk_catalogue_change change = {
        .kind = ESK_CATALOGUE_REVISED,
        .revised = {.revision = first, .batch = esk_buffer_slice(&batch)}};
    enum esk_err err = apply(catalogue, &change);
    esk_buffer_fini(&batch);
    return err;
}

static void a_batch_whose_first_revision_is_taken_has_no_effect(void **state) {
    struct esk_catalogue *catalogue = *state;
    assert_int_equal(apply_batch(catalogue, 1, 2), ESK_OK);
    assert_int_equal(catalogue->revision, 2);
    assert_int_equal(apply_batch(catalogue, 2, 3), ESK_OK);
    assert_int_equal(catalogue->revision, 2);
    assert_int_equal(apply_batch(catalogue, 3, 5), ESK_ERR_CORRUPT);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_name_is_free_again_once_its_topic_is_deleted),
        TEST(added_partitions_have_a_block_of_their_own),
        TEST(older_topics_get_uuids_with_the_cluster),
        TEST(group_ids_are_never_used_again),
        TEST(a_batch_whose_first_revision_is_taken_has_no_effect),
        TEST(a_snapshot_makes_the_same_state),
        TEST(what_does_not_fit_is_refused_and_changes_nothing),
        TEST(values_that_no_request_can_give_are_refused),
        TEST(copies_share_the_round_robin_and_outlive_each_other),
        TEST(lists_come_sorted_by_name_without_what_does_not_serve),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
