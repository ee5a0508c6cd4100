/* SPDX-License-Identifier: Apache-2.0 */
/* Authorizes ES01 requests; see authorize_private.h. */
#include "server/es01/es01_private.h"

#include "model/limits.h"
#include "runtime/loop.h"

struct name {
    size_t size;
    uint8_t bytes[ESK_TOPIC_NAME_BYTES_MAX];
};

/* One allocation, which is made when a client first needs it, and is freed with the client. */
struct eski_es01_access {
    const struct esk_need
        *needs[ESKI_ES01_CALL_COUNT]; /* nullptr until the opcode is first used. */
    /* The last check that passed. A frame can be so small that even one lookup of its ACLs would be
     * a noticeable part of its cost. */
    const struct esk_need *permitted_need;
    uint64_t permitted_acl_version;
    struct name permitted_topic;
    struct name refused; /* The topic or group of the refusal that is audited next. */
};

static struct eski_es01_access *access_of(struct eski_es01_client *client) {
    if (client->access == nullptr) {
        client->access = esk_alloc_zeroed(1, sizeof *client->access);
    }
    return client->access;
}

static const struct esk_need *need_of(struct eski_es01_client *client,
                                      enum esk_es01_opcode opcode) {
    const struct esk_need **need = &access_of(client)->needs[eski_es01_call_number(opcode)];
    if (*need == nullptr) {
        *need = esk_need_find(ESK_NEED_ES01, eski_es01_call(opcode)->name);
    }
    return *need;
}

/* Copies the text. Returns false, and leaves the name empty, if the text is too long. */
static bool set_name(struct name *name, struct esk_slice text) {
    name->size = text.size <= sizeof name->bytes ? text.size : 0;
    if (name->size > 0) {
        memcpy(name->bytes, text.data, name->size);
    }
    return name->size == text.size;
}

enum esk_err eski_es01_authorise(struct eski_es01_client *client, enum esk_es01_opcode opcode,
                                 struct esk_slice topic, struct esk_error *error) {
    if (esk_caller_is_revoked(&client->caller)) {
        return esk_caller_ended_error(&client->caller, error);
    }
    if (client->caller.admin || !eski_es01_call(opcode)->has_topic) {
        return ESK_OK;
    }
    struct eski_es01_access *access = access_of(client);
    const struct esk_need *need = need_of(client, opcode);
    uint64_t acl_version = esk_caller_acl_version(&client->caller);
    if (access->permitted_need == need && access->permitted_acl_version == acl_version &&
        esk_slice_equal(esk_slice(access->permitted_topic.bytes, access->permitted_topic.size),
                        topic)) {
        return ESK_OK;
    }
    if (esk_need_check_topic(need, &client->caller, topic, error) != ESK_OK) {
        (void)set_name(&access->refused, topic);
        client->subject.topic = esk_slice(access->refused.bytes, access->refused.size);
        return ESK_ERR_FORBIDDEN;
    }
    access->permitted_need = set_name(&access->permitted_topic, topic) ? need : nullptr;
    access->permitted_acl_version = acl_version;
    return ESK_OK;
}

struct esk_group_access eski_es01_group_access(struct eski_es01_client *client,
                                               enum esk_es01_opcode opcode, struct esk_slice group,
                                               struct esk_error *error) {
    const struct esk_group_access access = esk_broker_group_access(
        client->shard->broker, &client->caller, need_of(client, opcode)->group, group, error);
    if (access.is_refused) {
        (void)set_name(&access_of(client)->refused, group);
    }
    return access;
}

void eski_es01_audit_refusal(struct eski_es01_client *client, enum esk_es01_opcode opcode) {
    struct eski_es01_shard *shard = client->shard;
    struct name *refused = &access_of(client)->refused;
    const struct esk_audit_line line = {
        .caller = &client->caller,
        .peer = client->peer.bytes,
        .operation = eski_es01_call(opcode)->name,
        .target = esk_slice(refused->bytes, refused->size),
        .status = esk_err_http_status(ESK_ERR_FORBIDDEN),
    };
    esk_audit_refusal(&shard->refusals, &line, esk_loop_now_ns(shard->loop),
                      shard->es01->options.log);
    refused->size = 0;
}
