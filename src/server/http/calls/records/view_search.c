/* SPDX-License-Identifier: Apache-2.0 */
/* Filters a browse by the decoded forms of its records. The loop collects the schemas of each read,
 * and a helper thread decides on each record. */
#include "server/http/calls/records/records_private.h"

/* The work of one step of decoding, in the bytes by which a browse limits its work. */
#define STEP_WORK_BYTES 2

static void prepare(struct esk_browse *browse, const struct esk_consume *consume) {
    struct eski_record_view *view = ESK_CONTAINER(browse, struct eski_record_view, browse);
    eski_record_view_clear(view); /* A tail must notice new schemas and permissions. */
    view->counted_steps = 0;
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
                                             &decoder->json, &id, NULL);
    *json = esk_buffer_slice(&decoder->json);
    return err == ESK_OK;
}

static bool shows_key(struct eski_record_view *view, const struct esk_record *record) {
    struct esk_slice json;
    return view->key.text.data == NULL || esk_shown_text_equals(&view->key, record->key, false) ||
           (decode(&view->decoder, record, true, &json) &&
            esk_shown_text_equals(&view->key, json, true));
}

static bool shows_text(struct eski_record_view *view, struct esk_record record) {
    struct esk_shown_text *text = &view->contains;
    struct esk_slice json;
    bool is_found = text->text.size == 0;
    for (int is_key = 0; !is_found && is_key < 2; is_key++) {
        is_found =
            esk_shown_text_is_in(text, is_key ? record.key : record.value) ||
            (decode(&view->decoder, &record, is_key, &json) && esk_shown_text_is_in(text, json));
    }
    for (struct esk_record_header header; !is_found && esk_record_header_next(&record, &header);) {
        is_found =
            esk_shown_text_is_in(text, header.name) || esk_shown_text_is_in(text, header.value);
    }
    return is_found;
}

/* The result must not depend on how the record is shown. The field is looked for first with
 * Protobuf's defaults and bare unions, and then with the names of the unions' branches. */
static bool satisfies_where(struct eski_record_view *view, const struct esk_record *record) {
    struct esk_schema_workspace *workspace = &view->decoder.schemas.workspace;
    const enum esk_schema_unions shown_unions = workspace->unions;
    struct esk_slice json;
    workspace->unions = ESK_UNIONS_PLAIN;
    workspace->shows_defaults = true;
    bool is_decoded = decode(&view->decoder, record, false, &json);
    unsigned outcomes = esk_field_filter_compare(&view->where, workspace,
                                                 is_decoded ? json : record->value, is_decoded);
    workspace->unions = ESK_UNIONS_NAMED;
    workspace->shows_defaults = false;
    if (outcomes == 0 && decode(&view->decoder, record, false, &json)) {
        outcomes = esk_field_filter_compare(&view->where, workspace, json, true);
    }
    workspace->unions = shown_unions;
    return esk_field_filter_accepts(&view->where, outcomes);
}

static bool accepts(const struct esk_browse *browse, const struct esk_record *record,
                    bool has_raw_match, uint64_t *work_bytes) {
    struct eski_record_view *view = ESK_CONTAINER(browse, struct eski_record_view, browse);
    const struct esk_schema_workspace *workspace = &view->decoder.schemas.workspace;
    bool is_accepted = (has_raw_match ||
                        (view->decodes && shows_key(view, record) && shows_text(view, *record))) &&
                       (!browse->is_selective || satisfies_where(view, record));
    /* This includes the work of rendering the previous record. */
    *work_bytes += (workspace->steps - view->counted_steps) * STEP_WORK_BYTES;
    view->counted_steps = workspace->steps;
    return is_accepted;
}

enum esk_err eski_record_view_search(struct esk_request *request, struct eski_record_view *view,
                                     const struct esk_query_parameter *where,
                                     struct esk_error *error) {
    if (view->decodes || view->checks || where->is_given) {
        eski_decoder_init(&view->decoder, request, view->browse.topic);
        view->key.text = view->browse.key;
        view->contains.text = view->browse.contains;
        view->browse.prepare = prepare;
        view->browse.accepts = accepts;
        view->browse.is_selective = where->is_given;
    }
    if (!where->is_given) {
        return ESK_OK;
    }
    uint8_t *storage = esk_arena_alloc(&request->arena, where->text.size + 1);
    return storage != NULL ? esk_field_filter_parse(where->text, storage, &view->where, error)
                           : esk_request_out_of_memory(error);
}
