/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue's mirrors, and which topics they have taken. A topic's own part is in struct
 * esk_topic, and its phase is in its configuration, where its partitions see it. Pointers and
 * slices are borrowed until the next entry is applied. */
#pragma once

#include "base/map.h"
#include "model/entries.h"
#include "model/topic_config.h"

#define ESK_MIRRORS_MAX 16

struct esk_catalogue;
struct esk_topic_cursor;

struct esk_mirror {
    /* definitions/entries.toml explains the fields. The slices point into `payload`. */
    struct esk_catalogue_mirror_defined settings;
    struct esk_block *payload;
    size_t following_count, promoted_count; /* The mirror's live topics. */
    struct esk_map acls;    /* Its keys are the mirrored ACLs in their stored form. */
    struct esk_map retired; /* Its keys name the topics that were deleted after their promotion. */
};

/* A zeroed struct is valid and empty. */
struct esk_mirrors {
    struct esk_mirror all[ESK_MIRRORS_MAX]; /* In the order of their creation. */
    size_t count;
};
void esk_mirrors_fini(struct esk_mirrors *mirrors);

/* Return the mirror, or nullptr if there is none. */
const struct esk_mirror *esk_mirrors_find(const struct esk_mirrors *mirrors, struct esk_slice name);
const struct esk_mirror *esk_mirrors_find_id(const struct esk_mirrors *mirrors, uint64_t id);

static inline bool esk_mirror_has_promoted(const struct esk_mirror *mirror) {
    return mirror->promoted_count > 0 || mirror->retired.count > 0;
}

/* Returns whether all topics are promoted. Such a mirror takes no ACLs and no schemas. */
static inline bool esk_mirror_is_switched(const struct esk_mirror *mirror) {
    return mirror->following_count == 0 &&
           (esk_mirror_has_promoted(mirror) || mirror->settings.phase != ESK_MIRROR_FOLLOWING);
}

/* Applies an entry of one of the kinds mirror_*. `cursor` is as for esk_catalogue_apply. */
enum esk_err esk_mirrors_apply(struct esk_catalogue *catalogue,
                               const struct esk_catalogue_change *change,
                               struct esk_topic_cursor *cursor, struct esk_error *error);
/* Emits the entries that recreate the mirrors. They must follow those of the topics. */
void esk_mirrors_snapshot(const struct esk_catalogue *catalogue,
                          void (*emit)(void *context, struct esk_slice payload), void *context);
