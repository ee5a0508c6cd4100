/* SPDX-License-Identifier: Apache-2.0 */
/* The fake disk's nodes, and the operations that take a path. */
#include "support/platform/fake_disk_private.h"

#include <malloc.h>

enum esk_err fake_step(struct fake_disk *disk, enum fake_call call, struct esk_error *error) {
    pthread_mutex_lock(&disk->lock);
    if (disk->fail_in > 0 && (disk->kind & call) && --disk->fail_in == 0) {
        disk->failed = call;
        pthread_mutex_unlock(&disk->lock);
        return esk_fail(error, disk->fail_with, "injected");
    }
    return ESK_OK;
}

enum esk_err fake_done(struct fake_disk *disk, enum esk_err err) {
    pthread_mutex_unlock(&disk->lock);
    return err;
}

static enum esk_err fake_missing(struct fake_disk *disk, const char *path,
                                 struct esk_error *error) {
    return fake_done(disk, esk_fail(error, ESK_ERR_NOT_FOUND, "%s: no such file", path));
}

struct fake_node *fake_find(struct fake_disk *disk, const char *path) {
    for (size_t i = 0; i < disk->count; i++) {
        if (disk->nodes[i]->path && strcmp(disk->nodes[i]->path, path) == 0) {
            return disk->nodes[i];
        }
    }
    return nullptr;
}

static struct fake_node *fake_parent(struct fake_disk *disk, const char *path) {
    char *parent = esk_text_copy(path);
    *strrchr(parent, '/') = '\0';
    struct fake_node *node = fake_find(disk, parent);
    free(parent);
    return node && node->folder ? node : nullptr;
}

struct fake_node *fake_add(struct fake_disk *disk, const char *path, bool folder) {
    struct fake_node *node = esk_alloc_zeroed(1, sizeof(*node));
    node->path = esk_text_copy(path);
    node->folder = folder;
    node->dirty = true;
    ESK_ASSERT(disk->count < FAKE_NODES_MAX);
    disk->nodes[disk->count++] = node;
    return node;
}

void fake_forget(struct fake_disk *disk, struct fake_node *node) {
    if (node->path || node->opens > 0) {
        return;
    }
    for (size_t i = 0; i < disk->count; i++) {
        if (disk->nodes[i] == node) {
            disk->nodes[i] = disk->nodes[--disk->count];
            break;
        }
    }
    disk->used -= node->size;
    free(node->bytes);
    esk_buffer_fini(&node->device);
    free(node);
}

void fake_resize(struct fake_disk *disk, struct fake_node *node, uint64_t size) {
    /* A sanitizer's realloc always copies, so a file must not need one for each append. */
    if (size < node->size || size >= malloc_usable_size(node->bytes)) {
        node->bytes = esk_realloc(node->bytes, (size_t)(size + size / 4));
    }
    if (size > node->size) {
        memset(node->bytes + node->size, 0, (size_t)(size - node->size));
    }
    disk->used = disk->used - node->size + size;
    node->size = size;
    node->dirty = true;
}

static enum esk_err fake_open(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    enum esk_err err = fake_step(disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    if (disk->descriptors_lack) {
        return fake_done(disk, esk_fail(error, ESK_ERR_LIMIT, "open %s", path));
    }
    if ((flags & ESK_FILE_DIRECT) && disk->direct_refused) {
        return fake_done(disk, esk_fail(error, ESK_ERR_UNSUPPORTED, "open %s", path));
    }
    struct fake_node *parent = fake_parent(disk, path);
    struct fake_node *node = fake_find(disk, path);
    if (!parent || (!node && !(flags & ESK_FILE_CREATE))) {
        return fake_missing(disk, path, error);
    }
    if (node && (flags & ESK_FILE_EXCLUSIVE)) {
        return fake_done(disk, esk_fail(error, ESK_ERR_CONFLICT, "%s: exists", path));
    }
    if (!node) {
        node = fake_add(disk, path, false);
        parent->dirty = true;
    }
    *file = fake_file_create(disk, node, flags);
    return fake_done(disk, ESK_OK);
}

static enum esk_err fake_folder_make(struct esk_platform *platform, const char *path,
                                     struct esk_error *error) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    enum esk_err err = fake_step(disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    if (!fake_find(disk, path)) {
        struct fake_node *parent = fake_parent(disk, path);
        if (!parent) {
            return fake_missing(disk, path, error);
        }
        fake_add(disk, path, true)->dirty = false;
        parent->dirty = true;
    }
    return fake_done(disk, ESK_OK);
}

static enum esk_err fake_folder_sync(struct esk_platform *platform, const char *path,
                                     struct esk_error *error) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    enum esk_err err = fake_step(disk, FAKE_SYNC, error);
    if (err != ESK_OK) {
        return err;
    }
    struct fake_node *node = fake_find(disk, path);
    if (!node) {
        return fake_missing(disk, path, error);
    }
    if (disk->syncs_lack > 0) {
        disk->syncs_lack--;
        return fake_done(disk, esk_fail(error, ESK_ERR_LIMIT, "sync %s", path));
    }
    node->dirty = false;
    disk->syncs++;
    return fake_done(disk, ESK_OK);
}

static int fake_by_path(const void *a, const void *b) {
    return strcmp((*(struct fake_node *const *)a)->path, (*(struct fake_node *const *)b)->path);
}

static enum esk_err fake_folder_list(struct esk_platform *platform, const char *path,
                                     enum esk_err (*visit)(void *context, const char *name,
                                                           bool is_folder),
                                     void *context, struct esk_error *error) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    enum esk_err err = fake_step(disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    if (!fake_find(disk, path)) {
        return fake_missing(disk, path, error);
    }
    struct fake_node *found[FAKE_NODES_MAX];
    char *names[FAKE_NODES_MAX];
    bool folders[FAKE_NODES_MAX];
    size_t count = 0;
    size_t length = strlen(path);
    for (size_t i = 0; i < disk->count; i++) {
        const char *name = disk->nodes[i]->path;
        if (name && strncmp(name, path, length) == 0 && name[length] == '/' &&
            !strchr(name + length + 1, '/')) {
            found[count++] = disk->nodes[i];
        }
    }
    qsort(found, count, sizeof(found[0]), fake_by_path);
    for (size_t i = 0; i < count; i++) {
        names[i] = esk_text_copy(found[i]->path + length + 1);
        folders[i] = found[i]->folder;
    }
    (void)fake_done(disk, ESK_OK); /* It returns its argument. */
    for (size_t i = 0; i < count; i++) {
        err = err == ESK_OK ? visit(context, names[i], folders[i]) : err;
        free(names[i]);
    }
    return err;
}

static enum esk_err fake_remove(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    enum esk_err err = fake_step(disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    struct fake_node *node = fake_find(disk, path);
    if (!node) {
        return fake_missing(disk, path, error);
    }
    size_t length = strlen(path);
    for (size_t i = 0; node->folder && i < disk->count; i++) {
        const char *name = disk->nodes[i]->path;
        if (name && strncmp(name, path, length) == 0 && name[length] == '/') {
            return fake_done(disk, esk_fail(error, ESK_ERR_IO, "%s: not empty", path));
        }
    }
    fake_parent(disk, path)->dirty = true;
    free(node->path);
    node->path = nullptr;
    fake_forget(disk, node);
    return fake_done(disk, ESK_OK);
}

static enum esk_err fake_rename(struct esk_platform *platform, const char *from, const char *to,
                                struct esk_error *error) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    enum esk_err err = fake_step(disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    struct fake_node *node = fake_find(disk, from);
    struct fake_node *target = fake_parent(disk, to);
    struct fake_node *replaced = fake_find(disk, to);
    if (!node || !target) {
        return fake_missing(disk, from, error);
    }
    if (disk->spare_result != ESK_OK && strstr(to, ".spare")) {
        return fake_done(disk, esk_fail(error, disk->spare_result, "rename %s", from));
    }
    fake_parent(disk, from)->dirty = target->dirty = true;
    if (replaced) {
        free(replaced->path);
        replaced->path = nullptr;
        fake_forget(disk, replaced);
    }
    size_t length = strlen(from);
    for (size_t i = 0; i < disk->count; i++) {
        char *name = disk->nodes[i]->path;
        if (name && strncmp(name, from, length) == 0 &&
            (name[length] == '/' || name[length] == '\0')) {
            disk->nodes[i]->path = esk_text_format("%s%s", to, name + length);
            free(name);
        }
    }
    return fake_done(disk, ESK_OK);
}

static enum esk_err fake_space(struct esk_platform *platform, const char *, uint64_t *free_bytes,
                               uint64_t *total_bytes, struct esk_error *error) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    enum esk_err err = fake_step(disk, FAKE_OTHER, error);
    if (err != ESK_OK) {
        return err;
    }
    *free_bytes = disk->no_free_bytes ? 0 : disk->capacity - disk->used;
    *total_bytes = disk->capacity;
    return fake_done(disk, ESK_OK);
}

static int64_t fixed_wall_ms(struct esk_platform *) {
    return FAKE_WALL_MS;
}

static void fake_pause(struct esk_platform *platform, uint64_t) {
    struct fake_disk *disk = (struct fake_disk *)platform;
    pthread_mutex_lock(&disk->lock);
    disk->pauses++;
    pthread_mutex_unlock(&disk->lock);
}

static void fake_random(struct esk_platform *platform, void *bytes, size_t size) {
    memset(bytes, ((struct fake_disk *)platform)->random_byte, size);
}

static uint64_t fixed_monotonic_ns(struct esk_platform *) {
    return 0;
}

static const struct esk_platform_ops fake_ops = {
    .monotonic_ns = fixed_monotonic_ns,
    .random_bytes = fake_random,
    .wall_ms = fixed_wall_ms,
    .pause = fake_pause,
    .file_open = fake_open,
    .folder_make = fake_folder_make,
    .folder_sync = fake_folder_sync,
    .folder_list = fake_folder_list,
    .path_rename = fake_rename,
    .path_remove = fake_remove,
    .path_space = fake_space,
};

void fake_disk_init(struct fake_disk *disk) {
    *disk = (struct fake_disk){.platform = {.ops = &fake_ops}, .capacity = 1u << 30};
    disk->write_max = UINT64_MAX;
    disk->random_byte = 0xa7;
    pthread_mutex_init(&disk->lock, nullptr);
    fake_add(disk, "", true);
    fake_add(disk, "/data", true);
    fake_add(disk, "/data/groups", true);
    for (size_t i = 0; i < disk->count; i++) {
        disk->nodes[i]->dirty = false;
    }
}

void fake_disk_fini(struct fake_disk *disk) {
    ESK_ASSERT(disk->fail_in == 0);
    for (size_t i = 0; i < disk->count; i++) {
        ESK_ASSERT(disk->nodes[i]->opens == 0);
        free(disk->nodes[i]->path);
        free(disk->nodes[i]->bytes);
        esk_buffer_fini(&disk->nodes[i]->device);
        free(disk->nodes[i]);
    }
    pthread_mutex_destroy(&disk->lock);
}

void fake_disk_fail(struct fake_disk *disk, uint64_t n, enum fake_call kind, enum esk_err err) {
    disk->fail_in = n;
    disk->kind = kind;
    disk->failed = 0;
    disk->fail_with = err;
}

bool fake_disk_has(struct fake_disk *disk, const char *path) {
    return fake_find(disk, path) != nullptr;
}

bool fake_disk_dirty(struct fake_disk *disk, const char *path) {
    size_t length = strlen(path);
    for (size_t i = 0; i < disk->count; i++) {
        const char *name = disk->nodes[i]->path;
        /* A partition's timeline is never synced. */
        if (name && strncmp(name, path, length) == 0 && disk->nodes[i]->dirty &&
            strstr(name, "/timeline") == nullptr) {
            return true;
        }
    }
    return false;
}

void fake_disk_drop_caches(struct fake_disk *disk) {
    for (size_t i = 0; i < disk->count; i++) {
        if (!disk->nodes[i]->folder) {
            fake_revert(disk, disk->nodes[i]);
        }
    }
}
