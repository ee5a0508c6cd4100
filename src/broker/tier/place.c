/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes `tier.place`. The file needs no checksum, because a damaged value matches no
 * place, which only delays the next claim. */
#include "broker/tier/place.h"

#include "base/memory.h"
#include "platform/file.h"

#include <stdlib.h>

#define FILE_BYTES 16

bool eski_tier_place_load(struct esk_platform *platform, const char *folder,
                          struct esk_tier_place *place) {
    char *path = esk_text_format("%s/" ESK_TIER_PLACE_FILE, folder);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    enum esk_err err = esk_file_load(platform, path, FILE_BYTES, &bytes, &size, nullptr);
    *place = (struct esk_tier_place){0};
    if (err == ESK_OK && size == FILE_BYTES) {
        place->in_boot = esk_load_u64(bytes);
        place->on_host = esk_load_u64(bytes + sizeof(uint64_t));
    }
    free(bytes);
    free(path);
    return err != ESK_ERR_NOT_FOUND;
}

enum esk_err esk_tier_place_store(struct esk_platform *platform, const char *folder,
                                  struct esk_tier_place place, struct esk_error *error) {
    char *path = esk_text_format("%s/" ESK_TIER_PLACE_FILE, folder);
    uint8_t bytes[FILE_BYTES];
    esk_store_u64(bytes, place.in_boot);
    esk_store_u64(bytes + sizeof(uint64_t), place.on_host);
    enum esk_err err = esk_file_store(platform, path, esk_slice(bytes, sizeof(bytes)), error);
    free(path);
    return err;
}

/* An empty file matches no place, and needs no space. */
static void truncate_place_file(struct esk_platform *platform, const char *folder) {
    char *path = esk_text_format("%s/" ESK_TIER_PLACE_FILE, folder);
    struct esk_file *file;
    struct esk_error error;
    if (esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, &error) == ESK_OK) {
        (void)!esk_file_truncate(file, 0, &error);
        (void)!esk_file_sync(file, &error);
        esk_file_close(file);
    }
    free(path);
}

void esk_tier_place_record_crash(struct esk_platform *platform, const char *folder,
                                 struct esk_tier_place place) {
    struct esk_tier_place recorded;
    (void)eski_tier_place_load(platform, folder, &recorded);
    if (recorded.in_boot != place.in_boot) {
        recorded.in_boot = 0;
        /* A full disk must not prevent the start. */
        if (esk_tier_place_store(platform, folder, recorded, &(struct esk_error){0}) != ESK_OK) {
            truncate_place_file(platform, folder);
        }
    }
}

void esk_tier_place_record_move(struct esk_platform *platform, const char *folder,
                                struct esk_tier_place place) {
    struct esk_tier_place recorded;
    if (eski_tier_place_load(platform, folder, &recorded) && recorded.in_boot != place.in_boot) {
        /* Only a directory that is still on its host may skip the inquiry after a clean stop. */
        recorded.in_boot = recorded.on_host == place.on_host ? recorded.in_boot : 0;
        recorded.on_host = eski_tier_place_moved(place);
        (void)!esk_tier_place_store(platform, folder, recorded, &(struct esk_error){0});
    }
}
