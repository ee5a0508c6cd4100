/* SPDX-License-Identifier: Apache-2.0 */
/* An error code with a message, to which callers add context as the error propagates. The codes
 * (enum esk_err, with ESK_OK == 0) are generated from definitions/errors.toml into
 * base/errors.h. */
#pragma once

#include "base/errors.h"

/* The size of a message, including its NUL. Longer messages are truncated. */
#define ESK_ERROR_TEXT_BYTES 512

struct esk_error {
    enum esk_err code;
    char text[ESK_ERROR_TEXT_BYTES];
};

/* Sets the error's code and message, and returns `code`. `error` may be nullptr. Any thread may
 * call it. */
[[gnu::format(printf, 3, 4)]]
enum esk_err esk_fail(struct esk_error *error, enum esk_err code, const char *format, ...);

/* Works like esk_fail, and appends ": " and the description of the errno value `number`. */
[[gnu::format(printf, 4, 5)]]
enum esk_err esk_fail_errno(struct esk_error *error, enum esk_err code, int number,
                            const char *format, ...);

/* These two only fill in the error, for callers that report the failure in another way. */
#define esk_error_set(...) ((void)esk_fail(__VA_ARGS__))
#define esk_error_set_errno(...) ((void)esk_fail_errno(__VA_ARGS__))

/* Prepends the formatted context and ": " to the error's message. The code is unchanged. Does
 * nothing if `error` is nullptr. */
[[gnu::format(printf, 2, 3)]]
void esk_wrap(struct esk_error *error, const char *format, ...);

/* Returns the error code for the errno value of a blocking call:
 * - ENOSPC, EDQUOT and EFBIG give ESK_ERR_NO_SPACE.
 * - Running out of descriptors, threads, mappings, locks or memory gives ESK_ERR_LIMIT, which does
 *   not indicate a device fault.
 * - ENOENT gives ESK_ERR_NOT_FOUND.
 * - EIO and unknown values give ESK_ERR_IO. */
enum esk_err esk_err_from_errno(int number);
