/* SPDX-License-Identifier: Apache-2.0 */
/* The query parameters and record format shared by the routes that browse records. */
#pragma once

#include "broker/browse/browse.h"
#include "schema/field_filter.h"
#include "schema/shown_text.h"
#include "server/http/calls/calls_private.h"
#include "server/http/calls/records/decoding_private.h"

#define ESKI_CONDITIONS_MAX 16

struct eski_record_view {
    struct esk_browse browse;
    uint64_t preview_bytes; /* The most bytes shown of the key, of the value and of the headers. */
    bool is_base64;         /* Use base64 even for valid UTF-8. */
    bool decodes;           /* Show keys and values that have a schema as JSON. */
    bool checks;            /* Say why a key or value does not fit the topic's schema. */
    bool is_compacted;      /* With `checks`: an empty value is a tombstone. */
    struct esk_schema_validator *validator; /* With `checks`; nullptr if the topic has no schema. */
    struct eski_condition *conditions;      /* In the request's arena. */
    size_t condition_count;
    struct eski_listed_key *keys; /* The body's keys, in the request's arena; or nullptr. */
    size_t key_count;
    bool are_keys_sorted;
    bool has_undecoded_keys; /* With `keys`: a key with a schema id could not be compared. */
    bool ignores_case;
    struct esk_buffer plain_text; /* A part of a record without escapes, or in small letters. */
    struct eski_decoder decoder;
    uint64_t counted_steps; /* The decoder's work that the browse has been told about. */
    /* For a view that renders in the loop: its output, and the parts that are not decoded yet. */
    struct esk_buffer *deferred_out;
    struct esk_buffer deferred;
};

/* view.c: reads the path and query into the view. The caller first sets the defaults of
 * `newest_first`, `records_max` and `preview_bytes`. */
enum esk_err eski_record_view_read(struct esk_request *request, struct eski_record_view *view,
                                   struct esk_error *error);
/* Appends the record that `walk` is at as a JSON object, whatever bytes it holds. `browse` must be
 * the member of an eski_record_view. */
void eski_record_view_render(const struct esk_browse *browse, const struct esk_consume_walk *walk,
                             struct esk_buffer *out);
void eski_record_view_refuse(struct esk_request *request, const struct eski_record_view *view,
                             enum esk_err err);
/* Frees the schemas and the memory that filtering and rendering a read needed. */
void eski_record_view_clear(struct eski_record_view *view);
void eski_record_view_fini(struct eski_record_view *view);

/* view_search.c: sets up the browse for decode=schema, check=schema and the query's conditions. */
enum esk_err eski_record_view_search(struct esk_request *request, struct eski_record_view *view,
                                     struct esk_error *error);
void eski_record_view_clear_search(struct eski_record_view *view);
/* These append the selectors (browse/follower.h) of a record, and those of a view's conditions.
 * The view has none unless it asks for exact keys, or for a header's exact value. */
void eski_record_list_selectors(const struct esk_record *record, struct esk_buffer *out);
void eski_record_view_list_selectors(struct eski_record_view *view, struct esk_buffer *out);
/* Returns whether filtering or rendering the record may use a schema, or evaluate `where`. */
bool eski_record_view_needs_helper(const struct esk_browse *browse,
                                   const struct esk_record *record);
/* view_keys.c: reads a list of keys in base64. Call it before eski_record_view_read. */
enum esk_err eski_record_view_read_keys(struct esk_request *request, struct eski_record_view *view,
                                        const struct esk_json_value *list, struct esk_error *error);
/* Returns the position of the record's key in that list, or -1. Call it on a helper thread. */
int64_t eski_record_view_find_key(struct eski_record_view *view, const struct esk_record *record);
/* view_check.c: takes the topic's current schemas for check=schema. Call it in the loop. */
void eski_record_view_prepare_check(struct eski_record_view *view);
/* Writes NAME_violation if the key or value does not fit. Call it on a helper thread. */
void eski_record_view_check(struct eski_record_view *view, struct esk_json_writer *writer,
                            struct esk_schema_part part);
/* view_decoding.c: writes the members for a key or value or, with deferred_out, a placeholder for
 * them. */
void eski_record_view_write_decoded(struct eski_record_view *view, struct esk_json_writer *writer,
                                    struct esk_schema_part part);
/* Replaces the placeholders in deferred_out on a helper thread, and then calls `done`. */
void eski_record_view_finish(struct eski_record_view *view,
                             void (*done)(struct esk_schema_set *schemas));

/* tail.c: tails one partition, in the record format of consume. */
enum esk_err eski_partition_tail_read(struct esk_request *request, struct esk_error *error);
void eski_partition_tail_run(struct esk_request *request);
/* Appends the error event that ends a tail, with the message from request->error. */
void eski_tail_write_error(struct esk_request *request, enum esk_err err, struct esk_buffer *out);
