/* SPDX-License-Identifier: Apache-2.0 */
#include "security/key.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "security/key_grants.h"
#include "security/usage.h"

#include <stdlib.h>

/* An immutable set of grants. Another thread may still be reading an earlier set, so all sets live
 * as long as the key. Each set has more grants than the previous one, which bounds their number. */
struct eski_grant_set {
    struct eski_grant_set *earlier;
    uint32_t count;
    struct esk_grant grants[]; /* The bytes of the prefixes follow the array. */
};

static struct esk_slice copy_after(uint8_t **at, struct esk_slice bytes) {
    struct esk_slice copy = esk_slice(*at, bytes.size);
    if (bytes.size > 0) {
        memcpy(*at, bytes.data, bytes.size);
    }
    *at += bytes.size;
    return copy;
}

static void publish_grants(struct esk_key *key, const struct esk_grant *grants, uint32_t count) {
    size_t size = sizeof(struct eski_grant_set) + count * sizeof(*grants);
    for (uint32_t i = 0; i < count; i++) {
        size += grants[i].prefix.size;
    }
    struct eski_grant_set *set = esk_alloc(size);
    uint8_t *at = (uint8_t *)(set->grants + count);
    set->earlier = atomic_load(&key->grant_set);
    set->count = count;
    for (uint32_t i = 0; i < count; i++) {
        set->grants[i] = (struct esk_grant){grants[i].action, copy_after(&at, grants[i].prefix)};
    }
    key->about.grants = set->grants;
    key->about.grant_count = count;
    atomic_store(&key->grant_set, set);
}

struct esk_key *esk_key_create(const struct esk_key_description *description,
                               struct esk_usage *usage) {
    struct esk_key *key =
        esk_alloc_zeroed(1, sizeof(*key) + description->name.size + description->former_names.size);
    uint8_t *at = (uint8_t *)(key + 1);
    key->about = *description;
    key->about.name = copy_after(&at, description->name);
    key->about.former_names = copy_after(&at, description->former_names);
    publish_grants(key, description->grants, description->grant_count);
    key->admin = esk_grants_have_admin(description->grants, description->grant_count);
    esk_list_init(&key->same_name_link);
    key->uses = 1;
    esk_list_init(&key->watches);
    key->usage = usage;
    return key;
}

void esk_key_release(struct esk_key *key) {
    if (key != nullptr && --key->uses == 0) {
        esk_usage_release(key->usage);
        for (struct eski_grant_set *set = atomic_load(&key->grant_set); set != nullptr;) {
            struct eski_grant_set *earlier = set->earlier;
            free(set);
            set = earlier;
        }
        free(key);
    }
}

int64_t esk_key_last_used_ms(const struct esk_key *key) {
    int64_t seen_ms = atomic_load(&key->usage->used_ms);
    return ESK_MAX(seen_ms, key->about.used_ms);
}

const struct esk_grant *esk_key_find_grant(const struct esk_key *key, enum esk_action action,
                                           struct esk_slice topic) {
    const struct eski_grant_set *set = atomic_load(&key->grant_set);
    for (uint32_t i = 0; i < set->count; i++) {
        if (esk_grants_allow(&set->grants[i], 1, action, topic)) {
            return &set->grants[i];
        }
    }
    return nullptr;
}

bool esk_key_has_grants(const struct esk_key *key) {
    return atomic_load(&key->grant_set)->count > 0;
}

bool esk_key_can_update(const struct esk_key *key, const struct esk_key_description *description) {
    for (uint32_t i = 0; i < key->about.grant_count; i++) {
        if (i == description->grant_count ||
            !esk_grant_equal(&key->about.grants[i], &description->grants[i])) {
            return false;
        }
    }
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        const struct esk_scram_verifier *next = &description->verifiers[hash];
        if (next->iterations != 0 && !next->is_from_client &&
            memcmp(next->stored_key, key->about.verifiers[hash].stored_key,
                   esk_scram_digest_bytes(hash)) != 0) {
            return false;
        }
    }
    return key->admin == esk_grants_have_admin(description->grants, description->grant_count);
}

void esk_key_update(struct esk_key *key, const struct esk_key_description *description) {
    ESK_ASSERT(esk_key_can_update(key, description));
    if (description->grant_count > key->about.grant_count) {
        publish_grants(key, description->grants, description->grant_count);
    }
    key->about.produce_bytes_per_sec = description->produce_bytes_per_sec;
    key->about.consume_bytes_per_sec = description->consume_bytes_per_sec;
    memcpy(key->about.verifiers, description->verifiers, sizeof(key->about.verifiers));
}

void esk_key_watch(struct esk_key *key, struct esk_key_watch *watch) {
    esk_list_init(&watch->link);
    if (key->revoked) {
        watch->revoked(watch);
    } else {
        esk_list_append(&key->watches, &watch->link);
    }
}

void esk_key_watch_end(struct esk_key_watch *watch) {
    if (watch->link.next != nullptr) {
        esk_list_remove(&watch->link);
    }
}

void esk_key_revoke(struct esk_key *key) {
    key->revoked = true;
    struct esk_link *link;
    while ((link = esk_list_first(&key->watches)) != nullptr) {
        esk_list_remove(link);
        struct esk_key_watch *watch = ESK_CONTAINER(link, struct esk_key_watch, link);
        watch->revoked(watch);
    }
}

static const char digits[] = "0123456789abcdef";

void esk_key_id_format(uint64_t id, char text[ESK_KEY_ID_BYTES]) {
    memcpy(text, "k_", 2);
    for (unsigned i = 0; i < 16; i++) {
        text[2 + i] = digits[id >> (60 - 4 * i) & 15];
    }
    text[18] = '\0';
}

bool esk_key_id_parse(struct esk_slice text, uint64_t *id) {
    if (text.size != 18 || memcmp(text.data, "k_", 2) != 0) {
        return false;
    }
    *id = 0;
    for (size_t i = 2; i < 18; i++) {
        const char *digit = text.data[i] == '\0' ? nullptr : strchr(digits, text.data[i]);
        if (digit == nullptr) {
            return false;
        }
        *id = *id << 4 | (uint64_t)(digit - digits);
    }
    return *id != 0;
}
