/* SPDX-License-Identifier: Apache-2.0 */
/* Changing a key that exists. An operation as in broker.h. It counts on all doors when done; who
 * uses a key that loses a grant, or becomes an admin, has to authenticate again. */
#ifndef ESK_BROKER_ACCESS_KEY_EDIT_H
#define ESK_BROKER_ACCESS_KEY_EDIT_H

#include "broker/access/keys.h"

enum esk_key_edit_kind {
    ESK_KEY_ADD_GRANT,    /* fine when the key has it */
    ESK_KEY_REMOVE_GRANT, /* and when it has not */
    ESK_KEY_SET_QUOTAS,
    ESK_KEY_SET_VERIFIER, /* makes a key that is not there, without grants or a secret */
    ESK_KEY_REMOVE_VERIFIER,
};

#define ESK_QUOTA_UNCHANGED UINT64_MAX

struct esk_key_edit {
    enum esk_key_edit_kind kind;
    struct esk_slice user; /* a key's id, or its name */
    bool is_dry_run;
    struct esk_grant grant;
    uint64_t rates[2]; /* by enum esk_quota, in bytes a second; 0: no quota */
    enum esk_scram_hash hash;
    const struct esk_scram_verifier *verifier;
};

struct esk_key_editing {
    const struct esk_key_edit *edit;
    void (*done)(struct esk_key_editing *editing, enum esk_err err);
    struct esk_change change;       /* internal, but for its error */
    struct esk_key_description key; /* internal, as the next two */
    struct esk_platform *platform;
    struct esk_buffer room;
};
/* ESK_ERR_NOT_FOUND: no such key or verifier. ESK_ERR_INVALID: no valid grant or name.
 * ESK_ERR_CONFLICT: the name is that of several keys, there would be too many keys or grants, or no
 * admin. */
void esk_broker_key_edit(struct esk_broker_shard *shard, struct esk_key_editing *editing);

#endif
