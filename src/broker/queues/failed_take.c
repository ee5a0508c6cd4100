/* SPDX-License-Identifier: Apache-2.0 */
/* Releases the records that a failed HTTP take may have locked. The worker never learns the take's
 * holder id, so nobody can acknowledge them, and a repeated release is harmless. The release runs
 * in the background. If it fails, the locks expire. */
#include "broker/queues/take.h"

#include "broker/core/broker_private.h"

#include <stdlib.h>

/* Each attempt looks for a coordinator for ESK_RPC_TIMEOUT_MS, so these cover the default lease. */
#define ATTEMPTS_MAX 6

struct release {
    struct esk_queue_call call;
    struct esk_broker_shard *shard;
    struct esk_arena arena;
    unsigned attempts;
};

static void on_released(struct esk_rpc *rpc, enum esk_err err) {
    struct release *release = ESK_CONTAINER(rpc, struct release, call.rpc);
    if ((err == ESK_ERR_OUTCOME_UNKNOWN || err == ESK_ERR_UNAVAILABLE) &&
        ++release->attempts < ATTEMPTS_MAX && !release->shard->stopping) {
        esk_broker_queue_call(release->shard, &release->call);
        return;
    }
    esk_arena_fini(&release->arena);
    free(release);
}

void esk_queue_take_release(struct esk_broker_shard *shard, const struct esk_queue_take *take) {
    if (take->holder & ESK_HOLDER_IS_SESSION) {
        return;
    }
    struct release *release = esk_alloc_zeroed(1, sizeof *release);
    release->shard = shard;
    release->call = (struct esk_queue_call){
        .rpc = {.arena = &release->arena, .done = on_released},
        .request = {esk_arena_copy(&release->arena, take->request.group), take->request.owner,
                    .admin = take->request.admin},
        .action = ESK_QUEUE_CORRECT,
        .holder = take->holder,
        .rest = ESK_ACK_TYPE_RELEASE,
    };
    esk_broker_queue_call(shard, &release->call);
}
