/* SPDX-License-Identifier: Apache-2.0 */
/* The paths of versions 2 and 3 of Confluent's REST Proxy, and Esker's routes for the same jobs. */
#include "server/http/protocol/rest_proxy_private.h"

#include <stdcountof.h>
#include <strings.h>

#define PRODUCE "POST /topics/TOPIC/produce"

/* A question mark stands for one segment, and a tilde for the rest. The first match counts. */
static const struct {
    const char *pattern, *replacement;
} paths[] = {
    {"/topics/?", PRODUCE},
    {"/topics/?/partitions", "GET /topics/TOPIC"},
    {"/topics/?/partitions/?", PRODUCE " or GET /topics/TOPIC"},
    {"/topics/?/partitions/?/offsets", "GET /topics/TOPIC"},
    {"/consumers/?/instances/?/offsets", "POST /groups/GROUP/commit"},
    {"/consumers/?/instances/?/positions~", "POST /groups/GROUP/seek"},
    {"/consumers/~", "GET /groups/GROUP/consume"},
    {"/brokers", "GET /cluster"},
    {"/v3/clusters/?/topics/?/records~", PRODUCE},
    {"/v3/clusters/?/topics~", "GET /topics or POST /topics"},
    {"/v3/clusters/?/consumer-groups~", "GET /groups"},
    {"/v3/clusters/?/acls~", "GET /admin/acls"},
    {"/v3/clusters~", "GET /cluster"},
};

static bool matches(const char *pattern, struct esk_slice path) {
    size_t at = 0;
    for (; *pattern != '\0' && *pattern != '~'; pattern++) {
        if (at == path.size || (*pattern != '?' && path.data[at++] != (uint8_t)*pattern)) {
            return false;
        }
        while (*pattern == '?' && at < path.size && path.data[at] != '/') {
            at++;
        }
    }
    return *pattern == '~' || at == path.size;
}

const char *eski_rest_proxy_replacement(struct esk_slice path) {
    if (matches("/kafka/v3/~", path)) { /* The same API, inside Confluent's broker. */
        path = esk_slice(path.data + strlen("/kafka"), path.size - strlen("/kafka"));
    }
    for (size_t i = 0; i < countof(paths); i++) {
        if (matches(paths[i].pattern, path)) {
            return paths[i].replacement;
        }
    }
    return nullptr;
}

static bool remove_prefix(struct esk_slice *text, const char *prefix) {
    size_t size = strlen(prefix);
    if (text->size < size || strncasecmp((const char *)text->data, prefix, size) != 0) {
        return false;
    }
    *text = esk_slice(text->data + size, text->size - size);
    return true;
}

const char *eski_rest_proxy_encoding(struct esk_slice content_type) {
    static const struct {
        const char *format, *encoding;
    } formats[] = {{"binary.", "base64"},
                   {"json.", "json"},
                   {"avro.", "schema"},
                   {"protobuf.", "schema"},
                   {"jsonschema.", "schema"}};
    bool is_proxy = remove_prefix(&content_type, "application/vnd.kafka.");
    for (size_t i = 0; is_proxy && i < countof(formats); i++) {
        if (remove_prefix(&content_type, formats[i].format)) {
            return formats[i].encoding;
        }
    }
    return nullptr;
}
