/* SPDX-License-Identifier: Apache-2.0 */
/* Carries out --declare-copy, by which an operator says that the nodes' data directories were moved
 * or come from snapshots. docs/internals/copies.md has the design. */
#pragma once

#include "broker/core/options.h"

/* What the start that follows must know. */
struct esk_copy_outcome {
    bool founds_cluster; /* The start must ignore --join. */
    bool is_rehearsal;   /* The broker must not write to the object store. */
};

/* Returns ESK_ERR_INVALID unless `declaration` is a valid PURPOSE:LABEL. */
enum esk_err esk_copy_declaration_check(const char *declaration, struct esk_error *error);

/* Call it before every esk_broker_start that will serve, with the same options. Carries out
 * `declaration`, unless it is nullptr or the data directory has done so before. Blocks, without a
 * time limit, until the nodes of options->join have done their parts. The process may end at any
 * point, and the next call then continues. */
enum esk_err esk_copy_declare(const struct esk_broker_options *options, const char *declaration,
                              struct esk_copy_outcome *outcome, struct esk_error *error);
