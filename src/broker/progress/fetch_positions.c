/* SPDX-License-Identifier: Apache-2.0 */
/* Implements fetch_positions.h. */
#include "broker/progress/fetch_positions.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"

#include <stdlib.h>

#define POSITION_BYTES (sizeof(struct esk_fetch_position) + 48) /* With its slots in the map. */
#define IDLE_NOTES_PAUSE_MS 200
#define EXPIRY_MS                                                                                  \
    3600000              /* A connection forgets a partition that it has not asked for this long. */
#define LISTED_MAX 16384 /* The most positions in the response of one shard. */
#define ENDED_SLOTS 256
#define END_SLOTS 7 /* One partition suffices to show that a group began at the end. */

struct esk_fetch_reader {
    struct esk_broker_shard *shard;
    uint64_t key;
    uint64_t now_ms, idle_noted_ms, swept_ms;
    struct esk_u64_map positions; /* By Raft group. */
    struct {
        uint64_t group_id, offset;
    } ends[END_SLOTS];
};

static uint64_t now_ms(const struct esk_broker_shard *shard) {
    return esk_loop_now_ns(shard->loop) / ESK_NS_PER_MS;
}

/* --- Noting a connection's fetches --- */

struct esk_fetch_reader *esk_fetch_reader_create(struct esk_broker_shard *shard, uint64_t key) {
    struct esk_fetch_reader *reader = esk_alloc(sizeof(*reader));
    *reader = (struct esk_fetch_reader){.shard = shard, .key = key, .swept_ms = now_ms(shard)};
    esk_u64_map_put(&shard->fetch_readers, (uintptr_t)reader, reader);
    return reader;
}

static void forget(struct esk_fetch_reader *reader, struct esk_fetch_position *position) {
    reader->shard->fetch_position_bytes -= POSITION_BYTES;
    free(position);
}

static void forget_older(struct esk_fetch_reader *reader, uint64_t oldest_ms) {
    struct esk_u64_map kept = {0};
    void *value;
    for (size_t at = 0; esk_u64_map_next(&reader->positions, &at, nullptr, &value);) {
        struct esk_fetch_position *position = value;
        if (position->asked_ms < oldest_ms) {
            forget(reader, position);
        } else {
            esk_u64_map_put(&kept, position->group_id, position);
        }
    }
    esk_u64_map_fini(&reader->positions);
    reader->positions = kept;
}

static void keep_ended(struct esk_broker_shard *shard, struct esk_fetch_position position) {
    if (position.next_offset <= position.first_offset) {
        return;
    }
    if (shard->ended_positions == nullptr) {
        shard->ended_positions = esk_alloc_zeroed(ENDED_SLOTS, sizeof(position));
    }
    struct esk_fetch_position *slot =
        &shard->ended_positions[(position.reader + position.group_id) % ENDED_SLOTS];
    bool continues = slot->reader == position.reader && slot->group_id == position.group_id &&
                     slot->first_offset == position.first_offset &&
                     position.opened_ms < slot->asked_ms + EXPIRY_MS;
    position.ended_count = continues ? slot->ended_count + 1 : 1;
    position.served_ms = continues ? slot->served_ms : position.served_ms;
    *slot = position;
}

void esk_fetch_reader_destroy(struct esk_fetch_reader *reader) {
    if (reader == nullptr) {
        return;
    }
    struct esk_u64_map *readers = &reader->shard->fetch_readers;
    void *value;
    for (size_t at = 0; esk_u64_map_next(&reader->positions, &at, nullptr, &value);) {
        keep_ended(reader->shard, *(const struct esk_fetch_position *)value);
    }
    forget_older(reader, UINT64_MAX);
    esk_u64_map_remove(readers, (uintptr_t)reader);
    if (readers->count == 0) {
        esk_u64_map_fini(readers);
        esk_u64_map_init(readers);
    }
    free(reader);
}

bool esk_fetch_reader_begin(struct esk_fetch_reader *reader, bool has_all_partitions) {
    reader->now_ms = now_ms(reader->shard);
    if (reader->now_ms > reader->swept_ms + EXPIRY_MS) {
        forget_older(reader, reader->swept_ms);
        reader->swept_ms = reader->now_ms;
    }
    bool is_due =
        has_all_partitions && reader->now_ms >= reader->idle_noted_ms + IDLE_NOTES_PAUSE_MS;
    reader->idle_noted_ms = is_due ? reader->now_ms : reader->idle_noted_ms;
    return is_due;
}

void esk_fetch_reader_note_end(struct esk_fetch_reader *reader, uint64_t group_id,
                               uint64_t offset) {
    reader->ends[group_id % END_SLOTS].group_id = group_id;
    reader->ends[group_id % END_SLOTS].offset = offset;
}

static bool is_at_end(const struct esk_fetch_reader *reader, const struct esk_fetch_note *note) {
    size_t slot = note->group_id % END_SLOTS;
    return note->asked_offset >= note->stable_offset ||
           (reader->ends[slot].group_id == note->group_id &&
            reader->ends[slot].offset == note->asked_offset);
}

/* Returns nullptr if the budget is used up. */
static struct esk_fetch_position *open_position(struct esk_fetch_reader *reader,
                                                const struct esk_fetch_note *note) {
    struct esk_broker_shard *shard = reader->shard;
    if (shard->fetch_position_bytes + POSITION_BYTES >
        shard->broker->budgets.fetch_position_bytes) {
        return nullptr;
    }
    struct esk_fetch_position *position = esk_alloc(sizeof(*position));
    *position = (struct esk_fetch_position){
        .reader = reader->key,
        .group_id = note->group_id,
        .first_offset = note->asked_offset,
        .began_at_end = note->asked_offset > note->start_offset && is_at_end(reader, note),
        .opened_ms = reader->now_ms,
    };
    shard->fetch_position_bytes += POSITION_BYTES;
    esk_u64_map_put(&reader->positions, note->group_id, position);
    return position;
}

void esk_fetch_reader_note(struct esk_fetch_reader *reader, const struct esk_fetch_note *note) {
    struct esk_fetch_position *position = esk_u64_map_get(&reader->positions, note->group_id);
    if (note->is_refused) {
        if (position != nullptr) {
            forget(reader, esk_u64_map_remove(&reader->positions, note->group_id));
        }
        return;
    }
    position = position != nullptr ? position : open_position(reader, note);
    if (position == nullptr) {
        return;
    }
    if (note->asked_offset < position->next_offset) {
        position->repeat_count =
            note->asked_offset == position->repeated_offset ? position->repeat_count + 1 : 1;
        position->repeated_offset = note->asked_offset;
        position->repeated_ms = reader->now_ms;
    }
    if (position->next_offset <= position->first_offset) {
        position->served_ms = reader->now_ms;
    }
    position->asked_offset = note->asked_offset;
    position->next_offset = note->next_offset;
    position->asked_ms = reader->now_ms;
}

/* --- The RPC that lists one shard's positions --- */

struct shard_rpc {
    struct esk_rpc rpc;
    uint64_t *readers; /* Sorted. */
    size_t reader_count;
    /* The response: */
    uint32_t shard_count;
    struct esk_fetch_position *positions;
    size_t count;
};

static void serde_request(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct shard_rpc *call = ESK_CONTAINER(rpc, struct shard_rpc, rpc);
    ESK_SERDE_ARRAY(serde, call->readers, call->reader_count);
    for (size_t i = 0; i < call->reader_count; i++) {
        ESK_SERDE(serde, call->readers[i]);
    }
}

static void serde_response(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct shard_rpc *call = ESK_CONTAINER(rpc, struct shard_rpc, rpc);
    ESK_SERDE(serde, call->shard_count);
    ESK_SERDE_ARRAY(serde, call->positions, call->count);
    for (size_t i = 0; i < call->count; i++) {
        struct esk_fetch_position *position = &call->positions[i];
        ESK_SERDE(serde, position->reader);
        ESK_SERDE(serde, position->group_id);
        ESK_SERDE(serde, position->first_offset);
        ESK_SERDE(serde, position->asked_offset);
        ESK_SERDE(serde, position->next_offset);
        ESK_SERDE(serde, position->began_at_end);
        ESK_SERDE(serde, position->ended_count);
        ESK_SERDE(serde, position->repeat_count);
        ESK_SERDE(serde, position->repeated_offset);
        ESK_SERDE(serde, position->opened_ms);
        ESK_SERDE(serde, position->served_ms);
        ESK_SERDE(serde, position->asked_ms);
        ESK_SERDE(serde, position->repeated_ms);
    }
}

static int compare_keys(const void *a, const void *b) {
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static bool is_wanted(const struct shard_rpc *call, uint64_t key) {
    return call->reader_count > 0 &&
           bsearch(&key, call->readers, call->reader_count, sizeof(key), compare_keys) != nullptr;
}

static void append_position(struct esk_fetch_position copy, uint64_t time_ms,
                            struct esk_buffer *out) {
    copy.opened_ms = time_ms - copy.opened_ms;
    copy.served_ms = time_ms - copy.served_ms;
    copy.asked_ms = time_ms - copy.asked_ms;
    copy.repeated_ms = time_ms - copy.repeated_ms;
    esk_buffer_append(out, &copy, sizeof(copy));
}

static void append_positions(const struct esk_fetch_reader *reader, struct esk_buffer *out) {
    uint64_t time_ms = now_ms(reader->shard);
    void *value;
    for (size_t at = 0; out->size < LISTED_MAX * sizeof(struct esk_fetch_position) &&
                        esk_u64_map_next(&reader->positions, &at, nullptr, &value);) {
        append_position(*(const struct esk_fetch_position *)value, time_ms, out);
    }
}

static void serve(struct esk_rpc *rpc, struct esk_partition *) {
    struct shard_rpc *call = ESK_CONTAINER(rpc, struct shard_rpc, rpc);
    struct esk_buffer found = {0};
    void *value;
    const struct esk_fetch_position *ended = rpc->server->ended_positions;
    for (size_t i = 0; ended != nullptr && i < ENDED_SLOTS; i++) {
        if (ended[i].ended_count > 0 && is_wanted(call, ended[i].reader)) {
            append_position(ended[i], now_ms(rpc->server), &found);
        }
    }
    for (size_t at = 0; esk_u64_map_next(&rpc->server->fetch_readers, &at, nullptr, &value);) {
        const struct esk_fetch_reader *reader = value;
        if (is_wanted(call, reader->key)) {
            append_positions(reader, &found);
        }
    }
    call->shard_count = rpc->server->broker->shard_count;
    call->count = found.size / sizeof(*call->positions);
    call->positions = (void *)esk_arena_copy(rpc->arena, esk_buffer_slice(&found)).data;
    esk_buffer_fini(&found);
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_fetches_rpc = {
    .number = ESK_RPC_FETCHES,
    .size = sizeof(struct shard_rpc),
    .names_shard = true,
    .ignores_catalogue = true,
    .request = serde_request,
    .answer = serde_response,
    .serve = serve,
};

/* --- Asking all nodes: one round for each shard number --- */

struct job {
    struct esk_rpc_round round;
    struct esk_fetch_listing *listing;
    uint32_t shard_index;
    struct esk_node_set asked, unfinished;
    struct esk_arena arenas[ESK_NODES_MAX];
};

static bool prepare(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    struct shard_rpc *call = ESK_CONTAINER(rpc, struct shard_rpc, rpc);
    rpc->node = job->asked.nodes[index];
    rpc->group_id = job->shard_index;
    rpc->arena = &job->arenas[index];
    *rpc->arena = (struct esk_arena){0};
    call->readers = (void *)job->listing->readers.data;
    call->reader_count = job->listing->readers.size / sizeof(uint64_t);
    return true;
}

static void collect(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                    enum esk_err err) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    const struct shard_rpc *call = ESK_CONTAINER(rpc, struct shard_rpc, rpc);
    if (err == ESK_OK) {
        esk_buffer_append(&job->listing->positions, call->positions,
                          call->count * sizeof(*call->positions));
        if (job->shard_index + 1 < call->shard_count) {
            esk_node_set_add(&job->unfinished, rpc->node);
        }
    }
    esk_arena_fini(&job->arenas[index]);
}

static void start_round(struct esk_broker_shard *home, struct job *job);

static void on_round(struct esk_rpc_round *round) {
    struct job *job = ESK_CONTAINER(round, struct job, round);
    struct esk_fetch_listing *listing = job->listing;
    if (job->unfinished.count > 0) {
        job->shard_index++;
        start_round(round->home, job);
    } else {
        free(job);
        listing->done(listing);
    }
}

static void start_round(struct esk_broker_shard *home, struct job *job) {
    job->asked = job->unfinished;
    job->unfinished = (struct esk_node_set){0};
    job->round = (struct esk_rpc_round){.kind = &esk_fetches_rpc,
                                        .count = job->asked.count,
                                        .prepare = prepare,
                                        .collect = collect,
                                        .done = on_round};
    esk_rpc_round_start(home, &job->round);
}

void esk_broker_list_fetches(struct esk_broker_shard *shard, struct esk_fetch_listing *listing) {
    struct job *job = esk_alloc(sizeof(*job));
    job->listing = listing;
    if (listing->readers.size > 0) {
        struct esk_node_view nodes[ESK_NODES_MAX];
        uint32_t count = esk_broker_nodes(shard, nodes);
        qsort(listing->readers.data, listing->readers.size / sizeof(uint64_t), sizeof(uint64_t),
              compare_keys);
        esk_node_set_add(&job->unfinished, esk_broker_node(shard));
        for (uint32_t i = 0; i < count; i++) {
            if (nodes[i].is_alive) {
                esk_node_set_add(&job->unfinished, nodes[i].id);
            }
        }
    }
    start_round(shard, job);
}
