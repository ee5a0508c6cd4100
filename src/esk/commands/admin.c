/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk producer`, `esk raft`, most of `esk admin`, and `esk group list` and `delete`. */
#include "esk/cli/nodes.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

int esk_group_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {.head = "GROUP", .field = "group"},
        {.head = ">MEMBERS", .field = "members"},
        {.head = ">GENERATION", .field = "generation"},
        {.head = "TOPICS", .field = "topics"},
        {.head = ">LAG", .field = "lag"},
        {.head = ">AGE", .field = "lag_ms", .is_time = true},
        {0},
    };
    struct esk_json_value root;
    const char *path =
        session->is_json ? "/groups?totals=1" : "/groups?totals=1&stuck_after_ms=300000";
    int code = esk_session_get(session, path, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (session->is_json) {
        return esk_session_print_answer(session);
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "groups");
    for (struct esk_json_value group; esk_json_next_element(&each, &group);) {
        esk_warn_of_lag(&group);
    }
    esk_listing_table(&session->out, &root, "groups", columns);
    return esk_session_flush(session);
}

int esk_group_delete(struct esk_session *session) {
    const int code =
        esk_confirm_names(session, "Delete the group", " with all offsets and queue state");
    return code == ESK_EXIT_DONE ? esk_listing_delete_each(session, "/groups/", "deleted") : code;
}

int esk_group_names(struct esk_session *session) {
    static const struct esk_column owned[] = {
        {"GROUP", "group", false}, {"OWNER", "owner", false}, {0}};
    static const struct esk_column configured[] = {{"WITH SETTINGS", "group", false}, {0}};
    struct esk_json_value root;
    int code = esk_session_get(session, "/admin/groups", &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    esk_listing_table(&session->out, &root, "owned", owned);
    struct esk_json_value names;
    if (esk_json_find(&root, "configured", &names) && esk_json_count(&names) > 0) {
        esk_buffer_u8(&session->out, '\n');
        esk_listing_table(&session->out, &root, "configured", configured);
    }
    return esk_session_flush(session);
}

int esk_producer_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {"PRODUCER", "producer_id", false},
        {">NUMBER", "numeric_id", false},
        {"KEY", "key_id", false},
        {"LAST USED", "last_used_ms", true},
        {"PARTITIONS", "partitions", false},
        {0},
    };
    return esk_listing_get(session, "/admin/producers", "producers", columns);
}

int esk_producer_forget(struct esk_session *session) {
    const int code = esk_confirm_names(session, "Forget the producer", "");
    return code == ESK_EXIT_DONE
               ? esk_listing_delete_each(session, "/admin/producers/", "forgotten")
               : code;
}

int esk_raft_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {">GROUP", "group_id", false},
        {"TOPIC", "topic", false},
        {">PARTITION", "partition", false},
        {"ROLE", "role", false},
        {">TERM", "term", false},
        {">LEADER", "leader", false},
        {">LAST", "last_index", false},
        {">COMMIT", "commit_index", false},
        {">APPLIED", "applied_index", false},
        {"REPLICAS", "replicas", false},
        {0},
    };
    return esk_session_explain_nodes(session,
                                     esk_listing_get(session, "/raft", "partitions", columns));
}

static int run_pass(struct esk_session *session, const char *path, struct esk_json_value *root) {
    int code = esk_session_call(session, "POST", path, esk_slice("{}", 2), root);
    return code == ESK_EXIT_DONE ? esk_listing_fields(session, root) : code;
}

int esk_admin_run_retention(struct esk_session *session) {
    struct esk_json_value root;
    int code = run_pass(session, "/admin/run-retention", &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    uint64_t open = esk_json_field_number(&root, "open_segments_kept");
    if (open > 0) {
        return esk_print_error(
            code,
            "%" PRIu64 " %s beyond retention but still open. A segment is sealed "
            "at the topic's segment_bytes or segment_ms, and the next pass deletes "
            "it; esk topic trim deletes records at once",
            open, open == 1 ? "segment is" : "segments are");
    }
    return esk_json_field_number(&root, "segments_deleted") > 0 || session->is_json
               ? code
               : esk_print_error(code,
                                 "no sealed segment is beyond retention, and a segment that is "
                                 "still open is never deleted");
}

int esk_admin_run_compaction(struct esk_session *session) {
    struct esk_json_value root;
    int code = run_pass(session, "/admin/run-compaction", &root);
    if (code != ESK_EXIT_DONE || session->is_json ||
        esk_json_field_number(&root, "records_removed") > 0) {
        return code;
    }
    return esk_print_error(code, "no sealed segment had records to remove. A segment that is still "
                                 "open is not compacted; it is sealed at the topic's segment_bytes "
                                 "or segment_ms");
}

int esk_admin_reset_offsets(struct esk_session *session) {
    char *question =
        esk_text_format("Every group on %s will read it again from its first records. Continue?",
                        session->arguments->arguments[0]);
    int code = esk_confirm(session, question);
    free(question);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_buffer body;
    struct esk_json_value root;
    esk_buffer_init(&body);
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "topic");
    esk_json_write_text(&writer, session->arguments->arguments[0]);
    esk_json_close_object(&writer);
    code =
        esk_session_call(session, "POST", "/admin/reset-offsets", esk_buffer_slice(&body), &root);
    esk_buffer_fini(&body);
    return code == ESK_EXIT_DONE ? esk_listing_fields(session, &root) : code;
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
    struct esk_json_value topics;
    struct esk_json_value topic;
    int code = esk_session_get(session, "/topics", &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    char **names = nullptr;
    size_t count = 0;
    if (esk_json_find(&root, "topics", &topics)) {
        struct esk_json_iterator each = esk_json_each(&topics);
        while (topics.type == ESK_JSON_ARRAY && esk_json_next_element(&each, &topic)) {
            struct esk_slice name = esk_json_field_text(&topic, "name");
            names = esk_realloc(names, (count + 1) * sizeof(*names));
            names[count++] = esk_text_format("%.*s", (int)name.size, (const char *)name.data);
        }
    }
    esk_buffer_append_text(all, "\"topics\":[");
    for (size_t i = 0; i < count; i++) {
        char *path = esk_path("/topics/", names[i], "");
        if (code == ESK_EXIT_DONE) {
            code = esk_session_get(session, path, &root);
            struct esk_slice text = answer_text(session);
            esk_buffer_append_text(all, i ? "," : "");
            esk_buffer_append(all, text.data, text.size);
        }
        free(path);
        free(names[i]);
    }
    free(names);
    esk_buffer_append_text(all, "]");
    return code;
}

static void print_catalogue(struct esk_buffer *out, const struct esk_json_value *root) {
    static const struct esk_column topics[] = {
        {"TOPIC", "name", false}, {"CONFIG", "config", false}, {0}};
    static const struct esk_column keys[] = {
        {"KEY", "key_id", false}, {"NAME", "name", false}, {"RULES", "acls", false}, {0}};
    static const struct esk_column schemas[] = {{">SCHEMA", "id", false},
                                                {"SUBJECT", "subject", false},
                                                {">VERSION", "version", false},
                                                {"TYPE", "type", false},
                                                {0}};
    static const struct esk_column producers[] = {{"PRODUCER", "producer_id", false},
                                                  {">NUMBER", "numeric_id", false},
                                                  {"KEY", "key_id", false},
                                                  {0}};
    static const struct esk_column groups[] = {
        {"GROUP", "group", false}, {"TOPICS", "topics", false}, {0}};
    esk_listing_table(out, root, "topics", topics);
    esk_buffer_append_text(out, "\n");
    esk_listing_table(out, root, "keys", keys);
    esk_buffer_append_text(out, "\n");
    esk_listing_table(out, root, "schemas", schemas);
    esk_buffer_append_text(out, "\n");
    esk_listing_table(out, root, "producers", producers);
    esk_buffer_append_text(out, "\n");
    esk_listing_table(out, root, "groups", groups);
}

int esk_admin_catalogue(struct esk_session *session) {
    static const struct {
        const char *path;
        const char *name;
    } lists[] = {{"/admin/keys", "keys"},
                 {"/schemas", "schemas"},
                 {"/admin/producers", "producers"},
                 {"/groups", "groups"}};
    struct esk_buffer all;
    struct esk_json_value root;
    struct esk_error error;
    esk_buffer_init(&all);
    esk_buffer_append_text(&all, "{");
    int code = add_topics(session, &all);
    for (size_t i = 0; i < countof(lists) && code == ESK_EXIT_DONE; i++) {
        code = add_list(session, &all, lists[i].path, lists[i].name);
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

int esk_admin_scrub(struct esk_session *session) {
    struct esk_json_value root;
    int code = esk_session_call(session, "POST", "/admin/scrub", esk_slice("{}", 2), &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    bool is_damaged = esk_json_field_number(&root, "files_damaged") > 0;
    bool is_partial = esk_json_field_number(&root, "nodes_missed") > 0;
    code = esk_listing_fields(session, &root);
    if (code == ESK_EXIT_DONE && is_damaged) {
        return esk_print_error(ESK_EXIT_FAILED, "some damaged files could not be repaired; the log "
                                                "line damage-not-repaired names each");
    }
    return code == ESK_EXIT_DONE && is_partial
               ? esk_print_error(ESK_EXIT_FAILED, "some nodes were down and were not checked; run "
                                                  "the scrub again when they are back")
               : code;
}
