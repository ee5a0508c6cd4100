/* SPDX-License-Identifier: Apache-2.0 */
/* ?format=serialized: a protobuf schema as a descriptor in base64. Clients without a parser of the
 * language ask for that, and get it on a helper. */
#include "server/http/calls/schemas_private.h"

#include <stdlib.h>

struct job {
    struct esk_mail mail;
    struct esk_request *request;
    struct esk_schema_reference *references;
    size_t reference_count;
    enum esk_err err;
    struct esk_error error;
};

static void described(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_request *request = job->request;
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_view *view = &call->view;
    if (job->err != ESK_OK) {
        eski_registry_fail(request, 422, ESKI_REGISTRY_INVALID_SCHEMA, "%s", job->error.text);
        esk_schema_view_release(view);
    } else {
        view->text = esk_buffer_slice(&request->body);
        eski_respond_schema(request);
        esk_schema_view_release(view); /* the answer holds it by now */
    }
    free(job->references);
    free(job);
}

static void describe(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_request *request = job->request;
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    const struct esk_schema_source source = {call->view.text, job->references,
                                             job->reference_count};
    request->body.size = 0;
    job->err = esk_schema_descriptor(source, &request->body, &job->error);
    mail->run = described;
    esk_post(&esk_broker_shard_loop(request->broker)->executor, mail);
}

void eski_respond_schema_as(struct esk_request *request, const struct eski_registry_query *query) {
    struct eski_schema_call *call = esk_request_call(request, sizeof *call);
    struct esk_schema_view *view = &call->view;
    struct esk_error error;
    if (!query->is_serialized || view->type != ESK_SCHEMA_PROTOBUF) {
        eski_respond_schema(request);
        return;
    }
    struct job *job = esk_alloc_zeroed(1, sizeof *job);
    job->request = request;
    enum esk_err err =
        esk_broker_schema_references(view, &job->references, &job->reference_count, &error);
    if (err != ESK_OK) {
        free(job);
        esk_respond_error(request, err, &error);
        return;
    }
    esk_schema_view_retain(view);
    job->mail.run = describe;
    esk_request_to_helper(request, &job->mail);
}
