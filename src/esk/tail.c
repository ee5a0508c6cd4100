/* SPDX-License-Identifier: Apache-2.0 */
/* esk topic tail: finds where the partitions end, then prints what the broker pushes of them. A
 * stream that ends is asked for again from behind its last record, so that an outage loses nothing.
 * A topic with more partitions than streams are good for is followed as by esk consume. */
#include "esk/commands.h"
#include "esk/consume_private.h"
#include "esk/tail_private.h"

#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define STREAMS_MAX 64
#define SILENCE_MS 45000 /* the broker sends a comment every 15 s */
#define PAUSE_MS_MIN 100 /* before the broker is looked for again; doubled each time */
#define PAUSE_MS_MAX 5000

/* Opens what is closed. is_whole: all of it is open now. */
static int open_streams(struct eski_tailing *tailing, bool *is_whole) {
    *is_whole = true;
    for (size_t i = 0; i < tailing->count && *is_whole; i++) {
        struct eski_tail_stream *stream = &tailing->streams[i];
        *is_whole = stream->is_done || stream->is_open || eski_tail_open(tailing, stream);
    }
    if (!*is_whole && !tailing->session->was_reached) {
        return esk_complain(ESK_EXIT_FAILED, "%s", tailing->error.text);
    }
    return ESK_EXIT_DONE;
}

/* Waits for something to come and takes it. */
static int turn(struct eski_tailing *tailing) {
    struct pollfd pollers[STREAMS_MAX + 1];
    uint64_t now = esk_steady_ms();
    uint64_t due = now + SILENCE_MS;
    for (size_t i = 0; i < tailing->count; i++) {
        const struct eski_tail_stream *stream = &tailing->streams[i];
        pollers[i] = (struct pollfd){.fd = stream->is_open ? stream->client.stream.fd : -1,
                                     .events = POLLIN};
        if (stream->is_open && stream->heard_ms + SILENCE_MS < due) {
            due = stream->heard_ms + SILENCE_MS;
        }
    }
    pollers[tailing->count] = (struct pollfd){.fd = STDOUT_FILENO};
    int ready = poll(pollers, (nfds_t)tailing->count + 1, due > now ? (int)(due - now) : 0);
    if (ready < 0) {
        return errno == EINTR ? ESK_EXIT_DONE
                              : esk_complain(ESK_EXIT_FAILED, "poll: %s", strerror(errno));
    }
    if (pollers[tailing->count].revents) {
        return esk_session_lose_reader(tailing->session);
    }
    int code = ESK_EXIT_DONE;
    now = esk_steady_ms();
    for (size_t i = 0; i < tailing->count && code == ESK_EXIT_DONE && tailing->left; i++) {
        struct eski_tail_stream *stream = &tailing->streams[i];
        if (pollers[i].revents) {
            code = eski_tail_take(tailing, stream);
        } else if (stream->is_open && stream->heard_ms + SILENCE_MS <= now) {
            esk_fail(&tailing->error, ESK_ERR_TIMEOUT, "nothing came for %d s", SILENCE_MS / 1000);
            eski_tail_lose(stream);
        }
    }
    return code;
}

/* What the streams are in: whether one is to be read still, and whether one was lost. */
static bool is_any_left(const struct eski_tailing *tailing, bool *is_lost) {
    bool is_any = false;
    *is_lost = false;
    for (size_t i = 0; i < tailing->count; i++) {
        const struct eski_tail_stream *stream = &tailing->streams[i];
        is_any = is_any || !stream->is_done;
        *is_lost = *is_lost || (!stream->is_done && !stream->is_open);
    }
    return is_any && tailing->left;
}

static int tail(struct eski_tailing *tailing, struct eski_consuming *consuming) {
    int pause_ms = PAUSE_MS_MIN;
    uint64_t before = tailing->left;
    bool is_lost = false;
    int code = ESK_EXIT_DONE;
    bool is_whole = true;
    for (bool is_first = true; is_any_left(tailing, &is_lost); is_first = false) {
        if (!is_lost && eski_consume_widen(consuming)) {
            return ESKI_CONSUME_OUTDATED;
        }
        if (is_lost && !is_first) {
            if (!tailing->is_away) {
                tailing->is_away = true;
                (void)esk_complain(0, "%s; trying again until the broker is back",
                                   tailing->error.text);
            }
            pause_ms = tailing->left != before       ? PAUSE_MS_MIN
                       : pause_ms * 2 < PAUSE_MS_MAX ? pause_ms * 2
                                                     : PAUSE_MS_MAX;
            before = tailing->left;
            code = esk_session_pause(tailing->session, pause_ms);
        }
        code = is_lost && code == ESK_EXIT_DONE ? open_streams(tailing, &is_whole) : code;
        code = code == ESK_EXIT_DONE && (!is_lost || is_whole) ? turn(tailing) : code;
        if (code != ESK_EXIT_DONE) {
            return code;
        }
    }
    return tailing->has_failed ? ESK_EXIT_FAILED : ESK_EXIT_DONE;
}

static int tail_streams(struct eski_tailing *tailing, struct eski_consuming *consuming) {
    tailing->count = consuming->reading_count;
    tailing->streams = esk_alloc_zeroed(tailing->count + 1, sizeof(*tailing->streams));
    for (size_t i = 0; i < tailing->count; i++) {
        struct eski_tail_stream *stream = &tailing->streams[i];
        const struct eski_reading *reading = &consuming->readings[i];
        stream->partition = reading->partition;
        snprintf(stream->from, sizeof(stream->from), "%" PRIu64, reading->offset);
        esk_buffer_init(&stream->data);
        esk_http_client_init(&stream->client, tailing->session->client.server,
                             tailing->session->client.timeout_ms);
    }
    int code = tail(tailing, consuming);
    consuming->left = tailing->left;
    for (size_t i = 0; i < tailing->count; i++) {
        (void)esk_number_read(tailing->streams[i].from, ESK_TOOL_INTEGER,
                              &consuming->readings[i].offset);
        esk_buffer_fini(&tailing->streams[i].data);
        esk_http_client_fini(&tailing->streams[i].client);
    }
    free(tailing->streams);
    return code;
}

int esk_topic_tail(struct esk_session *session) {
    struct eski_consuming consuming;
    int code = eski_consume_init(&consuming, session, NULL);
    struct eski_tailing tailing = {
        .session = session,
        .topic = consuming.topic,
        .printer = &consuming.printer,
        .left = consuming.left,
    };
    for (size_t i = 0; code == ESK_EXIT_DONE && i < consuming.reading_count; i++) {
        struct eski_reading *reading = &consuming.readings[i];
        if (reading->offset > reading->end) {
            eski_consume_go_on(&consuming, reading, reading->end, false);
        }
    }
    for (bool goes_on = code == ESK_EXIT_DONE; goes_on; goes_on = code == ESKI_CONSUME_OUTDATED) {
        code = consuming.reading_count > STREAMS_MAX ? eski_consume_follow(&consuming)
                                                     : tail_streams(&tailing, &consuming);
    }
    return eski_consume_fini(&consuming, code);
}
