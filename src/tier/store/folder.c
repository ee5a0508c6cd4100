/* SPDX-License-Identifier: Apache-2.0 */
/* An object store in a local folder. Each object is a file, written under a temporary name and then
 * renamed.
 *
 * A mount point without its file system looks like an empty folder. So a cluster's objects are
 * written, deleted or listed only if the folder has a claim of that cluster; the claims themselves
 * are exempt. The store's clock starts at the machine's wall clock and then follows the monotonic
 * clock. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "tier/store/store_private.h"

#include <inttypes.h>
#include <stdlib.h>

#define SLICE_BYTES (256u << 10)
/* A PUT waits for write-back so that at most this many of its bytes are queued at the device, which
 * the journal may share. */
#define QUEUED_BYTES (UINT64_C(1) << 20)

struct folder {
    struct esk_store store;
    struct esk_platform *platform;
    const char *root;
    bool trusts_mount;
    int64_t clock_ms; /* The store's clock minus the monotonic clock. */
};

/* The state of one call. */
struct visit {
    struct folder *folder;
    struct esk_platform *platform;
    struct esk_store_call *call;
    char *path, *beside;
    const char *listed; /* The name of the folder being listed. */
    size_t name_count;
    uint8_t *slice;
    struct esk_error *error;
};

static enum esk_err go_on_if(const struct visit *visit, bool is_wanted) {
    return is_wanted && !atomic_load(&visit->folder->store.is_closing)
               ? ESK_OK
               : esk_fail(visit->error, ESK_ERR_UNAVAILABLE, "the listing was interrupted");
}

/* --- PUT --- */

static enum esk_err sync_parent(const struct visit *visit, const char *path) {
    ESK_CLEANUP_FREE char *parent = esk_folder_of(path);
    return esk_folder_sync(visit->platform, parent, visit->error);
}

/* Durably creates the object's parent folders, starting with the store's root. */
static enum esk_err make_parents(const struct visit *visit) {
    enum esk_err err = ESK_OK;
    char *root_end = visit->path + strlen(visit->folder->root);
    for (char *end = root_end; end != nullptr && err == ESK_OK; end = strchr(end + 1, '/')) {
        *end = '\0';
        err = esk_folder_make(visit->platform, visit->path, visit->error);
        if (err == ESK_OK) {
            err = end == root_end
                      ? esk_folder_sync_own_name(visit->platform, visit->path, visit->error)
                      : sync_parent(visit, visit->path);
        }
        *end = '/';
    }
    return err;
}

static enum esk_err fill_file(const struct visit *visit, struct esk_file *file) {
    struct esk_store_call *call = visit->call;
    enum esk_err err = esk_file_truncate(file, 0, visit->error);
    for (uint64_t at = 0; at < call->object_bytes && err == ESK_OK; at += SLICE_BYTES) {
        uint64_t left = call->object_bytes - at;
        const struct esk_slice slice = {visit->slice, ESK_MIN(left, SLICE_BYTES)};
        err = go_on_if(visit, call->supply(call, at, visit->slice, slice.size));
        if (err == ESK_OK) {
            err = esk_file_write(file, &slice, 1, at, visit->error);
        }
        if (err == ESK_OK) {
            err = esk_file_write_back(file, at, slice.size, at < QUEUED_BYTES ? 0 : QUEUED_BYTES,
                                      visit->error);
        }
    }
    err = err == ESK_OK ? esk_file_sync(file, visit->error) : err;
    /* Evict the file, so that verification reads from the device. */
    return err == ESK_OK ? esk_file_drop_cache(file, visit->error) : err;
}

static enum esk_err put_file(const struct visit *visit) {
    const unsigned flags = ESK_FILE_WRITE | ESK_FILE_CREATE;
    struct esk_file *file = nullptr;
    eski_thread_lower_priority(visit->call);
    enum esk_err err = esk_file_open(visit->platform, visit->beside, flags, &file, visit->error);
    if (err == ESK_ERR_NOT_FOUND && (err = make_parents(visit)) == ESK_OK) {
        err = esk_file_open(visit->platform, visit->beside, flags, &file, visit->error);
    }
    if (err != ESK_OK) {
        return err;
    }
    err = fill_file(visit, file);
    esk_file_close(file);
    if (err != ESK_OK) {
        (void)esk_path_remove(visit->platform, visit->beside, nullptr);
        return err;
    }
    err = esk_path_rename(visit->platform, visit->beside, visit->path, visit->error);
    return err == ESK_OK ? sync_parent(visit, visit->path) : err;
}

/* --- GET and DELETE --- */

static enum esk_err get_file(const struct visit *visit) {
    struct esk_store_call *call = visit->call;
    struct esk_file *file = nullptr;
    uint64_t end = 0;
    enum esk_err err =
        esk_file_open(visit->platform, visit->path, ESK_FILE_READ, &file, visit->error);
    err = err == ESK_OK ? esk_file_size(file, &end, visit->error) : err;
    if (err == ESK_OK && call->size > 0 && end != call->object_bytes) {
        err = esk_fail(visit->error, ESK_ERR_CORRUPT,
                       "damaged: it has %" PRIu64 " bytes, not %" PRIu64, end, call->object_bytes);
    }
    end = call->size > 0 ? call->position + call->size : end;
    for (uint64_t at = call->position; at < end && err == ESK_OK; at += SLICE_BYTES) {
        size_t size = ESK_MIN(end - at, SLICE_BYTES);
        err = esk_file_read_exactly(file, visit->slice, size, at, visit->error);
        if (err == ESK_OK) {
            err = go_on_if(visit, call->receive(call, esk_slice(visit->slice, size)));
        }
    }
    esk_file_close(file);
    return err;
}

/* Deletes the object and any parent folders that become empty. */
static enum esk_err delete_file(const struct visit *visit) {
    (void)esk_path_remove(visit->platform, visit->beside, nullptr);
    enum esk_err err = esk_path_remove(visit->platform, visit->path, visit->error);
    if (err != ESK_OK) {
        return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    }
    do {
        *strrchr(visit->path, '/') = '\0';
    } while (strlen(visit->path) > strlen(visit->folder->root) &&
             esk_path_remove(visit->platform, visit->path, nullptr) == ESK_OK);
    return esk_folder_sync(visit->platform, visit->path, visit->error);
}

/* --- Listing objects --- */

static enum esk_err list_entry(void *context, const char *name, bool is_folder);

static enum esk_err list_folder(struct visit *visit, const char *name) {
    const char *outer = visit->listed;
    char *path = esk_text_format("%s/%s", visit->folder->root, name);
    visit->listed = name;
    enum esk_err err = esk_folder_list(visit->platform, path, list_entry, visit, visit->error);
    visit->listed = outer;
    free(path);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static enum esk_err list_entry(void *context, const char *name, bool is_folder) {
    struct visit *visit = context;
    enum esk_err err = ESK_OK;
    char *whole = esk_text_format("%s%s%s", visit->listed, name, is_folder ? "/" : "");
    bool wants_more = visit->call->names_max == 0 || visit->name_count < visit->call->names_max;
    bool fits = wants_more && strlen(whole) < ESK_STORE_NAME_BYTES &&
                strncmp(whole, visit->call->name, strlen(visit->call->name)) == 0;
    if (fits && is_folder == (visit->call->method == ESK_STORE_LIST_FOLDERS)) {
        visit->name_count++;
        err = go_on_if(visit, visit->call->receive(visit->call, esk_slice_text(whole)));
    } else if (fits && is_folder) {
        err = list_folder(visit, whole);
    }
    free(whole);
    return err;
}

static enum esk_err list_prefix(struct visit *visit) {
    char *name = esk_text_copy(visit->call->name), *slash = strrchr(name, '/');
    if (slash != nullptr) {
        slash[1] = '\0';
    }
    enum esk_err err = list_folder(visit, name);
    free(name);
    return err;
}

/* --- Checking that the folder is mounted, and running a call --- */

static enum esk_err record_claim(void *has_claim, const char *, bool is_folder) {
    *(bool *)has_claim |= !is_folder;
    return ESK_OK;
}

static enum esk_err check_mounted(const struct visit *visit) {
    const char *name = visit->call->name;
    const bool writes =
        visit->call->method == ESK_STORE_PUT || visit->call->method == ESK_STORE_DELETE;
    if (*name == '\0' || strstr(name, ESK_STORE_CLAIMS) != nullptr ||
        (visit->folder->trusts_mount && !writes)) {
        return ESK_OK;
    }
    bool has_claim = false;
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%.*s" ESK_STORE_CLAIMS, visit->folder->root,
                                                  (int)strcspn(name, "/"), name);
    (void)esk_folder_list(visit->platform, path, record_claim, &has_claim, nullptr);
    return has_claim
               ? ESK_OK
               : esk_fail(visit->error, ESK_ERR_UNAVAILABLE,
                          "no claim in %s: is the folder mounted? A new broker needs a few "
                          "seconds to write its claim, and esk tier status shows why it cannot",
                          path);
}

static enum esk_err run_visit(struct visit *visit) {
    enum esk_store_method method = visit->call->method;
    enum esk_err err = method == ESK_STORE_GET ? get_file(visit) : ESK_ERR_NOT_FOUND;
    if (err != ESK_ERR_NOT_FOUND || (err = check_mounted(visit)) != ESK_OK) {
        return err;
    }
    switch (method) {
    case ESK_STORE_GET:
        return eski_absence(visit->call, visit->error);
    case ESK_STORE_PUT:
        return put_file(visit);
    case ESK_STORE_DELETE:
        return delete_file(visit);
    default:
        return list_prefix(visit);
    }
}

static int64_t steady_ms(struct esk_platform *platform) {
    return (int64_t)(esk_monotonic_ns(platform) / ESK_NS_PER_MS);
}

static enum esk_err call_folder(struct esk_store *store, struct esk_store_call *call,
                                struct esk_error *error) {
    struct folder *folder = (struct folder *)store;
    struct visit visit = {
        .folder = folder,
        .platform = folder->platform,
        .call = call,
        .path = esk_text_format("%s/%s", folder->root, call->name),
        .beside = esk_text_format("%s/%s" ESK_FILE_TEMP_SUFFIX, folder->root, call->name),
        .slice = esk_alloc_uninitialized(SLICE_BYTES),
        .error = error,
    };
    enum esk_err err = run_visit(&visit);
    call->date_ms = folder->clock_ms + steady_ms(folder->platform);
    free(visit.path);
    free(visit.beside);
    free(visit.slice);
    return err;
}

static void destroy_folder(struct esk_store *store) {
    free(store);
}

struct esk_store *eski_folder_store_create(const struct esk_store_options *options) {
    struct folder *folder = esk_alloc(sizeof(*folder));
    *folder = (struct folder){
        .store = {.call = call_folder, .destroy = destroy_folder, .location = options->location},
        .platform = options->platform,
        .root = options->location + strlen(ESKI_FOLDER_SCHEME),
        .trusts_mount = options->trusts_mount,
        .clock_ms = esk_wall_ms(options->platform) - steady_ms(options->platform),
    };
    return &folder->store;
}
