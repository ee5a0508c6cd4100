/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of options that have no effect. */
#pragma once

#include "esker/options.h"
#include "observe/log.h"

/* Logs a warning for each option that was repeated, although only its last value counts. */
void esk_options_warn(const struct esk_options *options, const struct esk_log *log);
