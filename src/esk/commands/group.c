/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk group offsets`, `esk group delete-offsets` and `esk group commit`. */
#include "base/min_max.h"
#include "esk/cli/session.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/table.h"
#include "esk/output/terminal.h"

#include <stdlib.h>

struct commit {
    char *topic; /* owned */
    uint32_t partition;
    uint64_t offset;
    struct esk_json_value end, lag; /* From the group's description; null if unknown. */
};

struct commits {
    struct commit *items;
    size_t count;
};

static void collect(struct commits *commits, const struct esk_json_value *root) {
    struct esk_json_value topics;
    struct esk_json_value partitions;
    struct esk_json_value offset;
    struct esk_slice topic;
    struct esk_slice partition;
    if (!esk_json_find(root, "offsets", &topics)) {
        return;
    }
    struct esk_json_iterator each = esk_json_each(&topics);
    while (topics.type == ESK_JSON_OBJECT && esk_json_next_field(&each, &topic, &partitions)) {
        struct esk_json_iterator inner = esk_json_each(&partitions);
        while (partitions.type == ESK_JSON_OBJECT &&
               esk_json_next_field(&inner, &partition, &offset)) {
            commits->items =
                esk_realloc(commits->items, (commits->count + 1) * sizeof(*commits->items));
            struct commit *commit = &commits->items[commits->count++];
            *commit = (struct commit){.end.type = ESK_JSON_NULL, .lag.type = ESK_JSON_NULL};
            commit->topic = esk_text_format("%.*s", (int)topic.size, (const char *)topic.data);
            for (size_t i = 0; i < partition.size; i++) {
                commit->partition = commit->partition * 10 + (partition.data[i] - '0');
            }
            (void)esk_json_uint64(&offset, &commit->offset);
        }
    }
}

/* Takes the ends and lags from the group's description, whose rows have the commits' order. */
static int find_lags(struct esk_session *session, struct commits *commits) {
    char *path = esk_path("/groups/", session->arguments->arguments[0], "");
    struct esk_json_value root;
    int code = esk_session_get(session, path, &root);
    free(path);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    esk_warn_of_lag(&root);
    struct esk_json_iterator each = esk_json_field_elements(&root, "partitions");
    size_t next = 0;
    for (struct esk_json_value row; esk_json_next_element(&each, &row);) {
        const struct esk_slice topic = esk_json_field_text(&row, "topic");
        uint64_t partition = esk_json_field_number(&row, "partition");
        const struct esk_json_value committed = esk_listing_find(&row, "committed");
        bool is_wanted = committed.type != ESK_JSON_NULL;
        for (size_t tries = 0; is_wanted && tries < commits->count; tries++) {
            struct commit *commit = &commits->items[next++ % commits->count];
            if (commit->partition == partition &&
                esk_slice_equal(esk_slice_text(commit->topic), topic)) {
                (void)esk_json_uint64(&committed, &commit->offset); /* It may have advanced. */
                commit->end = esk_listing_find(&row, "high_watermark");
                commit->lag = esk_listing_find(&row, "lag");
                is_wanted = false;
            }
        }
    }
    return code;
}

static void add_cell(struct esk_table *table, const struct esk_json_value *value) {
    struct esk_buffer cell = {0};
    esk_listing_value(&cell, value);
    esk_table_text(table, esk_buffer_slice(&cell));
    esk_buffer_fini(&cell);
}

static void print_commits(struct esk_session *session, const struct commits *commits) {
    struct esk_table table;
    esk_table_init(
        &table, (const char *const[]){"TOPIC", ">PARTITION", ">OFFSET", ">END", ">LAG", nullptr});
    for (size_t i = 0; i < commits->count; i++) {
        const struct commit *commit = &commits->items[i];
        esk_table_text(&table, esk_slice_text(commit->topic));
        esk_table_number(&table, commit->partition);
        esk_table_number(&table, commit->offset);
        add_cell(&table, &commit->end);
        add_cell(&table, &commit->lag);
    }
    esk_table_print(&table, &session->out);
    esk_table_fini(&table);
}

int esk_group_offsets(struct esk_session *session) {
    char *path = esk_path("/groups/", session->arguments->arguments[0], "/offsets");
    struct esk_json_value root;
    int code = esk_session_get(session, path, &root);
    free(path);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    struct commits commits = {0};
    collect(&commits, &root);
    code = commits.count > 0 ? find_lags(session, &commits) : code;
    if (code == ESK_EXIT_DONE) {
        print_commits(session, &commits);
        code = esk_session_flush(session);
    }
    for (size_t i = 0; i < commits.count; i++) {
        free(commits.items[i].topic);
    }
    free(commits.items);
    return code;
}

int esk_group_delete_offsets(struct esk_session *session) {
    const char **arguments = session->arguments->arguments;
    char *question =
        esk_text_format("Delete the offsets of %s for %s?", arguments[0], arguments[1]);
    int code = esk_confirm(session, question);
    free(question);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    char *offsets = esk_path("/groups/", arguments[0], "/offsets/");
    char *path = esk_path(offsets, arguments[1], "");
    code = esk_listing_do(session, "DELETE", path, esk_slice(nullptr, 0),
                          "%s now has no offsets for %s", arguments[0], arguments[1]);
    free(path);
    free(offsets);
    return code;
}

int esk_group_commit(struct esk_session *session) {
    const char **arguments = session->arguments->arguments;
    uint64_t partition;
    uint64_t offset;
    if (!esk_number_read(arguments[2], ESK_TOOL_INTEGER, &partition)) {
        return esk_print_error(ESK_EXIT_USAGE, "partition '%s' is not a whole number",
                               arguments[2]);
    }
    if (!esk_number_read(arguments[3], ESK_TOOL_INTEGER, &offset)) {
        return esk_print_error(ESK_EXIT_USAGE, "offset '%s' is not a whole number", arguments[3]);
    }
    int code = esk_commit(session, arguments[0], arguments[1], partition, offset);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (session->is_json) {
        return esk_session_print_answer(session);
    }
    esk_buffer_format(&session->out, "%s reads %s/%llu from %llu\n", arguments[0], arguments[1],
                      (unsigned long long)partition, (unsigned long long)offset);
    return esk_session_flush(session);
}

int esk_commit(struct esk_session *session, const char *group, const char *topic,
               uint64_t partition, uint64_t offset) {
    struct esk_buffer body;
    esk_buffer_init(&body);
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "topic");
    esk_json_write_text(&writer, topic);
    esk_json_write_key(&writer, "partition");
    esk_json_write_uint64(&writer, partition);
    esk_json_write_key(&writer, "offset");
    esk_json_write_uint64(&writer, offset);
    esk_json_close_object(&writer);
    char *path = esk_path("/groups/", group, "/commit");
    struct esk_json_value root;
    int code = esk_session_call(session, "POST", path, esk_buffer_slice(&body), &root);
    free(path);
    esk_buffer_fini(&body);
    return code;
}
