/* SPDX-License-Identifier: Apache-2.0 */
/* Asks for a password on a terminal. */
#pragma once

#include "base/memory.h"

#define ESK_PASSWORD_LINE_BYTES_MAX 4096 /* The longest line that a terminal delivers. */

/* Writes the prompt to stderr, and reads one line from the terminal `fd` into the empty buffer
 * `line`, without echo. Blocks. A signal ends the process after the echo is on again. */
void esk_password_ask(int fd, const char *prompt, struct esk_buffer *line);
