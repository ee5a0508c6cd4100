/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the --oidc options into an OIDC provider. For the main thread only. */
#pragma once

#include "esker/options.h"
#include "identity/oidc.h"

/* Returns ESK_ERR_INVALID if an OIDC option is given without the options that it requires. */
enum esk_err esk_oidc_options_check(const struct esk_options *options, struct esk_error *error);

/* Starts the provider for options that passed the check. *oidc is owned, or nullptr without OIDC.
 */
enum esk_err esk_oidc_start(const struct esk_options *options, struct esk_platform *platform,
                            const struct esk_log *log, struct esk_oidc **oidc,
                            struct esk_error *error);
