/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554), on the SCRAM verifiers of
 * API keys. A response has one result per user, however often the request names that user. */
#include "server/kafka/access/handlers.h"

#include "server/kafka/access/users_private.h"

#define SALTED_BYTES_MAX 1024
#define FIRST_MECHANISM 1 /* Kafka's value for SCRAM-SHA-256; SCRAM-SHA-512 is the next value. */
#define NAMED_TWICE "the request names the user twice"

/* Short aliases for generated type names. */
typedef struct
    esk_kafka_describe_user_scram_credentials_response_describe_user_scram_credentials_result
        described_user;
typedef struct esk_kafka_alter_user_scram_credentials_response_alter_user_scram_credentials_result
    altered_user;
typedef struct esk_kafka_alter_user_scram_credentials_request_scram_credential_upsertion upsertion;

/* --- DescribeUserScramCredentials --- */

static void list_credentials(struct esk_kafka_call *call, const struct esk_key *key,
                             described_user *result) {
    struct esk_kafka_describe_user_scram_credentials_response_credential_info *info;
    result->credential_infos.items = ESK_KAFKA_NEW(call, info, ESK_SCRAM_HASHES);
    for (int hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        if (key->about.verifiers[hash].iterations != 0) {
            int32_t at = result->credential_infos.count++;
            info[at].mechanism = (int8_t)(FIRST_MECHANISM + hash);
            info[at].iterations = (int32_t)key->about.verifiers[hash].iterations;
        }
    }
}

static const described_user *describe_all_users(struct esk_kafka_call *call, int32_t *count) {
    struct esk_key_list keys;
    esk_broker_key_list(call->broker, &keys);
    described_user *results = esk_kafka_alloc(call, keys.count, sizeof *results);
    for (size_t i = 0; i < keys.count; i++) {
        results[*count].user = eski_user_name(call, keys.keys[i]);
        list_credentials(call, keys.keys[i], &results[*count]);
        *count += results[*count].credential_infos.count > 0;
    }
    esk_key_list_fini(&keys);
    return results;
}

static const described_user *describe_named_users(struct esk_kafka_call *call, int32_t *count) {
    const struct esk_kafka_describe_user_scram_credentials_request *request = call->request;
    described_user *results = esk_kafka_alloc(call, (size_t)request->users.count, sizeof *results);
    struct esk_map by_user;
    esk_map_init(&by_user);
    for (int32_t i = 0; i < request->users.count; i++) {
        struct esk_slice user = request->users.items[i].name;
        described_user *result = esk_map_get(&by_user, user);
        if (result != nullptr) {
            *result = (described_user){.user = user};
            eski_entry_result_refuse(ESKI_ENTRY_RESULT(result), ESK_KAFKA_ERR_DUPLICATE_RESOURCE,
                                     NAMED_TWICE);
            continue;
        }
        result = &results[(*count)++];
        result->user = user;
        esk_map_put(&by_user, user, result);
        struct esk_key *key;
        if (esk_broker_key_find(call->broker, user, &key, nullptr) == ESK_OK) {
            list_credentials(call, key, result);
        }
        if (result->credential_infos.count == 0) {
            eski_entry_result_refuse(
                ESKI_ENTRY_RESULT(result), ESK_KAFKA_ERR_RESOURCE_NOT_FOUND,
                "the user does not match exactly one key with a SCRAM credential");
        }
    }
    esk_map_fini(&by_user);
    return results;
}

void esk_kafka_describe_user_scram_credentials(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_user_scram_credentials_request *request = call->request;
    struct esk_kafka_describe_user_scram_credentials_response response = {0};
    if (eski_entries_admit(call, request->users.count, ESKI_USER_ENTRIES_MAX)) {
        response.results.items = request->users.count > 0
                                     ? describe_named_users(call, &response.results.count)
                                     : describe_all_users(call, &response.results.count);
        esk_kafka_answer(call, &response);
    }
}

/* --- AlterUserScramCredentials --- */

struct alteration {
    struct esk_kafka_call *call;
    altered_user *results;
    struct esk_map by_user; /* Maps each user to its entry in `results`. */
};

static struct eski_entry_result open_entry_result(struct alteration *alteration,
                                                  struct esk_slice user, int8_t mechanism) {
    altered_user *result = esk_map_get(&alteration->by_user, user);
    if (result != nullptr) {
        eski_entry_result_refuse(ESKI_ENTRY_RESULT(result), ESK_KAFKA_ERR_DUPLICATE_RESOURCE,
                                 NAMED_TWICE);
        return ESKI_ENTRY_RESULT(result);
    }
    result = &alteration->results[alteration->by_user.count];
    result->user = user;
    esk_map_put(&alteration->by_user, user, result);
    struct eski_entry_result entry_result = ESKI_ENTRY_RESULT(result);
    eski_entry_result_require_admin(alteration->call, entry_result);
    if (user.size == 0) {
        eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_UNACCEPTABLE_CREDENTIAL,
                                 "the user has no name; give a user name");
    }
    if (mechanism < FIRST_MECHANISM || mechanism >= FIRST_MECHANISM + ESK_SCRAM_HASHES) {
        eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_UNSUPPORTED_SASL_MECHANISM,
                                 "the mechanism must be SCRAM-SHA-256 or SCRAM-SHA-512");
    }
    return entry_result;
}

/* Returns why the credential is unacceptable, or nullptr if it is valid. */
static const char *problem_of(const upsertion *given) {
    if (given->iterations < ESK_SCRAM_ITERATIONS_MIN ||
        given->iterations > ESK_SCRAM_ITERATIONS_MAX) {
        return "iterations must be 4096 to 16384";
    }
    if (given->salt.size == 0 || given->salt.size > ESK_SCRAM_SALT_BYTES_MAX) {
        return "the salt must have 1 to 128 bytes";
    }
    /* Kafka accepts a length that no password can yield, and clients' tests send one. */
    return given->salted_password.size == 0 || given->salted_password.size > SALTED_BYTES_MAX
               ? "the salted password must have 1 to 1024 bytes"
               : nullptr;
}

static void queue_upsertion(struct alteration *alteration, const upsertion *given) {
    struct eski_entry_result entry_result =
        open_entry_result(alteration, given->name, given->mechanism);
    if (*entry_result.code != 0) {
        return;
    }
    enum esk_scram_hash hash = (enum esk_scram_hash)(given->mechanism - FIRST_MECHANISM);
    const char *problem = problem_of(given);
    if (problem != nullptr) {
        eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_UNACCEPTABLE_CREDENTIAL, problem);
        return;
    }
    struct esk_scram_verifier *verifier = esk_kafka_alloc(alteration->call, 1, sizeof *verifier);
    esk_scram_from_salted(hash, given->salted_password, given->salt, (uint32_t)given->iterations,
                          verifier);
    *eski_edits_add(alteration->call, entry_result) = (struct esk_key_edit){
        .kind = ESK_KEY_SET_VERIFIER, .user = given->name, .hash = hash, .verifier = verifier};
}

void esk_kafka_alter_user_scram_credentials(struct esk_kafka_call *call) {
    const struct esk_kafka_alter_user_scram_credentials_request *request = call->request;
    int32_t count = request->deletions.count + request->upsertions.count;
    if (!eski_entries_admit(call, count, ESKI_USER_ENTRIES_MAX)) {
        return;
    }
    struct esk_kafka_alter_user_scram_credentials_response *response =
        esk_kafka_alloc(call, 1, sizeof *response);
    struct alteration alteration = {.call = call};
    esk_map_init(&alteration.by_user);
    response->results.items = ESK_KAFKA_NEW(call, alteration.results, count);
    for (int32_t i = 0; i < request->deletions.count; i++) {
        struct esk_slice user = request->deletions.items[i].name;
        int8_t mechanism = request->deletions.items[i].mechanism;
        *eski_edits_add(call, open_entry_result(&alteration, user, mechanism)) =
            (struct esk_key_edit){
                .kind = ESK_KEY_REMOVE_VERIFIER,
                .user = user,
                .hash = (enum esk_scram_hash)(mechanism - FIRST_MECHANISM),
        };
    }
    for (int32_t i = 0; i < request->upsertions.count; i++) {
        queue_upsertion(&alteration, &request->upsertions.items[i]);
    }
    response->results.count = (int32_t)alteration.by_user.count;
    esk_map_fini(&alteration.by_user);
    eski_edits_run(call, nullptr, response);
}
