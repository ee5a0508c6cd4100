/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the files that the listeners' key `users` names. A file has NAME=PASSWORD on each line, in
 * the format of Java's properties. */
#pragma once

#include "esker/listener_options.h"

/* Gives each listener its users. Blocks for milliseconds for each password. Returns
 * ESK_ERR_INVALID for an unreadable or invalid file. */
enum esk_err esk_user_files_load(struct esk_listener_plans *plans, struct esk_error *error);
