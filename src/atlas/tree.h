/* SPDX-License-Identifier: Apache-2.0 */
/* Prints a message as an object tree with five columns and one row per value, with children below
 * their parent. */
#pragma once

#include "atlas/frame.h"
#include "atlas/sink.h"

/* Prints the tree and truncates values to value_chars_max characters. To bound memory, one scan
 * measures the columns and a second scan prints. If the input is malformed, prints the rows before
 * the error, fills `problem` (which must not be nullptr) and returns false. */
bool esk_atlas_tree(const struct esk_atlas_input *input, size_t value_chars_max,
                    struct esk_atlas_sink *sink, struct esk_atlas_problem *problem);

/* Prints one line, starting with `prefix`, for each irregularity in the input that Kafka tolerates.
 * Returns the number of lines. */
size_t esk_atlas_warnings(const struct esk_atlas_input *input, const char *prefix,
                          struct esk_atlas_sink *sink);
