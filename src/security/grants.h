/* SPDX-License-Identifier: Apache-2.0 */
/* The permissions of an API key. A grant allows an action on the topics under a prefix. The
 * functions are pure, and any thread may call them. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"

/* Each action includes the actions listed before it. */
enum esk_action : uint8_t {
    ESK_ACTION_READ,
    ESK_ACTION_WRITE,
    ESK_ACTION_ADMIN, /* Applies to everything, so its prefix must be "*". */
};

#define ESK_GRANT_PREFIX_BYTES_MAX 255 /* The maximum length of a schema subject. */
/* Grants per key, limited because each request may scan them all. */
#define ESK_KEY_GRANTS_MAX 100

struct esk_grant {
    enum esk_action action;
    struct esk_slice prefix; /* A topic prefix, or "*" for all topics. */
};

/* Returns "read", "write" or "admin". */
const char *esk_action_name(enum esk_action action);

/* Validates a grant. Returns ESK_ERR_INVALID with a message that begins with the field's name. */
enum esk_err esk_grant_check(const struct esk_grant *grant, struct esk_error *error);

/* Returns whether the prefix covers the topic. "orders" covers "orders" itself and names that
 * continue with ".", "-" or "_", such as "orders.eu" but not "orders2". A prefix that ends in one
 * of those separators covers every name that begins with it. "*" covers all topics. */
bool esk_prefix_covers(struct esk_slice prefix, struct esk_slice topic);

bool esk_grants_allow(const struct esk_grant *grants, uint32_t count, enum esk_action action,
                      struct esk_slice topic);
bool esk_grants_have_admin(const struct esk_grant *grants, uint32_t count);
bool esk_grant_equal(const struct esk_grant *a, const struct esk_grant *b);
