/* SPDX-License-Identifier: Apache-2.0 */
/* Changes ACLs; see acls.h. A change goes through its rows in order. Consecutive stored
 * ACLs share one catalogue entry, and each grant is one edit of its key. */
#include "broker/access/acls.h"

#include "broker/access/keys_private.h"
#include "catalogue/mirrors/mirrored_metadata.h"
#include "observe/limits.h"

/* --- Adding and removing ACLs --- */

static void start_next(struct esk_acl_change *change);

/* A change that takes rights away waits for all nodes, as a revocation does. It waits only once for
 * nodes that do not confirm. */
static enum esk_change_reach reach_of(const struct esk_acl_change *change, bool restricts) {
    return restricts && change->missing.count == 0 ? ESK_REACH_ALL_NODES : ESK_REACH_LIVE_NODES;
}

static void note_missing(struct esk_acl_change *change, const struct esk_change *submitted) {
    if (submitted->reach != ESK_REACH_ALL_NODES && change->missing.count == 0) {
        return;
    }
    for (uint32_t i = 0; i < submitted->missing.count; i++) {
        const uint32_t node = submitted->missing.nodes[i];
        if (!esk_node_set_has(&change->missing, node)) {
            esk_node_set_add(&change->missing, node);
            ESK_LOG(change->shard->broker->options.log, ESK_LOG_WARN, "acls-not-confirmed",
                    "a node has not confirmed a change of ACLs, and applies the old ACLs until it "
                    "reconnects",
                    esk_field_u64("node", node),
                    esk_field_text("name", esk_broker_node_name(change->shard, node)));
        }
    }
}

static void skip_remaining_rows(struct esk_acl_change *change, enum esk_err err,
                                const char *message) {
    for (; change->first < change->rows.count; change->first++) {
        struct esk_acl_row *row = &change->rows.items[change->first];
        if (row->err == ESK_OK) {
            row->err = err;
            row->message = message;
        }
    }
}

/* Gives the result to the rows in progress, and continues with the rows after them. */
static void end_rows(struct esk_acl_change *change, enum esk_err err,
                     const struct esk_change *submitted) {
    note_missing(change, submitted);
    const char *message =
        err != ESK_OK ? esk_arena_text(change->arena, esk_slice_text(submitted->error.text)) : NULL;
    for (; change->first < change->end; change->first++) {
        struct esk_acl_row *row = &change->rows.items[change->first];
        if (row->err == ESK_OK) {
            row->err = err;
            row->message = message;
        }
        if (row->err == ESK_OK) {
            change->changed(change, row);
        }
    }
    if (err == ESK_ERR_NO_QUORUM || err == ESK_ERR_OUTCOME_UNKNOWN) {
        skip_remaining_rows(change, ESK_ERR_NO_QUORUM, esk_err_meaning(ESK_ERR_NO_QUORUM));
    } else if (change->is_stopping(change)) {
        skip_remaining_rows(change, ESK_ERR_UNAVAILABLE,
                            "this ACL was not changed, because the broker is stopping; try again");
    }
    start_next(change);
}

static enum esk_err decide_entry(struct esk_change *submitted,
                                 const struct esk_catalogue *catalogue,
                                 struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_acl_change *change = ESK_CONTAINER(submitted, struct esk_acl_change, change);
    const struct esk_slice list = esk_buffer_slice(&change->list);
    struct esk_acl acl;
    size_t changed = 0;
    for (struct esk_reader reader = esk_reader(list); esk_acl_decode(&reader, &acl);) {
        changed += esk_acl_table_has(catalogue->acls.table, &acl) == change->removes;
    }
    bool has_copy = false; /* Adding an ACL that a mirror has copied makes it local. */
    for (struct esk_slice rest = list, stored; esk_acl_list_next(&rest, &stored);) {
        has_copy |= esk_mirrors_hold_acl(&catalogue->mirrors, stored);
    }
    if (changed == 0 && !has_copy) {
        return ESK_OK;
    }
    const enum esk_feature_level level = esk_acls_level(list);
    if (esk_require_level(change->shard->broker, level, "one of these ACLs", ESK_ERR_CONFLICT,
                          error) != ESK_OK) {
        return ESK_ERR_CONFLICT;
    }
    if (change->removes) {
        *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_ACLS_REMOVED,
                                               .acls_removed = {list}};
        return ESK_OK;
    }
    if (esk_acl_table_count(catalogue->acls.table) + changed > ESK_ACLS_MAX) {
        esk_limit_refuse(ESK_LIMIT_ACLS);
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "a cluster has at most %d ACLs; remove unused ACLs first", ESK_ACLS_MAX);
    }
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_ACLS_ADDED, .acls_added = {list}};
    return ESK_OK;
}

static void on_written(struct esk_change *submitted, enum esk_err err) {
    struct esk_acl_change *change = ESK_CONTAINER(submitted, struct esk_acl_change, change);
    const struct esk_broker_options *options = &change->shard->broker->options;
    esk_buffer_fini(&change->list);
    if (err == ESK_OK && !change->removes && !options->auth_required) {
        ESK_LOG(options->log, ESK_LOG_WARN, "acls-not-enforced",
                "ACLs were stored, but they are not enforced until the broker runs with --auth "
                "required",
                esk_field_u64("acls", esk_acl_table_count(change->shard->catalogue.acls.table)));
    }
    end_rows(change, err, submitted);
}

static void write_entry(struct esk_acl_change *change) {
    bool only_restricts = true;
    bool restricts = false;
    esk_buffer_init(&change->list);
    for (; change->end < change->rows.count && change->list.size < ESK_ACL_ENTRY_BYTES &&
           change->rows.items[change->end].key_id == 0;
         change->end++) {
        const struct esk_acl_row *row = &change->rows.items[change->end];
        if (row->err == ESK_OK) {
            esk_acl_encode(&row->acl, &change->list);
            restricts |= (row->acl.permission == ESK_ACL_DENY) != change->removes;
            only_restricts &= row->acl.permission == ESK_ACL_DENY;
        }
    }
    /* As with a revocation, removing access must work even when the disk is full. */
    change->change = (struct esk_change){.decide = decide_entry,
                                         .done = on_written,
                                         .frees_room = change->removes || only_restricts,
                                         .reach = reach_of(change, restricts)};
    esk_change_submit(change->shard, &change->change);
}

static void on_grant_removed(struct esk_key_editing *editing, enum esk_err err) {
    end_rows(ESK_CONTAINER(editing, struct esk_acl_change, editing), err, &editing->change);
}

static void remove_grant(struct esk_acl_change *change) {
    const struct esk_acl_row *row = &change->rows.items[change->end++];
    struct esk_grant grant = {ESK_ACTION_ADMIN, esk_slice_text("*")};
    if (row->acl.resource == ESK_RESOURCE_TOPIC) {
        grant = (struct esk_grant){
            row->acl.operation == ESK_ACL_READ ? ESK_ACTION_READ : ESK_ACTION_WRITE, row->acl.name};
    }
    esk_key_id_format(row->key_id, change->key_id);
    change->edit = (struct esk_key_edit){
        .kind = ESK_KEY_REMOVE_GRANT, .user = esk_slice_text(change->key_id), .grant = grant};
    change->editing = (struct esk_key_editing){.edit = &change->edit,
                                               .spares_admins = !change->caller->admin,
                                               .reach = reach_of(change, true),
                                               .done = on_grant_removed};
    esk_broker_key_edit(change->shard, &change->editing);
}

static void start_next(struct esk_acl_change *change) {
    for (; change->first < change->rows.count; change->first++) {
        struct esk_acl_row *row = &change->rows.items[change->first];
        if (row->err == ESK_OK && esk_caller_is_revoked(change->caller)) {
            row->err = ESK_ERR_FORBIDDEN;
            row->message = "the key was revoked";
        }
        if (row->err == ESK_OK) {
            change->end = change->first;
            (row->key_id != 0 ? remove_grant : write_entry)(change);
            return;
        }
    }
    change->done(change);
}

void esk_broker_acl_change(struct esk_broker_shard *shard, struct esk_acl_change *change) {
    for (size_t i = 0; i < change->rows.count; i++) {
        struct esk_acl_row *row = &change->rows.items[i];
        struct esk_error error;
        ESK_ASSERT(change->removes || row->key_id == 0);
        if (row->err == ESK_OK && !change->removes && esk_acl_check(&row->acl, &error) != ESK_OK) {
            row->err = error.code;
            row->message = esk_arena_text(change->arena, esk_slice_text(error.text));
        }
        /* Editing its own key would disconnect the client. */
        if (row->err == ESK_OK && row->key_id != 0 && row->key_id == change->caller->key_id) {
            row->err = ESK_ERR_INVALID;
            row->message = "a key cannot remove its own grants; use another admin key";
        }
    }
    change->shard = shard;
    change->first = 0;
    change->missing.count = 0;
    start_next(change);
}

/* --- Asking about another user --- */

enum esk_err esk_broker_caller_for_check(const struct esk_broker_shard *shard,
                                         struct esk_slice user, struct esk_slice groups,
                                         struct esk_caller *caller, struct esk_error *error) {
    struct esk_key *key;
    *caller = (struct esk_caller){0};
    enum esk_err err = esk_principal_name_check(user, error);
    if (err == ESK_OK && groups.size > 0) {
        *caller = eski_caller_without_key(shard, ESK_PRINCIPAL_TOKEN, user);
        esk_broker_caller_set_groups(shard, caller, groups);
        return ESK_OK;
    }
    err = err ? err : esk_keys_find_user(&shard->catalogue.keys, user, &key, error);
    if (err == ESK_OK) {
        *caller = eski_caller_of_key(shard, key);
    } else if (err == ESK_ERR_NOT_FOUND) {
        *caller = eski_caller_without_key(shard, ESK_PRINCIPAL_CERTIFICATE, user);
    }
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}
