/* SPDX-License-Identifier: Apache-2.0 */
/* Lists, adds and removes ACLs. A key's grants are listed as ACLs too, and can be removed in the
 * same way. The protocol servers check that the client may manage ACLs before they call these
 * functions, which run in the shard's loop. */
#pragma once

#include "broker/access/authorizer.h"
#include "broker/access/key_edit.h"

#define ESK_ACL_NO_KEY UINT64_MAX

struct esk_acl_row {
    struct esk_acl acl;
    /* The key whose grant this row shows; 0 for a stored ACL. A filter with a key's id matches only
     * that key's grants, and one with ESK_ACL_NO_KEY only stored ACLs. */
    uint64_t key_id;
    /* The outputs of a change: */
    enum esk_err err;
    const char *message; /* nullptr if `err` is ESK_OK. */
};

struct esk_acl_rows {
    struct esk_acl_row *items;
    size_t count;
};

/* Finds the ACLs and grants that match filters. This is an asynchronous operation as described in
 * broker.h. A grant's principal is the key's name, or its id if the name is ambiguous; a filter
 * finds the grant by either. */
struct esk_acl_search {
    struct esk_acl_rows filters; /* A filter whose `err` is set is skipped. */
    bool omits_subjects;
    /* A filter that spells out a stored ACL does not also match an equal grant. */
    bool spares_equal_grants;
    /* The result has each row once, with the stored ACLs first. Otherwise it has the rows of each
     * filter in turn, in the order of esk_acl_compare. */
    bool merges_filters;
    size_t rows_max; /* The most matches of all filters together; 0 means no limit. */
    const struct esk_caller *caller;
    struct esk_arena *arena; /* Gets the outputs on a worker; must have no limit. */
    void (*done)(struct esk_acl_search *search);
    /* Outputs: */
    struct esk_acl_rows rows;
    size_t served_count; /* The filters before the one that exceeds `rows_max`. */
    size_t *row_counts;  /* For each filter. */
};
/* `done` may run before this function returns. */
void esk_broker_acl_search(struct esk_broker_shard *shard, struct esk_acl_search *search);

/* An asynchronous operation as described in broker.h. */
struct esk_acl_change {
    /* For an addition, the caller fills in each row's `acl`. For a removal, the rows come from
     * esk_broker_acl_search. A row whose `err` is already set is skipped. */
    struct esk_acl_rows rows;
    bool removes;
    const struct esk_caller *caller; /* Decides which grants may be removed. */
    struct esk_arena *arena;         /* Holds the rows' messages; must have no limit. */
    /* Called for each row as soon as it has been added or removed. */
    void (*changed)(struct esk_acl_change *change, const struct esk_acl_row *row);
    /* Returns whether the broker is stopping. The remaining rows then get ESK_ERR_UNAVAILABLE, as
     * they get ESK_ERR_NO_QUORUM after a row has found no majority. */
    bool (*is_stopping)(struct esk_acl_change *change);
    void (*done)(struct esk_acl_change *change);
    /* Output: the nodes that have not confirmed a new DENY, or the removal of an ALLOW or a grant.
     */
    struct esk_node_set missing;
    /* Internal state: */
    struct esk_broker_shard *shard;
    size_t first, end; /* The rows in progress. */
    struct esk_buffer list;
    struct esk_change change;
    struct eski_grant_removal *removals;
    uint32_t removal_count, removals_running;
};
/* Adds or removes the rows. When `done` runs, the change applies on all live nodes, to open
 * connections too. Adding an existing ACL or removing an absent one succeeds. A row fails with
 * ESK_ERR_INVALID if it is invalid or is a grant of the caller's own key, and with
 * ESK_ERR_FORBIDDEN if it is an admin key's grant and the caller is not an admin. It fails with
 * ESK_ERR_CONFLICT at the limit of ESK_ACLS_MAX. `done` may run before
 * this function returns. With authentication off, an addition logs a warning. */
void esk_broker_acl_change(struct esk_broker_shard *shard, struct esk_acl_change *change);

/* Sets *caller to the principal that `user` stands for, to ask the authorizer about that user, even
 * with authentication off. `user` is a key's id or name, or else the name of a principal without a
 * key. Set the address afterwards, and release the caller. Returns ESK_ERR_CONFLICT if several keys
 * have the name, and ESK_ERR_INVALID for an invalid name.
 * A user with `groups` is the user of a token, even if a key has that name. */
enum esk_err esk_broker_caller_for_check(const struct esk_broker_shard *shard,
                                         struct esk_slice user, struct esk_slice groups,
                                         struct esk_caller *caller, struct esk_error *error);
