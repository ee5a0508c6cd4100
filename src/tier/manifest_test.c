/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the manifest's rules, and compares the tiered storage formats with tests/golden/cold. */
#include "tier/manifest.h"

#include "tier/object.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define TIME_MS 1700000000000

/* Returns a golden file's bytes, valid until the next call. */
static struct esk_slice golden(const char *name) {
    static uint8_t bytes[4096];
    char path[64];
    snprintf(path, sizeof(path), "tests/golden/cold/%s-v1.bin", name);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t size = fread(bytes, 1, sizeof(bytes), file);
    fclose(file);
    return esk_slice(bytes, size);
}

static void an_object_and_its_page_have_their_golden_bytes(void **) {
    const uint64_t ones = 0x1111111111111111;
    const uint8_t aborted[ESK_OBJECT_ABORTED_BYTES] = {[7] = 7, [15] = 5, [23] = 8, [31] = 9};
    struct esk_manifest_item item = {.name = {esk_uuid(ones, ones), 0xc1a1, 11, 5, false},
                                     .end_offset = 6,
                                     .newest = {TIME_MS, TIME_MS}};
    const struct esk_remote_owner owner = {esk_uuid(2 * ones, 2 * ones), 0};
    const struct esk_slice object = golden("object");
    struct esk_object_builder builder;
    struct esk_batch_header header;
    assert_null(esk_batch_parse_stored(object.data + ESK_OBJECT_HEAD_BYTES, object.size, &header));
    esk_object_begin(&builder, &item, &owner, "t", false);
    esk_object_add(&builder, object.data + ESK_OBJECT_HEAD_BYTES, &header);
    esk_object_end(&builder, esk_slice(aborted, sizeof(aborted)));
    assert_int_equal(item.size, object.size);
    assert_memory_equal(builder.head, object.data, ESK_OBJECT_HEAD_BYTES);
    assert_memory_equal(builder.tail.data, object.data + item.index_position, builder.tail.size);
    esk_object_builder_fini(&builder);

    struct esk_manifest_item head = {0};
    struct esk_manifest_items objects = {0};
    struct esk_buffer page = {0};
    esk_manifest_page_encode(&(struct esk_manifest_items){&item, 1}, &head, &page);
    assert_true(esk_slice_equal(esk_buffer_slice(&page), golden("page")));
    for (size_t at = 0; at < page.size; page.data[at++] ^= 1) {
        page.data[at] ^= 1;
        assert_int_equal(
            esk_manifest_page_decode(esk_buffer_slice(&page), &head, &objects, nullptr),
            ESK_ERR_CORRUPT);
    }
    esk_buffer_fini(&page);
}

static void a_manifest_has_its_golden_bytes(void **) {
    struct esk_uploaded_manifest copy;
    struct esk_slice payload;
    struct esk_buffer again = {0};
    assert_int_equal(esk_remote_frame_decode(golden("list"), &(uint64_t){0}, &payload, nullptr),
                     ESK_OK);
    assert_int_equal(esk_uploaded_manifest_decode(payload, &copy, nullptr), ESK_OK);
    assert_true(copy.manifest->items.at[0].name.is_page);
    assert_int_equal(copy.manifest->begun[0].base_offset, copy.manifest->end_offset);
    assert_int_equal(copy.manifest->marks[0].offset, 4);
    assert_int_equal(copy.manifest->orphans[0].deleted_ms, TIME_MS);
    esk_uploaded_manifest_encode(&copy, &again);
    esk_manifest_destroy(copy.manifest);
    assert_true(esk_slice_equal(esk_buffer_slice(&again), payload));
    while (payload.size-- > 0) {
        assert_int_equal(esk_uploaded_manifest_decode(payload, &copy, nullptr), ESK_ERR_CORRUPT);
    }
    again.data[0] += 2;
    assert_int_equal(esk_uploaded_manifest_decode(esk_buffer_slice(&again), &copy, nullptr),
                     ESK_ERR_VERSION);
    esk_buffer_fini(&again);
}

static void each_entry_has_its_golden_bytes(void **) {
    struct esk_reader reader = esk_reader(golden("entries"));
    for (unsigned verb = ESK_MANIFEST_BEGIN; verb <= ESK_MANIFEST_LISTED; verb++) {
        struct esk_slice bytes = esk_read_bytes(&reader, esk_read_u32(&reader));
        struct esk_manifest_entry entry;
        assert_int_equal(esk_manifest_entry_decode(bytes, &entry, nullptr), ESK_OK);
        assert_int_equal(entry.verb, verb);
        struct esk_block *again = esk_manifest_entry_encode(&entry);
        assert_true(esk_slice_equal(esk_slice(again->data, again->size), bytes));
        esk_block_release(again);
    }
}

static void begin(struct esk_manifest *manifest, uint64_t id) {
    esk_manifest_apply(manifest, &(struct esk_manifest_entry){ESK_MANIFEST_BEGIN, .names[0].id = id,
                                                              .name_count = 1});
}

static void done(struct esk_manifest *manifest, uint64_t id, uint64_t from, uint64_t to) {
    const struct esk_manifest_item item = {.name = {.id = id, .base_offset = from},
                                           .end_offset = to};
    esk_manifest_apply(manifest, &(struct esk_manifest_entry){ESK_MANIFEST_DONE, .item = item});
}

static void each_offset_is_added_once_and_other_uploads_are_orphaned(void **) {
    struct esk_manifest *manifest = esk_alloc_zeroed(1, sizeof(*manifest));
    begin(manifest, 1);
    begin(manifest, 2);
    done(manifest, 1, 0, 10); /* An earlier leader's upload. */
    done(manifest, 2, 0, 20);
    done(manifest, 2, 0, 20);
    begin(manifest, 3);
    done(manifest, 3, 10, 30);
    begin(manifest, 4);
    done(manifest, 4, 21, 30);
    esk_manifest_apply(manifest, &(struct esk_manifest_entry){ESK_MANIFEST_RELEASED, .offset = 30});
    assert_int_equal(manifest->items.count, 1);
    assert_int_equal(manifest->end_offset, 20);
    assert_int_equal(manifest->released_offset, 0);
    assert_int_equal(manifest->orphan_count, 3);
    assert_int_equal(manifest->orphans[1].name.id, 3);
    esk_manifest_destroy(manifest);
}

static void only_uploaded_records_count_as_listed(void **) {
    struct esk_manifest *manifest = esk_alloc_zeroed(1, sizeof(*manifest));
    const struct esk_manifest_entry listed = {ESK_MANIFEST_LISTED, .offset = 20};
    begin(manifest, 1);
    done(manifest, 1, 0, 20);
    assert_int_equal(esk_manifest_restorable_offset(manifest), 0);
    esk_manifest_apply(manifest, &listed);
    assert_int_equal(esk_manifest_restorable_offset(manifest), 20);
    esk_manifest_apply(manifest, &(struct esk_manifest_entry){.verb = ESK_MANIFEST_FORGOTTEN});
    esk_manifest_apply(manifest, &listed); /* It was in flight. */
    assert_int_equal(esk_manifest_restorable_offset(manifest), 0);
    esk_manifest_destroy(manifest);
}

static void done_page(struct esk_manifest *manifest, uint64_t id, size_t first) {
    struct esk_manifest_item head = {.name = {.id = id, .is_page = true}};
    struct esk_buffer page = {0};
    head.name.base_offset = manifest->items.at[first].name.base_offset;
    esk_manifest_page_encode(&(struct esk_manifest_items){manifest->items.at + first, 2}, &head,
                             &page);
    esk_buffer_fini(&page);
    begin(manifest, id);
    esk_manifest_apply(manifest, &(struct esk_manifest_entry){ESK_MANIFEST_DONE, .item = head});
}

static void an_object_is_dropped_from_a_page_and_its_neighbours_stay(void **) {
    struct esk_manifest *manifest = esk_alloc_zeroed(1, sizeof(*manifest));
    for (uint64_t id = 1; id <= 5; id++) {
        begin(manifest, id);
        done(manifest, id, 10 * id - 10, 10 * id);
        manifest->items.at[id - 1].object_count = 1;
    }
    const struct esk_manifest_entry dropped = {ESK_MANIFEST_DROPPED, .time_ms = TIME_MS,
                                               .names = {manifest->items.at[1].name},
                                               .name_count = 1};
    struct esk_buffer objects = {0};
    esk_manifest_items_serde(&(struct esk_serde){.out = &objects},
                             &(struct esk_manifest_items){manifest->items.at, 2});
    done_page(manifest, 11, 0);
    done_page(manifest, 12, 1);
    esk_manifest_apply(manifest, &dropped); /* The page hides the object. */
    assert_int_equal(manifest->items.count, 3);
    esk_manifest_apply(manifest, &(struct esk_manifest_entry){
                                     ESK_MANIFEST_UNFOLDED, .time_ms = TIME_MS,
                                     .names = {manifest->items.at[0].name}, .name_count = 1,
                                     .bytes = esk_buffer_slice(&objects)});
    esk_manifest_apply(manifest, &dropped);
    assert_int_equal(esk_manifest_item_at(manifest, 0)->name.id, 1);
    assert_int_equal(esk_manifest_item_at(manifest, 10)->name.id, 12);
    assert_int_equal(manifest->orphan_count, 2);
    assert_int_equal(manifest->orphans[1].name.id, 2);
    assert_int_equal(manifest->orphans[1].deleted_ms, TIME_MS);
    esk_manifest_apply(manifest, &(struct esk_manifest_entry){ESK_MANIFEST_GONE, .offset = 40});
    assert_int_equal(manifest->orphans[2].name.id, 12);
    esk_buffer_fini(&objects);
    esk_manifest_destroy(manifest);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_object_and_its_page_have_their_golden_bytes),
        cmocka_unit_test(a_manifest_has_its_golden_bytes),
        cmocka_unit_test(only_uploaded_records_count_as_listed),
        cmocka_unit_test(an_object_is_dropped_from_a_page_and_its_neighbours_stay),
        cmocka_unit_test(each_entry_has_its_golden_bytes),
        cmocka_unit_test(each_offset_is_added_once_and_other_uploads_are_orphaned),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
