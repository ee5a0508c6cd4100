/* SPDX-License-Identifier: Apache-2.0 */
/* The program's part in telling a copy of a data directory from its original. */
#pragma once

#include "broker/lifecycle/start.h"
#include "esker/options.h"

/* Carries out --declare-copy, adapts `options` and `tier` to what the data directory is, and calls
 * esk_broker_start. Blocks. */
enum esk_err esk_declare_and_start(const struct esk_options *given,
                                   struct esk_broker_options *options,
                                   struct esk_tier_options *tier, struct esk_broker **broker,
                                   struct esk_error *error);
