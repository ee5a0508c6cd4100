/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, configures and grows the copies of the source's topics, one page of topics at a time. A
 * topic that the source has deleted or re-created is left as it is; its partitions report that. */
#include "broker/mirror/control/round_private.h"

#include "broker/topics/mirrored.h"

#include <stdcountof.h>
#include <stdlib.h>

#define PAGE_TOPICS 64
#define RESOURCE_TOPIC 2
#define OWN_KEYS 3

typedef struct esk_kafka_describe_configs_response_describe_configs_result description;

/* The settings that only an Esker source reports, and only if the request names them. */
struct own_settings {
    int partitioner;      /* -1 if unknown. */
    bool has_partitioner; /* The source has reported it. */
    bool is_known;
    bool seals_expired;
    struct esk_slice lines; /* ESK_SETTINGS_CONFIG; its data is nullptr if the source lacks it. */
};

/* A page is described twice, first to learn the own settings of an Esker source. */
struct page {
    struct eski_round_call call;
    struct esk_kafka_describe_configs_request request;
    struct esk_kafka_describe_configs_request_describe_configs_resource resources[PAGE_TOPICS];
    struct esk_slice own_keys[OWN_KEYS];
    struct own_settings own[PAGE_TOPICS];
    size_t position;        /* In the source's topics, if the round covers all. */
    struct esk_slice names; /* The remaining chosen topics otherwise. */
    unsigned change_count;
};

struct topic_change {
    struct esk_topic_operation operation;
    struct esk_topic_config_change config;
    struct page *page;
};

static bool is_internal(const eski_source_topic *topic) {
    static const char *const names[] = {"__consumer_offsets", "__transaction_state",
                                        "__share_group_state", "__cluster_metadata",
                                        "__remote_log_metadata"};
    bool is_named = false;
    for (size_t i = 0; i < countof(names); i++) {
        is_named |= esk_slice_equal(topic->name, esk_slice_text(names[i]));
    }
    return is_named || topic->is_internal;
}

/* A copy from another cluster must not be deleted, and this cluster will never get the records. */
static void report_taken_name(struct eski_round *round, const eski_source_topic *original) {
    const struct esk_catalogue *catalogue = &round->step.shard->catalogue;
    const struct esk_topic *topic = esk_catalogue_find(catalogue, original->name);
    const struct esk_mirror *other = esk_mirrors_find_id(&catalogue->mirrors, topic->mirror_id);
    if (other == nullptr) {
        eski_round_object(round, ESK_WARN_NAME_TAKEN,
                          "topic '%s' is not copied, because a local topic has that name; exclude "
                          "it from the mirror, or delete the local topic with its records",
                          topic->name);
        return;
    }
    const bool is_lost = round->mirror.settings.phase == ESK_MIRROR_FOLLOWING &&
                         !esk_slice_equal(other->settings.source_cluster_id,
                                          esk_slice_text(round->metadata_call.cluster_id));
    eski_round_object(round,
                      is_lost && !round->step.is_final ? ESK_WARN_FAILED : ESK_WARN_NAME_TAKEN,
                      "topic '%s' is not copied, because the copy of mirror '%.*s' has that name; "
                      "exclude it from this mirror, or give each source's topic its own name",
                      topic->name, ESKI_NAME(other->settings.name));
}

/* Returns whether a topic that has no copy should get one. Otherwise says why not, unless the
 * mirror's patterns leave it out. */
static bool needs_copy(struct eski_round *round, const eski_source_topic *original) {
    const struct esk_catalogue *catalogue = &round->step.shard->catalogue;
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&catalogue->mirrors, round->step.mirror_id);
    const struct esk_slice name = original->name;
    const char *reason = nullptr;
    if (is_internal(original) || !esk_mirror_patterns_match(&round->topic_patterns, name)) {
        return false;
    }
    if (!esk_mirror_patterns_match_topic(&round->topic_patterns, name)) {
        reason = "it begins with __; add a pattern that begins with __ too, or exclude the topic";
    } else if (mirror != nullptr && esk_map_get(&mirror->retired, name) != nullptr) {
        reason = "it was promoted and then deleted here; create another mirror to copy it again";
    } else if (esk_catalogue_find(catalogue, name) != nullptr) {
        report_taken_name(round, original);
        return false;
    } else if (round->mirror.settings.phase != ESK_MIRROR_FOLLOWING) {
        reason = "the mirror has been promoted; change its patterns to copy further topics";
    }
    if (reason != nullptr) {
        round->step.warn(&round->step, ESK_WARN_TOPIC, "topic '%.*s' is not copied, because %s",
                         ESKI_NAME(name), reason);
    }
    return reason == nullptr;
}

struct ending {
    struct esk_change change;
    struct eski_round *round;
};

static enum esk_err decide_ending(struct esk_change *change, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *) {
    const struct eski_round *round = ESK_CONTAINER(change, struct ending, change)->round;
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&catalogue->mirrors, round->step.mirror_id);
    if (mirror != nullptr && mirror->payload == round->mirror.payload &&
        esk_mirror_is_switched(mirror)) {
        *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_SWITCHED,
                                               .mirror_switched = {round->step.mirror_id,
                                                                   ESK_MIRROR_PROMOTED, true,
                                                                   esk_slice_text("")}};
    }
    return ESK_OK;
}

static void ended(struct esk_change *change, enum esk_err err) {
    struct eski_round *round = ESK_CONTAINER(change, struct ending, change)->round;
    if (err != ESK_OK) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE, "%s", change->error.text);
    }
    eski_round_release(round);
}

/* The last promotion usually ends a mirror. It has not if release 0.4 promoted the topics by name,
 * or if the last unpromoted copy was deleted. */
void eski_round_find_new_topics(struct eski_round *round) {
    const struct esk_catalogue *catalogue = &round->step.shard->catalogue;
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&catalogue->mirrors, round->step.mirror_id);
    bool has_work = false;
    struct esk_slice name;
    void *original;
    round->step.has_new_topics = false;
    if (mirror == nullptr || round->mirror.settings.phase != ESK_MIRROR_FOLLOWING) {
        return;
    }
    for (size_t at = 0; esk_map_next(&round->source_topics, &at, &name, &original);) {
        const struct esk_topic *topic = esk_catalogue_find(catalogue, name);
        if ((topic == nullptr || topic->mirror_id != round->step.mirror_id) &&
            !is_internal(original) && esk_map_get(&mirror->retired, name) == nullptr &&
            esk_mirror_patterns_match_topic(&round->topic_patterns, name)) {
            has_work = true;
            round->step.has_new_topics |= topic == nullptr;
        }
    }
    if (!has_work && !round->step.is_final && esk_mirror_is_switched(mirror)) {
        struct ending *ending = eski_round_allocate(round, 1, sizeof(*ending));
        *ending = (struct ending){
            {.decide = decide_ending, .done = ended, .reach = ESK_REACH_THIS_NODE}, round};
        round->holds++;
        esk_change_submit(round->step.shard, &ending->change);
    }
}

/* A promotion that names the last topics ends the mirror, so it must look at all the others. */
static void check_unchosen(struct eski_round *round) {
    const struct esk_catalogue *catalogue = &round->step.shard->catalogue;
    size_t chosen_count = 0;
    void *original;
    for (size_t i = 0; i < round->table.count; i += round->table.rows[i].partition_count) {
        chosen_count += round->table.rows[i].phase == ESK_MIRROR_FOLLOWING;
    }
    round->has_pending_topics = chosen_count < round->mirror.following_count;
    if (round->has_pending_topics) {
        return;
    }
    struct esk_slice name;
    for (size_t at = 0; esk_map_next(&round->source_topics, &at, &name, &original);) {
        const struct esk_topic *topic = esk_catalogue_find(catalogue, name);
        if (topic == nullptr || topic->mirror_id != round->step.mirror_id) {
            round->has_pending_topics |= needs_copy(round, original);
        }
    }
}

static bool is_copied(struct eski_round *round, const eski_source_topic *original) {
    const struct esk_slice name = original->name;
    const struct esk_topic *topic = esk_catalogue_find(&round->step.shard->catalogue, name);
    if (topic != nullptr && topic->mirror_id == round->step.mirror_id) {
        return esk_topic_is_following(topic) && eski_round_original(round, topic->topic_id);
    }
    if (!needs_copy(round, original)) {
        return false;
    }
    if (round->step.may_lack_denials) {
        round->step.warn(&round->step, ESK_WARN_TOPIC,
                         "topic '%.*s' is not copied until the source's ACLs are", ESKI_NAME(name));
        return false;
    }
    if (original->error_code != 0) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE, "topic '%.*s' is not copied: %s",
                        ESKI_NAME(name), esk_source_refusal(original->error_code).text);
    }
    return original->error_code == 0;
}

static const eski_source_topic *next_topic(struct eski_round *round, struct page *page) {
    void *topic = nullptr;
    if (round->chosen.size == 0) {
        return esk_map_next(&round->source_topics, &page->position, nullptr, &topic) ? topic
                                                                                     : nullptr;
    }
    for (struct esk_slice name; topic == nullptr && esk_mirror_list_next(&page->names, &name);) {
        topic = esk_map_get(&round->source_topics, name);
    }
    return topic;
}

static void send_page(struct eski_round *round, struct page *page, bool asks_own) {
    for (int32_t i = 0; i < page->request.resources.count; i++) {
        page->resources[i].configuration_keys.items = asks_own ? page->own_keys : nullptr;
        page->resources[i].configuration_keys.count = asks_own ? OWN_KEYS : -1;
    }
    eski_round_send(round, &page->call);
}

static void describe_next_page(struct eski_round *round, struct page *page) {
    int32_t count = 0;
    for (const eski_source_topic *topic;
         count < PAGE_TOPICS && (topic = next_topic(round, page));) {
        if (is_copied(round, topic)) {
            page->resources[count].resource_type = RESOURCE_TOPIC;
            page->resources[count].resource_name = topic->name;
            page->own[count++] = (struct own_settings){.partitioner = -1};
        }
    }
    page->request.resources.items = page->resources;
    page->request.resources.count = count;
    if (count > 0) {
        send_page(round, page, true);
    }
}

static void topic_changed(struct esk_topic_operation *operation, enum esk_err err) {
    struct topic_change *change = ESK_CONTAINER(operation, struct topic_change, operation);
    struct eski_round *round = change->page->call.round;
    if (err != ESK_OK) {
        bool is_refusal = err == ESK_ERR_INVALID || err == ESK_ERR_POLICY;
        eski_round_fail(round, is_refusal ? ESK_ERR_CONFLICT : ESK_ERR_UNAVAILABLE,
                        "topic '%.*s' cannot be made equal to the source's: %s",
                        ESKI_NAME(operation->name), operation->error.text);
    } else if (operation->partition_count > operation->partition_count_before) {
        round->has_new_partitions = true;
    }
    if (--change->page->change_count == 0) {
        describe_next_page(round, change->page);
    }
    free(change);
    eski_round_release(round);
}

static void submit(const struct topic_change *prepared,
                   void (*start)(struct esk_broker_shard *shard,
                                 struct esk_topic_operation *operation)) {
    struct eski_round *round = prepared->page->call.round;
    struct topic_change *change = esk_alloc(sizeof(*change));
    *change = *prepared;
    change->operation.config = &change->config;
    change->page->change_count++;
    round->holds++;
    start(round->step.shard, &change->operation);
}

/* Returns the value of the named config, whose data is nullptr if the source did not report it. */
static struct esk_slice value_of(const description *described, const char *name) {
    for (int32_t i = 0; i < described->configs.count; i++) {
        if (esk_slice_equal(described->configs.items[i].name, esk_slice_text(name))) {
            return described->configs.items[i].value;
        }
    }
    return esk_slice(nullptr, 0);
}

static struct own_settings read_own_settings(struct eski_round *round,
                                             const description *described) {
    const struct esk_slice lines = value_of(described, ESK_SETTINGS_CONFIG);
    const struct esk_slice partitioner = value_of(described, ESK_PARTITIONER_CONFIG);
    union esk_setting_value value = {.number = ESK_PARTITIONER_MURMUR2};
    if (described->error_code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION ||
        (partitioner.data != nullptr &&
         !esk_setting_parse(ESK_SETTING_PARTITIONER, partitioner, &value))) {
        return (struct own_settings){.partitioner = -1};
    }
    return (struct own_settings){
        .partitioner = (int)value.number,
        .has_partitioner = partitioner.data != nullptr,
        .lines = lines.size > 0 ? esk_arena_copy(&round->arena, lines)
                                : esk_slice(lines.data ? "" : nullptr, 0),
        .is_known = described->error_code == 0,
        .seals_expired =
            partitioner.data == nullptr ||
            esk_slice_equal(value_of(described, ESK_SEAL_EXPIRED_CONFIG), esk_slice_text("true")),
    };
}

static void copy_topic(struct page *page, const description *described, struct own_settings own) {
    struct eski_round *round = page->call.round;
    const eski_source_topic *original =
        esk_map_get(&round->source_topics, described->resource_name);
    const struct esk_topic *topic =
        esk_catalogue_find(&round->step.shard->catalogue, original->name);
    struct topic_change change = {
        .operation = {.name = original->name,
                      .partition_count = (uint32_t)original->partitions.count,
                      .mirror_id = round->step.mirror_id,
                      .done = topic_changed},
        .page = page};
    if (described->error_code == ESK_KAFKA_ERR_TOPIC_AUTHORIZATION_FAILED) {
        eski_round_fail(round, ESK_ERR_CONFLICT,
                        "the settings of topic '%.*s' are not copied: the mirror's user needs "
                        "DescribeConfigs on it",
                        ESKI_NAME(original->name));
    } else if (described->error_code != 0) {
        eski_round_fail(round, ESK_ERR_UNAVAILABLE, "the settings of topic '%.*s' are unknown: %s",
                        ESKI_NAME(original->name), esk_source_refusal(described->error_code).text);
        return;
    }
    if (topic == nullptr && own.partitioner < 0) {
        eski_round_fail(
            round, ESK_ERR_UNAVAILABLE,
            "topic '%.*s' is not copied yet, because it is new on the source; wait a few seconds",
            ESKI_NAME(original->name));
        return;
    }
    eski_round_translate_settings(round, described, own.lines, &change.config);
    if (own.is_known ? own.seals_expired : topic != nullptr && topic->config.seal_expired) {
        esk_broker_give_seal_expired(&change.config.values);
    }
    if (topic == nullptr) {
        memcpy(change.operation.source_uuid.bytes, original->topic_id.bytes, ESK_UUID_BYTES);
        esk_setting_give(&change.config.values, ESK_SETTING_PARTITIONER, own.partitioner);
        change.config.values.adopts_partitioner = !own.has_partitioner;
        submit(&change, esk_broker_topic_create);
        return;
    }
    if (own.has_partitioner && own.partitioner != (int)topic->config.partitioner) {
        esk_setting_give(&change.config.values, ESK_SETTING_PARTITIONER, own.partitioner);
        change.config.may_change_fixed = true; /* The original has adopted a partitioner. */
    }
    if (described->error_code == 0 &&
        (change.config.may_change_fixed ||
         esk_mirrored_settings_compare(esk_topic_stored_settings(topic), &change.config.values,
                                       change.config.reset) != ESK_SETTING_COUNT)) {
        submit(&change, esk_broker_topic_configure);
    }
    if (change.operation.partition_count > topic->groups.count) {
        submit(&change, esk_broker_topic_grow);
    }
}

static void page_described(struct eski_round_call *call) {
    struct page *page = ESK_CONTAINER(call, struct page, call);
    const struct esk_kafka_describe_configs_response *response = call->call.response;
    bool has_own = page->resources[0].configuration_keys.count > 0;
    for (int32_t i = 0; i < page->request.resources.count; i++) {
        const struct esk_slice name = page->resources[i].resource_name;
        int32_t at = 0;
        while (at < response->results.count &&
               !esk_slice_equal(response->results.items[at].resource_name, name)) {
            at++;
        }
        if (at < response->results.count && has_own) {
            page->own[i] = read_own_settings(call->round, &response->results.items[at]);
        } else if (at < response->results.count) {
            copy_topic(page, &response->results.items[at], page->own[i]);
        } else {
            eski_round_fail(call->round, ESK_ERR_UNAVAILABLE,
                            "the source did not describe topic '%.*s'; check the source's brokers "
                            "if this lasts",
                            ESKI_NAME(name));
        }
    }
    if (has_own) {
        send_page(call->round, page, false);
    } else if (page->change_count == 0) {
        describe_next_page(call->round, page);
    }
}

void eski_round_mirror_topics(struct eski_round *round) {
    struct page *page = eski_round_allocate(round, 1, sizeof(*page));
    if (strcmp(round->metadata_call.cluster_id, esk_broker_cluster_id(round->step.shard)) == 0) {
        round->step.warn(&round->step, ESK_WARN_OTHER,
                         "the source has this cluster's own id; check that "
                         "bootstrap_servers names another cluster");
    }
    if (round->chosen.size > 0 && round->table.count > 0) {
        check_unchosen(round);
    }
    uint64_t warning_count = esk_mirror_warnings_count(&round->warnings);
    page->names = round->chosen;
    page->own_keys[0] = esk_slice_text(ESK_PARTITIONER_CONFIG);
    page->own_keys[1] = esk_slice_text(ESK_SEAL_EXPIRED_CONFIG);
    page->own_keys[2] = esk_slice_text(ESK_SETTINGS_CONFIG);
    page->call = (struct eski_round_call){.call = {.api = ESK_SOURCE_DESCRIBE_CONFIGS,
                                                   .node = ESK_SOURCE_ANY,
                                                   .request = &page->request},
                                          .respond = page_described};
    describe_next_page(round, page);
    if (page->request.resources.count == 0 &&
        warning_count == esk_mirror_warnings_count(&round->warnings) &&
        round->mirror.following_count + round->mirror.promoted_count == 0) {
        round->step.warn(&round->step, ESK_WARN_TOPIC, ESKI_NO_TOPIC);
    }
}
