/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk txn list`, `describe` and `abort`. */
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <stdlib.h>

#define PATH "/admin/transactions"

int esk_txn_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {"ID", "transactional_id", false},
        {"STATE", "state", false},
        {">OPEN MS", "open_ms", false},
        {">TIMEOUT MS", "timeout_ms", false},
        {">PRODUCER", "producer_id", false},
        {">EPOCH", "epoch", false},
        {"KEY", "key_id", false},
        {0},
    };
    bool shows_all = esk_arguments_number(session->arguments, "all");
    return esk_listing_get(session, shows_all ? PATH "?state=all" : PATH, "transactions", columns);
}

static int print_description(struct esk_session *session, const struct esk_json_value *root) {
    static const struct esk_column columns[] = {
        {"TOPIC", "topic", false}, {"PARTITIONS", "partitions", false}, {0}};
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
    esk_listing_table(&session->out, root, "topics", columns);
    return esk_session_flush(session);
}

int esk_txn_describe(struct esk_session *session) {
    struct esk_json_value root;
    char *path = esk_path(PATH "/", session->arguments->arguments[0], "");
    int code = esk_session_get(session, path, &root);
    free(path);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    return session->is_json ? esk_session_print_answer(session) : print_description(session, &root);
}

/* Appends the NUL-terminated ids of the transactions that have been ongoing for at least
 * least_ms. */
static int find_hanging(struct esk_session *session, uint64_t least_ms, struct esk_buffer *ids) {
    struct esk_json_value root;
    struct esk_json_value one;
    int code = esk_session_get(session, PATH, &root);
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
        const int code = esk_confirm_names(session, "Abort the transaction", "");
        return code == ESK_EXIT_DONE ? esk_listing_delete_each(session, PATH "/", "aborted") : code;
    }
    struct esk_buffer ids = {0};
    int worst = find_hanging(session, esk_arguments_number(arguments, "older-than"), &ids);
    if (ids.size > 0 && confirm_ids(session, esk_buffer_slice(&ids)) != ESK_EXIT_DONE) {
        esk_buffer_fini(&ids);
        return ESK_EXIT_FAILED;
    }
    for (size_t at = 0; at < ids.size; at += strlen((const char *)ids.data + at) + 1) {
        const char *id = (const char *)ids.data + at;
        char *path = esk_path(PATH "/", id, "");
        int code = esk_listing_do(session, "DELETE", path, esk_slice(nullptr, 0), "%s aborted", id);
        worst = code == ESK_EXIT_DONE ? worst : esk_print_error(code, "%s was not aborted", id);
        free(path);
    }
    esk_buffer_fini(&ids);
    return worst;
}
