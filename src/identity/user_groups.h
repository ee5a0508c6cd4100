/* SPDX-License-Identifier: Apache-2.0 */
/* The groups that a token gives its user, which ACLs name as in `Group:ops`. They have nothing to
 * do with consumer groups. A list of groups is one text, in which a tab precedes each name. A name
 * is not empty and has no control characters. Any thread may call these functions. */
#pragma once

#include "base/memory.h"

#define ESK_USER_GROUP_SEPARATOR '\t'

/* Appends a name, unless it is empty. Returns false if the name has a control character. */
bool esk_user_groups_add(struct esk_buffer *groups, struct esk_slice name);
/* Moves the first name from *groups to *name. Returns false if the list is empty. */
bool esk_user_groups_next(struct esk_slice *groups, struct esk_slice *name);

/* The same for a list as people write it, with commas and perhaps spaces between the names. */
bool esk_comma_list_next(struct esk_slice *list, struct esk_slice *name);
bool esk_comma_list_has(const char *list, struct esk_slice name);
