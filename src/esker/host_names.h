/* SPDX-License-Identifier: Apache-2.0 */
/* Finds listeners whose host name means a loopback address. Debian and Ubuntu map a machine's own
 * name to 127.0.1.1, so such a listener is closed to the machines that know the name otherwise. */
#pragma once

#include "esker/listener_options.h"
#include "observe/log.h"

/* Warns of each such listener. Returns ESK_ERR_INVALID instead if a new node would advertise one to
 * nodes on other machines, because their cluster could never form. Blocks while names resolve. */
enum esk_err esk_host_names_check(const struct esk_options *options,
                                  const struct esk_listener_plans *listeners,
                                  const struct esk_log *log, struct esk_error *error);
