/* SPDX-License-Identifier: Apache-2.0 */
/* Stops a cluster of one node at whose address another cluster expects a member. Such a node has
 * most likely lost its folder and lists only itself in --join, and it would acknowledge writes that
 * the real cluster never gets. A file keeps the node from serving again after a restart.
 *
 * A node that has other members never stops for a caller. Neither does a node whose caller belongs
 * to the cluster that an operator gave up in a recovery. */
#include "broker/cluster/integrity/integrity_private.h"
#include "broker/cluster/joining/cluster_file.h"
#include "broker/lifecycle/start_private.h"

#include <stdio.h>

static enum esk_err explain_stop(const struct esk_broker *broker,
                                 const struct eski_cluster_file *other, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CONFLICT,
                    "%s, a node of another cluster, expects a member at this address. Start this "
                    "node with an empty data directory, and that node in --join. If that cluster "
                    "was abandoned, stop its nodes and remove %s/" ESKI_OTHER_CLUSTER_FILE,
                    other->address, broker->data_folder);
}

static bool is_cluster_of_one(const struct esk_broker_shard *shard0) {
    const struct esk_broker *broker = shard0->broker;
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    if (!eski_trusts_catalogue(broker)) {
        return false; /* A lost catalogue does not tell how many members there are. */
    }
    return nodes->count == 0 ? broker->catalogue_replica == 0
                             : nodes->count == 1 && nodes->all[0].id == broker->node;
}

void eski_other_cluster_called(void *context, struct esk_uuid cluster, const char *caller) {
    const struct esk_broker_shard *shard0 = context;
    struct esk_broker *broker = shard0->broker;
    if (!is_cluster_of_one(shard0) || atomic_load(&broker->is_failing) ||
        memcmp(&cluster, &broker->former_uuid, sizeof(cluster)) == 0) {
        return;
    }
    struct eski_cluster_file other = {.cluster = cluster};
    struct esk_error error;
    snprintf(other.address, sizeof(other.address), "%s", caller);
    /* This blocks the loop, which has no further work: the process ends next. If the write fails,
     * the other cluster's next call stops the node again. */
    (void)eski_cluster_file_store(broker->options.platform, broker->data_folder,
                                  ESKI_OTHER_CLUSTER_FILE, &other, &error);
    error.code = explain_stop(broker, &other, &error);
    eski_broker_fail(broker, "address-taken", &error);
}

enum esk_err eski_other_cluster_check(struct esk_broker *broker, struct esk_error *error) {
    struct esk_platform *platform = broker->options.platform;
    struct eski_cluster_file file;
    /* A damaged file only ends the exemption of the former cluster. */
    if (eski_cluster_file_load(platform, broker->data_folder, ESKI_FORMER_CLUSTER_FILE, &file,
                               error) == ESK_OK) {
        broker->former_uuid = file.cluster;
    }
    enum esk_err err = eski_cluster_file_load(platform, broker->data_folder,
                                              ESKI_OTHER_CLUSTER_FILE, &file, error);
    return err != ESK_OK || esk_uuid_is_none(file.cluster.bytes)
               ? err
               : explain_stop(broker, &file, error);
}

enum esk_err eski_other_cluster_give_up(const struct esk_broker *broker, struct esk_error *error) {
    struct esk_platform *platform = broker->options.platform;
    enum esk_err err =
        eski_cluster_file_remove(platform, broker->data_folder, ESKI_OTHER_CLUSTER_FILE, error);
    return err != ESK_OK
               ? err
               : eski_cluster_file_store(platform, broker->data_folder, ESKI_FORMER_CLUSTER_FILE,
                                         &(struct eski_cluster_file){.cluster = broker->uuid},
                                         error);
}
