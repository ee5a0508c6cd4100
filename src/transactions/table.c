/* SPDX-License-Identifier: Apache-2.0 */
#include "transactions/table.h"

#include "base/min_max.h"
#include "model/names.h"

#include <stdlib.h>

/* The memory that a transactional id with an open transaction counts as, excluding the id's text,
 * of which three copies are kept. */
#define ID_BYTES 768
#define SNAPSHOT_ID_BYTES 88 /* The size of an id in a snapshot, excluding its text. */

static_assert(ESK_TRANSACTIONAL_ID_BYTES_MAX <= ESK_SORTED_KEY_BYTES_MAX, "an id is a key");

static size_t count_groups_below(const struct esk_transaction *transaction, uint64_t group_id) {
    size_t low = 0;
    for (size_t high = transaction->group_count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (transaction->groups[middle] < group_id) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

bool esk_transaction_has_raft_group(const struct esk_transaction *transaction, uint64_t group_id) {
    size_t at = count_groups_below(transaction, group_id);
    return at < transaction->group_count && transaction->groups[at] == group_id;
}

enum esk_err esk_transactional_id_check(struct esk_slice id, struct esk_error *error) {
    if (id.size == 0 || id.size > ESK_TRANSACTIONAL_ID_BYTES_MAX || !esk_utf8_valid(id)) {
        return esk_fail(error, ESK_ERR_INVALID, "a transactional id must be 1 to %d bytes of UTF-8",
                        ESK_TRANSACTIONAL_ID_BYTES_MAX);
    }
    return ESK_OK;
}

static size_t bytes_of_id(struct esk_slice id, const struct esk_transaction *transaction) {
    return ID_BYTES + 3 * id.size + transaction->group_count * sizeof(uint64_t);
}

static void destroy_transaction(struct esk_transaction *transaction) {
    free(transaction->groups);
    free(transaction);
}

void esk_transaction_table_fini(struct esk_transaction_table *ids) {
    size_t position = 0;
    void *transaction;
    while (esk_map_next(&ids->open, &position, nullptr, &transaction)) {
        destroy_transaction(transaction);
    }
    esk_map_fini(&ids->open);
    esk_sorted_map_fini(&ids->idle);
    *ids = (struct esk_transaction_table){0};
}

size_t esk_transaction_table_bytes(const struct esk_transaction_table *ids) {
    size_t snapshot_half = (ids->idle.count * SNAPSHOT_ID_BYTES + ids->idle.key_bytes) / 2;
    return ids->open_bytes + ESK_MAX(ids->idle.bytes, snapshot_half);
}

/* --- Storing idle transactional ids compactly, and reading them --- */

/* Stores `value` as its zigzag-coded difference from `base`: one byte if they are close. */
static void pack_difference(struct esk_buffer *out, int64_t value, int64_t base) {
    uint64_t difference = (uint64_t)value - (uint64_t)base;
    esk_buffer_uvarint(out, difference << 1 ^ (0 - (difference >> 63)));
}

static int64_t unpack_difference(struct esk_reader *reader, int64_t base) {
    uint64_t coded = esk_read_uvarint(reader);
    return (int64_t)((uint64_t)base + (coded >> 1 ^ (0 - (coded & 1))));
}

static void pack_producer(struct esk_buffer *out, struct esk_producer_id_and_epoch who,
                          int64_t base_id) {
    pack_difference(out, who.id, base_id);
    pack_difference(out, who.epoch, 0);
}

static struct esk_producer_id_and_epoch unpack_producer(struct esk_reader *reader,
                                                        int64_t base_id) {
    int64_t id = unpack_difference(reader, base_id);
    return (struct esk_producer_id_and_epoch){id, (int16_t)unpack_difference(reader, 0)};
}

/* Stores an idle id's state in a compact encoding, which exists only in memory. */
static void store_idle(struct esk_transaction_table *ids, struct esk_slice id,
                       const struct esk_transaction *state) {
    struct esk_buffer packed = {0};
    esk_buffer_uvarint(&packed, state->owner);
    esk_buffer_uvarint(&packed, state->serial);
    esk_buffer_u8(&packed, state->phase);
    pack_producer(&packed, state->producer, 0);
    pack_producer(&packed, state->previous, state->producer.id);
    pack_producer(&packed, state->marked, state->producer.id);
    esk_buffer_uvarint(&packed, state->timeout_ms);
    pack_difference(&packed, state->changed_ms, 0);
    pack_difference(&packed, state->started_ms, state->changed_ms);
    esk_sorted_map_put(&ids->idle, id, esk_buffer_slice(&packed));
    esk_buffer_fini(&packed);
}

static struct esk_transaction unpack_idle(struct esk_slice packed) {
    struct esk_reader reader = esk_reader(packed);
    struct esk_transaction state = {0};
    state.owner = esk_read_uvarint(&reader);
    state.serial = esk_read_uvarint(&reader);
    state.phase = esk_read_u8(&reader);
    state.producer = unpack_producer(&reader, 0);
    state.previous = unpack_producer(&reader, state.producer.id);
    state.marked = unpack_producer(&reader, state.producer.id);
    state.timeout_ms = esk_read_uvarint32(&reader);
    state.changed_ms = unpack_difference(&reader, 0);
    state.started_ms = unpack_difference(&reader, state.changed_ms);
    return state;
}

bool esk_transaction_table_find(const struct esk_transaction_table *ids, struct esk_slice id,
                                struct esk_transaction *state) {
    const struct esk_transaction *open = esk_map_get(&ids->open, id);
    struct esk_slice packed;
    if (open != nullptr) {
        *state = *open;
        return true;
    }
    if (!esk_sorted_map_get(&ids->idle, id, &packed)) {
        return false;
    }
    *state = unpack_idle(packed);
    return true;
}

struct idle_scan {
    struct esk_buffer *cursor;
    void (*visit)(void *context, struct esk_slice id, const struct esk_transaction *state);
    void *context;
};

static void visit_idle(void *context, struct esk_slice id, struct esk_slice packed) {
    const struct idle_scan *scan = context;
    const struct esk_transaction state = unpack_idle(packed);
    scan->cursor->size = 0;
    esk_buffer_append(scan->cursor, id.data, id.size);
    scan->visit(scan->context, id, &state);
}

size_t esk_transaction_table_scan_idle(const struct esk_transaction_table *ids,
                                       struct esk_buffer *cursor, size_t count_max,
                                       void (*visit)(void *context, struct esk_slice id,
                                                     const struct esk_transaction *state),
                                       void *context) {
    struct esk_buffer after = *cursor;
    struct idle_scan scan = {cursor, visit, context};
    esk_buffer_init(cursor);
    size_t count =
        esk_sorted_map_scan(&ids->idle, esk_buffer_slice(&after), count_max, visit_idle, &scan);
    esk_buffer_fini(&after);
    return count;
}

/* --- Applying log entries to the table, and writing its snapshot --- */

static void drop_state(struct esk_transaction_table *ids, struct esk_slice id,
                       struct esk_transaction *old) {
    if (old != nullptr) {
        ids->open_bytes -= bytes_of_id(id, old);
        destroy_transaction(old);
    }
}

void esk_transaction_table_forget(struct esk_transaction_table *ids, struct esk_slice id) {
    drop_state(ids, id, esk_map_remove(&ids->open, id));
    esk_sorted_map_remove(&ids->idle, id);
}

static bool is_sound_change(const struct esk_offsets_transaction_changed *change) {
    struct esk_slice added = change->added;
    for (size_t at = 8; at + 8 <= added.size; at += 8) {
        if (esk_load_u64(added.data + at - 8) >= esk_load_u64(added.data + at)) {
            return false;
        }
    }
    return added.size % 8 == 0 && change->phase < ESK_TRANSACTION_PHASES &&
           change->producer_id >= 0 && change->epoch < INT16_MAX &&
           (change->serial > 0 || change->phase == ESK_TRANSACTION_EMPTY) &&
           esk_transactional_id_check(change->transactional_id, nullptr) == ESK_OK;
}

static void merge_groups(struct esk_transaction *next, const struct esk_transaction *old,
                         struct esk_slice added) {
    size_t old_count = old != nullptr && old->serial == next->serial ? old->group_count : 0;
    next->groups = esk_alloc(old_count * sizeof(uint64_t) + added.size);
    for (size_t i = 0, at = 0; i < old_count || at < added.size;) {
        uint64_t kept = i < old_count ? old->groups[i] : UINT64_MAX;
        uint64_t fresh = at < added.size ? esk_load_u64(added.data + at) : UINT64_MAX;
        next->groups[next->group_count++] = ESK_MIN(kept, fresh);
        i += kept <= fresh;
        at += fresh <= kept ? 8 : 0;
    }
}

enum esk_err esk_transaction_table_apply(struct esk_transaction_table *ids,
                                         const struct esk_offsets_transaction_changed *change,
                                         struct esk_error *error) {
    struct esk_slice id = change->transactional_id;
    if (!is_sound_change(change)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "the state of a transactional id is malformed");
    }
    const struct esk_transaction state = {
        .owner = change->owner,
        .serial = change->serial,
        .phase = change->phase,
        .producer = {change->producer_id, (int16_t)change->epoch},
        .previous = {change->previous_id, (int16_t)change->previous_epoch},
        .marked = {change->marker_id, (int16_t)change->marker_epoch},
        .timeout_ms = change->timeout_ms,
        .started_ms = change->started_ms,
        .changed_ms = change->changed_ms,
    };
    if (!esk_transaction_is_open(state.phase)) {
        drop_state(ids, id, esk_map_remove(&ids->open, id));
        store_idle(ids, id, &state);
        return ESK_OK;
    }
    struct esk_transaction *next = esk_alloc(sizeof(*next));
    *next = state;
    struct esk_transaction *old = esk_map_put(&ids->open, id, next);
    if (old == nullptr) {
        esk_sorted_map_remove(&ids->idle, id);
    }
    merge_groups(next, old, change->added);
    ids->open_bytes += bytes_of_id(id, next);
    drop_state(ids, id, old);
    return ESK_OK;
}

static void encode_change(struct esk_slice id, const struct esk_transaction *next,
                          struct esk_buffer *payload) {
    struct esk_offsets_change change = {.kind = ESK_OFFSETS_TRANSACTION_FORGOTTEN,
                                        .transaction_forgotten = {id}};
    struct esk_buffer added = {0};
    if (next != nullptr) {
        for (size_t i = 0; i < next->group_count; i++) {
            esk_buffer_u64(&added, next->groups[i]);
        }
        change.kind = ESK_OFFSETS_TRANSACTION_CHANGED;
        change.transaction_changed = (struct esk_offsets_transaction_changed){
            .owner = next->owner,
            .serial = next->serial,
            .phase = (uint8_t)next->phase,
            .producer_id = next->producer.id,
            .epoch = (uint32_t)next->producer.epoch,
            .previous_id = next->previous.id,
            .previous_epoch = (uint32_t)next->previous.epoch,
            .marker_id = next->marked.id,
            .marker_epoch = (uint32_t)next->marked.epoch,
            .timeout_ms = next->timeout_ms,
            .started_ms = next->started_ms,
            .changed_ms = next->changed_ms,
            .transactional_id = id,
            .added = esk_buffer_slice(&added),
        };
    }
    esk_offsets_encode(payload, &change);
    esk_buffer_fini(&added);
}

struct esk_block *esk_transaction_table_payload(struct esk_slice id,
                                                const struct esk_transaction *next) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    encode_change(id, next, &payload);
    return esk_block_copy(esk_buffer_slice(&payload));
}

static int compare_ids(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

struct snapshot_writer {
    void (*emit)(void *context, struct esk_slice payload);
    void *context;
    struct esk_buffer payload;
};

static void emit_id(void *context, struct esk_slice id, const struct esk_transaction *state) {
    struct snapshot_writer *writer = context;
    writer->payload.size = 0;
    encode_change(id, state, &writer->payload);
    writer->emit(writer->context, esk_buffer_slice(&writer->payload));
}

/* Emits open ids and then idle ids, each in ascending order, so that equal states give equal
 * bytes. */
void esk_transaction_table_snapshot(const struct esk_transaction_table *ids,
                                    void (*emit)(void *context, struct esk_slice payload),
                                    void *context) {
    struct snapshot_writer writer = {.emit = emit, .context = context};
    struct esk_slice *names = esk_alloc((ids->open.count + 1) * sizeof(*names));
    size_t count = 0;
    size_t position = 0;
    void *value;
    while (esk_map_next(&ids->open, &position, &names[count], &value)) {
        count++;
    }
    qsort(names, count, sizeof(*names), compare_ids);
    for (size_t i = 0; i < count; i++) {
        emit_id(&writer, names[i], esk_map_get(&ids->open, names[i]));
    }
    free(names);
    struct esk_buffer cursor = {0};
    (void)esk_transaction_table_scan_idle(ids, &cursor, SIZE_MAX, emit_id, &writer);
    esk_buffer_fini(&writer.payload);
    esk_buffer_fini(&cursor);
}
