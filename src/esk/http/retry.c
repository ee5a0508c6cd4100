/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/http/retry.h"

#include "base/min_max.h"
#include "esk/cli/interrupt.h"
#include "esk/cli/timestamp.h"
#include "esk/http/refusal.h"

#define PAUSE_MS_MIN UINT64_C(50)
#define DOUBLINGS_MAX 6 /* The backoff doubles at most this many times, which caps it at 3.2 s. */
/* The longest pause before a retry, even if the broker's Retry-After is longer. */
#define PAUSE_MS_MAX 60000
#define FULL_DISK_PAUSE_MS 500
#define REPORT_INTERVAL_MS 30000

struct esk_retry esk_retry_of(struct esk_session *session) {
    return (struct esk_retry){
        .session = session,
        .count_max = esk_arguments_number(session->arguments, "retries"),
        .awaits_first = esk_arguments_given(session->arguments, "retries"),
    };
}

void esk_retry_reset(struct esk_retry *retry) {
    retry->count = 0;
    retry->is_in_doubt = false;
}

bool esk_retry_pause(struct esk_retry *retry, const char *cause, uint64_t least_ms) {
    if (retry->count == retry->count_max || esk_interrupted() ||
        (retry->is_in_doubt && retry->may_duplicate) ||
        !(retry->session->was_reached || retry->awaits_first)) {
        return false;
    }
    if (retry->reported_ms == 0 || esk_steady_ms() > retry->reported_ms + REPORT_INTERVAL_MS) {
        retry->reported_ms = esk_steady_ms();
        (void)esk_print_error(0, "%s; trying again", cause);
    }
    uint64_t pause_ms = PAUSE_MS_MIN << (ESK_MIN(retry->count, DOUBLINGS_MAX));
    pause_ms = least_ms > PAUSE_MS_MAX ? PAUSE_MS_MAX : ESK_MAX(least_ms, pause_ms);
    retry->count++;
    if (retry->session->is_unreachable) {
        esk_http_client_next_server(&retry->session->client);
    }
    (void)esk_interrupt_poll(nullptr, 0, (int)pause_ms);
    return !esk_interrupted();
}

int esk_retry_exchange(struct esk_retry *retry, const char *method, const char *path,
                       struct esk_slice body) {
    struct esk_http_client *client = &retry->session->client;
    const struct esk_http_answer *answer = &client->answer;
    const bool was_repeatable = client->is_repeatable;
    const uint64_t begun_ms = esk_steady_ms();
    esk_retry_reset(retry);
    for (;;) {
        struct esk_error error;
        bool was_sent;
        client->is_repeatable =
            was_repeatable || retry->is_idempotent || strcmp(method, "GET") == 0;
        enum esk_err err = esk_session_try(retry->session, method, path, body, &was_sent, &error);
        client->is_repeatable = was_repeatable;
        if (err != ESK_OK) {
            retry->is_in_doubt |= was_sent;
            if (err == ESK_ERR_CORRUPT || err == ESK_ERR_FORBIDDEN ||
                !esk_retry_pause(retry, error.text, 0)) {
                return esk_session_print_error(retry->session, err, &error);
            }
            continue;
        }
        if (answer->status < 400) {
            return ESK_EXIT_DONE;
        }
        struct esk_http_refusal refusal = esk_http_refusal_of(retry->session);
        retry->is_in_doubt |= refusal.is_maybe_written;
        const bool awaits_quota =
            answer->status == 429 && (!retry->can_split || retry->is_in_doubt);
        if (!awaits_quota && answer->status != 507 &&
            (answer->status < 502 || answer->status > 504)) {
            return ESK_EXIT_DONE;
        }
        retry->session->is_unreachable = answer->status == 503;
        esk_wrap(&refusal.error, "the broker answered %d", answer->status);
        uint64_t pause_ms = answer->retry_after_s * 1000;
        if (answer->status == 507 && retry->full_disk_wait_ms > 0) {
            if (esk_steady_ms() - begun_ms >= retry->full_disk_wait_ms) {
                return ESK_EXIT_DONE;
            }
            retry->count = 0;
            pause_ms = FULL_DISK_PAUSE_MS;
        }
        if (!esk_retry_pause(retry, refusal.error.text, pause_ms)) {
            return ESK_EXIT_DONE;
        }
    }
}

int esk_retry_call(struct esk_retry *retry, const char *method, const char *path,
                   struct esk_slice body, struct esk_json_value *root) {
    struct esk_session *session = retry->session;
    int code = esk_retry_exchange(retry, method, path, body);
    return code == ESK_EXIT_DONE ? esk_session_read(session, &session->client.answer, root) : code;
}

int esk_retry_send(struct esk_retry *retry, struct esk_json_value *root) {
    const struct esk_slice body = esk_call_end(retry->session);
    const struct esk_call *call = &retry->session->call;
    return esk_retry_call(retry, call->route->method, call->path, body, root);
}
