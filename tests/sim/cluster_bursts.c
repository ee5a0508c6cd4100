/* SPDX-License-Identifier: Apache-2.0 */
/* Sends more than three brokers have room for, over slow links or to nearly full disks. Once the
 * load has ended, every group must commit and the topic must be deleted, in bounded time and
 * without a restart. cluster.h defines nodes and actors. */
#include "cluster.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/offsets/trim.h"
#include "storage/space/account.h"

#define TOPIC "burst"
#define NODES 3
#define PARTITIONS_MAX 72 /* One large record for each that a node leads exceeds its ballast. */
#define LARGE_BYTES 15000
#define JOURNAL_CLAIM_BYTES (4u << 20)
/* A full follower makes room for a few batches by emptying its pool and by using its claims. */
#define STORED_MAX 12
#define RECOVERY_NS (30 * ESK_NS_PER_S)

struct loader {
    struct cluster_actor actor;
    uint32_t partition_count, value_bytes;
    bool is_local; /* It writes only to the partitions that its node leads. */
    struct esk_topic_config_change config;
    struct esk_topic_operation topic;
    struct esk_produce produce;
    struct esk_produce_record records[PARTITIONS_MAX];
    struct esk_trim trim;
    struct esk_offset_query trimmed;
};

/* --- the steps of a loader --- */

static void take_topic(struct esk_topic_operation *operation, enum esk_err err) {
    bool is_done = err == ESK_ERR_CONFLICT || err == ESK_ERR_NOT_FOUND;
    cluster_actor_done(&ESK_CONTAINER(operation, struct loader, topic)->actor,
                       is_done ? ESK_OK : err);
}

static struct esk_topic_operation *topic_operation(struct loader *loader) {
    loader->topic = (struct esk_topic_operation){.name = esk_slice_text(TOPIC),
                                                 .partition_count = loader->partition_count,
                                                 .config = &loader->config,
                                                 .done = take_topic};
    return &loader->topic;
}

static void create_topic(struct cluster_actor *actor) {
    esk_broker_topic_create(actor->shard, topic_operation((struct loader *)actor));
}

static void delete_topic(struct cluster_actor *actor) {
    esk_broker_topic_delete(actor->shard, topic_operation((struct loader *)actor));
}

static void take_answer(struct esk_produce *produce, enum esk_err err) {
    cluster_actor_done(&ESK_CONTAINER(produce, struct loader, produce)->actor, err);
}

static void produce(struct cluster_actor *actor) {
    static const uint8_t value[LARGE_BYTES] = {1};
    struct loader *loader = (struct loader *)actor;
    struct esk_topic_view view;
    uint32_t count = 0;
    actor->is_client = false; /* A burst is sent once. */
    bool is_known = esk_broker_topic_find(actor->shard, esk_slice_text(TOPIC), &view);
    for (uint32_t i = 0; is_known && i < loader->partition_count; i++) {
        uint64_t group_id = esk_partition_group(&view.groups, i);
        if (!loader->is_local ||
            esk_broker_replica_set(actor->shard, group_id).leader == actor->node->id) {
            loader->records[count++] =
                (struct esk_produce_record){.value = esk_slice(value, loader->value_bytes),
                                            .partition = (int32_t)i,
                                            .sequence = ESK_SEQUENCE_NONE};
        }
    }
    if (count == 0) {
        cluster_actor_done(actor, ESK_ERR_UNAVAILABLE);
        return;
    }
    loader->produce = (struct esk_produce){.topic = esk_slice_text(TOPIC),
                                           .records = loader->records,
                                           .record_count = count,
                                           .done = take_answer};
    esk_broker_produce(actor->shard, &loader->produce);
}

static void take_trim(struct esk_trim *trim) {
    struct loader *loader = ESK_CONTAINER(trim, struct loader, trim);
    cluster_actor_done(&loader->actor, loader->trimmed.err);
}

static void trim_to_end(struct cluster_actor *actor) {
    struct loader *loader = (struct loader *)actor;
    loader->trimmed = (struct esk_offset_query){
        .topic = esk_slice_text(TOPIC), .kind = ESK_OFFSET_END, .value = ESK_TRIM_TO_END};
    loader->trim =
        (struct esk_trim){.queries = {.items = &loader->trimmed, .count = 1}, .done = take_trim};
    esk_broker_trim(actor->shard, &loader->trim);
}

static void check_in_sync(struct cluster_actor *actor) {
    struct esk_topic_view view;
    bool is_in_sync =
        esk_broker_topic_find(actor->shard, esk_slice_text(TOPIC), &view) &&
        esk_broker_replica_set(actor->shard, esk_partition_group(&view.groups, 0)).in_sync.count ==
            NODES;
    cluster_actor_done(actor, is_in_sync ? ESK_OK : ESK_ERR_AGAIN);
}

/* --- the phases of a run --- */

static void require(struct loader *loader, void (*step)(struct cluster_actor *actor),
                    const char *what) {
    struct cluster *cluster = loader->actor.cluster;
    uint64_t end_ns = cluster_now_ns(cluster) + RECOVERY_NS;
    loader->actor.step = step;
    while (cluster_actor_call(&loader->actor, cluster_any_node(cluster), 0) != ESK_OK &&
           !cluster->run->failed) {
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "%s fails: %s", what, esk_err_name(loader->actor.err));
        }
        cluster_pass_time(cluster, 200 * ESK_NS_PER_MS);
    }
}

static struct loader *create_loader(struct cluster *cluster, uint32_t partition_count) {
    struct loader *loader = cluster_actor_create(cluster, sizeof *loader, "loader", produce, 0);
    loader->partition_count = partition_count;
    loader->value_bytes = LARGE_BYTES;
    return loader;
}

/* Gives the rest of the disk to another program. */
static void leave_room(struct cluster_node *node, uint64_t spare_bytes) {
    struct sim_disk *disk = &node->host->world.disk;
    uint64_t bytes = esk_account_watermark(&node->broker->storage).bytes + spare_bytes;
    disk->pages_foreign += sim_disk_room(disk) - bytes / SIM_PAGE;
    node->cluster->had_disk_faults = true;
}

/* The first sender_count nodes send a large record to each partition that they lead. */
static void burst_over_slow_links(struct cluster *cluster, size_t sender_count) {
    uint64_t bytes_per_s = sim_between(cluster->random, 20000, 200000);
    cluster_trace(cluster, "BURST", nullptr, bytes_per_s);
    for (size_t i = 0; i < NODES; i++) {
        cluster->nodes[i].host->bytes_per_s = bytes_per_s;
    }
    for (size_t i = 0; i < sender_count; i++) {
        struct loader *loader = create_loader(cluster, PARTITIONS_MAX);
        loader->is_local = loader->actor.is_client = true;
        loader->actor.preferred_node = &cluster->nodes[i];
    }
    cluster_pass_time(cluster, sim_between(cluster->random, 1, 5) * ESK_NS_PER_S);
    sim_network_heal(&cluster->network);
    sim_network_drain(&cluster->network);
}

static void burst_from_all(struct cluster *cluster, struct loader *loader) {
    burst_over_slow_links(cluster, NODES);
    loader->value_bytes = 1;
    require(loader, produce, "a write to every partition after a burst");
}

static uint64_t received_bytes(const struct cluster_node *node) {
    uint64_t bytes = 0;
    for (struct eski_owned *owned = nullptr;
         (owned = eski_next_owned(node->broker, owned)) != nullptr;) {
        bytes += esk_counter_get(&esk_log_shard_metrics(owned->log)->received_bytes);
    }
    return bytes;
}

/* Full nodes hand over their leaderships. Those elections write frames of the real size, so each
 * journal gets a claim of the real size too. */
static void burst_to_full_disks(struct cluster *cluster) {
    uint64_t before_bytes[NODES];
    const bool fills_leader = sim_one_in(cluster->random, 3);
    for (size_t i = fills_leader ? 0 : 1; i < NODES; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        uint64_t batch_count = i == 0 ? PARTITIONS_MAX : 2;
        esk_account_claim(node->broker->storage.account,
                          (struct esk_space){JOURNAL_CLAIM_BYTES, 0});
        leave_room(node, sim_between(cluster->random, 0, batch_count * LARGE_BYTES));
        before_bytes[i] = received_bytes(node);
    }
    if (sim_one_in(cluster->random, 2)) { /* Otherwise the leader's grants are out of date. */
        cluster_pass_time(cluster, 2 * ESK_NS_PER_S);
    }
    burst_over_slow_links(cluster, 1);
    for (int left = 100; left > 0 && !cluster->run->failed; left--) {
        cluster_pass_time(cluster, 100 * ESK_NS_PER_MS);
        for (size_t i = 0; i < NODES; i++) {
            if (sim_disk_room(&cluster->nodes[i].host->world.disk) == 0) {
                sim_run_fail(cluster->run, "a burst has filled the disk of a node");
            }
            if (i > 0 &&
                received_bytes(&cluster->nodes[i]) - before_bytes[i] > STORED_MAX * LARGE_BYTES) {
                sim_run_fail(cluster->run, "a follower has stored more than it had room for");
            }
        }
    }
}

/* One follower's disk fills with the active segment of the topic's only partition. */
static void trim_beside_full_follower(struct cluster *cluster, struct loader *loader) {
    struct cluster_node *node = cluster_any_node(cluster);
    struct sim_world *world = &node->host->world;
    for (int left = 70; left > 0; left--) {
        require(loader, produce, "a write");
    }
    cluster_pass_time(cluster, sim_between(cluster->random, 1, 5) * ESK_NS_PER_S);
    leave_room(node, 0);
    node->is_avoided = true;
    loader->value_bytes = 1000; /* The leader keeps these in memory, and sends no snapshot. */
    /* A follower that has fallen behind needs a snapshot, and does not count as full. */
    for (int left = 3, most = 200; !cluster->run->failed && left > 0 && most > 0;
         most--, left -= !esk_broker_has_room(node->broker)) {
        require(loader, produce, "a write beside a full disk");
    }
    if (sim_one_in(cluster->random, 2)) { /* The follower crashes while it drops the segment. */
        world->crash_at = world->points + sim_scaled(cluster->random, 500);
    }
    require(loader, trim_to_end, "a trim");
    for (uint64_t end_ns = cluster_now_ns(cluster) + RECOVERY_NS;
         !cluster->run->failed && !(node->serves && esk_broker_has_room(node->broker));) {
        cluster_pass_time(cluster, ESK_NS_PER_S);
        if (cluster_now_ns(cluster) > end_ns) {
            sim_run_fail(cluster->run, "a trim does not free the disk of a follower");
        }
    }
    world->crash_at = 0;
    node->is_avoided = false;
    require(loader, produce, "a write after a trim");
    require(loader, check_in_sync, "the follower's return after a trim");
}

void cluster_burst(struct cluster *cluster) {
    uint64_t kind = sim_below(cluster->random, 3);
    struct loader *loader = create_loader(cluster, kind == 2 ? 1 : PARTITIONS_MAX);
    require(loader, create_topic, "the creation of a topic");
    cluster_pass_time(cluster, 2 * ESK_NS_PER_S);
    if (cluster->run->failed) {
        return;
    }
    if (kind == 0) {
        burst_from_all(cluster, loader);
    } else if (kind == 1) {
        burst_to_full_disks(cluster);
    } else {
        trim_beside_full_follower(cluster, loader);
    }
    require(loader, delete_topic, "the deletion of a topic after a burst");
}
