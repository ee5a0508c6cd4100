/* SPDX-License-Identifier: Apache-2.0 */
/* Each shard has one channel (a connection) to each node that is not dead, for its messages and
 * their replies. Heartbeats have their own channels, so that they never queue after data. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "model/limits.h"
#include "transport/frames_private.h"

#define ESKI_PEERS_MAX 32 /* Room for the members of both an old and a new catalogue. */
#define ESKI_FORMER_RUNS_MAX 8
#define ESKI_DENIED_TEXT "that node has another --cluster-key, or this is not its --cluster-bind"

/* The context of a channel. It is the first member of the struct for the channel's role. */
struct eski_endpoint {
    enum {
        ESKI_ENDPOINT_OUT,
        ESKI_ENDPOINT_IN,
        ESKI_ENDPOINT_HEARTBEAT,
        ESKI_ENDPOINT_PROBE,
        ESKI_ENDPOINT_RELAYED
    } role;
    struct esk_peer_channel *channel; /* nullptr while there is no channel. */
};

struct eski_node_route {
    uint32_t relay; /* The node that relays the channels; 0 for a direct route. */
    char relay_address[ESK_ADDRESS_BYTES_MAX + 1];
};

/* The information about a node that shard 0 publishes to all shards. */
struct eski_peer_info {
    uint32_t node; /* 0 if the slot is free. */
    struct esk_node_status status;
    char address[ESK_ADDRESS_BYTES_MAX + 1];
    struct eski_node_route route;
};

struct eski_outbound_channel {
    struct eski_endpoint endpoint;
    struct eski_peer_info peer_info;
    /* The channel's shard writes these times, and shard 0 reads them. */
    atomic_uint_fast64_t ping_ns;       /* When the unanswered ping was sent; 0 if there is none. */
    atomic_uint_fast64_t pong_ns;       /* When the last ping was answered. */
    atomic_uint_fast64_t round_trip_ns; /* How long that took. */
    uint64_t excused_ns; /* How long the large messages since the last ping may delay the next. */
    size_t large_bytes;  /* The part of the queue that may belong to one large message. */
};

struct eski_inbound_channel {
    struct eski_endpoint endpoint;
    struct esk_link link;
    uint64_t number;
    uint32_t node, stream;
    uint64_t start;
    /* A refusal was sent, the sender is outdated, or a newer channel exists. Frames are ignored
     * until the sender closes the channel. */
    bool is_refused;
    /* The hello came from a new run while the known run counted as alive. is_refused is set too. */
    bool is_contested;
    uint64_t hello_number;
};

/* A heartbeat channel that tests a route to a node, direct or through a relay, that is not in
 * use. */
struct eski_probe {
    struct eski_endpoint endpoint;
    struct eski_node_route route;
    size_t relay_slot;   /* The slot of the relay that was tried last. */
    uint32_t beats_left; /* Heartbeat intervals until the next route is tried. */
    uint32_t acks;
};

/* The delay before a node that has recovered from a fault gets its leaderships back. */
struct eski_probation {
    uint32_t beats_left;
    uint32_t doublings;   /* How many times the next delay is doubled. */
    uint32_t sound_beats; /* Heartbeat intervals since a delay ended or a doubling was dropped. */
    bool has_fault;
};

#define ESKI_HEARD_BEATS (ESK_SILENCE_MS / ESK_HEARTBEAT_MS)

struct eski_monitored_node {
    struct eski_endpoint endpoint;
    struct eski_peer_info peer_info;
    struct esk_heartbeat_stats stats;
    char name[ESK_ID_BYTES_MAX + 1]; /* Empty if the node has none. */
    uint64_t stopping_run; /* The start number of the last run that announced its exit, or 0. */
    /* Heartbeat intervals since the last ack. They are counted rather than timed, so that a node
     * that was paused does not declare all others dead. */
    uint32_t silent_beats;
    /* How much longer than ESK_SILENCE_MS the node may send no ack before it counts as dead. */
    uint32_t grace_ms;
    /* Heartbeat intervals since the channel opened, ended or delivered an ack. */
    uint32_t channel_beats;
    /* Heartbeat intervals in which the node sent an ack, since its own last heartbeat. */
    uint32_t one_way_beats;
    /* Heartbeat intervals for which the node has been dead while this node had a majority. */
    uint32_t absent_beats;
    /* The heartbeat intervals for which a refused connection does not mean an exit, because the
     * process has been heard in another way. */
    uint32_t heard_beats_left;
    /* The start numbers of the runs that a later run has replaced, newest first. */
    uint64_t former_runs[ESKI_FORMER_RUNS_MAX];
    struct eski_probe probe;
    struct eski_probation probation;
    /* Heartbeats are padded until this many more were acknowledged on the direct route. */
    uint32_t padded_acks_left;
    uint32_t plain_beats_left; /* The heartbeats before the next padded one. */
    uint32_t retransmissions;  /* The channel's count at its last ack. */
    uint32_t loss_ms;          /* The delay that recent packet loss counts for; see links.c. */
    bool has_acked;            /* An ack has arrived on the current channel. */
    bool has_refused;          /* The node's host has refused a connection since the last ack. */
    bool is_outdated;          /* The last ack came from a release that is too old. */
    bool has_connected;        /* The address came from the node's own hello. */
};

struct esk_transport {
    struct esk_port port;
    struct esk_cluster *cluster;
    struct esk_loop *loop;
    void *shard;
    bool is_open;
    struct eski_outbound_channel peers[ESKI_PEERS_MAX]; /* Indexed like esk_cluster.monitored. */
    struct esk_timer reconnect;
    struct esk_link inbound_channels;
    struct esk_u64_map inbound_by_number;
    struct esk_link relayed; /* The pairs of channels between which this node relays. */
    uint64_t last_number;
    /* The size of the messages that other shards are forwarding to this shard. */
    atomic_size_t mailed_bytes;
    struct esk_transport_metrics metrics;
};

struct esk_cluster {
    struct esk_cluster_options options;
    /* The number of open ports (each a shard's endpoint in the network) plus mails in flight. */
    atomic_uint references;
    atomic_bool uses_relay;
    atomic_uint_fast64_t large_reply_until_ns; /* When the last large reply should have arrived. */
    /* The failure detector's state. Shard 0 owns this and the next members. */
    struct eski_monitored_node monitored[ESKI_PEERS_MAX];
    uint32_t next_node;
    uint32_t link_test_beats; /* For this many more intervals, peers are asked to pad heartbeats. */
    uint64_t foreign_node_ns; /* The earliest time to log another hello from a different cluster. */
    uint64_t duplicate_ns;    /* The earliest time to log another refusal of a duplicate. */
    struct esk_timer beat;
    uint64_t beat_due_ns;
    struct esk_transport transports[];
};

/* --- Opening and closing channels, and the nodes' published status (transport.c) --- */
void eski_endpoint_connect(struct esk_transport *transport, struct eski_endpoint *endpoint,
                           const struct eski_peer_info *peer_info);
void eski_endpoint_close(const struct esk_cluster *cluster, struct eski_endpoint *endpoint);
void eski_outbound_ended(struct esk_transport *transport, struct eski_outbound_channel *peer);
/* Returns the node's info, whose `node` is 0 if the node is unknown. */
const struct eski_peer_info *eski_peer_info_find(const struct esk_transport *transport,
                                                 uint32_t node);
/* Sends the node's info from shard 0 to all transports. */
void eski_peer_info_broadcast(struct esk_cluster *cluster,
                              const struct eski_monitored_node *monitored);

/* --- Received frames and inbound channels (receive.c) --- */
void eski_port_received(struct esk_port *port, struct esk_peer_channel *channel,
                        struct esk_slice bytes);
void eski_port_ended(struct esk_port *port, struct esk_peer_channel *channel,
                     enum esk_channel_end why, const char *detail);
/* Closes the inbound channels from only_node, or from all nodes if only_node is 0. */
void eski_inbound_channels_close(struct esk_transport *transport, uint32_t only_node);
/* Decides the node's contested channels, in shard 0, after an ack from the run `start`. */
void eski_contested_channels_decide(struct esk_transport *transport, uint32_t node, uint64_t start);

/* --- The failure detector (liveness.c) --- */
void eski_liveness_start(struct esk_cluster *cluster);
enum eski_admission {
    ESKI_ADMITTED,
    ESKI_SENDER_REMOVED,
    ESKI_SENDER_REPLACED,  /* A later run has taken over the sender's identity. */
    ESKI_SENDER_CONTESTED, /* Another run of the sender may still be alive. */
};
/* Handles the hello on a node's heartbeat channel. */
enum eski_admission eski_liveness_on_hello(struct esk_cluster *cluster,
                                           const struct eski_hello *hello);
/* Records that a heartbeat from the node has arrived. */
void eski_liveness_on_heartbeat(struct esk_cluster *cluster, uint32_t node, bool wants_padding);
/* Replaces the node's heartbeat channel by a new one. */
void eski_liveness_reconnect(struct esk_cluster *cluster, struct eski_monitored_node *monitored);
void eski_liveness_received(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                            const struct eski_node_frame *frame);
void eski_liveness_ended(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                         enum esk_channel_end why, const char *detail);

/* --- The progress of data channels, and links that drop large packets (links.c) --- */
/* Called after each message on an outbound channel. */
void eski_ping_if_due(struct esk_transport *transport, struct eski_outbound_channel *peer);
void eski_pong_received(struct esk_transport *transport, struct eski_outbound_channel *peer);
/* The following functions run in shard 0. This one tests the links to all responding nodes. */
void eski_link_tests_begin(struct esk_cluster *cluster);
void eski_link_test_begin(struct eski_monitored_node *monitored);
/* Begins the tests if a data channel is stuck. Called in each heartbeat interval. */
void eski_link_tests_beat(struct esk_cluster *cluster);
/* Updates loss_ms. Called for each heartbeat ack, before has_acked is set. */
void eski_link_measure_loss(const struct esk_cluster *cluster,
                            struct eski_monitored_node *monitored);
/* Sends a heartbeat on the node's heartbeat channel or probe. is_first: the channel is new. */
void eski_link_heartbeat(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                         const struct eski_endpoint *endpoint, bool is_first);

/* --- Delaying the return of leaderships (probation.c) --- */
/* Records whether the node has a fault now, and returns whether it is on probation. */
bool eski_probation_update(struct eski_probation *probation, bool has_fault);
void eski_probation_beat(struct eski_probation *probation);

/* --- Choosing between a direct and a relayed route (routes.c) --- */
void eski_route_beat(struct esk_cluster *cluster, struct eski_monitored_node *monitored);
void eski_route_set(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                    const struct eski_node_route *route);
void eski_probe_received(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                         const struct eski_node_frame *frame);

/* Starts to relay a channel (relay.c). Returns false if the request is from another cluster or
 * names an unknown node. */
bool eski_relay_open(struct esk_transport *transport, struct esk_peer_channel *channel,
                     const struct eski_relay_request *request);
void eski_relay_forward(struct esk_transport *transport, struct eski_endpoint *from,
                        struct esk_slice bytes);
void eski_relay_ended(struct esk_transport *transport, struct eski_endpoint *endpoint);
void eski_relays_close(struct esk_transport *transport);
