/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the tombstones as an idempotent producer. A retry must not write a second tombstone,
 * because that could delete a value that has followed the first. */
#include "base/min_max.h"
#include "esk/cli/random.h"
#include "esk/commands/erase/erase_private.h"
#include "esk/commands/produce/request.h"
#include "model/key_routing.h"

#include <inttypes.h>
#include <stdlib.h>

#define REQUEST_RECORDS_MAX 500
#define REQUEST_BYTES_MAX (256u << 10)

static int send_request(struct eski_erase *erase, struct esk_produce_request *request,
                        const char *producer) {
    struct esk_json_value root, result;
    char *path = esk_path("/topics/", erase->topic, "/produce");
    int code = esk_retry_call(&erase->retry, "POST", path,
                              esk_produce_request_body(request, producer), &root);
    free(path);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "results");
    for (size_t i = 0; i < request->record_count; i++) {
        if (!esk_json_next_element(&each, &result)) {
            return esk_print_error(ESK_EXIT_FAILED,
                                   "the broker's answer does not have one result for each record");
        }
        uint64_t *target = &erase->partitions[request->records[i].record.partition].target;
        *target = ESK_MAX(*target, esk_json_field_number(&result, "offset") + 1);
        erase->tombstone_count++;
    }
    esk_produce_request_clear(request);
    return ESK_EXIT_DONE;
}

int eski_erase_check_write_access(struct eski_erase *erase) {
    struct esk_session *session = erase->session;
    struct esk_json_value root;
    char *path = esk_path("/topics/", erase->topic, "/produce");
    int code = esk_retry_exchange(&erase->retry, "POST", path, esk_slice_text("{\"records\":[]}"));
    free(path);
    /* Other refusals may not matter, because a mirror's copy needs no tombstones. */
    if (code == ESK_EXIT_DONE && session->client.answer.status == 403) {
        return esk_session_read(session, &session->client.answer, &root);
    }
    return code;
}

/* If this fails, the id expires by itself. */
static void delete_producer(struct esk_session *session, const char *producer) {
    struct esk_error error;
    bool was_sent;
    if (esk_session_is_admin(session)) {
        char *path = esk_path("/admin/producers/", producer, "");
        (void)esk_session_try(session, "DELETE", path, esk_slice(nullptr, 0), &was_sent, &error);
        free(path);
    }
}

int eski_erase_write_tombstones(struct eski_erase *erase) {
    char *producer = esk_text_format(ESK_ERASURE_PRODUCER_PREFIX "%016" PRIx64, esk_random_id());
    struct esk_produce_request request;
    int code = ESK_EXIT_DONE;
    esk_produce_request_init(&request, nullptr, 0);
    for (size_t i = 0; code == ESK_EXIT_DONE && i < erase->place_count; i++) {
        const struct eski_key_place *place = erase->places[i];
        if (!eski_place_needs_tombstone(erase, place)) {
            continue;
        }
        struct esk_tool_record tombstone = ESK_TOOL_RECORD_EMPTY;
        tombstone.key = place->stored_key;
        tombstone.partition = place->partition;
        esk_produce_request_add(&request, &tombstone);
        request.records[request.record_count - 1].sequence =
            (int64_t)erase->partitions[place->partition].next_sequence++;
        if (request.record_count == REQUEST_RECORDS_MAX || request.size >= REQUEST_BYTES_MAX) {
            code = send_request(erase, &request, producer);
        }
    }
    if (code == ESK_EXIT_DONE && request.record_count > 0) {
        code = send_request(erase, &request, producer);
    }
    if (code == ESK_EXIT_DONE && erase->tombstone_count > 0) {
        delete_producer(erase->session, producer);
    }
    esk_produce_request_fini(&request);
    free(producer);
    return code;
}
