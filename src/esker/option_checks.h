/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the options that have no effect. A security option stops the start, because the broker
 * would be more open than its operator believes. Any other option gets a warning. */
#pragma once

#include "esker/listener_options.h"
#include "observe/log.h"

/* Returns ESK_ERR_INVALID if a security option lacks the option that it needs, or if a variable of
 * `environment` is a near spelling of a security option. `is_users` tells which options the user
 * has given, because Kafka's settings give options too. An explicit --auth off is accepted. */
enum esk_err esk_options_check_security(const struct esk_options *options,
                                        const bool is_users[ESK_OPTION_COUNT],
                                        const struct esk_listener_plans *listeners,
                                        char *const *environment, struct esk_error *error);

/* Logs a warning for each option that lacks the option that it needs, and for each that was
 * repeated, although only its last value counts. */
void esk_options_warn(const struct esk_options *options, const struct esk_log *log);
