/* SPDX-License-Identifier: Apache-2.0 */
/* Generates esk's help texts from the command table. */
#pragma once

#include "base/memory.h"
#include "esk/command_table.h"

void esk_help_all(struct esk_buffer *out);
void esk_help_command(const struct esk_tool_command *command, struct esk_buffer *out);
/* Appends the one screen that -h shows for a command, or for esk itself if `command` is nullptr. */
void esk_help_short(const struct esk_tool_command *command, struct esk_buffer *out);
/* Appends a list of the commands whose first word is `word`. Returns false and appends nothing if
 * there are none. */
bool esk_help_group(const char *word, struct esk_buffer *out);
