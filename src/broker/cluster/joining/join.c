/* SPDX-License-Identifier: Apache-2.0 */
/* Admits a new node, on the member that receives its join request; see join_private.h. */
#include "broker/cluster/joining/join_private.h"

#include "base/min_max.h"
#include "broker/cluster/joining/founding.h"
#include "broker/cluster/placement/dead_nodes.h"
#include "observe/limits.h"

#include <stdlib.h>

static enum esk_err check_join_params(const struct esk_broker_shard *shard0,
                                      const struct eski_join_params *join_params,
                                      struct esk_error *error) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    if (nodes->count == 0) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "that node is still starting");
    }
    /* A sole member uses its own level before the catalogue records it. */
    uint32_t level =
        nodes->count == 1 ? esk_feature_level() : ESK_MAX(nodes->level, ESK_BASELINE_LEVEL);
    if (join_params->level < level) {
        return esk_fail(
            error, ESK_ERR_VERSION,
            "the cluster has feature level %u; this program knows level %u, so upgrade this node",
            level, join_params->level);
    }
    if (nodes->count == ESK_NODES_MAX) {
        esk_limit_refuse(ESK_LIMIT_CLUSTER_NODES);
        return esk_fail(error, ESK_ERR_CONFLICT, "a cluster has at most %d nodes", ESK_NODES_MAX);
    }
    /* The sender retries, because the node's death may not have been noticed yet. */
    const struct esk_node *holder = eski_live_node_named(shard0, join_params->name);
    if (holder != nullptr) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "node %u is alive and has the name %s; choose another --node-name",
                        holder->id, holder->name);
    }
    return eski_promise_check(join_params->promised, shard0->broker->uuid, error);
}

enum esk_err eski_join_admission_decide(struct esk_change *change,
                                        const struct esk_catalogue *catalogue,
                                        struct esk_catalogue_change *entry,
                                        struct esk_error *error) {
    struct eski_join_admission *admission =
        ESK_CONTAINER(change, struct eski_join_admission, change);
    const struct eski_join_params *join_params = &admission->join_params;
    const struct esk_nodes *nodes = &catalogue->nodes;
    const struct esk_placement old = esk_catalogue_placement(catalogue, ESK_CATALOGUE_GROUP);
    admission->replica = 0;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        if (strcmp(node->address, join_params->address) != 0) {
            continue;
        }
        if (node->id >= join_params->first_later_id && node->token != join_params->token) {
            /* The request may be stale: its sender may have exited, and the node at this address
             * may be the sender's next run. */
            return esk_fail(error, ESK_ERR_UNAVAILABLE,
                            "node %u was at this address before; the next attempt replaces it",
                            node->id);
        }
        if (node->state != ESK_NODE_JOINING) {
            continue;
        }
        if (node->token == join_params->token) { /* The earlier response was lost. */
            admission->replica = esk_replica_id(node->id, esk_placement_on(&old, node->id)->serial);
        } else { /* An earlier run at this address exited before storing its node id. */
            *entry = esk_node_description(node);
            entry->node_described.state = ESK_NODE_REMOVING;
        }
        return ESK_OK;
    }
    enum esk_err err = check_join_params(&admission->shard->broker->shards[0], join_params, error);
    if (err != ESK_OK) {
        return err;
    }
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_NODE_DESCRIBED,
        .node_described = {.node = nodes->next_id,
                           .state = ESK_NODE_JOINING,
                           .level = join_params->level,
                           .token = join_params->token,
                           .address = esk_slice_text(join_params->address)}};
    struct esk_placement next = esk_placement_replace_replica(&old, nodes->next_id);
    esk_placement_explain(&next, nodes, ESK_MOVE_REPLICA_COUNT);
    esk_placement_write(&next, change->placements);
    admission->replica = esk_replica_id(nodes->next_id, next.serial);
    return ESK_OK;
}

static void respond_to_join(struct esk_change *change, enum esk_err err) {
    struct eski_join_admission *admission =
        ESK_CONTAINER(change, struct eski_join_admission, change);
    const struct esk_broker *broker = admission->shard->broker;
    if (err == ESK_OK && admission->replica == 0) {
        err = esk_fail(&change->error, ESK_ERR_UNAVAILABLE,
                       "the cluster is still removing this node's earlier attempt to join");
    }
    struct eski_join_response join_response = {
        .err = err,
        .text = change->error.text,
        .uuid = broker->uuid,
        .replica = admission->replica,
        .offset_partitions = broker->options.offset_partitions,
        .next_node = admission->shard->catalogue.nodes.next_id};
    struct esk_buffer bytes;
    esk_buffer_init(&bytes);
    eski_join_response_serde(&(struct esk_serde){.out = &bytes}, &join_response);
    esk_transport_reply(admission->shard->transport, admission->channel, ESK_DELIVERY_JOIN,
                        &(struct esk_message_body){.head = esk_buffer_slice(&bytes)});
    esk_buffer_fini(&bytes);
    esk_arena_fini(&admission->arena);
    free(admission);
}

void eski_join_receive(struct esk_broker_shard *shard, const struct esk_delivery *delivery) {
    struct eski_join_admission *admission = esk_alloc(sizeof(*admission));
    struct esk_change *change = &admission->change;
    *admission = (struct eski_join_admission){.change = {.decide = eski_join_admission_decide,
                                                         .done = respond_to_join,
                                                         .frees_room = true,
                                                         .reach = ESK_REACH_THIS_NODE},
                                              .shard = shard,
                                              .channel = delivery->channel};
    esk_arena_init(&admission->arena, 0);
    struct esk_serde serde = {.in = esk_reader(delivery->body), .arena = &admission->arena};
    if (!eski_join_params_serde(&serde, &admission->join_params)) {
        respond_to_join(change, esk_fail(&change->error, ESK_ERR_VERSION,
                                         "the node at this address cannot read the request to "
                                         "join; run the same release on both nodes"));
    } else if (shard->stopping) {
        respond_to_join(change, eski_explain(ESK_ERR_UNAVAILABLE, &change->error));
    } else {
        esk_change_submit(shard, change);
    }
}
