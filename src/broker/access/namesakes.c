/* SPDX-License-Identifier: Apache-2.0 */
/* The rules for keys that have the same name; see namesakes.h. */
#include "broker/access/namesakes.h"

#include "broker/access/keys_private.h"
#include "security/removed_users.h"

bool esk_is_named_super_user(const char *super_users, struct esk_slice name) {
    return esk_super_users_have(super_users, name) &&
           !esk_super_users_have(super_users, esk_slice("", 0));
}

/* A shared or taken name matches no ALLOW, and no super user except through "*". */
static bool has_rights(const struct esk_acl_table *acls, const char *super_users,
                       struct esk_slice name) {
    return esk_acl_table_allows_user(acls, name) || esk_is_named_super_user(super_users, name);
}

enum esk_err esk_namesakes_check_token(const struct esk_broker_shard *shard, struct esk_slice name,
                                       struct esk_error *error) {
    const struct esk_broker_options *options = &shard->broker->options;
    struct esk_caller token = eski_caller_without_key(shard, ESK_PRINCIPAL_TOKEN, name);
    const bool loses_rights = !options->has_user_prefix && !token.has_taken_name &&
                              has_rights(token.acls, options->super_users, name);
    esk_caller_release(&token);
    return !loses_rights
               ? ESK_OK
               : esk_fail(error, ESK_ERR_CONFLICT,
                          "ACLs or --super-users give rights to this name, which an OIDC user with "
                          "the name would lose; choose another name, or take those rights with "
                          "inherit_acls (--inherit-acls)");
}

enum esk_err esk_namesakes_check(const struct esk_catalogue *catalogue, const char *super_users,
                                 const struct esk_key_description *key, bool inherits_acls,
                                 struct esk_error *error) {
    const struct esk_key *namesake = esk_map_get(&catalogue->keys.by_name, key->name);
    const struct esk_acl_table *acls = catalogue->acls.table;
    if (namesake == nullptr && !inherits_acls && esk_is_named_super_user(super_users, key->name) &&
        esk_acl_table_is_super_user_removed(acls, key->name)) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "a removed user or key had this name, which --super-users still makes an "
                        "admin; choose another name, or ask for those rights with inherit_acls "
                        "(--inherit-acls)");
    }
    if (namesake == nullptr) {
        return inherits_acls || !esk_acl_table_is_user_removed(acls, key->name)
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_CONFLICT,
                              "a removed user or key had this name, and ACLs still allow it "
                              "something; remove them with `esk acl remove`, choose another name, "
                              "or ask for those rights with inherit_acls (--inherit-acls)");
    }
    if (!has_rights(acls, super_users, key->name) || namesake->shares_name ||
        namesake->about.owner == key->owner) {
        return ESK_OK;
    }
    char id[ESK_KEY_ID_BYTES];
    esk_key_id_format(namesake->about.id, id);
    return esk_fail(error, ESK_ERR_CONFLICT,
                    "the key %s has this name, and would lose the rights that are given to the "
                    "name; choose another name, or rotate that key with replaces (--replaces %s)",
                    id, id);
}

/* The keys that a login's user can mean: the key with this id, or else those with this name. */
struct candidates {
    struct esk_key *first, *current;
    bool is_id;
};

static struct candidates find_candidates(const struct esk_broker_shard *shard,
                                         struct esk_slice user) {
    const struct esk_keys *keys = &shard->catalogue.keys;
    uint64_t id;
    struct esk_key *by_id = esk_key_id_parse(user, &id) ? esk_keys_find(keys, id) : nullptr;
    struct esk_key *first = by_id != nullptr ? by_id : esk_map_get(&keys->by_name, user);
    return (struct candidates){first, first, by_id != nullptr};
}

static void advance(struct candidates *all) {
    struct esk_key *next =
        ESK_CONTAINER(all->current->same_name_link.next, struct esk_key, same_name_link);
    all->current = all->is_id || next == all->first ? nullptr : next;
}

static bool can_log_in(const struct esk_key *key, unsigned hash, int64_t now_ms) {
    return !esk_key_has_expired(key, now_ms) &&
           (hash == ESK_ANY_SCRAM_HASH || key->about.verifiers[hash].iterations != 0);
}

static bool is_older(const struct esk_key_description *a, const struct esk_key_description *b) {
    return a->created_ms != b->created_ms ? a->created_ms < b->created_ms : a->id < b->id;
}

struct esk_key *esk_namesakes_find_login(const struct esk_broker_shard *shard,
                                         struct esk_slice user, unsigned hash) {
    const int64_t now_ms = esk_wall_ms(shard->broker->options.platform);
    struct candidates all = find_candidates(shard, user);
    struct esk_key *best = all.first;
    for (; all.current != nullptr; advance(&all)) {
        const bool is_usable = can_log_in(all.current, hash, now_ms);
        if (is_usable != can_log_in(best, hash, now_ms)
                ? is_usable
                : is_older(&all.current->about, &best->about)) {
            best = all.current;
        }
    }
    return best;
}

struct esk_key *esk_namesakes_find_prover(const struct esk_broker_shard *shard,
                                          struct esk_slice user, enum esk_scram_hash hash,
                                          struct esk_slice transcript, struct esk_slice proof) {
    struct candidates all = find_candidates(shard, user);
    while (all.current != nullptr &&
           !esk_scram_is_proof(hash, &all.current->about.verifiers[hash], transcript, proof)) {
        advance(&all);
    }
    return all.current;
}
