/* SPDX-License-Identifier: Apache-2.0 */
/* Collects and encodes a mirror's warnings; see warnings.h. */
#include "broker/mirror/warnings.h"

#define LISTED_MAX 100
#define GROUP_BYTES_MAX (384u << 10) /* All groups together must fit a peer message. */

#define DESCRIBE(constant, name, severity, heading) {name, severity, heading},
const struct esk_mirror_warning_kind esk_mirror_warning_kinds[ESK_WARNING_KINDS] = {
    ESK_MIRROR_WARNING_KINDS(DESCRIBE)};

void esk_mirror_warnings_add(struct esk_mirror_warnings *warnings, enum esk_mirror_warning kind,
                             const char *text) {
    struct esk_mirror_warning_group *group = &warnings->groups[kind];
    if (esk_map_put(&warnings->seen, esk_slice_text(text), warnings) != nullptr) {
        return;
    }
    group->count++;
    if (warnings->lists_all ? group->texts.size < GROUP_BYTES_MAX
                            : group->listed_count < LISTED_MAX) {
        esk_buffer_append(&group->texts, text, strlen(text) + 1);
        group->listed_count++;
    }
}

uint64_t esk_mirror_warnings_count(const struct esk_mirror_warnings *warnings) {
    uint64_t count = 0;
    for (size_t kind = 0; kind < ESK_WARNING_KINDS; kind++) {
        count += warnings->groups[kind].count;
    }
    return count;
}

void esk_mirror_warnings_fini(struct esk_mirror_warnings *warnings) {
    for (size_t kind = 0; kind < ESK_WARNING_KINDS; kind++) {
        esk_buffer_fini(&warnings->groups[kind].texts);
    }
    esk_map_fini(&warnings->seen);
    *warnings = (struct esk_mirror_warnings){0};
}

struct esk_encoded_warnings esk_mirror_warnings_encode(const struct esk_mirror_warnings *warnings,
                                                       struct esk_arena *arena) {
    struct esk_buffer texts = {0}, kinds = {0};
    for (size_t kind = 0; kind < ESK_WARNING_KINDS; kind++) {
        const struct esk_mirror_warning_group *group = &warnings->groups[kind];
        if (group->count > 0) {
            esk_buffer_append(&texts, group->texts.data, group->texts.size);
            esk_buffer_u8(&kinds, (uint8_t)strlen(esk_mirror_warning_kinds[kind].name));
            esk_buffer_append_text(&kinds, esk_mirror_warning_kinds[kind].name);
            esk_buffer_u32(&kinds, group->listed_count);
            esk_buffer_u32(&kinds, group->count);
        }
    }
    const struct esk_encoded_warnings encoded = {esk_arena_copy(arena, esk_buffer_slice(&texts)),
                                                 esk_arena_copy(arena, esk_buffer_slice(&kinds))};
    esk_buffer_fini(&texts);
    esk_buffer_fini(&kinds);
    return encoded;
}

static enum esk_mirror_warning find_kind(struct esk_slice name) {
    for (enum esk_mirror_warning kind = 0; kind < ESK_WARNING_KINDS; kind++) {
        if (esk_slice_equal(name, esk_slice_text(esk_mirror_warning_kinds[kind].name))) {
            return kind;
        }
    }
    return ESK_WARN_OTHER;
}

void esk_mirror_warnings_decode(struct esk_mirror_warnings *warnings,
                                struct esk_encoded_warnings encoded) {
    struct esk_reader kinds = esk_reader(encoded.kinds);
    for (size_t at = 0; at < encoded.texts.size;) {
        enum esk_mirror_warning kind = find_kind(esk_read_bytes(&kinds, esk_read_u8(&kinds)));
        uint32_t listed_count = esk_read_u32(&kinds), count = esk_read_u32(&kinds);
        for (uint32_t i = 0; (kinds.failed || i < listed_count) && at < encoded.texts.size; i++) {
            const char *text = (const char *)encoded.texts.data + at;
            esk_mirror_warnings_add(warnings, kind, text);
            at += strlen(text) + 1;
        }
        warnings->groups[kind].count += count > listed_count ? count - listed_count : 0;
    }
}
