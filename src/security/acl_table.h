/* SPDX-License-Identifier: Apache-2.0 */
/* A set of ACLs, indexed by principal, resource type and name. A match takes a few hash lookups,
 * however many ACLs there are.
 *
 * One thread owns a table, and only that thread changes or lists it. Any thread may call the
 * functions below "Matching"; they take a lock that is almost never contended, because each shard
 * has a table of its own. */
#pragma once

#include "base/counted_by.h"
#include "security/acl.h"

#include <stdatomic.h>

#define ESK_ACLS_MAX 100000 /* The limit bounds each shard's copy, and the lists. */

struct esk_acl_table;
struct esk_acl_table *esk_acl_table_create(void);
void esk_acl_table_destroy(struct esk_acl_table *table); /* Does nothing for nullptr. */

/* Adds a copy of a valid ACL. Adding an ACL twice, or removing an absent one, changes nothing. */
void esk_acl_table_add(struct esk_acl_table *table, const struct esk_acl *acl);
void esk_acl_table_remove(struct esk_acl_table *table, const struct esk_acl *acl);
/* Replaces the table's ACLs with those of *source in one step. Takes *source. */
void esk_acl_table_replace(struct esk_acl_table *table, struct esk_acl_table **source);

bool esk_acl_table_has(const struct esk_acl_table *table, const struct esk_acl *acl);
/* Returns the next ACL in no particular order, or nullptr at the end. *position must start at 0.
 * The ACL is valid until the table changes. */
const struct esk_acl *esk_acl_table_next(const struct esk_acl_table *table, size_t *position);

/* The ACLs of a table at one time, in no particular order. Any thread may read and release it. */
struct esk_acl_snapshot {
    atomic_size_t references;
    size_t count;
    const struct esk_acl *acls[] ESK_COUNTED_BY(count);
};
/* Returns a snapshot, which is shared until the table changes. Its ACLs are not copied. */
struct esk_acl_snapshot *esk_acl_table_snapshot(struct esk_acl_table *table);
void esk_acl_snapshot_release(struct esk_acl_snapshot *snapshot); /* Does nothing for nullptr. */

/* --- Matching --- */

size_t esk_acl_table_count(const struct esk_acl_table *table); /* Returns 0 for nullptr. */
/* Returns a number that grows with every change, or 0 for nullptr. */
uint64_t esk_acl_table_version(const struct esk_acl_table *table);

/* The client that ACLs are matched against. The names have no "User:" in front. */
struct esk_acl_client {
    struct esk_slice name;
    bool is_name_ambiguous;  /* The name matches a DENY but no ALLOW. */
    struct esk_slice key_id; /* A second name that only this client has; may be empty. */
    /* A zero address is unknown. It matches every host in a DENY, and only "*" in an ALLOW. */
    const uint8_t *address;
    struct esk_slice groups; /* A list as in identity/user_groups.h. */
    /* See esk_former_name_next. These names match only a DENY, and never change for a key_id. */
    struct esk_slice former_names;
};

/* Returns ESK_ACL_DENY if a DENY matches, otherwise ESK_ACL_ALLOW if an ALLOW matches, and
 * otherwise 0. Unless `rule` is nullptr, appends the deciding ACL to it, in its stored form. */
enum esk_acl_permission esk_acl_table_match(struct esk_acl_table *table,
                                            const struct esk_acl_client *client,
                                            enum esk_acl_operation operation,
                                            enum esk_acl_resource resource, struct esk_slice name,
                                            struct esk_buffer *rule);
/* Calls `visit` for the ACLs of this resource type that match the client and the operation, on any
 * name, until it returns false. `visit` must not use the table. */
void esk_acl_table_each_match(struct esk_acl_table *table, const struct esk_acl_client *client,
                              enum esk_acl_operation operation, enum esk_acl_resource resource,
                              bool (*visit)(void *context, const struct esk_acl *acl),
                              void *context);
/* Returns whether an ALLOW gives the name to some user: Read on a group, or Write on a
 * transactional id, by that name or by a prefix. The name "*" gives no name to anybody. `rule` is
 * as above. */
bool esk_acl_table_is_reserved(struct esk_acl_table *table, enum esk_acl_resource resource,
                               struct esk_slice name, struct esk_buffer *rule);
/* Lets the ACLs for `Group:NAME` reserve names too. Call it before other threads use the table. */
void esk_acl_table_enable_groups(struct esk_acl_table *table);
/* Works like esk_acl_table_is_reserved, but counts an ALLOW on the name "*" too. */
bool esk_acl_table_allows_somebody(struct esk_acl_table *table, enum esk_acl_resource resource,
                                   struct esk_slice name);

/* Opens the resources to which no ACL applies. Call it before other threads use the table. */
void esk_acl_table_open_by_default(struct esk_acl_table *table);
/* Returns whether the table is open by default, and no ACL of any user or operation applies to the
 * resource. An empty name asks whether any resource of the type can be open. Accepts nullptr. */
bool esk_acl_table_is_open(struct esk_acl_table *table, enum esk_acl_resource resource,
                           struct esk_slice name);
