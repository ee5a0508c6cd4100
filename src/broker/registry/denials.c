/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses an operation that would use a subject which the caller may not read. The result of a
 * comparison reveals the schemas that took part in it, for example their field names in a
 * compatibility error, and a registered reference makes its version readable. */
#include "broker/registry/denials.h"

#include "broker/access/authorizer.h"
#include "broker/registry/schemas_private.h"
#include "security/acl_table.h"

/* Visits the referenced versions breadth first, and each distinct list of references only once. */
static bool reaches_denied_subject(const struct esk_schemas *schemas,
                                   const struct esk_caller *caller, struct esk_slice links,
                                   bool follows_topics) {
    if (caller->admin || links.size == 0 || esk_acl_table_count(caller->acls) == 0) {
        return false;
    }
    struct esk_map seen;
    struct esk_buffer queue; /* The slices of references that remain to be visited. */
    bool is_denied = false;
    esk_map_init(&seen);
    esk_buffer_init(&queue);
    esk_buffer_append(&queue, &links, sizeof links);
    for (size_t at = 0; at < queue.size && !is_denied; at += sizeof links) {
        struct esk_schema_link link;
        memcpy(&links, queue.data + at, sizeof links);
        while (!is_denied && esk_schema_link_next(&links, &link)) {
            const struct esk_schema *schema =
                esk_subject_version(esk_schemas_subject(schemas, link.subject), link.version, true);
            is_denied = follows_topics
                            ? esk_authorize_subject(caller, link.subject) == ESK_RULE_DENY
                            : esk_caller_is_denied_subject_itself(caller, link.subject);
            if (schema != nullptr && schema->links.size > 0 &&
                esk_map_put(&seen, schema->links, &seen) == nullptr) {
                esk_buffer_append(&queue, &schema->links, sizeof schema->links);
            }
        }
    }
    esk_buffer_fini(&queue);
    esk_map_fini(&seen);
    return is_denied;
}

enum esk_err esk_broker_schema_check_links(const struct esk_broker_shard *shard,
                                           const struct esk_caller *caller, struct esk_slice links,
                                           struct esk_error *error) {
    return reaches_denied_subject(&shard->catalogue.schemas, caller, links, true)
               ? esk_fail(error, ESK_ERR_FORBIDDEN, "an ACL denies access to a referenced subject")
               : ESK_OK;
}

bool esk_broker_schema_may_use_links(const struct esk_broker_shard *shard,
                                     const struct esk_caller *caller, struct esk_slice links) {
    return !reaches_denied_subject(&shard->catalogue.schemas, caller, links, false);
}

enum esk_err eski_schema_check_denials(struct esk_schema_operation *operation,
                                       struct esk_slice links) {
    const struct esk_caller *caller = operation->caller;
    if (esk_authorize_subject(caller, operation->subject) == ESK_RULE_DENY) {
        return esk_fail(&operation->error, ESK_ERR_FORBIDDEN,
                        "an ACL denies access to the subject");
    }
    return esk_broker_schema_check_links(operation->shard, caller, links, &operation->error);
}

enum esk_err eski_schema_check_references(struct esk_schema_operation *operation) {
    const struct esk_caller *caller = operation->caller;
    enum esk_err err = eski_schema_check_denials(operation, operation->links);
    /* Alter on the cluster permits every registration that no DENY forbids. */
    if (err != ESK_OK || (operation->act == ESK_SCHEMA_REGISTER &&
                          esk_authorize_cluster(caller, ESK_ACL_ALTER, nullptr) == ESK_OK)) {
        return err;
    }
    const struct esk_schemas *schemas = &operation->shard->catalogue.schemas;
    struct eski_readable_cache known = {0};
    struct esk_slice links = operation->links;
    struct esk_schema_link link;
    while (err == ESK_OK && esk_schema_link_next(&links, &link)) {
        const struct esk_schema *schema =
            esk_subject_version(esk_schemas_subject(schemas, link.subject), link.version, true);
        if (schema != nullptr ? !eski_schema_is_readable(schemas, caller, schema, &known)
                              : !esk_caller_may_read_subject(caller, link.subject)) {
            err = esk_fail(&operation->error, ESK_ERR_FORBIDDEN,
                           "the user needs a grant or an ACL to read the referenced subject '%.*s'",
                           (int)link.subject.size, (const char *)link.subject.data);
        }
    }
    eski_readable_cache_fini(&known, operation->shard);
    return err;
}
