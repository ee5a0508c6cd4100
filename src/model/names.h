/* SPDX-License-Identifier: Apache-2.0 */
/* Validation of user-supplied names and of UTF-8. The functions are pure, and any thread may call
 * them. A failed check returns ESK_ERR_INVALID with a message that can be shown to the client. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

/* Checks a topic name: 1 to 249 characters from A-Z a-z 0-9 . - _, but not "." or "..". `error` may
 * be nullptr. */
enum esk_err esk_topic_name_check(struct esk_slice name, struct esk_error *error);
/* Returns whether two topic names differ only in case and separators, and in at most one letter
 * that is added, changed or swapped with the next. Names of a series, such as "logs-1" and "logs-2"
 * or "zone-a" and "zone-b", are not close. */
bool esk_topic_names_are_close(struct esk_slice one, struct esk_slice other);

/* Checks a group id or producer id: 1 to 200 bytes of UTF-8 without control characters (U+0000 to
 * U+001F, U+007F to U+009F). The error message begins with `what`, such as "group" or
 * "producer_id". `error` may be nullptr. */
enum esk_err esk_id_check(struct esk_slice id, const char *what, struct esk_error *error);

/* Returns whether the bytes are strict UTF-8 (RFC 3629): no surrogates, no overlong encodings and
 * nothing above U+10FFFF. Runs of ASCII are checked 32 bytes at a time. */
bool esk_utf8_valid(struct esk_slice bytes);

/* Returns the size of the longest prefix that is valid UTF-8, which is bytes.size if all is
 * valid. */
size_t esk_utf8_valid_size(struct esk_slice bytes);
