/* SPDX-License-Identifier: Apache-2.0 */
/* The users of an ACL table whose last key was removed while ALLOWs still named them. The ALLOWs
 * stay, because certificates and tokens share them, but a new key must not get them unasked. A mark
 * ends with the user's last ALLOW. A super user's mark needs no ALLOW, and never ends. Only the
 * table's thread may call these functions, which are in acl_table.c. The names have no "User:" in
 * front. */
#pragma once

#include "security/acl_table.h"

/* Returns whether an ALLOW names exactly this user. */
bool esk_acl_table_allows_user(const struct esk_acl_table *table, struct esk_slice name);
/* Does nothing if no ALLOW names the user. */
void esk_acl_table_mark_removed_user(struct esk_acl_table *table, struct esk_slice name);
bool esk_acl_table_is_user_removed(const struct esk_acl_table *table, struct esk_slice name);
void esk_acl_table_mark_removed_super_user(struct esk_acl_table *table, struct esk_slice name);
bool esk_acl_table_is_super_user_removed(const struct esk_acl_table *table, struct esk_slice name);
/* These append a struct esk_slice for each marked name, in no particular order. The names are valid
 * until the table changes. */
void esk_acl_table_list_removed_users(const struct esk_acl_table *table, struct esk_buffer *names);
void esk_acl_table_list_removed_super_users(const struct esk_acl_table *table,
                                            struct esk_buffer *names);
