/* SPDX-License-Identifier: Apache-2.0 */
/* Runs esk: parses the command line and executes the command. */
#pragma once

/* Blocks until the command is done and returns an enum esk_exit. */
int esk_tool_run(int argc, char **argv);
