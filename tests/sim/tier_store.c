/* SPDX-License-Identifier: Apache-2.0 */
/* The simulated object store. It decodes the manifest copies that it receives, to track which
 * objects a restore would need. Deleting such an object, or one that was needed within the deletion
 * delay, fails the run. */
#include "base/time_units.h"
#include "tier.h"

#include <stdio.h>

static uint64_t now_ns(const struct tier_store *store) {
    return store->run->world.now_ns;
}

static bool goes_wrong(struct tier_store *store) {
    return store->mode == STORE_FLAKY && sim_one_in(&store->run->random, 8);
}

struct tier_object *tier_store_find(struct tier_store *store, const char *name) {
    for (size_t i = 0; i < store->count; i++) {
        if (store->objects[i].lands_ns == 0 && strcmp(store->objects[i].path.text, name) == 0) {
            return &store->objects[i];
        }
    }
    return nullptr;
}

struct tier_object *tier_store_add(struct tier_store *store, const char *name) {
    store->objects = esk_realloc(store->objects, ++store->count * sizeof(*store->objects));
    struct tier_object *object = &store->objects[store->count - 1];
    *object = (struct tier_object){0};
    esk_remote_path_append(&object->path, "%s", name);
    return object;
}

size_t tier_store_count(const struct tier_store *store, const char *part_of_name) {
    size_t count = 0;
    for (size_t i = 0; i < store->count; i++) {
        count += strstr(store->objects[i].path.text, part_of_name) != nullptr;
    }
    return count;
}

static void read_list_copy(struct tier_store *store, struct esk_slice frame) {
    struct esk_uploaded_manifest copy;
    uint64_t serial;
    ESK_ASSERT(esk_remote_frame_decode(frame, &serial, &frame, nullptr) == ESK_OK);
    ESK_ASSERT(esk_uploaded_manifest_decode(frame, &copy, nullptr) == ESK_OK);
    const struct esk_manifest_items *items = &copy.manifest->items;
    for (size_t i = esk_manifest_items_find(items, copy.start_offset); i < items->count; i++) {
        const struct esk_remote_path path =
            esk_remote_path(&copy.manifest->owner, &items->at[i].name);
        struct tier_object *object = tier_store_find(store, path.text);
        if (object != nullptr) {
            object->end_offset = items->at[i].end_offset;
        }
    }
    for (size_t i = 0; i < store->count; i++) {
        struct tier_object *object = &store->objects[i];
        if (object->end_offset > 0 && object->end_offset <= copy.start_offset &&
            !object->unnamed_ns) {
            object->unnamed_ns = now_ns(store);
        }
    }
    store->loose_count = 0;
    for (size_t i = 0; i < items->count; i++) {
        store->loose_count += !items->at[i].name.is_page;
    }
    store->copied_end = copy.manifest->end_offset;
    esk_manifest_destroy(copy.manifest);
}

static void land_puts(struct tier_store *store) {
    for (size_t i = store->count; i-- > 0;) {
        struct tier_object put = store->objects[i];
        if (put.lands_ns != 0 && put.lands_ns <= now_ns(store)) {
            store->objects[i] = store->objects[--store->count];
            struct tier_object *old = tier_store_find(store, put.path.text);
            (old != nullptr ? old : tier_store_add(store, put.path.text))->bytes = put.bytes;
            if (strstr(put.path.text, "/list.") != nullptr) {
                read_list_copy(store, esk_buffer_slice(&put.bytes));
            }
        }
    }
}

static enum esk_err put_object(struct tier_store *store, struct esk_store_call *call) {
    struct sim_random *random = &store->run->random;
    struct esk_buffer bytes = {0};
    bool is_listed = strstr(call->name, ".records") || strstr(call->name, ".page");
    if (!call->supply(call, 0, esk_buffer_grow(&bytes, call->object_bytes), call->object_bytes)) {
        return ESK_ERR_UNAVAILABLE;
    }
    bytes.size = call->object_bytes;
    bool is_late = is_listed && store->mode == STORE_FLAKY && sim_one_in(random, 3);
    if (is_listed && !is_late && goes_wrong(store)) {
        bytes.data[sim_below(random, bytes.size)] ^= 1;
    } else {
        call->is_checked = store->has_checksums;
    }
    struct tier_object *put = tier_store_add(store, call->name);
    put->bytes = bytes;
    put->lands_ns =
        now_ns(store) + (is_late ? sim_below(random, TIER_DELAY_MS * ESK_NS_PER_MS) : 0);
    land_puts(store);
    return is_late ? ESK_ERR_TIMEOUT : ESK_OK;
}

static enum esk_err get_object(struct tier_store *store, struct esk_store_call *call) {
    const struct tier_object *object = tier_store_find(store, call->name);
    if (object == nullptr || (call->size > 0 && object->bytes.size != call->object_bytes)) {
        return object == nullptr ? ESK_ERR_NOT_FOUND : ESK_ERR_CORRUPT;
    }
    struct esk_block *bytes = esk_block_copy(esk_slice(
        object->bytes.data + call->position, call->size ? call->size : object->bytes.size));
    size_t first = sim_below(&store->run->random, bytes->size);
    bytes->data[first] ^= goes_wrong(store) ? 2 : 0;
    bool is_whole = call->receive(call, esk_slice(bytes->data, first)) && !goes_wrong(store) &&
                    call->receive(call, esk_slice(bytes->data + first, bytes->size - first));
    esk_block_release(bytes);
    call->is_transient = !is_whole;
    return is_whole ? ESK_OK : ESK_ERR_UNAVAILABLE;
}

static void delete_object(struct tier_store *store, const char *name) {
    struct tier_object *object = tier_store_find(store, name);
    if (object == nullptr) {
        return;
    }
    uint64_t since_ns = object->unnamed_ns ? object->unnamed_ns : store->gone_ns;
    TIER_REQUIRE(
        store->run,
        object->end_offset == 0 ||
            (since_ns > 0 && now_ns(store) >= since_ns + (TIER_DELAY_MS - 1) * ESK_NS_PER_MS),
        "%s is deleted, which a copy of the list needed within the delay", name);
    *object = store->objects[--store->count];
}

static void list_objects(struct tier_store *store, struct esk_store_call *call) {
    for (size_t i = 0; i < store->count; i++) {
        const char *name = store->objects[i].path.text;
        size_t size = call->method == ESK_STORE_LIST ? strlen(name) : ESK_UUID_TEXT_BYTES;
        bool is_shown =
            !store->objects[i].lands_ns && !strncmp(name, call->name, strlen(call->name));
        for (size_t j = 0; j < i && is_shown && call->method == ESK_STORE_LIST_FOLDERS; j++) {
            is_shown =
                store->objects[j].lands_ns || strncmp(name, store->objects[j].path.text, size) != 0;
        }
        if (is_shown) {
            call->receive(call, esk_slice(name, size));
        }
    }
}

static enum esk_err serve_call(struct tier_store *store, struct esk_store_call *call) {
    switch (call->method) {
    case ESK_STORE_PUT:
        return put_object(store, call);
    case ESK_STORE_GET:
        return get_object(store, call);
    case ESK_STORE_DELETE:
        delete_object(store, call->name);
        return ESK_OK;
    default:
        list_objects(store, call);
        return ESK_OK;
    }
}

static enum esk_err call_store(struct esk_store *base, struct esk_store_call *call,
                               struct esk_error *error) {
    struct tier_store *store = (struct tier_store *)base;
    struct esk_platform *platform = &store->run->world.platform;
    bool writes = call->method == ESK_STORE_PUT || call->method == ESK_STORE_DELETE;
    TIER_REQUIRE(store->run, !writes || !store->is_forbidden, "%s is changed beside a rival",
                 call->name);
    esk_pause(platform, sim_scaled(&store->run->random, 10 * ESK_NS_PER_MS));
    while (store->mode == STORE_FROZEN && !atomic_load(&base->is_closing)) {
        esk_pause(platform, TIER_INTERVAL_MS * ESK_NS_PER_MS);
    }
    land_puts(store);
    enum esk_err err = store->mode >= STORE_BUSY || goes_wrong(store) ? ESK_ERR_THROTTLED
                                                                      : serve_call(store, call);
    err = goes_wrong(store) ? ESK_ERR_TIMEOUT : err; /* The response is lost. */
    call->date_ms = esk_wall_ms(platform) - store->lag_ms;
    sim_trace(&store->run->world, "store", call->name, call->method, err);
    return err == ESK_OK ? ESK_OK : esk_fail(error, err, "the store fails with %d", err);
}

void tier_store_init(struct tier_store *store, struct sim_run *run) {
    *store = (struct tier_store){.store = {.call = call_store, .location = "simulated"},
                                 .run = run,
                                 .has_checksums = sim_one_in(&run->random, 2)};
}
