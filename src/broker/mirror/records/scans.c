/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the open keys of a compacted log from one call of a verification to the next. If they do
 * not fit, the log is read in several passes. A scan that is lost, as in an election, is rebuilt
 * from the log's start, so the result never depends on this state. */
#include "broker/mirror/records/records_private.h"

#include "base/min_max.h"

#include <stdlib.h>

#define KEY_BYTES 48 /* A key's slot in a map that has just grown. */
#define KEYS_MIN 4096
#define SCANS_MAX 64
#define IDLE_NS (60 * ESK_NS_PER_S)

struct eski_scan *eski_scan_take(struct eski_mirror_records *records, uint64_t group_id,
                                 uint64_t cursor) {
    struct eski_scan *scan = nullptr;
    size_t free_count = esk_source_budget_bytes(records->shard) / KEY_BYTES, scan_count = 0;
    for (struct esk_link *link = records->scans.next; link != &records->scans; link = link->next) {
        struct eski_scan *kept = ESK_CONTAINER(link, struct eski_scan, link);
        scan = kept->group_id == group_id && kept->cursor == cursor ? kept : scan;
        free_count -= ESK_MIN(kept->keys.open.count, free_count);
        scan_count++;
    }
    if (scan == nullptr) {
        if (scan_count >= SCANS_MAX) {
            eski_scan_destroy(ESK_CONTAINER(records->scans.next, struct eski_scan, link));
        }
        scan = esk_alloc(sizeof(*scan));
        *scan = (struct eski_scan){
            .group_id = group_id, .cursor = cursor, .keys.redo_offset = UINT64_MAX};
        esk_list_init(&scan->link);
    }
    esk_list_remove(&scan->link);
    scan->keys.count_max = KEYS_MIN + (scan->keys.open.count + free_count) / 4;
    return scan;
}

void eski_scan_keep(struct eski_mirror_records *records, struct eski_scan *scan) {
    scan->used_ns = eski_records_now_ns(records);
    esk_list_append(&records->scans, &scan->link);
}

void eski_scan_destroy(struct eski_scan *scan) {
    if (scan != nullptr) {
        esk_list_remove(&scan->link);
        esk_u64_map_fini(&scan->keys.open);
        free(scan);
    }
}

static void forget_keys(struct eski_scan *scan) {
    esk_u64_map_fini(&scan->keys.open);
    esk_u64_map_init(&scan->keys.open);
}

bool eski_scan_advance(struct eski_scan *scan, struct esk_mirror_comparison *comparison,
                       uint64_t copied_offset) {
    if (comparison->keys == nullptr) {
        forget_keys(scan); /* Offsets were skipped, and they may have had these keys. */
    }
    scan->offset = comparison->end_offset;
    scan->cursor = ESK_MAX(scan->offset, scan->cursor);
    if (scan->offset < copied_offset) {
        return false;
    }
    if (comparison->keys != nullptr) {
        esk_mirror_compare_end(comparison);
    }
    if (comparison->fault_count > 0 || scan->keys.redo_offset == UINT64_MAX) {
        return true;
    }
    forget_keys(scan);
    scan->offset = scan->keys.redo_offset;
    scan->keys.redo_offset = UINT64_MAX;
    return false;
}

void eski_scans_expire(struct eski_mirror_records *records) {
    for (struct esk_link *link = records->scans.next; link != &records->scans;) {
        struct eski_scan *scan = ESK_CONTAINER(link, struct eski_scan, link);
        link = link->next;
        if (records->shard->stopping || eski_records_now_ns(records) - scan->used_ns > IDLE_NS) {
            eski_scan_destroy(scan);
        }
    }
}
