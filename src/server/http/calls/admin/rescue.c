/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that give a new admin key to a holder of the cluster key. They need no login. */
#include "server/http/calls/api_users.h"
#include "server/http/calls/calls_private.h"

#include "base/time_units.h"
#include "security/cluster_key/rescue.h"

struct rescue_call {
    struct esk_request *request;
    struct esk_grant everything;
    struct esk_key_creation creation;
    char key_id[ESK_KEY_ID_BYTES];
};

static struct esk_rescue *find_or_refuse(struct esk_request *request) {
    struct esk_rescue *rescue = esk_request_options(request)->rescue;
    if (rescue == nullptr) {
        esk_respond_error_text(request, ESK_ERR_CONFLICT,
                               "a single broker has no cluster key; restart it with --auth off on "
                               "a loopback address, and create an admin key");
    }
    return rescue;
}

static uint64_t now_s(const struct esk_request *request) {
    return esk_monotonic_ns(esk_request_options(request)->platform) / ESK_NS_PER_S;
}

void eski_rescue_challenge_run(struct esk_request *request) {
    const struct esk_rescue *rescue = find_or_refuse(request);
    char challenge[ESK_RESCUE_CHALLENGE_BYTES];
    if (rescue != nullptr) {
        esk_rescue_challenge(rescue, now_s(request), challenge);
        ESK_RESPOND(request, 200, rescue_challenge_response,
                    {.challenge = esk_text(challenge),
                     .expires_in_ms = (ESK_RESCUE_LIFETIME_S - 1) * UINT64_C(1000)});
    }
}

static void on_created(struct esk_key_creation *creation, enum esk_err err) {
    struct rescue_call *call = ESK_CONTAINER(creation, struct rescue_call, creation);
    struct esk_request *request = call->request;
    if (err) {
        esk_respond_error(request, err, &creation->error);
        return;
    }
    esk_key_id_format(creation->key_id, call->key_id);
    request->target = esk_slice_text(call->key_id);
    ESK_LOG(esk_request_options(request)->log, ESK_LOG_WARN, "admin-key-rescued",
            "a client has created an admin key with the cluster key",
            esk_field_text("key", call->key_id));
    struct esk_json_writer writer = esk_respond_begin(request);
    ESK_WRITE(&writer, rescue_response,
              {.key_id = request->target, .secret = esk_text(creation->secret)});
    esk_secret_wipe(creation->secret, sizeof creation->secret);
    request->response.no_store = true;
    esk_respond(request, 201);
}

void eski_rescue_run(struct esk_request *request) {
    struct rescue_call *call = esk_request_call(request, sizeof *call);
    struct esk_rescue *rescue = find_or_refuse(request);
    uint64_t next;
    if (rescue == nullptr) {
        return;
    }
    esk_random_bytes(esk_request_options(request)->platform, &next, sizeof next);
    if (!esk_rescue_accept(rescue, esk_input_rescue(request)->proof, now_s(request), next)) {
        esk_respond_error_text(
            request, ESK_ERR_FORBIDDEN,
            "the proof does not match this node's cluster key and a challenge of the last minute; "
            "check the key, and connect to the node directly");
        return;
    }
    call->everything = (struct esk_grant){ESK_ACTION_ADMIN, esk_slice_text("*")};
    call->creation = (struct esk_key_creation){.name = esk_slice_text("rescue"),
                                               .grants = &call->everything,
                                               .grant_count = 1,
                                               .done = on_created};
    esk_broker_key_create(request->broker, &call->creation);
}
