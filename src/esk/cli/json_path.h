/* SPDX-License-Identifier: Apache-2.0 */
/* Paths into a JSON value in jq's syntax, such as .user.id, .items[0] or ."a.b". Does no I/O. */
#pragma once

#include "base/memory.h"
#include "wire/json/document.h"

bool esk_json_path_is_valid(const char *path);
/* Sets *text to the value at `path` in `root`, which was parsed from `source`: the contents of a
 * string, or the original JSON text of any other value. Returns ESK_ERR_NOT_FOUND if the value is
 * missing or null. */
enum esk_err esk_json_path_text(const char *path, struct esk_slice source,
                                const struct esk_json_value *root, struct esk_arena *arena,
                                struct esk_slice *text, struct esk_error *error);
