/* SPDX-License-Identifier: Apache-2.0 */
/* This node's connections to the cluster: one transport for each shard, and in shard 0 the
 * heartbeats that determine which nodes are alive. This layer does not interpret messages.
 *
 * Life cycle: the cluster is created, each loop opens its transport and later closes it, and the
 * cluster is destroyed once esk_cluster_is_quiet returns true. */
#pragma once

#include "model/uuid.h"
#include "observe/log.h"
#include "transport/transport.h"

#define ESK_HEARTBEAT_MS 100
#define ESK_SILENCE_MS 1500 /* A node is dead after this long without a heartbeat ack. */
/* The highest value to which the time without a heartbeat ack that makes a node dead, normally
 * ESK_SILENCE_MS, rises while nodes are short of CPU. */
#define ESK_SILENCE_MS_MAX 6000
#define ESK_STALL_MS 1000 /* The least wait for its disk that makes a node stalled. */
/* A node that acknowledges this node's heartbeats but sends none of its own for this long is dead
 * too. */
#define ESK_ONE_WAY_MS 2500
/* A node that has been dead for this long counts as absent (see esk_node_status); the counterpart
 * of Kafka's broker.session.timeout.ms. */
#define ESK_ABSENCE_MS 9000

/* The stats that a node reports in each heartbeat ack. */
struct esk_heartbeat_stats {
    uint64_t revision;   /* The revision of the node's catalogue. */
    uint64_t free_bytes; /* The free space on the node's disk. */
    uint32_t write_ms;   /* The longest wait for the disk; above ESK_STALL_MS only if stalled. */
    bool can_lead, is_full;
    int64_t wall_ms;      /* The node's wall clock, in milliseconds since 1970. */
    uint32_t conditions;  /* Bits of enum esk_node_condition. */
    uint32_t disk_ms;     /* How long the node's disk takes for a flush; 0 if it had none lately. */
    uint32_t link_ms;     /* How long the node's messages take to half of its peers and back. */
    uint32_t data_ms;     /* The same for the ack's receiver alone. The transport fills it in. */
    bool is_slow;         /* The node's disk or link is far slower than those of its peers. */
    uint64_t total_bytes; /* The size of the node's disk. */
    uint64_t unallocated_bytes; /* What its journals and ballast will take once it gets writes. */
    uint64_t granted_bytes;     /* See storage/space/room_grants.h; 0 if there is no grant. */
    uint64_t room_bytes;        /* The largest batch that fits. Sent with a grant; 0 if unknown. */
};

/* Each callback runs in a shard's loop, and never inside a call into this folder. `shard` is the
 * context that was passed to esk_transport_open. */
struct esk_cluster_events {
    void (*received)(void *shard, const struct esk_delivery *delivery);
    /* A channel to the node has opened or ended. The node may have missed any message sent before a
     * new channel. */
    void (*connected)(void *shard, uint32_t node);
    void (*disconnected)(void *shard, uint32_t node);
    void (*status_changed)(void *shard, uint32_t node);
    /* The callbacks below run in shard 0 only. */
    struct esk_heartbeat_stats (*stats)(void *shard);
    void (*expelled)(void *shard); /* Another node reports that this node was removed. */
    /* Whether a majority of the catalogue's voters is not dead. */
    bool (*has_majority)(void *shard);
    /* The node at `caller`, which belongs to another cluster, expects a member at this address. */
    void (*other_cluster_called)(void *shard, struct esk_uuid cluster, const char *caller);
    /* Another node reports that a different process has this node's identity. */
    void (*duplicated)(void *shard);
    /* A heartbeat's ack has brought the node's grant, or 0 if it has none. */
    void (*granted)(void *shard, uint32_t node, uint64_t bytes, uint64_t room_bytes);
};

struct esk_cluster_options {
    struct esk_network *network;
    struct esk_loop **loops;
    uint32_t shard_count;
    uint32_t owner_count; /* A Raft group belongs to the shard with its id modulo this number. */
    struct esk_uuid uuid;
    uint32_t node;
    uint64_t start;      /* Identifies this run of the process; not 0. */
    const char *address; /* The address at which other nodes reach this node. Borrowed. */
    /* Limits each shard's send queue to one node, and the messages being forwarded to one shard. */
    size_t queue_bytes_max;
    const struct esk_cluster_events *events;
    const struct esk_log *log;
};

struct esk_cluster;
struct esk_cluster *esk_cluster_create(const struct esk_cluster_options *options);
/* Returns whether all transports are closed and no mail is in flight between them. Any thread may
 * call it. */
bool esk_cluster_is_quiet(const struct esk_cluster *cluster);
void esk_cluster_destroy(struct esk_cluster *cluster); /* Accepts nullptr. */

/* Returns a shard's transport. A transport drops all messages while it is not open. */
struct esk_transport *esk_cluster_transport(struct esk_cluster *cluster, uint32_t shard);
/* Call each once, in the shard's loop. Shard 0's transport opens last, because it sends node
 * updates to the others. */
void esk_transport_open(struct esk_transport *transport, void *shard);
void esk_transport_close(struct esk_transport *transport);

struct esk_cluster_member {
    uint32_t node;
    const char *address; /* Used until the node itself reports another address. */
    const char *name;    /* For the log; may be nullptr. */
};
/* Sets the member list, in shard 0's loop. Unlisted ids below next_node count as removed. A node
 * with a later id is accepted, because this node's catalogue may be out of date. */
void esk_cluster_set_members(struct esk_cluster *cluster, const struct esk_cluster_member *members,
                             size_t count, uint32_t next_node);
/* Records that this run of the node has announced its exit. Called in shard 0's loop. */
void esk_cluster_expect_stop(struct esk_cluster *cluster, uint32_t node, uint64_t start);
/* Returns the stats from the node's last heartbeat ack, or zeros without one. Called in shard 0's
 * loop. */
struct esk_heartbeat_stats esk_cluster_heartbeat_stats(const struct esk_cluster *cluster,
                                                       uint32_t node);

/* Returns the longest current round trip on any shard's data channel to the node, including the
 * time in queues, or 0 if nothing was sent lately. Lasting packet loss raises the result. Called in
 * shard 0's loop. */
uint32_t esk_cluster_data_delay_ms(const struct esk_cluster *cluster, uint32_t node);
/* Returns whether this node's pongs may be waiting behind a large reply. Called in shard 0's loop.
 */
bool esk_cluster_sends_large_reply(const struct esk_cluster *cluster);

/* Returns whether any node was reached through a relay at the last heartbeat. Any thread may call
 * it. */
bool esk_cluster_uses_relay(const struct esk_cluster *cluster);

/* The transport's traffic counters. Any thread may read them. */
struct esk_transport_metrics {
    struct esk_counter sent_bytes, received_bytes, dropped_messages;
};
const struct esk_transport_metrics *esk_transport_metrics(const struct esk_transport *transport);
