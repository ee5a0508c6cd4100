/* SPDX-License-Identifier: Apache-2.0 */
/* Determines which cluster a folder belongs to, and as which node. The identity is stored in
 * esker.meta before this node takes part in the cluster. A refounding, which turns the folder into
 * a new cluster of one node, is marked there first and unmarked last, so that a folder whose
 * replicas have become sole voters never contacts its old cluster. */
#include "broker/cluster/joining/founding.h"
#include "broker/cluster/joining/join_private.h"
#include "broker/lifecycle/start_private.h"
#include "broker/topics/topics_private.h"

enum esk_err eski_node_identity_store(const struct esk_broker *broker, struct esk_error *error) {
    const struct eski_layout layout = {.layout = broker->layout,
                                       .journal_count = broker->journal_count,
                                       .offset_partitions = broker->options.offset_partitions,
                                       .node = broker->node,
                                       .cluster = broker->uuid,
                                       .catalogue_replica = broker->catalogue_replica,
                                       .is_refounding = broker->is_refounding};
    return eski_layout_store(broker->options.platform, broker->data_folder, &layout, error);
}

enum esk_err eski_node_identity_raise_level(const struct esk_broker *broker,
                                            const struct eski_layout *loaded,
                                            struct esk_error *error) {
    if (!esk_uuid_is_none(broker->uuid.bytes) || loaded->level == esk_feature_level() ||
        broker->options.plan != nullptr) {
        return ESK_OK;
    }
    const enum esk_err err = eski_node_identity_store(broker, error);
    return err == ESK_ERR_NO_SPACE ? ESK_OK : err;
}

static enum esk_err begin_refounding(struct esk_broker *broker, struct eski_layout layout,
                                     struct esk_error *error) {
    ESK_ASSERT(broker->options.network == nullptr);
    broker->is_refounding = layout.is_refounding = true;
    return eski_layout_store(broker->options.platform, broker->data_folder, &layout, error);
}

enum esk_err eski_node_identity_load(struct esk_broker *broker, const struct eski_layout *layout,
                                     struct esk_error *error) {
    const struct esk_broker_options *options = &broker->options;
    bool joins = options->network != nullptr && options->join != nullptr;
    broker->node = ESK_FIRST_NODE;
    if (layout == nullptr) {
        return joins ? eski_join_cluster(broker, error) : ESK_OK;
    }
    bool is_of_cluster = !esk_uuid_is_none(layout->cluster.bytes);
    broker->options.offset_partitions = layout->offset_partitions;
    broker->uuid = layout->cluster;
    if (is_of_cluster && options->founds_new_cluster) {
        return begin_refounding(broker, *layout, error);
    }
    if (layout->is_refounding) {
        return esk_fail(error, ESK_ERR_CONFLICT, "%s: a recovery did not finish; run esker recover",
                        broker->data_folder);
    }
    if (!is_of_cluster && joins && !eski_is_listed(options)) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "%s has a single broker's data (as it does after a restore), and only an empty data "
            "directory can join. To found a cluster with this data, list this node in --join too",
            broker->data_folder);
    }
    broker->node = layout->node;
    broker->catalogue_replica = layout->catalogue_replica;
    return options->network != nullptr ? eski_other_cluster_check(broker, error) : ESK_OK;
}

enum esk_err eski_node_identity_found_cluster(struct esk_broker *broker, struct esk_error *error) {
    const struct esk_broker_shard *shard0 = &broker->shards[0];
    if (broker->options.network == nullptr) {
        return ESK_OK;
    }
    if (!esk_uuid_is_none(broker->uuid.bytes)) {
        if (broker->options.join != nullptr && broker->node == ESK_FIRST_NODE &&
            shard0->catalogue.nodes.count <= 1 && !eski_is_first_listed(&broker->options)) {
            ESK_LOG(
                broker->options.log, ESK_LOG_WARN, "join-ignored",
                "this data directory was first used without --join, so it is a cluster of its own; "
                "only an empty one can join another",
                esk_field_text("data", broker->data_folder));
        }
        return ESK_OK;
    }
    broker->uuid = esk_uuid_is_none(shard0->catalogue.uuid.bytes) ? eski_uuid_generate(shard0)
                                                                  : shard0->catalogue.uuid;
    const enum esk_err err =
        broker->options.join != nullptr ? eski_found_cluster_with_data(broker, error) : ESK_OK;
    return err == ESK_OK ? eski_node_identity_store(broker, error) : err;
}

enum esk_err eski_node_identity_end_refounding(struct esk_broker *broker, struct esk_error *error) {
    if (broker->shards[0].catalogue.nodes.count > 0) {
        return esk_fail(error, ESK_ERR_NO_SPACE, "the disk is full: make room and run it again");
    }
    enum esk_err err = eski_other_cluster_give_up(broker, error);
    if (err != ESK_OK) {
        return err;
    }
    broker->is_refounding = false;
    broker->uuid = (struct esk_uuid){0};
    ESK_LOG(broker->options.log, ESK_LOG_WARN, "new-cluster",
            "this data directory is now a cluster of one node, which empty nodes can join. It has "
            "what the backup, the volumes or the old node had stored, acknowledged or not. If the "
            "old cluster had later records, commits, topics or revocations of keys, this one lacks "
            "them",
            esk_field_text("cluster", broker->shards[0].catalogue.uuid_text));
    return eski_node_identity_store(broker, error);
}
