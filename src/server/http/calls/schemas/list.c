/* SPDX-License-Identifier: Apache-2.0 */
/* GET /schemas for Confluent's clients: an array of versions with their texts, ordered by subject
 * and version. The versions are chosen first and retained, and their texts are sent in pieces. */
#include "server/http/calls/schemas/schemas_private.h"

#include <stdlib.h>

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

/* --- Converting the listed descriptors to .proto files, on a helper thread --- */

struct descriptor {
    size_t index; /* In the call's `listed`. */
    struct esk_schema_reference *references;
    size_t reference_count;
    size_t end; /* Of its text in the request's `body`. */
};

struct conversion {
    struct esk_mail mail;
    struct eski_schema_call *call;
    struct esk_buffer descriptors;
};

static void on_converted(struct esk_mail *mail) {
    struct conversion *conversion = ESK_CONTAINER(mail, struct conversion, mail);
    struct esk_request *request = conversion->call->request;
    struct esk_schema_view *views = (struct esk_schema_view *)conversion->call->listed.data;
    const struct descriptor *all = (const struct descriptor *)conversion->descriptors.data;
    for (size_t i = 0, start = 0; i < conversion->descriptors.size / sizeof *all; i++) {
        views[all[i].index].text = esk_slice(request->body.data + start, all[i].end - start);
        start = all[i].end;
        free(all[i].references);
    }
    esk_buffer_fini(&conversion->descriptors);
    free(conversion);
    esk_respond_fill(request, fill);
}

static void convert(struct esk_mail *mail) {
    struct conversion *conversion = ESK_CONTAINER(mail, struct conversion, mail);
    struct esk_request *request = conversion->call->request;
    const struct esk_schema_view *views = (struct esk_schema_view *)conversion->call->listed.data;
    struct descriptor *all = (struct descriptor *)conversion->descriptors.data;
    request->body.size = 0;
    for (size_t i = 0; i < conversion->descriptors.size / sizeof *all; i++) {
        const struct esk_schema_source source = {views[all[i].index].text, all[i].references,
                                                 all[i].reference_count};
        (void)esk_schema_proto_client_text(source, &request->body, nullptr);
        all[i].end = request->body.size;
    }
    mail->run = on_converted;
    esk_post(&esk_broker_shard_loop(request->broker)->executor, mail);
}

static void respond(void *context) {
    struct eski_schema_call *call = context;
    const struct esk_schema_view *views = (const struct esk_schema_view *)call->listed.data;
    struct conversion *conversion = esk_alloc_zeroed(1, sizeof *conversion);
    struct esk_error error;
    conversion->call = call;
    for (size_t i = 0; i < call->listed.size / sizeof *views; i++) {
        struct descriptor descriptor = {.index = i};
        if (views[i].type == ESK_SCHEMA_PROTOBUF && esk_schema_is_descriptor(views[i].text) &&
            esk_broker_schema_references(&views[i], &descriptor.references,
                                         &descriptor.reference_count, &error) == ESK_OK) {
            esk_buffer_append(&conversion->descriptors, &descriptor, sizeof descriptor);
        }
    }
    conversion->mail.run = convert;
    esk_request_to_helper(call->request, ESK_WORK_ADMIN, &conversion->mail);
}

void eski_respond_schema_array(struct esk_request *request) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    call->request = request;
    request->clean = release;
    esk_broker_subject_each(request->broker, choose_versions, respond, call);
}
