/* SPDX-License-Identifier: Apache-2.0 */
/* Reads and writes the file `declarations`; see declarations.h. */
#include "broker/cluster/copies/declarations.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/serde.h"
#include "platform/file.h"

#include <stdio.h>
#include <stdlib.h>

#define PATH "%s/declarations"
#define MAGIC 0x45534b44u /* "ESKD" */
#define VERSION 1u
#define FILE_BYTES_MAX (2 * sizeof(struct eski_declarations))

bool eski_declarations_have(const struct eski_declarations *declarations, const char *text) {
    for (uint32_t i = 0; i < declarations->count; i++) {
        if (strcmp(declarations->texts[i], text) == 0) {
            return true;
        }
    }
    return false;
}

bool eski_declarations_are_unfinished(const struct eski_declarations *declarations) {
    return declarations->stage != ESKI_RESTORE_NONE && declarations->stage != ESKI_RESTORE_FOUNDING;
}

bool eski_declarations_have_recovery(const struct eski_declarations *declarations) {
    return strncmp(declarations->texts[0], ESKI_RECOVERY_PREFIX, strlen(ESKI_RECOVERY_PREFIX)) == 0;
}

enum esk_err eski_declarations_check_finished(const struct eski_declarations *declarations,
                                              const char *folder, struct esk_error *error) {
    if (!eski_declarations_are_unfinished(declarations)) {
        return ESK_OK;
    }
    if (!eski_declarations_have_recovery(declarations)) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "%s is part of an unfinished restore; finish it with the release that began "
            "it, and --declare-copy %s",
            folder, declarations->texts[0]);
    }
    const char *id = declarations->texts[0] + strlen(ESKI_RECOVERY_PREFIX);
    return esk_fail(error, ESK_ERR_CONFLICT,
                    "%s has an unfinished recovery; repeat esker recover with the same sources and "
                    "--apply %.*s",
                    folder, (int)strcspn(id, ":"), id);
}

void eski_declarations_add(struct eski_declarations *declarations, const char *text) {
    if (eski_declarations_have(declarations, text)) {
        return;
    }
    memmove(declarations->texts + 1, declarations->texts,
            sizeof(declarations->texts) - ESKI_DECLARATION_BYTES);
    snprintf(declarations->texts[0], ESKI_DECLARATION_BYTES, "%s", text);
    declarations->count = ESK_MIN(declarations->count + 1, ESKI_DECLARATIONS_MAX);
}

/* Encodes or decodes a text in an array, which must be zeroed before decoding. */
static void serde_array_text(struct esk_serde *serde, char *text, size_t capacity) {
    size_t size = esk_serde_number(serde, strlen(text));
    if (esk_serde_require(serde, size < capacity)) {
        esk_serde_fixed(serde, text, size);
    }
}

static bool serde_declarations(struct esk_serde *serde, struct eski_declarations *declarations) {
    ESK_SERDE(serde, declarations->stage);
    ESK_SERDE(serde, declarations->inventories_crc);
    ESK_SERDE(serde, declarations->is_rehearsal);
    ESK_SERDE(serde, declarations->count);
    ESK_SERDE(serde, declarations->moved_count);
    if (!esk_serde_require(serde, declarations->count <= ESKI_DECLARATIONS_MAX &&
                                      declarations->moved_count <= ESK_NODES_MAX)) {
        return false;
    }
    for (uint32_t i = 0; i < declarations->count; i++) {
        serde_array_text(serde, declarations->texts[i], ESKI_DECLARATION_BYTES);
    }
    for (uint32_t i = 0; i < declarations->moved_count; i++) {
        struct eski_moved_node *moved = &declarations->moved[i];
        ESK_SERDE(serde, moved->node);
        serde_array_text(serde, moved->address, sizeof(moved->address));
    }
    return esk_serde_require(serde, declarations->stage <= ESKI_RESTORE_ACCEPTED);
}

void eski_declarations_encode(const struct eski_declarations *declarations,
                              struct esk_buffer *out) {
    struct eski_declarations fields = *declarations;
    size_t start = out->size;
    esk_buffer_u32(out, MAGIC);
    esk_buffer_u32(out, VERSION);
    serde_declarations(&(struct esk_serde){.out = out}, &fields);
    esk_buffer_u32(out, esk_crc32c(0, out->data + start, out->size - start));
}

bool eski_declarations_decode(struct esk_slice bytes, struct eski_declarations *declarations) {
    struct esk_serde serde = {.in = esk_reader(bytes)};
    *declarations = (struct eski_declarations){0};
    return esk_read_u32(&serde.in) == MAGIC && esk_read_u32(&serde.in) == VERSION &&
           serde_declarations(&serde, declarations) &&
           esk_reader_left(&serde.in) == sizeof(uint32_t) &&
           esk_read_u32(&serde.in) == esk_crc32c(0, bytes.data, bytes.size - sizeof(uint32_t));
}

enum esk_err eski_declarations_load(struct esk_platform *platform, const char *folder,
                                    struct eski_declarations *declarations,
                                    struct esk_error *error) {
    char *path = esk_text_format(PATH, folder);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    *declarations = (struct eski_declarations){0};
    enum esk_err err = esk_file_load(platform, path, FILE_BYTES_MAX, &bytes, &size, error);
    if (err == ESK_OK && !eski_declarations_decode(esk_slice(bytes, size), declarations)) {
        err = esk_fail(error, ESK_ERR_CORRUPT,
                       "%s is damaged. If this is a rehearsal or an unfinished recovery, begin "
                       "again from the snapshots. Otherwise, remove both that file and the option "
                       "--declare-copy",
                       path);
    }
    free(bytes);
    free(path);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

enum esk_err eski_declarations_store(struct esk_platform *platform, const char *folder,
                                     const struct eski_declarations *declarations,
                                     struct esk_error *error) {
    char *path = esk_text_format(PATH, folder);
    struct esk_buffer bytes = {0};
    eski_declarations_encode(declarations, &bytes);
    enum esk_err err = esk_file_store(platform, path, esk_buffer_slice(&bytes), error);
    esk_buffer_fini(&bytes);
    free(path);
    return err;
}
