/* SPDX-License-Identifier: Apache-2.0 */
/* Posts a step to its shard, and polls for its end and for a stop. */
#include "esker/start_step.h"

#include "base/list.h"
#include "base/time_units.h"
#include "broker/broker.h"
#include "esker/stop.h"
#include "observe/progress.h"

#define POLL_NS (ESK_NS_PER_MS / 4)
#define RETRY_NS (500 * ESK_NS_PER_MS)

static void on_mail(struct esk_mail *mail) {
    struct esk_start_step *step = ESK_CONTAINER(mail, struct esk_start_step, mail);
    step->begin(step);
}

void esk_start_step_end(struct esk_start_step *step, enum esk_err err,
                        const struct esk_error *error) {
    if (err != ESK_OK) {
        step->error = *error;
    }
    step->error.code = err;
    atomic_store(&step->is_done, true);
}

enum esk_err esk_start_step_run(struct esk_start_step *step, struct esk_error *error) {
    const struct esk_broker_options *options = esk_broker_shard_options(step->shard);
    while (!esk_stop_requested()) {
        step->mail = (struct esk_mail){.run = on_mail};
        atomic_store(&step->is_done, false);
        esk_post(&esk_broker_shard_loop(step->shard)->executor, &step->mail);
        while (!atomic_load(&step->is_done)) {
            if (esk_stop_requested()) {
                return ESK_OK;
            }
            esk_pause(options->platform, POLL_NS);
        }
        *error = step->error;
        if (error->code != ESK_ERR_UNAVAILABLE && error->code != ESK_ERR_OUTCOME_UNKNOWN &&
            error->code != ESK_ERR_NO_QUORUM) {
            return error->code;
        }
        ESK_LOG(options->log, ESK_LOG_WARN, step->retry_event, step->retry_message,
                esk_field_text("error", error->text));
        esk_progress_wait_for_nodes();
        esk_pause(options->platform, RETRY_NS);
    }
    return ESK_OK;
}
