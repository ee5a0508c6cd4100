/* SPDX-License-Identifier: Apache-2.0 */
/* Regular expressions of the library RE2, whose syntax Kafka's consumers use to subscribe to
 * topics. A pattern must match the whole name, and both are UTF-8. There is no backtracking, so
 * matching takes at most O(pattern size * name size). The functions do no I/O.
 *
 * PCRE2 cannot serve here. It accepts patterns that Kafka refuses, such as a++ and (?!a), and under
 * a limit on its work it gives up on names that match, as with .*a.*a.*a.*[xy]|a+. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

#define ESK_REGEX_TEXT_BYTES_MAX 4096
#define ESK_REGEX_UNICODE_CLASSES_MAX 32
/* The memory for a compiled pattern and its cache of states. It also bounds the time of a match. */
#define ESK_REGEX_MEMORY_BYTES_MAX (512 * 1024)

struct esk_regex;

/* Compiles a pattern, and returns it owned. Returns ESK_ERR_INVALID with a message that says what
 * is wrong and where. */
enum esk_err esk_regex_compile(struct esk_slice text, struct esk_regex **regex,
                               struct esk_error *error);
void esk_regex_destroy(struct esk_regex *regex); /* Accepts nullptr. */
/* Returns whether the whole name matches. */
bool esk_regex_matches(const struct esk_regex *regex, struct esk_slice name);
