/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk group offsets`, and the commits of `esk consume`. */
#include "base/min_max.h"
#include "esk/cli/session.h"
#include "esk/commands/commands.h"
#include "esk/output/table.h"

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
    struct esk_json_value root;
    int code = esk_call(session, &esk_route_group_describe, &root);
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
    struct esk_json_value root;
    int code = esk_call(session, &esk_route_offsets, &root);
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

int esk_commit(struct esk_session *session, const char *group, const char *topic,
               uint64_t partition, uint64_t offset) {
    struct esk_json_value root;
    esk_call_begin(session, &esk_route_commit);
    esk_call_add_text(session, "group", group);
    esk_call_add_text(session, "topic", topic);
    esk_call_add_number(session, "partition", partition);
    esk_call_add_number(session, "offset", offset);
    return esk_call_send(session, &root);
}
