/* SPDX-License-Identifier: Apache-2.0 */
/* Shared definitions of the cluster scenarios. A node is a whole broker on a host of the simulated
 * network. An actor performs one operation at a time on any node that is serving. The scenario
 * itself runs outside all worlds, and advances time with cluster_pass_time. */
#pragma once

#include "broker/broker.h"
#include "cluster_model.h"
#include "network.h"

#define CLUSTER_ACTORS 24
#define CLUSTER_LOGS 5
#define CLUSTER_SHRINKING_LOG 2 /* The log whose replica count shrinks; it has its own topic. */
#define CLUSTER_RETAINED_LOG 2  /* The log with a limited retention. */
#define CLUSTER_SINGLE_LOG 4    /* The log with one replica. */

struct cluster_node {
    struct cluster *cluster;
    struct sim_host *host;
    struct esk_log log;
    struct esk_broker_options options;
    struct esk_broker *broker;
    struct esk_mail helper_task; /* A task that keeps the helper thread busy. */
    uint32_t id;                 /* 0 if the node has never served with this disk. */
    uint64_t start_ns;           /* When a node that is down starts again. */
    bool stays_down;
    bool is_member; /* The node is meant to run. */
    bool founds;    /* The node is one of three that found the cluster from one --join list. */
    bool joins;     /* The node joins the cluster instead of bootstrapping it. */
    bool serves;
    bool is_avoided; /* Actors do not choose this node. */
    bool is_to_stop;
    enum esk_err stop_err; /* The result of the last stop. */
    bool has_ended;        /* The main thread has ended. */
    bool may_fail; /* A disk fault is planned for this process, or the node is being removed. */
    bool may_lose_data;    /* The scenario damaged the node's files. */
    bool must_notice_loss; /* Set until the node logs journal-lost. */
    /* Set until the node gives up a replica because another node ran from an older copy. */
    bool must_notice_copy;
    uint64_t counted_ns, counted_points; /* See check_spinning. */
    /* Direct reads of its replicas in flight, for which esk_broker_stop would not wait. */
    unsigned peeks;
};

struct cluster_actor {
    struct cluster *cluster;
    const char *name;
    /* Runs in a loop of the actor's node. The step ends with cluster_actor_done, or when the node
     * ends. */
    void (*step)(struct cluster_actor *actor);
    struct history_log *log;
    uint64_t pause_ns; /* The longest pause between two steps. */
    bool is_client;    /* The actor runs repeatedly and must be served. */
    bool seeks_leader; /* The actor finds the leader itself, and other nodes refuse it. */
    bool is_paused;    /* The actor begins no new steps. */
    struct cluster_node *preferred_node; /* The node for the next step, if it is available. */
    struct cluster_node *node;           /* The node of the current step; nullptr while idle. */
    struct esk_broker_shard *shard;
    struct esk_mail mail;
    uint64_t begun_ns, next_ns;
    uint64_t served_ns; /* When the last successful step began. */
    enum esk_err err;   /* The result of the last step. */
};

struct cluster {
    struct sim_run *run;
    struct sim_random *random;
    struct sim_network network;
    struct cluster_node nodes[SIM_HOSTS];
    struct cluster_actor *actors[CLUSTER_ACTORS];
    size_t actor_count;
    struct cluster_actor *admin, *random_admin, *auditor;
    size_t log_count;
    struct history model;
    struct history_log logs[CLUSTER_LOGS];
    bool is_alone;      /* The first node is still a standalone broker. */
    bool caches_writes; /* The logs' topics have write_caching. */
    bool injects_faults;
    /* In this fault phase, a node that reaches this state may crash soon afterwards. */
    enum esk_reached crash_trigger;
    unsigned crash_trigger_count, triggered_crashes_left;
    bool may_relax; /* Relaxed flushing is allowed, since every checked log is replicated. */
    bool had_disk_faults;
    bool had_damage;     /* Reads may fail while the only intact copies are down. */
    uint64_t timeout_ns; /* The actors' timeout; 0 allows as long as any deadline of the broker. */
    bool forbids_errors; /* Errors fail the run, for actors that any node must be able to serve. */
};

#define CLUSTER_EACH_NODE(cluster, node)                                                           \
    for (struct cluster_node *node = (cluster)->nodes; node < (cluster)->nodes + SIM_HOSTS; node++)

static inline uint64_t cluster_now_ns(const struct cluster *cluster) {
    return cluster->network.now_ns;
}

/* cluster_nodes.c */
/* Starts and ends nodes, and runs clients. */
void cluster_pass_time(struct cluster *cluster, uint64_t ns);
/* Occupies the helper thread for a moment, if the node is serving. */
void cluster_node_keep_helper_busy(struct cluster_node *node);
void cluster_node_end(struct cluster_node *node, bool power_loss);
/* Returns a random serving node that is not avoided, or nullptr. */
struct cluster_node *cluster_any_node(struct cluster *cluster);
struct cluster_node *cluster_node_of(struct cluster *cluster,
                                     uint32_t id); /* nullptr if unknown. */
void cluster_trace(struct cluster *cluster, const char *what, const struct cluster_node *node,
                   uint64_t number);
/* Creates an actor at the start of `size` zeroed bytes. With pause_ms 0 the actor is not a client,
 * and runs only when called. */
void *cluster_actor_create(struct cluster *cluster, size_t size, const char *name,
                           void (*step)(struct cluster_actor *actor), uint64_t pause_ms);
/* Ends the step. An unexpected error fails the run. */
void cluster_actor_done(struct cluster_actor *actor, enum esk_err err);
/* Runs one step to completion in the Raft group's shard. Returns ESK_ERR_UNAVAILABLE if `node` is
 * nullptr. */
enum esk_err cluster_actor_call(struct cluster_actor *actor, struct cluster_node *node,
                                uint64_t group_id);
/* Finds the Raft group of the actor's log. If the node does not know the topic, ends the step and
 * returns false. */
bool cluster_actor_find_group(struct cluster_actor *actor, uint64_t *group_id);

/* cluster_writers.c, cluster_readers.c, cluster_members.c */
void cluster_add_writers(struct cluster *cluster);
void cluster_add_readers(struct cluster *cluster);
void cluster_add_members(struct cluster *cluster);
/* Waits until every replica is on its assigned node and has caught up, and checks the contents of
 * all replicas. No client may be writing. */
void cluster_audit(struct cluster *cluster);
struct cluster_node *
cluster_leader_of(struct cluster *cluster,
                  struct history_log *log); /* nullptr if no leader is known. */

/* Fails the run unless every unpaused client is served within that time (cluster_scenario.c). */
void cluster_await_service(struct cluster *cluster, uint64_t within_ns, const char *when);

/* Pauses all clients, and waits for their steps to end (cluster_scenario.c). */
void cluster_pause_clients(struct cluster *cluster);

/* cluster_network.c */
/* Injects one lasting network fault, during which clients must be served. */
void cluster_break_network(struct cluster *cluster);
/* Waits until no route uses a relay. Call it after the network has healed. */
void cluster_await_direct_routes(struct cluster *cluster);

/* Makes one node half work, or all disks slow (cluster_impairments.c). Needs a converged cluster.
 */
void cluster_impair(struct cluster *cluster);

/* cluster_full_disks.c. Lets one log fill the disks of some or all of three converged nodes, and
 * checks what must go on meanwhile. */
void cluster_fill_disks(struct cluster *cluster);
/* Lets one follower's disk fill and kills another node. A trim must then let writes resume. */
void cluster_trim_for_needed_follower(struct cluster *cluster);
/* Lowers the filled log's retention, after which all clients must be served. */
void cluster_free_disks(struct cluster *cluster);

/* Overloads three converged nodes, and checks that they recover by themselves (cluster_bursts.c).
 */
void cluster_burst(struct cluster *cluster);

/* cluster_caching.c. Checks write caching on a standalone broker or on three converged nodes, which
 * have no other clients. */
void cluster_probe_write_caching(struct cluster *cluster);
/* Adds a client that requires every acknowledged record after a read barrier. */
void cluster_add_barrier_checker(struct cluster *cluster);

/* cluster_losses.c. Both functions need a converged cluster in which every log is replicated. */
void cluster_lose_data(struct cluster *cluster);
/* Also needs three members and paused clients. */
void cluster_vote_without_witness(struct cluster *cluster);

/* cluster_operator.c. Each function retries until it succeeds. */
void cluster_create_topics(struct cluster *cluster);
void cluster_set_replicas(struct cluster *cluster, struct history_log *log, uint32_t count);
void cluster_set_retention(struct cluster *cluster, struct history_log *log, int64_t bytes);
/* Makes the log keep all records, and gives its next segments that size. */
void cluster_keep_all(struct cluster *cluster, struct history_log *log, int64_t segment_bytes);
void cluster_trim(struct cluster *cluster);
/* With the offset -1, trims all records. */
void cluster_trim_to(struct cluster *cluster, struct history_log *log, int64_t offset);
/* Moves the first log to the nodes 2, 3 and 4, and waits until the move has ended. */
void cluster_move_to_newest(struct cluster *cluster);
void cluster_remove_node(struct cluster *cluster, uint32_t id);
