/* SPDX-License-Identifier: Apache-2.0 */
/* Tells a silent server from a slow request, with GET /healthz on connections of its own. */
#include "esk/http/client.h"

#include "base/min_max.h"
#include "esk/cli/timestamp.h"

#define OWN_WAIT_MS 2000
/* Another server gets less time, so that a slow network of the client condemns no server. */
#define OTHER_WAIT_MS 1000

static bool responds(const struct esk_http_server *server, uint32_t wait_ms) {
    struct esk_http_server anonymous = *server;
    struct esk_http_client client;
    struct esk_error error;
    anonymous.key = nullptr;
    anonymous.login = nullptr;
    anonymous.next = nullptr;
    esk_http_client_init(&client, &anonymous, wait_ms);
    enum esk_err err =
        esk_http_client_send(&client, "GET", "/healthz", esk_slice(nullptr, 0), &error);
    err = err ? err : esk_http_client_receive(&client, 0, &error);
    esk_http_client_fini(&client);
    return err == ESK_OK;
}

bool esk_http_client_finds_silence(const struct esk_http_client *client) {
    const struct esk_http_server *server = client->server;
    uint32_t wait_ms = ESK_MIN(client->timeout_ms, OWN_WAIT_MS);
    uint64_t due_ms = esk_steady_ms() + wait_ms;
    /* An early failure is a refusal, as from a stopping broker that still answers its requests. */
    if (!server->next || responds(server, wait_ms) || esk_steady_ms() < due_ms) {
        return false;
    }
    for (const struct esk_http_server *other = server->next; other != server; other = other->next) {
        if (responds(other, ESK_MIN(wait_ms, OTHER_WAIT_MS))) {
            return true;
        }
    }
    return false;
}
