/* SPDX-License-Identifier: Apache-2.0 */
/* The counter exchange (see node_state.h). A starting node is muted: its replicas take no part in
 * Raft until every reachable peer has reported the value that it stores of this node's counter. If
 * a value is higher than the folder accounts for, all local replicas are marked lost.
 *
 * The only peer with the higher value, the witness, may be down at that time, and the node has
 * already voted when the witness returns. The witness then gives up its own replica in each group
 * that could continue without it, because that group's log may now contradict the witness's log.
 *
 * All peers that a node knows may have been replaced while it was down. A muted node gets no newer
 * catalogue, so it also exchanges counters with newer members when they contact it. */
#include "base/mutation.h"
#include "base/time_units.h"
#include "broker/cluster/integrity/counter_message.h"
#include "broker/cluster/integrity/integrity_private.h"

#include <stdlib.h>

#define TICK_MS 100
/* The longest time for which a starting node waits for the counter messages of live peers. */
#define ANSWER_MS 10000
/* How long a muted node waits for further unknown members after one has contacted it. They connect
 * to a dead node twice a second. */
#define UNKNOWN_MEMBERS_MS 1000
/* The margin that is added to a counter's floor. It exceeds any difference between the values that
 * peers store of one counter. */
#define FLOOR_GAP (UINT64_C(1) << 20)
#define PEERS_MAX (ESK_NODES_MAX - 1)

static struct esk_broker_shard *shard0_of(const struct eski_integrity *integrity) {
    return &integrity->broker->shards[0];
}

/* Returns the node's slot in state.peers, or PEERS_MAX if it has none. */
static size_t slot_of(const struct eski_integrity *integrity, uint32_t node) {
    size_t slot = 0;
    while (slot < PEERS_MAX && integrity->state.peers[slot].node != node) {
        slot++;
    }
    return slot;
}

/* --- Sending counter messages to the peers --- */

/* Sends a counter message. This node's counter overwrites the peer's stored value, so it is
 * included only after that value has been checked. `channel` is the channel to reply on, or 0. */
static void send_counter(struct eski_integrity *integrity, uint32_t node, uint64_t channel) {
    struct esk_broker_shard *shard0 = shard0_of(integrity);
    size_t slot = slot_of(integrity, node);
    struct eski_counter_message message = {0};
    if (slot < PEERS_MAX) {
        struct eski_peer_exchange *exchange = &integrity->exchanges[slot];
        message.wants_answer = !exchange->has_answered;
        message.remembered = integrity->state.peers[slot].counter;
        message.has_voted_from_copy =
            exchange->remembers_more && !ESK_MUTATED(VOTE_FROM_COPY_UNTOLD);
        if (exchange->has_answered && integrity->stored.runs[0].run == integrity->broker->start) {
            message.own = integrity->stored.runs[0];
        }
        exchange->sent_run = esk_broker_status(shard0, node).start;
        exchange->sent_value = message.own.value;
    }
    struct esk_buffer bytes = {0};
    eski_counter_message_encode(message, &bytes);
    const struct esk_message_body body = {.head = esk_buffer_slice(&bytes)};
    if (channel != 0) {
        (void)esk_transport_reply(shard0->transport, channel, ESK_DELIVERY_COUNTER, &body);
    } else {
        (void)esk_transport_send(shard0->transport, node, ESK_DELIVERY_COUNTER, ESK_ANY_SHARD,
                                 &body);
    }
    esk_buffer_fini(&bytes);
}

static void send_where_due(struct eski_integrity *integrity) {
    bool has_value = integrity->stored.runs[0].run == integrity->broker->start;
    for (size_t slot = 0; slot < PEERS_MAX; slot++) {
        uint32_t node = integrity->state.peers[slot].node;
        const struct eski_peer_exchange *exchange = &integrity->exchanges[slot];
        if (node == 0) {
            continue;
        }
        const struct esk_node_status status = esk_broker_status(shard0_of(integrity), node);
        if (status.liveness >= ESK_NODE_STALLED &&
            (!exchange->has_answered || exchange->sent_run != status.start ||
             (has_value && exchange->sent_value != integrity->stored.runs[0].value))) {
            send_counter(integrity, node, 0);
        }
    }
}

/* --- Writing the counters to the file esker.node --- */

static void store_if_dirty(struct eski_integrity *integrity);

static void state_stored(struct esk_mail *mail) {
    struct eski_integrity *integrity = ESK_CONTAINER(mail, struct eski_integrity, store_mail);
    enum esk_err err = integrity->store_result;
    integrity->is_storing = false;
    if (err == ESK_OK) {
        integrity->stored = integrity->storing;
        integrity->has_stored = true;
        send_where_due(integrity);
        eski_rebuild_tick(integrity);
    } else if (err == ESK_ERR_NO_SPACE || err == ESK_ERR_LIMIT) {
        integrity->is_dirty = true; /* The next tick retries. */
    } else {
        eski_broker_fail(integrity->broker, "storage-failed", &integrity->store_error);
    }
    eski_operation_end(shard0_of(integrity));
}

static void store_in_helper(struct esk_mail *mail) {
    struct eski_integrity *integrity = ESK_CONTAINER(mail, struct eski_integrity, store_mail);
    const struct esk_broker *broker = integrity->broker;
    integrity->store_result = eski_node_state_store(
        broker->options.platform, broker->data_folder, &integrity->storing,
        integrity->has_stored ? &integrity->stored : nullptr, &integrity->store_error);
    eski_post(shard0_of(integrity), mail, state_stored);
}

static void store_if_dirty(struct eski_integrity *integrity) {
    if (!integrity->is_dirty || integrity->is_storing) {
        return;
    }
    integrity->is_dirty = false;
    integrity->is_storing = true;
    integrity->storing = integrity->state;
    integrity->store_mail.run = store_in_helper;
    eski_operation_begin(shard0_of(integrity));
    esk_post(integrity->broker->helpers, &integrity->store_mail);
}

void eski_node_state_changed(struct eski_integrity *integrity) {
    integrity->is_dirty = true;
    store_if_dirty(integrity);
}

void eski_node_state_identify(struct eski_integrity *integrity) {
    const struct esk_broker *broker = integrity->broker;
    struct eski_node_state *state = &integrity->state;
    state->cluster = broker->uuid;
    state->node = broker->node;
    state->layout = broker->layout;
    state->journal_count = broker->journal_count;
    state->offset_partitions = broker->options.offset_partitions;
    state->catalogue_replica = broker->catalogue_replica;
}

/* --- Marking local replicas as lost after a node ran from an older copy of its folder --- */

struct verdict {
    struct eski_visits visits;
    bool is_all_lost;
    struct esk_node_set copies; /* The nodes that have voted from an older copy of their folder. */
};

/* Returns whether the group could reach a majority with a vote from `copies` and without this
 * node's vote. */
static bool could_go_on(const struct esk_broker_shard *shard, uint64_t group_id,
                        const struct esk_node_set *copies) {
    const struct esk_placement placement = esk_catalogue_placement(&shard->catalogue, group_id);
    bool has_copy = false;
    int margin = 0;
    for (uint32_t i = 0; i < placement.count; i++) {
        uint32_t node = placement.replicas[i].node;
        bool is_copy = esk_node_set_has(copies, node);
        if (placement.replicas[i].votes) {
            has_copy |= is_copy;
            margin += is_copy || (node != shard->broker->node &&
                                  esk_broker_status(shard, node).liveness != ESK_NODE_DEAD)
                          ? 1
                          : -1;
        }
    }
    return has_copy && margin > 0;
}

/* Marks the affected replicas as lost or contradicted, and unmutes the shard. Marking completes
 * requests, which may remove partitions, so the ids are collected first. */
static enum eski_visited apply_verdict(struct eski_visits *visits, struct esk_broker_shard *shard) {
    const struct verdict *verdict = ESK_CONTAINER(visits, struct verdict, visits);
    struct esk_buffer ids = {0};
    size_t position = 0;
    for (struct esk_partition *partition;
         (verdict->is_all_lost || verdict->copies.count > 0) &&
         (partition = esk_log_shard_next_partition(shard->owned->log, &position)) != nullptr;) {
        esk_buffer_u64(&ids, esk_partition_group_id(partition));
    }
    for (size_t at = 0; at < ids.size; at += sizeof(uint64_t)) {
        uint64_t group_id = esk_load_u64(ids.data + at);
        struct esk_partition *partition = esk_log_shard_find(shard->owned->log, group_id);
        if (partition != nullptr && verdict->is_all_lost) {
            esk_partition_mark_lost(partition);
        } else if (partition != nullptr && could_go_on(shard, group_id, &verdict->copies) &&
                   !ESK_MUTATED(WITNESS_KEEPS_REPLICAS)) {
            esk_partition_mark_contradicted(
                partition,
                "another node has voted while it ran on an older copy of its data directory");
        }
    }
    esk_buffer_fini(&ids);
    esk_log_shard_set_muted(shard->owned->log, false);
    return ESKI_VISIT_DONE;
}

static void verdict_applied(struct eski_visits *visits) {
    free(ESK_CONTAINER(visits, struct verdict, visits));
}

static void send_verdict(struct eski_integrity *integrity, bool is_all_lost) {
    struct verdict *verdict = esk_alloc(sizeof(*verdict));
    *verdict = (struct verdict){
        .visits = {.home = shard0_of(integrity), .visit = apply_verdict, .done = verdict_applied},
        .is_all_lost = is_all_lost};
    for (size_t slot = 0; slot < PEERS_MAX; slot++) {
        if (integrity->exchanges[slot].went_on_without) {
            esk_node_set_add(&verdict->copies, integrity->state.peers[slot].node);
        }
        integrity->exchanges[slot].went_on_without = false;
    }
    eski_visits_start(&verdict->visits);
}

/* --- At the start: staying out of Raft until the peers have responded --- */

bool eski_counters_are_awaited(const struct esk_broker_shard *shard0) {
    const struct eski_integrity *integrity = shard0->broker->integrity;
    if (!integrity->is_muted ||
        esk_loop_now_ns(shard0->loop) >= integrity->started_ns + ANSWER_MS * ESK_NS_PER_MS) {
        return false;
    }
    for (size_t slot = 0; slot < PEERS_MAX; slot++) {
        uint32_t node = integrity->state.peers[slot].node;
        if (node != 0 && !integrity->exchanges[slot].has_answered &&
            esk_broker_status(shard0, node).liveness != ESK_NODE_DEAD) {
            return true;
        }
    }
    return esk_loop_now_ns(shard0->loop) < integrity->unknown_members_ns;
}

/* Unmutes the node once the peers have responded. A node that reaches no peer stays muted, since it
 * could not form a majority anyway. */
static void unmute_if_due(struct eski_integrity *integrity) {
    bool has_answer = eski_node_state_peer_count(&integrity->state) == 0;
    for (size_t slot = 0; slot < PEERS_MAX; slot++) {
        has_answer |= integrity->exchanges[slot].has_answered;
    }
    if (!integrity->is_muted || !has_answer || eski_counters_are_awaited(shard0_of(integrity))) {
        return;
    }
    integrity->is_muted = false;
    eski_node_state_raise(&integrity->state, integrity->broker->start);
    eski_node_state_changed(integrity);
    send_verdict(integrity, (integrity->state.flags & ESKI_ALL_LOST) != 0);
}

/* --- Receiving counter messages from the peers --- */

static void check_remembered(struct eski_integrity *integrity, size_t slot,
                             struct eski_node_counter remembered) {
    struct eski_peer_exchange *exchange = &integrity->exchanges[slot];
    bool is_older = !eski_node_state_accounts_for(&integrity->state, remembered) &&
                    !ESK_MUTATED(OLDER_COPY_UNNOTICED);
    if (is_older && integrity->is_new_file) { /* A new file has no history to compare with. */
        integrity->state.floor = remembered.value + FLOOR_GAP;
        integrity->is_dirty = true;
        is_older = false;
    }
    if (is_older && !exchange->remembers_more) {
        ESK_REACHED(OLDER_COPY);
        ESK_LOG(integrity->broker->options.log, ESK_LOG_ERROR, "older-copy",
                integrity->is_muted
                    ? "this node's data directory is an older copy, so all its replicas are rebuilt"
                    : "this node's data directory is an older copy, and the node voted before that "
                      "was detected: acknowledged records may be lost",
                esk_field_u64("witness", integrity->state.peers[slot].node),
                esk_field_text("detail", "if all nodes were started from snapshots, stop them, "
                                         "and run esker recover"));
    }
    exchange->has_answered = true;
    exchange->remembers_more = is_older && !integrity->is_muted;
    if (is_older && integrity->is_muted) {
        integrity->state.floor = remembered.value + FLOOR_GAP;
        integrity->state.flags |= ESKI_ALL_LOST;
        (void)eski_rebuild_begin(shard0_of(integrity));
    }
}

static void remember_counter(struct eski_integrity *integrity, size_t slot,
                             const struct eski_counter_message *message) {
    struct eski_node_counter *known = &integrity->state.peers[slot].counter;
    if (known->run == message->own.run && known->value >= message->own.value) {
        return;
    }
    /* A new run continues above the stored value, unless it reports a vote from an older copy. Any
     * other lower value is from a displaced process, and would hide that its folder is outdated. */
    if (message->own.value < known->value && message->has_voted_from_copy == 0) {
        return;
    }
    if (message->has_voted_from_copy != 0 && known->run != message->own.run) {
        integrity->exchanges[slot].went_on_without = true;
        if (!integrity->is_muted) {
            send_verdict(integrity, false);
        }
    }
    *known = message->own;
    integrity->is_dirty = true;
}

/* Gives a slot to a member that is newer than the local catalogue, and returns the slot or
 * PEERS_MAX. If all slots are taken, the cluster must have removed a dead peer to make room. */
static size_t add_unknown_member(struct eski_integrity *integrity, uint32_t node) {
    const struct esk_broker_shard *shard0 = shard0_of(integrity);
    size_t slot = slot_of(integrity, 0);
    for (size_t i = 0; slot == PEERS_MAX && i < PEERS_MAX; i++) {
        if (esk_broker_status(shard0, integrity->state.peers[i].node).liveness == ESK_NODE_DEAD) {
            slot = i;
        }
    }
    if (slot < PEERS_MAX) {
        integrity->state.peers[slot] = (struct eski_peer_counter){.node = node};
        integrity->exchanges[slot] = (struct eski_peer_exchange){0};
        integrity->unknown_members_ns =
            esk_loop_now_ns(shard0->loop) + UNKNOWN_MEMBERS_MS * ESK_NS_PER_MS;
        integrity->is_dirty = true;
    }
    return slot;
}

void eski_counters_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery) {
    struct eski_integrity *integrity = shard->broker->integrity;
    struct eski_counter_message message;
    if (shard->index != 0 || shard->stopping ||
        !eski_counter_message_decode(delivery->body, &message)) {
        return;
    }
    size_t slot = slot_of(integrity, delivery->node);
    if (slot == PEERS_MAX && integrity->is_muted &&
        delivery->node >= shard->catalogue.nodes.next_id) {
        slot = add_unknown_member(integrity, delivery->node);
    }
    if (slot < PEERS_MAX) {
        check_remembered(integrity, slot, message.remembered);
    }
    if (slot < PEERS_MAX && message.own.value != 0) {
        remember_counter(integrity, slot, &message);
    }
    if (message.wants_answer != 0) {
        send_counter(integrity, delivery->node, delivery->channel);
    }
    unmute_if_due(integrity);
}

/* --- The periodic tick of the counter exchange, and its start and stop --- */

static void follow_members(struct eski_integrity *integrity) {
    const struct esk_nodes *nodes = &shard0_of(integrity)->catalogue.nodes;
    struct eski_peer_counter *peers = integrity->state.peers;
    for (size_t slot = 0; slot < PEERS_MAX; slot++) {
        uint32_t node = peers[slot].node;
        if (node != 0 && node < nodes->next_id && esk_nodes_find(nodes, node) == nullptr) {
            peers[slot] = (struct eski_peer_counter){0};
            integrity->exchanges[slot] = (struct eski_peer_exchange){0};
            integrity->is_dirty = true;
        }
    }
    for (uint32_t i = 0; i < nodes->count; i++) {
        uint32_t node = nodes->all[i].id;
        size_t free_slot = slot_of(integrity, 0);
        if (node != integrity->broker->node && slot_of(integrity, node) == PEERS_MAX &&
            free_slot < PEERS_MAX) {
            peers[free_slot].node = node;
            integrity->is_dirty = true;
        }
    }
}

/* Initializes a new esker.node. Peers may store values from a file that was lost. The counter rises
 * far more slowly than the wall clock's milliseconds, so a floor taken from the clock is normally
 * above those values, even for a peer that is down during this whole run. */
void eski_counters_begin_anew(struct eski_integrity *integrity) {
    int64_t now_ms = esk_wall_ms(integrity->broker->options.platform);
    integrity->has_file = integrity->is_new_file = true;
    integrity->state.floor = now_ms > 0 ? (uint64_t)now_ms : 0;
}

static void advance(struct eski_integrity *integrity) {
    if (!integrity->has_file && shard0_of(integrity)->catalogue.nodes.count > 1) {
        eski_counters_begin_anew(integrity);
        eski_node_state_identify(integrity);
    }
    if (integrity->has_file && !shard0_of(integrity)->stopping) {
        follow_members(integrity);
        unmute_if_due(integrity);
        send_where_due(integrity);
    }
}

static void tick(struct esk_timer *timer) {
    struct eski_integrity *integrity = ESK_CONTAINER(timer, struct eski_integrity, timer);
    struct esk_broker *broker = integrity->broker;
    struct esk_broker_shard *shard0 = shard0_of(integrity);
    if (shard0->stopping) {
        return;
    }
    advance(integrity);
    uint64_t active_ns = atomic_load(&broker->active_ns);
    if (integrity->has_file && !integrity->is_muted &&
        (active_ns != integrity->raised_for_ns || integrity->state.runs[0].run != broker->start)) {
        integrity->raised_for_ns = active_ns;
        eski_node_state_raise(&integrity->state, broker->start);
        integrity->is_dirty = true;
    }
    store_if_dirty(integrity);
    eski_rebuild_tick(integrity);
    esk_timer_start(shard0->loop, timer, esk_loop_now_ns(shard0->loop) + TICK_MS * ESK_NS_PER_MS);
}

void eski_counters_on_node_status(struct esk_broker_shard *shard0) {
    if (shard0->broker->integrity->timer.run != nullptr) {
        advance(shard0->broker->integrity);
        store_if_dirty(shard0->broker->integrity);
    }
}

void eski_counters_start(struct esk_broker_shard *shard0) {
    struct eski_integrity *integrity = shard0->broker->integrity;
    integrity->started_ns = esk_loop_now_ns(shard0->loop);
    integrity->timer.run = tick;
    esk_timer_start(shard0->loop, &integrity->timer,
                    integrity->started_ns + TICK_MS * ESK_NS_PER_MS);
}

void eski_counters_stop(struct esk_broker_shard *shard0) {
    struct eski_integrity *integrity = shard0->broker->integrity;
    esk_timer_stop(shard0->loop, &integrity->timer);
    integrity->timer.run = nullptr;
    store_if_dirty(integrity);
}
