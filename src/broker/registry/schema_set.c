/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the schemas that a caller may use for a topic's records, and decodes and encodes with
 * them. A schema that the caller may not use gives the same error as one that does not exist, so
 * writing a record with another tenant's schema id reveals nothing about that schema. */
#include "broker/access/authorizer.h"
#include "broker/registry/codecs_private.h"
#include "broker/registry/denials.h"
#include "broker/registry/schemas.h"

#include <stdlib.h>

/* Refusing a schema searches all references of the registry, in the loop. After this many refusals,
 * a set takes only the schemas of its topic's subjects. */
#define REFUSALS_MAX 100

struct member {
    uint32_t id;
    struct eski_shared_schema *schema; /* nullptr if the caller may not use it. */
};

void esk_schema_set_clear(struct esk_schema_set *set) {
    void *value;
    for (size_t is_key = 0; is_key < 2; is_key++) {
        for (size_t at = 0; esk_map_next(&set->schemas[is_key], &at, nullptr, &value);) {
            struct member *member = value;
            if (member->schema != nullptr) {
                eski_shared_schema_release(member->schema);
            }
            free(member);
        }
        esk_map_fini(&set->schemas[is_key]);
    }
    esk_schema_workspace_fini(&set->workspace);
    set->refused_count = 0;
}

/* Reading a topic gives the right to its own subjects, but not to those behind an alias. */
static bool is_own(const struct esk_schema_set *set, const struct esk_subject *subject,
                   const struct esk_subject *of_topic, const char *suffix) {
    return subject == of_topic && subject->name_size == set->topic.size + strlen(suffix) &&
           memcmp(subject->name, set->topic.data, set->topic.size) == 0 &&
           strcmp(subject->name + set->topic.size, suffix) == 0;
}

static bool may_use(struct esk_schema_set *set, const struct esk_schema_view *view) {
    const struct esk_subject *values = eski_topic_subject(set->shard, set->topic, false);
    const struct esk_subject *keys = eski_topic_subject(set->shard, set->topic, true);
    for (const struct esk_schema *at = view->schema; at != nullptr; at = at->next_same) {
        if ((is_own(set, at->subject, values, "-value") ||
             is_own(set, at->subject, keys, "-key")) &&
            !esk_caller_is_denied_subject_itself(
                set->caller, esk_slice(at->subject->name, at->subject->name_size))) {
            return true;
        }
    }
    bool may = set->refused_count < REFUSALS_MAX &&
               esk_broker_schema_may_read_id(set->shard, set->caller, view);
    set->refused_count += !may;
    return may;
}

/* Returns the version that a frame names, or nullptr. The spelling in the topic's subject is
 * preferred, because the message indexes of the topic's records count its messages. */
static const struct esk_schema *find_version(const struct esk_schema_set *set, bool is_key,
                                             const struct esk_schema_frame *frame) {
    const struct esk_schemas *schemas = &set->shard->catalogue.schemas;
    const struct esk_schema *found = frame->guid != nullptr
                                         ? esk_schemas_with_guid(schemas, frame->guid)
                                         : esk_schemas_find(schemas, frame->id);
    const struct esk_subject *own =
        found != nullptr ? eski_topic_subject(set->shard, set->topic, is_key) : nullptr;
    for (uint32_t i = 0; own != nullptr && i < own->count; i++) {
        const struct esk_schema *version = own->versions[i];
        if (frame->guid != nullptr ? memcmp(version->guid, frame->guid, sizeof version->guid) == 0
                                   : version->id == frame->id) {
            return version;
        }
    }
    while (frame->guid != nullptr && found != nullptr && found->next_with_guid != nullptr) {
        found = found->next_with_guid;
    }
    return found;
}

static bool add(struct esk_schema_set *set, bool is_key, const struct esk_schema_frame *frame) {
    struct member *member = esk_map_get(&set->schemas[is_key], frame->name);
    const struct esk_schema *version =
        member == nullptr ? find_version(set, is_key, frame) : nullptr;
    struct esk_schema_view view;
    if (version != nullptr && esk_broker_schema_find(set->shard, version->id, &view)) {
        member = esk_alloc(sizeof *member);
        member->id = version->id;
        bool may = may_use(set, &view) &&
                   esk_broker_schema_may_use_links(set->shard, set->caller, version->links);
        member->schema = may ? eski_shared_schema_acquire(set->shard, version) : nullptr;
        esk_map_put(&set->schemas[is_key], frame->name, member);
    }
    return member != nullptr && member->schema != nullptr;
}

bool esk_schema_set_add(struct esk_schema_set *set, bool is_key, uint32_t id) {
    uint8_t name[ESK_SCHEMA_NAME_BYTES_MAX];
    const struct esk_schema_frame frame = {.name = esk_schema_name_of_id(id, name), .id = id};
    return add(set, is_key, &frame);
}

void esk_schema_set_add_framed(struct esk_schema_set *set, struct esk_schema_part part) {
    struct esk_schema_frame frame;
    if (esk_schema_frame_read(part, &frame, nullptr) == ESK_OK) {
        (void)add(set, part.is_key, &frame);
    }
}

uint32_t esk_schema_set_add_newest(struct esk_schema_set *set, bool is_key) {
    const struct esk_schema *newest =
        esk_subject_version(eski_topic_subject(set->shard, set->topic, is_key), 0, false);
    return newest != nullptr && esk_schema_set_add(set, is_key, newest->id) ? newest->id : 0;
}

/* --- On a helper thread --- */

static void on_worked(struct esk_mail *mail) {
    struct esk_schema_set *set = ESK_CONTAINER(mail, struct esk_schema_set, mail);
    eski_operation_end(set->shard);
    set->done(set);
}

static void on_helper(struct esk_mail *mail) {
    struct esk_schema_set *set = ESK_CONTAINER(mail, struct esk_schema_set, mail);
    set->work(set);
    eski_post(set->shard, mail, on_worked);
}

void esk_schema_set_run(struct esk_schema_set *set, void (*work)(struct esk_schema_set *set),
                        void (*done)(struct esk_schema_set *set)) {
    set->work = work;
    set->done = done;
    set->mail.run = on_helper;
    eski_operation_begin(set->shard);
    esk_compute_pool_post(set->shard->broker->compute, ESK_WORK_SCHEMAS,
                          esk_caller_client_id(set->caller), &set->mail);
}

static const struct esk_schema_codec *codec_of(const struct esk_schema_set *set, bool is_key,
                                               const struct esk_schema_frame *frame, uint32_t *id,
                                               struct esk_error *error) {
    const struct member *member = esk_map_get(&set->schemas[is_key], frame->name);
    char name[ESK_SCHEMA_FRAME_TEXT_BYTES];
    if (member == nullptr || member->schema == nullptr) {
        esk_error_set(error, ESK_ERR_SCHEMA_VIOLATION, "unknown schema %s",
                      esk_schema_frame_text(frame, name));
        return nullptr;
    }
    *id = member->id;
    return eski_shared_schema_codec(member->schema, error);
}

enum esk_err esk_schema_set_decode(struct esk_schema_set *set, struct esk_schema_part part,
                                   struct esk_buffer *out, uint32_t *id, struct esk_error *error) {
    struct esk_schema_frame frame;
    enum esk_err err = esk_schema_frame_read(part, &frame, error);
    if (err) {
        return err;
    }
    const struct esk_schema_codec *codec = codec_of(set, part.is_key, &frame, id, error);
    if (codec == nullptr) {
        return ESK_ERR_SCHEMA_VIOLATION;
    }
    err = esk_schema_read(codec, &set->workspace, &frame, out, error);
    if (err) {
        esk_wrap(error, "does not fit schema %u", *id);
    }
    return err;
}

enum esk_err esk_schema_set_encode(struct esk_schema_set *set, bool is_key, uint32_t id,
                                   struct esk_slice json, struct esk_slice message,
                                   struct esk_buffer *out, struct esk_error *error) {
    uint8_t name[ESK_SCHEMA_NAME_BYTES_MAX];
    const struct esk_schema_frame frame = {.name = esk_schema_name_of_id(id, name), .id = id};
    const struct esk_schema_codec *codec = codec_of(set, is_key, &frame, &id, error);
    if (codec == nullptr) {
        return ESK_ERR_SCHEMA_VIOLATION;
    }
    esk_buffer_append(out, frame.name.data, frame.name.size);
    enum esk_err err = esk_schema_encode(codec, &set->workspace, json, message, out, error);
    if (err) {
        out->size -= ESK_SCHEMA_FRAME_BYTES;
        esk_wrap(error, "does not fit schema %u", id);
    }
    return err;
}
