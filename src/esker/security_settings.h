/* SPDX-License-Identifier: Apache-2.0 */
/* The security settings that the nodes of a cluster compare; see catalogue/nodes/node_security.h.
 */
#pragma once

#include "esker/listener_options.h"

/* Returns the settings as text, which the caller frees. */
char *esk_security_settings(const struct esk_options *options,
                            const struct esk_listener_plans *plans);
