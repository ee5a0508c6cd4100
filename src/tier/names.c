/* SPDX-License-Identifier: Apache-2.0 */
#include "tier/names.h"

#include "base/assert.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

void esk_cold_path_append(struct esk_cold_path *path, const char *format, ...) {
    size_t length = strlen(path->text);
    va_list arguments;
    va_start(arguments, format);
    length +=
        (size_t)vsnprintf(path->text + length, sizeof(path->text) - length, format, arguments);
    va_end(arguments);
    ESK_ASSERT(length < sizeof(path->text));
}

struct esk_cold_path esk_cold_cluster_path(struct esk_uuid cluster, const char *rest) {
    struct esk_cold_path path;
    esk_uuid_text(cluster.bytes, path.text);
    esk_cold_path_append(&path, "%s", rest);
    return path;
}

struct esk_cold_path esk_cold_claim_path(struct esk_uuid cluster, uint64_t claim) {
    struct esk_cold_path path = esk_cold_cluster_path(cluster, ESK_STORE_CLAIMS);
    esk_cold_path_append(&path, "%016" PRIx64, claim);
    return path;
}

struct esk_cold_path esk_cold_topic_path(struct esk_uuid cluster, struct esk_uuid topic) {
    struct esk_cold_path path = esk_cold_cluster_path(cluster, "/topics/");
    char text[ESK_UUID_TEXT_BYTES];
    esk_uuid_text(topic.bytes, text);
    esk_cold_path_append(&path, "%s/", text);
    return path;
}

struct esk_cold_path esk_cold_list_path(struct esk_uuid cluster,
                                        const struct esk_cold_owner *owner) {
    struct esk_cold_path path = esk_cold_topic_path(cluster, owner->topic);
    esk_cold_path_append(&path, "%" PRIu32 "/list", owner->partition);
    return path;
}

struct esk_cold_path esk_cold_path(const struct esk_cold_owner *owner,
                                   const struct esk_cold_name *name) {
    struct esk_cold_path path = esk_cold_topic_path(name->origin, owner->topic);
    esk_cold_path_append(&path, "%" PRIu32 "/%020" PRIu64 "-%016" PRIx64 "-%016" PRIx64 ".%s",
                         owner->partition, name->base_offset, name->claim, name->id,
                         name->is_page ? "page" : "records");
    return path;
}
