/* SPDX-License-Identifier: Apache-2.0 */
/* Carries out --declare-copy, by which an operator says that the nodes' data directories were moved
 * or are those of a rehearsal. docs/internals/copies.md has the design. */
#pragma once

#include "broker/core/options.h"

/* Returns ESK_ERR_INVALID unless `declaration` is a valid PURPOSE:LABEL. */
enum esk_err esk_copy_declaration_check(const char *declaration, struct esk_error *error);

/* Call it before every esk_broker_start that will serve, with the same options. Carries out
 * `declaration`, unless it is nullptr or the data directory has done so before. Blocks, without a
 * time limit, until the nodes of options->join have done their parts. The process may end at any
 * point, and the next call then continues. In a rehearsal, the broker must not write to the object
 * store. Fails while a recovery is unfinished. */
enum esk_err esk_copy_declare(const struct esk_broker_options *options, const char *declaration,
                              bool *is_rehearsal, struct esk_error *error);
