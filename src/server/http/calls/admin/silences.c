/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list, set and delete the silences of warnings. */
#include "server/http/calls/admin/keys_private.h"
#include "server/http/calls/api_status.h"

#include "broker/report/silences.h"

#define TEXT_BYTES_MAX 255

static void write_silence(struct esk_json_writer *writer, const void *silences, size_t index) {
    const struct esk_catalogue_silence_set *values =
        &((const struct esk_silences *)silences)->items[index].values;
    ESK_WRITE(writer, silence,
              {.name = values->name,
               .group = esk_slice_if_any(values->group),
               .topic = esk_slice_if_any(values->topic),
               .client_id = esk_slice_if_any(values->client_id),
               .user = esk_slice_if_any(values->user),
               .address = esk_slice_if_any(values->address),
               .reason = esk_slice_if_any(values->reason)});
}

void eski_silence_list_run(struct esk_request *request) {
    const struct esk_silences *silences = esk_broker_silences(request->broker);
    ESK_RESPOND(request, 200, silence_list_response,
                {.silences = {write_silence, silences, silences->count}});
}

/* --- Setting and deleting --- */

struct change_call {
    struct esk_request *request;
    struct esk_silence_change operation;
};

/* An empty text, as from an unset variable in a script, would widen the silence. */
static enum esk_err take_text(const char *name, struct esk_slice text, struct esk_slice *to,
                              struct esk_error *error) {
    if (text.data == nullptr) {
        return ESK_OK;
    }
    if (text.size == 0 || text.size > TEXT_BYTES_MAX ||
        memchr(text.data, 0, text.size) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must have 1 to %d bytes, and no zero byte",
                        name, TEXT_BYTES_MAX);
    }
    if (memchr(text.data, '*', text.size - 1) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "%s may have * only at its end, after a prefix",
                        name);
    }
    *to = text;
    return ESK_OK;
}

enum esk_err eski_silence_put_prepare(struct esk_request *request, struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_silence_put *input = esk_input_silence_put(request);
    struct esk_catalogue_silence_set *to = &call->operation.values;
    enum esk_err err = take_text("group", input->group, &to->group, error);
    err = err ? err : take_text("topic", input->topic, &to->topic, error);
    err = err ? err : take_text("client_id", input->client_id, &to->client_id, error);
    err = err ? err : take_text("user", input->user, &to->user, error);
    err = err ? err : take_text("address", input->address, &to->address, error);
    return err ? err : take_text("reason", input->reason, &to->reason, error);
}

static void on_changed(struct esk_change *change, enum esk_err err) {
    eski_respond_to_change(ESK_CONTAINER(change, struct change_call, operation.change)->request,
                           change, err);
}

static void submit(struct change_call *call) {
    struct esk_request *request = call->request;
    request->target = request->parameters[0];
    call->operation.values.name = request->target;
    call->operation.change.done = on_changed;
    esk_broker_change_silence(request->broker, &call->operation);
}

void eski_silence_put_run(struct esk_request *request) {
    submit(esk_request_call(request, sizeof(struct change_call)));
}

void eski_silence_delete_run(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    call->operation.deletes = true;
    submit(call);
}
