/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list and remove idempotent producers. */
#include "broker/produce/producers.h"
#include "server/http/calls/api_admin.h"
#include "server/http/calls/calls_private.h"

#include "model/names.h"

/* --- Listing idempotent producers --- */

struct list_call {
    struct esk_request *request;
    struct esk_producer_list list;
};

/* Writes a producer's fields and opens its "partitions" array, which may need several pieces. */
static void write_producer(struct esk_json_writer *writer, const struct esk_producer_entry *entry) {
    char key_id[ESK_KEY_ID_BYTES];
    esk_json_open_object(writer);
    ESK_WRITE_MEMBERS(writer, producer,
                      {.producer_id = esk_text(entry->producer_id),
                       .numeric_id = (int64_t)entry->numeric_id,
                       .key_id = eski_key_id(entry->owner, key_id),
                       .last_used_ms = {true, entry->last_used_ms}});
    esk_json_write_key(writer, "partitions");
    esk_json_open_array(writer);
}

/* Writes the next piece of the list, resuming at producer request->position and its partition
 * list->partition. */
static bool fill_producers(struct esk_request *request, struct esk_buffer *out) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    struct esk_producer_list *list = &call->list;
    size_t *at = &list->partition;
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0 && *at == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "producers");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0 && *at == 0;
    for (; request->position < list->count; request->position++) {
        const struct esk_producer_entry *entry = &list->producers[request->position];
        /* Room for an escaped 200-byte name and the other fields. */
        if (out->size + 2048 > ESK_FILL_BYTES) {
            return false;
        }
        if (*at == 0) {
            write_producer(&writer, entry);
        } else {
            writer.comma = true;
        }
        while (*at < entry->partition_count) {
            if (*at > 0 && out->size + 512 > ESK_FILL_BYTES) {
                return false;
            }
            const struct esk_producer_partition *row = &entry->partitions[(*at)++];
            ESK_WRITE(&writer, producer_partition,
                      {.topic = esk_text(row->topic),
                       .partition = row->partition,
                       .last_sequence = (int64_t)row->last_sequence});
        }
        *at = 0;
        esk_json_close_array(&writer);
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

static void clean_list(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    esk_producer_list_fini(&call->list);
}

static void listed(struct esk_producer_list *list, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(list, struct list_call, list)->request;
    if (err) {
        esk_respond_error(request, err, &list->error);
        return;
    }
    request->clean = clean_list;
    esk_respond_fill(request, fill_producers);
}

void eski_producer_list_run(struct esk_request *request) {
    struct list_call *call = esk_request_call(request, sizeof *call);
    call->list.done = listed;
    esk_broker_producer_list(request->broker, &call->list);
}

/* --- Removing an idempotent producer --- */

struct forget_call {
    struct esk_request *request;
    struct esk_producer_removal removal;
};

enum esk_err eski_producer_forget_prepare(struct esk_request *request, struct esk_error *error) {
    return esk_id_check(esk_input_producer_forget(request)->producer, "producer_id", error);
}

static void forgotten(struct esk_producer_removal *removal, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(removal, struct forget_call, removal)->request;
    if (err) {
        esk_respond_error(request, err, &removal->error);
        return;
    }
    esk_respond_empty(request);
}

void eski_producer_forget_run(struct esk_request *request) {
    struct forget_call *call = esk_request_call(request, sizeof *call);
    request->target = request->parameters[0];
    call->removal.producer_id = request->parameters[0];
    call->removal.done = forgotten;
    esk_broker_producer_remove(request->broker, &call->removal);
}
