/* SPDX-License-Identifier: Apache-2.0 */
/* GET /groups/:group/jobs/:topic/:partition/:offset reports a job's state, and DELETE cancels the
 * job. */
#include "server/http/calls/groups/queue_private.h"

#include "broker/queues/job.h"
#include "wire/http/target.h"

struct job_call {
    struct esk_request *request;
    struct esk_job_request job;
};

enum esk_err eski_job_read(struct esk_request *request, const struct esk_json_value *,
                           struct esk_error *error) {
    struct job_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter partition = {.name = "partition", .high = INT32_MAX};
    struct esk_query_parameter offset = {.name = "offset", .high = INT64_MAX};
    enum esk_err err = esk_request_group(request, error);
    err = err ? err : esk_parameter_read(&partition, request->parameters[2], error);
    err = err ? err : esk_parameter_read(&offset, request->parameters[3], error);
    if (!esk_http_percent_decode(request->parameters[1], &request->arena, &call->job.topic)) {
        call->job.topic = request->parameters[1]; /* Its percent sign fails the name's check. */
    }
    call->job.partition = (uint32_t)partition.number;
    call->job.offset = (uint64_t)offset.number;
    return err;
}

static void write_if(struct esk_json_writer *writer, const char *name, bool is_known,
                     uint64_t number) {
    esk_json_write_key(writer, name);
    if (is_known) {
        esk_json_write_uint64(writer, number);
    } else {
        esk_json_write_null(writer);
    }
}

static void on_done(struct esk_group_request *done, enum esk_err err) {
    static const char *const states[] = {[ESK_JOB_DELAYED] = "delayed",
                                         [ESK_JOB_WAITING] = "waiting",
                                         [ESK_JOB_RUNNING] = "running",
                                         [ESK_JOB_FINISHED] = "finished"};
    struct job_call *call = ESK_CONTAINER(done, struct job_call, job.request);
    const struct esk_job_status *status = &call->job.status;
    if (err != ESK_OK) {
        esk_respond_error(call->request, err, &done->error);
        return;
    }
    if (call->job.cancels) {
        esk_respond_empty(call->request);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(call->request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "state");
    esk_json_write_text(&writer, states[status->state]);
    write_if(&writer, "attempts", status->state != ESK_JOB_FINISHED, status->attempts);
    write_if(&writer, "next_attempt_ms", status->state == ESK_JOB_DELAYED,
             (uint64_t)status->next_attempt_ms);
    esk_json_close_object(&writer);
    esk_respond(call->request, 200);
}

void eski_job_run(struct esk_request *request) {
    struct job_call *call = esk_request_call(request, sizeof *call);
    struct esk_topic_view topic;
    struct esk_error error;
    if (eski_queue_topic(request, call->job.topic, &topic, &error) != ESK_OK) {
        esk_respond_error(request, error.code, &error);
        return;
    }
    call->request = request;
    call->job.request =
        (struct esk_group_request){request->parameters[0], request->group_access.owner,
                                   request->group_access.admin, .done = on_done};
    esk_broker_job(request->broker, &call->job);
}

void eski_job_cancel_run(struct esk_request *request) {
    struct job_call *call = esk_request_call(request, sizeof *call);
    call->job.cancels = true;
    eski_job_run(request);
}
