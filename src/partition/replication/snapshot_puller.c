/* SPDX-License-Identifier: Apache-2.0 */
/* See snapshot_puller_private.h. A PULL asks for one chunk, and a WINDOW lets the leader send
 * ahead. The description is pulled one chunk at a time. A request that stays unanswered is
 * repeated. A chunk from beyond the expected position shows a loss, and a PULL then makes the
 * leader go back.
 *
 * The leader answers a repeated WINDOW with an empty chunk that shows how far it has sent, so a
 * chunk that is merely late is not sent twice. */
#include "partition/replication/snapshot_puller_private.h"

#include "base/min_max.h"
#include "base/time_units.h"

#define CHUNK_BYTES (256u << 10)
#define SMALL_SNAPSHOT_BYTES (1u << 20)
#define HELD_CHUNKS_MIN 4 /* The memory of a puller holds at least this many chunks. */
/* The time before a request is repeated, multiplied by the number of times that it was sent. */
#define REPEAT_NS (250 * ESK_NS_PER_MS)
#define REPEATS_MAX 7 /* The eight waits take 9 s in total. */

static uint64_t memory_bytes(const struct eski_snapshot_puller *puller) {
    return puller->partition->shard->options.tail_bytes_max / ESKI_PULLERS_MAX;
}

static uint64_t chunk_bytes(const struct eski_snapshot_puller *puller) {
    return ESK_MIN(CHUNK_BYTES, memory_bytes(puller) / HELD_CHUNKS_MIN);
}

/* --- Sending and repeating requests --- */

/* Returns whether compacted segments may continue the log (snapshot_plan.c). The first of them
 * could not take the place of an active segment whose file exists but is empty. */
static bool accepts_compacted(const struct esk_partition *partition) {
    if (partition->machine != nullptr) {
        return false;
    }
    const struct eski_segment *open = eski_active_segment(partition);
    return !eski_awaits_snapshot(partition) && !partition->replica->needs_replacement &&
           (open->bytes > 0 || !open->on_disk);
}

static void send_pull(const struct eski_snapshot_puller *puller, uint64_t size) {
    struct esk_partition *partition = puller->partition;
    struct eski_replica_message pull = {
        .kind = accepts_compacted(partition) ? ESKI_REPLICA_SNAPSHOT_PULL_FROM
                                             : ESKI_REPLICA_SNAPSHOT_PULL,
        .session = puller->session,
        .position = puller->received,
        .size = size,
        .applied_index = partition->checkpoint.applied_index,
        /* No leader has a segment at UINT64_MAX, which forces a snapshot that replaces all
         * files. */
        .segment_offset =
            eski_awaits_snapshot(partition) ? UINT64_MAX : partition->checkpoint.segment_offset,
        .segment_bytes = partition->checkpoint.segment_bytes,
        .offset = partition->checkpoint.next_offset,
    };
    eski_replica_message_send(partition, puller->leader, &pull, nullptr);
}

static void send_request(const struct eski_snapshot_puller *puller) {
    if (!puller->is_pipelined) {
        send_pull(puller, puller->requested - puller->received);
        return;
    }
    struct eski_replica_message window = {
        .kind = ESKI_REPLICA_SNAPSHOT_WINDOW,
        .session = puller->session,
        .position = puller->written,
        .size = chunk_bytes(puller),
        .end_position = puller->requested,
    };
    eski_replica_message_send(puller->partition, puller->leader, &window, nullptr);
}

static void await_chunk(struct eski_snapshot_puller *puller) {
    esk_timer_start(puller->partition->shard->loop, &puller->repeat_timer,
                    eski_now_ns(puller->partition) + (puller->repeats + 1) * REPEAT_NS);
}

static void repeat_request(struct esk_timer *timer) {
    struct eski_snapshot_puller *puller =
        ESK_CONTAINER(timer, struct eski_snapshot_puller, repeat_timer);
    puller->repeats++;
    puller->has_rewound = false;
    await_chunk(puller);
    if (puller->repeats > REPEATS_MAX) {
        puller->timed_out(puller);
    } else {
        send_request(puller);
    }
}

void eski_puller_request_description(struct eski_snapshot_puller *puller) {
    puller->repeat_timer.run = repeat_request;
    puller->requested = puller->received + 2 * chunk_bytes(puller);
    await_chunk(puller);
    send_request(puller);
}

/* --- Deciding how much to request --- */

static void pause_for(struct eski_snapshot_puller *puller, uint64_t ns) {
    if (ns > 0 && !puller->is_paused) {
        puller->is_paused = true;
        esk_timer_start(puller->partition->shard->loop, &puller->pause_timer,
                        eski_now_ns(puller->partition) + ns);
    }
}

static void set_unthrottled(struct eski_snapshot_puller *puller, bool is_unthrottled) {
    struct esk_counter *copies = &puller->partition->shard->metrics.unthrottled_copies;
    esk_counter_set(copies, esk_counter_get(copies) + is_unthrottled - puller->is_unthrottled);
    puller->is_unthrottled = is_unthrottled;
}

/* Returns how many of `size` bytes the replication throttle allows, after the pause that this may
 * begin. */
static uint64_t granted_bytes(struct eski_snapshot_puller *puller, uint64_t size) {
    struct esk_copy_grant grant = {0};
    set_unthrottled(puller,
                    puller->granted_bytes == 0 &&
                        !eski_throttle_ask(puller->partition, false, (uint32_t)size, &grant));
    if (puller->is_unthrottled) {
        return size;
    }
    puller->granted_bytes += grant.bytes;
    pause_for(puller, grant.wait_ns);
    return ESK_MIN(size, puller->granted_bytes);
}

static void use_grant(struct eski_snapshot_puller *puller, uint64_t bytes) {
    puller->granted_bytes -= (uint32_t)ESK_MIN(bytes, puller->granted_bytes);
}

/* Returns the size of the next request, or 0 if earlier ones must be written first. */
static uint64_t request_bytes(const struct eski_snapshot_puller *puller) {
    uint64_t unwritten = puller->requested - puller->written;
    uint64_t size = chunk_bytes(puller);
    if (unwritten + size > memory_bytes(puller)) {
        return 0;
    }
    const struct eski_link_window window = eski_flow_window(&puller->flow);
    size = ESK_MIN(size, eski_link_window_piece_bytes(&window));
    return ESK_MIN(size, puller->bytes - puller->requested);
}

static void request_more(struct eski_snapshot_puller *puller) {
    uint64_t before = puller->requested;
    for (uint64_t size; !puller->is_paused && (size = request_bytes(puller)) > 0;) {
        size = granted_bytes(puller, size);
        if (puller->is_paused ||
            !eski_flow_begin_piece(&puller->flow, size, puller->requested + size)) {
            break;
        }
        use_grant(puller, size);
        puller->requested += size;
    }
    if (puller->requested > before) {
        if (before == puller->received) {
            await_chunk(puller);
        }
        send_request(puller);
    }
}

static void end_pause(struct esk_timer *timer) {
    struct eski_snapshot_puller *puller =
        ESK_CONTAINER(timer, struct eski_snapshot_puller, pause_timer);
    puller->is_paused = false;
    request_more(puller);
}

static void resume_puller(struct eski_flow *flow) {
    request_more(ESK_CONTAINER(flow, struct eski_snapshot_puller, flow));
}

void eski_puller_request_batches(struct eski_snapshot_puller *puller, uint64_t batch_bytes) {
    puller->written = puller->received;
    puller->bytes = puller->received + batch_bytes;
    puller->is_pipelined = true;
    puller->is_small = batch_bytes <= ESK_MIN(SMALL_SNAPSHOT_BYTES, memory_bytes(puller) / 2);
    puller->pause_timer.run = end_pause;
    eski_flow_open(&puller->flow, puller->partition->shard, esk_replica_node(puller->leader),
                   ESKI_FLOW_INBOUND, resume_puller);
    request_more(puller);
}

static bool is_paced(const struct eski_snapshot_puller *puller) {
    return !puller->is_urgent && puller->leader_load != ESKI_LEADER_BLOCKED &&
           (puller->leader_load == ESKI_LEADER_BUSY || eski_node_is_busy(puller->partition->shard));
}

bool eski_puller_try_gather(struct eski_snapshot_puller *puller) {
    if (!puller->is_small || puller->received == puller->bytes) {
        return false;
    }
    eski_flow_acknowledge(&puller->flow, puller->received, is_paced(puller));
    request_more(puller);
    return true;
}

void eski_puller_advance(struct eski_snapshot_puller *puller, uint64_t bytes) {
    puller->written += bytes;
    ESK_ASSERT(puller->written <= puller->received);
    /* The chunk for a PULL may end before the piece that was requested. */
    eski_flow_acknowledge(&puller->flow,
                          puller->written == puller->requested ? UINT64_MAX : puller->written,
                          is_paced(puller));
    request_more(puller);
}

/* --- Receiving chunks, and stopping --- */

bool eski_puller_receive(struct eski_snapshot_puller *puller,
                         const struct eski_replica_message *chunk) {
    uint64_t missing = puller->requested - puller->received;
    if (chunk->position > puller->received && missing > 0 && puller->is_pipelined &&
        !puller->has_rewound) {
        puller->has_rewound = true;
        send_pull(puller, ESK_MIN(missing, chunk_bytes(puller)));
        send_request(puller);
    }
    /* A chunk that was sent again may have other bounds, and overlap what has arrived. */
    uint64_t known = puller->received - chunk->position;
    if (chunk->position > puller->received || known >= chunk->bytes.size || missing == 0) {
        return false;
    }
    uint64_t size = ESK_MIN(chunk->bytes.size - known, missing);
    esk_buffer_append(&puller->arrived, chunk->bytes.data + known, size);
    puller->received += size;
    puller->leader_load = chunk->load;
    puller->repeats = 0;
    puller->has_rewound = false;
    if (!puller->is_pipelined) {
        use_grant(puller, size);
        puller->requested = puller->received;
    }
    esk_timer_stop(puller->partition->shard->loop, &puller->repeat_timer);
    if (puller->received < puller->requested) {
        await_chunk(puller);
    }
    return true;
}

void eski_puller_stop(struct eski_snapshot_puller *puller) {
    esk_timer_stop(puller->partition->shard->loop, &puller->repeat_timer);
    esk_timer_stop(puller->partition->shard->loop, &puller->pause_timer);
    set_unthrottled(puller, false);
    eski_flow_close(&puller->flow);
}

void eski_puller_finish(struct eski_snapshot_puller *puller) {
    struct esk_log_shard *shard = puller->partition->shard;
    if (puller->flow.link != nullptr) {
        eski_flow_acknowledge(&puller->flow, UINT64_MAX, is_paced(puller));
    }
    if (puller->is_unthrottled && !esk_list_empty(&shard->replicas.offered)) {
        eski_catch_up_expect_more(shard);
    }
    eski_puller_stop(puller);
}
