/* SPDX-License-Identifier: Apache-2.0 */
/* The security settings that the nodes of a cluster compare; see catalogue/nodes/node_security.h.
 */
#ifndef ESK_ESKER_SECURITY_SETTINGS_H
#define ESK_ESKER_SECURITY_SETTINGS_H

#include "esker/listener_options.h"

/* Returns the settings as text, which the caller frees. */
char *esk_security_settings(const struct esk_options *options,
                            const struct esk_listener_plans *plans);

#endif
