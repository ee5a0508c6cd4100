/* SPDX-License-Identifier: Apache-2.0 */
/* Regular expressions in RE2 syntax, which Kafka's consumers use to subscribe to topics. A pattern
 * must match the whole name. There is no backtracking, so matching takes at most O(pattern size *
 * name size). Names are ASCII, and other characters never match. The functions do no I/O.
 *
 * PCRE2 cannot replace this engine. It accepts patterns that Kafka refuses, such as a++ and (?!a),
 * and under a limit on its work it gives up on names that match, as with .*a.*a.*a.*[xy]|a+. */
#ifndef ESK_BASE_REGEX_H
#define ESK_BASE_REGEX_H

#include "base/bytes.h"
#include "base/error.h"

/* The largest compiled program. A pattern needs about one step per character, after repetitions are
 * expanded. */
#define ESK_REGEX_STEPS_MAX 4096

struct esk_regex;

/* Compiles a pattern. The caller frees *regex with free(). Returns ESK_ERR_INVALID with a message
 * that says what is wrong and where. */
enum esk_err esk_regex_compile(struct esk_slice text, struct esk_regex **regex,
                               struct esk_error *error);
/* Returns whether the whole name matches. Matching uses scratch space inside `regex`, so only one
 * thread at a time may use a regex. */
bool esk_regex_matches(struct esk_regex *regex, struct esk_slice name);

#endif
