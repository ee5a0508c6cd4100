/* SPDX-License-Identifier: Apache-2.0 */
/* Applies ACLs to listings of groups; see visibility.h. */
#include "broker/groups/visibility.h"

#include "broker/groups/settings.h"

void esk_group_listing_prepare(struct esk_group_listing *listing, const struct esk_caller *caller,
                               bool sees_all) {
    listing->owner = caller->owner;
    listing->admin = caller->admin || sees_all ||
                     esk_caller_has_allow(caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_GROUP);
}

void esk_group_listing_filter(const struct esk_broker_shard *shard,
                              struct esk_group_listing *listing, const struct esk_caller *caller,
                              bool sees_all) {
    if (caller->admin || (!listing->admin && !esk_caller_has_acl_rules(caller))) {
        return;
    }
    size_t kept = 0;
    for (size_t i = 0; i < listing->count; i++) {
        const struct esk_slice name = esk_slice_text(listing->groups[i].name);
        listing->groups[kept] = listing->groups[i];
        kept += sees_all ? esk_authorize(caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_GROUP, name,
                                         nullptr) != ESK_RULE_DENY
                         : esk_caller_sees_owned(caller, ESK_RESOURCE_GROUP, name,
                                                 esk_broker_group_owner(shard, name));
    }
    listing->count = kept;
}
