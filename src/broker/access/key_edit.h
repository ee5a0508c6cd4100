/* SPDX-License-Identifier: Apache-2.0 */
/* Edits an existing API key. This is an asynchronous operation as described in broker.h. When
 * `done` runs, the edit applies to all protocols. Clients of a key that loses a grant, becomes an
 * admin or gets ESK_KEY_SET_PASSWORD must authenticate again. */
#pragma once

#include "broker/access/keys.h"

enum esk_key_edit_kind {
    ESK_KEY_REMOVE_GRANT, /* Succeeds if the key does not have the grants. */
    ESK_KEY_SET_QUOTAS,
    /* Creates the key, without grants or a secret, if it does not exist. Removes the other verifier
     * if the broker has derived it. */
    ESK_KEY_SET_VERIFIER,
    ESK_KEY_REMOVE_VERIFIER,
    /* For these two, `verifier` is an array with one verifier for each hash. */
    ESK_KEY_CREATE_USER,  /* Fails with ESK_ERR_CONFLICT if a key has the name. */
    ESK_KEY_SET_PASSWORD, /* Lists the nodes that have not confirmed it in change.missing. */
};

#define ESK_QUOTA_UNCHANGED UINT64_MAX

struct esk_key_edit {
    enum esk_key_edit_kind kind;
    struct esk_slice user; /* The key's id or name. */
    bool is_dry_run;
    const struct esk_grant *grants; /* The grants to remove. */
    size_t grant_count;
    uint64_t rates[2]; /* Bytes per second, indexed by enum esk_quota; 0 removes the quota. */
    enum esk_scram_hash hash;
    const struct esk_scram_verifier *verifier;
};

struct esk_key_editing {
    const struct esk_key_edit *edit;
    bool spares_admins; /* An edit of an admin key fails with ESK_ERR_FORBIDDEN. */
    bool inherits_acls; /* For ESK_KEY_CREATE_USER; see esk_namesakes_check. */
    enum esk_change_reach reach;
    void (*done)(struct esk_key_editing *editing, enum esk_err err);
    struct esk_change change; /* Internal, except that change.error has the error message. */
    uint64_t existing_id;     /* Output of ESK_KEY_CREATE_USER: a key that has the name, or 0. */
    /* Internal, as are the remaining members. key.id is the id of a created key, or 0. */
    struct esk_key_description key;
    const struct esk_broker *broker;
    struct esk_platform *platform;
    struct esk_buffer room;
};
/* Starts the edit. `done` receives ESK_ERR_NOT_FOUND if the key or verifier does not exist,
 * ESK_ERR_INVALID for an invalid name, and ESK_ERR_CONFLICT if several keys have the name,
 * the limit of keys would be exceeded, or no admin key would remain. */
void esk_broker_key_edit(struct esk_broker_shard *shard, struct esk_key_editing *editing);
