/* SPDX-License-Identifier: Apache-2.0 */
/* Applies the registry's schemas to records. Only a shard's loop can read the catalogue, and only a
 * helper thread may decode. The loop therefore collects the schemas that a request needs, in a
 * validator or a schema set, which a helper thread then uses. Both keep their schemas alive.
 *
 * The subjects of a topic are TOPIC-value and TOPIC-key. */
#pragma once

#include "base/map.h"
#include "platform/platform.h"
#include "schema/codec.h"

struct esk_broker_shard;
struct esk_caller;
struct esk_topic_config;

/* --- The topic settings schema_validation and key_schema_validation (validator.c) --- */

/* In the order of the choices in definitions/topic_settings.toml. */
enum esk_schema_validation { ESK_VALIDATION_OFF, ESK_VALIDATION_ID, ESK_VALIDATION_FULL };

/* Returns whether the topic has a subject for its keys or values, or settings that imply schemas.
 * Call it in the loop. */
bool esk_schema_is_expected(struct esk_broker_shard *shard, struct esk_slice topic,
                            const struct esk_topic_config *config, bool is_key);

/* A topic's settings, and the schemas that they allowed when the validator was acquired. */
struct esk_schema_validator;

/* Returns the topic's validator, or nullptr if validation is off. Call it in the loop. Any thread
 * may use and release the result. */
struct esk_schema_validator *esk_schema_validator_acquire(struct esk_broker_shard *shard,
                                                          struct esk_slice topic,
                                                          const struct esk_topic_config *config);
void esk_schema_validator_release(struct esk_schema_validator *validator); /* Accepts nullptr. */
/* Returns whether a check without a workspace is incomplete. Accepts nullptr. */
bool esk_schema_validator_needs_helper(const struct esk_schema_validator *validator);
/* Returns whether every record without headers passes if its value begins with this id. */
bool esk_schema_validator_accepts_id(const struct esk_schema_validator *validator, uint32_t id);
/* Checks that a key or value is null or names an allowed schema. With a workspace, which only a
 * helper thread may pass, also checks the record's name and the payload as the settings require.
 * Returns ESK_ERR_SCHEMA_VIOLATION with the reason. `error` may be nullptr. */
enum esk_err esk_schema_validator_check(const struct esk_schema_validator *validator,
                                        struct esk_schema_workspace *workspace,
                                        struct esk_schema_part part, struct esk_error *error);
/* Checks both parts. Returns "key" or "value" with the reason in *error, or nullptr if both pass.
 */
const char *esk_schema_validator_refused_part(const struct esk_schema_validator *validator,
                                              struct esk_schema_workspace *workspace,
                                              const struct esk_record *record,
                                              struct esk_error *error);

/* --- Decoding and encoding for a caller (schema_set.c) --- */

/* The schemas that one request may use, with a workspace. One thread at a time may use a set. */
struct esk_schema_set {
    struct esk_broker_shard *shard;
    const struct esk_caller *caller;
    struct esk_slice topic; /* Borrowed. The caller's access to the topic is already checked. */
    struct esk_schema_workspace workspace;
    /* Internal state: */
    struct esk_map schemas[2]; /* For values and for keys, by the name in a frame. */
    uint32_t refused_count;
    struct esk_mail mail;
    void (*work)(struct esk_schema_set *set);
    void (*done)(struct esk_schema_set *set);
};
/* Releases the schemas and the workspace. The set can be used again, and may be all zeros. */
void esk_schema_set_clear(struct esk_schema_set *set);

/* Adds a schema if it belongs to one of the topic's subjects, or if the caller may read it. Any
 * other id counts as unknown, and false is returned. Call this and the next two in the loop. */
bool esk_schema_set_add(struct esk_schema_set *set, bool is_key, uint32_t id);
/* Adds the schema that a key or value names, if it is framed. */
void esk_schema_set_add_framed(struct esk_schema_set *set, struct esk_schema_part part);
/* Adds the newest version of TOPIC-key or TOPIC-value, and returns its id, or 0 if there is none.
 */
uint32_t esk_schema_set_add_newest(struct esk_schema_set *set, bool is_key);

/* Runs `work` on a helper thread, and then `done` in the loop. */
void esk_schema_set_run(struct esk_schema_set *set, void (*work)(struct esk_schema_set *set),
                        void (*done)(struct esk_schema_set *set));
/* Appends a key or value as JSON, and stores its schema's id. Returns ESK_ERR_NOT_FOUND, without a
 * message, if it is not framed, and ESK_ERR_SCHEMA_VIOLATION if it cannot be decoded. Call it on a
 * helper thread. */
enum esk_err esk_schema_set_decode(struct esk_schema_set *set, struct esk_schema_part part,
                                   struct esk_buffer *out, uint32_t *id, struct esk_error *error);
/* Appends a JSON text as a framed key or value; see esk_schema_encode. Returns
 * ESK_ERR_SCHEMA_VIOLATION if it does not fit. Call it on a helper thread. */
enum esk_err esk_schema_set_encode(struct esk_schema_set *set, bool is_key, uint32_t id,
                                   struct esk_slice json, struct esk_slice message,
                                   struct esk_buffer *out, struct esk_error *error);
