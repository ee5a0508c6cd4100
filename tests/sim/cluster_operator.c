/* SPDX-License-Identifier: Apache-2.0 */
/* The actors that change the catalogue. The admin carries out the scenario's requests. The random
 * admin moves partitions, trims a log, and creates and deletes a topic at any time. */
#include "cluster.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/cluster/placement/admin.h"
#include "broker/metadata/replica_set.h"
#include "broker/offsets/trim.h"

#define RETRY_LIMIT_NS (90 * ESK_NS_PER_S)
#define RANDOM_ADMIN_NS                                                                            \
    (10 * ESK_NS_PER_S) /* After retrying this long, pause the random admin, whose moves might     \
                           otherwise never end. */

enum { KEPT, TRIMMED, RETAINED, COMPACTED, SINGLE };
static_assert(SINGLE == CLUSTER_SINGLE_LOG, "it is the last one");
static_assert(RETAINED == CLUSTER_RETAINED_LOG, "other files name it");

struct admin {
    struct cluster_actor actor;
    struct esk_topic_config_change config;
    struct esk_topic_operation topic;
    struct esk_node_change node;
    struct esk_move move;
    struct esk_trim trim;
    struct esk_offset_query request, query; /* A trim's item before and after the broker has it. */
    struct history_log *trimmed;
};

static void retry_until_done(struct cluster *cluster, void (*step)(struct cluster_actor *actor),
                             const char *what) {
    uint64_t begun_ns = cluster_now_ns(cluster);
    cluster->admin->step = step;
    while (cluster_actor_call(cluster->admin, cluster_any_node(cluster), 0) != ESK_OK &&
           !cluster->run->failed) {
        if (cluster->random_admin != nullptr &&
            cluster_now_ns(cluster) > begun_ns + RANDOM_ADMIN_NS) {
            cluster->random_admin->is_paused = true;
        }
        if (cluster_now_ns(cluster) > begun_ns + RETRY_LIMIT_NS) {
            sim_run_fail(cluster->run, "%s does not end: %s", what,
                         esk_err_name(cluster->admin->err));
        }
        cluster_pass_time(cluster, 200 * ESK_NS_PER_MS);
    }
}

/* --- topics --- */

static void take_topic(struct esk_topic_operation *operation, enum esk_err err) {
    cluster_actor_done(&ESK_CONTAINER(operation, struct admin, topic)->actor,
                       err == ESK_ERR_CONFLICT ? ESK_OK : err);
}

static void create_topic(struct cluster_actor *actor) {
    struct admin *admin = (struct admin *)actor;
    struct sim_random *random = actor->cluster->random;
    struct esk_setting_values *values = &admin->config.values;
    ptrdiff_t which = actor->log - actor->cluster->logs;
    memset(&admin->config, 0, sizeof(admin->config));
    esk_setting_give(values, ESK_SETTING_SEGMENT_BYTES, (int64_t)sim_between(random, 4096, 32768));
    esk_setting_give(values, ESK_SETTING_RETENTION_MS, ESK_UNLIMITED);
    if (actor->cluster->caches_writes) {
        esk_setting_give(values, ESK_SETTING_WRITE_CACHING, true);
    }
    if (which == RETAINED) {
        esk_setting_give(values, ESK_SETTING_RETENTION_BYTES,
                         (int64_t)sim_between(random, 1, 30000));
        esk_setting_give(values, ESK_SETTING_SEGMENT_MS, (int64_t)sim_between(random, 100, 5000));
    } else if (which == COMPACTED) {
        esk_setting_give(values, ESK_SETTING_CLEANUP_POLICY, ESK_CLEANUP_COMPACT);
        esk_setting_give(values, ESK_SETTING_TOMBSTONE_RETENTION_MS,
                         (int64_t)sim_below(random, 1000));
    } else if (which == SINGLE) {
        esk_setting_give(values, ESK_SETTING_REPLICAS, 1);
    }
    admin->topic = (struct esk_topic_operation){.name = esk_slice_text(actor->log->topic),
                                                .partition_count = actor->log->partition + 1,
                                                .config = &admin->config,
                                                .done = take_topic};
    esk_broker_topic_create(actor->shard, &admin->topic);
}

static void create_or_delete(struct admin *admin) {
    struct esk_topic_view view;
    admin->topic = (struct esk_topic_operation){.name = esk_slice_text("passing"),
                                                .partition_count = 2,
                                                .config = &admin->config,
                                                .done = take_topic};
    bool exists = esk_broker_topic_find(admin->actor.shard, admin->topic.name, &view);
    (exists ? esk_broker_topic_delete : esk_broker_topic_create)(admin->actor.shard, &admin->topic);
}

/* --- trims and moves --- */

static void take_trim(struct esk_trim *trim) {
    struct admin *admin = ESK_CONTAINER(trim, struct admin, trim);
    if (admin->query.err == ESK_OK && !trim->is_dry_run) {
        admin->trimmed->start_min = ESK_MAX(admin->trimmed->start_min, admin->query.start_offset);
    }
    cluster_actor_done(&admin->actor, admin->query.err);
}

static void plan_trim(struct admin *admin, struct history_log *log, int64_t offset) {
    admin->trimmed = log;
    admin->request = (struct esk_offset_query){.topic = esk_slice_text(log->topic),
                                               .partition = log->partition,
                                               .kind = ESK_OFFSET_END,
                                               .value = offset};
}

static void send_trim(struct admin *admin, struct esk_trim trim) {
    admin->query = admin->request;
    admin->trim = trim;
    admin->trim.queries = (struct esk_offset_queries){.items = &admin->query, .count = 1};
    admin->trim.done = take_trim;
    esk_broker_trim(admin->actor.shard, &admin->trim);
}

static void trim_log(struct admin *admin) {
    struct history_log *log = &admin->actor.cluster->logs[TRIMMED];
    log->start_max = sim_between(admin->actor.cluster->random, log->start_max, log->consumed_end);
    plan_trim(admin, log, (int64_t)log->start_max);
    send_trim(admin, (struct esk_trim){0});
}

static void take_move(struct esk_move *move, enum esk_err err) {
    bool is_refused = err == ESK_ERR_INVALID || err == ESK_ERR_CONFLICT;
    cluster_actor_done(&ESK_CONTAINER(move, struct admin, move)->actor, is_refused ? ESK_OK : err);
}

static void move_partition(struct admin *admin) {
    struct cluster *cluster = admin->actor.cluster;
    uint64_t which =
        sim_below(cluster->random, cluster->injects_faults ? cluster->log_count : SINGLE);
    struct esk_node_view views[ESK_NODES_MAX];
    uint32_t count = esk_broker_nodes(admin->actor.shard, views);
    uint32_t wanted = sim_one_in(cluster->random, 4) ? 0 : which == SINGLE ? 1 : 3;
    admin->move = (struct esk_move){.topic = esk_slice_text(cluster->logs[which].topic),
                                    .partition = cluster->logs[which].partition,
                                    .done = take_move};
    while (admin->move.nodes.count < wanted && admin->move.nodes.count < count) {
        esk_node_set_add(&admin->move.nodes, views[sim_below(cluster->random, count)].id);
    }
    esk_broker_move(admin->actor.shard, &admin->move);
}

static void run_random_admin_op(struct cluster_actor *actor) {
    static void (*const operations[])(struct admin *) = {create_or_delete, trim_log,
                                                         move_partition};
    operations[sim_below(actor->cluster->random, 3)]((struct admin *)actor);
}

static void ask_for_trim(struct cluster_actor *actor) {
    trim_log((struct admin *)actor);
}

void cluster_trim(struct cluster *cluster) {
    retry_until_done(cluster, ask_for_trim, "a trim");
}

static void settle_extent(struct cluster_actor *actor) {
    send_trim((struct admin *)actor, (struct esk_trim){.is_dry_run = true});
}

static void delete_extent(struct cluster_actor *actor) {
    send_trim((struct admin *)actor,
              (struct esk_trim){.is_settled = true, .retry_ms = ESK_TRIM_RETRY_MS});
}

/* Works like esk, and like an operator who repeats the command that esk prints. */
void cluster_trim_to(struct cluster *cluster, struct history_log *log, int64_t offset) {
    struct admin *admin = (struct admin *)cluster->admin;
    const uint64_t least_start =
        offset == ESK_TRIM_TO_END ? log->acknowledged_end : (uint64_t)offset;
    plan_trim(admin, log, offset);
    retry_until_done(cluster, settle_extent, "the dry run of a trim");
    admin->request = admin->query;
    log->first_kept_id = cluster->model.last_id + 1;
    log->start_max = ESK_MAX(log->start_max,
                             (uint64_t)(offset == ESK_TRIM_TO_END ? admin->query.value : offset));
    retry_until_done(cluster, delete_extent, "a trim of the log that fills the disks");
    if (log->start_min < least_start && !cluster->run->failed) {
        sim_run_fail(cluster->run,
                     "a trim succeeds, but keeps records that it was asked to delete");
    }
}

static void take_unfinished_move(struct esk_move *move, enum esk_err) {
    cluster_actor_done(&ESK_CONTAINER(move, struct admin, move)->actor, ESK_ERR_AGAIN);
}

static void ask_for_move(struct cluster_actor *actor) {
    struct admin *admin = (struct admin *)actor;
    uint64_t group_id;
    if (!cluster_actor_find_group(actor, &group_id)) {
        return;
    }
    const struct esk_replica_set set = esk_broker_replica_set(actor->shard, group_id);
    if (!esk_node_set_has(&set.replicas, ESK_FIRST_NODE)) {
        cluster_actor_done(actor, ESK_OK);
        return;
    }
    admin->move = (struct esk_move){.topic = esk_slice_text(actor->log->topic),
                                    .nodes = {.count = 3, .nodes = {2, 3, 4}},
                                    .done = take_unfinished_move};
    esk_broker_move(actor->shard, &admin->move);
}

void cluster_move_to_newest(struct cluster *cluster) {
    cluster->admin->log = &cluster->logs[KEPT];
    retry_until_done(cluster, ask_for_move, "a move");
}

void cluster_create_topics(struct cluster *cluster) {
    static const char *const names[CLUSTER_LOGS] = {"orders", "orders", "clicks", "latest",
                                                    "single"};
    cluster->admin = cluster_actor_create(cluster, sizeof(struct admin), "admin", nullptr, 0);
    cluster->logs[TRIMMED].partition = 1;
    cluster->logs[RETAINED].start_max = UINT64_MAX;
    cluster->logs[COMPACTED].compacts = true;
    for (size_t i = 0; i < cluster->log_count; i++) {
        cluster->logs[i].topic = names[i];
        cluster->admin->log = &cluster->logs[i];
        if (i != KEPT) {
            retry_until_done(cluster, create_topic, "the creation of a topic");
        }
    }
    cluster->random_admin =
        cluster_actor_create(cluster, sizeof(struct admin), "meddler", run_random_admin_op,
                             400u << sim_below(cluster->random, 3));
}

/* --- settings --- */

static void take_setting(struct esk_topic_operation *operation, enum esk_err err) {
    cluster_actor_done(&ESK_CONTAINER(operation, struct admin, topic)->actor, err);
}

static void configure_topic(struct cluster_actor *actor) {
    struct admin *admin = (struct admin *)actor;
    admin->topic = (struct esk_topic_operation){
        .name = esk_slice_text(actor->log->topic), .config = &admin->config, .done = take_setting};
    esk_broker_topic_configure(actor->shard, &admin->topic);
}

void cluster_set_replicas(struct cluster *cluster, struct history_log *log, uint32_t count) {
    struct admin *admin = (struct admin *)cluster->admin;
    memset(&admin->config, 0, sizeof(admin->config));
    esk_setting_give(&admin->config.values, ESK_SETTING_REPLICAS, count);
    admin->actor.log = log;
    retry_until_done(cluster, configure_topic, "a change of the number of replicas");
}

void cluster_set_retention(struct cluster *cluster, struct history_log *log, int64_t bytes) {
    struct admin *admin = (struct admin *)cluster->admin;
    memset(&admin->config, 0, sizeof(admin->config));
    esk_setting_give(&admin->config.values, ESK_SETTING_RETENTION_BYTES, bytes);
    admin->actor.log = log;
    retry_until_done(cluster, configure_topic, "a change of the retention");
}

void cluster_keep_all(struct cluster *cluster, struct history_log *log, int64_t segment_bytes) {
    struct admin *admin = (struct admin *)cluster->admin;
    memset(&admin->config, 0, sizeof(admin->config));
    esk_setting_give(&admin->config.values, ESK_SETTING_RETENTION_BYTES, ESK_UNLIMITED);
    esk_setting_give(&admin->config.values, ESK_SETTING_SEGMENT_BYTES, segment_bytes);
    esk_setting_give(&admin->config.values, ESK_SETTING_SEGMENT_MS, INT32_MAX);
    admin->actor.log = log;
    retry_until_done(cluster, configure_topic, "a change of the segments' size");
}

/* --- nodes --- */

static void take_node_change(struct esk_node_change *operation, enum esk_err err) {
    bool is_there = err == ESK_OK || err == ESK_ERR_CONFLICT;
    cluster_actor_done(&ESK_CONTAINER(operation, struct admin, node)->actor,
                       is_there                   ? ESK_ERR_AGAIN
                       : err == ESK_ERR_NOT_FOUND ? ESK_OK
                                                  : err);
}

static void ask_for_removal(struct cluster_actor *actor) {
    struct admin *admin = (struct admin *)actor;
    admin->node = (struct esk_node_change){
        .node = admin->node.node, .state = ESK_NODE_REMOVING, .done = take_node_change};
    esk_broker_node_change(actor->shard, &admin->node);
}

void cluster_remove_node(struct cluster *cluster, uint32_t id) {
    ((struct admin *)cluster->admin)->node.node = id;
    retry_until_done(cluster, ask_for_removal, "the removal of a node");
}
