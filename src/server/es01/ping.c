/* SPDX-License-Identifier: Apache-2.0 */
/* A ping echoes its payload. A compressed ping is inflated only to check that it is valid gzip
 * within the body size limit; the response is the original compressed bytes. */
#include "server/es01/es01_private.h"

static void echo(struct eski_es01_request *request) {
    struct esk_buffer text = request->text;
    request->text = request->body;
    request->body = text;
    eski_es01_respond_text(request, true);
}

static void on_inflated(struct esk_mail *mail) {
    struct eski_es01_request *request = ESK_CONTAINER(mail, struct eski_es01_request, mail);
    if (request->result != ESK_OK) {
        request->client->is_ending |= request->is_malformed;
        eski_es01_fail(request, request->result, request->error.text);
        return;
    }
    echo(request);
}

static void on_helper(struct esk_mail *mail) {
    struct eski_es01_request *request = ESK_CONTAINER(mail, struct eski_es01_request, mail);
    request->result = eski_es01_inflate_rest(request, &request->error);
    esk_buffer_fini(&request->plain);
    eski_es01_request_back(request, on_inflated);
}

void eski_es01_ping_compressed(struct eski_es01_request *request) {
    eski_es01_inflate_hand_off(request);
    request->state = ESKI_ES01_PREPARING;
    eski_es01_request_to_helper(request, on_helper);
}

void eski_es01_ping(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                    struct esk_slice payload, struct eski_es01_request *request) {
    if (request) {
        echo(request);
    } else {
        eski_es01_answer(client, id, opcode, payload, true, esk_loop_now_ns(client->shard->loop));
    }
}
