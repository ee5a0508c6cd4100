/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk cluster key`, `nodes`, `drain`, `resume`, `remove` and `move`. */
#include "esk/cli/nodes.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEY_BYTES 32
#define POLL_MS 200
#define POLLS_PER_NOTE 25

int esk_cluster_key(struct esk_session *session) {
    uint8_t key[KEY_BYTES];
    struct stat output;
    if (getrandom(key, sizeof(key), 0) != sizeof(key)) {
        return esk_print_error(ESK_EXIT_FAILED, "cannot get random bytes: %s", strerror(errno));
    }
    if (fstat(STDOUT_FILENO, &output) == 0 && S_ISREG(output.st_mode) && output.st_size == 0) {
        /* The output is a secret key, and the shell may have created the file world-readable. */
        (void)fchmod(STDOUT_FILENO, S_IRUSR | S_IWUSR);
    }
    esk_buffer_append_text(&session->out, session->is_json ? "{\"key\":\"" : "");
    for (size_t i = 0; i < sizeof(key); i++) {
        esk_buffer_format(&session->out, "%02x", key[i]);
    }
    esk_buffer_append_text(&session->out, session->is_json ? "\"}\n" : "\n");
    return esk_session_flush(session);
}

/* --- Printing the overview of the cluster --- */

static const char *const problems[][2] = {{"without_majority", "without a majority"},
                                          {"leaderless", "without a leader"},
                                          {"without_room", "on full disks"},
                                          {"under_replicated", "under-replicated"},
                                          {"moving", "moving"},
                                          {"to_move", "still to move"},
                                          {"displaced_leaders", "not with their preferred leader"},
                                          {nullptr, nullptr}};

static uint64_t partitions_that_are(const struct esk_json_value *root, const char *name) {
    struct esk_json_value counts;
    return esk_json_find(root, "partitions", &counts) ? esk_json_field_number(&counts, name) : 0;
}

static bool has_outage(const struct esk_json_value *root) {
    return partitions_that_are(root, "leaderless") + partitions_that_are(root, "without_majority") >
           0;
}

static bool has_state(const struct esk_json_value *node, const char *state) {
    return esk_slice_equal(esk_json_field_text(node, "state"), esk_slice_text(state));
}

/* Returns false for a node that is joining or being removed. */
static bool is_settled_member(const struct esk_json_value *node) {
    return has_state(node, "active") || has_state(node, "draining");
}

static bool is_stable(const struct esk_json_value *root) {
    bool stable = true;
    for (size_t i = 0; problems[i][0] != nullptr; i++) {
        stable &= partitions_that_are(root, problems[i][0]) == 0;
    }
    struct esk_json_iterator nodes = esk_json_field_elements(root, "nodes");
    for (struct esk_json_value node; esk_json_next_element(&nodes, &node);) {
        stable &= is_settled_member(&node);
    }
    return stable;
}

static void print_partitions(struct esk_buffer *out, const struct esk_json_value *root) {
    esk_buffer_format(out, "%" PRIu64 " partitions", partitions_that_are(root, "total"));
    uint64_t internal = esk_json_field_number(root, "internal_partitions");
    if (internal > 0) {
        esk_buffer_format(out, " (%" PRIu64 " internal)", internal);
    }
    for (size_t i = 0; problems[i][0] != nullptr; i++) {
        uint64_t count = partitions_that_are(root, problems[i][0]);
        if (count > 0) {
            esk_buffer_format(out, ", %" PRIu64 " %s", count, problems[i][1]);
        }
    }
    uint64_t held_back = partitions_that_are(root, "held_back");
    if (held_back > 0) {
        esk_buffer_format(out, ", %" PRIu64 " held back by disk use", held_back);
    } else if (is_stable(root)) {
        esk_buffer_append_text(out, ", all in place");
    }
}

/* Appends a summary such as "oak (node 3) dead; 20 partitions, 20 under-replicated". */
static void print_summary(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_json_iterator nodes = esk_json_field_elements(root, "nodes");
    for (struct esk_json_value node; esk_json_next_element(&nodes, &node);) {
        struct esk_slice health = esk_json_field_text(&node, "health");
        if (health.size > 0 && !esk_slice_equal(health, esk_slice_text("alive"))) {
            esk_buffer_format(out, "%s %.*s; ", esk_json_node_label(&node).text, (int)health.size,
                              (const char *)health.data);
        }
    }
    print_partitions(out, root);
}

static uint32_t count_nodes(const struct esk_json_value *root) {
    struct esk_json_value nodes;
    return esk_json_find(root, "nodes", &nodes) ? (uint32_t)esk_json_count(&nodes) : 0;
}

void esk_cluster_print_status(struct esk_session *session) {
    struct esk_json_value root;
    if (esk_session_exchange(session, "GET", "/cluster", esk_slice(nullptr, 0)) != ESK_EXIT_DONE ||
        session->client.answer.status != 200 ||
        esk_session_read(session, &session->client.answer, &root) != ESK_EXIT_DONE) {
        return;
    }
    uint32_t count = count_nodes(&root);
    struct esk_json_iterator nodes = esk_json_field_elements(&root, "nodes");
    for (struct esk_json_value node; count > 1 && esk_json_next_element(&nodes, &node);) {
        if (esk_json_field_number(&node, "node") == esk_json_field_number(&root, "node")) {
            esk_buffer_format(&session->out, "cluster       %" PRIu32 " nodes; this is %s\n", count,
                              esk_json_node_label(&node).text);
        }
    }
    uint64_t moving = partitions_that_are(&root, "moving");
    uint64_t waiting = partitions_that_are(&root, "to_move");
    if (moving + waiting > 0) {
        esk_buffer_format(&session->out, "  moves       %" PRIu64 " running, %" PRIu64 " waiting\n",
                          moving, waiting);
    }
}

static void print_pending(const struct esk_json_value *root) {
    struct esk_buffer text;
    esk_buffer_init(&text);
    print_summary(&text, root);
    struct esk_json_iterator nodes = esk_json_field_elements(root, "nodes");
    for (struct esk_json_value node; esk_json_next_element(&nodes, &node);) {
        if (esk_slice_equal(esk_json_field_text(&node, "health"), esk_slice_text("dead")) &&
            !has_state(&node, "removing")) {
            esk_buffer_format(&text, "; start or remove %s", esk_json_node_label(&node).text);
        }
    }
    esk_print_error(ESK_EXIT_DONE, "waiting: %.*s", (int)text.size, (const char *)text.data);
    esk_buffer_fini(&text);
}

static void print_blockers(struct esk_buffer *out, const struct esk_json_value *root) {
    if (partitions_that_are(root, "held_back") > 0) {
        esk_buffer_format(
            out,
            "The replicas stay uneven, because a disk that should get more is near %" PRIu64
            " %%, or was recently above that. Free space there, or raise --balance-disk-percent.\n",
            esk_json_field_number(root, "balance_disk_percent"));
    }
    struct esk_json_iterator nodes = esk_json_field_elements(root, "nodes");
    for (struct esk_json_value node, advice; esk_json_next_element(&nodes, &node);) {
        if (esk_json_find(&node, "disk_advice", &advice)) {
            esk_buffer_format(
                out, "The disk of %s stays above %" PRIu64 " %%: ", esk_json_node_label(&node).text,
                esk_json_field_number(root, "balance_disk_percent"));
            esk_listing_value(out, &advice);
            esk_buffer_append_text(out, ".\n");
        }
    }
}

static void print_overview(struct esk_buffer *out, const struct esk_json_value *root) {
    esk_listing_print(out, root, &esk_listing_cluster_nodes_nodes);
    esk_cluster_print_kafka(out, root);
    esk_buffer_u8(out, '\n');
    print_partitions(out, root);
    esk_buffer_u8(out, '\n');
    print_blockers(out, root);
    if (count_nodes(root) == 2) {
        esk_buffer_append_text(
            out,
            "Neither node may fail: a cluster needs three nodes to survive the loss of one.\n");
    }
    if (has_outage(root) || partitions_that_are(root, "without_room") > 0) {
        esk_buffer_u8(out, '\n');
        esk_listing_print(out, root, &esk_listing_cluster_nodes_unavailable);
    }
    if (partitions_that_are(root, "moving") > 0) {
        esk_buffer_u8(out, '\n');
        esk_listing_print(out, root, &esk_listing_cluster_nodes_moves);
    }
    esk_listing_print_further(out, root, &esk_listing_cluster_nodes_catching_up);
}

/* The commands that change the cluster wait with the same code, but ask no new node. */
static bool is_nodes_command(const struct esk_session *session) {
    return session->arguments->command == &esk_tool_commands[ESK_TOOL_CLUSTER_NODES];
}

/* A new node may still see the cluster as it was before it joined, with everything in place. */
static bool has_expected_nodes(const struct esk_session *session,
                               const struct esk_json_value *root) {
    bool lists_itself = false;
    struct esk_json_iterator nodes = esk_json_field_elements(root, "nodes");
    for (struct esk_json_value node; esk_json_next_element(&nodes, &node);) {
        lists_itself |= esk_json_field_number(&node, "node") == esk_json_field_number(root, "node");
    }
    return (lists_itself || !is_nodes_command(session)) &&
           count_nodes(root) >= esk_arguments_number(session->arguments, "count");
}

/* Gives a node that has just been started until --timeout to open its port and to become ready.
 * The next request reports any failure. */
static int await_start(struct esk_session *session) {
    uint64_t end_ms = esk_steady_ms() + session->client.timeout_ms;
    for (uint64_t polls = 1;; polls++) {
        struct esk_error error;
        bool was_sent;
        enum esk_err err =
            esk_session_try(session, "GET", "/cluster", esk_slice(nullptr, 0), &was_sent, &error);
        bool is_starting =
            err == ESK_OK ? session->client.answer.status == 503 : err == ESK_ERR_UNAVAILABLE;
        if (!is_starting || esk_steady_ms() + POLL_MS >= end_ms) {
            return ESK_EXIT_DONE;
        }
        if (polls == 1) {
            esk_print_error(ESK_EXIT_DONE, "waiting for the node at %s to start",
                            session->client.server->authority);
        }
        if (esk_session_pause(session, POLL_MS) != ESK_EXIT_DONE) {
            return ESK_EXIT_FAILED;
        }
    }
}

int esk_cluster_nodes(struct esk_session *session) {
    struct esk_json_value root;
    bool waits = esk_arguments_given(session->arguments, "wait");
    if (waits && is_nodes_command(session) && await_start(session) != ESK_EXIT_DONE) {
        return ESK_EXIT_FAILED;
    }
    int code = esk_session_get(session, "/cluster", &root);
    uint64_t polls = 0;
    while (code == ESK_EXIT_DONE && waits &&
           !(is_stable(&root) && has_expected_nodes(session, &root))) {
        if (++polls % POLLS_PER_NOTE == 0) {
            print_pending(&root);
        }
        code = esk_session_pause(session, POLL_MS);
        code = code == ESK_EXIT_DONE ? esk_session_get(session, "/cluster", &root) : code;
    }
    if (code == ESK_EXIT_DONE && is_nodes_command(session) &&
        esk_arguments_given(session->arguments, "try-kafka")) {
        return esk_cluster_try_kafka(session, &root);
    }
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    print_overview(&session->out, &root);
    return esk_session_flush(session);
}

/* --- Commands that change the cluster and then print the overview --- */

static int send_change(struct esk_session *session) {
    struct esk_json_value root;
    int code = esk_call_send(session, &root);
    if (code == ESK_EXIT_DONE && (code = esk_cluster_nodes(session)) != ESK_EXIT_DONE) {
        (void)esk_print_error(
            code,
            "the change was accepted; run esk cluster nodes against a remaining node to follow it");
    }
    return code;
}

/* Only warns, because scripts shrink clusters on purpose. A caller that may not read the overview
 * gets no warning, and can still remove the node. */
static void warn_if_two_remain(struct esk_session *session, uint64_t removed) {
    struct esk_json_value root;
    struct esk_error error;
    bool was_sent;
    if (esk_session_try(session, "GET", "/cluster", esk_slice(nullptr, 0), &was_sent, &error) !=
            ESK_OK ||
        session->client.answer.status != 200 ||
        esk_session_read(session, &session->client.answer, &root) != ESK_EXIT_DONE) {
        return;
    }
    uint32_t members = 0;
    bool is_member = false;
    struct esk_json_iterator nodes = esk_json_field_elements(&root, "nodes");
    for (struct esk_json_value node; esk_json_next_element(&nodes, &node);) {
        if (is_settled_member(&node)) {
            members++;
            is_member |= esk_json_field_number(&node, "node") == removed;
        }
    }
    if (is_member && members == 3) {
        esk_print_error(ESK_EXIT_DONE,
                        "warning: without %s, the cluster has two nodes and does not fail over. "
                        "Each partition then has one voter, so the loss of a node can lose "
                        "acknowledged records. To avoid that, add a node first",
                        esk_session_node_label(session, removed).text);
    }
}

int esk_cluster_change_node(struct esk_session *session) {
    uint64_t node = 0;
    int code = esk_session_find_node(session, session->arguments->arguments[0], &node);
    if (code == ESK_EXIT_DONE && session->row->route == &esk_route_node_remove) {
        warn_if_two_remain(session, node);
        ESK_CLEANUP_FREE char *question = esk_text_format(
            "Remove %s from the cluster for good?", esk_session_node_label(session, node).text);
        code = esk_confirm(session, question);
    }
    esk_call_begin(session, session->row->route);
    esk_call_add_number(session, "node", node);
    return code ? code : send_change(session);
}

int esk_cluster_add_partition(struct esk_session *session) {
    const char *text = session->arguments->arguments[1];
    uint64_t partition;
    if (!esk_number_read(text, ESK_TOOL_INTEGER, &partition)) {
        return esk_print_error(ESK_EXIT_USAGE, "PARTITION '%s': expected a number", text);
    }
    esk_call_add_number(session, "partition", partition);
    return ESK_EXIT_DONE;
}

int esk_cluster_move(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    esk_call_begin(session, &esk_route_move);
    int code = esk_cluster_add_partition(session);
    struct esk_json_writer *writer = esk_call_open_field(session, "nodes");
    esk_json_open_array(writer);
    for (uint32_t i = 2; i < arguments->count && code == ESK_EXIT_DONE; i++) {
        uint64_t node = 0;
        code = esk_session_find_node(session, arguments->arguments[i], &node);
        esk_json_write_uint64(writer, node);
    }
    esk_json_close_array(writer);
    return code ? code : send_change(session);
}
