/* SPDX-License-Identifier: Apache-2.0 */
/* The bytes of a ledger and of its entries: docs/format-cold-storage.md, tests/golden. */
#include "tier/ledger.h"

#define VERSION 1
#define STRAY_BYTES_MIN 21

static void carry_bounded(struct esk_parcel *parcel, size_t *count, size_t most) {
    ESK_CARRY(parcel, *count);
    if (!esk_parcel_require(parcel, *count <= most)) {
        *count = 0;
    }
}

static void carry_names(struct esk_parcel *parcel, struct esk_cold_name *names, size_t *count) {
    carry_bounded(parcel, count, ESK_LEDGER_BEGUN_MAX);
    for (size_t i = 0; i < *count; i++) {
        esk_cold_name_carry(parcel, &names[i]);
    }
}

static void carry_owner(struct esk_parcel *parcel, struct esk_cold_owner *owner) {
    esk_carry_fixed(parcel, owner->topic.bytes, ESK_UUID_BYTES);
    ESK_CARRY(parcel, owner->partition);
}

static enum esk_err judge_unpacked(const struct esk_parcel *parcel, bool is_known,
                                   struct esk_error *error) {
    if (!is_known) {
        return esk_fail(error, ESK_ERR_VERSION, "a list of cold storage is of a newer program");
    }
    return parcel->in.failed
               ? esk_fail(error, ESK_ERR_CORRUPT, "a list of cold storage is malformed")
               : ESK_OK;
}

/* --- entries --- */

/* false: it is of a newer program. */
static bool carry_entry(struct esk_parcel *parcel, struct esk_ledger_entry *entry) {
    uint64_t version = esk_carry_number(parcel, VERSION);
    ESK_CARRY(parcel, entry->verb);
    ESK_CARRY(parcel, entry->offset);
    ESK_CARRY(parcel, entry->time_ms);
    carry_names(parcel, entry->names, &entry->name_count);
    if (entry->verb == ESK_LEDGER_BEGIN) {
        carry_owner(parcel, &entry->owner);
    } else if (entry->verb == ESK_LEDGER_DONE) {
        esk_cold_item_carry(parcel, &entry->item);
    } else if (entry->verb == ESK_LEDGER_RESTORED || entry->verb == ESK_LEDGER_ABORTED) {
        esk_carry_view(parcel, &entry->bytes);
    }
    return version <= VERSION && entry->verb <= ESK_LEDGER_FORGOTTEN;
}

struct esk_block *esk_ledger_entry_encode(struct esk_ledger_entry *entry) {
    struct esk_buffer bytes = {0};
    carry_entry(&(struct esk_parcel){.out = &bytes}, entry);
    struct esk_block *block = esk_block_copy(esk_buffer_slice(&bytes));
    esk_buffer_fini(&bytes);
    return block;
}

enum esk_err esk_ledger_entry_decode(struct esk_slice bytes, struct esk_ledger_entry *entry,
                                     struct esk_error *error) {
    struct esk_parcel parcel = {.in = esk_reader(bytes)};
    *entry = (struct esk_ledger_entry){0};
    return judge_unpacked(&parcel, carry_entry(&parcel, entry), error);
}

/* --- the whole --- */

static bool carry_copy(struct esk_parcel *parcel, struct esk_ledger_copy *copy) {
    struct esk_ledger *ledger = copy->ledger;
    const struct esk_cold_items *items = &ledger->items;
    uint64_t version = esk_carry_number(parcel, VERSION);
    ESK_CARRY(parcel, copy->start_offset);
    esk_carry_view(parcel, &copy->aborted);
    ESK_CARRY(parcel, ledger->index);
    carry_owner(parcel, &ledger->owner);
    ESK_CARRY(parcel, ledger->end_offset);
    ESK_CARRY(parcel, ledger->released_offset);
    ESK_CARRY(parcel, ledger->gone_offset);
    ESK_CARRY(parcel, ledger->restored_offset);
    ESK_CARRY(parcel, ledger->is_borrowed);
    esk_cold_items_carry(parcel, &ledger->items);
    carry_names(parcel, ledger->begun, &ledger->begun_count);
    carry_bounded(parcel, &ledger->mark_count, ESK_LEDGER_MARKS_MAX);
    for (size_t i = 0; i < ledger->mark_count; i++) {
        ESK_CARRY(parcel, ledger->marks[i].offset);
        ESK_CARRY(parcel, ledger->marks[i].time_ms);
    }
    carry_bounded(parcel, &ledger->stray_count, esk_reader_left(&parcel->in) / STRAY_BYTES_MIN);
    if (esk_parcel_unpacks(parcel)) {
        ledger->strays = esk_alloc_zeroed(ledger->stray_count, sizeof(*ledger->strays));
    }
    for (size_t i = 0; i < ledger->stray_count; i++) {
        esk_cold_name_carry(parcel, &ledger->strays[i].name);
        ESK_CARRY(parcel, ledger->strays[i].deleted_ms);
    }
    esk_parcel_require(parcel, copy->start_offset < ESK_LEDGER_OFFSET_MAX &&
                                   ledger->end_offset < ESK_LEDGER_OFFSET_MAX &&
                                   esk_cold_items_find(items, ledger->end_offset) == items->count);
    return version <= VERSION;
}

void esk_ledger_copy_encode(struct esk_ledger_copy *copy, struct esk_buffer *out) {
    carry_copy(&(struct esk_parcel){.out = out}, copy);
}

enum esk_err esk_ledger_copy_decode(struct esk_slice bytes, struct esk_ledger_copy *copy,
                                    struct esk_error *error) {
    struct esk_parcel parcel = {.in = esk_reader(bytes)};
    *copy = (struct esk_ledger_copy){.ledger = esk_alloc_zeroed(1, sizeof(*copy->ledger))};
    enum esk_err err = judge_unpacked(&parcel, carry_copy(&parcel, copy), error);
    if (err != ESK_OK) {
        esk_ledger_destroy(copy->ledger);
        copy->ledger = NULL;
    }
    return err;
}
