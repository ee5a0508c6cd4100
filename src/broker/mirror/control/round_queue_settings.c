/* SPDX-License-Identifier: Apache-2.0 */
/* Makes the settings of each queue that has a position in a copied topic equal to the source's.
 * This precedes the positions, so that no worker starts here with other limits. An unused queue has
 * settings but no position, and so no topic. Only ListConfigResources reveals it. */
#include "broker/mirror/control/commits_rpc.h"
#include "broker/mirror/control/round_private.h"

#include "broker/groups/settings.h"
#include "catalogue/settings/queue_settings.h"
#include "model/names.h"

#define PAGE_GROUPS 50
#define RESOURCE_GROUP 32
#define DYNAMIC_GROUP_CONFIG 8
#define DEAD_LETTER_TOPIC ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME

typedef struct esk_kafka_describe_configs_response_describe_configs_result description;

struct page {
    struct eski_round_call call;
    struct esk_kafka_describe_configs_request request;
    struct esk_kafka_describe_configs_request_describe_configs_resource resources[PAGE_GROUPS];
    size_t next, next_unused; /* In the round's groups, and in its unused queues. */
};

struct change {
    struct esk_consumer_group_configuration configuration;
    struct eski_round *round;
};

static void configured(struct esk_group_request *request, enum esk_err err) {
    struct eski_round *round = ESK_CONTAINER(request, struct change, configuration.request)->round;
    if (err == ESK_ERR_INVALID) {
        eski_round_object(round, ESK_WARN_GROUP, "the settings of queue '%.*s' are not copied: %s",
                          ESKI_NAME(request->group), request->error.text);
    } else if (err != ESK_OK) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE,
                        "the settings of queue '%.*s' are not copied: %s",
                        ESKI_NAME(request->group), request->error.text);
    }
    eski_round_release(round);
}

/* A mirror may write letters only to a copy. Whoever sets the topic here again takes its place. */
static void check_dead_letters(struct eski_round *round,
                               const struct esk_consumer_group_configuration *wanted) {
    const struct esk_broker_shard *shard = round->step.shard;
    const struct esk_slice topic = wanted->values[DEAD_LETTER_TOPIC], group = wanted->request.group;
    if (topic.size > 0 &&
        (wanted->is_named[DEAD_LETTER_TOPIC] || esk_dead_letters_are_mirrored(shard, group)) &&
        !esk_mirrored_letters_may_use(shard, topic)) {
        eski_round_object(round, ESK_WARN_GROUP,
                          "the dead-letter topic '%.*s' of queue '%.*s' is not copied; add it to "
                          "the mirror's topics, or create it here and set it on the queue again",
                          ESKI_NAME(topic), ESKI_NAME(group));
    }
}

static void copy_settings(struct eski_round *round, struct esk_slice group,
                          const description *described) {
    const struct esk_group_settings *local = &round->step.shard->catalogue.group_settings;
    struct change change = {{.request = {.group = group, .admin = true, .done = configured}},
                            round};
    struct esk_consumer_group_configuration *wanted = &change.configuration;
    bool differs = false, has_settings = false;
    for (int32_t i = 0; i < described->configs.count; i++) {
        auto const config = &described->configs.items[i];
        const enum esk_group_setting_id id = esk_group_setting_find(config->name);
        if (config->config_source == DYNAMIC_GROUP_CONFIG && id < ESK_GROUP_SETTING_COUNT) {
            wanted->values[id] = config->value;
            has_settings |= esk_setting_is_of_queues(id);
        }
    }
    if (esk_map_get(&round->committing_groups, group) == nullptr && !has_settings) {
        return; /* The settings are those of a consumer group. */
    }
    for (enum esk_group_setting_id id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        struct esk_slice *value = &wanted->values[id];
        wanted->is_named[id] = esk_setting_is_of_queues(id) &&
                               !esk_slice_equal(esk_group_setting_text(local, group, id), *value);
        differs |= wanted->is_named[id];
        if (wanted->is_named[id]) { /* The response is released before the change is decided. */
            *value =
                value->size > 0 ? esk_arena_copy(&round->arena, *value) : esk_slice(nullptr, 0);
        }
    }
    check_dead_letters(round, wanted);
    if (differs) {
        struct change *kept = eski_round_allocate(round, 1, sizeof(*kept));
        *kept = change;
        round->holds++;
        esk_broker_group_configure(round->step.shard, &kept->configuration);
    }
}

static void describe_next_page(struct eski_round *round, struct page *page) {
    const struct esk_mirrored_group *groups = (const void *)round->groups.data;
    int32_t count = 0;
    for (; count < PAGE_GROUPS && page->next < round->groups.size / sizeof(*groups); page->next++) {
        const struct esk_mirrored_group *group = &groups[page->next];
        if (group->is_queue && esk_map_get(&round->committing_groups, group->name) != nullptr) {
            page->resources[count].resource_type = RESOURCE_GROUP;
            page->resources[count].resource_name = group->name;
            page->resources[count++].configuration_keys.count = -1;
        }
    }
    const struct esk_slice *unused = (const void *)round->unused_queues.data;
    while (count < PAGE_GROUPS && page->next_unused < round->unused_queues.size / sizeof(*unused)) {
        page->resources[count].resource_type = RESOURCE_GROUP;
        page->resources[count].resource_name = unused[page->next_unused++];
        page->resources[count++].configuration_keys.count = -1;
    }
    page->request.resources.items = page->resources;
    page->request.resources.count = count;
    if (count > 0) {
        eski_round_send(round, &page->call);
    }
}

static void page_described(struct eski_round_call *call) {
    struct page *page = ESK_CONTAINER(call, struct page, call);
    const struct esk_kafka_describe_configs_response *response = call->call.response;
    for (int32_t i = 0; i < page->request.resources.count; i++) {
        const struct esk_slice group = page->resources[i].resource_name;
        const description absent = {.error_code = ESK_KAFKA_ERR_UNKNOWN_SERVER_ERROR};
        const description *described = &absent;
        for (int32_t r = 0; r < response->results.count; r++) {
            if (esk_slice_equal(response->results.items[r].resource_name, group)) {
                described = &response->results.items[r];
            }
        }
        if (described->error_code == 0) {
            copy_settings(call->round, group, described);
        } else if (described->error_code == ESK_KAFKA_ERR_GROUP_AUTHORIZATION_FAILED) {
            eski_round_object(
                call->round, ESK_WARN_GROUP,
                "the settings of queue '%.*s' are not copied; allow the mirror's user "
                "DescribeConfigs on the group",
                ESKI_NAME(group));
        } else {
            eski_round_fail(call->round, ESK_ERR_UNAVAILABLE,
                            "the settings of queue '%.*s' are unknown: %s", ESKI_NAME(group),
                            esk_source_refusal(described->error_code).text);
        }
    }
    describe_next_page(call->round, page);
}

void eski_round_mirror_queue_settings(struct eski_round *round) {
    struct page *page = eski_round_allocate(round, 1, sizeof(*page));
    page->call = (struct eski_round_call){.call = {.api = ESK_SOURCE_DESCRIBE_CONFIGS,
                                                   .node = ESK_SOURCE_ANY,
                                                   .request = &page->request},
                                          .respond = page_described};
    describe_next_page(round, page);
}

/* --- Unused queues --- */

/* After the first promotion, the queue's workers may have moved here, so its settings stay. */
static bool has_moved(const struct eski_round *round, struct esk_slice group) {
    return esk_mirror_has_promoted(&round->mirror) &&
           esk_map_get(&round->step.shard->catalogue.group_settings.groups, group) != nullptr;
}

static void resources_listed(struct eski_round_call *call) {
    struct eski_round *round = call->round;
    const struct esk_kafka_list_config_resources_response *response = call->call.response;
    if (response->error_code == ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED) {
        /* Most sources have no such queue, so this neither refuses nor warns in every round. */
        if (round->step.is_final) {
            round->step.warn(&round->step, ESK_WARN_GROUP,
                             "queues that have settings but no position yet cannot be listed, so "
                             "none is copied; allow the mirror's user DescribeConfigs on the "
                             "source's cluster");
        }
    } else if (response->error_code != 0) {
        eski_round_object(round, ESK_WARN_GROUP,
                          "queues that have settings but no position yet cannot be listed: %s",
                          esk_source_refusal(response->error_code).text);
    }
    for (int32_t i = 0; i < response->config_resources.count; i++) {
        struct esk_slice group = response->config_resources.items[i].resource_name;
        struct esk_error error;
        if (response->config_resources.items[i].resource_type == RESOURCE_GROUP &&
            esk_id_check(group, "its name", &error) == ESK_OK &&
            esk_mirror_patterns_match(&round->group_patterns, group) &&
            esk_map_get(&round->used_groups, group) == nullptr && !has_moved(round, group)) {
            group = esk_arena_copy(&round->arena, group);
            esk_buffer_append(&round->unused_queues, &group, sizeof group);
        }
    }
}

void eski_round_find_unused_queues(struct eski_round *round) {
    static const int8_t types[] = {RESOURCE_GROUP};
    static const struct esk_kafka_list_config_resources_request groups = {
        .resource_types = {types, 1}};
    if (round->group_patterns.included_count == 0 ||
        (round->mirror.following_count == 0 && !round->has_new_partitions) ||
        !esk_source_serves(round->step.source, ESK_SOURCE_LIST_CONFIG_RESOURCES)) {
        return;
    }
    struct eski_round_call *call = eski_round_allocate(round, 1, sizeof(*call));
    *call = (struct eski_round_call){.call = {.api = ESK_SOURCE_LIST_CONFIG_RESOURCES,
                                              .node = ESK_SOURCE_ANY,
                                              .request = &groups},
                                     .respond = resources_listed};
    eski_round_send(round, call);
}
