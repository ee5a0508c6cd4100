/* SPDX-License-Identifier: Apache-2.0 */
/* Looks up and checks what a request needs; see needs.h. */
#include "broker/access/needs.h"

#include "base/assert.h"

const struct esk_need *esk_need_find(enum esk_need_protocol protocol, const char *name) {
    for (const struct esk_named_need *row = esk_named_needs; row->name != nullptr; row++) {
        if (row->protocol == protocol && strcmp(row->name, name) == 0) {
            return &row->need;
        }
    }
    esk_abort("the request %s has no row in definitions/needs.toml", name);
}

static bool hides_offsets_view(const struct esk_need *need, struct esk_slice topic) {
    return need->topic == ESK_ACL_CREATE &&
           esk_slice_equal(topic, esk_slice_text("__consumer_offsets"));
}

enum esk_rule esk_need_decide(const struct esk_need *need, const struct esk_caller *caller,
                              enum esk_acl_resource resource, struct esk_slice name,
                              struct esk_buffer *acl) {
    if (!caller->admin && hides_offsets_view(need, name)) {
        return ESK_RULE_NONE;
    }
    enum esk_rule rule = esk_authorize(
        caller, resource == ESK_RESOURCE_TOPIC ? need->topic : need->subject, resource, name, acl);
    return rule == ESK_RULE_NONE &&
                   esk_authorize_cluster(caller, need->or_cluster, nullptr) == ESK_OK
               ? esk_authorize(caller, need->or_cluster, ESK_RESOURCE_CLUSTER, name, acl)
               : rule;
}

enum esk_err esk_need_check_topic(const struct esk_need *need, const struct esk_caller *caller,
                                  struct esk_slice topic, struct esk_error *error) {
    enum esk_rule rule = esk_need_decide(need, caller, ESK_RESOURCE_TOPIC, topic, nullptr);
    if (esk_rule_permits(rule)) {
        return ESK_OK;
    }
    if (hides_offsets_view(need, topic)) {
        return esk_fail(
            error, ESK_ERR_FORBIDDEN,
            "only an admin key may create a topic with the name of the internal offsets topic");
    }
    return esk_rule_refuse(rule, caller, need->topic, ESK_RESOURCE_TOPIC, error);
}

enum esk_err esk_need_check_subject(const struct esk_need *need, const struct esk_caller *caller,
                                    struct esk_slice subject, struct esk_error *error) {
    enum esk_rule rule = esk_need_decide(need, caller, ESK_RESOURCE_SUBJECT, subject, nullptr);
    return esk_rule_permits(rule)
               ? ESK_OK
               : esk_rule_refuse(rule, caller, need->subject, ESK_RESOURCE_SUBJECT, error);
}

enum esk_err esk_need_check_cluster(const struct esk_need *need, const struct esk_caller *caller,
                                    struct esk_error *error) {
    return esk_authorize_cluster(caller, need->or_cluster, nullptr) == ESK_OK
               ? ESK_OK
               : esk_authorize_cluster(caller, need->cluster, error);
}
