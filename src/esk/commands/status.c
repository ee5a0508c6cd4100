/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk status`, `esk ping` and `esk version`. */
#include "base/time_units.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/sanitize.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

#define PING_PAUSE_MS 1000
#define WAIT_PAUSE_MS 20
/* The timeout of `esk version`'s request for the broker's version. It is short, since esk's own
 * version is useful without a broker. */
#define VERSION_TIMEOUT_MS 2000
#define WARNINGS_SHOWN 5
#define FULL_PERCENT 90 /* Disk usage at or above this is shown as a warning. */

static struct esk_formatted size_of(const struct esk_json_value *object, const char *field) {
    return esk_formatted_size(esk_json_field_number(object, field));
}

static void print_disk(struct esk_session *session, const struct esk_json_value *disk,
                       bool accepts_produces) {
    static const char *const parts[][2] = {{"records", "records_bytes"},
                                           {"journal", "journal_bytes"},
                                           {"reuse pool", "pool_bytes"},
                                           {"reserve", "reserve_bytes"}};
    struct esk_buffer *out = &session->out;
    double total = (double)esk_json_field_number(disk, "total_bytes");
    if (total <= 0) {
        esk_buffer_append_text(out, "disk          the file system reports no size\n");
        return;
    }
    double percent = 100 - 100 * (double)esk_json_field_number(disk, "free_bytes") / total;
    esk_buffer_append_text(out, "disk          ");
    esk_session_colour(session, percent < FULL_PERCENT ? ESK_COLOUR_GOOD : ESK_COLOUR_WARNING);
    esk_buffer_format(out, "%.0f%% full", percent);
    esk_session_colour(session, ESK_COLOUR_END);
    esk_buffer_format(out, ", %s of %s free; produces stop below %s\n",
                      size_of(disk, "free_bytes").text, size_of(disk, "total_bytes").text,
                      size_of(disk, "refuses_below_bytes").text);
    if (!accepts_produces && esk_json_field_number(disk, "free_bytes") >=
                                 esk_json_field_number(disk, "refuses_below_bytes")) {
        esk_buffer_append_text(out, "              to resume, they need room for a batch and 1 MiB "
                                    "more, free inodes and quota\n");
    }
    for (size_t i = 0; i < countof(parts); i++) {
        esk_buffer_format(out, "  %-12s%s\n", parts[i][0], size_of(disk, parts[i][1]).text);
    }
}

static bool has_text(const struct esk_json_value *object, const char *field, const char *text) {
    return esk_slice_equal(esk_json_field_text(object, field), esk_slice_text(text));
}

static void print_field(struct esk_buffer *out, const struct esk_json_value *object,
                        const char *field, const char *heading) {
    if (esk_json_field_text(object, field).size == 0) {
        return;
    }
    esk_buffer_format(out, "  %-12s", heading);
    esk_sanitize_append(out, esk_json_field_text(object, field), ESK_SANITIZE_CELL);
    esk_buffer_u8(out, '\n');
}

/* Prints all causes of a bad verdict and the first warnings, and counts the other warnings. */
static void print_problems(struct esk_session *session, const struct esk_json_value *health) {
    struct esk_buffer *out = &session->out;
    bool shows_all = esk_arguments_number(session->arguments, "all") != 0;
    uint64_t warning_count = 0, hidden_count = 0;
    const char *others = " of these kinds.";
    struct esk_json_value item;
    struct esk_json_iterator each = esk_json_field_elements(health, "problems");
    while (esk_json_next_element(&each, &item)) {
        bool is_warning = has_text(&item, "severity", "warning");
        if (is_warning && ++warning_count > WARNINGS_SHOWN && !shows_all) {
            hidden_count++;
            continue;
        }
        if (has_text(&item, "reason", "client_refused")) {
            others = " of these kinds. `esk client list` shows all refused clients.";
        }
        print_field(out, &item, "cause", is_warning ? "warning" : "cause");
        print_field(out, &item, "effect", "effect");
        print_field(out, &item, "remedy", "remedy");
        esk_buffer_u8(out, '\n');
    }
    uint64_t more = hidden_count + esk_json_field_number(health, "unlisted_warnings");
    if (more > 0) {
        esk_buffer_format(out, "  %-12s%" PRIu64 " more warning%s%s\n\n", "and", more,
                          more > 1 ? "s" : "",
                          hidden_count > 0 ? "; see `esk status --all`." : others);
    }
}

static void print_silences(struct esk_buffer *out, const struct esk_json_value *health) {
    struct esk_json_value names;
    if (esk_json_find(health, "silences", &names)) {
        uint64_t count = esk_json_field_number(health, "silenced_warnings");
        esk_buffer_append_text(out, "silences      ");
        esk_listing_value(out, &names);
        esk_buffer_format(out, " (hiding %" PRIu64 " warning%s; see `esk silence list`)\n", count,
                          count == 1 ? "" : "s");
    }
}

static void print_health(struct esk_session *session, const struct esk_json_value *health) {
    struct esk_buffer *out = &session->out;
    esk_buffer_append_text(out, "verdict       ");
    if (has_text(health, "verdict", "healthy")) {
        esk_session_colour(session, ESK_COLOUR_GOOD);
    } else if (has_text(health, "verdict", "degraded")) {
        esk_session_colour(session, ESK_COLOUR_WARNING);
    } else {
        esk_session_colour(session, ESK_COLOUR_BAD);
    }
    esk_sanitize_append(out, esk_json_field_text(health, "verdict"), ESK_SANITIZE_CELL);
    esk_session_colour(session, ESK_COLOUR_END);
    struct esk_json_value item;
    bool has_problems = esk_json_find(health, "problems", &item);
    esk_buffer_append_text(
        out, has_problems && has_text(health, "verdict", "healthy") ? ", with warnings\n" : "\n");
    print_problems(session, health);
    print_silences(out, health);
}

/* Returns whether the health status in a /status response satisfies --require. */
static bool meets_requirement(const struct esk_session *session,
                              const struct esk_json_value *root) {
    const char *required = esk_arguments_text(session->arguments, "require");
    struct esk_json_value health;
    if (strcmp(required, "nothing") == 0) {
        return true;
    }
    if (!esk_json_find(root, "health", &health)) {
        return false;
    }
    return has_text(&health, "verdict", "healthy") ||
           (strcmp(required, "available") == 0 && has_text(&health, "verdict", "degraded"));
}

static void print_status(struct esk_session *session, const struct esk_json_value *root,
                         bool is_ready) {
    struct esk_buffer *out = &session->out;
    struct esk_slice version = esk_json_field_text(root, "version");
    struct esk_json_value part;
    esk_buffer_format(out, "broker        esker %.*s at %s, up %s\n", (int)version.size,
                      version.data ? (const char *)version.data : "",
                      session->client.server->authority,
                      esk_formatted_duration(esk_json_field_number(root, "uptime_ms")).text);
    bool has_outage = false;
    if (esk_json_find(root, "health", &part)) {
        print_health(session, &part);
        has_outage = has_text(&part, "verdict", "unavailable");
    }
    esk_buffer_append_text(out, "produces      ");
    esk_session_colour(session, is_ready && !has_outage ? ESK_COLOUR_GOOD : ESK_COLOUR_BAD);
    esk_buffer_append_text(out, !is_ready    ? "refused"
                                : has_outage ? "refused by the unwritable partitions"
                                             : "accepted");
    esk_session_colour(session, ESK_COLOUR_END);
    esk_buffer_u8(out, '\n');
    if (!esk_json_find(root, "memory", &part)) {
        esk_buffer_append_text(out,
                               "Use an admin key to see all warnings, topics, memory and disk.\n");
        return;
    }
    struct esk_json_value flag;
    const char *mark = esk_json_find(root, "unconfirmed", &flag) ? " (unconfirmed)" : "";
    esk_buffer_format(out, "topics        %" PRIu64 "%s\n", esk_json_field_number(root, "topics"),
                      mark);
    esk_buffer_format(out, "partitions    %" PRIu64 "%s\n",
                      esk_json_field_number(root, "partitions"), mark);
    esk_buffer_format(out, "shards        %" PRIu64 "\n", esk_json_field_number(root, "shards"));
    esk_buffer_format(out, "memory        %s resident; %s of the budget of %s\n",
                      size_of(&part, "resident_bytes").text, size_of(&part, "used_bytes").text,
                      size_of(&part, "budget_bytes").text);
    if (esk_json_find(root, "disk", &part)) {
        print_disk(session, &part, is_ready);
    }
    esk_cluster_print_status(session);
}

int esk_status_command(struct esk_session *session) {
    struct esk_json_value root;
    struct esk_json_value accepts;
    char path[64];
    snprintf(path, sizeof(path), "/status?stuck_after_ms=%" PRIu64,
             esk_arguments_number(session->arguments, "stuck-after"));
    int code = esk_session_get(session, path, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    bool is_ready = esk_json_find(&root, "accepts_produces", &accepts) &&
                    accepts.type == ESK_JSON_BOOL && accepts.boolean;
    bool passes = meets_requirement(session, &root) && is_ready;
    if (!session->is_json) {
        print_status(session, &root, is_ready);
    }
    code = session->is_json ? esk_session_print_answer(session) : esk_session_flush(session);
    return passes ? code : ESK_EXIT_FAILED;
}

static int ping(struct esk_session *session) {
    struct esk_json_value root;
    uint64_t began_ns = esk_steady_ns();
    int code = esk_session_get(session, "/healthz", &root);
    double ms = (double)(esk_steady_ns() - began_ns) / 1e6;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (session->is_json) {
        esk_buffer_format(&session->out, "{\"round_trip_ms\":%.3f}\n", ms);
    } else {
        esk_buffer_format(&session->out, "%s answered in %.2f ms\n",
                          session->client.server->authority, ms);
    }
    return esk_session_flush(session);
}

/* Polls /readyz until it succeeds or the timeout has passed, and reports only the last failure. */
static int wait_until_ready(struct esk_session *session) {
    uint64_t began_ns = esk_steady_ns();
    uint32_t timeout_ms = session->client.timeout_ms;
    for (;;) {
        struct esk_error error;
        struct esk_json_value root;
        bool was_sent;
        enum esk_err err =
            esk_session_try(session, "GET", "/readyz", esk_slice(nullptr, 0), &was_sent, &error);
        uint64_t next_ms = (esk_steady_ns() - began_ns) / ESK_NS_PER_MS + WAIT_PAUSE_MS;
        if (next_ms >= timeout_ms || (err == ESK_OK && session->client.answer.status < 500)) {
            session->client.timeout_ms = timeout_ms;
            return err == ESK_OK ? esk_session_read(session, &session->client.answer, &root)
                                 : esk_session_print_error(session, err, &error);
        }
        if (esk_session_pause(session, WAIT_PAUSE_MS) != ESK_EXIT_DONE) {
            return ESK_EXIT_FAILED;
        }
        session->client.timeout_ms = timeout_ms - (uint32_t)next_ms;
        esk_http_client_next_server(&session->client);
    }
}

int esk_ping_command(struct esk_session *session) {
    if (esk_arguments_number(session->arguments, "wait") &&
        wait_until_ready(session) != ESK_EXIT_DONE) {
        return ESK_EXIT_FAILED;
    }
    int code = ping(session);
    for (uint64_t i = 1; i < esk_arguments_number(session->arguments, "count"); i++) {
        if (esk_session_pause(session, PING_PAUSE_MS) != ESK_EXIT_DONE) {
            return ESK_EXIT_FAILED;
        }
        code = ping(session) == ESK_EXIT_DONE ? code : ESK_EXIT_FAILED;
    }
    return code;
}

int esk_version_command(struct esk_session *session) {
    struct esk_json_value root;
    struct esk_slice broker = {0};
    if (!esk_arguments_given(session->arguments, "timeout")) {
        session->client.timeout_ms = VERSION_TIMEOUT_MS;
    }
    if (esk_session_get(session, "/status", &root) == ESK_EXIT_DONE) {
        broker = esk_json_field_text(&root, "version");
    }
    if (session->is_json) {
        struct esk_json_writer writer = esk_json_writer(&session->out);
        esk_buffer_append_text(&session->out, "{\"esk\":\"" ESK_VERSION "\",\"esker\":");
        esk_json_write_string(&writer, broker);
        esk_buffer_append_text(&session->out, "}\n");
        return esk_session_flush(session);
    }
    esk_buffer_append_text(&session->out, "esk " ESK_VERSION "\n");
    if (broker.data) {
        esk_buffer_format(&session->out, "esker %.*s at %s\n", (int)broker.size,
                          (const char *)broker.data, session->client.server->authority);
    }
    return esk_session_flush(session);
}
