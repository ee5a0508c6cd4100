/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that list and remove idempotent producers. */
#include "broker/produce/producers.h"
#include "server/http/calls/calls_private.h"

#include "model/names.h"
#include "wire/http/target.h"

#include <inttypes.h>

/* --- Listing idempotent producers --- */

struct list_call {
    struct esk_request *request;
    struct esk_producer_list list;
};

/* Writes a producer's fields and opens its "partitions" array. */
static void write_producer(struct esk_json_writer *writer, const struct esk_producer_entry *entry) {
    char key_id[ESK_KEY_ID_BYTES];
    esk_json_open_object(writer);
    esk_json_write_key(writer, "producer_id");
    if (entry->producer_id != nullptr) {
        esk_json_write_text(writer, entry->producer_id);
    } else {
        esk_json_write_null(writer);
    }
    esk_json_write_key(writer, "numeric_id");
    esk_json_write_uint64(writer, entry->numeric_id);
    esk_json_write_key(writer, "key_id");
    if (entry->owner != 0) {
        esk_key_id_format(entry->owner, key_id);
        esk_json_write_text(writer, key_id);
    } else {
        esk_json_write_null(writer);
    }
    esk_json_write_key(writer, "last_used_ms");
    esk_json_write_int64(writer, entry->last_used_ms);
    esk_json_write_key(writer, "partitions");
    esk_json_open_array(writer);
}

static void write_partition(struct esk_json_writer *writer,
                            const struct esk_producer_partition *partition) {
    esk_json_open_object(writer);
    esk_json_write_key(writer, "topic");
    esk_json_write_text(writer, partition->topic);
    esk_json_write_key(writer, "partition");
    esk_json_write_uint64(writer, partition->partition);
    esk_json_write_key(writer, "last_sequence");
    esk_json_write_uint64(writer, partition->last_sequence);
    esk_json_close_object(writer);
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
            write_partition(&writer, &entry->partitions[(*at)++]);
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

enum esk_err eski_producer_forget_read(struct esk_request *request, const struct esk_json_value *,
                                       struct esk_error *error) {
    struct esk_slice *id = &request->parameters[0];
    if (!esk_http_percent_decode(*id, &request->arena, id)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the path has a malformed percent sign; %% needs two hex digits, as in %%25");
    }
    return esk_id_check(*id, "producer_id", error);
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
