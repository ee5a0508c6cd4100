/* SPDX-License-Identifier: Apache-2.0 */
#include "model/participants.h"

#include <stdlib.h>

static_assert(offsetof(struct esk_participant, link) == 0, "a link is its row");

void esk_participants_init(struct esk_participants *participants) {
    esk_u64_map_init(&participants->by_id);
    esk_list_init(&participants->open);
    esk_list_init(&participants->ended);
}

void esk_participants_fini(struct esk_participants *participants) {
    size_t position = 0;
    void *row;
    while (esk_u64_map_next(&participants->by_id, &position, nullptr, &row)) {
        free(row);
    }
    esk_u64_map_fini(&participants->by_id);
}

const struct esk_participant *
esk_participants_find_open(const struct esk_participants *participants, uint64_t producer_id) {
    const struct esk_participant *row = esk_u64_map_get(&participants->by_id, producer_id);
    return row != nullptr && row->is_open ? row : nullptr;
}

bool esk_participants_lack_marker(const struct esk_participants *participants, uint64_t producer_id,
                                  uint64_t serial) {
    const struct esk_participant *open = esk_participants_find_open(participants, producer_id);
    return open != nullptr && !open->is_rebuilt && open->serial < serial;
}

bool esk_participants_have_ended(const struct esk_participants *participants, uint64_t producer_id,
                                 uint64_t serial) {
    const struct esk_participant *row = esk_u64_map_get(&participants->by_id, producer_id);
    return row != nullptr && (serial < row->serial || (serial == row->serial && !row->is_open));
}

void esk_participants_remove(struct esk_participants *participants, uint64_t producer_id) {
    struct esk_participant *row = esk_u64_map_remove(&participants->by_id, producer_id);
    esk_list_remove(&row->link);
    free(row);
}

void esk_participants_begin_later(struct esk_participants *participants, uint64_t producer_id,
                                  uint64_t first_offset) {
    struct esk_participant *row = esk_u64_map_get(&participants->by_id, producer_id);
    struct esk_link *next = row->link.next;
    while (next != &participants->open &&
           ((const struct esk_participant *)next)->first_offset < first_offset) {
        next = next->next;
    }
    row->first_offset = first_offset;
    esk_list_remove(&row->link);
    esk_list_append(next, &row->link);
}

static void forget_ended_before(struct esk_participants *participants, int64_t time_ms) {
    struct esk_participant *row;
    while ((row = (void *)esk_list_first(&participants->ended)) != nullptr &&
           row->changed_ms < time_ms) {
        esk_participants_remove(participants, row->producer_id);
    }
}

void esk_participants_put(struct esk_participants *participants,
                          const struct esk_participant *row) {
    if (row->changed_ms > ESK_PARTICIPANT_IDLE_MS) {
        forget_ended_before(participants, row->changed_ms - ESK_PARTICIPANT_IDLE_MS);
    }
    struct esk_participant *own = esk_u64_map_get(&participants->by_id, row->producer_id);
    if (own == nullptr) {
        own = esk_alloc(sizeof(*own));
        esk_u64_map_put(&participants->by_id, row->producer_id, own);
    } else {
        esk_list_remove(&own->link);
    }
    *own = *row;
    esk_list_append(row->is_open ? &participants->open : &participants->ended, &own->link);
}
