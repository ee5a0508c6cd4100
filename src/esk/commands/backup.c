/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk backup`: downloads the broker's archive to a file and verifies it while
 * streaming. */
#include "base/list.h"
#include "esk/cli/interrupt.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/file.h"
#include "esk/output/progress.h"
#include "esk/output/terminal.h"
#include "wire/backup/batch_check.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

/* The request timeout unless --timeout is given. It is long because a cluster may need several
 * attempts to establish a consistent point for the backup across its nodes. */
#define TIMEOUT_MS 120000

struct checker {
    struct esk_session *session;
    const char *path;
    struct esk_archive_reader reader;
    struct esk_progress progress;
    bool is_in_missing;        /* the current file of the archive lists the missing partitions */
    struct esk_buffer missing; /* The lines of that file. */
    struct esk_batch_check batches;
};

static enum esk_err read_frame(struct esk_archive_reader *reader,
                               const struct esk_archive_frame *frame, struct esk_error *) {
    struct checker *checker = ESK_CONTAINER(reader, struct checker, reader);
    esk_batch_check_frame(&checker->batches, frame);
    if (frame->kind != ESK_ARCHIVE_DATA) {
        checker->is_in_missing =
            esk_slice_equal(frame->bytes, esk_slice_text(ESK_ARCHIVE_MISSING_FILE));
    } else if (checker->is_in_missing) {
        esk_buffer_append(&checker->missing, frame->bytes.data, frame->bytes.size);
    }
    return ESK_OK;
}

/* Appends the lines, each between quotes, with a separator. They come from untrusted input. */
static void list_names(const struct esk_buffer *lines, const char *quote, const char *separator,
                       struct esk_buffer *out) {
    for (size_t at = 0; at < lines->size; at++) {
        esk_buffer_format(out, "%s%s", at > 0 ? separator : "", quote);
        for (; at < lines->size && lines->data[at] != '\n'; at++) {
            uint8_t byte = lines->data[at];
            esk_buffer_u8(out, byte > ' ' && byte <= '~' && !strchr("\"\\", byte) ? byte : '?');
        }
        esk_buffer_append_text(out, quote);
    }
}

static void list_section(const char *heading, const struct esk_buffer *lines,
                         struct esk_buffer *out) {
    if (lines->size > 0) {
        esk_buffer_format(out, "%s:\n  ", heading);
        list_names(lines, "", "\n  ", out);
        esk_buffer_append_text(out, "\n");
    }
}

static bool is_partial(const struct checker *checker) {
    return checker->missing.size > 0 || checker->batches.damaged.size > 0;
}

static int check_bytes(struct checker *checker, struct esk_slice bytes) {
    struct esk_archive_reader *reader = &checker->reader;
    struct esk_error error;
    if (esk_archive_feed(reader, bytes, &error) != ESK_OK) {
        return esk_print_error(ESK_EXIT_FAILED, "%s: %s", checker->path, error.text);
    }
    checker->progress.total = reader->total_bytes;
    esk_progress_show(&checker->progress, reader->done_bytes, 0, reader->position);
    return ESK_EXIT_DONE;
}

/* Checks that the archive is complete and appends a summary to the session's output. */
static int check_end(const struct checker *checker) {
    const struct esk_archive_reader *reader = &checker->reader;
    struct esk_buffer *out = &checker->session->out;
    struct esk_error error;
    char time[ESK_TIMESTAMP_TEXT_BYTES];
    esk_progress_clear();
    if (esk_archive_finish(reader, &error) != ESK_OK) {
        return esk_print_error(ESK_EXIT_FAILED, "%s: %s", checker->path, error.text);
    }
    if (checker->session->is_json) {
        esk_buffer_format(out,
                          "{\"time_ms\":%" PRId64 ",\"files\":%" PRIu64 ",\"size_bytes\":%" PRIu64,
                          reader->time_ms, reader->file_count, reader->position);
        esk_buffer_append_text(out, ",\"missing_partitions\":[");
        list_names(&checker->missing, "\"", ",", out);
        esk_buffer_append_text(out, "],\"damaged_segments\":[");
        list_names(&checker->batches.damaged, "\"", ",", out);
        esk_buffer_append_text(out, "]}\n");
    } else {
        esk_buffer_format(out, "the backup of %s is %s: %" PRIu64 " files in %s\n",
                          esk_timestamp_text(reader->time_ms, time),
                          is_partial(checker) ? "partial" : "whole", reader->file_count,
                          esk_formatted_size(reader->position).text);
        list_section("these segments have damaged records", &checker->batches.damaged, out);
        list_section("these partitions are missing or may be incomplete", &checker->missing, out);
    }
    return ESK_EXIT_DONE;
}

static int check_file(struct checker *checker) {
    const char *path = checker->path;
    uint8_t bytes[65536];
    int fd = strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    int code = ESK_EXIT_DONE;
    for (ssize_t count;
         code == ESK_EXIT_DONE && (count = fd < 0 ? -1 : read(fd, bytes, sizeof(bytes))) != 0;) {
        code = count < 0 ? esk_print_error(ESK_EXIT_FAILED, "%s: %s", path, strerror(errno))
                         : check_bytes(checker, esk_slice(bytes, (size_t)count));
    }
    if (fd > STDIN_FILENO) {
        close(fd);
    }
    code = code == ESK_EXIT_DONE ? check_end(checker) : code;
    code = code == ESK_EXIT_DONE ? esk_session_flush(checker->session) : code;
    return code == ESK_EXIT_DONE && is_partial(checker)
               ? esk_print_error(ESK_EXIT_FAILED, "%s: the backup is partial", path)
               : code;
}

static int refuse_damage(const struct checker *checker) {
    struct esk_buffer names = {0};
    if (checker->batches.damaged.size == 0 ||
        esk_arguments_given(checker->session->arguments, "partial")) {
        return ESK_EXIT_DONE;
    }
    list_names(&checker->batches.damaged, "", ", ", &names);
    int code = esk_print_error(ESK_EXIT_FAILED,
                               "%.*s has damaged records. esk admin scrub repairs them if another "
                               "replica is intact, and --partial saves as much as possible",
                               (int)names.size, (const char *)names.data);
    esk_buffer_fini(&names);
    return code;
}

static int download(struct checker *checker, struct esk_output_file *file) {
    struct esk_session *session = checker->session;
    struct esk_http_answer *answer = &session->client.answer;
    struct esk_error error;
    if (!esk_arguments_given(session->arguments, "timeout")) {
        session->client.timeout_ms = TIMEOUT_MS;
    }
    const char *path = esk_arguments_given(session->arguments, "partial")
                           ? "/admin/backup?partial=true"
                           : "/admin/backup";
    enum esk_err err =
        esk_http_client_send(&session->client, "POST", path, esk_slice("", 0), &error);
    session->was_reached = err == ESK_OK;
    for (err = err ? err : ESK_ERR_AGAIN; err == ESK_ERR_AGAIN && !esk_interrupted();) {
        err = esk_http_client_pull(&session->client, session->client.timeout_ms, &error);
        if (answer->status == 200) {
            struct esk_slice bytes = esk_buffer_slice(&answer->body);
            answer->body.size = 0;
            if (check_bytes(checker, bytes) != ESK_EXIT_DONE ||
                refuse_damage(checker) != ESK_EXIT_DONE ||
                esk_output_file_write(file, bytes) != ESK_EXIT_DONE) {
                return ESK_EXIT_FAILED;
            }
        }
    }
    if (err != ESK_OK) {
        return esk_interrupted() ? ESK_EXIT_FAILED : esk_session_print_error(session, err, &error);
    }
    if (answer->status != 200) {
        struct esk_json_value root;
        memset(esk_buffer_grow(&answer->body, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
        (void)esk_session_read(session, answer, &root);
        return ESK_EXIT_FAILED;
    }
    return check_end(checker);
}

static int make_file(struct checker *checker) {
    struct esk_output_file file;
    int code = esk_output_file_open(&file, checker->path, 0600);
    esk_interrupt_begin();
    code = code == ESK_EXIT_DONE ? esk_output_file_keep(&file, 0) : code;
    code = code == ESK_EXIT_DONE ? download(checker, &file) : code;
    code = code == ESK_EXIT_DONE ? esk_output_file_finish(&file) : code;
    code = code == ESK_EXIT_DONE ? esk_output_file_report(&file, checker->session)
                                 : esk_print_error(code, "no backup was made");
    esk_output_file_close(&file, false);
    return code;
}

int esk_backup_command(struct esk_session *session) {
    struct checker checker = {
        .session = session,
        .path = session->arguments->arguments[0],
        .progress = esk_progress_begin(session->shows_progress, 0, 0),
    };
    esk_archive_reader_init(&checker.reader);
    checker.reader.visit = read_frame;
    int code = esk_arguments_given(session->arguments, "check") ? check_file(&checker)
                                                                : make_file(&checker);
    esk_archive_reader_fini(&checker.reader);
    esk_buffer_fini(&checker.missing);
    esk_batch_check_fini(&checker.batches);
    return code;
}
