/* SPDX-License-Identifier: Apache-2.0 */
/* Each end of a channel has a list of incoming packets and a timer in its loop. Ends are never
 * freed, so one end may always access the other. */
#include "network.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/time_units.h"

#include <stdio.h>
#include <stdlib.h>

#define DELAY_NS_MIN (30 * ESK_NS_PER_US)
#define CONNECT_NS (2 * ESK_NS_PER_S)
#define DISK_BYTES (64u << 20)

struct packet {
    struct esk_link link;
    uint64_t due_ns;
    bool is_last; /* The packet is no frame, but ends the channel. */
    size_t size;
    uint8_t bytes[];
};

struct end {
    struct esk_peer_channel channel;
    struct esk_link link; /* In the host's list of ends. */
    enum { UNACCEPTED, CONNECTING, OPEN, CLOSED } state;
    struct sim_host *host;
    struct esk_port *port;
    uint32_t port_index; /* The port that it requests at the other host. */
    bool has_dialled;
    struct end *other;
    struct esk_timer timer;
    struct esk_link packets; /* Sorted by due_ns. */
    uint64_t ordered_ns;     /* When the last in-order packet is due. */
    uint64_t give_up_ns;
    size_t bytes;
};

static bool is_cut_off(const struct end *end) {
    const struct sim_network *all = end->host->all;
    const struct end *dialler = end->has_dialled ? end : end->other;
    return all->is_cut[end->other->host - all->hosts][end->host - all->hosts] ||
           all->is_blocked[dialler->host - all->hosts][dialler->other->host - all->hosts];
}

static uint64_t draw_due_ns(struct sim_network *all) {
    bool is_late = sim_one_in(&all->random, all->late_one_in);
    return all->now_ns + DELAY_NS_MIN + all->distance_ns +
           (is_late ? sim_scaled(&all->random, 500) * ESK_NS_PER_MS
                    : sim_below(&all->random, all->delay_ns));
}

static void wake_at(struct end *end, uint64_t due_ns) {
    struct sim_host *host = end->host;
    esk_timer_stop(host->loops[end->port->index], &end->timer);
    esk_timer_start(host->loops[end->port->index], &end->timer, host->world.origin_ns + due_ns);
    host->due_ns = ESK_MIN(due_ns, host->due_ns);
}

static bool is_too_large(const struct sim_host *host, const struct packet *packet) {
    return host->frame_bytes_max != 0 && packet->size > host->frame_bytes_max;
}

static uint64_t transmission_ns(const struct sim_host *host, size_t size) {
    return host->bytes_per_s == 0 ? 0 : size * ESK_NS_PER_S / host->bytes_per_s;
}

static struct packet *next_packet(const struct end *end) {
    if (end->state != OPEN || esk_list_empty(&end->packets) || is_cut_off(end)) {
        return nullptr;
    }
    struct packet *packet = ESK_CONTAINER(end->packets.next, struct packet, link);
    return is_too_large(end->host, packet) || is_too_large(end->other->host, packet) ? nullptr
                                                                                     : packet;
}

static void await_packet(struct end *end) {
    const struct packet *packet = next_packet(end);
    if (packet != nullptr) {
        wake_at(end, packet->due_ns);
    }
}

/* --- sending --- */

static struct packet *queue_packet(struct end *to, size_t size, bool strays) {
    struct sim_network *all = to->host->all;
    struct packet *packet = esk_alloc(sizeof(*packet) + size);
    *packet = (struct packet){.due_ns = draw_due_ns(all), .size = size};
    packet->due_ns = to->ordered_ns = ESK_MAX(packet->due_ns, to->ordered_ns) +
                                      transmission_ns(to->host, size) +
                                      transmission_ns(to->other->host, size);
    packet->due_ns += strays ? sim_scaled(&all->random, 20000) * 100 * ESK_NS_PER_US : 0;
    struct esk_link *behind = &to->packets;
    while (behind->previous != &to->packets &&
           ESK_CONTAINER(behind->previous, struct packet, link)->due_ns > packet->due_ns) {
        behind = behind->previous;
    }
    esk_list_append(behind, &packet->link);
    to->bytes += size;
    await_packet(to);
    return packet;
}

static void queue_frame(struct end *to, const struct esk_frame *frame, bool strays) {
    struct packet *packet = queue_packet(to, esk_frame_size(frame), strays);
    struct esk_writer writer = esk_writer(packet->bytes, packet->size);
    esk_write_bytes(&writer, frame->heads[0]);
    esk_write_bytes(&writer, frame->heads[1]);
    for (size_t i = 0; i < frame->part_count; i++) {
        const struct esk_frame_part *part = &frame->parts[i];
        esk_write_bytes(&writer, esk_slice(part->block->data + part->position, part->size));
    }
}

static void queue_last(struct end *to) {
    if (!esk_list_empty(&to->packets) && sim_one_in(&to->host->all->random, 4)) {
        /* Simulates a TCP reset. */
        ESK_CONTAINER(to->packets.next, struct packet, link)->is_last = true;
    } else if (to->state != CLOSED) {
        queue_packet(to, 0, false)->is_last = true;
    }
}

static void send_frame(struct esk_peer_channel *channel, const struct esk_frame *frame) {
    struct end *end = ESK_CONTAINER(channel, struct end, channel);
    struct sim_network *all = end->host->all;
    ESK_ASSERT(end->state != CLOSED);
    if (end->other->state == CLOSED) {
        end->other->bytes += esk_frame_size(frame);
        if (end->other->host->has_power && !is_cut_off(end->other)) {
            queue_last(end);
        }
    } else if (sim_one_in(&all->random, all->break_one_in)) {
        queue_last(end);
        queue_last(end->other);
    } else if (frame->tolerates_loss && sim_one_in(&all->random, all->stray_one_in)) {
        for (uint64_t copies = sim_below(&all->random, 3); copies > 0; copies--) {
            queue_frame(end->other, frame, copies == 1);
        }
    } else {
        queue_frame(end->other, frame, false);
    }
}

static uint32_t no_retransmissions(const struct esk_peer_channel *) {
    return 0;
}

static size_t no_partial_frame(const struct esk_peer_channel *) {
    return 0;
}

static size_t queued_bytes(const struct esk_peer_channel *channel) {
    return ((const struct end *)channel)->other->bytes;
}

/* --- channels --- */

static void close_silently(struct end *end) {
    ESK_ASSERT(end->state != CLOSED);
    end->state = CLOSED;
    esk_timer_stop(end->host->loops[end->port->index], &end->timer);
    esk_list_remove(&end->link);
}

static void close_channel(struct esk_peer_channel *channel) {
    struct end *end = ESK_CONTAINER(channel, struct end, channel);
    close_silently(end);
    queue_last(end->other);
}

static void notify_end(struct end *end, enum esk_channel_end why) {
    close_channel(&end->channel);
    end->port->ended(end->port, &end->channel, why, "the channel ended");
}

static void try_to_connect(struct end *end) {
    struct end *other = end->other;
    struct sim_host *host = other->host;
    bool is_silent = !host->has_power || host->is_frozen || is_cut_off(end) || is_cut_off(other);
    if (is_silent && host->all->now_ns < end->give_up_ns) {
        wake_at(end, host->all->now_ns + ESK_NS_PER_S);
    } else if (!is_silent && host->loop_count == 0) {
        notify_end(end, ESK_CHANNEL_REFUSED);
    } else if (is_silent ||
               (other->port = host->ports[end->port_index % host->loop_count]) == nullptr) {
        notify_end(end, ESK_CHANNEL_BROKEN);
    } else {
        end->state = other->state = OPEN;
        esk_list_append(&host->ends, &other->link);
        await_packet(other);
    }
}

static void take_packets(struct esk_timer *timer) {
    struct end *end = ESK_CONTAINER(timer, struct end, timer);
    struct sim_world *world = &end->host->world;
    if (end->state == CONNECTING) {
        try_to_connect(end);
    }
    struct packet *packet;
    while ((packet = next_packet(end)) != nullptr &&
           packet->due_ns + world->origin_ns <= world->now_ns) {
        esk_list_remove(&packet->link);
        end->bytes -= packet->size;
        sim_trace(world, "frame from", end->other->host->address, packet->size, packet->is_last);
        if (packet->is_last) {
            notify_end(end, ESK_CHANNEL_BROKEN);
        } else {
            end->port->received(end->port, &end->channel, esk_slice(packet->bytes, packet->size));
        }
        free(packet);
    }
    await_packet(end);
}

static struct esk_peer_channel *connect_for(struct esk_network *network, struct esk_port *port,
                                            const char *address, uint32_t index) {
    struct sim_host *host = ESK_CONTAINER(network, struct sim_host, network);
    ESK_ASSERT(address[0] >= 'A' && address[0] < 'A' + SIM_HOSTS);
    ESK_ASSERT(host->ports[port->index] == port);
    struct end *ends = esk_alloc_zeroed(2, sizeof(*ends));
    for (size_t i = 0; i < 2; i++) {
        ends[i].host = i == 0 ? host : &host->all->hosts[address[0] - 'A'];
        ends[i].other = &ends[1 - i];
        ends[i].timer.run = take_packets;
        esk_list_init(&ends[i].packets);
    }
    ends->state = CONNECTING;
    ends->has_dialled = true;
    ends->port = port;
    ends->port_index = index;
    ends->give_up_ns = host->all->now_ns + CONNECT_NS;
    esk_list_append(&host->ends, &ends->link);
    wake_at(ends, draw_due_ns(host->all));
    return &ends->channel;
}

static struct esk_peer_channel *connect_to(struct esk_network *network, struct esk_port *port,
                                           const char *address) {
    return connect_for(network, port, address, port->index);
}

/* --- ports --- */

struct closing {
    struct esk_mail mail;
    struct esk_port *port;
};

static void open_port(struct esk_network *network, struct esk_port *port) {
    struct sim_host *host = ESK_CONTAINER(network, struct sim_host, network);
    ESK_ASSERT(host->ports[port->index] == nullptr);
    host->ports[port->index] = port;
}

static void notify_closed(struct esk_mail *mail) {
    struct closing *closing = ESK_CONTAINER(mail, struct closing, mail);
    closing->port->closed(closing->port);
    free(closing);
}

static void close_port(struct esk_network *network, struct esk_port *port) {
    struct sim_host *host = ESK_CONTAINER(network, struct sim_host, network);
    for (struct esk_link *link = host->ends.next; link != &host->ends;) {
        struct end *end = ESK_CONTAINER(link, struct end, link);
        link = link->next;
        if (end->port == port) {
            close_channel(&end->channel);
        }
    }
    host->ports[port->index] = nullptr;
    struct closing *closing = esk_alloc(sizeof(*closing));
    *closing = (struct closing){{.run = notify_closed}, port};
    esk_post(&host->loops[port->index]->executor, &closing->mail);
}

/* --- hosts --- */

void sim_network_init(struct sim_network *network, uint64_t seed, bool trace) {
    static const struct esk_network_ops ops = {open_port,   close_port,         connect_to,
                                               send_frame,  queued_bytes,       close_channel,
                                               connect_for, no_retransmissions, no_partial_frame};
    *network = (struct sim_network){.random = sim_random_seed(seed, 4)};
    for (int i = 0; i < SIM_HOSTS; i++) {
        struct sim_host *host = &network->hosts[i];
        *host = (struct sim_host){.network = {&ops}, .all = network, .due_ns = UINT64_MAX};
        snprintf(host->address, sizeof(host->address), "%c:1", 'A' + i);
        esk_list_init(&host->ends);
        sim_world_init(&host->world, sim_random_u64(&network->random), DISK_BYTES);
        host->world.origin_ns = host->world.now_ns;
        host->world.name = host->address;
        host->world.trace = trace;
    }
}

static void catch_up(struct sim_host *host) {
    uint64_t now_ns = host->world.origin_ns + host->all->now_ns;
    host->world.now_ns = ESK_MAX(now_ns, host->world.now_ns);
}

struct sim_host *sim_network_step(struct sim_network *network, uint64_t end_ns) {
    struct sim_host *first = nullptr;
    for (struct sim_host *host = network->hosts; host < network->hosts + SIM_HOSTS; host++) {
        if (host->due_ns < end_ns && !host->is_frozen) {
            end_ns = host->due_ns;
            first = host;
        }
    }
    network->now_ns = ESK_MAX(end_ns, network->now_ns);
    if (first != nullptr) {
        catch_up(first);
        uint64_t due_ns = sim_world_advance(&first->world, first->world.now_ns + DELAY_NS_MIN);
        first->due_ns = due_ns - first->world.origin_ns;
    }
    return first;
}

void sim_network_drain(struct sim_network *network) {
    const uint64_t due_ns = network->now_ns + DELAY_NS_MIN;
    for (struct sim_host *host = network->hosts; host < network->hosts + SIM_HOSTS; host++) {
        for (struct esk_link *link = host->ends.next; link != &host->ends; link = link->next) {
            struct end *end = ESK_CONTAINER(link, struct end, link);
            end->ordered_ns = ESK_MIN(end->ordered_ns, due_ns);
            for (struct esk_link *at = end->packets.next; at != &end->packets; at = at->next) {
                struct packet *packet = ESK_CONTAINER(at, struct packet, link);
                packet->due_ns = ESK_MIN(packet->due_ns, due_ns);
            }
            await_packet(end);
        }
    }
}

void sim_network_heal(struct sim_network *network) {
    memset(network->is_cut, 0, sizeof(network->is_cut));
    memset(network->is_blocked, 0, sizeof(network->is_blocked));
    for (size_t i = 0; i < SIM_HOSTS; i++) {
        network->hosts[i].frame_bytes_max = network->hosts[i].bytes_per_s = 0;
    }
    for (struct sim_host *host = network->hosts; host < network->hosts + SIM_HOSTS; host++) {
        for (struct esk_link *link = host->ends.next; link != &host->ends; link = link->next) {
            await_packet(ESK_CONTAINER(link, struct end, link));
        }
    }
}

void sim_host_begin(struct sim_host *host, uint32_t loop_count) {
    static const char *const names[SIM_HOST_LOOPS] = {"loop 0", "loop 1", "loop 2"};
    catch_up(host);
    host->has_power = true;
    host->due_ns = 0;
    host->loop_count = loop_count;
    for (uint32_t i = 0; i < loop_count; i++) {
        host->loops[i] = sim_loop_create(&host->world, names[i]);
    }
}

void sim_host_end(struct sim_host *host, bool power_loss) {
    while (!esk_list_empty(&host->ends)) {
        struct end *end = ESK_CONTAINER(host->ends.next, struct end, link);
        close_silently(end);
        if (!power_loss) {
            queue_last(end->other);
        }
    }
    catch_up(host);
    uint64_t now_ns = host->world.now_ns;
    sim_world_end(&host->world, power_loss);
    host->world.now_ns = now_ns; /* The caller decides how long the host stays down. */
    memset(host->ports, 0, sizeof(host->ports));
    host->has_power = !power_loss;
    host->is_frozen = false;
    host->loop_count = 0;
    host->due_ns = UINT64_MAX;
}

void sim_host_post(struct sim_host *host, uint32_t loop, struct esk_mail *mail) {
    esk_post(&host->loops[loop]->executor, mail);
    host->due_ns = 0;
}
