/* SPDX-License-Identifier: Apache-2.0 */
/* Follows a topic for `esk consume --follow` and `esk topic tail`, in rounds over HTTP or ES01.
 *
 * HTTP uses long polls on several connections, each of which reads its partitions round-robin. With
 * at most CONNECTIONS_MAX partitions, each partition has its own connection and a record is printed
 * as soon as it arrives; with more, within about a second. A connection that fails is reopened with
 * exponential backoff, and resumes at its cursor. ES01 polls each partition in turn. */
#include "base/min_max.h"
#include "esk/cli/interrupt.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/consume/consume_private.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#define CONNECTIONS_MAX 64
/* How long the broker may wait for records in one fetch, if the connection has only one
 * partition. */
#define WAIT_MS 10000
/* The total wait for records in one round of fetches over the partitions that share a connection.
 * Each fetch gets an equal share, but at least WAIT_MS_MIN. */
#define ROUND_MS 1000
#define WAIT_MS_MIN 10
#define PAUSE_MS_MIN 100 /* The first reconnect backoff, doubled on each attempt. */
#define PAUSE_MS_MAX 5000
#define ES01_PAUSE_MS 50 /* The pause after a round without records. */

struct follower {
    struct esk_http_client client;
    size_t cursor; /* The index of the cursor being fetched. */
    uint32_t wait_ms;
    /* A follower is DONE when all of its cursors are stopped. */
    enum { IDLE, FETCHING, DONE } phase;
    uint64_t due_ms;     /* When an idle follower fetches, or when its fetch times out. */
    uint32_t backoff_ms; /* Above 0 from a failure until the next response. */
};

struct follow_state {
    struct eski_consume_state *consumer;
    struct follower *followers;
    size_t count;
    size_t lost_count; /* The followers that have a backoff. */
    uint64_t probe_ms; /* When the server is probed, unless a response arrives first. */
};

/* --- Long polls over HTTP --- */

/* Closes the connection, and schedules the next attempt. */
static void disconnect(struct follow_state *state, struct follower *follower, const char *reason) {
    const struct esk_http_client *model = &state->consumer->session->client;
    if (follower->backoff_ms == 0 && state->lost_count++ == 0) {
        (void)esk_print_error(0, "%s; trying again until the broker is back", reason);
    }
    uint32_t backoff_ms = follower->backoff_ms == 0 ? PAUSE_MS_MIN : 2 * follower->backoff_ms;
    follower->backoff_ms = ESK_MIN(backoff_ms, PAUSE_MS_MAX);
    follower->due_ms = esk_steady_ms() + follower->backoff_ms;
    follower->phase = IDLE;
    esk_http_client_fini(&follower->client);
    esk_http_client_init(&follower->client, model->server, model->timeout_ms);
}

static void send_fetch(struct follow_state *state, struct follower *follower) {
    const struct eski_cursor *cursor = &state->consumer->cursors[follower->cursor];
    struct esk_error error;
    /* After a failure, or beyond the partition's end, even a response without records is news. */
    bool waits = follower->backoff_ms == 0 && cursor->offset <= cursor->end;
    char *path = eski_consume_path(state->consumer, cursor, waits ? follower->wait_ms : 0);
    if (esk_http_client_send(&follower->client, "GET", path, esk_slice(nullptr, 0), &error) ==
        ESK_OK) {
        follower->phase = FETCHING;
        follower->due_ms = esk_steady_ms() + follower->client.timeout_ms + WAIT_MS;
    } else {
        disconnect(state, follower, error.text);
    }
    free(path);
}

/* Advances the connection to its next cursor that is not stopped. */
static void advance(struct follow_state *state, struct follower *follower) {
    const struct eski_consume_state *consumer = state->consumer;
    size_t before = follower->cursor;
    do {
        follower->cursor += state->count;
        if (follower->cursor >= consumer->cursor_count) {
            follower->cursor %= state->count;
        }
    } while (follower->cursor != before && consumer->cursors[follower->cursor].is_stopped);
    follower->phase = consumer->cursors[follower->cursor].is_stopped ? DONE : IDLE;
    follower->due_ms = 0;
}

/* Repeats a commit that did not reach the broker. Nothing more is printed meanwhile. */
static int commit_after_outage(struct follow_state *state, struct follower *follower) {
    struct esk_session *session = state->consumer->session;
    struct esk_error error;
    bool was_sent;
    int code = ESK_EXIT_DONE;
    while (session->is_unreachable) {
        disconnect(state, follower, "what was printed is not committed yet");
        if (esk_session_pause(session, (int)follower->backoff_ms) != ESK_EXIT_DONE) {
            return ESK_EXIT_FAILED;
        }
        /* Unlike a commit, this request fails without a message. */
        if (esk_session_try(session, "GET", "/healthz", esk_slice(nullptr, 0), &was_sent, &error) ==
            ESK_OK) {
            code =
                eski_consume_commit(state->consumer, &state->consumer->cursors[follower->cursor]);
        }
    }
    return code;
}

static int take_response(struct follow_state *state, struct follower *follower) {
    struct eski_consume_state *consumer = state->consumer;
    const struct esk_http_answer *answer = &follower->client.answer;
    struct esk_error error;
    enum esk_err err = esk_http_client_receive(&follower->client, follower->wait_ms, &error);
    if (err != ESK_OK || answer->status == 503 || answer->status == 504) {
        disconnect(state, follower, err != ESK_OK ? error.text : "the broker is not ready");
        return ESK_EXIT_DONE;
    }
    if (follower->backoff_ms > 0 && --state->lost_count == 0) {
        (void)esk_print_error(0, "the broker is back");
    }
    follower->backoff_ms = 0;
    if (answer->status == 429) { /* The key's quota is used up. */
        follower->phase = IDLE;
        follower->due_ms = esk_steady_ms() + PAUSE_MS_MIN + answer->retry_after_s * 1000;
        return ESK_EXIT_DONE;
    }
    int code = eski_consume_take(consumer, &consumer->cursors[follower->cursor], answer);
    if (code == ESK_EXIT_FAILED && consumer->session->is_unreachable) {
        return commit_after_outage(state, follower);
    }
    advance(state, follower);
    return code;
}

/* Sends the fetches that are due, and returns how long to wait for responses. */
static int send_fetches(struct follow_state *state, struct pollfd *pollers) {
    uint64_t now_ms = esk_steady_ms(), due_ms = state->probe_ms;
    bool has_failed = false; /* A failure may take long, so a round risks only one. */
    for (size_t i = 0; i < state->count; i++) {
        struct follower *follower = &state->followers[i];
        if (follower->phase == IDLE && follower->due_ms <= now_ms && !has_failed) {
            send_fetch(state, follower);
            has_failed = follower->phase == IDLE;
        }
        int fd = follower->phase == FETCHING ? follower->client.stream.fd : -1;
        pollers[i] = (struct pollfd){.fd = fd, .events = POLLIN};
        due_ms = follower->phase != DONE && follower->due_ms < due_ms ? follower->due_ms : due_ms;
    }
    return due_ms > now_ms ? (int)(due_ms - now_ms) : 0;
}

/* Probes a server with waiting fetches, and moves them to the next server if it is silent. */
static void leave_silent_server(struct follow_state *state) {
    struct esk_http_client *model = &state->consumer->session->client;
    struct follower *follower = state->followers, *end = follower + state->count;
    while (follower < end && follower->phase != FETCHING) {
        follower++;
    }
    if (follower == end || !esk_http_client_finds_silence(&follower->client)) {
        return;
    }
    const struct esk_http_server *silent = follower->client.server;
    if (model->server == silent) {
        esk_http_client_next_server(model);
    }
    for (follower = state->followers; follower < end; follower++) {
        if (follower->phase != DONE && follower->client.server == silent) {
            disconnect(state, follower, "the broker does not respond");
        }
    }
}

/* Waits for responses and handles each. Fails if the reader of stdout has exited. */
static int run_http_round(struct follow_state *state) {
    struct pollfd pollers[CONNECTIONS_MAX + 2];
    size_t count = state->count;
    pollers[count] = (struct pollfd){.fd = STDOUT_FILENO};
    pollers[count + 1] = eski_member_poller(state->consumer->member);
    if (esk_interrupt_poll(pollers, count + 2, send_fetches(state, pollers)) < 0) {
        return esk_interrupted() ? ESK_EXIT_FAILED
               : errno == EINTR
                   ? ESK_EXIT_DONE
                   : esk_print_error(ESK_EXIT_FAILED,
                                     "cannot wait for the broker's responses (poll): %s",
                                     strerror(errno));
    }
    if (pollers[count].revents) {
        return esk_session_stdout_closed(state->consumer->session);
    }
    uint64_t now_ms = esk_steady_ms();
    int code = pollers[count + 1].revents ? ESKI_CONSUME_OUTDATED : ESK_EXIT_DONE;
    for (size_t i = 0; i < count && code == ESK_EXIT_DONE && state->consumer->left; i++) {
        struct follower *follower = &state->followers[i];
        if (pollers[i].revents && esk_http_client_read_ahead(&follower->client)) {
            code = take_response(state, follower);
            state->probe_ms = esk_steady_ms() + ESK_HTTP_PROBE_AFTER_MS;
        } else if (follower->phase == FETCHING && follower->due_ms <= now_ms) {
            disconnect(state, follower, "the broker has not responded in time");
        }
    }
    if (code == ESK_EXIT_DONE && now_ms >= state->probe_ms) {
        leave_silent_server(state);
        state->probe_ms = esk_steady_ms() + ESK_HTTP_PROBE_AFTER_MS;
    }
    return code;
}

/* Replaces the followers with new ones that share the first `cursor_count` cursors. */
static void reset_followers(struct follow_state *state, size_t cursor_count) {
    const struct esk_http_client *model = &state->consumer->session->client;
    for (size_t i = 0; i < state->count; i++) {
        esk_http_client_fini(&state->followers[i].client);
    }
    state->count = ESK_MIN(cursor_count, CONNECTIONS_MAX);
    for (size_t i = 0; i < state->count; i++) {
        struct follower *follower = &state->followers[i];
        size_t share = (cursor_count - i + state->count - 1) / state->count;
        uint32_t wait_ms = share == 1 ? WAIT_MS : ROUND_MS / (uint32_t)share;
        *follower = (struct follower){.cursor = i, .wait_ms = ESK_MAX(wait_ms, WAIT_MS_MIN)};
        esk_http_client_init(&follower->client, model->server, model->timeout_ms);
        if (state->consumer->cursors[i].is_stopped) {
            advance(state, follower);
        }
    }
}

/* --- Polling over ES01, and the loop of rounds --- */

static int run_es01_round(struct eski_consume_state *consumer) {
    uint64_t before = consumer->printed;
    int code = eski_member_is_outdated(consumer->member) ? ESKI_CONSUME_OUTDATED : ESK_EXIT_DONE;
    for (size_t i = 0; code == ESK_EXIT_DONE && i < consumer->cursor_count && consumer->left; i++) {
        struct eski_cursor *cursor = &consumer->cursors[i];
        code = cursor->is_stopped ? ESK_EXIT_DONE : eski_consume_binary(consumer, cursor);
    }
    int pause_ms = consumer->printed == before ? ES01_PAUSE_MS : 0;
    return code == ESK_EXIT_DONE ? esk_session_pause(consumer->session, pause_ms) : code;
}

static bool is_any_left(const struct eski_consume_state *consumer) {
    for (size_t i = 0; consumer->left && i < consumer->cursor_count; i++) {
        if (!consumer->cursors[i].is_stopped) {
            return true;
        }
    }
    return false;
}

int eski_consume_follow(struct eski_consume_state *consumer) {
    struct follow_state state = {.consumer = consumer};
    int code = consumer->binary && consumer->cursor_count > 0
                   ? eski_consume_check_topic(consumer, &consumer->cursors[0])
                   : ESK_EXIT_DONE;
    consumer->is_following = true;
    consumer->session->client.is_repeatable = true; /* It only reads and commits. */
    state.followers = esk_alloc(CONNECTIONS_MAX * sizeof(*state.followers));
    reset_followers(&state, consumer->cursor_count);
    while (code == ESK_EXIT_DONE && is_any_left(consumer)) {
        if (state.lost_count == 0 && eski_consume_add_new_partitions(consumer)) {
            reset_followers(&state, consumer->cursor_count);
        }
        code = consumer->binary ? run_es01_round(consumer) : run_http_round(&state);
    }
    reset_followers(&state, 0);
    free(state.followers);
    return code;
}
