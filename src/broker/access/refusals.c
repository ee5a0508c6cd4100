/* SPDX-License-Identifier: Apache-2.0 */
/* Counts and logs refused requests; see refusals.h. */
#include "broker/access/refusals.h"

#include "base/time_units.h"
#include "observe/limits.h"
#include "security/acl.h"

#include <stdio.h>
#include <string.h>

#define LOG_INTERVAL_NS ESK_NS_PER_S
#define AUDITED_PER_INTERVAL 100
#define ADDRESS_BYTES 40

static const struct {
    enum esk_err err;
    const char *status;
} kinds[ESK_REFUSAL_COUNT] = {
    {ESK_ERR_UNAUTHENTICATED, "401"}, {ESK_ERR_FORBIDDEN, "403"}, {ESK_ERR_THROTTLED, "429"},
    {ESK_ERR_UNAVAILABLE, "503"},     {ESK_ERR_NO_SPACE, "507"},
};

const char *esk_refusal_status(size_t index) {
    return kinds[index].status;
}

void esk_refusals_register(const struct esk_refusals *refusals, struct esk_metrics *metrics,
                           const char *protocol) {
    for (size_t i = 0; i < ESK_REFUSAL_COUNT; i++) {
        const char *labels[] = {protocol, kinds[i].status};
        esk_metrics_add(metrics, ESK_METRIC_REQUESTS_REFUSED_TOTAL, labels, &refusals->counts[i]);
    }
}

static void format_address(const uint8_t peer[16], char text[ADDRESS_BYTES]) {
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (memcmp(peer, mapped, sizeof mapped) == 0) {
        (void)snprintf(text, ADDRESS_BYTES, "%u.%u.%u.%u", peer[12], peer[13], peer[14], peer[15]);
        return;
    }
    size_t size = 0;
    for (int i = 0; i < 16; i += 2) {
        size += (size_t)snprintf(text + size, ADDRESS_BYTES - size, "%s%x", i > 0 ? ":" : "",
                                 peer[i] << 8 | peer[i + 1]);
    }
}

/* A failed login leaves a zeroed caller, which must not pass for User:ANONYMOUS. */
static struct esk_slice user_of(const struct esk_refusal *refusal) {
    const struct esk_caller *caller = refusal->caller;
    if (caller != nullptr && (caller->source != ESK_PRINCIPAL_ANONYMOUS ||
                              (caller->acls != nullptr && !caller->admin))) {
        return esk_caller_name(caller);
    }
    return esk_slice_text(refusal->claimed_user != nullptr ? refusal->claimed_user : "");
}

static void log_refusal(struct esk_refusals *refusals, const struct esk_refusal *refusal,
                        const char *status, const struct esk_log *log) {
    char key[ESK_KEY_ID_BYTES] = "none";
    char address[ADDRESS_BYTES];
    const struct esk_caller *caller = refusal->caller;
    if (caller != nullptr && caller->key_id != 0) {
        esk_key_id_format(caller->key_id, key);
    }
    char user[ESK_PRINCIPAL_NAME_BYTES_MAX + 1];
    const struct esk_slice name = user_of(refusal);
    (void)snprintf(user, sizeof user, "%.*s", (int)name.size, (const char *)name.data);
    format_address(refusal->peer, address);
    ESK_LOG(log, ESK_LOG_WARN, "request-refused", refusal->text, esk_field_text("status", status),
            esk_field_text("door", refusal->protocol),
            esk_field_text("operation", refusal->operation), esk_field_text("key", key),
            esk_field_text("user", user), esk_field_text("peer", address),
            esk_field_u64("more", refusals->unlogged));
}

void esk_refusal_record(struct esk_refusals *refusals, const struct esk_refusal *refusal,
                        uint64_t now_ns, const struct esk_log *log) {
    size_t kind = 0;
    if (refusal->err == ESK_ERR_TOO_LARGE) {
        esk_limit_refuse(ESK_LIMIT_REQUEST_SIZE);
    }
    while (kind < ESK_REFUSAL_COUNT && kinds[kind].err != refusal->err) {
        kind++;
    }
    if (kind == ESK_REFUSAL_COUNT) {
        return;
    }
    esk_counter_add(&refusals->counts[kind], 1);
    const struct esk_caller *caller = refusal->caller;
    if (caller != nullptr && caller->key != nullptr && caller->key->usage != nullptr) {
        atomic_fetch_add_explicit(&caller->key->usage->refused[kind], 1, memory_order_relaxed);
    }
    if (refusals->logged_ns != 0 && now_ns - refusals->logged_ns < LOG_INTERVAL_NS) {
        refusals->unlogged++;
        return;
    }
    log_refusal(refusals, refusal, kinds[kind].status, log);
    refusals->logged_ns = now_ns;
    refusals->unlogged = 0;
}

/* --- The audit trail --- */

static void write_audit_line(const struct esk_audit_line *line, const char *text, uint64_t more,
                             const struct esk_log *log) {
    const struct esk_caller *caller = line->caller;
    char key[ESK_KEY_ID_BYTES] = "none";
    char name[ESK_PRINCIPAL_NAME_BYTES_MAX + 1] = "";
    char target[ESK_ACL_FORMATTED_BYTES] = "";
    char address[ADDRESS_BYTES];
    if (caller->key != nullptr || caller->proved_key_id != 0) {
        esk_key_id_format(caller->key != nullptr ? caller->key_id : caller->proved_key_id, key);
    }
    if (caller->source != ESK_PRINCIPAL_ANONYMOUS || !caller->admin) {
        const struct esk_slice user = esk_caller_name(caller);
        (void)snprintf(name, sizeof name, "%.*s", (int)user.size, (const char *)user.data);
    }
    if (esk_secret_is_within(line->target)) {
        (void)snprintf(target, sizeof target, "(a secret)");
    } else if (line->target.size > 0 && line->target.size < sizeof target &&
               esk_text_is_printable(line->target)) {
        memcpy(target, line->target.data, line->target.size);
    }
    format_address(line->peer, address);
    ESK_LOG(log, ESK_LOG_INFO, "audit", text, esk_field_text("key", key),
            esk_field_text("name", name), esk_field_text("operation", line->operation),
            esk_field_text("target", target), esk_field_u64("status", (uint64_t)line->status),
            esk_field_text("source", esk_principal_source_name(caller->source)),
            esk_field_text("peer", address), esk_field_u64("more", more));
}

void esk_audit_action(const struct esk_audit_line *line, const struct esk_log *log) {
    write_audit_line(line,
                     line->status < 400 ? "an administrative operation was performed"
                                        : "an administrative operation was refused or failed",
                     0, log);
}

bool esk_audit_is_refusal(const struct esk_audit_line *line) {
    /* After a status of 500 or more, the change may still have been made. */
    return line->status == 403 || (line->status / 100 == 4 && !line->caller->admin);
}

void esk_audit_refusal(struct esk_refusals *refusals, const struct esk_audit_line *line,
                       uint64_t now_ns, const struct esk_log *log) {
    if (now_ns - refusals->audited_ns >= LOG_INTERVAL_NS) {
        refusals->audited_ns = now_ns;
        refusals->audited = 0;
    }
    if (refusals->audited == AUDITED_PER_INTERVAL) {
        refusals->unaudited++;
        return;
    }
    write_audit_line(line,
                     line->status == 403 ? "a request was not authorized"
                                         : "an administrative operation was refused or failed",
                     refusals->unaudited, log);
    refusals->audited++;
    refusals->unaudited = 0;
}
