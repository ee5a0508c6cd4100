/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the topics and groups of a promotion that no ACL matches, if the source may allow everyone
 * to use them. Kafka shows that allow.everyone.if.no.acl.found is set but hides its value, and
 * shows even that only to a user with DescribeConfigs on the cluster. */
#include "broker/mirror/control/round_private.h"

#include "base/min_max.h"
#include "broker/mirror/metadata/acl_names.h"
#include "security/acl_table.h"

#include <stdio.h>

#define RESOURCE_BROKER 4
#define SETTING "allow.everyone.if.no.acl.found"

struct probe {
    struct eski_round_call call;
    struct esk_kafka_describe_configs_request request;
    struct esk_kafka_describe_configs_request_describe_configs_resource broker;
    struct esk_slice key;
    char node[sizeof "-2147483648"];
};

/* Names those of `names` that no ACL of this type matches, and frees them. */
static void name_unmatched(struct eski_round *round, enum esk_acl_resource resource,
                           struct esk_acl_names *names) {
    const char *type = esk_acl_value_name(ESK_ACL_FIELD_RESOURCE, (int)resource);
    const struct esk_acl_name_range all = esk_acl_names_all(names);
    /* For each position, the number of following names that some ACL matches. */
    size_t *runs = eski_round_allocate(round, all.count + 1, sizeof(*runs));
    const struct esk_acl *acl;
    for (size_t at = 0; (acl = esk_acl_table_next(round->step.shard->catalogue.acls.table, &at));) {
        const struct esk_acl_name_range range = esk_acl_names_match(names, acl);
        if (acl->resource == resource && range.count > runs[range.first - all.first]) {
            runs[range.first - all.first] = range.count;
        }
    }
    for (size_t i = 0, matched_end = 0; i < all.count; i++) {
        const struct esk_slice name = all.first[i];
        matched_end = ESK_MAX(i + runs[i], matched_end);
        if (i >= matched_end) {
            bool is_quotable = name.size <= 120 && memchr(name.data, '\'', name.size) == nullptr &&
                               !esk_slice_equal(name, esk_slice_text("*"));
            const struct esk_slice argument = is_quotable ? name : esk_slice_text("NAME");
            round->step.warn(
                &round->step, ESK_WARN_NO_ACL,
                "%s '%.*s' has no ACL, so Esker refuses it even if the source has " SETTING
                "; to open it, run: esk acl add --allow-principal 'User:*' --operation All --%s "
                "'%.*s'",
                type, ESKI_NAME(name), type, ESKI_NAME(argument));
        }
    }
    esk_acl_names_fini(names);
}

static bool may_allow_everyone(const struct esk_kafka_describe_configs_response *response) {
    if (response->results.count != 1 || response->results.items->error_code != 0) {
        return true;
    }
    for (int32_t i = 0; i < response->results.items->configs.count; i++) {
        auto const config = &response->results.items->configs.items[i];
        if (esk_slice_equal(config->name, esk_slice_text(SETTING))) {
            return !esk_slice_equal(config->value, esk_slice_text("false"));
        }
    }
    return false;
}

static void described(struct eski_round_call *call) {
    struct eski_round *round = call->round;
    struct esk_acl_names topics = {0}, groups = {0};
    struct esk_slice name;
    void *value;
    if (!may_allow_everyone(call->call.response)) {
        return;
    }
    for (size_t i = 0; i < round->table.count; i += round->table.rows[i].partition_count) {
        esk_acl_names_add(&topics, esk_slice_text(round->table.rows[i].topic));
    }
    for (size_t at = 0; esk_map_next(&round->committing_groups, &at, &name, &value);) {
        esk_acl_names_add(&groups, name);
    }
    name_unmatched(round, ESK_RESOURCE_TOPIC, &topics);
    name_unmatched(round, ESK_RESOURCE_GROUP, &groups);
}

void eski_round_find_open_names(struct eski_round *round) {
    if (!round->mirror.settings.acls) {
        if (round->is_dry_run && round->mirror.settings.credentials.size > 0) {
            round->step.warn(
                &round->step, ESK_WARN_ACL,
                "the source's ACLs and users are not examined; to copy its ACLs, set acls to true");
        }
        return;
    }
    if (round->step.has_acl_error) {
        return; /* The source may have ACLs that are missing here. */
    }
    struct probe *probe = eski_round_allocate(round, 1, sizeof(*probe));
    int32_t node = round->metadata->brokers.items[0].node_id;
    snprintf(probe->node, sizeof probe->node, "%d", node);
    probe->key = esk_slice_text(SETTING);
    probe->broker.resource_type = RESOURCE_BROKER;
    probe->broker.resource_name = esk_slice_text(probe->node);
    probe->broker.configuration_keys.items = &probe->key;
    probe->broker.configuration_keys.count = 1;
    probe->request.resources.items = &probe->broker;
    probe->request.resources.count = 1;
    probe->call = (struct eski_round_call){
        .call = {.api = ESK_SOURCE_DESCRIBE_CONFIGS, .node = node, .request = &probe->request},
        .respond = described};
    eski_round_send(round, &probe->call);
}
