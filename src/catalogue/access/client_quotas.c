/* SPDX-License-Identifier: Apache-2.0 */
/* Stores the quotas of users and client ids; see client_quotas.h. */
#include "catalogue/access/client_quotas.h"

#include "base/memory.h"

#include <stdlib.h>

/* A key is both matches, the size of the user name as a u16, the user name and the client id. */
#define KEY_HEAD_BYTES 4
#define KEY_BYTES_MAX (KEY_HEAD_BYTES + 2 * ESK_QUOTA_NAME_BYTES_MAX)

const char *const esk_unenforced_quota_names[ESK_UNENFORCED_COUNT + 1] = {
    "request_percentage", "controller_mutation_rate", nullptr};

struct stored_quota {
    struct esk_client_quota quota; /* The entity's names point into `key`. */
    uint8_t key[];
};

void esk_client_quotas_fini(struct esk_client_quotas *quotas) {
    size_t position = 0;
    void *stored;
    while (esk_map_next(&quotas->by_entity, &position, nullptr, &stored)) {
        free(stored);
    }
    esk_map_fini(&quotas->by_entity);
}

static struct esk_slice matched_name(enum esk_quota_match match, struct esk_slice name) {
    return match == ESK_QUOTA_MATCH_NAME ? name : esk_slice("", 0);
}

static bool is_valid_part(enum esk_quota_match match, struct esk_slice name) {
    return match == ESK_QUOTA_MATCH_NAME ? name.size > 0 && name.size <= ESK_QUOTA_NAME_BYTES_MAX
                                         : match < ESK_QUOTA_MATCH_NAME;
}

static bool is_valid(const struct esk_quota_entity *entity) {
    return is_valid_part(entity->user_match, entity->user) &&
           is_valid_part(entity->client_match, entity->client_id) &&
           (entity->user_match != ESK_QUOTA_MATCH_NONE ||
            entity->client_match != ESK_QUOTA_MATCH_NONE);
}

enum esk_err esk_quota_entity_check(const struct esk_quota_entity *entity,
                                    struct esk_error *error) {
    return is_valid(entity) ? ESK_OK
                            : esk_fail(error, ESK_ERR_INVALID,
                                       "a quota needs a user or a client id, each of which is the "
                                       "default or a name of 1 to %d bytes",
                                       ESK_QUOTA_NAME_BYTES_MAX);
}

/* Writes the key of a valid entity to `bytes`. */
static struct esk_slice key_of(const struct esk_quota_entity *entity,
                               uint8_t bytes[KEY_BYTES_MAX]) {
    const struct esk_slice user = matched_name(entity->user_match, entity->user);
    const struct esk_slice client_id = matched_name(entity->client_match, entity->client_id);
    bytes[0] = (uint8_t)entity->user_match;
    bytes[1] = (uint8_t)entity->client_match;
    esk_store_u16(bytes + 2, (uint16_t)user.size);
    memcpy(bytes + KEY_HEAD_BYTES, user.data, user.size);
    memcpy(bytes + KEY_HEAD_BYTES + user.size, client_id.data, client_id.size);
    return esk_slice(bytes, KEY_HEAD_BYTES + user.size + client_id.size);
}

const struct esk_client_quota *esk_client_quotas_find(const struct esk_client_quotas *quotas,
                                                      const struct esk_quota_entity *entity) {
    uint8_t key[KEY_BYTES_MAX];
    if (!is_valid(entity) || quotas->counts[entity->user_match][entity->client_match] == 0) {
        return nullptr;
    }
    const struct stored_quota *stored = esk_map_get(&quotas->by_entity, key_of(entity, key));
    return stored != nullptr ? &stored->quota : nullptr;
}

static int compare_entities(const void *a, const void *b) {
    uint8_t left[KEY_BYTES_MAX], right[KEY_BYTES_MAX];
    return esk_slice_compare(key_of(&((const struct esk_client_quota *)a)->entity, left),
                             key_of(&((const struct esk_client_quota *)b)->entity, right));
}

struct esk_client_quota *esk_client_quotas_sorted(const struct esk_client_quotas *quotas) {
    struct esk_client_quota *sorted = esk_alloc((quotas->by_entity.count + 1) * sizeof(*sorted));
    size_t count = 0, position = 0;
    void *stored;
    while (esk_map_next(&quotas->by_entity, &position, nullptr, &stored)) {
        sorted[count++] = ((const struct stored_quota *)stored)->quota;
    }
    qsort(sorted, count, sizeof(*sorted), compare_entities);
    return sorted;
}

void esk_client_quotas_move_unenforced(struct esk_client_quota *sorted, size_t count,
                                       struct esk_client_quota *of_key) {
    struct esk_client_quota *found =
        is_valid(&of_key->entity)
            ? bsearch(of_key, sorted, count, sizeof(*sorted), compare_entities)
            : nullptr;
    if (found != nullptr && !esk_client_quota_has_rates(found)) {
        memcpy(of_key->unenforced, found->unenforced, sizeof(found->unenforced));
        memset(found->unenforced, 0, sizeof(found->unenforced));
    }
}

struct esk_catalogue_change esk_client_quota_entry(const struct esk_client_quota *quota) {
    const struct esk_quota_entity *entity = &quota->entity;
    const struct esk_slice user = matched_name(entity->user_match, entity->user);
    const struct esk_slice client_id = matched_name(entity->client_match, entity->client_id);
    if (!esk_client_quota_has_unenforced(quota)) {
        return (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_CLIENT_QUOTA,
            .client_quota = {(uint8_t)entity->user_match, (uint8_t)entity->client_match,
                             quota->rates[0], quota->rates[1], user, client_id}};
    }
    uint64_t bits[ESK_UNENFORCED_COUNT];
    memcpy(bits, quota->unenforced, sizeof(bits));
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_CLIENT_QUOTA_EXTENDED,
        .client_quota_extended = {(uint8_t)entity->user_match, (uint8_t)entity->client_match,
                                  quota->rates[0], quota->rates[1], bits[0], bits[1], user,
                                  client_id}};
}

static struct esk_client_quota quota_of_entry(const struct esk_catalogue_change *change) {
    if (change->kind == ESK_CATALOGUE_CLIENT_QUOTA) {
        const struct esk_catalogue_client_quota *entry = &change->client_quota;
        return (struct esk_client_quota){
            .entity = {entry->user_match, entry->client_match, entry->user, entry->client_id},
            .rates = {entry->produce_bytes_per_sec, entry->consume_bytes_per_sec}};
    }
    const struct esk_catalogue_client_quota_extended *entry = &change->client_quota_extended;
    const uint64_t bits[] = {entry->request_percentage, entry->controller_mutation_rate};
    struct esk_client_quota quota = {
        .entity = {entry->user_match, entry->client_match, entry->user, entry->client_id},
        .rates = {entry->produce_bytes_per_sec, entry->consume_bytes_per_sec}};
    memcpy(quota.unenforced, bits, sizeof(bits));
    return quota;
}

enum esk_err esk_client_quotas_apply(struct esk_client_quotas *quotas,
                                     const struct esk_catalogue_change *change,
                                     struct esk_error *error) {
    const struct esk_client_quota quota = quota_of_entry(change);
    struct esk_quota_entity entity = quota.entity;
    if (!is_valid(&entity)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a quota has no valid user or client id");
    }
    uint8_t bytes[KEY_BYTES_MAX];
    const struct esk_slice key = key_of(&entity, bytes);
    uint32_t *count = &quotas->counts[entity.user_match][entity.client_match];
    struct stored_quota *stored = esk_map_remove(&quotas->by_entity, key);
    *count -= stored != nullptr;
    free(stored);
    if (!esk_client_quota_has_rates(&quota) && !esk_client_quota_has_unenforced(&quota)) {
        return ESK_OK;
    }
    stored = esk_alloc(sizeof(*stored) + key.size);
    memcpy(stored->key, key.data, key.size);
    entity.user = esk_slice(stored->key + KEY_HEAD_BYTES, esk_load_u16(bytes + 2));
    entity.client_id = esk_slice(entity.user.data + entity.user.size,
                                 key.size - KEY_HEAD_BYTES - entity.user.size);
    stored->quota = quota;
    stored->quota.entity = entity;
    esk_map_put(&quotas->by_entity, key, stored);
    (*count)++;
    return ESK_OK;
}

void esk_client_quotas_snapshot(const struct esk_client_quotas *quotas,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context) {
    struct esk_client_quota *sorted = esk_client_quotas_sorted(quotas);
    struct esk_buffer payload = {0};
    for (size_t i = 0; i < quotas->by_entity.count; i++) {
        const struct esk_catalogue_change change = esk_client_quota_entry(&sorted[i]);
        payload.size = 0;
        esk_catalogue_encode(&payload, &change);
        emit(context, esk_buffer_slice(&payload));
    }
    esk_buffer_fini(&payload);
    free(sorted);
}
