/* SPDX-License-Identifier: Apache-2.0 */
/* A reading is a queue of requests, whose responses queue further requests. The API has no list of
 * changes, and a subject costs four requests: all its versions, its live versions, its settings and
 * its newest mirrored version, which reveals a re-created subject. A usual reading therefore covers
 * only new and vanished subjects, those that use the next ids, and TURN_SUBJECTS others.
 *
 * Confluent's registry and Apicurio cut their lists without notice, so a list is read until a page
 * brings nothing new. That also ends the list of a registry that ignores `offset`. */
#include "broker/mirror/metadata/registry.h"

#include "broker/source/source.h"
#include "wire/json/document.h"

#include <ctype.h>
#include <stdlib.h>

#define TURN_SUBJECTS 50
#define NEW_SUBJECTS_MAX 200
#define IDS_AHEAD 4 /* The search for new ids ends after this many unused ids. */
#define NEW_IDS_MAX 200
#define IDS_AHEAD_IN_PROMOTION 32
#define PAGED_VERSIONS_MIN 10 /* A shorter list of versions is taken to be whole. */
#define APICURIO_SUBJECTS_MAX 1000
#define OPTIONAL_SUBJECTS_AT_ONCE 32

struct reader;
struct request {
    struct request *next;
    /* Returns false if the body is malformed. The body is null if the object does not exist. */
    bool (*handle)(struct reader *reader, const struct request *request,
                   const struct esk_json_value *body);
    struct esk_registry_subject *subject;
    uint32_t number; /* A version, an id, or the offset of a page. */
    char *path;
};

struct reader {
    struct esk_registry_reading *reading;
    struct request *first, **end;
    uint32_t asked_id; /* The highest id that was asked for. */
    struct esk_json_document *document;
    struct esk_map seen_names;
    /* Arrays of struct esk_slice: the source's subjects in its order, and those that are read only
     * while there is time. */
    struct esk_buffer listed, optional;
    size_t optional_position;
};

/* --- Subjects and versions --- */

static struct esk_registry_subject *obtain_subject(struct esk_registry_reading *reading,
                                                   struct esk_slice name) {
    struct esk_registry_subject *subject = esk_map_get(&reading->subjects, name);
    if (subject == nullptr) {
        subject = esk_arena_alloc(&reading->arena, sizeof *subject);
        *subject = (struct esk_registry_subject){
            .name = esk_slice(esk_arena_text(&reading->arena, name), name.size)};
        esk_map_put(&reading->subjects, name, subject);
    }
    return subject;
}

struct esk_registry_version *esk_registry_reading_version(struct esk_registry_reading *reading,
                                                          struct esk_slice name, uint32_t number) {
    struct esk_registry_subject *subject = obtain_subject(reading, name);
    struct esk_registry_version *version = esk_u64_map_get(&subject->versions, number);
    if (version == nullptr) {
        version = esk_arena_alloc(&reading->arena, sizeof *version);
        *version = (struct esk_registry_version){.subject = subject, .number = number};
        esk_u64_map_put(&subject->versions, number, version);
    }
    return version;
}

void esk_registry_reading_fini(struct esk_registry_reading *reading) {
    void *subject;
    for (size_t at = 0; esk_map_next(&reading->subjects, &at, nullptr, &subject);) {
        esk_u64_map_fini(&((struct esk_registry_subject *)subject)->versions);
    }
    esk_map_fini(&reading->subjects);
    esk_arena_fini(&reading->arena);
}

static bool has_room(const struct reader *reader) {
    return reader->reading->arena.bytes <= ESK_SCHEMAS_BYTES_MAX;
}

/* Each of Confluent's contexts, whose subjects begin with ":.", has ids of its own. */
static bool can_copy(struct esk_slice name) {
    return esk_schema_subject_check(name, nullptr) == ESK_OK &&
           (name.size < 2 || memcmp(name.data, ":.", 2) != 0);
}

/* --- Fields --- */

static struct esk_json_value field(const struct esk_json_value *object, const char *key) {
    struct esk_json_value value;
    return esk_json_find(object, key, &value) ? value : (struct esk_json_value){0};
}

static struct esk_slice text_of(struct esk_json_value value) {
    return value.type == ESK_JSON_STRING ? value.string : esk_slice_text("");
}

/* Returns an id or a version, or 0. */
static uint32_t number_of(struct esk_json_value value) {
    bool fits = value.type == ESK_JSON_INT64 && value.int64 > 0 && value.int64 < INT32_MAX;
    return fits ? (uint32_t)value.int64 : 0;
}

/* --- Requests, and what follows from their responses --- */

/* Queues a request. In `pattern`, $ stands for its subject and # for its number. */
static void ask(struct reader *reader, const char *pattern, struct request request) {
    struct esk_buffer path = {0};
    for (; *pattern != '\0'; pattern++) {
        for (size_t i = 0; *pattern == '$' && i < request.subject->name.size; i++) {
            uint8_t byte = request.subject->name.data[i];
            esk_buffer_format(&path, isalnum(byte) || strchr("-._", byte) ? "%c" : "%%%02X", byte);
        }
        if (*pattern == '#') {
            esk_buffer_format(&path, "%u", (unsigned)request.number);
        } else if (*pattern != '$') {
            esk_buffer_u8(&path, (uint8_t)*pattern);
        }
    }
    request.path = esk_arena_text(&reader->reading->arena, esk_buffer_slice(&path));
    esk_buffer_fini(&path);
    *reader->end = esk_arena_alloc(&reader->reading->arena, sizeof request);
    **reader->end = request;
    reader->end = &(*reader->end)->next;
}

static void read_subject(struct reader *reader, struct esk_slice name);
static void read_versions(struct reader *reader, struct esk_registry_subject *subject,
                          bool distrusts_copies);

static bool take_links(struct reader *reader, struct esk_json_value references,
                       struct esk_registry_version *version) {
    struct esk_buffer links = {0};
    struct esk_json_iterator each = esk_json_each(&references);
    bool is_sound = esk_json_count(&references) <= ESK_SCHEMA_REFERENCES_MAX;
    for (struct esk_json_value item; is_sound && esk_json_next_element(&each, &item);) {
        const struct esk_schema_link link = {text_of(field(&item, "name")),
                                             text_of(field(&item, "subject")),
                                             number_of(field(&item, "version"))};
        is_sound = link.name.size <= UINT16_MAX && link.subject.size <= UINT16_MAX;
        esk_schema_link_append(&links, &link);
        if (version->id != version->copied_id) {
            read_subject(reader, link.subject);
        }
    }
    version->links = esk_arena_copy(&reader->reading->arena, esk_buffer_slice(&links));
    esk_buffer_fini(&links);
    return is_sound;
}

static bool on_version(struct reader *reader, const struct request *request,
                       const struct esk_json_value *body) {
    struct esk_registry_version *version =
        esk_u64_map_get(&request->subject->versions, request->number);
    if (body->type == ESK_JSON_NULL) {
        return true;
    }
    struct esk_slice label = text_of(field(body, "schemaType"));
    version->type = ESK_SCHEMA_AVRO;
    if (label.size > 0 && !esk_schema_type_from_label(label, &version->type)) {
        version->type = 0;
    }
    version->id = number_of(field(body, "id"));
    version->text = esk_arena_copy(&reader->reading->arena, text_of(field(body, "schema")));
    version->has_rules = field(body, "ruleSet").type == ESK_JSON_OBJECT ||
                         field(body, "metadata").type == ESK_JSON_OBJECT;
    if (version->copied_id != 0 && version->copied_id != version->id) {
        read_versions(reader, request->subject, true);
    }
    return version->id > 0 && take_links(reader, field(body, "references"), version);
}

/* Asks for the versions that are not mirrored, and for the newest one that is. */
static void read_versions(struct reader *reader, struct esk_registry_subject *subject,
                          bool distrusts_copies) {
    uint32_t newest = 0;
    void *value;
    for (size_t at = 0; esk_u64_map_next(&subject->versions, &at, nullptr, &value);) {
        const struct esk_registry_version *version = value;
        if (version->is_listed && version->copied_id != 0 && version->number > newest) {
            newest = version->number;
        }
    }
    for (size_t at = 0;
         has_room(reader) && esk_u64_map_next(&subject->versions, &at, nullptr, &value);) {
        struct esk_registry_version *version = value;
        if (version->is_listed && !version->is_requested &&
            (distrusts_copies || version->copied_id == 0 || version->number == newest)) {
            version->is_requested = true;
            ask(reader, "/subjects/$/versions/#?deleted=true",
                (struct request){
                    .handle = on_version, .subject = subject, .number = version->number});
        }
    }
}

/* Sets *has_more if the list may have another page. */
static bool take_versions(struct reader *reader, const struct request *request,
                          const struct esk_json_value *body, bool are_live, bool *has_more) {
    struct esk_json_iterator each = esk_json_each(body);
    *has_more = false;
    for (struct esk_json_value item; has_room(reader) && esk_json_next_element(&each, &item);) {
        if (number_of(item) == 0) {
            return false;
        }
        struct esk_registry_version *version =
            esk_registry_reading_version(reader->reading, request->subject->name, number_of(item));
        *has_more |= !(are_live ? version->is_live : version->is_listed);
        version->is_listed = true;
        version->is_live = are_live;
    }
    *has_more &= esk_json_count(body) >= PAGED_VERSIONS_MIN;
    return body->type == ESK_JSON_ARRAY || body->type == ESK_JSON_NULL;
}

static struct request next_page(const struct request *request, const struct esk_json_value *body) {
    return (struct request){.handle = request->handle,
                            .subject = request->subject,
                            .number = request->number + (uint32_t)esk_json_count(body)};
}

static bool on_live_versions(struct reader *reader, const struct request *request,
                             const struct esk_json_value *body) {
    bool has_more, is_sound = take_versions(reader, request, body, true, &has_more);
    if (has_more) {
        ask(reader, "/subjects/$/versions?offset=#", next_page(request, body));
    } else {
        read_versions(reader, request->subject, false);
    }
    return is_sound;
}

/* The live versions are read second, so that one registered in between does not seem deleted. */
static bool on_all_versions(struct reader *reader, const struct request *request,
                            const struct esk_json_value *body) {
    bool has_more, is_sound = take_versions(reader, request, body, false, &has_more);
    if (has_more) {
        ask(reader, "/subjects/$/versions?deleted=true&offset=#", next_page(request, body));
    } else {
        ask(reader, "/subjects/$/versions",
            (struct request){.handle = on_live_versions, .subject = request->subject});
    }
    return is_sound;
}

static bool on_settings(struct reader *, const struct request *request,
                        const struct esk_json_value *body) {
    struct esk_schema_settings *settings = &request->subject->settings;
    struct esk_slice name = text_of(field(body, "compatibilityLevel"));
    struct esk_json_value normalize = field(body, "normalize");
    for (uint8_t level = ESK_SCHEMA_LEVEL_NONE; level < (uint8_t)ESK_SCHEMA_LEVELS; level++) {
        if (esk_slice_equal(name, esk_slice_text(esk_schema_level_names[level]))) {
            settings->level = level;
        }
    }
    if (normalize.type == ESK_JSON_BOOL) {
        settings->normalize =
            normalize.boolean ? ESK_SCHEMA_NORMALIZE_TRUE : ESK_SCHEMA_NORMALIZE_FALSE;
    }
    return (body->type == ESK_JSON_OBJECT || body->type == ESK_JSON_NULL) &&
           (name.size == 0 || settings->level != 0);
}

static void read_subject(struct reader *reader, struct esk_slice name) {
    struct esk_registry_subject *subject =
        can_copy(name) && has_room(reader) ? obtain_subject(reader->reading, name) : nullptr;
    if (subject != nullptr && !subject->is_read) {
        subject->is_read = true;
        ask(reader, "/subjects/$/versions?deleted=true",
            (struct request){.handle = on_all_versions, .subject = subject});
        ask(reader, "/config/$", (struct request){.handle = on_settings, .subject = subject});
    }
}

static void read_ids_after(struct reader *reader, uint32_t id);

static bool on_id(struct reader *reader, const struct request *request,
                  const struct esk_json_value *body) {
    struct esk_json_iterator each = esk_json_each(body);
    for (struct esk_json_value item; esk_json_next_element(&each, &item);) {
        read_subject(reader, text_of(field(&item, "subject")));
        read_ids_after(reader, request->number);
    }
    return true;
}

static void read_ids_after(struct reader *reader, uint32_t id) {
    uint32_t ahead = reader->reading->reads_all ? IDS_AHEAD_IN_PROMOTION : IDS_AHEAD;
    while (
        reader->asked_id < id + ahead &&
        (reader->reading->reads_all || reader->asked_id < reader->reading->next_id + NEW_IDS_MAX)) {
        ask(reader, "/schemas/ids/#/versions?deleted=true",
            (struct request){.handle = on_id, .number = ++reader->asked_id});
    }
}

/* A promotion must read the new subjects, and a usual reading those whose turn it is. */
static void choose_subjects(struct reader *reader) {
    struct esk_registry_reading *reading = reader->reading;
    const struct esk_slice *names = (const void *)reader->listed.data;
    size_t count = reader->listed.size / sizeof *names, turns = count / TURN_SUBJECTS + 1,
           new_count = 0;
    for (size_t i = 0; i < count; i++) {
        bool is_new = obtain_subject(reading, names[i])->versions.count == 0;
        if (i % turns == reading->turn % turns || (is_new && reading->reads_all)) {
            read_subject(reader, names[i]);
        } else if (reading->reads_all || (is_new && new_count++ < NEW_SUBJECTS_MAX)) {
            esk_buffer_append(&reader->optional, &names[i], sizeof *names);
        }
    }
    void *value;
    for (size_t at = 0; esk_map_next(&reading->subjects, &at, nullptr, &value);) {
        const struct esk_registry_subject *subject = value;
        if (!subject->is_listed && subject->follows_deletion) {
            read_subject(reader, subject->name);
        }
    }
    /* During the first reading, the next ids would only lead to the subjects that are put off. */
    if (turns > 1 && new_count <= TURN_SUBJECTS) {
        read_ids_after(reader, reader->asked_id);
    }
    ask(reader, "/config", (struct request){.handle = on_settings, .subject = &reading->global});
}

static bool on_subjects(struct reader *reader, const struct request *request,
                        const struct esk_json_value *body) {
    struct esk_registry_reading *reading = reader->reading;
    size_t seen_count = reader->seen_names.count;
    struct esk_json_iterator each = esk_json_each(body);
    for (struct esk_json_value item; has_room(reader) && esk_json_next_element(&each, &item);) {
        if (esk_map_put(&reader->seen_names, text_of(item), reader) != nullptr) {
            continue;
        }
        if (can_copy(text_of(item))) {
            struct esk_registry_subject *subject = obtain_subject(reading, item.string);
            subject->is_listed = true;
            esk_buffer_append(&reader->listed, &subject->name, sizeof subject->name);
        } else {
            (void)esk_arena_copy(&reading->arena, text_of(item)); /* It counts against the limit. */
            reading->skipped_count++;
            esk_source_copy_text(text_of(item), reading->skipped_name,
                                 sizeof reading->skipped_name);
        }
    }
    if (reader->seen_names.count > seen_count) {
        ask(reader, "/subjects?deleted=true&offset=#", next_page(request, body));
    } else {
        reading->may_be_cut = esk_json_count(body) == APICURIO_SUBJECTS_MAX;
        choose_subjects(reader);
    }
    return body->type == ESK_JSON_ARRAY;
}

/* Returns whether any request is queued. */
static bool refill(struct reader *reader, bool is_late) {
    const struct esk_slice *names = (const void *)reader->optional.data;
    size_t count = reader->optional.size / sizeof *names;
    reader->end = reader->first == nullptr ? &reader->first : reader->end;
    while (reader->first == nullptr && reader->optional_position < count) {
        for (size_t i = 0; i < OPTIONAL_SUBJECTS_AT_ONCE && reader->optional_position < count;
             i++) {
            const struct esk_slice name = names[reader->optional_position++];
            if (is_late) {
                reader->reading->unread_count += !obtain_subject(reader->reading, name)->is_read;
            } else {
                read_subject(reader, name);
            }
        }
    }
    return reader->first != nullptr;
}

/* --- The queue --- */

static enum esk_err handle(struct reader *reader, const struct request *request,
                           struct esk_registry_get *get, struct esk_error *error) {
    struct esk_json_value body;
    memset(esk_buffer_grow(&get->body, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    bool is_json = esk_json_document_parse(reader->document, esk_buffer_slice(&get->body), &body,
                                           nullptr) == ESK_OK &&
                   body.type != ESK_JSON_NULL;
    /* The 404 of a proxy, which lacks the registry's codes, does not mean that a subject is gone.
     */
    bool is_absent =
        get->status == 404 && is_json && number_of(field(&body, "error_code")) / 100 == 404;
    if (is_absent) {
        body = (struct esk_json_value){.type = ESK_JSON_NULL};
    } else if (get->status != 200) {
        /* The search for new ids is only a shortcut. */
        return request->handle == on_id && get->status != 429
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_UNAVAILABLE,
                              "it responded to GET %.200s with status %ld%s", get->path,
                              get->status,
                              get->status == 401 || get->status == 403
                                  ? "; check basic.auth.user.info in the credentials file"
                                  : "");
    }
    if (!is_json || !request->handle(reader, request, &body)) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "its response to GET %.200s is malformed; check that schema_registry names "
                        "a schema registry",
                        get->path);
    }
    return has_room(reader)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_TOO_LARGE,
                          "it holds over %u MiB, which is the limit of Esker's registry",
                          ESK_SCHEMAS_BYTES_MAX >> 20);
}

enum esk_err esk_registry_read(struct esk_registry_client *client,
                               struct esk_registry_reading *reading, struct esk_error *error) {
    struct reader reader = {.reading = reading,
                            .end = &reader.first,
                            .asked_id = reading->next_id > 0 ? reading->next_id - 1 : 0,
                            .document = esk_json_document_create()};
    reading->global.name = esk_slice_text("");
    ask(&reader, "/subjects?deleted=true", (struct request){.handle = on_subjects});
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && refill(&reader, client->is_late)) {
        struct esk_registry_get gets[ESK_REGISTRY_GETS_MAX] = {0};
        size_t count = 0;
        for (struct request *at = reader.first; at && count < ESK_REGISTRY_GETS_MAX;
             at = at->next) {
            gets[count++].path = at->path;
        }
        err = client->get(client, gets, count, error);
        for (size_t i = 0; i < count; i++) {
            err = err ? err : handle(&reader, reader.first, &gets[i], error);
            esk_buffer_fini(&gets[i].body);
            reader.first = reader.first->next;
        }
    }
    esk_map_fini(&reader.seen_names);
    esk_buffer_fini(&reader.listed);
    esk_buffer_fini(&reader.optional);
    esk_json_document_destroy(reader.document);
    return err;
}
