/* SPDX-License-Identifier: Apache-2.0 */
/* Stores and matches silences; see silences.h. They are few, so every search is linear. */
#include "catalogue/settings/silences.h"

#include "base/assert.h"
#include "security/acl.h"

#include <stdlib.h>

void esk_silences_fini(struct esk_silences *silences) {
    for (size_t i = 0; i < silences->count; i++) {
        esk_buffer_fini(&silences->items[i].payload);
    }
    free(silences->items);
    *silences = (struct esk_silences){0};
}

bool esk_silence_has_patterns(const struct esk_catalogue_silence_set *values) {
    return values->group.size > 0 || values->topic.size > 0 || values->client_id.size > 0 ||
           values->user.size > 0 || values->address.size > 0;
}

/* Returns where the silence is, or where it would be inserted. */
static size_t position_of(const struct esk_silences *silences, struct esk_slice name) {
    size_t at = 0;
    while (at < silences->count && esk_slice_compare(silences->items[at].values.name, name) < 0) {
        at++;
    }
    return at;
}

bool esk_silences_have(const struct esk_silences *silences, struct esk_slice name) {
    size_t at = position_of(silences, name);
    return at < silences->count && esk_slice_equal(silences->items[at].values.name, name);
}

static bool matches(struct esk_slice pattern, const char *name) {
    if (pattern.size == 0) {
        return true;
    }
    if (name == nullptr || name[0] == '\0') {
        return false;
    }
    if (pattern.data[pattern.size - 1] == '*') {
        return strncmp(name, (const char *)pattern.data, pattern.size - 1) == 0;
    }
    return esk_slice_equal(pattern, esk_slice_text(name));
}

/* A user can also be written as the principal of an ACL. */
static bool matches_user(struct esk_slice pattern, const char *user) {
    static const char type[] = "User:";
    const size_t size = sizeof type - 1;
    return matches(pattern, user) ||
           (pattern.size > size && memcmp(pattern.data, type, size) == 0 &&
            matches(esk_slice(pattern.data + size, pattern.size - size), user));
}

static bool matches_address(struct esk_slice pattern, const char *address) {
    const struct esk_acl_network network = esk_acl_network_parse(pattern);
    const struct esk_acl_network client = esk_acl_network_parse(esk_slice_text(address ?: ""));
    return matches(pattern, address) ||
           (client.is_valid && esk_acl_network_contains(&network, client.address));
}

bool esk_silences_match(const struct esk_silences *silences, const char *reason,
                        const struct esk_problem_objects *about) {
    const struct esk_slice wanted = esk_slice_text(reason);
    for (size_t i = 0; i < silences->count; i++) {
        const struct esk_catalogue_silence_set *each = &silences->items[i].values;
        if (esk_slice_equal(each->reason, wanted) && matches(each->group, about->group) &&
            matches(each->topic, about->topic) && matches(each->client_id, about->client_id) &&
            matches_user(each->user, about->user) &&
            matches_address(each->address, about->address)) {
            return true;
        }
    }
    return false;
}

enum esk_err esk_silences_apply(struct esk_silences *silences,
                                const struct esk_catalogue_change *change,
                                struct esk_error *error) {
    struct esk_silence added = {0};
    size_t at = position_of(silences, change->silence_set.name);
    if (esk_silences_have(silences, change->silence_set.name)) {
        esk_buffer_fini(&silences->items[at].payload);
        silences->count--;
        memmove(&silences->items[at], &silences->items[at + 1],
                (silences->count - at) * sizeof(added));
    }
    if (!esk_silence_has_patterns(&change->silence_set)) {
        return ESK_OK;
    }
    if (silences->count == ESK_SILENCES_MAX) {
        return esk_fail(error, ESK_ERR_CORRUPT, "the catalogue has too many silences");
    }
    struct esk_catalogue_change copy;
    esk_catalogue_encode(&added.payload, change);
    enum esk_err err = esk_catalogue_decode(esk_buffer_slice(&added.payload), &copy, nullptr);
    ESK_ASSERT(err == ESK_OK);
    added.values = copy.silence_set;
    silences->items = esk_realloc(silences->items, (silences->count + 1) * sizeof(added));
    memmove(&silences->items[at + 1], &silences->items[at], (silences->count - at) * sizeof(added));
    silences->items[at] = added;
    silences->count++;
    return ESK_OK;
}

void esk_silences_snapshot(const struct esk_silences *silences,
                           void (*emit)(void *context, struct esk_slice payload), void *context) {
    for (size_t i = 0; i < silences->count; i++) {
        emit(context, esk_buffer_slice(&silences->items[i].payload));
    }
}
