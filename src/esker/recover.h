/* SPDX-License-Identifier: Apache-2.0 */
/* The command `esker recover`. */
#pragma once

#include "broker/core/options.h"
#include "esker/options.h"

/* Prints the plan, and applies it if --apply has its id. Returns ESK_ERR_CONFLICT if --apply has
 * another. `is_rehearsal` is the flag in the options of tiered storage. Blocks. */
enum esk_err esk_recover_run(const struct esk_options *given,
                             const struct esk_broker_options *options, bool *is_rehearsal,
                             struct esk_error *error);
