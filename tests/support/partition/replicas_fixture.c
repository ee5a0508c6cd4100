/* SPDX-License-Identifier: Apache-2.0 */
/* Starts the nodes, queues their messages and advances their clocks together. */
#include "support/partition/replicas_fixture.h"

#include "base/min_max.h"

struct network net;

uint64_t range_bytes_min;

struct world *on_node(uint32_t node) {
    return net.worlds[node];
}

struct esk_partition *records_at(uint32_t node) {
    return on_node(node)->partitions[RECORDS];
}

static void enter_link(struct packet *packet) {
    uint64_t begun_us = ESK_MAX(net.link.free_us, net.now_ms * 1000);
    net.link.queue_ms_max = ESK_MAX(begun_us / 1000 - net.now_ms, net.link.queue_ms_max);
    net.link.free_us = begun_us + packet->bytes.size * 1000 / net.link.bytes_per_ms;
    net.link.bytes += packet->bytes.size;
    packet->due_ms = net.link.free_us / 1000 + net.link.delay_ms;
}

static bool net_send(void *context, uint32_t node, uint64_t group_id, struct esk_slice head,
                     const struct esk_frame_part *parts, size_t part_count) {
    struct packet *packet = esk_alloc_zeroed(1, sizeof(*packet));
    packet->from = ((struct world *)context)->options.node;
    packet->to = node;
    packet->group_id = group_id;
    esk_buffer_append(&packet->bytes, head.data, head.size);
    for (size_t i = 0; i < part_count; i++) {
        esk_buffer_append(&packet->bytes, parts[i].block->data + parts[i].position, parts[i].size);
    }
    net.messages++;
    if (head.data[1] == ESKI_REPLICA_SNAPSHOT_CHUNK && group_id == FIRST_GROUP + RECORDS) {
        struct eski_replica_message chunk;
        static struct esk_entry entries[ESK_RAFT_ENTRIES_MAX];
        assert_true(eski_replica_message_read(esk_buffer_slice(&packet->bytes), &chunk, entries));
        net.chunk_bytes += chunk.bytes.size;
        net.leader_load = chunk.load;
        packet->due_ms = net.now_ms + net.chunk_delay_ms;
        packet->bytes.size = ++net.chunks == net.lost_chunk ? 0 : packet->bytes.size;
    }
    if (node == NODES && net.link.bytes_per_ms > 0) {
        enter_link(packet);
    }
    net.windows += head.data[1] == ESKI_REPLICA_SNAPSHOT_WINDOW;
    esk_list_append(&net.packets, &packet->link);
    return true;
}

static void net_leadership(void *context, struct esk_partition *partition) {
    if (esk_partition_leads(partition)) {
        assert_int_equal(esk_partition_leader(partition), ((struct world *)context)->options.node);
    }
}

static void net_membership_changed(void *, struct esk_partition *partition) {
    net.membership_changed += esk_partition_has_membership(partition);
}

static void net_lost(void *, struct esk_partition *partition) {
    net.lost += partition->group_id == FIRST_GROUP + RECORDS;
}

static const struct esk_peer_ops net_ops = {net_send, net_leadership, net_membership_changed,
                                            net_lost, nullptr};

bool deliver_one(void) {
    struct esk_link *link = net.packets.next;
    while (link != &net.packets && ESK_CONTAINER(link, struct packet, link)->due_ms > net.now_ms) {
        link = link->next;
    }
    if (link == &net.packets) {
        return false;
    }
    struct packet *packet = ESK_CONTAINER(link, struct packet, link);
    esk_list_remove(link);
    if (!net.is_mute[packet->from] && packet->group_id != net.mute_group) {
        esk_log_shard_receive(on_node(packet->to)->shard, packet->from, packet->group_id,
                              esk_buffer_slice(&packet->bytes));
    }
    esk_buffer_fini(&packet->bytes);
    free(packet);
    return true;
}

bool happen(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        struct world *world = on_node(node);
        assert_int_equal(world->failed, 0);
        bool ran = run_one(&world->fake.loop);
        for (unsigned i = 0; !ran && i < world->fake.worker_count; i++) {
            ran = run_one(&world->fake.workers[i]);
        }
        if (ran) {
            return true;
        }
    }
    return deliver_one();
}

void step_clocks(void) {
    net.now_ms += STEP_MS;
    for (uint32_t node = 1; node <= NODES; node++) {
        advance(on_node(node), STEP_MS * ESK_NS_PER_MS);
    }
}

void pass_ms(unsigned ms) {
    for (unsigned passed = 0;; passed += STEP_MS) {
        while (happen()) {
        }
        if (passed >= ms) {
            return;
        }
        step_clocks();
    }
}

void notify_health(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        for (uint32_t other = 1; other <= NODES; other++) {
            bool lives = !net.is_dead[node] && !net.is_dead[other];
            if (other != node) {
                const struct esk_node_health health = {
                    .is_alive = lives,
                    .can_lead = lives && !net.is_full[other],
                    .start = 1 + net.starts[other],
                    .is_on_probation = net.is_on_probation[other],
                    .is_full = net.is_full[other],
                };
                esk_log_shard_set_node_health(on_node(node)->shard, other, health);
            }
        }
    }
}

void set_dead(uint32_t node, bool is_dead) {
    net.is_dead[node] = is_dead;
    notify_health();
}

void crash(uint32_t node) {
    if (world_crash(on_node(node)) != ESK_OK) {
        fail_msg("%s", on_node(node)->error.text);
    }
    net.starts[node]++;
    notify_health();
}

uint32_t leader_of(unsigned partition) {
    for (uint32_t node = 1; node <= NODES; node++) {
        if (!net.is_dead[node] && esk_partition_leads(on_node(node)->partitions[partition])) {
            return node;
        }
    }
    return 0;
}

struct esk_configuration all_nodes(void) {
    return (struct esk_configuration){.count = NODES, .replicas = {1, 2, 3}};
}

void start_node(uint32_t node, struct esk_configuration initial_members) {
    struct world *world = net.worlds[node] = world_create(true);
    world->fake.wall_ahead_ms =
        (int64_t)node * 172800000; /* The nodes' wall clocks are days apart. */
    world->options.node = node;
    world->options.range_bytes_min = range_bytes_min;
    world->options.peers = &net_ops;
    world->options.peers_context = world;
    world->membership =
        (struct esk_partition_spec){.replica = node, .initial_members = initial_members};
    assert_int_equal(world_start(world), ESK_OK);
}

void start_nodes(bool are_initial_members) {
    memset(&net, 0, sizeof(net));
    esk_list_init(&net.packets);
    start_node(1, are_initial_members ? all_nodes() : esk_configuration_of_one(1));
    for (uint32_t node = 2; node <= NODES; node++) {
        start_node(node, are_initial_members ? all_nodes() : (struct esk_configuration){0});
    }
    notify_health();
    pass_ms(500);
    for (unsigned i = 0; i < PARTITIONS_MAX; i++) {
        assert_int_not_equal(leader_of(i), 0);
        (void)esk_partition_transfer_leadership(on_node(leader_of(i))->partitions[i], 1);
        pass_ms(0);
        assert_int_equal(leader_of(i), 1);
    }
    pass_ms(500);
}

int enable_direct_writes(void **) {
    range_bytes_min = 64;
    return 0;
}

int disable_direct_writes(void **) {
    range_bytes_min = 0;
    return 0;
}

int start_three(void **) {
    start_nodes(true);
    return 0;
}

int stop_nodes(void **) {
    for (uint32_t node = 1; node <= NODES; node++) {
        world_destroy(on_node(node));
        net.is_mute[node] = true;
    }
    net.now_ms = UINT64_MAX;
    while (deliver_one()) {
    }
    return 0;
}

enum esk_err outcome_of(const struct write *write) {
    pass_ms(0);
    for (unsigned ms = 0; write->done == 0 && ms < 20000; ms += STEP_MS) {
        pass_ms(STEP_MS);
    }
    assert_int_equal(write->done, 1);
    return write->err;
}

void write_numbers(uint64_t from, uint64_t to) {
    for (uint64_t number = from; number < to; number++) {
        struct write write;
        write_begin(on_node(leader_of(RECORDS)), RECORDS, &write, number, 400);
        assert_int_equal(outcome_of(&write), ESK_OK);
    }
}

void expect_everywhere(uint64_t from, uint64_t to) {
    pass_ms(1500);
    for (uint32_t node = 1; node <= NODES; node++) {
        expect_numbers(on_node(node), RECORDS, from, to);
    }
}

void trim_to(uint64_t offset) {
    struct write trim = {.submit.done = write_done};
    esk_partition_trim(records_at(leader_of(RECORDS)), offset, &trim.submit);
    assert_int_equal(outcome_of(&trim), ESK_OK);
}
