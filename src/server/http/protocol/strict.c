/* SPDX-License-Identifier: Apache-2.0 */
/* Refuses a strict request that has ignored input or a probable mistake, before its handler runs.
 * Only some handlers look for unknown names, so the route's description is consulted too. */
#include "server/http/protocol/strict_private.h"

#include "server/http/protocol/fields.h"
#include "wire/http/authority.h"

/* Removes the text up to the next delimiter outside quotes from *rest, and the delimiter too.
 * Returns that text without the white space around it. */
static struct esk_slice take_until(struct esk_slice *rest, uint8_t delimiter) {
    struct esk_slice text = esk_slice(rest->data, 0);
    for (bool is_quoted = false;
         text.size < rest->size && (is_quoted || text.data[text.size] != delimiter); text.size++) {
        is_quoted ^= text.data[text.size] == '"';
        text.size += is_quoted && text.data[text.size] == '\\' && text.size + 1 < rest->size;
    }
    size_t taken = text.size + (text.size < rest->size);
    *rest = esk_slice(rest->data + taken, rest->size - taken);
    while (text.size > 0 && text.data[0] <= ' ') {
        text = esk_slice(text.data + 1, text.size - 1);
    }
    while (text.size > 0 && text.data[text.size - 1] <= ' ') {
        text.size--;
    }
    return text;
}

static bool is_word(struct esk_slice text, const char *word) {
    return text.size == strlen(word) && esk_http_name_equal(text, esk_slice_text(word));
}

/* Of several preferences with one name, only the first counts (RFC 7240, 2). */
bool eski_prefers_strict(const struct esk_http_head *head) {
    for (uint32_t i = 0; i < head->header_count; i++) {
        struct esk_slice list = head->headers[i].value;
        while (is_word(head->headers[i].name, "prefer") && list.size > 0) {
            struct esk_slice preference = take_until(&list, ',');
            if (is_word(take_until(&preference, '='), "handling")) {
                struct esk_slice value = take_until(&preference, ';');
                return is_word(value, "strict") || is_word(value, "\"strict\"");
            }
        }
    }
    return false;
}

static bool is_doubtful(const struct esk_request *request) {
    return request->has_ignored_input || request->mistake != NULL;
}

static void warn_of_undescribed(struct esk_request *request, const struct esk_json_value *body) {
    const struct esk_route *route = request->route;
    esk_query_warn(request, route->query);
    if (body != NULL && body->type == ESK_JSON_OBJECT && route->fields != NULL) {
        esk_body_warn(request, "", body, route->fields);
    }
    if (!route->has_body && request->body_bytes > strlen("{}")) {
        esk_request_warn_of_ignored(request, "the body", "on this route");
    }
}

enum esk_err eski_request_read(struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error) {
    enum esk_err err = request->route->read ? request->route->read(request, body, error) : ESK_OK;
    if (err != ESK_OK || !request->response.is_strict) {
        return err;
    }
    if (!is_doubtful(request)) {
        warn_of_undescribed(request, body);
    }
    return is_doubtful(request) ? esk_request_refuse_warned(request, error) : ESK_OK;
}
