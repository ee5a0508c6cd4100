/* SPDX-License-Identifier: Apache-2.0 */
#include "groups/offsets/offsets.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void apply(void *context, struct esk_slice payload) {
    struct esk_offsets *offsets = context;
    const struct esk_entry entry = {.kind = ESK_ENTRY_OFFSETS, .payload = payload};
    assert_int_equal(offsets->machine.ops->apply(&offsets->machine, &entry, nullptr), ESK_OK);
}

static void apply_block(struct esk_offsets *offsets, struct esk_block *block) {
    apply(offsets, esk_slice(block->data, block->size));
    esk_block_release(block);
}

static void commit_and_delete(struct esk_offsets *offsets, const char *group, uint32_t partition) {
    const struct esk_committed commit = {.topic = 17, .partition = partition};
    apply_block(offsets, esk_offsets_commit_payload(esk_slice_text(group), &commit, 1));
    apply_block(offsets, esk_offsets_delete_payload(esk_slice_text(group)));
}

static void count_kept(void *count, const struct esk_offsets_tombstone_kept *kept) {
    ++*(size_t *)count;
    if (kept->topic != 0) {
        assert_true(esk_slice_equal(kept->group, esk_slice_text("large")));
        assert_true(esk_slice_equal(kept->topic_name, esk_slice_text("orders")));
    }
}

static size_t count_in_snapshot(struct esk_offsets *offsets) {
    struct esk_offsets restored;
    size_t count = 0;
    esk_offsets_init(&restored);
    offsets->machine.ops->snapshot(&offsets->machine, apply, &restored);
    esk_tombstones_each(&restored.tombstones, count_kept, &count);
    esk_offsets_fini(&restored);
    return count;
}

static void snapshots_hold_the_newest_tombstones(void **) {
    struct esk_offsets offsets;
    esk_offsets_init(&offsets);
    commit_and_delete(&offsets, "small", 0);
    for (uint32_t partition = 0; partition < ESK_TOMBSTONES_KEPT; partition++) {
        commit_and_delete(&offsets, "large", partition);
    }
    apply_block(&offsets, esk_offsets_named_drop_payload(17, esk_slice_text("orders")));
    apply_block(&offsets, esk_offsets_drop_payload(17));
    assert_int_equal(count_in_snapshot(&offsets), ESK_TOMBSTONES_KEPT + 2);
    esk_offsets_fini(&offsets);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(snapshots_hold_the_newest_tombstones),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
