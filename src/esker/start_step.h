/* SPDX-License-Identifier: Apache-2.0 */
/* Runs an operation of the broker from the main thread, during the start. */
#pragma once

#include "broker/core/shards.h"

/* Give a step static storage, because it is still in use if a stop ends the wait. */
struct esk_start_step {
    struct esk_broker_shard *shard;
    void (*begin)(struct esk_start_step *step); /* Runs in the shard's loop, for each attempt. */
    const char *retry_event, *retry_message;    /* The warning before another attempt. */
    struct esk_mail mail;
    struct esk_error error;
    atomic_bool is_done;
};

/* Blocks until the step has ended, and repeats it while a cluster has no majority. Returns the
 * step's result, or ESK_OK early if a stop is requested. */
enum esk_err esk_start_step_run(struct esk_start_step *step, struct esk_error *error);
/* Ends an attempt, in the shard's loop. `error` is read only after a failure. */
void esk_start_step_end(struct esk_start_step *step, enum esk_err err,
                        const struct esk_error *error);
