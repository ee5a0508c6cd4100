/* SPDX-License-Identifier: Apache-2.0 */
/* The file of --ready-file. The functions block, and do nothing if `path` is nullptr. The path "-"
 * means standard output. */
#pragma once

#include "esker/listener_options.h"

/* Removes the file if it exists. Returns ESK_ERR_INVALID if the path is not a regular file, and
 * ESK_ERR_CONFLICT if it belongs to another running broker. `error` may be nullptr. */
enum esk_err esk_ready_file_remove(const char *path, struct esk_error *error);

/* Writes the file under another name and renames it. An address is nullptr for a protocol that has
 * no listener. */
enum esk_err esk_ready_file_write(const char *path, char *const addresses[ESK_PROTOCOL_COUNT],
                                  struct esk_error *error);
