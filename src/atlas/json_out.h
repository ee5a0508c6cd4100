/* SPDX-License-Identifier: Apache-2.0 */
/* Prints a message as one line of JSON in the format of Kafka's request log. To bound memory, the
 * input is scanned once to validate it, again to print it, and a third time if there are
 * warnings. */
#pragma once

#include "atlas/frame.h"
#include "atlas/sink.h"

/* Prints {"ok":true,"header":{…},"body":{…},"warnings":[…]} or {"ok":false,"error":"…","offset":N}
 * and a newline, and returns the value of "ok". Data other than requests and responses has no
 * "header", and has "warnings" only if there are any. */
bool esk_atlas_json_line(const struct esk_atlas_input *input, struct esk_atlas_sink *sink);

/* Prints only "header" and "body" into an object that is already open, in linear time. Records are
 * not parsed. Prints nothing if the message is malformed or its tags are out of order. */
void esk_atlas_json_members(const struct esk_atlas_input *input, struct esk_atlas_sink *sink);

/* Prints the JSON line for a failure. */
void esk_atlas_json_problem(const struct esk_atlas_problem *problem, struct esk_atlas_sink *sink);

/* Prints {"batches":[…]} for bare records that have already been validated. */
void eski_json_batches(const struct esk_atlas_input *input, struct esk_atlas_sink *sink);
