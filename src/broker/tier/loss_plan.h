/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the plan with which a running broker or cluster gives up what it has lost, and applies the
 * plan if the operator has given its id. This is an operation as described in broker.h, and works
 * on any node. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "recovery/plan.h"

struct esk_broker_shard;

#define ESK_EVERY_PARTITION UINT32_MAX

struct esk_loss_acceptance {
    struct esk_slice topic; /* A topic's name or ESK_OFFSETS_TOPIC. Empty for all of them. */
    uint32_t partition;     /* A number or ESK_EVERY_PARTITION. */
    bool without_uploads;
    struct esk_slice plan_id; /* If it is empty, nothing changes. */
    void (*done)(struct esk_loss_acceptance *acceptance, enum esk_err err);
    struct esk_recovery_plan plan; /* Output, which the caller frees, also after an error. */
    struct esk_error error;
};
/* Starts the operation. `done` may receive these errors:
 * - ESK_ERR_NOT_FOUND: the topic or partition does not exist.
 * - ESK_ERR_CONFLICT: the plan has another id, or is empty and so cannot be applied.
 * - ESK_ERR_UNAVAILABLE: a live node or the catalogue does not respond.
 * - ESK_ERR_COLD_STORAGE: a manifest cannot be read.
 * After an error in the middle of a plan, the next plan has the remaining partitions. */
void esk_broker_plan_loss(struct esk_broker_shard *shard, struct esk_loss_acceptance *acceptance);
