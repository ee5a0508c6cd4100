/* SPDX-License-Identifier: Apache-2.0 */
/* GET /groups/:group/jobs/:topic/:partition/:offset reports a job's state, and DELETE cancels the
 * job. */
#include "server/http/calls/api_groups.h"
#include "server/http/calls/groups/queue_private.h"

#include "broker/queues/job.h"

struct job_call {
    struct esk_request *request;
    struct esk_job_request job;
};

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
    ESK_RESPOND(call->request, 200, job_response,
                {.state = states[status->state],
                 .attempts = {status->state != ESK_JOB_FINISHED, status->attempts},
                 .next_attempt_ms = {status->state == ESK_JOB_DELAYED, status->next_attempt_ms}});
}

static void ask(struct esk_request *request, struct esk_job_request job) {
    struct job_call *call = esk_request_call(request, sizeof *call);
    struct esk_topic_view topic;
    struct esk_error error;
    if (eski_queue_topic(request, job.topic, &topic, &error) != ESK_OK) {
        esk_respond_error(request, error.code, &error);
        return;
    }
    call->job = job;
    call->job.request =
        (struct esk_group_request){request->parameters[0], request->group_access.owner,
                                   request->group_access.admin, .done = on_done};
    esk_broker_job(request->broker, &call->job);
}

void eski_job_run(struct esk_request *request) {
    const struct esk_input_job *input = esk_input_job(request);
    ask(request, (struct esk_job_request){.topic = input->topic,
                                          .partition = input->partition,
                                          .offset = input->offset});
}

void eski_job_cancel_run(struct esk_request *request) {
    const struct esk_input_job_cancel *input = esk_input_job_cancel(request);
    ask(request, (struct esk_job_request){.topic = input->topic,
                                          .partition = input->partition,
                                          .offset = input->offset,
                                          .cancels = true});
}
