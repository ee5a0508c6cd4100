/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the states of Kafka's producers within half of a shard's producer memory. The other half
 * stays available to named producers.
 *
 * A state is in use while its producer has an open transaction or has written in the last ten
 * minutes. Such a state is never forgotten, because a retry would then be written twice. Idle
 * states make room for others, the least recently used first. If the states in use leave no room,
 * the leader refuses producers that are new to a partition. A follower cannot refuse, so its shard
 * may exceed the limit by what the other nodes have admitted. */
#include "partition/producers/producer_state.h"

#include "base/assert.h"

#include <stdlib.h>

/* The memory counted for one producer's state, including its slot in the map. */
#define STATE_BYTES (sizeof(struct eski_producer_state) + 48)
/* A client gets no further states once it holds this many times the free room. The client that
 * holds the most is therefore refused first, and one client alone leaves a tenth to the others. */
#define HELD_PER_FREE 9
/* The same for all clients at one address, whose ids may change in ways that no rule recognizes.
 * One address alone leaves a hundredth to the others. */
#define HELD_AT_ADDRESS_PER_FREE 99
/* Whatever is counted against a client without proof, it may hold the free room divided by this. */
#define FREE_PER_ASSURED 4

/* A user, or without a login an application at one address (struct esk_submit). A row of the same
 * form counts all clients at an address. */
struct eski_state_client {
    uint64_t id;
    size_t state_count; /* Counts only the states in use. */
};

static uint64_t address_row_of(uint64_t client_id) {
    return client_id | UINT32_MAX;
}

static struct eski_state_client *count_in(struct eski_producer_index *index, uint64_t id) {
    struct eski_state_client *row = esk_u64_map_get(&index->clients, id);
    if (row == nullptr) {
        row = esk_alloc_zeroed(1, sizeof(*row));
        row->id = id;
        esk_u64_map_put(&index->clients, id, row);
    }
    row->state_count++;
    return row;
}

static void count_out(struct eski_producer_index *index, uint64_t id) {
    struct eski_state_client *row = esk_u64_map_get(&index->clients, id);
    if (--row->state_count == 0) {
        free(esk_u64_map_remove(&index->clients, id));
    }
}

static int64_t time_ms(const struct eski_producers *producers) {
    return producers->index->time_ms != nullptr ? producers->index->time_ms(producers) : 0;
}

static size_t states_max(const struct eski_producer_index *index) {
    return index->bytes_max == 0 ? SIZE_MAX / HELD_AT_ADDRESS_PER_FREE
                                 : index->bytes_max / 2 / STATE_BYTES;
}

static struct eski_producer_state *first_state(struct eski_producer_index *index,
                                               enum eski_state_list list) {
    struct esk_link *link = esk_list_first(&index->states[list]);
    return link == nullptr ? nullptr : ESK_CONTAINER(link, struct eski_producer_state, in_shard);
}

/* --- Moving states between the shard's lists --- */

static void leave_client(struct eski_producer_state *state) {
    struct eski_producer_index *index = state->producers->index;
    if (state->client == nullptr) {
        return;
    }
    index->used_state_count--;
    count_out(index, address_row_of(state->client->id));
    count_out(index, state->client->id);
    state->client = nullptr;
}

static void move_to(struct eski_producer_state *state, enum eski_state_list list) {
    esk_list_remove(&state->in_shard);
    esk_list_append(&state->producers->index->states[list], &state->in_shard);
    if (list == ESKI_STATES_IDLE) {
        leave_client(state);
    }
}

void eski_producer_state_touch(struct eski_producer_state *state, uint64_t client_id) {
    struct eski_producer_index *index = state->producers->index;
    move_to(state, ESKI_STATES_RECENT);
    if (state->client != nullptr && (client_id == 0 || state->client->id == client_id)) {
        return;
    }
    leave_client(state);
    state->client = count_in(index, client_id);
    (void)count_in(index, address_row_of(client_id));
    index->used_state_count++;
}

/* Moves a state that is no longer recent to its list. Returns false if the state is recent. */
static bool age_state(struct eski_producer_state *state) {
    const struct eski_producers *producers = state->producers;
    if (state->in_flight != nullptr ||
        state->used_ms > time_ms(producers) - ESKI_PRODUCER_STATE_KEPT_MS) {
        return false;
    }
    bool is_open =
        esk_participants_find_open(&producers->transactions.participants, state->id) != nullptr;
    move_to(state, is_open ? ESKI_STATES_IN_TRANSACTION : ESKI_STATES_IDLE);
    return true;
}

static void age_states(struct eski_producer_index *index) {
    struct eski_producer_state *state;
    do {
        state = first_state(index, ESKI_STATES_RECENT);
    } while (state != nullptr && age_state(state));
}

/* --- Creating and evicting producer states --- */

static void leave_partition(struct eski_producer_state *state) {
    if (state->producers->state_cursor == &state->in_partition) {
        state->producers->state_cursor = state->in_partition.next;
    }
    esk_list_remove(&state->in_partition);
}

void eski_producer_state_destroy(struct eski_producer_state *state) {
    struct eski_producers *producers = state->producers;
    leave_partition(state);
    leave_client(state);
    esk_list_remove(&state->in_shard);
    esk_u64_map_remove(&producers->states_by_id, state->id);
    producers->index->state_count--;
    eski_producer_bytes_count(producers->index, 0, STATE_BYTES);
    free(state->in_flight);
    free(state);
}

struct eski_producer_state *eski_producer_state_use(struct eski_producers *producers, uint64_t id) {
    struct eski_producer_state *state = esk_u64_map_get(&producers->states_by_id, id);
    if (state == nullptr) {
        state = esk_alloc(sizeof(*state));
        *state = (struct eski_producer_state){.producers = producers, .id = id};
        esk_list_init(&state->in_shard);
        esk_u64_map_put(&producers->states_by_id, id, state);
        producers->index->state_count++;
        eski_producer_bytes_count(producers->index, STATE_BYTES, 0);
    } else {
        leave_partition(state);
    }
    esk_list_append(&producers->states, &state->in_partition);
    eski_producer_state_touch(state, 0);
    /* The snapshot in progress must not miss this state. */
    if (producers->state_cursor == &producers->states) {
        producers->state_cursor = &state->in_partition;
    }
    return state;
}

static void evict_idle(struct eski_producer_index *index, size_t kept) {
    struct eski_producer_state *state;
    while (index->state_count > kept && (state = first_state(index, ESKI_STATES_IDLE)) != nullptr) {
        eski_producer_state_destroy(state);
    }
}

void eski_producer_state_trim(struct eski_producer_index *index) {
    if (index->state_count > states_max(index)) {
        age_states(index);
        evict_idle(index, states_max(index));
    }
}

/* Until all partitions are loaded, the order of the idle states is unknown. Eviction therefore
 * begins only at twice the limit. */
void eski_producer_state_loaded(struct eski_producer_state *state) {
    struct eski_producer_index *index = state->producers->index;
    eski_producer_state_touch(state, state->owner);
    (void)age_state(state);
    evict_idle(index, 2 * states_max(index));
}

static int compare_uses(const void *a, const void *b) {
    const struct eski_producer_state *left = *(struct eski_producer_state *const *)a;
    const struct eski_producer_state *right = *(struct eski_producer_state *const *)b;
    if (left->used_ms != right->used_ms) {
        return left->used_ms < right->used_ms ? -1 : 1;
    }
    return left->index < right->index ? -1 : left->index > right->index;
}

void eski_producer_state_sort_and_trim(struct eski_producer_index *index) {
    struct eski_producer_state **states =
        esk_alloc((index->state_count + 1) * sizeof(struct eski_producer_state *));
    size_t count = 0;
    for (size_t list = 0; list < ESKI_STATE_LISTS; list++) {
        const struct esk_link *head = &index->states[list];
        for (struct esk_link *link = head->next; link != head; link = link->next) {
            states[count++] = ESK_CONTAINER(link, struct eski_producer_state, in_shard);
        }
    }
    ESK_ASSERT(count == index->state_count);
    qsort(states, count, sizeof(struct eski_producer_state *), compare_uses);
    for (size_t i = 0; i < count; i++) {
        eski_producer_state_use(states[i]->producers, states[i]->id);
    }
    free(states);
    eski_producer_state_trim(index);
}

struct esk_limit_usage eski_producer_state_usage(struct eski_producer_index *index) {
    age_states(index);
    return (struct esk_limit_usage){index->used_state_count * STATE_BYTES, index->bytes_max / 2};
}

/* --- Refusing producers that are new to a partition --- */

static size_t held_by(const struct eski_producer_index *index, uint64_t client_id) {
    const struct eski_state_client *client = esk_u64_map_get(&index->clients, client_id);
    return client != nullptr ? client->state_count : 0;
}

static bool has_client_above(const struct eski_producer_index *index, size_t held) {
    size_t position = 0;
    for (void *row; esk_u64_map_next(&index->clients, &position, nullptr, &row);) {
        const struct eski_state_client *client = row;
        if (client->id != 0 && client->id != address_row_of(client->id) &&
            client->state_count > held) {
            return true;
        }
    }
    return false;
}

/* Client ids are not stored, so replicated and reloaded states without a user belong to client 0.
 * They count against the client that holds the most. Otherwise that client could take nine tenths
 * of the remaining room at each node and after each restart. */
bool eski_producer_state_has_room(struct eski_producer_index *index, uint64_t client_id) {
    age_states(index);
    size_t held = held_by(index, client_id);
    size_t unattributed = client_id != 0 ? held_by(index, 0) : 0;
    size_t most = states_max(index);
    size_t room = most > index->used_state_count ? most - index->used_state_count : 0;
    if (held >= HELD_PER_FREE * room ||
        held_by(index, address_row_of(client_id)) >= HELD_AT_ADDRESS_PER_FREE * room) {
        return false;
    }
    return held + unattributed < HELD_PER_FREE * room || held * FREE_PER_ASSURED < room ||
           has_client_above(index, held);
}
