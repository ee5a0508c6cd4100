/* SPDX-License-Identifier: Apache-2.0 */
/* A principal is the user that ACLs name, as in `User:alice`. It has a name and a source, which
 * says how the client proved that name. Any thread may call these functions. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

#define ESK_PRINCIPAL_NAME_BYTES_MAX 1024 /* Enough for a certificate's whole subject. */
#define ESK_PRINCIPAL_ANONYMOUS_NAME "ANONYMOUS"
#define ESK_CLIENT_ADDRESS_BYTES 16

/* The values are part of stored owner ids, and must not change. */
enum esk_principal_source : uint8_t {
    ESK_PRINCIPAL_ANONYMOUS = 0, /* The client did not authenticate. */
    ESK_PRINCIPAL_KEY = 1,
    ESK_PRINCIPAL_CERTIFICATE = 2,
    ESK_PRINCIPAL_TOKEN = 3,
    ESK_PRINCIPAL_FILE = 4,        /* A password in a listener's file of users. */
    ESK_PRINCIPAL_CLUSTER_KEY = 5, /* A proof of the cluster key, which makes an admin. */
};

/* Returns "anonymous", "key", "certificate", "token", "file" or "cluster_key". */
const char *esk_principal_source_name(enum esk_principal_source source);

/* Returns whether the text is UTF-8 without control characters. */
bool esk_text_is_printable(struct esk_slice text);
/* Returns ESK_ERR_INVALID unless the name has 1 to ESK_PRINCIPAL_NAME_BYTES_MAX bytes of UTF-8
 * without control characters. `error` may be nullptr. */
enum esk_err esk_principal_name_check(struct esk_slice name, struct esk_error *error);

/* A key's former names are the ids and names of the keys before it in its chain of rotations, each
 * followed by a zero byte. Moves the first name from *names to *name, or returns false. */
bool esk_former_name_next(struct esk_slice *names, struct esk_slice *name);

/* A list of super users has principals such as User:alice, separated by semicolons. The list "*"
 * has every user, and nullptr has none. The check returns ESK_ERR_INVALID for any other text. */
enum esk_err esk_super_users_check(const char *list, struct esk_error *error);
bool esk_super_users_have(const char *list, struct esk_slice name);

#define ESK_KEYLESS_OWNER_BITS (UINT64_C(0xff) << 56)
/* Returns the owner id of a principal that has no API key. The id is a hash of the source and the
 * name, so it is the same on every node and after every restart. */
uint64_t esk_principal_owner(enum esk_principal_source source, struct esk_slice name);
/* Returns whether the id is in the range of esk_principal_owner. New API keys get other ids. */
static inline bool esk_owner_is_keyless(uint64_t id) {
    return (id & ESK_KEYLESS_OWNER_BITS) == ESK_KEYLESS_OWNER_BITS;
}
