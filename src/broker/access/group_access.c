/* SPDX-License-Identifier: Apache-2.0 */
/* Combines ACLs with the ownership of groups. No key can claim a group that has been used through
 * an ACL, or that an ACL gives to somebody. */
#include "broker/access/authorizer.h"

#include "broker/core/broker_private.h"

enum esk_rule esk_broker_authorize(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller,
                                   enum esk_acl_operation operation, enum esk_acl_resource resource,
                                   struct esk_slice name, struct esk_buffer *acl) {
    enum esk_rule rule = esk_authorize(caller, operation, resource, name, acl);
    if (rule != ESK_RULE_OWNERSHIP || resource != ESK_RESOURCE_GROUP) {
        return rule;
    }
    uint64_t owner = esk_owners_find(&shard->catalogue.owners, name);
    if (owner == ESK_OWNER_ACLS) {
        return ESK_RULE_ACLS_ONLY;
    }
    if (owner != 0) {
        return owner == caller->owner ? ESK_RULE_OWNER : ESK_RULE_OTHER_OWNER;
    }
    return esk_acl_table_is_reserved(caller->acls, resource, name, acl) ? ESK_RULE_RESERVED : rule;
}

/* Returns the id that stands for the caller when ACLs decide. It is in the range of principals
 * without a key, and differs between principals, so that each has its own members in a group. */
static uint64_t acl_owner_of(const struct esk_caller *caller) {
    return (caller->key != nullptr ? ~caller->owner : caller->owner) | ESK_KEYLESS_OWNER_BITS;
}

struct esk_group_access esk_broker_group_access(const struct esk_broker_shard *shard,
                                                const struct esk_caller *caller,
                                                enum esk_acl_operation operation,
                                                struct esk_slice group, struct esk_error *error) {
    const struct esk_group_access by_key = {.owner = caller->owner, .admin = caller->admin};
    const struct esk_group_access by_acl = {.owner = acl_owner_of(caller), .admin = true};
    if (caller->key == nullptr && caller->admin) {
        return by_key;
    }
    uint64_t owner = esk_owners_find(&shard->catalogue.owners, group);
    enum esk_rule rule =
        esk_broker_authorize(shard, caller, operation, ESK_RESOURCE_GROUP, group, nullptr);
    switch (rule) {
    case ESK_RULE_ADMIN:
        return (owner == 0 || owner == ESK_OWNER_ACLS) &&
                       esk_acl_table_is_reserved(caller->acls, ESK_RESOURCE_GROUP, group, nullptr)
                   ? by_acl
                   : by_key;
    case ESK_RULE_ALLOW:
        /* The ACL gives an owner that has adopted the group the rights that it lacks. */
        return caller->key != nullptr && owner == caller->owner
                   ? (struct esk_group_access){.owner = owner,
                                               .admin = esk_owners_is_adopted(
                                                   &shard->catalogue.owners, group)}
                   : by_acl;
    case ESK_RULE_OWNER:
    case ESK_RULE_OTHER_OWNER:
    case ESK_RULE_OWNERSHIP:
        return by_key;
    default:
        /* The result reports the refusal. */
        (void)esk_rule_refuse(rule, caller, operation, ESK_RESOURCE_GROUP, error);
        return (struct esk_group_access){.owner = by_acl.owner, .is_refused = true};
    }
}

bool esk_broker_may_control_group(const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, enum esk_acl_operation operation,
                                  struct esk_slice group) {
    const enum esk_rule rule =
        esk_broker_authorize(shard, caller, operation, ESK_RESOURCE_GROUP, group, nullptr);
    return rule == ESK_RULE_OWNER ? !esk_owners_is_adopted(&shard->catalogue.owners, group)
                                  : esk_rule_permits(rule);
}
