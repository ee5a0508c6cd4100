/* SPDX-License-Identifier: Apache-2.0 */
/* See overlay.h. Each covered folder is a tree of nodes, whose children are listed from the disk
 * when they are first needed. A file is a list of extents, each of which shows bytes of a real file
 * or written bytes. What no extent covers is zeros. One lock protects everything, and nodes live as
 * long as the overlay, because a removed file may still be open. */
#include "platform/overlay.h"

#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>

enum store { IN_ORIGIN, IN_MEMORY, IN_SPILL };

struct extent {
    uint64_t position, size;
    enum store store;
    uint64_t store_position;
};

struct node {
    struct node *older; /* Links all nodes of the overlay. */
    bool is_folder;
    char *origin;   /* The real folder or file; nullptr if there is none. */
    bool is_loaded; /* The origin's children, or its size, have been taken over. */
    struct esk_map children;
    struct esk_buffer extents; /* In the order of their positions. */
    uint64_t size;
};

struct root {
    char *path; /* Without final slashes. */
    struct node *node;
};

struct overlay {
    struct esk_platform platform;
    pthread_mutex_t lock;
    struct esk_buffer roots;
    struct node *newest;
    struct esk_buffer memory;
    size_t memory_bytes_max;
    char *spill_path;
    struct esk_file *spill;
    uint64_t spill_bytes;
};

struct overlay_file {
    struct esk_file file;
    struct overlay *overlay;
    struct node *node;
    struct esk_file *origin; /* nullptr if the node had no origin when it was opened. */
};

static struct overlay *lock(struct overlay *overlay) {
    pthread_mutex_lock(&overlay->lock);
    return overlay;
}

static void unlock(struct overlay **overlay) {
    pthread_mutex_unlock(&(*overlay)->lock);
}

static struct overlay *overlay_of(struct esk_platform *platform) {
    return ESK_CONTAINER(platform, struct overlay, platform);
}

static struct overlay_file *file_of(const struct esk_file *file) {
    return ESK_CONTAINER(file, struct overlay_file, file);
}

static enum esk_err fail(int number, const char *call, const char *path, struct esk_error *error) {
    return esk_fail_errno(error, esk_err_from_errno(number), number, "%s %s", call, path);
}

/* --- The tree --- */

/* Takes `origin`. */
static struct node *node_create(struct overlay *overlay, bool is_folder, char *origin) {
    struct node *node = esk_alloc(sizeof(*node));
    *node = (struct node){.older = overlay->newest,
                          .is_folder = is_folder,
                          .origin = origin,
                          .is_loaded = origin == nullptr};
    esk_map_init(&node->children);
    return overlay->newest = node;
}

struct loading {
    struct overlay *overlay;
    struct node *folder;
};

static enum esk_err add_child(void *context, const char *name, bool is_folder) {
    const struct loading *loading = context;
    char *origin = esk_text_format("%s/%s", loading->folder->origin, name);
    esk_map_put(&loading->folder->children, esk_slice_text(name),
                node_create(loading->overlay, is_folder, origin));
    return ESK_OK;
}

static enum esk_err load_folder(struct overlay *overlay, struct node *folder, const char *path,
                                struct esk_error *error) {
    if (folder == nullptr || !folder->is_folder) {
        return fail(folder == nullptr ? ENOENT : ENOTDIR, "open", path, error);
    }
    enum esk_err err = folder->is_loaded
                           ? ESK_OK
                           : esk_folder_list(overlay->platform.inner, folder->origin, add_child,
                                             &(struct loading){overlay, folder}, error);
    folder->is_loaded = err == ESK_OK;
    return err;
}

/* Returns the innermost covered folder that has the path, or nullptr. */
static const struct root *find_root(struct esk_platform *platform, const char *path) {
    const struct esk_buffer *all = &overlay_of(platform)->roots;
    const struct root *roots = (const void *)all->data, *found = nullptr;
    for (size_t i = 0; i < all->size / sizeof(*roots); i++) {
        size_t size = strlen(roots[i].path);
        if (strncmp(path, roots[i].path, size) == 0 && (path[size] == '/' || path[size] == '\0') &&
            (found == nullptr || size > strlen(found->path))) {
            found = &roots[i];
        }
    }
    return found;
}

/* A name in a folder. `node` is nullptr if the name is free, and `folder` for a covered folder. */
struct place {
    struct node *folder, *node;
    struct esk_slice name;
};

static enum esk_err find(struct overlay *overlay, const char *path, struct place *place,
                         struct esk_error *error) {
    const struct root *root = find_root(&overlay->platform, path);
    if (root == nullptr) {
        return esk_fail(error, ESK_ERR_UNSUPPORTED, "%s is outside the overlay", path);
    }
    *place = (struct place){.node = root->node};
    for (const char *at = path + strlen(root->path); *(at += strspn(at, "/")) != '\0';
         at += place->name.size) {
        enum esk_err err = load_folder(overlay, place->node, path, error);
        if (err != ESK_OK) {
            return err;
        }
        place->folder = place->node;
        place->name = esk_slice(at, strcspn(at, "/"));
        place->node = esk_map_get(&place->folder->children, place->name);
    }
    return ESK_OK;
}

static struct node *create_at(struct overlay *overlay, const struct place *place, bool is_folder) {
    struct node *node = node_create(overlay, is_folder, nullptr);
    esk_map_put(&place->folder->children, place->name, node);
    return node;
}

/* --- Extents --- */

/* Returns the index of the first extent that ends after `position`. */
static size_t first_after(const struct node *node, uint64_t position) {
    const struct extent *all = (const void *)node->extents.data;
    size_t low = 0, high = node->extents.size / sizeof(*all);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (all[middle].position + all[middle].size <= position) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static void append_part(struct esk_buffer *extents, struct extent extent, uint64_t start,
                        uint64_t end) {
    start = ESK_MAX(start, extent.position);
    end = ESK_MIN(end, extent.position + extent.size);
    if (start < end) {
        const struct extent part = {start, end - start, extent.store,
                                    extent.store_position + (start - extent.position)};
        esk_buffer_append(extents, &part, sizeof(part));
    }
}

/* Replaces the range [start, end) by `extent`, or by zeros if that is nullptr. */
static void replace(struct node *node, uint64_t start, uint64_t end, const struct extent *extent) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer rest = {0};
    const struct extent *all = (const void *)node->extents.data;
    const size_t first = first_after(node, start), count = node->extents.size / sizeof(*all);
    if (first < count) {
        append_part(&rest, all[first], 0, start);
    }
    if (extent != nullptr) {
        append_part(&rest, *extent, start, end);
    }
    for (size_t i = first; i < count; i++) {
        append_part(&rest, all[i], end, UINT64_MAX);
    }
    node->extents.size = first * sizeof(*all);
    esk_buffer_append(&node->extents, rest.data, rest.size);
}

static enum esk_err store_bytes(struct overlay *overlay, struct esk_slice bytes,
                                struct extent *extent, struct esk_error *error) {
    if (overlay->memory.size + bytes.size <= overlay->memory_bytes_max) {
        extent->store = IN_MEMORY;
        extent->store_position = overlay->memory.size;
        esk_buffer_append(&overlay->memory, bytes.data, bytes.size);
        return ESK_OK;
    }
    enum esk_err err = ESK_OK;
    if (overlay->spill == nullptr) {
        err = esk_file_open(overlay->platform.inner, overlay->spill_path,
                            ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_PRIVATE,
                            &overlay->spill, error);
        err = err ? err : esk_path_remove(overlay->platform.inner, overlay->spill_path, error);
    }
    extent->store = IN_SPILL;
    extent->store_position = overlay->spill_bytes;
    overlay->spill_bytes += bytes.size;
    return err ? err : esk_file_write(overlay->spill, &bytes, 1, extent->store_position, error);
}

/* --- Calls on open files --- */

static enum esk_err file_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                              unsigned flags, size_t *got, struct esk_error *error) {
    const struct overlay_file *open = file_of(file);
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(open->overlay);
    const struct node *node = open->node;
    const struct extent *all = (const void *)node->extents.data;
    *got = 0;
    if (flags & ESK_READ_NOWAIT) {
        return ESK_ERR_AGAIN;
    }
    size = position < node->size ? ESK_MIN(size, node->size - position) : 0;
    memset(buffer, 0, size);
    enum esk_err err = ESK_OK;
    for (size_t i = first_after(node, position);
         err == ESK_OK && i < node->extents.size / sizeof(*all) &&
         all[i].position < position + size;
         i++) {
        const uint64_t start = ESK_MAX(position, all[i].position);
        const size_t count = ESK_MIN(position + size, all[i].position + all[i].size) - start;
        const uint64_t from = all[i].store_position + (start - all[i].position);
        uint8_t *to = (uint8_t *)buffer + (start - position);
        if (all[i].store == IN_MEMORY) {
            memcpy(to, overlay->memory.data + from, count);
        } else {
            err = esk_file_read(all[i].store == IN_SPILL ? overlay->spill : open->origin, to, count,
                                from, flags, &(size_t){0}, error);
        }
    }
    *got = err == ESK_OK ? size : 0;
    return err;
}

static enum esk_err file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(file_of(file)->overlay);
    struct node *node = file_of(file)->node;
    enum esk_err err = ESK_OK;
    *written = 0;
    for (const struct esk_slice *bytes = slices; bytes < slices + count && !err; bytes++) {
        struct extent extent = {.position = position + *written, .size = bytes->size};
        const uint64_t end = extent.position + extent.size;
        bool is_zeros =
            bytes->size == 0 ||
            (bytes->data[0] == 0 && !memcmp(bytes->data, bytes->data + 1, bytes->size - 1));
        err = is_zeros ? ESK_OK : store_bytes(overlay, *bytes, &extent, error);
        if (err == ESK_OK && bytes->size > 0) {
            replace(node, extent.position, end, is_zeros ? nullptr : &extent);
            node->size = ESK_MAX(node->size, end);
            *written += bytes->size;
        }
    }
    return err;
}

static enum esk_err file_truncate(struct esk_file *file, uint64_t size, struct esk_error *) {
    [[maybe_unused]]
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(file_of(file)->overlay);
    replace(file_of(file)->node, size, UINT64_MAX, nullptr);
    file_of(file)->node->size = size;
    return ESK_OK;
}

static enum esk_err file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                                  struct esk_error *) {
    [[maybe_unused]]
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(file_of(file)->overlay);
    file_of(file)->node->size = ESK_MAX(file_of(file)->node->size, position + size);
    return ESK_OK;
}

static enum esk_err file_size(struct esk_file *file, uint64_t *size, struct esk_error *) {
    [[maybe_unused]]
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(file_of(file)->overlay);
    *size = file_of(file)->node->size;
    return ESK_OK;
}

static enum esk_err file_do_nothing(struct esk_file *, struct esk_error *) {
    return ESK_OK;
}

static void file_close(struct esk_file *file) {
    esk_file_close(file_of(file)->origin);
    free(file_of(file));
}

static int file_descriptor(const struct esk_file *) {
    return -1;
}

static const struct esk_file_ops file_ops = {
    .read = file_read,
    .write = file_write,
    .sync = file_do_nothing,
    .truncate = file_truncate,
    .allocate = file_allocate,
    .size = file_size,
    .drop_cache = file_do_nothing,
    .lock = file_do_nothing,
    .close = file_close,
    .descriptor = file_descriptor,
};

void esk_overlay_map(struct esk_file *file, uint64_t position, uint64_t size, const char *origin,
                     uint64_t origin_position) {
    [[maybe_unused]]
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(file_of(file)->overlay);
    struct node *node = file_of(file)->node;
    node->origin = node->origin != nullptr ? node->origin : esk_text_copy(origin);
    node->size = ESK_MAX(node->size, position + size);
    replace(node, position, position + size,
            &(struct extent){position, size, IN_ORIGIN, origin_position});
}

/* --- Calls on paths --- */

static enum esk_err open_origin(struct overlay *overlay, struct node *node, struct esk_file **file,
                                struct esk_error *error) {
    if (node->origin == nullptr) {
        return ESK_OK;
    }
    enum esk_err err =
        esk_file_open(overlay->platform.inner, node->origin, ESK_FILE_READ, file, error);
    if (err == ESK_OK && !node->is_loaded) {
        err = esk_file_size(*file, &node->size, error);
        replace(node, 0, node->size, &(struct extent){.size = node->size, .store = IN_ORIGIN});
        node->is_loaded = err == ESK_OK;
    }
    if (err != ESK_OK) {
        esk_file_close(*file);
    }
    return err;
}

static enum esk_err file_open(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    if (find_root(platform, path) == nullptr) {
        return esk_file_open(platform->inner, path, flags, file, error);
    }
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(overlay_of(platform));
    struct place place;
    enum esk_err err = find(overlay, path, &place, error);
    if (err != ESK_OK) {
        return err;
    }
    if (place.node == nullptr && !(flags & ESK_FILE_CREATE)) {
        return fail(ENOENT, "open", path, error);
    }
    if (place.node != nullptr && (place.node->is_folder || (flags & ESK_FILE_EXCLUSIVE))) {
        return fail(place.node->is_folder ? EISDIR : EEXIST, "open", path, error);
    }
    struct overlay_file open = {{.ops = &file_ops}, overlay, place.node, nullptr};
    open.node = open.node != nullptr ? open.node : create_at(overlay, &place, false);
    err = open_origin(overlay, open.node, &open.origin, error);
    if (err == ESK_OK) {
        struct overlay_file *made = esk_alloc(sizeof(*made));
        *made = open;
        *file = &made->file;
    }
    return err;
}

enum esk_err esk_overlay_copy(struct esk_platform *platform, const char *from, const char *to,
                              struct esk_error *error) {
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(overlay_of(platform));
    struct place source, target;
    enum esk_err err = find(overlay, to, &target, error);
    err = err ? err : find(overlay, from, &source, error);
    if (err != ESK_OK || source.node == nullptr || target.folder == nullptr) {
        return err ? err : fail(ENOENT, "copy", from, error);
    }
    struct node *copy = create_at(overlay, &target, false);
    copy->origin = source.node->origin != nullptr ? esk_text_copy(source.node->origin) : nullptr;
    copy->is_loaded = source.node->is_loaded;
    copy->size = source.node->size;
    esk_buffer_append(&copy->extents, source.node->extents.data, source.node->extents.size);
    return ESK_OK;
}

static enum esk_err folder_make(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    if (find_root(platform, path) == nullptr) {
        return esk_folder_make(platform->inner, path, error);
    }
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(overlay_of(platform));
    struct place place;
    enum esk_err err = find(overlay, path, &place, error);
    if (err == ESK_OK && place.node == nullptr) {
        create_at(overlay, &place, true);
    }
    return err;
}

static enum esk_err folder_sync(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    if (find_root(platform, path) == nullptr) {
        return esk_folder_sync(platform->inner, path, error);
    }
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(overlay_of(platform));
    struct place place;
    enum esk_err err = find(overlay, path, &place, error);
    return err == ESK_OK && place.node == nullptr ? fail(ENOENT, "open", path, error) : err;
}

struct listed {
    char *name;
    bool is_folder;
};

static int compare_listed(const void *one, const void *other) {
    return strcmp(((const struct listed *)one)->name, ((const struct listed *)other)->name);
}

static enum esk_err collect_names(struct esk_platform *platform, const char *path,
                                  struct esk_buffer *names, struct esk_error *error) {
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(overlay_of(platform));
    struct place place;
    struct esk_slice name;
    size_t position = 0;
    enum esk_err err = find(overlay, path, &place, error);
    err = err ? err : load_folder(overlay, place.node, path, error);
    for (void *child; !err && esk_map_next(&place.node->children, &position, &name, &child);) {
        const struct listed row = {esk_text_format("%.*s", (int)name.size, (const char *)name.data),
                                   ((const struct node *)child)->is_folder};
        esk_buffer_append(names, &row, sizeof(row));
    }
    return err;
}

static enum esk_err folder_list(struct esk_platform *platform, const char *path,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error) {
    if (find_root(platform, path) == nullptr) {
        return esk_folder_list(platform->inner, path, visit, context, error);
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer names = {0};
    enum esk_err err = collect_names(platform, path, &names, error);
    struct listed *rows = (void *)names.data;
    const size_t count = names.size / sizeof(*rows);
    if (count > 0) {
        qsort(rows, count, sizeof(*rows), compare_listed);
    }
    for (size_t i = 0; i < count; i++) {
        err = err ? err : visit(context, rows[i].name, rows[i].is_folder);
        free(rows[i].name);
    }
    return err;
}

/* Fails unless a removal or a rename may take the place's name from its node. */
static enum esk_err check_replaceable(struct overlay *overlay, const struct place *place,
                                      const char *path, struct esk_error *error) {
    if (place->node == nullptr || !place->node->is_folder) {
        return ESK_OK;
    }
    enum esk_err err = load_folder(overlay, place->node, path, error);
    return err == ESK_OK && (place->folder == nullptr || place->node->children.count > 0)
               ? fail(ENOTEMPTY, "remove", path, error)
               : err;
}

static enum esk_err path_rename(struct esk_platform *platform, const char *from, const char *to,
                                struct esk_error *error) {
    if (find_root(platform, from) == nullptr && find_root(platform, to) == nullptr) {
        return esk_path_rename(platform->inner, from, to, error);
    }
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(overlay_of(platform));
    struct place source, target;
    enum esk_err err = find(overlay, from, &source, error);
    err = err ? err : find(overlay, to, &target, error);
    if (err == ESK_OK && (source.node == nullptr || source.folder == nullptr)) {
        return fail(ENOENT, "rename", from, error);
    }
    err = err ? err : check_replaceable(overlay, &target, to, error);
    if (err == ESK_OK) {
        esk_map_remove(&source.folder->children, source.name);
        esk_map_put(&target.folder->children, target.name, source.node);
    }
    return err;
}

static enum esk_err path_remove(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    if (find_root(platform, path) == nullptr) {
        return esk_path_remove(platform->inner, path, error);
    }
    ESK_CLEANUP(unlock) struct overlay *overlay = lock(overlay_of(platform));
    struct place place;
    enum esk_err err = find(overlay, path, &place, error);
    err = err ? err : check_replaceable(overlay, &place, path, error);
    return err == ESK_OK && esk_map_remove(&place.folder->children, place.name) == nullptr
               ? fail(ENOENT, "remove", path, error)
               : err;
}

static enum esk_err path_space(struct esk_platform *platform, const char *path,
                               uint64_t *free_bytes, uint64_t *total_bytes,
                               struct esk_error *error) {
    if (find_root(platform, path) == nullptr) {
        return esk_path_space(platform->inner, path, free_bytes, total_bytes, error);
    }
    *free_bytes = ESK_SPACE_UNKNOWN;
    *total_bytes = 0;
    return ESK_OK;
}

static enum esk_err path_sync_all(struct esk_platform *platform, const char *path,
                                  struct esk_error *error) {
    return find_root(platform, path) == nullptr ? esk_path_sync_all(platform->inner, path, error)
                                                : ESK_OK;
}

static const struct esk_platform_ops ops = {
    .file_open = file_open,
    .folder_make = folder_make,
    .folder_sync = folder_sync,
    .folder_list = folder_list,
    .path_rename = path_rename,
    .path_remove = path_remove,
    .path_space = path_space,
    .path_sync_all = path_sync_all,
};

struct esk_platform *esk_overlay_create(struct esk_platform *inner, size_t memory_bytes,
                                        const char *spill_path) {
    struct overlay *overlay = esk_alloc(sizeof(*overlay));
    *overlay = (struct overlay){.platform = {&ops, inner},
                                .memory_bytes_max = memory_bytes,
                                .spill_path = esk_text_copy(spill_path)};
    pthread_mutex_init(&overlay->lock, nullptr);
    return &overlay->platform;
}

void esk_overlay_cover(struct esk_platform *platform, const char *folder, bool is_empty) {
    struct overlay *overlay = overlay_of(platform);
    const struct root root = {
        esk_text_copy(folder),
        node_create(overlay, true, is_empty ? nullptr : esk_text_copy(folder))};
    for (size_t size = strlen(folder); size > 0 && folder[size - 1] == '/'; size--) {
        root.path[size - 1] = '\0';
    }
    esk_buffer_append(&overlay->roots, &root, sizeof(root));
}

void esk_overlay_destroy(struct esk_platform *platform) {
    if (platform == nullptr) {
        return;
    }
    struct overlay *overlay = overlay_of(platform);
    for (struct node *node = overlay->newest, *older; node != nullptr; node = older) {
        older = node->older;
        esk_map_fini(&node->children);
        esk_buffer_fini(&node->extents);
        free(node->origin);
        free(node);
    }
    for (size_t at = 0; at < overlay->roots.size; at += sizeof(struct root)) {
        free(((struct root *)(void *)(overlay->roots.data + at))->path);
    }
    esk_file_close(overlay->spill);
    esk_buffer_fini(&overlay->roots);
    esk_buffer_fini(&overlay->memory);
    pthread_mutex_destroy(&overlay->lock);
    free(overlay->spill_path);
    free(overlay);
}
