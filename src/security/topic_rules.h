/* SPDX-License-Identifier: Apache-2.0 */
/* A principal's rules for topics in a compact form, which a group's coordinator stores with each
 * member to resolve the member's subscription. A rule is a grant's prefix, or a marker followed by
 * an ACL's name. No marker can occur in a grant. Any thread may call these functions. */
#pragma once

#include "security/acl.h"

#define ESK_TOPIC_RULE_BYTES_MAX (1 + ESK_ACL_TEXT_BYTES_MAX)

/* Returns the rule for an ACL on topics. The result points into `room`. */
struct esk_slice esk_topic_rule_of(const struct esk_acl *acl,
                                   uint8_t room[ESK_TOPIC_RULE_BYTES_MAX]);
/* Returns ESK_ACL_ALLOW or ESK_ACL_DENY if the rule applies to the topic, and otherwise 0. */
enum esk_acl_permission esk_topic_rule_match(struct esk_slice rule, struct esk_slice topic);
/* Returns whether the rule comes from an ACL with a literal name other than "*". */
bool esk_topic_rule_is_literal(struct esk_slice rule);
