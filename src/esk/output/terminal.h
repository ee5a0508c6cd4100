/* SPDX-License-Identifier: Apache-2.0 */
/* Terminal-specific output: colours, width, rounded sizes and durations, and confirmation
 * prompts. */
#pragma once

#include "esk/cli/session.h"

#define ESK_COLOUR_FAINT "\x1b[2m"
#define ESK_COLOUR_BAD "\x1b[31m"
#define ESK_COLOUR_GOOD "\x1b[32m"
#define ESK_COLOUR_WARNING "\x1b[33m"
#define ESK_COLOUR_END "\x1b[0m"

/* Returns whether `fd` is a terminal and colours are not disabled by NO_COLOR or TERM=dumb. */
bool esk_terminal_has_colours(int fd);
/* Returns the width for wrapped text, from 40 to 100 columns: COLUMNS, or else the terminal's
 * width, or else 100. */
size_t esk_terminal_width(int fd);

struct esk_formatted {
    char text[32];
};
struct esk_formatted esk_formatted_size(uint64_t bytes);  /* 512 B, 1.5 GiB */
struct esk_formatted esk_formatted_duration(uint64_t ms); /* 42s, 3m 20s, 2d 5h */

/* Returns whether the process has a terminal through which esk_confirm would ask. */
bool esk_terminal_exists(void);
/* Asks through the terminal, whatever is redirected, and blocks for up to a minute. Returns
 * ESK_EXIT_DONE after a yes, with --yes, and without a terminal. Otherwise prints a message and
 * returns ESK_EXIT_FAILED. The command must have the option --yes. */
int esk_confirm(const struct esk_session *session, const char *question);
