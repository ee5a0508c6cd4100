/* SPDX-License-Identifier: Apache-2.0 */
/* Uploads, downloads, lists and verifies small objects: metadata copies, manifest pages and object
 * indexes. */
#include "tier/transfer.h"

#include "base/hash.h"
#include "tier/object.h"

#include <inttypes.h>
#include <stdlib.h>

#define COPY_BYTES_MAX (UINT64_C(1) << 30)
#define PAGE_BYTES_MAX (1u << 20)
#define SLOTS "ab"

/* An object store call whose bytes are in memory or are only checksummed. */
struct simple_call {
    struct esk_store_call call;
    struct esk_slice sent;
    struct esk_buffer *kept; /* Receives the bytes; if nullptr, they are only checksummed. */
    uint64_t size, size_max;
    uint32_t checksum;
};

static bool supply_slice(struct esk_store_call *call, uint64_t position, uint8_t *bytes,
                         size_t size) {
    memcpy(bytes, ((struct simple_call *)call)->sent.data + position, size);
    return true;
}

static bool receive_bytes(struct esk_store_call *call, struct esk_slice bytes) {
    struct simple_call *simple = (struct simple_call *)call;
    simple->size += bytes.size;
    if (simple->kept != nullptr) {
        esk_buffer_append(simple->kept, bytes.data, bytes.size);
    } else {
        simple->checksum = esk_crc32c(simple->checksum, bytes.data, bytes.size);
    }
    return simple->size <= simple->size_max;
}

static bool discard_received(struct esk_store_call *call) {
    struct simple_call *simple = (struct simple_call *)call;
    simple->size = simple->checksum = 0;
    if (simple->kept != nullptr) {
        simple->kept->size = 0;
    }
    return true;
}

static enum esk_err report_damage(const char *name, const char *what, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CORRUPT, "%s: damaged: %s", name, what);
}

static enum esk_err get_bytes(struct esk_tier *tier, struct simple_call *simple,
                              struct esk_error *error) {
    simple->call.method = ESK_STORE_GET;
    simple->call.receive = receive_bytes;
    simple->call.rewind = discard_received;
    discard_received(&simple->call);
    enum esk_err err = esk_tier_call(tier, &simple->call, error);
    esk_tier_count(&tier->metrics.downloaded_bytes, simple->size);
    return simple->size > simple->size_max
               ? report_damage(simple->call.name, "the object is too long", error)
               : err;
}

static enum esk_err compare_whole(struct esk_tier *tier, const char *name, uint64_t size,
                                  uint32_t checksum, struct esk_error *error) {
    struct simple_call simple = {.call.name = name, .size_max = size};
    enum esk_err err;
    unsigned reads = 0;
    do {
        err = get_bytes(tier, &simple, error);
        if (err == ESK_OK && (simple.size != size || simple.checksum != checksum)) {
            err = report_damage(name, "the stored bytes differ from the uploaded ones", error);
        }
    } while (esk_tier_rereads(err, &reads));
    return err;
}

enum esk_err esk_remote_put(const struct esk_remote_location *location, const char *name,
                            struct esk_slice bytes, struct esk_error *error) {
    struct esk_tier *tier = location->tier;
    struct simple_call simple = {
        .call = {.method = ESK_STORE_PUT,
                 .name = name,
                 .object_bytes = bytes.size,
                 .checksum = esk_crc32c(0, bytes.data, bytes.size),
                 .supply = supply_slice,
                 .is_cancelled = location->is_removed},
        .sent = bytes,
    };
    enum esk_err err = esk_tier_call(tier, &simple.call, error);
    return err != ESK_OK || simple.call.is_checked
               ? err
               : compare_whole(tier, name, bytes.size, simple.call.checksum, error);
}

enum esk_err esk_tier_put(struct esk_tier *tier, const char *name, struct esk_slice bytes,
                          struct esk_error *error) {
    return esk_remote_put(&(struct esk_remote_location){.tier = tier}, name, bytes, error);
}

enum esk_err esk_tier_delete(struct esk_tier *tier, const char *name, struct esk_error *error) {
    struct esk_store_call call = {.method = ESK_STORE_DELETE, .name = name};
    return esk_tier_call(tier, &call, error);
}

static bool receive_name(struct esk_store_call *call, struct esk_slice name) {
    struct esk_buffer *names = ((struct simple_call *)call)->kept;
    struct esk_remote_path path = {0};
    esk_remote_path_append(&path, "%.*s", (int)name.size, (const char *)name.data);
    if (call->names_max == 0 || names->size < call->names_max * sizeof(path)) {
        esk_buffer_append(names, &path, sizeof(path));
    }
    return true;
}

static enum esk_err list_names(struct esk_tier *tier, const char *prefix, bool is_complete,
                               struct esk_buffer *names, struct esk_error *error) {
    struct simple_call simple = {
        .call = {.method = *prefix != '\0' ? ESK_STORE_LIST : ESK_STORE_LIST_FOLDERS,
                 .name = prefix,
                 .names_max = is_complete ? 0 : ESK_STORE_LIST_MAX,
                 .receive = receive_name,
                 .rewind = discard_received},
        .kept = names,
    };
    names->size = 0;
    return esk_tier_call(tier, &simple.call, error);
}

enum esk_err esk_tier_list(struct esk_tier *tier, const char *prefix, struct esk_buffer *names,
                           struct esk_error *error) {
    /* A cluster or claim that a truncated listing omits would be considered absent. */
    bool is_complete = *prefix == '\0' || strstr(prefix, ESK_STORE_CLAIMS) != nullptr;
    return list_names(tier, prefix, is_complete, names, error);
}

enum esk_err esk_tier_list_all(struct esk_tier *tier, const char *prefix, struct esk_buffer *names,
                               struct esk_error *error) {
    return list_names(tier, prefix, true, names, error);
}

/* --- Metadata copies, each stored under two names --- */

static struct esk_remote_path slot_path(struct esk_remote_path path, char slot) {
    esk_remote_path_append(&path, ".%c", slot);
    return path;
}

enum esk_err esk_remote_put_manifest(const struct esk_remote_location *location,
                                     struct esk_remote_path path, uint64_t serial,
                                     struct esk_slice payload, struct esk_error *error) {
    struct esk_buffer frame = {0};
    enum esk_err err = ESK_OK;
    esk_remote_frame_encode(serial, payload, &frame);
    for (const char *slot = SLOTS; *slot != '\0' && err == ESK_OK; slot++) {
        err =
            esk_remote_put(location, slot_path(path, *slot).text, esk_buffer_slice(&frame), error);
    }
    esk_buffer_fini(&frame);
    return err;
}

enum esk_err esk_tier_put_manifest(struct esk_tier *tier, struct esk_remote_path path,
                                   uint64_t serial, struct esk_slice payload,
                                   struct esk_error *error) {
    const struct esk_remote_location location = {.tier = tier};
    return esk_remote_put_manifest(&location, path, serial, payload, error);
}

/* Downloads the .a or .b object of a metadata copy, and replaces the payload if the object's serial
 * number is at least *newest. */
static enum esk_err get_slot(struct esk_tier *tier, const char *name, uint64_t *newest,
                             struct esk_buffer *payload, struct esk_error *error) {
    struct esk_buffer frame = {0};
    struct simple_call simple = {.call.name = name, .kept = &frame, .size_max = COPY_BYTES_MAX};
    struct esk_slice found = {0};
    uint64_t serial = 0;
    enum esk_err err;
    unsigned reads = 0;
    do {
        if ((err = get_bytes(tier, &simple, error)) == ESK_OK &&
            (err = esk_remote_frame_decode(esk_buffer_slice(&frame), &serial, &found, error))) {
            esk_wrap(error, "%s", name);
        }
    } while (esk_tier_rereads(err, &reads));
    if (err == ESK_OK && serial >= *newest) {
        *newest = serial;
        payload->size = 0;
        esk_buffer_append(payload, found.data, found.size);
    }
    esk_buffer_fini(&frame);
    return err;
}

enum esk_err esk_tier_get_manifest(struct esk_tier *tier, struct esk_remote_path path,
                                   uint64_t *serial, struct esk_buffer *payload,
                                   struct esk_error *error) {
    enum esk_err result = ESK_ERR_NOT_FOUND;
    *serial = 0;
    for (const char *slot = SLOTS; *slot != '\0'; slot++) {
        struct esk_error reason = {0};
        enum esk_err err = get_slot(tier, slot_path(path, *slot).text, serial, payload, &reason);
        bool is_lost = err == ESK_ERR_NOT_FOUND || err == ESK_ERR_CORRUPT;
        if (!is_lost || result == ESK_ERR_NOT_FOUND) {
            result = err;
            *error = reason;
        }
        if (err != ESK_OK && !is_lost) {
            break; /* The object that could not be read may be the newer of the two. */
        }
    }
    return result;
}

/* --- objects that a manifest lists --- */

enum esk_err esk_remote_get_index(const struct esk_remote_location *location,
                                  const struct esk_manifest_item *item, struct esk_buffer *index,
                                  struct esk_error *error) {
    const struct esk_remote_path path = esk_remote_path(&location->owner, &item->name);
    struct simple_call simple = {
        .call = {.name = path.text,
                 .object_bytes = item->size,
                 .position = item->index_position,
                 .size = item->index_size,
                 .is_urgent = true},
        .kept = index,
        .size_max = item->index_size,
    };
    enum esk_err err;
    unsigned reads = 0;
    do {
        err = item->index_size > 0 ? get_bytes(location->tier, &simple, error) : ESK_OK;
        if (err == ESK_OK && !esk_object_index_fits(esk_buffer_slice(index), item)) {
            err = report_damage(path.text, "the checksum of its index is wrong", error);
        }
    } while (esk_tier_rereads(err, &reads));
    return err;
}

enum esk_err esk_remote_get_block(const struct esk_remote_location *location,
                                  const struct esk_manifest_item *item, uint64_t position,
                                  uint32_t size, uint32_t checksum, struct esk_buffer *block,
                                  struct esk_error *error) {
    const struct esk_remote_path path = esk_remote_path(&location->owner, &item->name);
    struct simple_call simple = {
        .call = {.name = path.text, .object_bytes = item->size, .position = position, .size = size},
        .kept = block,
        .size_max = size};
    enum esk_err err;
    unsigned reads = 0;
    do {
        err = get_bytes(location->tier, &simple, error);
        if (err == ESK_OK && esk_crc32c(0, block->data, block->size) != checksum) {
            err = report_damage(path.text, "the checksum of a block is wrong", error);
        }
    } while (esk_tier_rereads(err, &reads));
    return err;
}

char *esk_manifest_page_file(const struct esk_remote_location *location, uint64_t id) {
    return esk_text_format("%s/%016" PRIx64 "/%016" PRIx64 ".page", location->storage->folder,
                           location->group_id, id);
}

static bool load_local_page(const struct esk_remote_location *location,
                            const struct esk_manifest_item *head,
                            struct esk_manifest_items *objects) {
    ESK_CLEANUP_FREE char *file = esk_manifest_page_file(location, head->name.id);
    ESK_CLEANUP_FREE uint8_t *bytes = nullptr;
    size_t size;
    return esk_file_load(location->storage->platform, file, PAGE_BYTES_MAX, &bytes, &size,
                         nullptr) == ESK_OK &&
           esk_manifest_page_decode(esk_slice(bytes, size), head, objects, nullptr) == ESK_OK;
}

enum esk_err esk_remote_get_page(const struct esk_remote_location *location,
                                 const struct esk_manifest_item *head,
                                 struct esk_manifest_items *objects, struct esk_buffer *fetched,
                                 struct esk_error *error) {
    if (location->storage != nullptr && load_local_page(location, head, objects)) {
        return ESK_OK;
    }
    const struct esk_remote_path path = esk_remote_path(&location->owner, &head->name);
    struct esk_buffer own = {0};
    struct simple_call simple = {.call = {.name = path.text, .is_urgent = true},
                                 .kept = fetched ? fetched : &own,
                                 .size_max = PAGE_BYTES_MAX};
    enum esk_err err;
    unsigned reads = 0;
    do {
        if ((err = get_bytes(location->tier, &simple, error)) == ESK_OK &&
            (err = esk_manifest_page_decode(esk_buffer_slice(simple.kept), head, objects, error))) {
            esk_wrap(error, "%s", path.text);
        }
    } while (esk_tier_rereads(err, &reads));
    esk_buffer_fini(&own);
    return err;
}

enum esk_err esk_remote_verify(const struct esk_remote_location *location,
                               const struct esk_manifest_item *item, bool reads_all,
                               struct esk_error *error) {
    if (reads_all || item->index_size == 0) {
        return compare_whole(location->tier, esk_remote_path(&location->owner, &item->name).text,
                             item->size, item->checksum, error);
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer index = {0};
    return esk_remote_get_index(location, item, &index, error);
}
