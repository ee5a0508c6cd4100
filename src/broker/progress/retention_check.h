/* SPDX-License-Identifier: Apache-2.0 */
/* Checks whether a change of settings would let retention delete a queue's unfinished jobs. The
 * operation follows the conventions of broker.h, except that `done` runs within the starting call
 * if the change tightens no retention. */
#pragma once

#include "model/topic_config.h"

struct esk_broker_shard;

struct esk_retention_check {
    struct esk_slice topic; /* Empty if the change is one of the cluster's defaults. */
    const struct esk_topic_config_change *change;
    bool names_objects; /* The message may name any queue and topic. */
    /* Gets ESK_ERR_CONFLICT if jobs are at risk, and the error of a coordinator or leader that does
     * not respond. An invalid change passes. */
    void (*done)(struct esk_retention_check *check, enum esk_err err);
    struct esk_error error;
};
void esk_broker_check_retention(struct esk_broker_shard *shard, struct esk_retention_check *check);
