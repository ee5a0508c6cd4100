/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list, set and delete the silences of warnings. */
#include "server/http/calls/admin/keys_private.h"

#include "broker/report/silences.h"
#include "wire/http/target.h"

#define TEXT_BYTES_MAX 255

static const char *const members[] = {"group",   "topic",  "client_id", "user",
                                      "address", "reason", nullptr};

static struct esk_slice *member_of(struct esk_catalogue_silence_set *values, size_t index) {
    struct esk_slice *all[] = {&values->group, &values->topic,   &values->client_id,
                               &values->user,  &values->address, &values->reason};
    return all[index];
}

static void write_silence(struct esk_json_writer *writer, struct esk_catalogue_silence_set values) {
    esk_json_open_object(writer);
    esk_json_write_key(writer, "name");
    esk_json_write_string(writer, values.name);
    for (size_t i = 0; members[i] != nullptr; i++) {
        if (member_of(&values, i)->size > 0) {
            esk_json_write_key(writer, members[i]);
            esk_json_write_string(writer, *member_of(&values, i));
        }
    }
    esk_json_close_object(writer);
}

void eski_silence_list_run(struct esk_request *request) {
    const struct esk_silences *silences = esk_broker_silences(request->broker);
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "silences");
    esk_json_open_array(&writer);
    for (size_t i = 0; i < silences->count; i++) {
        write_silence(&writer, silences->items[i].values);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

/* --- Setting and deleting --- */

struct change_call {
    struct esk_request *request;
    struct esk_silence_change operation;
};

/* An empty text, as from an unset variable in a script, would widen the silence. */
static enum esk_err read_member(struct esk_request *request, const char *member,
                                const struct esk_json_value *value, struct esk_slice *text,
                                struct esk_error *error) {
    enum esk_err err = esk_body_text(member, value, text, error);
    if (err != ESK_OK) {
        return err;
    }
    if (text->size == 0 || text->size > TEXT_BYTES_MAX ||
        memchr(text->data, 0, text->size) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must have 1 to %d bytes, and no zero byte",
                        member, TEXT_BYTES_MAX);
    }
    if (memchr(text->data, '*', text->size - 1) != nullptr) {
        return esk_fail(error, ESK_ERR_INVALID, "%s may have * only at its end, after a prefix",
                        member);
    }
    return esk_request_keep(request, text, error);
}

enum esk_err eski_silence_put_read(struct esk_request *request, const struct esk_json_value *body,
                                   struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    enum esk_err err = ESK_OK;
    for (size_t i = 0; members[i] != nullptr && err == ESK_OK; i++) {
        struct esk_json_value value;
        if (esk_json_find(body, members[i], &value)) {
            err = read_member(request, members[i], &value, member_of(&call->operation.values, i),
                              error);
        }
    }
    return err;
}

static void on_changed(struct esk_change *change, enum esk_err err) {
    eski_respond_to_change(ESK_CONTAINER(change, struct change_call, operation.change)->request,
                           change, err);
}

static void submit(struct change_call *call) {
    struct esk_request *request = call->request;
    if (!esk_http_percent_decode(request->parameters[0], &request->arena, &request->target)) {
        esk_respond_error_text(request, ESK_ERR_INVALID,
                               "the silence's name has invalid percent-encoding");
        return;
    }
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
