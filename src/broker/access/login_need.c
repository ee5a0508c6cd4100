/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps callers who have not logged in from administration. Keys, ACLs and settings belong to the
 * whole cluster, so a node or a listener without authentication would otherwise open all the
 * others. */
#include "broker/access/needs.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/replica_set.h"
#include "catalogue/nodes/node_security.h"

enum esk_err esk_need_check_login(const struct esk_need *need, const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, struct esk_error *error) {
    return need->login ? esk_caller_check_login(shard, caller, error) : ESK_OK;
}

enum esk_err esk_caller_check_login(const struct esk_broker_shard *shard,
                                    const struct esk_caller *caller, struct esk_error *error) {
    const struct esk_broker *broker = shard->broker;
    if (broker->options.auth_required) {
        /* Unlike an ACL, --super-users and --allow-without-acl are this node's own choice. */
        return caller->source != ESK_PRINCIPAL_ANONYMOUS || caller->admin ||
                       esk_acl_table_is_open(caller->acls, ESK_RESOURCE_CLUSTER,
                                             esk_slice_text(ESK_CLUSTER_RESOURCE_NAME))
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_FORBIDDEN,
                              "this request needs a login, whatever ACLs allow to User:ANONYMOUS");
    }
    if (caller->source == ESK_PRINCIPAL_CLUSTER_KEY) {
        return ESK_OK;
    }
    const struct esk_key *key = esk_keys_find(&shard->catalogue.keys, caller->proved_key_id);
    if (key != nullptr && key->admin &&
        !esk_key_has_expired(key, esk_wall_ms(broker->options.platform))) {
        return ESK_OK;
    }
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (nodes->all[i].id != broker->node && esk_node_requires_auth(&nodes->all[i])) {
            return esk_fail(error, ESK_ERR_FORBIDDEN,
                            "%s requires authentication, so this request needs an admin key",
                            esk_broker_node_label(shard, nodes->all[i].id).text);
        }
    }
    return ESK_OK;
}
