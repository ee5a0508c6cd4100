/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's cache of compiled schemas, and of the sets of them that validation allows. The
 * catalogue drops the whole cache whenever the registry changes, so no entry is ever out of date.
 */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/registry/records.h"

struct eski_codec_cache {
    struct esk_schemas_cache base;
    /* A text's address -> struct eski_shared_schema. The id is no key, because older releases gave
     * one id to Protobuf texts whose message indexes differ. */
    struct esk_u64_map schemas;
    struct esk_map allowed; /* prefix of subjects -> struct eski_allowed_schemas */
    uint64_t bytes;         /* An estimate of the memory of the entries. */
};
/* Returns the shard's cache. With makes_room, it is emptied first if it is full. */
struct eski_codec_cache *eski_codec_cache_of(struct esk_broker_shard *shard, bool makes_room);

/* A schema with its references, which any thread may compile, use and release. */
struct eski_shared_schema;
/* Returns a new reference to the shared form of a version. Call it in the loop. */
struct eski_shared_schema *eski_shared_schema_acquire(struct esk_broker_shard *shard,
                                                      const struct esk_schema *version);
void eski_shared_schema_release(struct eski_shared_schema *schema);
/* Returns the codec, which the first call compiles. Returns nullptr with ESK_ERR_SCHEMA_VIOLATION
 * in *error if the schema cannot be compiled. */
const struct esk_schema_codec *eski_shared_schema_codec(struct eski_shared_schema *schema,
                                                        struct esk_error *error);

/* Returns the subject TOPIC-key or TOPIC-value, or nullptr. */
const struct esk_subject *eski_topic_subject(const struct esk_broker_shard *shard,
                                             struct esk_slice topic, bool is_key);

/* --- The schemas that validation allows for a topic's keys or values (allowed.c) --- */

/* In the order of the choices in definitions/topic_settings.toml. */
enum eski_subject_strategy { ESKI_BY_TOPIC, ESKI_BY_RECORD, ESKI_BY_TOPIC_AND_RECORD };

struct eski_allowed_version {
    const struct eski_allowed_version *next; /* Another version with the same id or GUID. */
    uint32_t id;
    struct esk_slice record_name; /* The subject's name after the prefix. */
    struct eski_shared_schema *schema;
};
/* It never changes, so any thread may use and release it. */
struct eski_allowed_schemas {
    atomic_uint references;
    bool needs_record_name; /* If false, `prefix` is the whole name of the only subject. */
    char *prefix;
    struct esk_map versions; /* the name in a frame -> struct eski_allowed_version */
    struct esk_arena arena;
};
/* Returns the versions, except deleted ones, of the subjects that the strategy can yield. Call it
 * in the loop. */
struct eski_allowed_schemas *eski_allowed_schemas_acquire(struct esk_broker_shard *shard,
                                                          struct esk_slice topic,
                                                          enum eski_subject_strategy strategy,
                                                          bool is_key);
void eski_allowed_schemas_release(struct eski_allowed_schemas *allowed); /* Accepts nullptr. */
