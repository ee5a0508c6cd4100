/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeClientQuotas and AlterClientQuotas (KIP-546). An API key's quotas appear as those of
 * Kafka's `user` entity. The quotas of all other entities are the catalogue's client quotas. IP
 * addresses have no quotas. */
#include "server/kafka/access/handlers.h"

#include "broker/access/client_quotas.h"
#include "server/kafka/access/users_private.h"

#include <math.h>
#include <stdlib.h>

enum { MATCH_EXACT, MATCH_DEFAULT, MATCH_ANY };
enum { ENTITY_USER, ENTITY_CLIENT_ID, ENTITY_IP };

#define RATE_MAX 0x1p63 /* Java's Long.MAX_VALUE, rounded to a double. */

static const char *const entity_types[] = {"user", "client-id", "ip", nullptr};
static const char *const rate_names[] = {[ESK_QUOTA_PRODUCE] = "producer_byte_rate",
                                         [ESK_QUOTA_CONSUME] = "consumer_byte_rate",
                                         nullptr};

/* Returns the index of `name` in the nullptr-terminated array, or -1 if it is absent. */
static int index_of_name(const char *const *names, struct esk_slice name) {
    for (int i = 0; names[i] != nullptr; i++) {
        if (esk_slice_equal(name, esk_slice_text(names[i]))) {
            return i;
        }
    }
    return -1;
}

/* --- DescribeClientQuotas --- */

static void check_components(const struct esk_kafka_describe_client_quotas_request *request,
                             struct eski_entry_result entry_result) {
    unsigned seen = 0;
    for (int32_t i = 0; i < request->components.count; i++) {
        const struct esk_kafka_describe_client_quotas_request_component_data *component =
            &request->components.items[i];
        int type = index_of_name(entity_types, component->entity_type);
        if (type < 0) { /* Kafka also returns UNSUPPORTED_VERSION here. */
            eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_UNSUPPORTED_VERSION,
                                     "the entity type must be user, client-id or ip");
            return;
        }
        if (seen & 1u << type) {
            eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_INVALID_REQUEST,
                                     "an entity type is given twice");
        }
        if (component->match_type < MATCH_EXACT || component->match_type > MATCH_ANY ||
            (component->match_type == MATCH_EXACT) != (component->match.data != nullptr)) {
            eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_INVALID_REQUEST,
                                     "the match type must be 0 with a name, or 1 or 2 without one");
        }
        seen |= 1u << type;
    }
    if (seen > 1u << ENTITY_IP) {
        eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_INVALID_REQUEST,
                                 "ip cannot be combined with another entity type");
    }
}

typedef struct esk_kafka_describe_client_quotas_response_entry_data described_entry;

static bool matches_filter(const struct esk_kafka_describe_client_quotas_request *request,
                           const struct esk_quota_entity *entity) {
    const enum esk_quota_match matches[] = {entity->user_match, entity->client_match,
                                            [ENTITY_IP] = ESK_QUOTA_MATCH_NONE};
    const struct esk_slice names[] = {entity->user, entity->client_id, [ENTITY_IP] = {0}};
    for (int32_t i = 0; i < request->components.count; i++) {
        const struct esk_kafka_describe_client_quotas_request_component_data *component =
            &request->components.items[i];
        size_t type = (size_t)index_of_name(entity_types, component->entity_type);
        if (type > ENTITY_IP) {
            return false;
        }
        bool is_named =
            matches[type] == ESK_QUOTA_MATCH_NAME && esk_slice_equal(names[type], component->match);
        if (matches[type] == ESK_QUOTA_MATCH_NONE ||
            (component->match_type == MATCH_EXACT && !is_named) ||
            (component->match_type == MATCH_DEFAULT && matches[type] != ESK_QUOTA_MATCH_DEFAULT)) {
            return false;
        }
    }
    /* A strict filter excludes entities with parts that it does not name. */
    return !request->strict ||
           request->components.count == (entity->user_match != ESK_QUOTA_MATCH_NONE) +
                                            (entity->client_match != ESK_QUOTA_MATCH_NONE);
}

/* Fills in `entry` with the quota. Returns 1, or 0 if it has no value or the filter excludes it. */
static int32_t describe_quota(struct esk_kafka_call *call, const struct esk_client_quota *quota,
                              described_entry *entry) {
    const enum esk_quota_match matches[] = {quota->entity.user_match, quota->entity.client_match};
    const struct esk_slice names[] = {quota->entity.user, quota->entity.client_id};
    struct esk_kafka_describe_client_quotas_response_entity_data *parts;
    struct esk_kafka_describe_client_quotas_response_value_data *values;
    if (!(esk_client_quota_has_rates(quota) || esk_client_quota_has_unenforced(quota)) ||
        !matches_filter(call->request, &quota->entity)) {
        return 0;
    }
    entry->entity.items = ESK_KAFKA_NEW(call, parts, 2);
    for (size_t type = ENTITY_USER; type <= ENTITY_CLIENT_ID; type++) {
        if (matches[type] != ESK_QUOTA_MATCH_NONE) {
            parts[entry->entity.count].entity_type = esk_slice_text(entity_types[type]);
            parts[entry->entity.count++].entity_name =
                matches[type] == ESK_QUOTA_MATCH_NAME ? names[type] : esk_slice(nullptr, 0);
        }
    }
    entry->values.items = ESK_KAFKA_NEW(call, values, 2 + ESK_UNENFORCED_COUNT);
    for (size_t i = 0; i < 2; i++) {
        if (quota->rates[i] != 0) {
            values[entry->values.count].key = esk_slice_text(rate_names[i]);
            values[entry->values.count++].value = (double)quota->rates[i];
        }
    }
    for (size_t i = 0; i < ESK_UNENFORCED_COUNT; i++) {
        if (quota->unenforced[i] > 0) {
            values[entry->values.count].key = esk_slice_text(esk_unenforced_quota_names[i]);
            values[entry->values.count++].value = quota->unenforced[i];
        }
    }
    return 1;
}

/* Returns the key's quotas as those of a user. A filter may name the key by its id. */
static struct esk_client_quota quota_of_key(struct esk_kafka_call *call,
                                            const struct esk_key *key) {
    const struct esk_kafka_describe_client_quotas_request *request = call->request;
    struct esk_slice user = eski_user_id(call, key);
    if (request->components.count != 1 ||
        !esk_slice_equal(request->components.items->match, user)) {
        user = eski_user_name(call, key);
    }
    return (struct esk_client_quota){
        .entity = {.user_match = ESK_QUOTA_MATCH_NAME, .user = user},
        .rates = {[ESK_QUOTA_PRODUCE] = key->about.produce_bytes_per_sec,
                  [ESK_QUOTA_CONSUME] = key->about.consume_bytes_per_sec}};
}

void esk_kafka_describe_client_quotas(struct esk_kafka_call *call) {
    struct esk_kafka_describe_client_quotas_response response = {0};
    check_components(call->request, ESKI_ENTRY_RESULT(&response));
    if (response.error_code != 0) {
        response.entries.count = -1;
        esk_kafka_answer(call, &response);
        return;
    }
    const struct esk_client_quotas *stored = esk_broker_client_quotas(call->broker);
    struct esk_client_quota *quotas = esk_client_quotas_sorted(stored);
    struct esk_key_list keys;
    described_entry *entries;
    esk_broker_key_list(call->broker, &keys);
    response.entries.items = ESK_KAFKA_NEW(call, entries, stored->by_entity.count + keys.count);
    for (size_t i = 0; i < keys.count; i++) {
        const struct esk_key *key = keys.keys[i];
        if ((key->about.produce_bytes_per_sec | key->about.consume_bytes_per_sec) != 0) {
            struct esk_client_quota quota = quota_of_key(call, key);
            esk_client_quotas_move_unenforced(quotas, stored->by_entity.count, &quota);
            response.entries.count +=
                describe_quota(call, &quota, &entries[response.entries.count]);
        }
    }
    for (size_t i = 0; i < stored->by_entity.count; i++) {
        response.entries.count +=
            describe_quota(call, &quotas[i], &entries[response.entries.count]);
    }
    esk_key_list_fini(&keys);
    free(quotas);
    esk_kafka_answer(call, &response);
}

/* --- AlterClientQuotas --- */

static bool is_rate(double value) {
    return value >= 1 && value <= RATE_MAX && (double)(uint64_t)value == value;
}

typedef struct esk_kafka_alter_client_quotas_request_entry_data altered_entry;
typedef struct esk_kafka_alter_client_quotas_response_entry_data altered_result;

/* One request. Its client quotas are changed one at a time, and the quotas of keys after them. */
struct alteration {
    struct esk_kafka_call *call;
    struct esk_kafka_alter_client_quotas_response response;
    altered_result *results;
    struct esk_kafka_entries entries;
};

struct quota_edit {
    struct alteration *own;
    altered_result *result;
    struct esk_client_quota_change operation;
    struct esk_key_edit key_edit; /* The entry's rates, if they belong to a key. */
    bool edits_key;
};

/* Reads a request entry's entity. Returns nullptr, or the reason why it is invalid. */
static const char *read_entity(const altered_entry *entry, struct esk_quota_entity *entity) {
    for (int32_t i = 0; i < entry->entity.count; i++) {
        const struct esk_slice name = entry->entity.items[i].entity_name;
        int type = index_of_name(entity_types, entry->entity.items[i].entity_type);
        if (type != ENTITY_USER && type != ENTITY_CLIENT_ID) {
            return "only users and client ids have quotas";
        }
        enum esk_quota_match *match =
            type == ENTITY_USER ? &entity->user_match : &entity->client_match;
        if (*match != ESK_QUOTA_MATCH_NONE) {
            return "an entity type is given twice";
        }
        *match = name.data != nullptr ? ESK_QUOTA_MATCH_NAME : ESK_QUOTA_MATCH_DEFAULT;
        *(type == ENTITY_USER ? &entity->user : &entity->client_id) = name;
    }
    return nullptr;
}

/* Reads an operation on an unenforced quota. Returns nullptr, or the reason why it is invalid. */
static const char *read_unenforced(const struct esk_kafka_alter_client_quotas_request_op_data *op,
                                   struct esk_client_quota_change *change) {
    int quota = index_of_name(esk_unenforced_quota_names, op->key);
    if (quota < 0) {
        return op->remove ? nullptr
                          : "the quota must be producer_byte_rate, consumer_byte_rate, "
                            "request_percentage or controller_mutation_rate";
    }
    if (change->changes_unenforced[quota]) {
        return "a quota is given twice";
    }
    if (!op->remove && !(op->value > 0 && isfinite(op->value))) {
        return "a quota must be a number above 0";
    }
    change->changes_unenforced[quota] = true;
    change->quota.unenforced[quota] = op->remove ? 0 : op->value;
    return nullptr;
}

/* Reads a request entry's operations. Returns nullptr, or the reason why one is invalid. */
static const char *read_rates(const altered_entry *entry, struct esk_client_quota_change *change) {
    uint64_t *rates = change->quota.rates;
    rates[ESK_QUOTA_PRODUCE] = rates[ESK_QUOTA_CONSUME] = ESK_QUOTA_UNCHANGED;
    for (int32_t i = 0; i < entry->ops.count; i++) {
        const struct esk_kafka_alter_client_quotas_request_op_data *op = &entry->ops.items[i];
        int quota = index_of_name(rate_names, op->key);
        if (quota < 0) {
            const char *problem = read_unenforced(op, change);
            if (problem != nullptr) {
                return problem;
            }
            continue;
        }
        if (rates[quota] != ESK_QUOTA_UNCHANGED) {
            return "a quota is given twice";
        }
        if (!op->remove && !is_rate(op->value)) {
            return "the rate must be a whole number of bytes per second, from 1 to 2^63";
        }
        rates[quota] = op->remove ? 0 : (uint64_t)op->value;
    }
    return nullptr;
}

static void quota_changed(struct esk_change *change, enum esk_err err);

static bool alter_quota(struct esk_kafka_entries *entries) {
    struct alteration *own = ESK_CONTAINER(entries, struct alteration, entries);
    struct esk_kafka_call *call = own->call;
    const struct esk_kafka_alter_client_quotas_request *request = call->request;
    const altered_entry *entry = &request->entries.items[entries->index];
    struct eski_entry_result entry_result = ESKI_ENTRY_RESULT(&own->results[entries->index]);
    struct quota_edit *edit = esk_kafka_entries_state(entries, sizeof *edit);
    edit->own = own;
    edit->result = &own->results[entries->index];
    struct esk_client_quota_change *operation = &edit->operation;
    struct esk_client_quota *quota = &operation->quota;
    *operation = (struct esk_client_quota_change){.is_dry_run = request->validate_only,
                                                  .change.done = quota_changed};
    eski_entry_result_require_admin(call, entry_result);
    const char *problem = read_entity(entry, &quota->entity);
    if (problem == nullptr) {
        problem = read_rates(entry, operation);
    }
    if (problem != nullptr) {
        eski_entry_result_refuse(entry_result, ESK_KAFKA_ERR_INVALID_REQUEST, problem);
    }
    if (*entry_result.code != 0 ||
        esk_kafka_entries_postpone_repeat(entries, esk_quota_entity_hash(&quota->entity))) {
        return false;
    }
    edit->edits_key = esk_broker_quota_is_of_key(call->broker, &quota->entity);
    if (edit->edits_key) {
        edit->key_edit = (struct esk_key_edit){.kind = ESK_KEY_SET_QUOTAS,
                                               .user = quota->entity.user,
                                               .is_dry_run = request->validate_only,
                                               .rates = {quota->rates[0], quota->rates[1]}};
        quota->rates[0] = quota->rates[1] = ESK_QUOTA_UNCHANGED;
    }
    if (!edit->edits_key || operation->changes_unenforced[0] || operation->changes_unenforced[1]) {
        esk_broker_client_quota_change(call->broker, operation);
        return true;
    }
    *eski_edits_add(call, entry_result) = edit->key_edit;
    return false;
}

static void skip_quota(struct esk_kafka_entries *entries) {
    struct alteration *own = ESK_CONTAINER(entries, struct alteration, entries);
    eski_entry_result_skip(entries, ESKI_ENTRY_RESULT(&own->results[entries->index]));
}

static void edit_keys(struct esk_kafka_entries *entries) {
    struct alteration *own = ESK_CONTAINER(entries, struct alteration, entries);
    eski_edits_run(own->call, entries, &own->response);
}

/* Formats one part of an entity for the audit trail, as in "client-id=app". */
static struct esk_slice part_text(struct esk_kafka_call *call, int type, enum esk_quota_match match,
                                  struct esk_slice name) {
    name = match == ESK_QUOTA_MATCH_NAME ? name : esk_slice_text("<default>");
    return match == ESK_QUOTA_MATCH_NONE
               ? esk_slice_text("")
               : esk_kafka_format(call, "%s=%.*s", entity_types[type], (int)name.size,
                                  (const char *)name.data);
}

static void audit_quota(struct esk_kafka_call *call, const struct esk_quota_entity *entity,
                        enum esk_err err) {
    const struct esk_slice user = part_text(call, ENTITY_USER, entity->user_match, entity->user);
    const struct esk_slice client_id =
        part_text(call, ENTITY_CLIENT_ID, entity->client_match, entity->client_id);
    esk_kafka_audit(call,
                    esk_kafka_format(call, "%.*s%s%.*s", (int)user.size, (const char *)user.data,
                                     user.size > 0 && client_id.size > 0 ? "," : "",
                                     (int)client_id.size, (const char *)client_id.data),
                    err);
}

static void quota_changed(struct esk_change *change, enum esk_err err) {
    const struct quota_edit *edit = ESK_CONTAINER(change, struct quota_edit, operation.change);
    struct alteration *own = edit->own;
    altered_result *result = edit->result;
    if (err != ESK_OK) {
        result->error_code = esk_kafka_fail(own->call, err, change->error.text);
        result->error_message = esk_kafka_format(own->call, "%s", change->error.text);
    }
    if (err == ESK_OK && edit->edits_key) {
        *eski_edits_add(own->call, ESKI_ENTRY_RESULT(result)) = edit->key_edit;
    } else if (!edit->operation.is_dry_run) {
        audit_quota(own->call, &edit->operation.quota.entity, err);
    }
    esk_kafka_entries_resume(&own->entries, err);
}

void esk_kafka_alter_client_quotas(struct esk_kafka_call *call) {
    const struct esk_kafka_alter_client_quotas_request *request = call->request;
    int32_t count = request->entries.count;
    if (!eski_entries_admit(call, count, ESKI_USER_ENTRIES_MAX)) {
        return;
    }
    struct alteration *own = esk_kafka_alloc(call, 1, sizeof(*own));
    own->call = call;
    own->response.entries.items = ESK_KAFKA_NEW(call, own->results, count);
    own->response.entries.count = count;
    for (int32_t i = 0; i < count; i++) {
        const altered_entry *entry = &request->entries.items[i];
        struct esk_kafka_alter_client_quotas_response_entity_data *echo;
        own->results[i].entity.items = ESK_KAFKA_NEW(call, echo, entry->entity.count);
        own->results[i].entity.count = entry->entity.count;
        for (int32_t e = 0; e < entry->entity.count; e++) {
            echo[e].entity_type = entry->entity.items[e].entity_type;
            echo[e].entity_name = entry->entity.items[e].entity_name;
        }
    }
    static const struct esk_kafka_entries_ops steps = {alter_quota, skip_quota,
                                                       .finish = edit_keys};
    esk_kafka_entries_init(&own->entries, call, &steps, count);
    own->entries.width = ESK_BATCHED_CHANGES_MAX;
    esk_kafka_entries_run(&own->entries);
}
