/* SPDX-License-Identifier: Apache-2.0 */
/* Copies the ALLOWs for a replaced key's id to the id of its replacement. The copies are ordinary
 * ACLs, so lists show them, and an ALLOW that an earlier rotation has left behind gives nothing.
 *
 *   add the copies                              // eski_key_copy_allows
 *   if that fails: revoke the new key           // on_copied
 *
 * Nobody learns the secret of a key whose copies have failed, even if its revocation fails too. */
#include "broker/access/acls.h"
#include "broker/access/keys_private.h"
#include "security/removed_users.h"

#include <stdlib.h>

struct copy_job {
    struct esk_key_creation *creation;
    void (*done)(struct esk_key_creation *creation, enum esk_err err);
    struct esk_arena arena;
    struct esk_buffer rows; /* An array of struct esk_acl_row. */
    struct esk_acl_change change;
    struct esk_key_revocation revocation;
};

static struct esk_slice principal_of(struct copy_job *job, const char *key_id) {
    char *text = esk_text_format(ESK_USER_PREFIX "%s", key_id);
    const struct esk_slice principal = esk_arena_copy(&job->arena, esk_slice_text(text));
    free(text);
    return principal;
}

static void finish(struct copy_job *job, enum esk_err err) {
    const struct copy_job ended = *job;
    esk_arena_fini(&job->arena);
    esk_buffer_fini(&job->rows);
    free(job);
    ended.done(ended.creation, err);
}

static void on_revoked(struct esk_key_revocation *revocation, enum esk_err) {
    struct copy_job *job = ESK_CONTAINER(revocation, struct copy_job, revocation);
    finish(job, job->creation->error.code);
}

static void on_copied(struct esk_acl_change *change) {
    struct copy_job *job = ESK_CONTAINER(change, struct copy_job, change);
    for (const struct esk_acl_row *row = change->rows.items;
         row < change->rows.items + change->rows.count; row++) {
        if (row->err != ESK_OK) {
            esk_error_set(&job->creation->error, row->err,
                          "the replacement did not get the ACLs for the key's id: %s",
                          row->message);
            job->revocation =
                (struct esk_key_revocation){.key_id = job->creation->key_id, .done = on_revoked};
            esk_broker_key_revoke(job->creation->shard, &job->revocation);
            return;
        }
    }
    finish(job, ESK_OK);
}

static void on_added(struct esk_acl_change *change, const struct esk_acl_row *row) {
    struct esk_key_creation *creation = ESK_CONTAINER(change, struct copy_job, change)->creation;
    if (creation->allowed != nullptr) {
        creation->allowed(creation, &row->acl);
    }
}

static bool is_stopping(struct esk_acl_change *change) {
    return change->shard->stopping;
}

void eski_key_copy_allows(struct esk_key_creation *creation,
                          void (*done)(struct esk_key_creation *creation, enum esk_err err)) {
    const struct esk_acl_table *table = creation->shard->catalogue.acls.table;
    char old_id[ESK_KEY_ID_BYTES], new_id[ESK_KEY_ID_BYTES];
    esk_key_id_format(creation->replaces, old_id);
    esk_key_id_format(creation->key_id, new_id);
    if (!esk_acl_table_allows_user(table, esk_slice_text(old_id))) {
        done(creation, ESK_OK);
        return;
    }
    static const struct esk_caller the_broker = {.admin = true};
    struct copy_job *job = esk_alloc(sizeof *job);
    *job = (struct copy_job){.creation = creation, .done = done};
    const struct esk_slice old = principal_of(job, old_id), new = principal_of(job, new_id);
    const struct esk_acl *acl;
    for (size_t at = 0; (acl = esk_acl_table_next(table, &at)) != nullptr;) {
        if (acl->permission == ESK_ACL_ALLOW && esk_slice_equal(acl->principal, old)) {
            struct esk_acl_row row = {.acl = *acl};
            row.acl.principal = new;
            row.acl.name = esk_arena_copy(&job->arena, acl->name);
            row.acl.host = esk_arena_copy(&job->arena, acl->host);
            esk_buffer_append(&job->rows, &row, sizeof row);
        }
    }
    job->change = (struct esk_acl_change){
        .rows = {(void *)job->rows.data, job->rows.size / sizeof(struct esk_acl_row)},
        .caller = &the_broker,
        .arena = &job->arena,
        .changed = on_added,
        .is_stopping = is_stopping,
        .done = on_copied};
    esk_broker_acl_change(creation->shard, &job->change);
}
