/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves JSON Schema URIs according to RFC 3986, section 5.2. A file name without a scheme is
 * treated as a relative reference.
 *
 * With liburiparser, stored schemas would no longer load. It refuses references with spaces or with
 * letters beyond ASCII, such as "my order.json", and a base without a scheme, such as "dir/a.json".
 */
#include "schema/json/schema_private.h"

struct parts {
    struct esk_slice scheme;    /* Includes the ':'. */
    struct esk_slice authority; /* Includes the "//". */
    struct esk_slice path;
    struct esk_slice query; /* Includes the '?'. */
};

struct esk_slice eski_uri_document(struct esk_slice uri) {
    const uint8_t *hash = uri.size > 0 ? memchr(uri.data, '#', uri.size) : nullptr;
    return hash != nullptr ? esk_slice(uri.data, (size_t)(hash - uri.data)) : uri;
}

struct esk_slice eski_uri_fragment(struct esk_slice uri) {
    struct esk_slice document = eski_uri_document(uri);
    return document.size < uri.size
               ? esk_slice(uri.data + document.size + 1, uri.size - document.size - 1)
               : esk_slice("", 0);
}

static struct esk_slice take_prefix(struct esk_slice *uri, size_t size) {
    struct esk_slice part = esk_slice(uri->data, size);
    *uri = esk_slice(uri->data + size, uri->size - size);
    return part;
}

static size_t find_sign(struct esk_slice text, size_t from, const char *signs) {
    while (from < text.size &&
           (text.data[from] == 0 || strchr(signs, text.data[from]) == nullptr)) {
        from++;
    }
    return from;
}

static struct parts split(struct esk_slice uri) {
    struct parts parts = {0};
    size_t colon = find_sign(uri, 0, ":/?");
    if (colon > 0 && colon < uri.size && uri.data[colon] == ':') {
        parts.scheme = take_prefix(&uri, colon + 1);
    }
    if (uri.size >= 2 && uri.data[0] == '/' && uri.data[1] == '/') {
        parts.authority = take_prefix(&uri, find_sign(uri, 2, "/?"));
    }
    parts.path = take_prefix(&uri, find_sign(uri, 0, "?"));
    parts.query = uri;
    return parts;
}

/* Appends `path` at offset `at` and resolves "." and ".." segments, never removing bytes before
 * `start`. Returns the new end. */
static size_t append_path(uint8_t *to, size_t start, size_t at, struct esk_slice path) {
    size_t i = 0;
    while (i < path.size) {
        size_t end = find_sign(path, i, "/");
        size_t size = end - i;
        bool is_up = size == 2 && path.data[i] == '.' && path.data[i + 1] == '.';
        if (is_up) { /* The output so far is empty or ends with '/'. */
            at -= at > start + 1;
            while (at > start && to[at - 1] != '/') {
                at--;
            }
        } else if (size != 1 || path.data[i] != '.') {
            memcpy(to + at, path.data + i, size);
            at += size;
            if (end < path.size) {
                to[at++] = '/';
            }
        }
        i = end + 1;
    }
    return at;
}

static size_t append(uint8_t *to, size_t at, struct esk_slice part) {
    if (part.size > 0) {
        memcpy(to + at, part.data, part.size);
    }
    return at + part.size;
}

struct esk_slice eski_uri_resolve(uint8_t bytes[ESKI_URI_ROOM], struct esk_slice base,
                                  struct esk_slice reference) {
    base = eski_uri_document(base);
    reference = eski_uri_document(reference);
    if (base.size > ESKI_URI_BYTES_MAX || reference.size > ESKI_URI_BYTES_MAX) {
        return esk_slice(nullptr, 0);
    }
    if (reference.size == 0) {
        return base.data != nullptr ? base : esk_slice("", 0);
    }
    struct parts from = split(base);
    struct parts to = split(reference);
    bool is_whole = to.scheme.size > 0;
    bool has_authority = is_whole || to.authority.size > 0;
    size_t at = append(bytes, 0, is_whole ? to.scheme : from.scheme);
    at = append(bytes, at, has_authority ? to.authority : from.authority);
    size_t start = at;
    if (!has_authority && to.path.size == 0) {
        at = append(bytes, at, from.path);
        at = append(bytes, at, to.query.size > 0 ? to.query : from.query);
        return esk_slice(bytes, at);
    }
    if (!has_authority && to.path.data[0] != '/') {
        size_t last = from.path.size;
        while (last > 0 && from.path.data[last - 1] != '/') {
            last--;
        }
        if (last == 0 && from.authority.size > 0) {
            bytes[at++] = '/';
        }
        at = append_path(bytes, start, at, esk_slice(from.path.data, last));
    }
    at = append_path(bytes, start, at, to.path);
    return esk_slice(bytes, append(bytes, at, to.query));
}
