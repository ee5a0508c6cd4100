/* SPDX-License-Identifier: Apache-2.0 */
/* GET /schemas for Confluent's clients: an array of versions with their texts, ordered by subject
 * and version. The versions are chosen first and retained, and their texts are sent in pieces. */
#include "server/http/calls/schemas/schemas_private.h"

static void choose(void *context, const struct esk_schema_view *view) {
    struct eski_schema_call *call = context;
    if (eski_schema_is_listed(call->request, view)) {
        esk_schema_view_retain(view);
        esk_buffer_append(&call->listed, view, sizeof *view);
    }
}

static void release(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    const struct esk_schema_view *views = (const struct esk_schema_view *)call->listed.data;
    for (size_t i = 0; i < call->listed.size / sizeof *views; i++) {
        esk_schema_view_release(&views[i]);
    }
    esk_buffer_fini(&call->listed);
}

static bool fill(struct esk_request *request, struct esk_buffer *out) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    const struct esk_schema_view *views = (const struct esk_schema_view *)call->listed.data;
    for (; call->shown < call->listed.size / sizeof *views; call->shown++) {
        if (out->size > ESK_FILL_BYTES / 2) {
            return false;
        }
        if (!call->has_begun) {
            esk_buffer_u8(out, call->shown == 0 ? '[' : ',');
            call->view = views[call->shown];
            request->position = 0;
        }
        if (!eski_schema_fill(request, out)) {
            return false;
        }
        call->has_begun = false;
    }
    esk_buffer_append_text(out, call->shown == 0 ? "[]" : "]");
    return true;
}

static void choose_versions(void *context, struct esk_slice subject) {
    struct eski_schema_call *call = context;
    esk_broker_schema_each(call->request->broker, subject, choose, call);
}

static void respond(void *context) {
    esk_respond_fill(((struct eski_schema_call *)context)->request, fill);
}

void eski_respond_schema_array(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    call->request = request;
    request->clean = release;
    esk_broker_subject_each(request->broker, choose_versions, respond, call);
}
