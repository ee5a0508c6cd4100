/* SPDX-License-Identifier: Apache-2.0 */
/* Maps a method and path to a route. The table is short, so it is searched linearly. */
#include "server/http/protocol/server_private.h"

#include "base/assert.h"

#include <stdio.h>

static bool matches(const struct esk_route *route, const struct esk_slice *segments, unsigned count,
                    struct esk_slice *parameters) {
    if (route->segment_count != count) {
        return false;
    }
    unsigned parameter = 0;
    for (unsigned i = 0; i < count; i++) {
        const char *literal = route->segments[i];
        if (!literal) {
            parameters[parameter++] = segments[i];
        } else if (strlen(literal) != segments[i].size ||
                   memcmp(literal, segments[i].data, segments[i].size) != 0) {
            return false;
        }
    }
    return true;
}

/* Returns the methods of all routes with this path, such as "GET, HEAD, DELETE", or nullptr. */
static const char *allowed(const struct esk_route *routes, const struct esk_slice *segments,
                           unsigned count, struct esk_arena *arena) {
    static const char *const names[] = {"GET, HEAD", nullptr, "POST", "PUT", "DELETE"};
    struct esk_slice ignored[ESK_ROUTE_PARAMETERS_MAX];
    char text[64];
    size_t size = 0;
    for (enum esk_http_method method = ESK_HTTP_GET; method <= ESK_HTTP_DELETE; method++) {
        for (size_t i = 0; i < ESK_ROUTE_COUNT; i++) {
            if (routes[i].method == method && matches(&routes[i], segments, count, ignored)) {
                int more = snprintf(text + size, sizeof text - size, "%s%s", size ? ", " : "",
                                    names[method]);
                size += (size_t)more;
                ESK_ASSERT(size < sizeof text);
                break;
            }
        }
    }
    return size ? esk_arena_text(arena, esk_slice(text, size)) : nullptr;
}

const struct esk_route *eski_router_find(const struct esk_route *routes,
                                         enum esk_http_method method, struct esk_slice path,
                                         struct esk_slice parameters[ESK_ROUTE_PARAMETERS_MAX],
                                         struct esk_arena *arena, const char **allow) {
    *allow = nullptr;
    struct esk_slice segments[ESK_ROUTE_SEGMENTS_MAX];
    unsigned count = 0;
    const uint8_t *end = path.data + path.size;
    if (eski_path_is_registry(path) && end[-1] == '/') {
        end--; /* Confluent's registry ignores a trailing slash, and its clients send one. */
    }
    for (const uint8_t *at = path.data + 1;; at++) {
        const uint8_t *slash = memchr(at, '/', (size_t)(end - at));
        if (count == ESK_ROUTE_SEGMENTS_MAX) {
            return nullptr;
        }
        segments[count++] = esk_slice(at, (size_t)((slash ? slash : end) - at));
        if (!slash) {
            break;
        }
        at = slash;
    }
    if (method == ESK_HTTP_HEAD) {
        method = ESK_HTTP_GET;
    }
    for (size_t i = 0; i < ESK_ROUTE_COUNT; i++) {
        if (routes[i].method == method && matches(&routes[i], segments, count, parameters)) {
            return &routes[i];
        }
    }
    *allow = allowed(routes, segments, count, arena);
    return nullptr;
}
