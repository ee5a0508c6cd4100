/* SPDX-License-Identifier: Apache-2.0 */
/* Connects several worlds with an implementation of platform/network.h. Each world has its own
 * disk, threads and clocks. The world that is due first runs, for no longer than the shortest frame
 * delay.
 *
 * Channels preserve order as TCP does. They have delays, stall while a link is cut, and can break.
 * Frames with tolerates_loss may also be lost, duplicated and reordered. The channels of a killed
 * process break, and new channels to it are refused. A machine without power does not respond at
 * all. */
#pragma once

#include "base/list.h"
#include "platform/network.h"
#include "world.h"

#define SIM_HOSTS 6
#define SIM_HOST_LOOPS 3

struct sim_host {
    struct esk_network network;
    struct sim_network *all;
    struct sim_world world;
    char address[8];
    uint64_t due_ns; /* When the host runs next, by the network's clock. */
    bool has_power;
    bool is_frozen; /* The process does not run, as after SIGSTOP. */
    /* Unless 0, a larger frame to or from this host is lost again and again, and so blocks its
     * channel. */
    size_t frame_bytes_max;
    uint64_t bytes_per_s; /* Unless 0, the bandwidth of each channel to or from this host. */
    struct esk_loop *loops[SIM_HOST_LOOPS];
    uint32_t loop_count; /* 0 if no process is running. */
    struct esk_port *ports[SIM_HOST_LOOPS];
    struct esk_link ends; /* The host's ends of its open channels. */
};

struct sim_network {
    struct sim_host hosts[SIM_HOSTS];
    struct sim_random random;
    uint64_t now_ns;
    bool is_cut[SIM_HOSTS][SIM_HOSTS]; /* Indexed by sender, then receiver. */
    /* Cuts only the channels that the first host opens to the second, in both directions. */
    bool is_blocked[SIM_HOSTS][SIM_HOSTS];
    uint64_t distance_ns; /* Half of the round trip, which is added to every delay. */
    uint64_t delay_ns;    /* The longest delay, except for late frames. */
    /* One in this many frames is late, is lost, duplicated or reordered, or breaks its channel. 0
     * means never. */
    uint64_t late_one_in, stray_one_in, break_one_in;
};

void sim_network_init(struct sim_network *network, uint64_t seed, bool trace);
/* Runs the host that is due first, and returns it. If none is due before end_ns, advances the clock
 * to end_ns and returns nullptr. */
struct sim_host *sim_network_step(struct sim_network *network, uint64_t end_ns);
void sim_network_heal(struct sim_network *network); /* Removes all cuts, blocks and limits. */
/* Delivers at once what slow links have queued, as a link does that has become fast again. */
void sim_network_drain(struct sim_network *network);

void sim_host_begin(struct sim_host *host, uint32_t loop_count); /* Starts a process. */
void sim_host_end(struct sim_host *host, bool power_loss);
/* Posts a mail from outside the host's world. */
void sim_host_post(struct sim_host *host, uint32_t loop, struct esk_mail *mail);
