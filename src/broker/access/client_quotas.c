/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and changes the quotas of users and client ids; see client_quotas.h. */
#include "broker/access/client_quotas.h"

#include "base/hash.h"
#include "broker/core/broker_private.h"
#include "broker/metadata/change_batch.h"
#include "observe/limits.h"
#include "security/principal.h"

/* Kafka's order of precedence, for the user and then for the client id. */
static const enum esk_quota_match precedence[ESK_QUOTA_MATCH_COUNT] = {
    ESK_QUOTA_MATCH_NAME, ESK_QUOTA_MATCH_DEFAULT, ESK_QUOTA_MATCH_NONE};

const struct esk_client_quotas *esk_broker_client_quotas(const struct esk_broker_shard *shard) {
    return &shard->catalogue.client_quotas;
}

static const struct esk_client_quota *find_rate(const struct esk_client_quotas *quotas,
                                                const struct esk_quota_entity *entity,
                                                enum esk_quota quota) {
    const struct esk_client_quota *found = esk_client_quotas_find(quotas, entity);
    return found != nullptr && found->rates[quota] != 0 ? found : nullptr;
}

/* A quota follows a key through its rotations, as a DENY does. The latest name decides. */
static const struct esk_client_quota *find_inherited(const struct esk_client_quotas *quotas,
                                                     const struct esk_key *key,
                                                     struct esk_quota_entity entity,
                                                     enum esk_quota quota) {
    const struct esk_client_quota *latest = nullptr;
    uint64_t id;
    for (struct esk_slice rest = key->about.former_names;
         esk_former_name_next(&rest, &entity.user);) {
        const struct esk_client_quota *found =
            esk_key_id_parse(entity.user, &id) ? nullptr : find_rate(quotas, &entity, quota);
        latest = found != nullptr ? found : latest;
    }
    return latest;
}

const struct esk_client_quota *esk_client_quota_find(const struct esk_broker_shard *shard,
                                                     const struct esk_caller *caller,
                                                     struct esk_slice client_id,
                                                     enum esk_quota quota) {
    const struct esk_client_quotas *quotas = &shard->catalogue.client_quotas;
    if (quotas->by_entity.count == 0) {
        return nullptr;
    }
    struct esk_quota_entity entity = {.user = esk_caller_name(caller), .client_id = client_id};
    for (size_t u = 0; u < ESK_QUOTA_MATCH_COUNT; u++) {
        for (size_t c = 0; c < ESK_QUOTA_MATCH_COUNT; c++) {
            entity.user_match = precedence[u];
            entity.client_match = precedence[c];
            if (entity.user_match == ESK_QUOTA_MATCH_NAME &&
                entity.client_match == ESK_QUOTA_MATCH_NONE && esk_quota_applies(caller, quota)) {
                return nullptr;
            }
            const struct esk_client_quota *found = find_rate(quotas, &entity, quota);
            if (found == nullptr && caller->key != nullptr &&
                entity.user_match == ESK_QUOTA_MATCH_NAME) {
                found = find_inherited(quotas, caller->key, entity, quota);
            }
            if (found != nullptr) {
                return found;
            }
        }
    }
    return nullptr;
}

/* --- Changing a quota --- */

bool esk_broker_quota_is_of_key(const struct esk_broker_shard *shard,
                                const struct esk_quota_entity *entity) {
    const struct esk_client_quota *stored =
        esk_client_quotas_find(&shard->catalogue.client_quotas, entity);
    struct esk_key *key;
    return entity->user_match == ESK_QUOTA_MATCH_NAME &&
           entity->client_match == ESK_QUOTA_MATCH_NONE &&
           (stored == nullptr || !esk_client_quota_has_rates(stored)) &&
           esk_broker_key_find(shard, entity->user, &key, nullptr) != ESK_ERR_NOT_FOUND;
}

uint64_t esk_quota_entity_hash(const struct esk_quota_entity *entity) {
    uint64_t parts[] = {entity->user_match, entity->client_match};
    if (entity->user_match == ESK_QUOTA_MATCH_NAME) {
        parts[0] = esk_hash64(entity->user.data, entity->user.size);
    }
    if (entity->client_match == ESK_QUOTA_MATCH_NAME) {
        parts[1] = esk_hash64(entity->client_id.data, entity->client_id.size);
    }
    return esk_hash64(parts, sizeof parts);
}

static enum esk_err decide_quota(struct esk_change *change, const struct esk_catalogue *catalogue,
                                 struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_client_quota_change *operation =
        ESK_CONTAINER(change, struct esk_client_quota_change, change);
    struct esk_client_quota quota = operation->quota;
    if (esk_quota_entity_check(&quota.entity, error) != ESK_OK) {
        return ESK_ERR_INVALID;
    }
    const uint64_t entity = esk_quota_entity_hash(&quota.entity);
    if (!esk_change_claim(change, ESK_CLAIM_QUOTA, esk_slice(&entity, sizeof entity))) {
        return ESK_ERR_AGAIN;
    }
    const struct esk_client_quota *old =
        esk_client_quotas_find(&catalogue->client_quotas, &quota.entity);
    bool differs = false;
    for (size_t i = 0; i < 2; i++) {
        uint64_t before = old != nullptr ? old->rates[i] : 0;
        if (quota.rates[i] == ESK_QUOTA_UNCHANGED) {
            quota.rates[i] = before;
        }
        differs |= quota.rates[i] != before;
    }
    for (size_t i = 0; i < ESK_UNENFORCED_COUNT; i++) {
        double before = old != nullptr ? old->unenforced[i] : 0;
        if (!operation->changes_unenforced[i]) {
            quota.unenforced[i] = before;
        }
        differs |= quota.unenforced[i] != before;
    }
    if (!differs) {
        return ESK_OK;
    }
    if (old == nullptr &&
        esk_change_postpone_at_limit(change, catalogue->client_quotas.by_entity.count,
                                     ESK_CLIENT_QUOTAS_MAX)) {
        return ESK_ERR_AGAIN;
    }
    if (old == nullptr && catalogue->client_quotas.by_entity.count >= ESK_CLIENT_QUOTAS_MAX) {
        esk_limit_refuse(ESK_LIMIT_CLIENT_QUOTAS);
        return esk_fail(
            error, ESK_ERR_INVALID,
            "there can be at most %d quotas beside the keys'; remove unused quotas first",
            ESK_CLIENT_QUOTAS_MAX);
    }
    if (!operation->is_dry_run) {
        *entry = esk_client_quota_entry(&quota);
    }
    return ESK_OK;
}

void esk_broker_client_quota_change(struct esk_broker_shard *shard,
                                    struct esk_client_quota_change *operation) {
    operation->broker = shard->broker;
    operation->change.decide = decide_quota;
    operation->change.may_batch = true;
    esk_change_submit(shard, &operation->change);
}
