/* SPDX-License-Identifier: Apache-2.0 */
/* Logs logins and counts their repeats; see audit_private.h. */
#include "server/login/audit_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "server/connection/connection.h"
#include "server/connection/listener.h"

#include <stdcountof.h>
#include <stdlib.h>

#define NAME_BYTES_MAX 256 /* A longer name in a failed login is truncated. */

static const struct {
    const char *text;
    uint64_t status, period_s;
    size_t lines_max; /* The different lines in a period that have all fields. */
} outcomes[ESKI_LOGIN_OUTCOMES] = {
    [ESKI_LOGIN_ACCEPTED] = {"a client logged in", 200, 60, 10000},
    [ESKI_LOGIN_FAILED] = {"a login failed", 401, 10, 100},
    [ESKI_LOGIN_THROTTLED] = {"a login was refused after too many failures", 429, 10, 10},
};

static const char *const value_names[] = {"peer",      "name",     "key",   "source",
                                          "mechanism", "listener", "reason"};
#define VALUE_COUNT countof(value_names)

/* Logs a line that stands for 1 + `more` logins. Values that are missing at the end are empty. */
static void write_line(const struct esk_log *log, size_t outcome, struct esk_slice values,
                       uint64_t more) {
    struct esk_field fields[VALUE_COUNT + 4] = {
        esk_field_text("operation", "login"), esk_field_text("target", ""),
        esk_field_u64("status", outcomes[outcome].status), esk_field_u64("more", more)};
    for (size_t i = 0, at = 0; i < VALUE_COUNT; i++) {
        const char *value = at < values.size ? (const char *)values.data + at : "";
        fields[4 + i] = esk_field_text(value_names[i], value);
        at += strlen(value) + 1;
    }
    esk_log_line(log, ESK_LOG_INFO, "audit", outcomes[outcome].text, fields, VALUE_COUNT + 4);
}

/* Returns the name that a client has claimed, unless it has sent a key's secret in its place. */
static struct esk_slice claimed_name(struct esk_slice user) {
    if (user.size == 0 ||
        (user.size >= ESK_SECRET_BYTES - 1 && memmem(user.data, user.size, "esk_", 4) != nullptr)) {
        return esk_slice("", 0);
    }
    return esk_slice(user.data, ESK_MIN(user.size, NAME_BYTES_MAX));
}

static void encode_values(const struct esk_login *login, enum esk_err err, struct esk_buffer *out) {
    const struct esk_caller *caller = login->caller;
    const struct esk_peer peer = esk_connection_peer(login->connection);
    bool is_named = caller->source != ESK_PRINCIPAL_ANONYMOUS;
    const struct esk_slice user = is_named ? esk_caller_name(caller) : claimed_name(login->user);
    char address[ESK_PEER_TEXT_BYTES], key[ESK_KEY_ID_BYTES] = "none";
    char *name = esk_text_format("%.*s", (int)user.size, (const char *)user.data);
    esk_peer_format(&peer, address);
    if (caller->key != nullptr) {
        esk_key_id_format(caller->key_id, key);
    }
    const char *const values[VALUE_COUNT] = {address,
                                             name,
                                             key,
                                             esk_principal_source_name(caller->source),
                                             login->mechanism != nullptr ? login->mechanism
                                                                         : "certificate",
                                             esk_connection_listener(login->connection)->name,
                                             err != ESK_OK ? login->error->text : ""};
    for (size_t i = 0; i < VALUE_COUNT; i++) {
        esk_buffer_append(out, values[i], strlen(values[i]) + 1);
    }
    free(name);
}

static void count_line(struct eski_login_audit *audit, size_t outcome, struct esk_slice values) {
    struct esk_map *lines = &audit->periods[outcome].repeats;
    const struct esk_slice forms[] = {
        values, esk_slice(values.data, strlen((const char *)values.data) + 1), esk_slice("", 1)};
    for (size_t i = 0; i < countof(forms); i++) {
        uint64_t *repeats = esk_map_get(lines, forms[i]);
        if (repeats != nullptr) {
            ++*repeats;
            return;
        }
        if (lines->count < (i + 1) * outcomes[outcome].lines_max) {
            esk_map_put(lines, forms[i], esk_alloc_zeroed(1, sizeof *repeats));
            write_line(audit->log, outcome, forms[i], 0);
            return;
        }
    }
}

void eski_login_audit_record(struct eski_login_audit *audit, const struct esk_login *login,
                             enum esk_err err, uint64_t now_ns) {
    size_t outcome = err == ESK_OK              ? ESKI_LOGIN_ACCEPTED
                     : err == ESK_ERR_THROTTLED ? ESKI_LOGIN_THROTTLED
                                                : ESKI_LOGIN_FAILED;
    struct esk_buffer values = {0};
    encode_values(login, err, &values);
    pthread_mutex_lock(&audit->lock);
    if (audit->periods[outcome].repeats.count == 0) {
        audit->periods[outcome].end_ns = now_ns + outcomes[outcome].period_s * ESK_NS_PER_S;
    }
    count_line(audit, outcome, esk_buffer_slice(&values));
    pthread_mutex_unlock(&audit->lock);
    esk_buffer_fini(&values);
}

void eski_login_audit_flush(struct eski_login_audit *audit, uint64_t now_ns) {
    for (size_t outcome = 0; outcome < ESKI_LOGIN_OUTCOMES; outcome++) {
        struct eski_audit_period *period = &audit->periods[outcome];
        struct esk_map ended = {0};
        pthread_mutex_lock(&audit->lock);
        if (now_ns >= period->end_ns) {
            ended = period->repeats;
            esk_map_init(&period->repeats);
        }
        pthread_mutex_unlock(&audit->lock);
        struct esk_slice values;
        void *repeats;
        for (size_t position = 0; esk_map_next(&ended, &position, &values, &repeats);) {
            if (*(uint64_t *)repeats > 0) {
                write_line(audit->log, outcome, values, *(uint64_t *)repeats - 1);
            }
            free(repeats);
        }
        esk_map_fini(&ended);
    }
}

void eski_login_audit_init(struct eski_login_audit *audit, const struct esk_log *log) {
    *audit = (struct eski_login_audit){.log = log};
    pthread_mutex_init(&audit->lock, nullptr);
}

void eski_login_audit_fini(struct eski_login_audit *audit) {
    eski_login_audit_flush(audit, UINT64_MAX);
    pthread_mutex_destroy(&audit->lock);
}
