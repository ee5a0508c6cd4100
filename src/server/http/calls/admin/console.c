/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the web console's files, which the build embeds from console/. */
#include "server/http/calls/calls_private.h"

#include "identity/oidc.h"

#include <stdcountof.h>

#define NOT_CACHED "\r\nCache-Control: no-cache\r\nVary: Accept"
/* A worker has the policy of its own script. Only the provider's discovery document names the
 * token endpoint, so this worker may connect anywhere, and the page keeps its strict policy. */
#define OIDC_WORKER "oidc_worker.js"
#define OIDC_WORKER_POLICY                                                                         \
    "\r\nContent-Security-Policy: default-src 'none'; script-src 'self'; connect-src https: http:" \
    "\r\nX-Content-Type-Options: nosniff"

static const struct console_file {
    const char *name;
    const char *content_type;
    size_t size;
    const uint8_t *bytes;
} files[] = {
#include "server/http/calls/console/files.inc"
};

/* Responds with an embedded file. It is marked no-cache, so that a browser never mixes modules of
 * two releases. */
static void respond_file(struct esk_request *request, struct esk_slice name) {
    for (const struct console_file *file = files; file < files + countof(files); file++) {
        if (esk_slice_equal(name, esk_slice_text(file->name))) {
            (void)esk_respond_begin(request);
            esk_buffer_append(&request->text, file->bytes, file->size);
            request->response.content_type = file->content_type;
            request->response.more = strcmp(file->name, OIDC_WORKER) == 0
                                         ? OIDC_WORKER_POLICY NOT_CACHED
                                         : ESKI_PAGE_POLICY NOT_CACHED;
            esk_respond(request, 200);
            return;
        }
    }
    esk_respond_error_text(request, ESK_ERR_NOT_FOUND, "no such path");
}

/* Responds with the module that tells the console about the OIDC provider. None of it is secret. */
static void respond_provider(struct esk_request *request) {
    const struct esk_oidc_options *oidc = esk_request_options(request)->oidc;
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_buffer_append_text(&request->text, "export const provider = ");
    if (oidc != nullptr && oidc->console_client != nullptr) {
        esk_json_open_object(&writer);
        esk_json_add_text(&writer, "issuer", oidc->policy.issuer);
        esk_json_add_text(&writer, "client", oidc->console_client);
        esk_json_add_text(&writer, "scope", oidc->console_scope);
        esk_json_add_text(&writer, "audiences", oidc->policy.audiences);
        esk_json_add_text(&writer, "audience_claim", oidc->policy.audience_claim);
        esk_json_close_object(&writer);
    } else {
        esk_json_write_null(&writer);
    }
    request->response.content_type = "text/javascript; charset=utf-8";
    request->response.more = ESKI_PAGE_POLICY NOT_CACHED;
    esk_respond(request, 200);
}

static bool accepts(const struct esk_request *request, const char *type) {
    struct esk_slice accept = request->accept;
    return accept.size > 0 && memmem(accept.data, accept.size, type, strlen(type)) != nullptr;
}

void eski_console_run(struct esk_request *request) {
    if (accepts(request, "text/html") || (accepts(request, "*/*") && !accepts(request, "json"))) {
        respond_file(request, esk_slice_text("index.html"));
    } else {
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND, "no such path");
    }
}

void eski_console_file_run(struct esk_request *request) {
    if (esk_slice_equal(request->parameters[0], esk_slice_text("provider.js"))) {
        respond_provider(request);
    } else {
        respond_file(request, request->parameters[0]);
    }
}
