/* SPDX-License-Identifier: Apache-2.0 */
/* Checks keys and values for the topic settings schema_validation and key_schema_validation. */
#include "broker/registry/codecs_private.h"

#include "broker/access/caller.h"

#include <stdlib.h>

struct rule {
    struct eski_allowed_schemas *allowed; /* nullptr if validation is off. */
    bool is_full;
    /* The schema may be another tenant's, whose field names a reason would reveal. */
    bool hides_reasons;
};

struct esk_schema_validator {
    struct rule rules[2]; /* Indexed by is_key. */
};

bool esk_schema_is_expected(struct esk_broker_shard *shard, struct esk_slice topic,
                            const struct esk_topic_config *config, bool is_key) {
    unsigned mode = is_key ? config->key_schema_validation : config->schema_validation;
    unsigned strategy = is_key ? config->key_subject_name_strategy : config->subject_name_strategy;
    return mode != ESK_VALIDATION_OFF || strategy != ESKI_BY_TOPIC ||
           esk_subject_version(eski_topic_subject(shard, topic, is_key), 0, false) != nullptr;
}

struct esk_schema_validator *esk_schema_validator_acquire(struct esk_broker_shard *shard,
                                                          struct esk_slice topic,
                                                          const struct esk_topic_config *config) {
    const unsigned modes[] = {config->schema_validation, config->key_schema_validation};
    const unsigned strategies[] = {config->subject_name_strategy,
                                   config->key_subject_name_strategy};
    if (modes[0] == ESK_VALIDATION_OFF && modes[1] == ESK_VALIDATION_OFF) {
        return nullptr;
    }
    struct esk_schema_validator *validator = esk_alloc_zeroed(1, sizeof *validator);
    for (size_t is_key = 0; is_key < 2; is_key++) {
        if (modes[is_key] != ESK_VALIDATION_OFF) {
            validator->rules[is_key] = (struct rule){
                .allowed = eski_allowed_schemas_acquire(shard, topic, strategies[is_key], is_key),
                .is_full = modes[is_key] == ESK_VALIDATION_FULL,
                .hides_reasons =
                    strategies[is_key] == ESKI_BY_RECORD && esk_broker_auth_required(shard),
            };
        }
    }
    return validator;
}

void esk_schema_validator_release(struct esk_schema_validator *validator) {
    if (validator != nullptr) {
        eski_allowed_schemas_release(validator->rules[0].allowed);
        eski_allowed_schemas_release(validator->rules[1].allowed);
        free(validator);
    }
}

static bool needs_codec(const struct rule *rule) {
    return rule->allowed != nullptr && (rule->is_full || rule->allowed->needs_record_name);
}

bool esk_schema_validator_needs_helper(const struct esk_schema_validator *validator) {
    return validator != nullptr &&
           (needs_codec(&validator->rules[0]) || needs_codec(&validator->rules[1]));
}

bool esk_schema_validator_accepts_id(const struct esk_schema_validator *validator, uint32_t id) {
    const struct rule *values = &validator->rules[0];
    uint8_t name[ESK_SCHEMA_NAME_BYTES_MAX];
    return validator->rules[1].allowed == nullptr && !needs_codec(values) &&
           esk_map_get(&values->allowed->versions, esk_schema_name_of_id(id, name)) != nullptr;
}

/* Without a workspace, the record's name is not checked. */
static const struct eski_allowed_version *find(const struct eski_allowed_schemas *allowed,
                                               struct esk_schema_workspace *workspace,
                                               const struct esk_schema_frame *frame) {
    const struct eski_allowed_version *version = esk_map_get(&allowed->versions, frame->name);
    for (; version != nullptr && allowed->needs_record_name && workspace != nullptr;
         version = version->next) {
        const struct esk_schema_codec *codec = eski_shared_schema_codec(version->schema, nullptr);
        if (codec != nullptr && esk_slice_equal(esk_schema_record_name(codec, workspace, frame),
                                                version->record_name)) {
            break;
        }
    }
    return version;
}

static enum esk_err check_payload(const struct rule *rule,
                                  const struct eski_allowed_version *version,
                                  struct esk_schema_workspace *workspace,
                                  const struct esk_schema_frame *frame, struct esk_error *error) {
    const struct esk_schema_codec *codec = eski_shared_schema_codec(version->schema, error);
    if (codec != nullptr && esk_schema_read(codec, workspace, frame, nullptr, error) == ESK_OK) {
        return ESK_OK;
    }
    if (rule->hides_reasons) {
        return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION, "does not fit schema %u", version->id);
    }
    esk_wrap(error, "does not fit schema %u", version->id);
    return ESK_ERR_SCHEMA_VIOLATION;
}

enum esk_err esk_schema_validator_check(const struct esk_schema_validator *validator,
                                        struct esk_schema_workspace *workspace,
                                        struct esk_schema_part part, struct esk_error *error) {
    const struct rule *rule = &validator->rules[part.is_key];
    struct esk_schema_frame frame;
    char name[ESK_SCHEMA_FRAME_TEXT_BYTES];
    if (rule->allowed == nullptr || part.bytes.data == nullptr) {
        return ESK_OK;
    }
    const char *suffix = rule->allowed->needs_record_name ? "<record name>" : "";
    enum esk_err err = esk_schema_frame_read(part, &frame, error);
    if (err == ESK_ERR_NOT_FOUND) {
        return esk_fail(
            error, ESK_ERR_SCHEMA_VIOLATION,
            "has no schema id, but %sschema_validation requires one of the subject '%s%s'",
            part.is_key ? "key_" : "", rule->allowed->prefix, suffix);
    }
    if (err) {
        return err;
    }
    const struct eski_allowed_version *version = find(rule->allowed, workspace, &frame);
    if (version == nullptr) {
        return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION,
                        "the schema %s is not registered under the subject '%s%s'",
                        esk_schema_frame_text(&frame, name), rule->allowed->prefix, suffix);
    }
    return workspace != nullptr && rule->is_full
               ? check_payload(rule, version, workspace, &frame, error)
               : ESK_OK;
}

const char *esk_schema_validator_refused_part(const struct esk_schema_validator *validator,
                                              struct esk_schema_workspace *workspace,
                                              const struct esk_record *record,
                                              struct esk_error *error) {
    for (size_t is_key = 2; is_key-- > 0;) {
        if (validator->rules[is_key].allowed != nullptr &&
            esk_schema_validator_check(validator, workspace, esk_schema_part_of(record, is_key),
                                       error) != ESK_OK) {
            return is_key ? "key" : "value";
        }
    }
    return nullptr;
}
