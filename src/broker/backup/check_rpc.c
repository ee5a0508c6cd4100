/* SPDX-License-Identifier: Apache-2.0 */
/* The RPC that makes a node check its replicas' files before a backup copies any of them. */
#include "broker/backup/rpc_private.h"

#include "broker/core/visits_private.h"
#include "broker/metadata/replica_set.h"

#include <inttypes.h>
#include <stdlib.h>

struct shard_check {
    struct esk_file_check check;
    struct eski_visits *visits;
    struct esk_broker_shard *shard; /* nullptr until this shard's check has begun. */
};

struct node_check {
    struct eski_part_rpc *call;
    struct eski_visits visits;
    struct shard_check shards[];
};

static void on_shard_checked(struct esk_file_check *check) {
    struct shard_check *part = ESK_CONTAINER(check, struct shard_check, check);
    eski_visit_resume(part->visits, part->shard);
}

static enum eski_visited check_shard(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct shard_check *part =
        &ESK_CONTAINER(visits, struct node_check, visits)->shards[shard->index];
    if (part->shard != nullptr) {
        return ESKI_VISIT_DONE;
    }
    *part = (struct shard_check){.check.done = on_shard_checked, .visits = visits, .shard = shard};
    esk_log_shard_check_files(shard->owned->log, &part->check);
    return ESKI_VISIT_WAITS;
}

static void on_node_checked(struct eski_visits *visits) {
    struct node_check *node = ESK_CONTAINER(visits, struct node_check, visits);
    const struct esk_broker *broker = visits->home->broker;
    struct eski_part_rpc *call = node->call;
    struct esk_buffer all = {0};
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < broker->journal_count; i++) {
        struct esk_file_check *check = &node->shards[i].check;
        esk_buffer_append(&all, check->damaged.data, check->damaged.size);
        esk_buffer_fini(&check->damaged);
        if (!check->is_complete) {
            err = esk_fail(&call->rpc.error, ESK_ERR_UNAVAILABLE, "%s is shutting down",
                           esk_broker_node_label(call->rpc.server, broker->node).text);
        } else if (check->journal_error.code != ESK_OK) {
            err = esk_fail(&call->rpc.error, ESK_ERR_UNAVAILABLE,
                           "a journal failed its check, so a backup might not be restorable: %s",
                           check->journal_error.text);
        }
    }
    call->damaged_count = all.size / sizeof(*call->damaged);
    if (all.size > 0) {
        call->damaged = memcpy(esk_arena_alloc(call->rpc.arena, all.size), all.data, all.size);
    }
    esk_buffer_fini(&all);
    free(node);
    esk_rpc_respond(&call->rpc, err);
}

void eski_part_check(struct eski_part_rpc *call) {
    struct esk_broker_shard *shard0 = call->rpc.server;
    struct node_check *node = esk_alloc_zeroed(1, sizeof(*node) + shard0->broker->journal_count *
                                                                      sizeof(struct shard_check));
    node->call = call;
    node->visits =
        (struct eski_visits){.home = shard0, .visit = check_shard, .done = on_node_checked};
    eski_visits_start(&node->visits);
}
