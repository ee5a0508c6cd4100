/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps only SCRAM verifiers of the passwords, so that these users log in like all others. */
#include "esker/user_files.h"

#include "base/assert.h"
#include "security/file_users.h"
#include "security/java/properties.h"
#include "security/key.h"
#include "security/principal.h"

#include <sys/random.h>

#define SALT_BYTES 16

static enum esk_err add_user(struct esk_arena *arena, const struct esk_property *line,
                             const struct esk_file_user **list, struct esk_error *error) {
    const struct esk_slice name = esk_slice_text(line->name);
    uint64_t key_id;
    if (*line->value == '\0' || esk_principal_name_check(name, nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_INVALID, "line %u: expected NAME=PASSWORD", line->number);
    }
    if (strcmp(line->name, ESK_PRINCIPAL_ANONYMOUS_NAME) == 0 || esk_key_id_parse(name, &key_id)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the user name %s is reserved; a name must not be ANONYMOUS or look like a key id",
            line->name);
    }
    struct esk_file_user *user = esk_arena_alloc(arena, sizeof *user);
    *user = (struct esk_file_user){.next = *list,
                                   .name = esk_arena_text(arena, name),
                                   .owner = esk_principal_owner(ESK_PRINCIPAL_FILE, name)};
    for (enum esk_scram_hash hash = 0; (unsigned)hash < ESK_SCRAM_HASHES; hash++) {
        struct esk_scram_verifier *verifier = &user->verifiers[hash];
        uint8_t unused_proof[ESK_SCRAM_DIGEST_BYTES_MAX];
        verifier->iterations = ESK_SCRAM_ITERATIONS_MIN;
        verifier->salt_bytes = SALT_BYTES;
        ESK_ASSERT(getrandom(verifier->salt, SALT_BYTES, 0) == SALT_BYTES);
        esk_scram_prove(hash, esk_slice_text(line->value), name, verifier, unused_proof);
    }
    *list = user;
    return ESK_OK;
}

static enum esk_err load(struct esk_listener_plans *plans, struct esk_listener_plan *plan,
                         struct esk_error *error) {
    for (const struct esk_listener_plan *other = plans->all; other < plan; other++) {
        if (other->users_file != nullptr && strcmp(other->users_file, plan->users_file) == 0) {
            plan->settings.users = other->settings.users;
            return ESK_OK;
        }
    }
    struct esk_arena scratch = {0};
    struct esk_property *line = nullptr;
    enum esk_err err = esk_properties_load(&scratch, plan->users_file, &line, error);
    for (; err == ESK_OK && line != nullptr; line = line->next) {
        err = add_user(&plans->users, line, &plan->settings.users, error);
    }
    esk_arena_fini(&scratch);
    return err;
}

enum esk_err esk_user_files_load(struct esk_listener_plans *plans, struct esk_error *error) {
    for (struct esk_listener_plan *plan = plans->all; plan < plans->all + plans->count; plan++) {
        if (plan->users_file != nullptr && load(plans, plan, error) != ESK_OK) {
            esk_wrap(error, "users");
            esk_listener_plan_wrap(plan, error);
            return ESK_ERR_INVALID;
        }
    }
    return ESK_OK;
}
