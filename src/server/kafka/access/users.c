/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the API key edits of one request. Each edit is a separate catalogue change, so, as in Kafka,
 * a failed edit does not affect the others. */
#include "server/kafka/access/users_private.h"

#include "base/hash.h"
#include "model/names.h"
#include "server/kafka/protocol/server.h"

struct queued_edit {
    struct esk_link link;
    struct esk_key_edit edit;
    struct eski_entry_result entry_result;
};

struct edits {
    struct esk_kafka_call *call;
    struct esk_link queue; /* The edits that have not begun. */
    int32_t count;
    struct esk_kafka_entries entries;
    const void *response;
};

struct running_edit {
    struct esk_key_editing editing;
    struct edits *edits;
    struct queued_edit *queued;
};

struct esk_slice eski_user_id(struct esk_kafka_call *call, const struct esk_key *key) {
    char *id = esk_kafka_alloc(call, ESK_KEY_ID_BYTES, 1);
    esk_key_id_format(key->about.id, id);
    return esk_slice_text(id);
}

struct esk_slice eski_user_name(struct esk_kafka_call *call, const struct esk_key *key) {
    struct esk_key *found;
    (void)esk_broker_key_find(call->broker, key->about.name, &found, nullptr);
    return found == key ? esk_arena_copy(&call->arena, key->about.name) : eski_user_id(call, key);
}

void eski_entry_result_refuse(struct eski_entry_result entry_result, int16_t code,
                              const char *text) {
    if (*entry_result.code == 0) {
        *entry_result.code = code;
        *entry_result.message = esk_slice_text(text);
    }
}

void eski_entry_result_skip(const struct esk_kafka_entries *entries,
                            struct eski_entry_result entry_result) {
    const struct esk_error *refusal = &entries->refusal;
    int16_t code = esk_kafka_fail(entries->call, refusal->code, refusal->text);
    eski_entry_result_refuse(entry_result, code, refusal->text);
}

static enum esk_err check_caller(const struct esk_kafka_call *call, struct esk_error *error) {
    enum esk_err err = esk_need_check_cluster(call->need, call->caller, error);
    return err ? err : esk_need_check_login(call->need, call->broker, call->caller, error);
}

void eski_entry_result_require_admin(struct esk_kafka_call *call,
                                     struct eski_entry_result entry_result) {
    struct esk_error error;
    enum esk_err err = esk_caller_is_revoked(call->caller)
                           ? esk_caller_ended_error(call->caller, &error)
                           : check_caller(call, &error);
    if (err != ESK_OK && *entry_result.code == 0) {
        (void)esk_kafka_fail(call, ESK_ERR_FORBIDDEN, error.text);
        *entry_result.code = ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED;
        *entry_result.message = esk_kafka_format(call, "%s", error.text);
    }
}

bool eski_entries_admit(struct esk_kafka_call *call, int32_t count, int32_t most) {
    if (count > most) {
        struct esk_error error;
        esk_error_set(&error, ESK_ERR_TOO_LARGE,
                      "a request about users has %d entries, but the limit is %d", count, most);
        esk_kafka_close_after_response(call, error.text);
        esk_kafka_answer(call, nullptr);
    }
    return count <= most;
}

/* --- Queuing and running the edits of API keys --- */

static struct edits *open_edits(struct esk_kafka_call *call) {
    struct edits *edits = call->state;
    if (edits == nullptr) {
        call->state = ESK_KAFKA_NEW(call, edits, 1);
        edits->call = call;
        esk_list_init(&edits->queue);
    }
    return edits;
}

struct esk_key_edit *eski_edits_add(struct esk_kafka_call *call,
                                    struct eski_entry_result entry_result) {
    struct queued_edit *queued = esk_kafka_alloc(call, 1, sizeof *queued);
    queued->entry_result = entry_result;
    struct edits *edits = open_edits(call);
    esk_list_append(&edits->queue, &queued->link);
    edits->count++;
    return &queued->edit;
}

static void on_edited(struct esk_key_editing *editing, enum esk_err err);

static bool begin_edit(struct esk_kafka_entries *entries) {
    struct edits *edits = ESK_CONTAINER(entries, struct edits, entries);
    struct queued_edit *queued = ESK_CONTAINER(edits->queue.next, struct queued_edit, link);
    struct running_edit *running = esk_kafka_entries_state(entries, sizeof *running);
    const struct esk_slice user = queued->edit.user;
    if (esk_kafka_entries_postpone_repeat(entries, esk_hash64(user.data, user.size))) {
        return false;
    }
    esk_list_remove(&queued->link);
    /* The key may have been revoked meanwhile. */
    eski_entry_result_require_admin(edits->call, queued->entry_result);
    if (*queued->entry_result.code != 0) {
        return false;
    }
    *running = (struct running_edit){{.edit = &queued->edit, .done = on_edited}, edits, queued};
    /* Whoever sets an admin's password becomes that admin. */
    running->editing.spares_admins =
        !edits->call->caller->admin && queued->edit.kind != ESK_KEY_SET_QUOTAS;
    esk_broker_key_edit(edits->call->broker, &running->editing);
    return true;
}

static void skip_edit(struct esk_kafka_entries *entries) {
    struct edits *edits = ESK_CONTAINER(entries, struct edits, entries);
    struct queued_edit *queued = ESK_CONTAINER(edits->queue.next, struct queued_edit, link);
    eski_entry_result_skip(entries, queued->entry_result);
    esk_list_remove(&queued->link);
}

static void answer_edits(struct esk_kafka_entries *entries) {
    struct edits *edits = ESK_CONTAINER(entries, struct edits, entries);
    esk_kafka_answer(edits->call, edits->response);
}

static void on_edited(struct esk_key_editing *editing, enum esk_err err) {
    const struct running_edit *running = ESK_CONTAINER(editing, struct running_edit, editing);
    struct edits *edits = running->edits;
    struct queued_edit *queued = running->queued;
    if (err != ESK_OK) {
        const char *text = editing->change.error.text;
        int16_t code = esk_kafka_fail(edits->call, err, text);
        /* The default Kafka errors for these cases are about topics. */
        if (err == ESK_ERR_NOT_FOUND) {
            code = ESK_KAFKA_ERR_RESOURCE_NOT_FOUND;
        } else if (err == ESK_ERR_FORBIDDEN) {
            code = ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED;
        } else if (err == ESK_ERR_CONFLICT) {
            code = ESK_KAFKA_ERR_INVALID_REQUEST;
        }
        *queued->entry_result.code = code;
        *queued->entry_result.message = esk_kafka_format(edits->call, "%s", text);
    } else if (editing->key.id != 0 &&
               memchr(queued->edit.user.data, ':', queued->edit.user.size) != nullptr) {
        *queued->entry_result.message = esk_slice_text(ESK_COLON_IN_NAME_WARNING);
    }
    if (!queued->edit.is_dry_run) {
        esk_kafka_audit(edits->call, queued->edit.user, err);
    }
    esk_kafka_entries_resume(&edits->entries, err);
}

void eski_edits_run(struct esk_kafka_call *call, const struct esk_kafka_entries *earlier,
                    const void *response) {
    struct edits *edits = open_edits(call);
    edits->response = response;
    esk_kafka_charge(call, call->arena.bytes);
    if (check_caller(call, nullptr) != ESK_OK) {
        esk_kafka_audit(edits->call, esk_slice_text(""), ESK_ERR_FORBIDDEN);
    }
    if (earlier != nullptr) {
        edits->entries = *earlier;
    }
    static const struct esk_kafka_entries_ops steps = {begin_edit, skip_edit,
                                                       .finish = answer_edits};
    esk_kafka_entries_init(&edits->entries, call, &steps, edits->count);
    edits->entries.width = ESK_BATCHED_CHANGES_MAX;
    esk_kafka_entries_run(&edits->entries);
}
