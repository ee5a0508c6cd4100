/* SPDX-License-Identifier: Apache-2.0 */
/* The byte-rate quotas of Kafka's quota entities: the part of the catalogue that client_quota
 * entries build. The quotas of an API key are stored with the key instead. Each copy is used by one
 * thread only. */
#pragma once

#include "base/map.h"
#include "model/entries.h"

#define ESK_CLIENT_QUOTAS_MAX 10000
#define ESK_QUOTA_NAME_BYTES_MAX 1024 /* The longest user name or client id that has a quota. */

/* How an entity matches the user or the client id. The values are stored on disk. */
enum esk_quota_match {
    ESK_QUOTA_MATCH_NONE = 0, /* The entity has no such part. */
    ESK_QUOTA_MATCH_DEFAULT = 1,
    ESK_QUOTA_MATCH_NAME = 2,
    ESK_QUOTA_MATCH_COUNT,
};

struct esk_quota_entity {
    enum esk_quota_match user_match, client_match;
    struct esk_slice user, client_id; /* Each is ignored unless its match is by name. */
};

/* Kafka's names of the quotas that are stored and listed, but not enforced; nullptr-terminated. */
#define ESK_UNENFORCED_COUNT 2
extern const char *const esk_unenforced_quota_names[ESK_UNENFORCED_COUNT + 1];

struct esk_client_quota {
    struct esk_quota_entity entity;
    uint64_t rates[2]; /* Bytes per second, indexed by enum esk_quota; 0 if not set. */
    double unenforced[ESK_UNENFORCED_COUNT]; /* 0 if not set. */
};

static inline bool esk_client_quota_has_rates(const struct esk_client_quota *quota) {
    return (quota->rates[0] | quota->rates[1]) != 0;
}
static inline bool esk_client_quota_has_unenforced(const struct esk_client_quota *quota) {
    return quota->unenforced[0] > 0 || quota->unenforced[1] > 0;
}

/* A zeroed struct is empty. */
struct esk_client_quotas {
    struct esk_map by_entity;
    /* The number of entities by user_match and client_match, which lets lookups skip the map. */
    uint32_t counts[ESK_QUOTA_MATCH_COUNT][ESK_QUOTA_MATCH_COUNT];
};
void esk_client_quotas_fini(struct esk_client_quotas *quotas);

/* Returns ESK_ERR_INVALID with the reason if the entity cannot have quotas. */
enum esk_err esk_quota_entity_check(const struct esk_quota_entity *entity, struct esk_error *error);
/* Returns the quota of exactly this entity, or nullptr. Quotas are borrowed until the next entry is
 * applied. */
const struct esk_client_quota *esk_client_quotas_find(const struct esk_client_quotas *quotas,
                                                      const struct esk_quota_entity *entity);
/* Returns all by_entity.count quotas, sorted by entity. The caller frees the array. */
struct esk_client_quota *esk_client_quotas_sorted(const struct esk_client_quotas *quotas);
/* Moves the unenforced quotas of a key's user from the `count` sorted quotas to `of_key`, so that a
 * listing shows the user once. */
void esk_client_quotas_move_unenforced(struct esk_client_quota *sorted, size_t count,
                                       struct esk_client_quota *of_key);
/* Returns the entry that stores the quota. The entry borrows the entity's names. */
struct esk_catalogue_change esk_client_quota_entry(const struct esk_client_quota *quota);

/* Applies an entry. Returns ESK_ERR_CORRUPT for an invalid entity. */
enum esk_err esk_client_quotas_apply(struct esk_client_quotas *quotas,
                                     const struct esk_catalogue_change *change,
                                     struct esk_error *error);
void esk_client_quotas_snapshot(const struct esk_client_quotas *quotas,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context);
