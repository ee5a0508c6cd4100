/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes the paths of the schema registry API. On those paths, the HTTP server's own errors
 * also have the registry's error fields. */
#include "server/http/protocol/server_private.h"

#include <stdcountof.h>

static bool is_own(struct esk_slice segment) {
    static const char *const own[] = {"subjects", "compatibility", "config",
                                      "mode",     "associations",  "contexts",
                                      "schemas",  "dek-registry",  "v1"};
    for (size_t i = 0; i < countof(own); i++) {
        if (esk_slice_equal(segment, esk_slice_text(own[i]))) {
            return true;
        }
    }
    return false;
}

bool esk_route_is_registry(const struct esk_route *route) {
    const char *first = route->segments[0];
    /* /schemas and /schemas/:id are Esker's own API. */
    return first != nullptr && is_own(esk_slice_text(first)) &&
           (strcmp(first, "schemas") != 0 || route->segment_count > 2);
}

bool eski_path_is_registry(struct esk_slice path) {
    if (path.size < 2) {
        return false;
    }
    const uint8_t *slash = memchr(path.data + 1, '/', path.size - 1);
    size_t size = slash != nullptr ? (size_t)(slash - path.data) : path.size;
    return is_own(esk_slice(path.data + 1, size - 1));
}

static bool contains(struct esk_slice value, const char *word) {
    size_t size = strlen(word);
    for (size_t at = 0; at + size <= value.size; at++) {
        if (strncasecmp((const char *)value.data + at, word, size) == 0) {
            return true;
        }
    }
    return false;
}

/* A client may send Accept several times. */
void eski_registry_identify_client(struct esk_request *request, const struct esk_http_head *head) {
    for (uint32_t i = 0; i < head->header_count; i++) {
        const struct esk_http_header *header = &head->headers[i];
        request->is_registry_client |=
            ((header->name.size == 6 && contains(header->name, "accept")) ||
             (header->name.size == 12 && contains(header->name, "content-type"))) &&
            contains(header->value, "application/vnd.schemaregistry");
    }
    struct esk_slice agent = esk_http_header_find(head, "user-agent");
    request->is_from_broker = agent.size > 6 && memcmp(agent.data, "esker/", 6) == 0;
    request->accepts_all_fields =
        request->is_from_broker || (agent.size > 4 && memcmp(agent.data, "esk/", 4) == 0) ||
        request->is_from_console ||
        contains(esk_http_header_find(head, "confluent-accept-unknown-properties"), "true");
}

bool esk_registry_limits_fields(const struct esk_request *request) {
    const struct esk_route *route = request->route;
    if (!request->shard->http->options.limits_registry_fields || request->accepts_all_fields) {
        return false;
    }
    return route == nullptr
               ? eski_path_is_registry(request->path)
               : esk_route_is_registry(route) ||
                     (request->is_registry_client && route->operation == ESK_OPERATION_SCHEMA_LIST);
}

void esk_registry_write_error(struct esk_json_writer *writer, int code, const char *text) {
    esk_json_write_key(writer, "error_code");
    esk_json_write_int64(writer, code);
    esk_json_write_key(writer, "message");
    esk_json_write_text(writer, text);
}
