/* SPDX-License-Identifier: Apache-2.0 */
/* Changes ACLs; see acls.h. A change goes through its rows in order. Consecutive stored
 * ACLs share one catalogue entry, and so do consecutive grants, with one edit for each key. */
#include "broker/access/acls.h"

#include "base/min_max.h"
#include "broker/access/keys_private.h"
#include "catalogue/mirrors/mirrored_metadata.h"
#include "observe/limits.h"

#include <stdlib.h>

/* Removes the grants of one key, which are the rows from the previous removal's `end` to this. */
struct eski_grant_removal {
    struct esk_acl_change *change;
    size_t end;
    char key_id[ESK_KEY_ID_BYTES];
    struct esk_key_edit edit;
    struct esk_key_editing editing;
    enum esk_err err;
};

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

/* Gives the result to the rows in progress before `end`. */
static void end_rows(struct esk_acl_change *change, size_t end, enum esk_err err,
                     const struct esk_change *submitted) {
    note_missing(change, submitted);
    const char *message = nullptr;
    if (err != ESK_OK) {
        message = esk_arena_text(change->arena, esk_slice_text(submitted->error.text));
    }
    for (; change->first < end; change->first++) {
        struct esk_acl_row *row = &change->rows.items[change->first];
        if (row->err == ESK_OK) {
            row->err = err;
            row->message = message;
        }
        if (row->err == ESK_OK) {
            change->changed(change, row);
        }
    }
}

static bool lacks_majority(enum esk_err err) {
    return err == ESK_ERR_NO_QUORUM || err == ESK_ERR_OUTCOME_UNKNOWN;
}

static void continue_after(struct esk_acl_change *change, enum esk_err err) {
    if (lacks_majority(err)) {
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
    end_rows(change, change->end, err, submitted);
    continue_after(change, err);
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

static void on_grants_removed(struct esk_key_editing *editing, enum esk_err err) {
    struct eski_grant_removal *removal = ESK_CONTAINER(editing, struct eski_grant_removal, editing);
    struct esk_acl_change *change = removal->change;
    removal->err = err;
    if (--change->removals_running > 0) {
        return;
    }
    for (uint32_t i = 0; i < change->removal_count; i++) {
        removal = &change->removals[i];
        end_rows(change, removal->end, removal->err, &removal->editing.change);
        if (lacks_majority(removal->err)) {
            err = removal->err;
        }
    }
    free(change->removals);
    continue_after(change, err);
}

static struct esk_grant grant_of(const struct esk_acl *acl) {
    if (acl->resource != ESK_RESOURCE_TOPIC) {
        return (struct esk_grant){ESK_ACTION_ADMIN, esk_slice_text("*")};
    }
    return (struct esk_grant){acl->operation == ESK_ACL_READ ? ESK_ACTION_READ : ESK_ACTION_WRITE,
                              acl->name};
}

/* Returns the key whose grant on a topic the row removes, or 0. The admin grant is removed alone,
 * because that can fail, and depends on the other keys. */
static uint64_t topic_grant_key(const struct esk_acl_change *change, size_t index) {
    const struct esk_acl_row *row = &change->rows.items[index];
    return index < change->rows.count && row->err == ESK_OK &&
                   row->acl.resource == ESK_RESOURCE_TOPIC
               ? row->key_id
               : 0;
}

static void remove_grants_of_key(struct esk_acl_change *change) {
    const struct esk_acl_row *rows = &change->rows.items[change->end];
    const uint64_t key_id = topic_grant_key(change, change->end);
    size_t count = 1;
    while (key_id != 0 && count < ESK_KEY_GRANTS_MAX &&
           topic_grant_key(change, change->end + count) == key_id) {
        count++;
    }
    struct esk_grant *grants = esk_arena_alloc_array(change->arena, count, sizeof *grants);
    for (size_t i = 0; i < count; i++) {
        grants[i] = grant_of(&rows[i].acl);
    }
    change->end += count;
    const bool restricts = true;
    struct eski_grant_removal *removal = &change->removals[change->removal_count++];
    *removal = (struct eski_grant_removal){
        .change = change,
        .end = change->end,
        .edit = {.kind = ESK_KEY_REMOVE_GRANT, .grants = grants, .grant_count = count},
        .editing = {.edit = &removal->edit,
                    .spares_admins = !change->caller->admin,
                    .reach = reach_of(change, restricts),
                    .done = on_grants_removed},
    };
    esk_key_id_format(rows->key_id, removal->key_id);
    removal->edit.user = esk_slice_text(removal->key_id);
    esk_broker_key_edit(change->shard, &removal->editing);
}

static bool next_row_has_further_key(const struct esk_acl_change *change) {
    const uint64_t key_id = topic_grant_key(change, change->end);
    for (uint32_t i = 0; i < change->removal_count; i++) {
        if (change->rows.items[change->removals[i].end - 1].key_id == key_id) {
            return false;
        }
    }
    return key_id != 0;
}

static void remove_grants(struct esk_acl_change *change) {
    const size_t most = ESK_MIN(ESK_BATCHED_CHANGES_MAX, change->rows.count - change->end);
    change->removals = esk_alloc_zeroed(most, sizeof *change->removals);
    change->removal_count = 0;
    do {
        remove_grants_of_key(change);
    } while (change->removal_count < most && next_row_has_further_key(change));
    change->removals_running = change->removal_count;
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
            if (row->key_id != 0) {
                remove_grants(change);
            } else {
                write_entry(change);
            }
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
