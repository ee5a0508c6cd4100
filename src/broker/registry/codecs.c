/* SPDX-License-Identifier: Apache-2.0 */
/* Shares compiled schemas between requests and threads. A shared schema retains the blocks of its
 * texts, so it outlives a permanent deletion. Two threads may compile it at the same time; the
 * first result is kept.
 *
 * Each shard caches its compiled schemas, and drops the cache when the registry changes. */
#include "base/counted_by.h"
#include "broker/registry/codecs_private.h"

#include <stdio.h>
#include <stdlib.h>

#define COMPILED_FACTOR 40 /* The memory of a compiled schema for each byte of its texts. */
#define SCHEMA_BYTES_MIN 8192

struct compiled {
    struct esk_schema_codec *codec; /* nullptr if compiling failed. */
    struct esk_error error;
};

struct eski_shared_schema {
    atomic_uint references;
    enum esk_schema_type type;
    _Atomic(struct compiled *) compiled;
    struct esk_arena names;
    struct esk_block *text;
    size_t import_count;
    struct esk_schema_reference imports[] ESK_COUNTED_BY(import_count);
};

static struct esk_block *block_of(struct esk_slice text) {
    return (struct esk_block *)((uintptr_t)text.data - offsetof(struct esk_block, data));
}

static void destroy_compiled(struct compiled *compiled) {
    if (compiled != nullptr) {
        esk_schema_codec_destroy(compiled->codec);
        free(compiled);
    }
}

void eski_shared_schema_release(struct eski_shared_schema *schema) {
    if (atomic_fetch_sub(&schema->references, 1) > 1) {
        return;
    }
    destroy_compiled(atomic_load(&schema->compiled));
    for (size_t i = 0; i < schema->import_count; i++) {
        esk_block_release(block_of(schema->imports[i].text));
    }
    esk_block_release(schema->text);
    esk_arena_fini(&schema->names);
    free(schema);
}

static struct eski_shared_schema *share(const struct esk_schemas *schemas,
                                        const struct esk_schema *version, uint64_t *bytes) {
    struct esk_schema_reference *imports;
    size_t count;
    /* A referenced version cannot be removed. Without it, the codec would name the missing type. */
    (void)esk_schemas_resolve(schemas, version->type, version->links, &imports, &count, nullptr);
    struct eski_shared_schema *schema =
        esk_alloc_zeroed(1, sizeof *schema + count * sizeof *imports);
    atomic_init(&schema->references, 1);
    schema->type = version->type;
    schema->text = esk_block_retain(version->text);
    schema->import_count = count;
    esk_arena_init(&schema->names, 0);
    *bytes += SCHEMA_BYTES_MIN + (uint64_t)COMPILED_FACTOR * version->text->size;
    for (size_t i = 0; i < count; i++) {
        schema->imports[i].name = esk_arena_copy(&schema->names, imports[i].name);
        schema->imports[i].text = imports[i].text;
        (void)esk_block_retain(block_of(imports[i].text));
        *bytes += COMPILED_FACTOR * imports[i].text.size;
    }
    free(imports);
    return schema;
}

struct eski_shared_schema *eski_shared_schema_acquire(struct esk_broker_shard *shard,
                                                      const struct esk_schema *version) {
    struct eski_shared_schema *schema =
        esk_u64_map_get(&eski_codec_cache_of(shard, false)->schemas, (uintptr_t)version->text);
    if (schema == nullptr) {
        struct eski_codec_cache *cache = eski_codec_cache_of(shard, true);
        schema = share(&shard->catalogue.schemas, version, &cache->bytes);
        esk_u64_map_put(&cache->schemas, (uintptr_t)version->text, schema);
    }
    atomic_fetch_add(&schema->references, 1);
    return schema;
}

const struct esk_schema_codec *eski_shared_schema_codec(struct eski_shared_schema *schema,
                                                        struct esk_error *error) {
    struct compiled *compiled = atomic_load(&schema->compiled);
    if (compiled == nullptr) {
        const struct esk_schema_source source = {esk_slice(schema->text->data, schema->text->size),
                                                 schema->imports, schema->import_count};
        struct compiled *own = esk_alloc_zeroed(1, sizeof *own);
        (void)esk_schema_codec_create(schema->type, source, &own->codec, &own->error);
        if (atomic_compare_exchange_strong(&schema->compiled, &compiled, own)) {
            compiled = own;
        } else {
            destroy_compiled(own);
        }
    }
    if (compiled->codec == nullptr) {
        esk_error_set(error, ESK_ERR_SCHEMA_VIOLATION, "the schema cannot be used: %.400s",
                      compiled->error.text);
    }
    return compiled->codec;
}

/* --- The cache --- */

static void destroy_cache(struct esk_schemas_cache *base) {
    struct eski_codec_cache *cache = ESK_CONTAINER(base, struct eski_codec_cache, base);
    uint64_t key;
    void *value;
    for (size_t at = 0; esk_u64_map_next(&cache->schemas, &at, &key, &value);) {
        eski_shared_schema_release(value);
    }
    for (size_t at = 0; esk_map_next(&cache->allowed, &at, nullptr, &value);) {
        eski_allowed_schemas_release(value);
    }
    esk_u64_map_fini(&cache->schemas);
    esk_map_fini(&cache->allowed);
    free(cache);
}

struct eski_codec_cache *eski_codec_cache_of(struct esk_broker_shard *shard, bool makes_room) {
    struct esk_schemas *schemas = &shard->catalogue.schemas;
    if (makes_room && schemas->cache != nullptr &&
        ESK_CONTAINER(schemas->cache, struct eski_codec_cache, base)->bytes >
            shard->broker->budgets.codec_bytes) {
        esk_schemas_drop_cache(schemas);
    }
    if (schemas->cache == nullptr) {
        struct eski_codec_cache *cache = esk_alloc_zeroed(1, sizeof *cache);
        cache->base.destroy = destroy_cache;
        esk_u64_map_init(&cache->schemas);
        esk_map_init(&cache->allowed);
        schemas->cache = &cache->base;
    }
    return ESK_CONTAINER(schemas->cache, struct eski_codec_cache, base);
}

const struct esk_subject *eski_topic_subject(const struct esk_broker_shard *shard,
                                             struct esk_slice topic, bool is_key) {
    char name[ESK_SCHEMA_SUBJECT_BYTES_MAX + 1];
    (void)snprintf(name, sizeof name, "%.*s-%s", (int)topic.size, (const char *)topic.data,
                   is_key ? "key" : "value");
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    return esk_schemas_subject(schemas, esk_schemas_unalias(schemas, esk_slice_text(name)));
}
