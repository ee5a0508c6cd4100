/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the schemas that validation allows, by their ids and GUIDs. The result is cached, so a
 * produce request pays one lookup, and a record one more. */
#include "broker/registry/codecs_private.h"

#include <stdio.h>
#include <stdlib.h>

static void add_name(struct esk_broker_shard *shard, struct eski_allowed_schemas *allowed,
                     struct esk_slice name, const struct esk_schema *version,
                     struct esk_slice record_name) {
    struct eski_allowed_version *added = esk_arena_alloc(&allowed->arena, sizeof *added);
    *added = (struct eski_allowed_version){.next = esk_map_put(&allowed->versions, name, added),
                                           .id = version->id,
                                           .record_name = record_name,
                                           .schema = eski_shared_schema_acquire(shard, version)};
}

/* The oldest version is added last, so that it is found first, as it is for decoding. */
static void add_subject(struct esk_broker_shard *shard, struct eski_allowed_schemas *allowed,
                        const struct esk_subject *subject) {
    const char *suffix = allowed->needs_record_name ? subject->name + strlen(allowed->prefix) : "";
    struct esk_slice record_name = esk_arena_copy(&allowed->arena, esk_slice_text(suffix));
    for (uint32_t i = subject->count; i-- > 0;) {
        const struct esk_schema *version = subject->versions[i];
        uint8_t name[ESK_SCHEMA_NAME_BYTES_MAX];
        if (version->is_deleted) {
            continue;
        }
        /* A client that fetched the schema by its id has the GUID of the first spelling. */
        const struct esk_schema *first = esk_schemas_find(&shard->catalogue.schemas, version->id);
        if (first != version) {
            add_name(shard, allowed, esk_schema_name_of_guid(first->guid, name), first,
                     record_name);
        }
        add_name(shard, allowed, esk_schema_name_of_guid(version->guid, name), version,
                 record_name);
        add_name(shard, allowed, esk_schema_name_of_id(version->id, name), version, record_name);
    }
}

/* Leaves out the subjects of the default strategy, which are most of a registry. */
static bool may_end_in_record_name(const struct esk_subject *subject, const char *prefix) {
    const char *last = strrchr(subject->name, '-');
    return subject->name_size > strlen(prefix) &&
           strncmp(subject->name, prefix, strlen(prefix)) == 0 &&
           (*prefix != '\0' || last == nullptr ||
            (strcmp(last, "-value") != 0 && strcmp(last, "-key") != 0));
}

static struct eski_allowed_schemas *create(struct esk_broker_shard *shard, const char *prefix,
                                           bool needs_record_name) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_subject *only =
        esk_schemas_subject(schemas, esk_schemas_unalias(schemas, esk_slice_text(prefix)));
    struct eski_allowed_schemas *allowed = esk_alloc_zeroed(1, sizeof *allowed);
    void *subject;
    atomic_init(&allowed->references, 1);
    allowed->needs_record_name = needs_record_name;
    allowed->prefix = esk_text_format("%s", prefix);
    esk_map_init(&allowed->versions);
    esk_arena_init(&allowed->arena, 0);
    if (!needs_record_name && only != nullptr) {
        add_subject(shard, allowed, only);
    }
    for (size_t at = 0;
         needs_record_name && esk_map_next(&schemas->subjects, &at, nullptr, &subject);) {
        if (may_end_in_record_name(subject, prefix)) {
            add_subject(shard, allowed, subject);
        }
    }
    return allowed;
}

struct eski_allowed_schemas *eski_allowed_schemas_acquire(struct esk_broker_shard *shard,
                                                          struct esk_slice topic,
                                                          enum eski_subject_strategy strategy,
                                                          bool is_key) {
    char prefix[ESK_SCHEMA_SUBJECT_BYTES_MAX + 1];
    prefix[0] = '\0';
    if (strategy != ESKI_BY_RECORD) {
        (void)snprintf(prefix, sizeof prefix, "%.*s-%s", (int)topic.size, (const char *)topic.data,
                       strategy != ESKI_BY_TOPIC ? ""
                       : is_key                  ? "key"
                                                 : "value");
    }
    struct eski_allowed_schemas *allowed =
        esk_map_get(&eski_codec_cache_of(shard, false)->allowed, esk_slice_text(prefix));
    if (allowed == nullptr) {
        (void)eski_codec_cache_of(shard, true);
        allowed =
            create(shard, prefix, strategy != ESKI_BY_TOPIC); /* This may replace the cache. */
        struct eski_codec_cache *cache = eski_codec_cache_of(shard, false);
        cache->bytes += sizeof *allowed + 2 * (strlen(prefix) + allowed->arena.bytes);
        esk_map_put(&cache->allowed, esk_slice_text(prefix), allowed);
    }
    atomic_fetch_add_explicit(&allowed->references, 1, memory_order_relaxed);
    return allowed;
}

void eski_allowed_schemas_release(struct eski_allowed_schemas *allowed) {
    void *first;
    if (allowed == nullptr || atomic_fetch_sub(&allowed->references, 1) > 1) {
        return;
    }
    for (size_t at = 0; esk_map_next(&allowed->versions, &at, nullptr, &first);) {
        for (const struct eski_allowed_version *each = first; each != nullptr; each = each->next) {
            eski_shared_schema_release(each->schema);
        }
    }
    esk_map_fini(&allowed->versions);
    esk_arena_fini(&allowed->arena);
    free(allowed->prefix);
    free(allowed);
}
