/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk txn describe` and `abort`. */
#include "esk/commands/commands.h"
#include "esk/output/terminal.h"

#include <stdlib.h>

void esk_txn_describe_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_each(root);
    struct esk_json_value value;
    struct esk_slice key;
    while (esk_json_next_field(&each, &key, &value)) {
        if (value.type != ESK_JSON_ARRAY) {
            esk_buffer_format(&session->out, "%-18.*s", (int)key.size, (const char *)key.data);
            esk_listing_value(&session->out, &value);
        }
        esk_buffer_append_text(&session->out, "\n");
    }
    esk_listing_print(&session->out, root, &esk_listing_txn_describe_topics);
}

/* Appends the NUL-terminated ids of the transactions that have been ongoing for at least
 * least_ms. */
static int find_hanging(struct esk_session *session, uint64_t least_ms, struct esk_buffer *ids) {
    struct esk_json_value root;
    struct esk_json_value one;
    int code = esk_call(session, &esk_route_transaction_list, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "transactions");
    while (esk_json_next_element(&each, &one)) {
        struct esk_slice id = esk_json_field_text(&one, "transactional_id");
        if (esk_json_field_number(&one, "open_ms") >= least_ms &&
            esk_slice_equal(esk_json_field_text(&one, "state"), esk_slice_text("ongoing"))) {
            esk_buffer_append(ids, id.data, id.size);
            esk_buffer_u8(ids, 0);
        }
    }
    return ids->size > 0 ? code
                         : esk_print_error(code, "no transaction has been ongoing for that long");
}

static int confirm_ids(const struct esk_session *session, struct esk_slice ids) {
    size_t count = 0;
    for (size_t i = 0; i < ids.size; i++) {
        count += ids.data[i] == 0;
    }
    char *question = count == 1
                         ? esk_text_format("Abort the transaction %s?", (const char *)ids.data)
                         : esk_text_format("Abort %zu transactions?", count);
    const int code = esk_confirm(session, question);
    free(question);
    return code;
}

int esk_txn_abort(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    if (esk_arguments_given(arguments, "older-than") == (arguments->count > 0)) {
        return esk_print_error(ESK_EXIT_USAGE, "give either a transactional id or --older-than");
    }
    if (arguments->count > 0) {
        return esk_row_run(session, &esk_route_transaction_abort);
    }
    struct esk_buffer ids = {0};
    int worst = find_hanging(session, esk_arguments_number(arguments, "older-than"), &ids);
    if (ids.size > 0 && confirm_ids(session, esk_buffer_slice(&ids)) != ESK_EXIT_DONE) {
        esk_buffer_fini(&ids);
        return ESK_EXIT_FAILED;
    }
    for (size_t at = 0; at < ids.size; at += strlen((const char *)ids.data + at) + 1) {
        const char *id = (const char *)ids.data + at;
        esk_call_begin(session, &esk_route_transaction_abort);
        esk_call_add_text(session, "id", id);
        int code = esk_row_send_and_say(session, "%s aborted", id);
        worst = code == ESK_EXIT_DONE ? worst : esk_print_error(code, "%s was not aborted", id);
    }
    esk_buffer_fini(&ids);
    return worst;
}
