/* SPDX-License-Identifier: Apache-2.0 */
/* Exchanges a password for a session's token; see login.h. */
#include "esk/http/login.h"

#include "base/assert.h"
#include "esk/http/client.h"
#include "security/cluster_key/rescue.h"
#include "wire/json/base64.h"
#include "wire/json/document.h"

#include <stdlib.h>

void esk_http_login_init(struct esk_http_login *login, const char *user,
                         struct esk_slice password) {
    struct esk_buffer plain = {0};
    esk_buffer_append_text(&plain, user);
    esk_buffer_u8(&plain, ':');
    esk_buffer_append(&plain, password.data, password.size);
    *login = (struct esk_http_login){
        .basic = esk_alloc_zeroed(1, esk_base64_encoded_size(plain.size) + 1)};
    esk_base64_encode(esk_buffer_slice(&plain), (uint8_t *)login->basic);
    esk_buffer_fini(&plain);
}

void esk_http_login_fini(struct esk_http_login *login) {
    free(login->basic);
}

static enum esk_err read_answer(struct esk_http_login *login, const struct esk_http_answer *answer,
                                struct esk_error *error) {
    struct esk_json_document *document = esk_json_document_create();
    struct esk_json_value root, value;
    const char *field = login->basic != nullptr ? "token" : "challenge";
    bool has_text = esk_json_document_parse(document, esk_buffer_slice(&answer->body), &root,
                                            error) == ESK_OK &&
                    root.type == ESK_JSON_OBJECT &&
                    esk_json_find(&root, answer->status == 200 ? field : "error", &value) &&
                    value.type == ESK_JSON_STRING;
    const struct esk_slice text = has_text ? value.string : esk_slice_text("no explanation");
    bool is_token = has_text && answer->status == 200 && text.size < sizeof login->token;
    for (size_t i = 0; is_token && i < text.size; i++) {
        is_token = text.data[i] > ' ';
    }
    enum esk_err err = ESK_OK;
    memset(login->token, 0, sizeof login->token);
    if (is_token && login->basic == nullptr) {
        esk_cluster_token_make(&login->cluster_key, text, login->token);
    } else if (is_token) {
        memcpy(login->token, text.data, text.size);
    } else if (answer->status != 400) { /* 400 means that authentication is off. */
        bool may_pass = answer->status == 429 || answer->status >= 500;
        err = esk_fail(error, may_pass ? ESK_ERR_TIMEOUT : ESK_ERR_FORBIDDEN,
                       "the broker answered the login with %d: %.*s", answer->status,
                       (int)text.size, (const char *)text.data);
    }
    esk_json_document_destroy(document);
    return err;
}

enum esk_err esk_http_login_open(struct esk_http_client *client, struct esk_error *error) {
    struct esk_http_login *login = client->server->login;
    if (login == nullptr || login->is_open || login->is_opening) {
        return ESK_OK;
    }
    login->is_opening = true;
    enum esk_err err =
        login->basic != nullptr
            ? esk_http_client_send(client, "POST", "/sessions", esk_slice(nullptr, 0), error)
            : esk_http_client_send(client, "GET", "/admin/rescue", esk_slice(nullptr, 0), error);
    err = err ? err : esk_http_client_receive(client, 0, error);
    err = err ? err : read_answer(login, &client->answer, error);
    login->is_opening = false;
    login->is_open = err == ESK_OK;
    return err;
}

enum esk_err esk_http_login_renew(struct esk_http_client *client, struct esk_error *error) {
    static const char before[] = "\r\nAuthorization: Bearer ";
    struct esk_http_login *login = client->server->login;
    struct esk_buffer old = client->request;
    const uint8_t *start = memmem(old.data, old.size, before, strlen(before));
    ESK_ASSERT(start != nullptr);
    start += strlen(before);
    const uint8_t *end = memchr(start, '\r', (size_t)(old.data + old.size - start));
    client->request = (struct esk_buffer){0};
    login->is_open = false;
    enum esk_err err = esk_http_login_open(client, error);
    client->request.size = 0;
    esk_buffer_append(&client->request, old.data, (size_t)(start - old.data));
    esk_buffer_append_text(&client->request, login->token);
    esk_buffer_append(&client->request, end, (size_t)(old.data + old.size - end));
    esk_buffer_fini(&old);
    return err;
}
