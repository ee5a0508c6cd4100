/* SPDX-License-Identifier: Apache-2.0 */
/* Carries out `esker recover`. docs/internals/copies.md has the design. */
#pragma once

#include "broker/core/options.h"
#include "recovery/plan.h"

struct esk_recover_request {
    char *const *sources; /* The paths of backups and of other nodes' data directories. */
    size_t source_count;
    const char *accepted_id; /* The plan to apply, or nullptr. */
    const char *rehearsal;   /* The value of --declare-copy if it is a rehearsal, or nullptr. */
    bool *is_rehearsal; /* The flag in the options of tiered storage, which esk_recover sets. */
};

/* Fills the empty `plan`, and applies it to options->data_folder if it is the accepted one. Blocks
 * like esk_broker_start. The process may end at any point, and the same call then continues.
 * Returns ESK_ERR_CONFLICT if the accepted plan was applied before. */
enum esk_err esk_recover(const struct esk_broker_options *options,
                         const struct esk_recover_request *request, struct esk_recovery_plan *plan,
                         bool *is_applied, struct esk_error *error);
