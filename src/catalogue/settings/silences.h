/* SPDX-License-Identifier: Apache-2.0 */
/* The silences of warnings, by name: the part of the catalogue that silence_set entries build. Each
 * copy is used by one thread only. */
#pragma once

#include "base/memory.h"
#include "model/entries.h"

#define ESK_SILENCES_MAX 100

/* What a warning is about. A text that is nullptr or empty does not apply. A client needs its
 * address, and its id may be as esk_clients_append_id writes it. */
struct esk_problem_objects {
    const char *group, *topic;
    const char *client_id, *user, *address;
};

struct esk_silence {
    struct esk_catalogue_silence_set values; /* Points into the payload. */
    struct esk_buffer payload;
};

/* A zeroed struct is empty. */
struct esk_silences {
    struct esk_silence *items; /* Sorted by name. */
    size_t count;
};
void esk_silences_fini(struct esk_silences *silences);

/* Returns false for an entry that deletes its silence. */
bool esk_silence_has_patterns(const struct esk_catalogue_silence_set *values);
bool esk_silences_have(const struct esk_silences *silences, struct esk_slice name);
/* Returns whether a silence matches these objects and has exactly this reason. The empty reason
 * selects the silences without one. */
bool esk_silences_match(const struct esk_silences *silences, const char *reason,
                        const struct esk_problem_objects *about);

/* Applies a change. Returns ESK_ERR_CORRUPT if it exceeds ESK_SILENCES_MAX. */
enum esk_err esk_silences_apply(struct esk_silences *silences,
                                const struct esk_catalogue_change *change, struct esk_error *error);
void esk_silences_snapshot(const struct esk_silences *silences,
                           void (*emit)(void *context, struct esk_slice payload), void *context);
