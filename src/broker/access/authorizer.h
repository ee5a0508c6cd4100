/* SPDX-License-Identifier: Apache-2.0 */
/* The authorizer of all three protocols. It applies these rules in order:
 *
 *   1. Admin keys and super users may do everything, as may all while authentication is off.
 *   2. A matching DENY refuses.
 *   3. A matching ALLOW permits.
 *   4. A key's grants permit operations on topics.
 *   5. For a key, ownership decides about groups and transactional ids, except with --strict-acls.
 *   6. With --allow-without-acl, a resource to which no ACL applies is treated as in rule 3.
 *
 * The node that received a request decides, because only that node knows the principal and the
 * client's address. A forwarded request carries the result. No function blocks. Any thread may call
 * those that take no shard, while the caller's loop keeps the caller alive. */
#pragma once

#include "broker/access/caller.h"
#include "security/acl_table.h"

/* The rule that decides a request. */
enum esk_rule {
    ESK_RULE_NONE,        /* Refused, because nothing permits the operation. */
    ESK_RULE_DENY,        /* Refused by an ACL. */
    ESK_RULE_OTHER_OWNER, /* Refused, because the group belongs to another key. */
    ESK_RULE_RESERVED,    /* Refused, because an ACL gives the unowned name to somebody else. */
    ESK_RULE_ACLS_ONLY,   /* Refused, because the group has been used through an ACL. */
    ESK_RULE_UNCLAIMABLE, /* Refused by the coordinator of a group that has no owner. */
    ESK_RULE_OWNERSHIP,   /* Permitted if the key owns the name or can claim it. */
    ESK_RULE_ADMIN,       /* This rule and the following ones permit the operation. */
    ESK_RULE_ALLOW,
    ESK_RULE_GRANT,
    ESK_RULE_OWNER,
    ESK_RULE_REFERENCE, /* The registry lets a user read what a readable subject references. */
};
static inline bool esk_rule_refuses(enum esk_rule rule) {
    return rule < ESK_RULE_OWNERSHIP;
}
static inline bool esk_rule_permits(enum esk_rule rule) {
    return rule >= ESK_RULE_ADMIN;
}

/* Returns the rule that decides about the operation on a resource, which need not exist. The
 * cluster's name is ignored. This function does not look up owners, and returns ESK_RULE_OWNERSHIP
 * instead. If an ACL or a grant decides and `acl` is not nullptr, that ACL, or the ACL that shows
 * the grant, is appended to `acl` for esk_acl_decode. */
enum esk_rule esk_authorize(const struct esk_caller *caller, enum esk_acl_operation operation,
                            enum esk_acl_resource resource, struct esk_slice name,
                            struct esk_buffer *acl);
/* Works like esk_authorize, and looks up a group's owner as well. It still returns
 * ESK_RULE_OWNERSHIP for a group that the key can claim, and for a transactional id, whose owner
 * only its coordinator knows. With ESK_RULE_RESERVED, `acl` gets the reserving ACL. */
enum esk_rule esk_broker_authorize(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller,
                                   enum esk_acl_operation operation, enum esk_acl_resource resource,
                                   struct esk_slice name, struct esk_buffer *acl);
/* Fills in the error for a rule that refuses, and returns ESK_ERR_FORBIDDEN. The message does not
 * reveal whether the resource exists. */
enum esk_err esk_rule_refuse(enum esk_rule rule, const struct esk_caller *caller,
                             enum esk_acl_operation operation, enum esk_acl_resource resource,
                             struct esk_error *error);

/* Returns a number that changes whenever the ACLs may decide differently for the caller. A request
 * that waits compares it, to learn whether it must be authorized again. */
static inline uint64_t esk_caller_acl_version(const struct esk_caller *caller) {
    return 2 * esk_acl_table_version(caller->acls) +
           (caller->key != nullptr && caller->key->shares_name);
}

/* Returns false if grants and ownership alone decide for the caller. */
static inline bool esk_caller_has_acl_rules(const struct esk_caller *caller) {
    return caller->has_strict_acls || esk_acl_table_count(caller->acls) > 0;
}
/* Returns whether a DENY matches. A request that another right permits asks this about the further
 * resources that it would reveal or change. */
static inline bool esk_caller_is_denied(const struct esk_caller *caller,
                                        enum esk_acl_operation operation,
                                        enum esk_acl_resource resource, struct esk_slice name) {
    return esk_authorize(caller, operation, resource, name, nullptr) == ESK_RULE_DENY;
}

/* Return ESK_OK or ESK_ERR_FORBIDDEN. `error` may be nullptr. */
enum esk_err esk_authorize_topic(const struct esk_caller *caller, enum esk_acl_operation operation,
                                 struct esk_slice topic, struct esk_error *error);
enum esk_err esk_authorize_cluster(const struct esk_caller *caller,
                                   enum esk_acl_operation operation, struct esk_error *error);

static inline bool esk_caller_may_describe(const struct esk_caller *caller,
                                           struct esk_slice topic) {
    return caller->admin || esk_authorize_topic(caller, ESK_ACL_DESCRIBE, topic, nullptr) == ESK_OK;
}
/* Returns whether HTTP's lists and the metrics show the topic. They need Describe, but omit a topic
 * if DENY has left the key's grant nothing except Describe. */
bool esk_caller_sees_topic(const struct esk_caller *caller, struct esk_slice topic);
/* Decides whether the caller may read a schema subject. */
static inline enum esk_rule esk_authorize_subject(const struct esk_caller *caller,
                                                  struct esk_slice subject) {
    return esk_authorize(caller, ESK_ACL_READ, ESK_RESOURCE_SUBJECT, subject, nullptr);
}

static inline bool esk_caller_may_read_subject(const struct esk_caller *caller,
                                               struct esk_slice subject) {
    return esk_rule_permits(esk_authorize_subject(caller, subject));
}

/* Returns whether a DENY of Read on the subject matches, whatever the rules for its topic say. */
bool esk_caller_is_denied_subject_itself(const struct esk_caller *caller, struct esk_slice subject);
/* Returns whether an ALLOW on the subject decides the operation, whatever those rules say. */
bool esk_caller_is_allowed_subject_itself(const struct esk_caller *caller,
                                          enum esk_acl_operation operation,
                                          struct esk_slice subject);

/* Calls `visit` for the ACLs of a resource type that match the caller and the operation, until it
 * returns false. `visit` must not call the authorizer. */
void esk_caller_each_acl(const struct esk_caller *caller, enum esk_acl_operation operation,
                         enum esk_acl_resource resource,
                         bool (*visit)(void *context, const struct esk_acl *acl), void *context);
/* Returns whether an ALLOW matches the caller and the operation on some name of this type. */
bool esk_caller_has_allow(const struct esk_caller *caller, enum esk_acl_operation operation,
                          enum esk_acl_resource resource);
/* Returns whether an ALLOW with the topic's literal name permits the operation. */
bool esk_caller_has_literal_allow(const struct esk_caller *caller, enum esk_acl_operation operation,
                                  struct esk_slice topic);
/* Returns whether the caller may see the metrics of the broker as a whole. They need Describe on
 * the cluster. Some of them name topics, so no DENY may hide a topic from the caller. */
bool esk_caller_sees_broker_metrics(const struct esk_caller *caller);
/* Returns whether a grant or an ALLOW lets the caller write to a topic that no DENY covers. */
bool esk_caller_may_write_somewhere(const struct esk_caller *caller);
/* Returns the operations that the caller may perform, as the bit set of KIP-430. `is_owner` says
 * whether ownership permits them. */
int32_t esk_caller_operations(const struct esk_caller *caller, enum esk_acl_resource resource,
                              struct esk_slice name, bool is_owner);

/* Returns the ACL that shows a key's grant. It borrows the grant's prefix and `principal`. */
struct esk_acl esk_acl_of_grant(const struct esk_grant *grant, struct esk_slice principal);

/* --- Groups --- */

/* The values for `owner` and `admin` in a request to a group's coordinator. When ACLs decide,
 * `owner` is an id that no key has. The coordinator records ESK_OWNER_ACLS for such an id, and
 * takes `admin` as the decision. */
struct esk_group_access {
    uint64_t owner;
    bool admin;
    bool is_refused; /* The coordinator will answer ESK_ERR_FORBIDDEN. */
};
/* Decides about an operation on a group. If the result is refused, fills in `error`, which may be
 * nullptr. Otherwise the coordinator still checks ownership where ownership decides. */
struct esk_group_access esk_broker_group_access(const struct esk_broker_shard *shard,
                                                const struct esk_caller *caller,
                                                enum esk_acl_operation operation,
                                                struct esk_slice group, struct esk_error *error);
/* Returns whether the caller may seek (with ESK_ACL_READ) or delete (with ESK_ACL_DELETE) a group
 * that exists. The answer is for reports, because the coordinator decides. */
bool esk_broker_may_control_group(const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, enum esk_acl_operation operation,
                                  struct esk_slice group);
/* Returns whether a list shows a group or transactional id that belongs to `owner` (0 if none). */
bool esk_caller_sees_owned(const struct esk_caller *caller, enum esk_acl_resource resource,
                           struct esk_slice name, uint64_t owner);
