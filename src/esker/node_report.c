/* SPDX-License-Identifier: Apache-2.0 */
/* The report is meant to be passed on, so it must hold no secret. Options name the files that have
 * secrets, and only a URL can contain one itself. Every text is therefore written without the
 * credentials and queries of its URLs. */
#include "esker/node_report.h"

#include "base/version.h"
#include "observe/log_control.h"
#include "server/http/http.h"
#include "wire/json/writer.h"

#define REDACTED "[redacted]"

/* Appends the part of a URL that follows "://". */
static void append_redacted_url(struct esk_buffer *out, const char *url, const char *end) {
    const char *query = memchr(url, '?', (size_t)(end - url));
    const char *host = memrchr(url, '@', (size_t)(end - url));
    const char *from = host != nullptr ? host : url, *to = query != nullptr ? query + 1 : end;
    esk_buffer_append_text(out, host != nullptr ? REDACTED : "");
    if (from < to) {
        esk_buffer_append(out, from, (size_t)(to - from));
        esk_buffer_append_text(out, query != nullptr ? REDACTED : "");
    }
}

static void write_redacted(struct esk_json_writer *writer, const char *text) {
    struct esk_buffer out = {0};
    for (const char *url; (url = strstr(text, "://")) != nullptr;) {
        url += strlen("://");
        esk_buffer_append(&out, text, (size_t)(url - text));
        text = url + strcspn(url, " \"");
        append_redacted_url(&out, url, text);
    }
    esk_buffer_append(&out, text, strlen(text) + 1);
    esk_json_write_text(writer, (const char *)out.data);
    esk_buffer_fini(&out);
}

/* Writes an array of the lines that are not comments, and overwrites their newlines. */
static void write_lines(struct esk_json_writer *writer, const char *name,
                        struct esk_buffer *lines) {
    esk_json_write_key(writer, name);
    esk_json_open_array(writer);
    esk_buffer_append(lines, "", 1);
    char *rest = (char *)lines->data;
    for (const char *line; (line = strsep(&rest, "\n")) != nullptr;) {
        if (*line != '\0' && *line != '#') {
            write_redacted(writer, line);
        }
    }
    esk_json_close_array(writer);
}

static void write_options(struct esk_json_writer *writer, const struct esk_options *options,
                          bool are_defaults) {
    esk_json_write_key(writer, are_defaults ? "default_options" : "options");
    esk_json_open_object(writer);
    for (unsigned i = 0; i < ESK_OPTION_COUNT; i++) {
        const struct esk_option_value *value = &options->values[i];
        if (value->is_default == are_defaults && (value->text != nullptr || value->number != 0)) {
            esk_json_write_key(writer, esk_option_table[i].name);
            write_redacted(writer, value->text != nullptr ? value->text : "true");
        }
    }
    esk_json_close_object(writer);
}

static void write_report(struct esk_node_reporter *reporter, uint32_t node,
                         struct esk_buffer *metrics, struct esk_buffer *out) {
    struct esk_node_report *report = ESK_CONTAINER(reporter, struct esk_node_report, reporter);
    pthread_mutex_lock(&report->mutex);
    if (report->http != nullptr) {
        esk_http_write_metrics(report->http, metrics);
    }
    pthread_mutex_unlock(&report->mutex);
    struct esk_buffer warnings = {0};
    esk_log_recent_warnings(&warnings);
    struct esk_json_writer writer = esk_json_writer(out);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "node");
    esk_json_write_uint64(&writer, node);
    esk_json_write_key(&writer, "version");
    esk_json_write_text(&writer, ESK_VERSION);
    esk_json_write_key(&writer, "commit");
    esk_json_write_text(&writer, esk_git_commit);
    esk_json_write_key(&writer, "log_level");
    esk_json_write_text(&writer, esk_log_level_names[esk_log_get_level(report->log)]);
    write_options(&writer, report->options, false);
    write_options(&writer, report->options, true);
    write_lines(&writer, "warnings", &warnings);
    write_lines(&writer, "metrics", metrics);
    esk_json_close_object(&writer);
    esk_buffer_fini(&warnings);
}

void esk_node_report_init(struct esk_node_report *report, const struct esk_options *options,
                          const struct esk_log *log) {
    *report =
        (struct esk_node_report){.reporter.write = write_report, .options = options, .log = log};
    pthread_mutex_init(&report->mutex, nullptr);
}

void esk_node_report_set_http(struct esk_node_report *report, struct esk_http *http) {
    pthread_mutex_lock(&report->mutex);
    report->http = http;
    pthread_mutex_unlock(&report->mutex);
}
