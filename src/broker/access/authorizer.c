/* SPDX-License-Identifier: Apache-2.0 */
/* Decides requests from a caller's admin rights, ACLs and grants; see authorizer.h. The part that
 * needs the owners of groups is in group_access.c. */
#include "broker/access/authorizer.h"
#include "catalogue/mirrors/mirrored_metadata.h"
#include "security/key_grants.h"

#include <stdcountof.h>
#include <stdio.h>

/* Returns the names by which ACLs know the caller. `key_id` is storage for the result. */
static struct esk_acl_client client_of(const struct esk_caller *caller,
                                       char key_id[ESK_KEY_ID_BYTES]) {
    struct esk_acl_client client = {.name = esk_caller_name(caller), .address = caller->address};
    uint64_t id;
    /* A name that looks like a key's id must not get what ACLs allow to that key. */
    client.is_name_ambiguous = esk_key_id_parse(client.name, &id) || caller->has_taken_name;
    if (caller->key != nullptr) {
        esk_key_id_format(caller->key_id, key_id);
        client.key_id = esk_slice_text(key_id);
        client.former_names = caller->key->about.former_names;
        client.is_name_ambiguous |= atomic_load(&caller->key->shares_name);
    }
    client.groups = esk_caller_groups(caller);
    return client;
}

struct esk_acl esk_acl_of_grant(const struct esk_grant *grant, struct esk_slice principal) {
    struct esk_acl acl = {
        .resource = ESK_RESOURCE_TOPIC,
        .pattern = esk_slice_equal(grant->prefix, esk_slice_text("*")) ? ESK_PATTERN_LITERAL
                                                                       : ESK_PATTERN_PREFIXED,
        .operation = grant->action == ESK_ACTION_READ ? ESK_ACL_READ : ESK_ACL_WRITE,
        .permission = ESK_ACL_ALLOW,
        .name = grant->prefix,
        .principal = principal,
        .host = esk_slice_text("*"),
    };
    if (grant->action == ESK_ACTION_ADMIN) {
        acl.resource = ESK_RESOURCE_CLUSTER;
        acl.operation = ESK_ACL_ALL;
        acl.name = esk_slice_text(ESK_CLUSTER_RESOURCE_NAME);
    }
    return acl;
}

static enum esk_rule decide_by_grants(const struct esk_key *key, enum esk_acl_operation operation,
                                      struct esk_slice topic, struct esk_buffer *acl) {
    bool is_reading = operation == ESK_ACL_READ || operation == ESK_ACL_DESCRIBE ||
                      operation == ESK_ACL_DESCRIBE_CONFIGS;
    const struct esk_grant *grant =
        is_reading || operation == ESK_ACL_WRITE
            ? esk_key_find_grant(key, is_reading ? ESK_ACTION_READ : ESK_ACTION_WRITE, topic)
            : nullptr;
    if (grant != nullptr && acl != nullptr) {
        char principal[ESK_ACL_TEXT_BYTES_MAX];
        (void)snprintf(principal, sizeof principal, ESK_USER_PREFIX "%.*s",
                       (int)key->about.name.size, (const char *)key->about.name.data);
        const struct esk_acl shown = esk_acl_of_grant(grant, esk_slice_text(principal));
        esk_acl_encode(&shown, acl);
    }
    return grant != nullptr ? ESK_RULE_GRANT : ESK_RULE_NONE;
}

static enum esk_rule decide(const struct esk_caller *caller, enum esk_acl_operation operation,
                            enum esk_acl_resource resource, struct esk_slice name,
                            struct esk_buffer *acl) {
    if (caller->admin) {
        return ESK_RULE_ADMIN;
    }
    if (operation == ESK_ACL_NONE) {
        return ESK_RULE_NONE;
    }
    if (resource == ESK_RESOURCE_CLUSTER) {
        name = esk_slice_text(ESK_CLUSTER_RESOURCE_NAME);
    }
    if (esk_acl_table_count(caller->acls) > 0) {
        char key_id[ESK_KEY_ID_BYTES];
        const struct esk_acl_client client = client_of(caller, key_id);
        enum esk_acl_permission permission =
            esk_acl_table_match(caller->acls, &client, operation, resource, name, acl);
        if (permission != 0) {
            return permission == ESK_ACL_ALLOW ? ESK_RULE_ALLOW : ESK_RULE_DENY;
        }
    }
    if (caller->key == nullptr) {
        return ESK_RULE_NONE;
    }
    if (resource == ESK_RESOURCE_TOPIC) {
        return decide_by_grants(caller->key, operation, name, acl);
    }
    bool has_owner = resource == ESK_RESOURCE_GROUP || resource == ESK_RESOURCE_TRANSACTIONAL_ID;
    return has_owner && !caller->has_strict_acls ? ESK_RULE_OWNERSHIP : ESK_RULE_NONE;
}

/* Returns the topic of a subject under Confluent's default naming, or else the subject itself. */
static struct esk_slice topic_of_subject(struct esk_slice subject) {
    static const char *const suffixes[] = {"-key", "-value"};
    for (size_t i = 0; i < countof(suffixes); i++) {
        size_t size = strlen(suffixes[i]);
        if (subject.size > size &&
            memcmp(subject.data + subject.size - size, suffixes[i], size) == 0) {
            return esk_slice(subject.data, subject.size - size);
        }
    }
    return subject;
}

/* The rules for the topics `orders-value` and `orders` apply to the subject `orders-value` too. A
 * DENY that hides the subject refuses every operation. Read or Write on any of the three names
 * permits reading, but only an ACL on the subject permits a change. */
static enum esk_rule decide_subject(const struct esk_caller *caller,
                                    enum esk_acl_operation operation, struct esk_slice subject,
                                    struct esk_buffer *acl) {
    const bool reads = operation == ESK_ACL_READ;
    if (caller->admin || esk_acl_table_count(caller->acls) == 0) {
        return decide(caller, operation, reads ? ESK_RESOURCE_TOPIC : ESK_RESOURCE_SUBJECT, subject,
                      acl);
    }
    const struct esk_slice topic = topic_of_subject(subject);
    const struct question {
        enum esk_acl_operation operation;
        enum esk_acl_resource resource;
        struct esk_slice name;
        bool can_permit, can_deny;
    } questions[] = {
        {operation, ESK_RESOURCE_SUBJECT, subject, true, true},
        {reads ? ESK_ACL_WRITE : ESK_ACL_READ, ESK_RESOURCE_SUBJECT, subject, reads, !reads},
        {ESK_ACL_READ, ESK_RESOURCE_TOPIC, topic, reads, true},
        {ESK_ACL_WRITE, ESK_RESOURCE_TOPIC, topic, reads, false},
        {ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC, topic, false, true},
        {ESK_ACL_READ, ESK_RESOURCE_TOPIC, subject, reads, true},
        {ESK_ACL_WRITE, ESK_RESOURCE_TOPIC, subject, reads, false},
        {ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC, subject, false, true},
    };
    const struct question *deciding = nullptr;
    /* The last three questions are repeats if the subject has no suffix. */
    const size_t count = countof(questions) - (topic.size == subject.size ? 3 : 0);
    for (size_t i = 0; i < count; i++) {
        const struct question *asked = &questions[i];
        enum esk_rule rule =
            decide(caller, asked->operation, asked->resource, asked->name, nullptr);
        if ((asked->can_deny && rule == ESK_RULE_DENY) ||
            (deciding == nullptr && asked->can_permit && esk_rule_permits(rule))) {
            deciding = asked;
        }
    }
    return deciding != nullptr
               ? decide(caller, deciding->operation, deciding->resource, deciding->name, acl)
               : ESK_RULE_NONE;
}

/* A subject is protected by the ACLs of its topics too. */
static bool is_open(const struct esk_caller *caller, enum esk_acl_resource resource,
                    struct esk_slice name) {
    if (resource == ESK_RESOURCE_CLUSTER) {
        name = esk_slice_text(ESK_CLUSTER_RESOURCE_NAME);
    }
    return esk_acl_table_is_open(caller->acls, resource, name) &&
           (resource != ESK_RESOURCE_SUBJECT ||
            (esk_acl_table_is_open(caller->acls, ESK_RESOURCE_TOPIC, name) &&
             esk_acl_table_is_open(caller->acls, ESK_RESOURCE_TOPIC, topic_of_subject(name))));
}

enum esk_rule esk_authorize(const struct esk_caller *caller, enum esk_acl_operation operation,
                            enum esk_acl_resource resource, struct esk_slice name,
                            struct esk_buffer *acl) {
    const bool is_subject = resource == ESK_RESOURCE_SUBJECT;
    name = is_subject ? esk_subject_unretained(name) : name;
    enum esk_rule rule = is_subject ? decide_subject(caller, operation, name, acl)
                                    : decide(caller, operation, resource, name, acl);
    return rule == ESK_RULE_NONE && operation != ESK_ACL_NONE && is_open(caller, resource, name)
               ? ESK_RULE_ALLOW
               : rule;
}

bool esk_caller_is_denied_subject_itself(const struct esk_caller *caller,
                                         struct esk_slice subject) {
    return decide(caller, ESK_ACL_READ, ESK_RESOURCE_SUBJECT, esk_subject_unretained(subject),
                  nullptr) == ESK_RULE_DENY;
}

bool esk_caller_is_allowed_subject_itself(const struct esk_caller *caller,
                                          enum esk_acl_operation operation,
                                          struct esk_slice subject) {
    return decide(caller, operation, ESK_RESOURCE_SUBJECT, subject, nullptr) == ESK_RULE_ALLOW;
}

enum esk_err esk_rule_refuse(enum esk_rule rule, const struct esk_caller *caller,
                             enum esk_acl_operation operation, enum esk_acl_resource resource,
                             struct esk_error *error) {
    const enum esk_err err = ESK_ERR_FORBIDDEN;
    const char *verb = esk_acl_value_name(ESK_ACL_FIELD_OPERATION, (int)operation);
    const char *noun = resource == ESK_RESOURCE_TRANSACTIONAL_ID
                           ? "transactional id"
                           : esk_acl_value_name(ESK_ACL_FIELD_RESOURCE, (int)resource);
    /* A user who logs in with a password is stored as a key without grants. */
    const bool has_grants = caller->key != nullptr && esk_key_has_grants(caller->key);
    if (operation == ESK_ACL_NONE) {
        return esk_fail(error, err, "%s",
                        has_grants ? "the key needs admin on *"
                                   : "only an admin may do this; log in as one");
    }
    if (rule == ESK_RULE_DENY) {
        return esk_fail(error, err, "an ACL denies the operation %s on this %s", verb, noun);
    }
    if (rule == ESK_RULE_RESERVED) {
        return esk_fail(error, err, "an ACL gives this %s to another user or host", noun);
    }
    if (rule == ESK_RULE_ACLS_ONLY) {
        return esk_fail(error, err,
                        "the %s has been used through an ACL, so the user needs an ACL that allows "
                        "the operation %s",
                        noun, verb);
    }
    if (rule == ESK_RULE_OTHER_OWNER || rule == ESK_RULE_OWNERSHIP) {
        return esk_fail(error, err, "the %s belongs to another key or user", noun);
    }
    if (!has_grants) {
        return esk_fail(error, err, "no ACL allows the operation %s on this %s%s", verb, noun,
                        caller->has_taken_name
                            ? "; ACLs for the token's name allow only the key or user that has the "
                              "same name, so rename or remove that one, or set --oidc-user-prefix"
                            : "");
    }
    if (resource == ESK_RESOURCE_TOPIC &&
        (operation == ESK_ACL_READ || operation == ESK_ACL_WRITE || operation == ESK_ACL_DESCRIBE ||
         operation == ESK_ACL_DESCRIBE_CONFIGS)) {
        return esk_fail(error, err, "the key has no grant to %s this topic",
                        operation == ESK_ACL_WRITE      ? "write"
                        : operation == ESK_ACL_READ     ? "read"
                        : operation == ESK_ACL_DESCRIBE ? "describe"
                                                        : "describe the configs of");
    }
    return esk_fail(error, err,
                    "the key needs admin on *, or an ACL that allows the operation %s on this %s",
                    verb, noun);
}

static enum esk_err check(const struct esk_caller *caller, enum esk_acl_operation operation,
                          enum esk_acl_resource resource, struct esk_slice name,
                          struct esk_error *error) {
    enum esk_rule rule = esk_authorize(caller, operation, resource, name, nullptr);
    if (esk_rule_permits(rule)) {
        return ESK_OK;
    }
    return error != nullptr ? esk_rule_refuse(rule, caller, operation, resource, error)
                            : ESK_ERR_FORBIDDEN;
}

enum esk_err esk_authorize_topic(const struct esk_caller *caller, enum esk_acl_operation operation,
                                 struct esk_slice topic, struct esk_error *error) {
    return check(caller, operation, ESK_RESOURCE_TOPIC, topic, error);
}

enum esk_err esk_authorize_cluster(const struct esk_caller *caller,
                                   enum esk_acl_operation operation, struct esk_error *error) {
    return check(caller, operation, ESK_RESOURCE_CLUSTER, esk_slice(nullptr, 0), error);
}

enum esk_err esk_caller_check(const struct esk_caller *caller, enum esk_action action,
                              struct esk_slice topic, struct esk_error *error) {
    static const enum esk_acl_operation operations[] = {[ESK_ACTION_READ] = ESK_ACL_READ,
                                                        [ESK_ACTION_WRITE] = ESK_ACL_WRITE,
                                                        [ESK_ACTION_ADMIN] = ESK_ACL_NONE};
    return esk_authorize_topic(caller, operations[action], topic, error);
}

/* --- Lists --- */

static enum esk_rule topic_rule(const struct esk_caller *caller, enum esk_acl_operation operation,
                                struct esk_slice topic) {
    return esk_authorize(caller, operation, ESK_RESOURCE_TOPIC, topic, nullptr);
}

static bool may_read_or_write(const struct esk_caller *caller, struct esk_slice topic) {
    return esk_rule_permits(topic_rule(caller, ESK_ACL_READ, topic)) ||
           esk_rule_permits(topic_rule(caller, ESK_ACL_WRITE, topic));
}

bool esk_caller_sees_topic(const struct esk_caller *caller, struct esk_slice topic) {
    enum esk_rule rule = topic_rule(caller, ESK_ACL_DESCRIBE, topic);
    return rule == ESK_RULE_GRANT ? may_read_or_write(caller, topic) : esk_rule_permits(rule);
}

bool esk_caller_sees_owned(const struct esk_caller *caller, enum esk_acl_resource resource,
                           struct esk_slice name, uint64_t owner) {
    enum esk_rule rule = esk_authorize(caller, ESK_ACL_DESCRIBE, resource, name, nullptr);
    return rule == ESK_RULE_OWNERSHIP ? owner == caller->owner : esk_rule_permits(rule);
}

/* --- Questions about all names or all operations --- */

void esk_caller_each_acl(const struct esk_caller *caller, enum esk_acl_operation operation,
                         enum esk_acl_resource resource,
                         bool (*visit)(void *context, const struct esk_acl *acl), void *context) {
    char key_id[ESK_KEY_ID_BYTES];
    const struct esk_acl_client client = client_of(caller, key_id);
    esk_acl_table_each_match(caller->acls, &client, operation, resource, visit, context);
}

struct wanted_acl {
    enum esk_acl_permission permission;
    bool is_found;
};

static bool stop_at_wanted(void *context, const struct esk_acl *acl) {
    struct wanted_acl *wanted = context;
    wanted->is_found = acl->permission == wanted->permission;
    return !wanted->is_found;
}

bool esk_caller_has_allow(const struct esk_caller *caller, enum esk_acl_operation operation,
                          enum esk_acl_resource resource) {
    struct wanted_acl allow = {.permission = ESK_ACL_ALLOW};
    esk_caller_each_acl(caller, operation, resource, stop_at_wanted, &allow);
    return allow.is_found || is_open(caller, resource, esk_slice("", 0));
}

/* Clears the name in `context` when it finds a literal ALLOW for that name. */
static bool stop_at_literal_allow(void *context, const struct esk_acl *acl) {
    struct esk_slice *name = context;
    if (acl->permission == ESK_ACL_ALLOW && acl->pattern == ESK_PATTERN_LITERAL &&
        esk_slice_equal(acl->name, *name)) {
        name->data = nullptr;
    }
    return name->data != nullptr;
}

bool esk_caller_has_literal_allow(const struct esk_caller *caller, enum esk_acl_operation operation,
                                  struct esk_slice topic) {
    if (topic_rule(caller, operation, topic) != ESK_RULE_ALLOW) {
        return false;
    }
    esk_caller_each_acl(caller, operation, ESK_RESOURCE_TOPIC, stop_at_literal_allow, &topic);
    return topic.data == nullptr;
}

bool esk_caller_sees_broker_metrics(const struct esk_caller *caller) {
    struct wanted_acl deny = {.permission = ESK_ACL_DENY};
    if (!caller->admin) {
        esk_caller_each_acl(caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC, stop_at_wanted, &deny);
    }
    return !deny.is_found && esk_authorize_cluster(caller, ESK_ACL_DESCRIBE, nullptr) == ESK_OK;
}

static bool collect_allow(void *allows, const struct esk_acl *acl) {
    if (acl->permission == ESK_ACL_ALLOW) {
        esk_acl_encode(acl, allows);
    }
    return true;
}

/* Returns whether DENY covers every topic of an ALLOW. For a prefix, it asks about a name with that
 * prefix which no literal ACL can have. */
static bool is_denied_entirely(const struct esk_caller *caller, const struct esk_acl *allow) {
    uint8_t name[ESK_ACL_TEXT_BYTES_MAX + 1];
    size_t size = esk_acl_is_wildcard(allow) ? 0 : allow->name.size;
    memcpy(name, allow->name.data, size);
    if (allow->pattern == ESK_PATTERN_PREFIXED) {
        name[size++] = '\0';
    }
    return topic_rule(caller, ESK_ACL_WRITE, esk_slice(name, size)) == ESK_RULE_DENY;
}

bool esk_caller_may_write_somewhere(const struct esk_caller *caller) {
    bool may = caller->admin || is_open(caller, ESK_RESOURCE_TOPIC, esk_slice("", 0));
    for (uint32_t i = 0; !may && caller->key != nullptr && i < caller->key->about.grant_count;
         i++) {
        const struct esk_acl acl =
            esk_acl_of_grant(&caller->key->about.grants[i], esk_slice("", 0));
        may = acl.operation == ESK_ACL_WRITE && !is_denied_entirely(caller, &acl);
    }
    if (may) {
        return true;
    }
    struct esk_buffer allows = {0};
    struct esk_acl acl;
    esk_caller_each_acl(caller, ESK_ACL_WRITE, ESK_RESOURCE_TOPIC, collect_allow, &allows);
    for (struct esk_reader reader = esk_reader(esk_buffer_slice(&allows));
         !may && esk_reader_left(&reader) > 0 && esk_acl_decode(&reader, &acl);) {
        may = !is_denied_entirely(caller, &acl);
    }
    esk_buffer_fini(&allows);
    return may;
}

int32_t esk_caller_operations(const struct esk_caller *caller, enum esk_acl_resource resource,
                              struct esk_slice name, bool is_owner) {
    const int32_t common =
        1 << ESK_ACL_DESCRIBE | 1 << ESK_ACL_DESCRIBE_CONFIGS | 1 << ESK_ACL_ALTER_CONFIGS;
    const int32_t of_group = common | 1 << ESK_ACL_READ | 1 << ESK_ACL_DELETE;
    const int32_t of_topic =
        of_group | 1 << ESK_ACL_WRITE | 1 << ESK_ACL_CREATE | 1 << ESK_ACL_ALTER;
    const int32_t of_cluster = common | 1 << ESK_ACL_CREATE | 1 << ESK_ACL_ALTER |
                               1 << ESK_ACL_CLUSTER_ACTION | 1 << ESK_ACL_IDEMPOTENT_WRITE;
    int32_t candidates = resource == ESK_RESOURCE_TOPIC   ? of_topic
                         : resource == ESK_RESOURCE_GROUP ? of_group
                                                          : of_cluster;
    int32_t permitted = 0;
    for (enum esk_acl_operation operation = 0; candidates >> operation != 0; operation++) {
        if (candidates >> operation & 1) {
            enum esk_rule rule = esk_authorize(caller, operation, resource, name, nullptr);
            bool may = rule == ESK_RULE_OWNERSHIP ? is_owner : esk_rule_permits(rule);
            permitted |= may << operation;
        }
    }
    return permitted;
}
