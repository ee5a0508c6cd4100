/* SPDX-License-Identifier: Apache-2.0 */
/* Implements most of `esk admin`, and `esk group list`. */
#include "esk/commands/commands.h"

#include <inttypes.h>
#include <stdcountof.h>

int esk_group_list_prepare(struct esk_session *session) {
    if (!session->is_json) {
        esk_call_add_number(session, "stuck_after_ms", 300000);
    }
    return ESK_EXIT_DONE;
}

void esk_group_list_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_field_elements(root, "groups");
    for (struct esk_json_value group; esk_json_next_element(&each, &group);) {
        esk_warn_of_lag(&group);
    }
    esk_listing_print(&session->out, root, &esk_listing_group_list_groups);
}

void esk_group_names_print(struct esk_session *session, const struct esk_json_value *root) {
    esk_listing_print(&session->out, root, &esk_listing_admin_group_names_owned);
    esk_listing_print_further(&session->out, root, &esk_listing_admin_group_names_configured);
}

int esk_admin_retention_conclude(struct esk_session *session, const struct esk_json_value *root,
                                 int code) {
    uint64_t open = esk_json_field_number(root, "open_segments_kept");
    if (code == ESK_EXIT_DONE && open > 0) {
        return esk_print_error(
            code,
            "%" PRIu64 " %s beyond retention but still open. A segment is sealed "
            "at the topic's segment_bytes or segment_ms, and the next pass deletes "
            "it; esk topic trim deletes records at once",
            open, open == 1 ? "segment is" : "segments are");
    }
    return code || session->is_json || esk_json_field_number(root, "segments_deleted") > 0
               ? code
               : esk_print_error(code,
                                 "no sealed segment is beyond retention, and a segment that is "
                                 "still open is never deleted");
}

int esk_admin_compaction_conclude(struct esk_session *session, const struct esk_json_value *root,
                                  int code) {
    if (code || session->is_json || esk_json_field_number(root, "records_removed") > 0) {
        return code;
    }
    return esk_print_error(code, "no sealed segment had records to remove. A segment that is still "
                                 "open is not compacted; it is sealed at the topic's segment_bytes "
                                 "or segment_ms");
}

int esk_admin_scrub_conclude(struct esk_session *, const struct esk_json_value *root, int code) {
    if (code == ESK_EXIT_DONE && esk_json_field_number(root, "files_damaged") > 0) {
        return esk_print_error(ESK_EXIT_FAILED, "some damaged files could not be repaired; the log "
                                                "line damage-not-repaired names each");
    }
    return code == ESK_EXIT_DONE && esk_json_field_number(root, "nodes_missed") > 0
               ? esk_print_error(ESK_EXIT_FAILED, "some nodes were down and were not checked; run "
                                                  "the scrub again when they are back")
               : code;
}

/* --- Printing the catalogue (the cluster's metadata) --- */

/* Returns the body of the last response without trailing whitespace. */
static struct esk_slice answer_text(const struct esk_session *session) {
    struct esk_slice text = esk_buffer_slice(&session->client.answer.body);
    while (text.size && text.data[text.size - 1] <= ' ') {
        text.size--;
    }
    return text;
}

/* Fetches `path` and appends the response's "name":[...] member to the JSON object in `all`. */
static int add_list(struct esk_session *session, struct esk_buffer *all, const char *path,
                    const char *name) {
    struct esk_json_value root;
    int code = esk_session_get(session, path, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    /* The response is {"name":[...]}; copy the text between its braces. */
    struct esk_slice text = answer_text(session);
    struct esk_json_value list;
    if (text.size < 2 || text.data[0] != '{' || !esk_json_find(&root, name, &list)) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "the broker's answer to %s has no %s; check that --server names an Esker broker", path,
            name);
    }
    esk_buffer_append_text(all, all->size > 1 ? "," : "");
    esk_buffer_append(all, text.data + 1, text.size - 2);
    return ESK_EXIT_DONE;
}

/* Appends a "topics" array with the description of each topic. */
static int add_topics(struct esk_session *session, struct esk_buffer *all) {
    struct esk_json_value root;
    int code = esk_session_get(session, "/topics", &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer names = {0}; /* Each ends with a NUL. */
    struct esk_json_iterator each = esk_json_field_elements(&root, "topics");
    for (struct esk_json_value topic; esk_json_next_element(&each, &topic);) {
        const struct esk_slice name = esk_json_field_text(&topic, "name");
        esk_buffer_append(&names, name.data, name.size);
        esk_buffer_u8(&names, '\0');
    }
    esk_buffer_append_text(all, "\"topics\":[");
    for (size_t at = 0; at < names.size && !code; at += strlen((char *)names.data + at) + 1) {
        esk_call_begin(session, &esk_route_topic_describe);
        esk_call_add_text(session, "topic", (char *)names.data + at);
        code = esk_call_send(session, &root);
        const struct esk_slice text = answer_text(session);
        esk_buffer_append_text(all, at > 0 ? "," : "");
        esk_buffer_append(all, text.data, text.size);
    }
    esk_buffer_append_text(all, "]");
    return code;
}

static const struct {
    const struct esk_tool_route *route;
    const struct esk_listing *listing;
} lists[] = {{&esk_route_key_list, &esk_listing_admin_catalogue_keys},
             {&esk_route_schema_list, &esk_listing_admin_catalogue_schemas},
             {&esk_route_producer_list, &esk_listing_admin_catalogue_producers},
             {&esk_route_group_list, &esk_listing_admin_catalogue_groups}};

static void print_catalogue(struct esk_buffer *out, const struct esk_json_value *root) {
    static const struct esk_column topics[] = {
        {"TOPIC", "name", false}, {"CONFIG", "config", false}, {0}};
    esk_listing_print(out, root, &(struct esk_listing){"topics", topics});
    for (size_t i = 0; i < countof(lists); i++) {
        esk_buffer_append_text(out, "\n");
        esk_listing_print(out, root, lists[i].listing);
    }
}

int esk_admin_catalogue(struct esk_session *session) {
    struct esk_buffer all;
    struct esk_json_value root;
    struct esk_error error;
    esk_buffer_init(&all);
    esk_buffer_append_text(&all, "{");
    int code = add_topics(session, &all);
    for (size_t i = 0; i < countof(lists) && code == ESK_EXIT_DONE; i++) {
        code = add_list(session, &all, lists[i].route->path, lists[i].listing->array);
    }
    esk_buffer_append_text(&all, "}");
    memset(esk_buffer_grow(&all, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    if (code == ESK_EXIT_DONE && esk_json_document_parse(session->document, esk_buffer_slice(&all),
                                                         &root, &error) != ESK_OK) {
        code = esk_print_error(ESK_EXIT_FAILED, "the broker's answers are not valid JSON: %s",
                               error.text);
    }
    if (code == ESK_EXIT_DONE && session->is_json) {
        esk_buffer_append(&session->out, all.data, all.size);
        esk_buffer_append_text(&session->out, "\n");
    } else if (code == ESK_EXIT_DONE) {
        print_catalogue(&session->out, &root);
    }
    esk_buffer_fini(&all);
    return code == ESK_EXIT_DONE ? esk_session_flush(session) : code;
}
