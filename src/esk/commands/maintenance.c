/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk cluster ready` and `esk cluster may-stop`. Both ask a node a question, repeat it
 * with --wait, and exit with code 0 only if the answer is yes. `esk cluster allow-stop` overrides
 * the second answer. */
#include "esk/cli/name_watch.h"
#include "esk/cli/nodes.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/http/refusal.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdio.h>

#define POLL_MS 200
#define NOTE_MS 5000
#define NOTED_PARTITIONS_MAX 3

struct question {
    const char *path;  /* The route that answers only with its status, 200 or 503. */
    const char *field; /* The JSON field of the answer. */
    const char *yes, *no;
    bool awaits_start; /* --wait also waits for a node that has never responded. */
    bool ignores_unavoidable, reserves;
    bool may_reserve;       /* A yes becomes a reservation, unless the caller lacks the right. */
    uint64_t node;          /* 0 for the node that responds. */
    const char *while_name; /* If not nullptr, a wait lasts only as long as this name in DNS. */
};

struct answer {
    bool is_yes;
    bool may_change;
    bool has_partitions; /* `root` is the response of the route that names the partitions. */
    struct esk_json_value root;
    enum esk_err err; /* Why there was no response. */
    struct esk_error error;
};

/* Asks once. Returns a failure, which it has printed, only if asking again is pointless. */
static int ask_once(struct esk_session *session, const struct question *question,
                    struct answer *answer) {
    bool is_brief = esk_arguments_given(session->arguments, "brief"), was_sent;
    char path[96], query[32] = "";
    if (question->node != 0) {
        snprintf(query, sizeof(query), "?node=%" PRIu64, question->node);
    }
    snprintf(path, sizeof(path), "%s%s%s", question->path, is_brief ? "" : "/partitions", query);
    *answer = (struct answer){.may_change = true};
    answer->err =
        esk_session_try(session, "GET", path, esk_slice(nullptr, 0), &was_sent, &answer->error);
    if (answer->err != ESK_OK) {
        answer->may_change =
            answer->err == ESK_ERR_TIMEOUT || (answer->err == ESK_ERR_UNAVAILABLE &&
                                               (question->awaits_start || session->was_reached));
        return ESK_EXIT_DONE;
    }
    if (session->client.answer.status == 503) {
        return ESK_EXIT_DONE;
    }
    int code = esk_session_read(session, &session->client.answer, &answer->root);
    if (code == ESK_EXIT_DONE) {
        bool is_unavoidable = esk_json_field_number(&answer->root, "blocking_count") == 0 &&
                              esk_json_field_number(&answer->root, "unavoidable_count") > 0;
        answer->has_partitions = !is_brief;
        answer->is_yes = (is_unavoidable && question->ignores_unavoidable) ||
                         esk_json_field_bool(&answer->root, question->field);
        answer->may_change = !answer->is_yes && !is_unavoidable;
    }
    return code;
}

/* Turns a yes into a reservation, or else into a no. A refused login thus ends the command only
 * when the node may stop, which matters to a hook whose exit code is ignored. */
static int reserve(struct esk_session *session, const struct question *question,
                   struct answer *answer) {
    bool was_sent;
    *answer = (struct answer){.may_change = true};
    /* The wait may have outlasted the cluster key's token, and the node would audit a refusal. */
    session->login.is_open &= session->login.basic != nullptr;
    answer->err = esk_session_try(session, "POST", "/cluster/may-stop/reservation",
                                  esk_slice(nullptr, 0), &was_sent, &answer->error);
    if (answer->err != ESK_OK || session->client.answer.status == 503) {
        answer->may_change = answer->err != ESK_ERR_FORBIDDEN;
        return ESK_EXIT_DONE;
    }
    const int status = session->client.answer.status;
    if (!question->reserves && (status == 200 || status == 401 || status == 403)) {
        return ask_once(session, question, answer); /* Its response lists the partitions. */
    }
    *answer = (struct answer){.is_yes = true};
    return esk_session_read(session, &session->client.answer, &answer->root);
}

static int ask_and_reserve(struct esk_session *session, const struct question *question,
                           struct answer *answer) {
    int code = ask_once(session, question, answer);
    return code == ESK_EXIT_DONE && answer->is_yes && (question->reserves || question->may_reserve)
               ? reserve(session, question, answer)
               : code;
}

static void print_partitions(struct esk_buffer *out, const struct question *question,
                             const struct esk_json_value *root, const char *name,
                             const char *heading) {
    const struct esk_column columns[] = {
        {"TOPIC", "topic", false},
        {">PARTITION", "partition", false},
        {">LEADER", "leader", false},
        {"REPLICAS", "replicas", false},
        {"IN SYNC", "in_sync", false},
        question->awaits_start ? (struct esk_column){">REMAINING", "remaining_bytes", false}
                               : (struct esk_column){"WOULD LOSE", "would_lose", false},
        {0}};
    char count_name[32];
    snprintf(count_name, sizeof(count_name), "%s_count", name);
    uint64_t count = esk_json_field_number(root, count_name);
    if (count > 0) {
        esk_buffer_format(out, "\n%s: %" PRIu64 "\n", heading, count);
        esk_listing_print(out, root, &(struct esk_listing){name, columns});
    }
}

/* Appends a clause between `before` and `after` if another node's reservation is in the way. */
static void print_reservation(struct esk_session *session, const struct answer *answer,
                              const char *before, const char *after, struct esk_buffer *out) {
    const uint64_t holder = esk_json_field_number(&answer->root, "reserved_node");
    char until[ESK_TIMESTAMP_TEXT_BYTES];
    if (holder != 0 && esk_json_field_number(&answer->root, "blocking_count") > 0) {
        esk_timestamp_text((int64_t)esk_json_field_number(&answer->root, "reserved_until_ms"),
                           until);
        esk_buffer_format(out, "%s%s has reserved its stop until %s, or until it has restarted%s",
                          before, esk_session_node_label(session, holder).text, until, after);
    }
}

static int print_answer(struct esk_session *session, const struct question *question,
                        const struct answer *answer) {
    if (answer->err != ESK_OK) {
        return esk_session_print_error(session, answer->err, &answer->error);
    }
    if (session->is_json) {
        return esk_session_print_answer(session);
    }
    esk_buffer_format(&session->out, "%s\n", answer->is_yes ? question->yes : question->no);
    if (answer->has_partitions) {
        print_reservation(session, answer, "", ", so its replicas do not count\n", &session->out);
        print_partitions(&session->out, question, &answer->root, "blocking",
                         "partitions to wait for");
        print_partitions(&session->out, question, &answer->root, "unavoidable",
                         "partitions that waiting cannot help (see --ignore-unavoidable)");
    }
    int code = esk_session_flush(session);
    return answer->has_partitions && !answer->is_yes
               ? esk_session_explain_nodes(session, &answer->root, code)
               : code;
}

static void print_waiting(struct esk_session *session, const struct question *question,
                          const struct answer *answer) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer note = {0};
    esk_buffer_append_text(&note, answer->err != ESK_OK ? answer->error.text : question->no);
    if (answer->has_partitions) {
        const uint64_t count = esk_json_field_number(&answer->root, "blocking_count");
        struct esk_json_iterator each = esk_json_field_elements(&answer->root, "blocking");
        uint64_t named = 0;
        print_reservation(session, answer, "; ", "", &note);
        esk_buffer_format(&note, "; partitions to wait for: %" PRIu64, count);
        for (struct esk_json_value row;
             named < NOTED_PARTITIONS_MAX && esk_json_next_element(&each, &row); named++) {
            const struct esk_slice topic = esk_json_field_text(&row, "topic");
            esk_buffer_format(&note, "%s%.*s/%" PRIu64, named == 0 ? " (" : ", ", (int)topic.size,
                              (const char *)topic.data, esk_json_field_number(&row, "partition"));
        }
        esk_buffer_append_text(&note, named == 0 ? "" : named < count ? ", ...)" : ")");
    }
    esk_print_error(ESK_EXIT_DONE, "waiting: %.*s", (int)note.size, (const char *)note.data);
}

static int ask(struct esk_session *session, const struct question *question) {
    uint64_t began_ms = esk_steady_ms(), note_ms = NOTE_MS;
    uint64_t wait_ms = esk_arguments_given(session->arguments, "wait") ? UINT64_MAX : 0;
    if (esk_arguments_given(session->arguments, "max-wait")) {
        wait_ms = esk_arguments_number(session->arguments, "max-wait");
    }
    struct esk_name_watch watch = {.host = question->while_name};
    struct answer answer;
    int code = ask_and_reserve(session, question, &answer);
    while (code == ESK_EXIT_DONE && answer.may_change && esk_steady_ms() - began_ms < wait_ms) {
        if (watch.host != nullptr && esk_name_watch_has_ended(&watch)) {
            esk_print_error(ESK_EXIT_DONE, "the wait ends, because %s was deleted from DNS",
                            watch.host);
            break;
        }
        if (esk_steady_ms() - began_ms >= note_ms) {
            note_ms = esk_steady_ms() - began_ms + NOTE_MS;
            print_waiting(session, question, &answer);
        }
        code = esk_session_pause(session, POLL_MS);
        code = code == ESK_EXIT_DONE ? ask_and_reserve(session, question, &answer) : code;
    }
    code = code == ESK_EXIT_DONE ? print_answer(session, question, &answer) : code;
    return code == ESK_EXIT_DONE && !answer.is_yes ? ESK_EXIT_FAILED : code;
}

/* With several servers, another node would answer for a node that is down. */
static int require_one_server(const struct esk_session *session) {
    return session->servers.count == 1
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_USAGE, "this command is about the node that responds; "
                                                 "give --server the address of one node");
}

int esk_cluster_ready(struct esk_session *session) {
    static const struct question question = {.path = "/cluster/ready",
                                             .field = "ready",
                                             .yes = "the node is ready",
                                             .no = "the node has not caught up",
                                             .awaits_start = true};
    int code = require_one_server(session);
    if (code == ESK_EXIT_DONE && esk_arguments_given(session->arguments, "override")) {
        struct esk_json_value root;
        code = esk_confirm(session, "Declare the node ready, although it may lack records?");
        code = code ? code : esk_call(session, &esk_route_ready_override, &root);
    }
    return code == ESK_EXIT_DONE ? ask(session, &question) : code;
}

int esk_cluster_may_stop(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    struct question question = {.path = "/cluster/may-stop",
                                .field = "may_stop",
                                .yes = "the node may stop",
                                .no = "the node may not stop",
                                .reserves = esk_arguments_given(arguments, "reserve"),
                                .while_name = esk_arguments_text(arguments, "while-name"),
                                .ignores_unavoidable =
                                    esk_arguments_given(arguments, "ignore-unavoidable")};
    int code = ESK_EXIT_DONE;
    if (arguments->count == 0) {
        /* A caller that waits is about to stop the node. */
        question.may_reserve =
            esk_arguments_given(arguments, "wait") || esk_arguments_given(arguments, "max-wait");
        code = require_one_server(session);
    } else if (question.reserves || esk_arguments_given(arguments, "brief")) {
        code = esk_print_error(ESK_EXIT_USAGE, "--%s takes no NODE; name the node in --server",
                               question.reserves ? "reserve" : "brief");
    } else {
        code = esk_session_find_node(session, arguments->arguments[0], &question.node);
    }
    return code == ESK_EXIT_DONE ? ask(session, &question) : code;
}

static int allow_stop_at(struct esk_session *session, const struct esk_http_server *listed) {
    struct esk_http_server server = *listed;
    server.next = nullptr; /* No other node may answer in its place. */
    session->login.is_open = false;
    esk_http_client_fini(&session->client);
    esk_http_client_init(&session->client, &server, (uint32_t)session->settings.timeout_ms);
    esk_call_begin(session, &esk_route_stop_override);
    const int code =
        esk_row_send_and_say(session, "the node at %s may stop for two minutes", server.authority);
    session->client.server = listed;
    return code;
}

int esk_cluster_allow_stop(struct esk_session *session) {
    int code = esk_row_confirm(session);
    bool has_failed = false;
    for (size_t i = 0; code == ESK_EXIT_DONE && i < session->servers.count; i++) {
        has_failed |= allow_stop_at(session, &session->servers.items[i]) != ESK_EXIT_DONE;
    }
    return has_failed && !esk_arguments_given(session->arguments, "best-effort") ? ESK_EXIT_FAILED
                                                                                 : code;
}
