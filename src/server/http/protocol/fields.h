/* SPDX-License-Identifier: Apache-2.0 */
/* Reads body fields and path and query parameters. The functions touch only the request, so any
 * thread may call them. */
#pragma once

#include "server/http/protocol/request.h"

/* Invalid input yields ESK_ERR_INVALID, with a message that names the field. */
enum esk_err esk_body_text(const char *name, const struct esk_json_value *value,
                           struct esk_slice *text, struct esk_error *error);
/* Reads an integer from `low` to `high`, inclusive. */
enum esk_err esk_body_integer(const char *name, const struct esk_json_value *value, int64_t low,
                              int64_t high, int64_t *number, struct esk_error *error);
enum esk_err esk_body_missing(const char *name, struct esk_error *error);
enum esk_err esk_body_object(const struct esk_json_value *body, struct esk_error *error);
/* Looks up an optional field, and treats null as absent. Use esk_json_find instead if the field's
 * absence widens a deletion or a right, which an unset variable in the client must not cause. */
bool esk_body_find(const struct esk_json_value *object, const char *name,
                   struct esk_json_value *value);

/* In the next functions, `known` is a nullptr-terminated list, and `where` prefixes the name in the
 * message, such as "config." or "". */
bool esk_name_is_among(struct esk_slice name, const char *const *known);
/* Returns the known name of which `name` is probably a misspelling, or nullptr. */
const char *esk_name_nearest(struct esk_slice name, const char *const *known);
/* Fails with a message that suggests a known name. `kind` is "field" or "parameter". */
enum esk_err esk_name_refuse(const char *kind, const char *where, struct esk_slice name,
                             const char *const *known, struct esk_error *error);
/* Refuses the unknown fields of a nested object, unless they are null. The body's own fields were
 * checked against the route's description before `read`. */
enum esk_err esk_body_check(const char *where, const struct esk_json_value *object,
                            const char *const *known, struct esk_error *error);
/* Returns whether the name is member_id or generation on a route of a group. A client may send
 * these with every request of its group. */
bool esk_request_names_member(const struct esk_request *request, struct esk_slice name);

/* Appends a sentence to the response's X-Es-Warning header, truncated to fit. Bytes other than
 * printable ASCII become '?'. */
[[gnu::format(printf, 2, 3)]]
void esk_request_warn(struct esk_request *request, const char *format, ...);

/* A query parameter for esk_query_read to decode. Parameters that the handler does not list cause a
 * warning. */
struct esk_query_parameter {
    const char *name;
    bool is_text;
    bool is_flag;      /* The number is 1 for "true" or "1", and 0 for "false" or "0". */
    bool may_repeat;   /* The handler reads the values with esk_query_next_of. */
    int64_t low, high; /* The inclusive range of a number. */
    bool is_given;
    int64_t number;
    struct esk_slice text;
};
enum esk_err esk_query_read(struct esk_request *request, struct esk_query_parameter *parameters,
                            size_t count, struct esk_error *error);
/* Takes the next value of a parameter from *query, which esk_query_read has accepted. */
bool esk_query_next_of(struct esk_request *request, struct esk_slice *query, const char *name,
                       struct esk_slice *value);
/* Interprets the `isolation` parameter: read_committed (the default) or read_uncommitted. */
enum esk_err esk_isolation_read(const struct esk_query_parameter *given, bool *shows_uncommitted,
                                struct esk_error *error);
/* Parses one parameter from `value`, which may come from the path or the query. */
enum esk_err esk_parameter_read(struct esk_query_parameter *parameter, struct esk_slice value,
                                struct esk_error *error);
/* Percent-decodes a path parameter in place. */
enum esk_err esk_request_decode(struct esk_request *request, struct esk_slice *parameter,
                                struct esk_error *error);
/* Decodes the first path parameter in place and validates it as a topic name; esk_request_group
 * does the same for a group id. */
enum esk_err esk_request_topic(struct esk_request *request, struct esk_error *error);
enum esk_err esk_request_group(struct esk_request *request, struct esk_error *error);
/* Makes *text live as long as the request, by copying it to the arena unless the JSON document is
 * kept. Fails only at the arena's limit. */
enum esk_err esk_request_keep(struct esk_request *request, struct esk_slice *text,
                              struct esk_error *error);
enum esk_err esk_request_out_of_memory(struct esk_error *error);
