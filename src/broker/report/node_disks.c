/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the disk use of all nodes in three steps: the partitions' sizes from their leaders, the
 * other nodes' free space from the heartbeat acks that shard 0 keeps, and this node's free space
 * from its file system. */
#include "broker/report/node_disks.h"

#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "platform/file.h"
#include "transport/cluster.h"

static void on_measured(struct esk_node_stats *node_stats) {
    struct esk_node_disks *disks = ESK_CONTAINER(node_stats, struct esk_node_disks, node_stats);
    for (uint32_t i = 0; i < disks->count; i++) {
        if (disks->nodes[i].node == esk_broker_node(disks->home)) {
            disks->nodes[i].free_bytes = node_stats->disk.free_bytes;
            disks->nodes[i].has_free_bytes = node_stats->disk.total_bytes > 0;
        }
    }
    eski_operation_end(disks->home);
    disks->done(disks);
}

static void measure_own_disk(struct esk_mail *mail) {
    struct esk_node_disks *disks = ESK_CONTAINER(mail, struct esk_node_disks, mail);
    disks->node_stats = (struct esk_node_stats){.only_room = true, .done = on_measured};
    esk_broker_collect_node_stats(disks->home, &disks->node_stats);
}

/* Runs in shard 0. */
static void read_heartbeats(struct esk_mail *mail) {
    struct esk_node_disks *disks = ESK_CONTAINER(mail, struct esk_node_disks, mail);
    const struct esk_broker *broker = disks->home->broker;
    for (uint32_t i = 0; i < disks->count && broker->cluster != nullptr; i++) {
        struct esk_node_disk *disk = &disks->nodes[i];
        if (disk->node != broker->node &&
            esk_broker_status(&broker->shards[0], disk->node).liveness != ESK_NODE_DEAD) {
            const struct esk_heartbeat_stats stats =
                esk_cluster_heartbeat_stats(broker->cluster, disk->node);
            disk->free_bytes = stats.free_bytes;
            disk->has_free_bytes =
                (stats.free_bytes > 0 || stats.is_full) && stats.free_bytes != ESK_SPACE_UNKNOWN;
        }
    }
    eski_post(disks->home, mail, measure_own_disk);
}

static void add_partition(struct esk_node_disks *disks,
                          const struct esk_topic_stats_partition *partition) {
    if (!esk_catalogue_has_raft_group(&disks->home->catalogue, partition->group_id)) {
        return; /* The topic was deleted while its leaders were asked. */
    }
    const struct esk_replica_set set = esk_broker_replica_set(disks->home, partition->group_id);
    for (uint32_t i = 0; i < disks->count; i++) {
        if (esk_node_set_has(&set.replicas, disks->nodes[i].node)) {
            disks->nodes[i].records_bytes += partition->stats.size_bytes;
        }
    }
}

static void on_sizes(struct esk_topic_stats *topic_stats) {
    struct esk_node_disks *disks = ESK_CONTAINER(topic_stats, struct esk_node_disks, topic_stats);
    struct esk_node_view views[ESK_NODES_MAX];
    disks->count = esk_broker_nodes(disks->home, views);
    for (uint32_t i = 0; i < disks->count; i++) {
        disks->nodes[i].node = views[i].id;
    }
    for (uint64_t i = 0; i < topic_stats->totals.partitions; i++) {
        add_partition(disks, &topic_stats->partitions[i]);
    }
    esk_topic_stats_fini(topic_stats);
    eski_post(&disks->home->broker->shards[0], &disks->mail, read_heartbeats);
}

void esk_broker_collect_node_disks(struct esk_broker_shard *shard, struct esk_node_disks *disks) {
    disks->home = shard;
    disks->topic_stats = (struct esk_topic_stats){.spans_cluster = true, .done = on_sizes};
    eski_operation_begin(shard);
    esk_broker_collect_topic_stats(shard, &disks->topic_stats);
}
