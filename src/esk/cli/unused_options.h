/* SPDX-License-Identifier: Apache-2.0 */
/* Warns of options that a command accepts but does not use. They are no errors, because scripts
 * for earlier releases may pass them. */
#pragma once

#include "esk/cli/arguments.h"

/* Prints to standard error. The arguments must name a command. */
void esk_warn_of_unused_options(const struct esk_arguments *arguments);
