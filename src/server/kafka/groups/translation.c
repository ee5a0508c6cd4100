/* SPDX-License-Identifier: Apache-2.0 */
/* Maps broker errors to Kafka's group errors. The default mapping in definitions/errors.toml gives
 * topic errors, which are wrong for groups. */
#include "server/kafka/groups/translation_private.h"

#include "broker/groups/settings.h"
#include "broker/topics/topics.h"
#include "groups/member_state.h"
#include "security/topic_rules.h"
#include "server/kafka/protocol/topic_lookup.h"

/* The largest list of rules that is stored with a member. A member with more rules may be assigned
 * any topic that it subscribes to; its responses still omit the topics that it may not describe. */
#define READABLE_BYTES_MAX (64u << 10)

struct esk_group_request
eski_kafka_group_request(struct esk_kafka_call *call, struct esk_slice group,
                         void (*done)(struct esk_group_request *request, enum esk_err err)) {
    const struct esk_group_access access =
        esk_broker_group_access(call->broker, call->caller, call->need->group, group, nullptr);
    const struct esk_group_request request = {.group = group,
                                              .owner = access.owner,
                                              .admin = access.admin,
                                              .done = done,
                                              .no_forwarding = true};
    if (!access.admin && esk_broker_group_is_foreign(call->broker, &request)) {
        esk_kafka_note_refused(call, group);
    }
    return request;
}

struct esk_group_request eski_kafka_group_read(const struct esk_kafka_read *read,
                                               void (*done)(struct esk_group_request *request,
                                                            enum esk_err err)) {
    struct esk_group_request request = eski_kafka_group_request(read->call, read->name, done);
    request.is_bundled = read->is_one_of_many;
    return request;
}

int32_t eski_kafka_group_operations(const struct esk_kafka_call *call, struct esk_slice group) {
    uint64_t owner = esk_broker_group_owner(call->broker, group);
    bool is_owner = owner != 0 ? owner == call->caller->owner
                               : !esk_acl_table_is_reserved(call->caller->acls, ESK_RESOURCE_GROUP,
                                                            group, nullptr);
    const bool may_delete =
        esk_broker_may_control_group(call->broker, call->caller, ESK_ACL_DELETE, group);
    return esk_caller_operations(call->caller, ESK_RESOURCE_GROUP, group, is_owner) &
           ~(!may_delete << ESK_ACL_DELETE);
}

int16_t eski_kafka_group_code(struct esk_kafka_call *call, enum esk_err err,
                              const struct esk_error *error) {
    bool is_usual =
        err == ESK_OK || err == ESK_ERR_MEMBER_ID_REQUIRED || err == ESK_ERR_REBALANCING;
    if (!is_usual) {
        esk_kafka_fail(call, err, error != nullptr ? error->text : nullptr);
    }
    switch (err) {
    case ESK_ERR_FORBIDDEN:
        return ESK_KAFKA_ERR_GROUP_AUTHORIZATION_FAILED;
    case ESK_ERR_NOT_FOUND:
        return ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND;
    case ESK_ERR_CONFLICT:
        return ESK_KAFKA_ERR_NON_EMPTY_GROUP;
    case ESK_ERR_TOO_LARGE:
        return ESK_KAFKA_ERR_INVALID_COMMIT_OFFSET_SIZE;
    case ESK_ERR_UNAVAILABLE: /* Members would treat a storage error as fatal. */
    case ESK_ERR_NO_SPACE:
    case ESK_ERR_AGAIN:
    case ESK_ERR_LIMIT:
    case ESK_ERR_NO_QUORUM:
        return ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE;
    case ESK_ERR_NOT_LEADER:
    case ESK_ERR_OUTCOME_UNKNOWN:
        return ESK_KAFKA_ERR_NOT_COORDINATOR;
    default:
        return (int16_t)esk_err_kafka_code(err);
    }
}

int16_t eski_kafka_commit_topic(struct esk_kafka_call *call, const struct esk_kafka_uuid *id,
                                struct esk_slice *name) {
    if (id != nullptr) {
        struct esk_topic_view topic;
        if (!esk_kafka_find_topic_uuid(call, id->bytes, &topic)) {
            return ESK_KAFKA_ERR_UNKNOWN_TOPIC_ID;
        }
        *name = esk_arena_copy(&call->arena, topic.name);
    }
    struct esk_error error;
    enum esk_err err = esk_kafka_authorize_topic_or_view(call, *name, &error);
    return esk_kafka_fail(call, err, err == ESK_OK ? nullptr : error.text);
}

static bool add_rule(void *rules, const struct esk_acl *acl) {
    uint8_t room[ESK_TOPIC_RULE_BYTES_MAX];
    esk_texts_add(rules, esk_topic_rule_of(acl, room));
    return ((const struct esk_buffer *)rules)->size <= READABLE_BYTES_MAX;
}

/* With --allow-without-acl, adds all topics except those that ACLs keep from the caller. */
static void add_open_topics(const struct esk_kafka_call *call, struct esk_buffer *rules) {
    const struct esk_caller *caller = call->caller;
    if (!esk_acl_table_is_open(caller->acls, ESK_RESOURCE_TOPIC, esk_slice("", 0))) {
        return;
    }
    const struct esk_acl *acl;
    esk_texts_add(rules, esk_slice_text("*"));
    for (size_t at = 0; rules->size <= READABLE_BYTES_MAX &&
                        (acl = esk_acl_table_next(caller->acls, &at)) != nullptr;) {
        if (acl->resource == ESK_RESOURCE_TOPIC &&
            esk_authorize_topic(caller, call->need->topic, acl->name, nullptr) != ESK_OK) {
            struct esk_acl denied = *acl;
            denied.permission = ESK_ACL_DENY;
            (void)add_rule(rules, &denied);
        }
    }
}

struct esk_slice eski_kafka_readable(struct esk_kafka_call *call) {
    const struct esk_caller *caller = call->caller;
    const struct esk_key *key = caller->key;
    struct esk_buffer rules = {0};
    for (uint32_t i = 0; key != nullptr && i < key->about.grant_count; i++) {
        /* Every grant includes read access. */
        esk_texts_add(&rules, key->about.grants[i].prefix);
    }
    if (!caller->admin) {
        esk_caller_each_acl(caller, call->need->topic, ESK_RESOURCE_TOPIC, add_rule, &rules);
        add_open_topics(call, &rules);
    }
    /* An admin has no such grant if it is a super user, or if authentication is off. */
    if ((caller->admin && (key == nullptr || !key->admin)) || rules.size > READABLE_BYTES_MAX) {
        rules.size = 0;
        esk_texts_add(&rules, esk_slice_text("*"));
    }
    if (caller->admin) {
        /* Only a literal rule covers the offsets view. */
        (void)add_rule(&rules, &(struct esk_acl){.pattern = ESK_PATTERN_LITERAL,
                                                 .permission = ESK_ACL_ALLOW,
                                                 .name = esk_slice_text(ESK_OFFSETS_VIEW_NAME)});
    }
    return esk_buffer_move_to_arena(&rules, &call->arena);
}
