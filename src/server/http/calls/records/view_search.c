/* SPDX-License-Identifier: Apache-2.0 */
/* Filters a browse by its conditions. All must hold, except that one of several keys is enough.
 * The loop collects the schemas of each read, and a helper thread decides on each record. */
#include "server/http/calls/records/records_private.h"

#include "base/hash.h"
#include "schema/search_text.h"

#include <errno.h>
#include <stdlib.h>

/* The work of one step of decoding, in the bytes by which a browse limits its work. */
#define STEP_WORK_BYTES 2

/* In the order in which they are tested, the cheapest first. */
enum kind { KEY, INTEGER_KEY, HEADER, CONTAINS, WHERE, KIND_COUNT };
static const char *const names[KIND_COUNT] = {"key", "integer_key", "header", "contains", "where"};

struct eski_condition {
    enum kind kind;
    struct esk_slice header_name;
    int64_t integer;
    /* The wanted text as it was given, and with ignore_case also in small letters. A condition on
     * a header's presence has no text. */
    struct esk_shown_text given, folded;
    struct esk_field_filter where;
};

static void prepare(struct esk_browse *browse, const struct esk_consume *consume) {
    struct eski_record_view *view = ESK_CONTAINER(browse, struct eski_record_view, browse);
    eski_record_view_clear(view); /* A tail must notice new schemas and permissions. */
    eski_decoder_collect(&view->decoder, consume);
    if (view->checks) {
        eski_record_view_prepare_check(view);
    }
}

/* Returns whether the key or value can be decoded. *json is valid until the next call. */
static bool decode(struct eski_decoder *decoder, const struct esk_record *record, bool is_key,
                   struct esk_slice *json) {
    uint32_t id;
    decoder->json.size = 0;
    enum esk_err err = esk_schema_set_decode(&decoder->schemas, esk_schema_part_of(record, is_key),
                                             &decoder->json, &id, nullptr);
    *json = esk_buffer_slice(&decoder->json);
    return err == ESK_OK;
}

static bool is_like(const struct eski_record_view *view, enum kind kind,
                    struct esk_shown_text *wanted, struct esk_slice bytes, bool is_decoded) {
    struct esk_slice text = wanted->text;
    if (kind == CONTAINS) {
        return view->decodes ? esk_shown_text_is_in(wanted, bytes)
                             : esk_search_text_is_in(text, bytes);
    }
    return view->decodes ? esk_shown_text_equals(wanted, bytes, is_decoded)
                         : bytes.data != nullptr && esk_slice_equal(bytes, text);
}

/* Compares the bytes as they are, and then without JSON's escapes and without capitals. */
static bool matches(struct eski_record_view *view, struct eski_condition *condition,
                    struct esk_slice bytes, bool is_decoded) {
    struct esk_buffer *plain = &view->plain_text;
    if (is_like(view, condition->kind, &condition->given, bytes, is_decoded)) {
        return true;
    }
    bool unescapes = condition->kind == CONTAINS &&
                     esk_search_text_needs_unescaping(condition->given.text, bytes);
    if (!unescapes && !(view->ignores_case && bytes.size > 0)) {
        return false;
    }
    plain->size = 0;
    if (unescapes) {
        esk_search_text_unescape(bytes, plain);
    } else {
        esk_buffer_append(plain, bytes.data, bytes.size);
    }
    if (view->ignores_case) {
        esk_search_text_fold_case(plain->data, plain->size);
    }
    return is_like(view, condition->kind,
                   view->ignores_case ? &condition->folded : &condition->given,
                   esk_buffer_slice(plain), is_decoded);
}

static bool part_matches(struct eski_record_view *view, struct eski_condition *condition,
                         const struct esk_record *record, bool is_key) {
    struct esk_slice json;
    return matches(view, condition, is_key ? record->key : record->value, false) ||
           (view->decodes && decode(&view->decoder, record, is_key, &json) &&
            matches(view, condition, json, true));
}

static bool header_matches(struct eski_record_view *view, struct eski_condition *condition,
                           struct esk_record record) {
    bool is_found = false;
    for (struct esk_record_header header; !is_found && esk_record_header_next(&record, &header);) {
        is_found = condition->kind == CONTAINS
                       ? matches(view, condition, header.name, false) ||
                             matches(view, condition, header.value, false)
                       : esk_slice_equal(header.name, condition->header_name) &&
                             (condition->given.text.data == nullptr ||
                              matches(view, condition, header.value, false));
    }
    return is_found;
}

/* The result must not depend on how the record is shown. The field is looked for first with
 * Protobuf's defaults and bare unions, and then with the names of the unions' branches. */
static bool satisfies_where(struct eski_record_view *view, const struct esk_field_filter *where,
                            const struct esk_record *record) {
    struct esk_schema_workspace *workspace = &view->decoder.schemas.workspace;
    const enum esk_schema_unions shown_unions = workspace->unions;
    struct esk_slice json;
    workspace->unions = ESK_UNIONS_PLAIN;
    workspace->shows_defaults = true;
    bool is_decoded = decode(&view->decoder, record, false, &json);
    unsigned outcomes =
        esk_field_filter_compare(where, workspace, is_decoded ? json : record->value, is_decoded);
    workspace->unions = ESK_UNIONS_NAMED;
    workspace->shows_defaults = false;
    if (outcomes == 0 && decode(&view->decoder, record, false, &json)) {
        outcomes = esk_field_filter_compare(where, workspace, json, true);
    }
    workspace->unions = shown_unions;
    return esk_field_filter_accepts(where, outcomes);
}

static bool condition_holds(struct eski_record_view *view, struct eski_condition *condition,
                            const struct esk_record *record) {
    const bool in_key = true, in_value = false;
    switch (condition->kind) {
    case KEY:
        return part_matches(view, condition, record, in_key);
    case INTEGER_KEY:
        return (record->key.size == 4 &&
                (int32_t)esk_load_u32(record->key.data) == condition->integer) ||
               (record->key.size == 8 &&
                (int64_t)esk_load_u64(record->key.data) == condition->integer);
    case HEADER:
        return header_matches(view, condition, *record);
    case CONTAINS:
        return part_matches(view, condition, record, in_value) ||
               part_matches(view, condition, record, in_key) ||
               header_matches(view, condition, *record);
    default:
        return satisfies_where(view, &condition->where, record);
    }
}

static bool accepts(const struct esk_browse *browse, const struct esk_record *record,
                    uint64_t *work_bytes) {
    struct eski_record_view *view = ESK_CONTAINER(browse, struct eski_record_view, browse);
    const struct esk_schema_workspace *workspace = &view->decoder.schemas.workspace;
    bool is_accepted = view->keys == nullptr || eski_record_view_find_key(view, record) >= 0;
    bool has_key = false;
    for (size_t i = 0; is_accepted && i < view->condition_count; i++) {
        *work_bytes += i > 0 ? esk_record_size(record) : 0;
        struct eski_condition *condition = &view->conditions[i];
        if (condition->kind <= INTEGER_KEY) {
            has_key = has_key || condition_holds(view, condition, record);
            is_accepted =
                has_key || (i + 1 < view->condition_count && condition[1].kind <= INTEGER_KEY);
        } else {
            is_accepted = condition_holds(view, condition, record);
        }
    }
    /* This includes the work of rendering the previous record. */
    *work_bytes += (workspace->steps - view->counted_steps) * STEP_WORK_BYTES;
    view->counted_steps = workspace->steps;
    return is_accepted;
}

/* --- Selectors, by which tails learn of the records that may match --- */

/* Of each record whose key names a schema, and so may be shown as any text. */
#define FRAMED_KEY_SELECTOR 0

/* A key's name has nullptr data. */
static void add_selector(struct esk_buffer *out, struct esk_slice name, struct esk_slice bytes) {
    const uint64_t seed = name.data != nullptr ? esk_hash64(name.data, name.size) : 0;
    esk_buffer_u64(out, esk_hash128(bytes.data, bytes.size, seed).low);
}

static bool is_framed(const struct esk_record *record, bool is_key) {
    struct esk_schema_frame frame;
    return esk_schema_frame_read(esk_schema_part_of(record, is_key), &frame, nullptr) == ESK_OK;
}

bool eski_record_view_needs_helper(const struct esk_browse *browse,
                                   const struct esk_record *record) {
    const struct eski_record_view *view = ESK_CONTAINER(browse, struct eski_record_view, browse);
    const bool in_key = true, in_value = false;
    return view->checks || view->conditions[view->condition_count - 1].kind == WHERE ||
           (view->decodes && (is_framed(record, in_key) || is_framed(record, in_value)));
}

void eski_record_list_selectors(const struct esk_record *record, struct esk_buffer *out) {
    struct esk_record rest = *record;
    const bool is_key = true;
    if (record->key.data != nullptr) {
        add_selector(out, esk_slice(nullptr, 0), record->key);
    }
    if (is_framed(record, is_key)) {
        esk_buffer_u64(out, FRAMED_KEY_SELECTOR);
    }
    for (struct esk_record_header header; esk_record_header_next(&rest, &header);) {
        add_selector(out, header.name, header.value);
    }
}

/* Returns false if the bytes that satisfy the condition cannot be listed. */
static bool add_selectors(const struct eski_record_view *view, struct eski_condition *condition,
                          struct esk_buffer *out) {
    struct esk_slice forms[ESK_SHOWN_FORMS_MAX] = {condition->given.text};
    uint8_t integer[8];
    size_t count = 1;
    if (condition->kind == INTEGER_KEY) {
        esk_store_u64(integer, (uint64_t)condition->integer);
        forms[0] = esk_slice(integer, 8);
        forms[count++] = esk_slice(integer + 4, 4);
    } else if (view->ignores_case || condition->given.text.data == nullptr) {
        return false;
    } else if (view->decodes) {
        count = esk_shown_text_list_forms(&condition->given, forms);
    }
    for (size_t i = 0; i < count; i++) {
        add_selector(out, condition->header_name, forms[i]);
    }
    if (view->decodes && condition->kind == KEY) {
        esk_buffer_u64(out, FRAMED_KEY_SELECTOR);
    }
    return count > 0;
}

void eski_record_view_list_selectors(struct eski_record_view *view, struct esk_buffer *out) {
    if (view->condition_count == 0) {
        return;
    }
    const struct eski_condition *end = view->conditions + view->condition_count;
    struct eski_condition *condition = view->conditions;
    bool is_listed = condition->kind <= INTEGER_KEY;
    for (; condition < end && condition->kind <= INTEGER_KEY; condition++) {
        is_listed = is_listed && add_selectors(view, condition, out);
    }
    for (; !is_listed && condition < end && condition->kind == HEADER; condition++) {
        out->size = 0;
        is_listed = add_selectors(view, condition, out);
    }
    out->size = is_listed ? out->size : 0;
}

/* --- Reading the conditions from the query --- */

/* `storage` is zeroed, and longer than the text. */
static enum esk_err parse_integer(struct esk_slice text, char *storage, int64_t *integer,
                                  struct esk_error *error) {
    char *end = nullptr;
    errno = 0;
    if (text.size > 0) {
        *integer = strtoll(memcpy(storage, text.data, text.size), &end, 10);
    }
    if (errno != 0 || end != storage + text.size) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "integer_key must be an integer of at most 64 bits");
    }
    return ESK_OK;
}

static enum esk_err add_condition(struct esk_request *request, struct eski_record_view *view,
                                  enum kind kind, struct esk_slice text, struct esk_error *error) {
    if (view->condition_count == ESKI_CONDITIONS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "a search can have at most %d conditions",
                        ESKI_CONDITIONS_MAX);
    }
    if (view->conditions == nullptr) {
        view->conditions =
            esk_arena_alloc_array(&request->arena, ESKI_CONDITIONS_MAX, sizeof *view->conditions);
    }
    uint8_t *storage = esk_arena_alloc(&request->arena, text.size + 1);
    if (storage == nullptr || view->conditions == nullptr) {
        return esk_request_out_of_memory(error);
    }
    struct eski_condition *condition = &view->conditions[view->condition_count++];
    *condition = (struct eski_condition){.kind = kind};
    if (kind == INTEGER_KEY) {
        return parse_integer(text, (char *)storage, &condition->integer, error);
    }
    if (kind == WHERE) {
        return esk_field_filter_parse(text, storage, &condition->where, error);
    }
    if (kind == HEADER) {
        const uint8_t *equals = text.size > 0 ? memchr(text.data, '=', text.size) : nullptr;
        size_t size = equals != nullptr ? (size_t)(equals - text.data) : text.size;
        condition->header_name = esk_slice(text.data, size);
        text =
            equals != nullptr ? esk_slice(equals + 1, text.size - size - 1) : esk_slice(nullptr, 0);
    }
    if (text.size > 0) {
        esk_search_text_fold_case(memcpy(storage, text.data, text.size), text.size);
    }
    condition->given.text = text;
    condition->folded.text = esk_slice(storage, text.size);
    if (kind == KEY) {
        view->browse.key = text;
    }
    return ESK_OK;
}

enum esk_err eski_record_view_search(struct esk_request *request, struct eski_record_view *view,
                                     struct esk_error *error) {
    bool needs_schemas = view->decodes || view->checks || view->keys != nullptr;
    enum esk_err err = ESK_OK;
    for (enum kind kind = 0; kind < KIND_COUNT; kind++) {
        struct esk_slice query = request->query, text;
        while (err == ESK_OK && esk_query_next_of(request, &query, names[kind], &text)) {
            /* Every record contains the empty text. */
            if (kind != CONTAINS || text.size > 0) {
                err = add_condition(request, view, kind, text, error);
            }
            needs_schemas |= kind == WHERE;
        }
    }
    if (needs_schemas) {
        eski_decoder_init(&view->decoder, request, view->browse.topic);
        view->browse.prepare = prepare;
    }
    view->browse.accepts = needs_schemas || view->condition_count > 0 ? accepts : nullptr;
    view->browse.is_selective = view->condition_count > 0 || view->keys != nullptr;
    return err;
}

void eski_record_view_clear_search(struct eski_record_view *view) {
    for (size_t i = 0; i < view->condition_count; i++) {
        esk_shown_text_fini(&view->conditions[i].given);
        esk_shown_text_fini(&view->conditions[i].folded);
    }
    esk_buffer_fini(&view->plain_text);
    view->counted_steps = 0;
}
