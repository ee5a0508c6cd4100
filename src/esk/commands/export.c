/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk topic export`. Partitions are exported one at a time, up to but excluding the end
 * offsets recorded in the file's first line. A run that finds FILE.part resumes with the record
 * after the last complete line of that file. */
#include "base/min_max.h"
#include "esk/cli/interrupt.h"
#include "esk/cli/lines.h"
#include "esk/cli/random.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/commands/export_private.h"
#include "esk/commands/open_transactions.h"
#include "esk/commands/unreadable.h"
#include "esk/http/retry.h"
#include "esk/output/file.h"
#include "esk/output/progress.h"
#include "esk/output/record.h"
#include "model/limits.h"
#include "wire/json/copy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* A larger record is exported as base64 even if it is text, since JSON escapes can take six bytes
 * per byte. */
#define TEXT_BYTES_MAX (4 * 1024 * 1024)
#define RECORDS_PER_READ 10000

/* The offsets to export from one partition, from `start` (inclusive) to `end` (exclusive). `next`
 * is the first offset that is not exported yet. */
struct range {
    uint64_t start;
    uint64_t next;
    uint64_t end;
    uint64_t kept_ms; /* The timestamp of the partition's last record in FILE.part. */
};

struct exporter {
    struct esk_session *session;
    struct esk_retry retry;
    struct esk_progress progress; /* The progress display, whose unit of work is offsets. */
    const char *topic;
    struct esk_output_file file;
    struct esk_buffer lines; /* Output that is not written yet. */
    struct esk_arena arena;
    /* Holds the records, while requests for schemas may overwrite the session's document. */
    struct esk_json_document *document;
    struct eski_export_schemas schemas;
    struct range *ranges; /* ESK_TOPIC_PARTITIONS_MAX entries */
    size_t range_count;
    struct esk_buffer blocked; /* The partitions in which an open transaction hides records. */
    uint64_t records;
    uint64_t done;       /* The number of offsets exported. */
    uint64_t bytes;      /* Bytes written by this run. */
    bool is_unconfirmed; /* No leader has confirmed the end offsets in the first line. */
    char *stale_path;    /* nullptr unless the export gets this name instead of FILE. */
};

/* Sets each partition's range of offsets to export from a topic's description. Returns false if a
 * new range ends after the range that it replaces. */
static bool take_ranges(struct exporter *exporter, const struct esk_json_value *topic) {
    struct esk_json_iterator each = esk_json_field_elements(topic, "partitions");
    struct esk_json_value partition;
    bool is_within = true;
    exporter->range_count = 0;
    while (exporter->range_count < ESK_TOPIC_PARTITIONS_MAX &&
           esk_json_next_element(&each, &partition)) {
        struct range *range = &exporter->ranges[exporter->range_count++];
        uint64_t start = esk_json_field_number(&partition, "start_offset");
        struct esk_json_value stable;
        /* Without a leader, no transaction can end. */
        bool ends_early =
            exporter->is_unconfirmed && esk_json_find(&partition, "stable_offset", &stable);
        uint64_t end =
            esk_json_field_number(&partition, ends_early ? "stable_offset" : "high_watermark");
        is_within = is_within && end <= range->end;
        *range = (struct range){.start = start, .next = start, .end = end};
    }
    return is_within;
}

/* Appends a line's field with the carried schemas from the index `first` onwards. */
static void write_schemas(struct exporter *exporter, size_t first) {
    size_t start = exporter->lines.size;
    esk_buffer_append_text(&exporter->lines, ",\"schemas\":");
    esk_schema_list_write(&exporter->schemas.carried, first, &exporter->lines);
    if (exporter->lines.size >= ESK_LINE_BYTES_MAX) {
        exporter->lines.size = start;
        exporter->schemas.is_incomplete = true;
        (void)esk_print_error(0, "the export lacks schemas, because a line may have only %d bytes",
                              ESK_LINE_BYTES_MAX);
    }
}

static bool validates_values(const struct esk_json_value *topic) {
    struct esk_json_value config;
    struct esk_slice mode = esk_json_find(topic, "config", &config)
                                ? esk_json_field_text(&config, "schema_validation")
                                : esk_slice(nullptr, 0);
    return mode.size > 0 && !esk_slice_equal(mode, esk_slice_text("off"));
}

/* Completes the first line of a new export. The schemas are read after the end offsets, so they
 * include those of every exported record. */
static int finish_head(struct exporter *exporter) {
    int code = eski_export_schemas_fetch(&exporter->schemas);
    write_schemas(exporter, 0);
    esk_buffer_append_text(&exporter->lines,
                           exporter->is_unconfirmed ? ",\"unconfirmed\":true}\n" : "}\n");
    return code;
}

/* Fetches the topic's description and begins the first line of a new export. */
static int describe(struct exporter *exporter) {
    struct esk_json_value root;
    char *path = esk_path("/topics/", exporter->topic, "");
    int code = esk_retry_call(&exporter->retry, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    if (code == ESK_EXIT_DONE) {
        exporter->is_unconfirmed = exporter->session->client.answer.is_unconfirmed;
        (void)take_ranges(exporter, &root);
        esk_blocked_partitions_read(&root, &exporter->blocked);
        esk_buffer_format(&exporter->lines,
                          "{\"" ESKI_EXPORT_HEAD "\":%d,\"id\":\"%016" PRIx64 "\",\"topic\":",
                          ESKI_EXPORT_VERSION, esk_random_id());
        struct esk_json_writer writer = esk_json_writer(&exporter->lines);
        esk_json_copy(&writer, &root, ESK_JSON_AS_READ);
        exporter->schemas.expects_ids = validates_values(&root);
    }
    return code;
}

static int await_transactions(struct exporter *exporter) {
    const uint64_t deadline_ms =
        esk_steady_ms() + esk_arguments_number(exporter->session->arguments, "wait");
    if (exporter->is_unconfirmed) {
        return ESK_EXIT_DONE;
    }
    int code = esk_blocked_partitions_await(&exporter->retry, exporter->topic, deadline_ms,
                                            &exporter->blocked);
    if (code == ESK_EXIT_DONE && exporter->blocked.size > 0) {
        (void)esk_blocked_partitions_warn(exporter->session, exporter->topic, &exporter->blocked,
                                          "exported");
        return esk_print_error(ESK_EXIT_FAILED, "no export was made; --wait allows more time");
    }
    return code;
}

static int consume(struct exporter *exporter, uint64_t partition, uint64_t offset,
                   unsigned records_max, struct esk_json_value *root) {
    char query[128];
    snprintf(query, sizeof(query),
             "/consume?partition=%" PRIu64 "&offset=%" PRIu64
             "&max_records=%u&encoding=base64&mark_empty=1",
             partition, offset, records_max);
    char *path = esk_path("/topics/", exporter->topic, query);
    struct esk_json_document *usual = exporter->session->document;
    exporter->session->document = exporter->document;
    int code = esk_retry_call(&exporter->retry, "GET", path, esk_slice(nullptr, 0), root);
    exporter->session->document = usual;
    free(path);
    if (code != ESK_EXIT_DONE) {
        esk_explain_unreadable(&exporter->session->client.answer, exporter->topic, partition,
                               offset);
    }
    return code;
}

/* --- Resuming an export from FILE.part --- */

static bool take_old_head(struct exporter *exporter, const struct esk_json_value *head) {
    struct esk_json_value topic;
    exporter->is_unconfirmed = esk_json_find(head, "unconfirmed", &topic);
    return esk_json_field_number(head, ESKI_EXPORT_HEAD) == ESKI_EXPORT_VERSION &&
           esk_json_find(head, "topic", &topic) &&
           esk_slice_equal(esk_json_field_text(&topic, "name"), esk_slice_text(exporter->topic)) &&
           take_ranges(exporter, &topic) &&
           esk_schema_list_read(&exporter->schemas.carried, head, nullptr) == ESK_OK;
}

static bool take_old_record(struct exporter *exporter, const struct esk_json_value *record) {
    struct esk_json_value value;
    uint64_t partition = esk_json_field_number(record, "partition");
    if (partition >= exporter->range_count || !esk_json_find(record, "value", &value)) {
        return false;
    }
    exporter->ranges[partition].next = esk_json_field_number(record, "offset") + 1;
    exporter->ranges[partition].kept_ms = esk_json_field_number(record, "timestamp_ms");
    exporter->records++;
    return true;
}

/* The last line must also carry the schemas that the kept records name. */
static int note_old_record(struct exporter *exporter, const struct esk_json_value *object) {
    struct esk_tool_record record;
    struct esk_error error;
    esk_arena_reset(&exporter->arena);
    return esk_tool_record_read(object, false, &exporter->arena, &record, &error) == ESK_OK
               ? eski_export_schemas_note(&exporter->schemas, &record)
               : ESK_EXIT_DONE;
}

static int refuse_part(const struct exporter *exporter) {
    if (exporter->session->is_unconfirmed) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "%s may hold records that this replica lacks; keep it, and resume "
                               "when a majority of the replicas is up",
                               exporter->file.part_path);
    }
    return esk_print_error(
        ESK_EXIT_FAILED,
        "%s is not the beginning of an export of this topic; remove it, or name another file",
        exporter->file.part_path);
}

/* Checks that FILE.part came from this topic and not from a recreated topic or another broker's
 * topic of the same name. Compares the timestamp of the last exported record, if the partition
 * still has that record. */
static int check_origin(struct exporter *exporter, size_t partition) {
    const struct range *range = &exporter->ranges[partition];
    struct esk_json_value root;
    struct esk_json_value record;
    if (range->next == range->start) {
        return ESK_EXIT_DONE;
    }
    int code = consume(exporter, partition, range->next - 1, 1, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_json_iterator each = esk_json_field_elements(&root, "records");
    bool differs = esk_json_next_element(&each, &record) &&
                   esk_json_field_number(&record, "offset") == range->next - 1 &&
                   esk_json_field_number(&record, "timestamp_ms") != range->kept_ms;
    return differs ? refuse_part(exporter) : ESK_EXIT_DONE;
}

static int resume(struct exporter *exporter) {
    const char *path = exporter->file.part_path;
    struct esk_lines lines;
    struct esk_slice line;
    struct esk_json_value root;
    struct esk_error error;
    uint64_t kept = 0;
    esk_lines_init(&lines, &path, 1);
    lines.keeps_bytes = true;
    bool is_new = esk_lines_size(&lines) == 0;
    int code = ESK_EXIT_DONE;
    while (code == ESK_EXIT_DONE && esk_lines_next(&lines, true, &line, &error) == ESK_LINES_LINE &&
           lines.position > kept + line.size && /* The line has its line feed. */
           esk_json_document_parse(exporter->document, line, &root, &error) == ESK_OK &&
           (kept ? take_old_record(exporter, &root) : take_old_head(exporter, &root))) {
        if (kept == 0) {
            exporter->schemas.head_count = exporter->schemas.carried.count;
        } else {
            code = note_old_record(exporter, &root);
        }
        kept = lines.position;
    }
    esk_lines_fini(&lines);
    if (is_new) {
        return ESK_EXIT_DONE;
    }
    code = kept == 0 ? refuse_part(exporter) : code;
    for (size_t i = 0; code == ESK_EXIT_DONE && i < exporter->range_count; i++) {
        code = check_origin(exporter, i);
    }
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    exporter->lines.size = 0;
    (void)esk_print_error(0, "resuming after the %" PRIu64 " records of %s", exporter->records,
                          path);
    return esk_output_file_keep(&exporter->file, kept);
}

/* --- Exporting the records --- */

static int write_lines(struct exporter *exporter) {
    int code = esk_output_file_write(&exporter->file, esk_buffer_slice(&exporter->lines));
    exporter->bytes += exporter->lines.size;
    exporter->lines.size = 0;
    return code;
}

static int take_answer(struct exporter *exporter, struct range *range,
                       const struct esk_json_value *root) {
    struct esk_json_iterator each = esk_json_field_elements(root, "records");
    struct esk_json_value element;
    uint64_t next = esk_json_field_number(root, "next_offset");
    if (next <= range->next) {
        return esk_print_error(ESK_EXIT_FAILED, "%s ends earlier than it did: %s", exporter->topic,
                               exporter->session->client.answer.is_unconfirmed
                                   ? "the remaining replica lacks records"
                                   : "the topic was recreated, so export it into a new file");
    }
    esk_arena_reset(&exporter->arena);
    while (esk_json_next_element(&each, &element)) {
        struct esk_tool_record record;
        struct esk_error error;
        if (esk_tool_record_read(&element, true, &exporter->arena, &record, &error) != ESK_OK) {
            return esk_print_error(ESK_EXIT_FAILED, "the broker's answer is invalid: %s",
                                   error.text);
        }
        if ((uint64_t)record.offset < range->end) {
            bool is_text =
                esk_tool_record_size(&record) <= TEXT_BYTES_MAX && esk_tool_record_is_text(&record);
            esk_tool_record_line(&record, !is_text, &exporter->lines);
            exporter->records++;
            int code = eski_export_schemas_note(&exporter->schemas, &record);
            if (code != ESK_EXIT_DONE) {
                return code;
            }
        }
    }
    next = ESK_MIN(next, range->end);
    exporter->done += next - range->next;
    range->next = next;
    return write_lines(exporter);
}

/* A read passes deleted records silently. It also passes compacted and aborted ones, so only the
 * log start can tell what a gap at the beginning of a response means. */
static int check_not_deleted(struct exporter *exporter, size_t partition,
                             const struct esk_json_value *response) {
    const struct range *range = &exporter->ranges[partition];
    struct esk_json_iterator each = esk_json_field_elements(response, "records");
    struct esk_json_value element, root;
    const uint64_t gap_end = esk_json_next_element(&each, &element)
                                 ? esk_json_field_number(&element, "offset")
                                 : esk_json_field_number(response, "next_offset");
    if (gap_end <= range->next) {
        return ESK_EXIT_DONE;
    }
    char *path = esk_path("/topics/", exporter->topic, "?partial=true");
    const int code = esk_retry_call(&exporter->retry, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    uint64_t start = 0;
    for (each = esk_json_field_elements(&root, "partitions");
         esk_json_next_element(&each, &element);) {
        if (esk_json_field_number(&element, "partition") == partition) {
            start = esk_json_field_number(&element, "start_offset");
        }
    }
    if (start <= range->next) {
        return ESK_EXIT_DONE;
    }
    const uint64_t skipped_end = ESK_MIN(gap_end, range->end);
    const bool is_allowed = esk_arguments_number(exporter->session->arguments, "allow-deleted");
    return esk_print_error(is_allowed ? ESK_EXIT_DONE : ESK_EXIT_FAILED,
                           "%s/%zu: offsets %" PRIu64 " to %" PRIu64
                           " were deleted before they could be exported%s",
                           exporter->topic, partition, range->next, ESK_MIN(start, skipped_end) - 1,
                           is_allowed ? "" : "; add --allow-deleted to export the other records");
}

static int copy_partition(struct exporter *exporter, size_t partition) {
    struct range *range = &exporter->ranges[partition];
    int code = ESK_EXIT_DONE;
    while (code == ESK_EXIT_DONE && range->next < range->end) {
        struct esk_json_value root;
        code = consume(exporter, partition, range->next, RECORDS_PER_READ, &root);
        code = code == ESK_EXIT_DONE ? check_not_deleted(exporter, partition, &root) : code;
        code = code == ESK_EXIT_DONE ? take_answer(exporter, range, &root) : code;
        code = esk_interrupted() ? ESK_EXIT_FAILED : code;
        esk_progress_show(&exporter->progress, exporter->done, exporter->records, exporter->bytes);
    }
    return code;
}

static bool is_unwanted(const struct exporter *exporter) {
    return exporter->is_unconfirmed &&
           !esk_arguments_number(exporter->session->arguments, "allow-stale");
}

/* A stale copy that nobody asked for must not replace an earlier export, which may have more. */
static int finish_file(struct exporter *exporter) {
    struct esk_output_file *file = &exporter->file;
    if (is_unwanted(exporter) && file->part_path != nullptr && access(file->path, F_OK) == 0) {
        file->path = exporter->stale_path = esk_text_format("%s.stale", file->path);
    }
    return esk_output_file_finish(file);
}

static int copy_all(struct exporter *exporter) {
    struct esk_session *session = exporter->session;
    uint64_t total = 0;
    for (size_t i = 0; i < exporter->range_count; i++) {
        total += exporter->ranges[i].end - exporter->ranges[i].start;
        exporter->done += exporter->ranges[i].next - exporter->ranges[i].start;
    }
    exporter->progress = esk_progress_begin(session->shows_progress, exporter->done, total);
    esk_interrupt_begin();
    int code = write_lines(exporter);
    for (size_t i = 0; code == ESK_EXIT_DONE && i < exporter->range_count; i++) {
        code = copy_partition(exporter, i);
    }
    uint64_t id_max = 0;
    code = code == ESK_EXIT_DONE ? eski_export_schemas_complete(&exporter->schemas, &id_max) : code;
    esk_buffer_format(&exporter->lines, "{\"" ESKI_EXPORT_END "\":%" PRIu64, exporter->records);
    if (id_max > 0) {
        esk_buffer_format(&exporter->lines, ",\"" ESKI_EXPORT_ID_MAX "\":%" PRIu64, id_max);
    }
    if (exporter->schemas.carried.count > exporter->schemas.head_count) {
        write_schemas(exporter, exporter->schemas.head_count);
    }
    esk_buffer_append_text(&exporter->lines, "}\n");
    code = code == ESK_EXIT_DONE ? write_lines(exporter) : code;
    code = code == ESK_EXIT_DONE ? finish_file(exporter) : code;
    if (code != ESK_EXIT_DONE) {
        return esk_print_error(code, "the export is incomplete%s",
                               exporter->file.part_path ? "; run the same command again to resume"
                                                        : "");
    }
    uint64_t left_out =
        esk_blocked_partitions_warn(session, exporter->topic, &exporter->blocked, "exported");
    if (session->is_json) {
        esk_buffer_format(&session->out, "{\"records\":%" PRIu64, exporter->records);
        if (left_out > 0) {
            esk_buffer_format(&session->out, ",\"offsets_behind_transactions\":%" PRIu64, left_out);
        }
        esk_buffer_append_text(&session->out,
                               exporter->is_unconfirmed ? ",\"unconfirmed\":true}\n" : "}\n");
    } else {
        esk_buffer_format(&session->out, "%" PRIu64 " record%s exported%s\n", exporter->records,
                          exporter->records == 1 ? "" : "s",
                          exporter->is_unconfirmed ? ", up to an unconfirmed end" : "");
    }
    return esk_output_file_report(&exporter->file, session);
}

/* The file is kept in these cases, because it may be all that can be saved. */
static int check_complete(const struct exporter *exporter) {
    if (exporter->schemas.is_incomplete &&
        !esk_arguments_number(exporter->session->arguments, "allow-missing-schemas")) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "the export in '%s' lacks schemas; repeat it with a key that may "
                               "read them, or accept it with --allow-missing-schemas",
                               exporter->file.path);
    }
    if (is_unwanted(exporter)) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "the export in '%s' may lack acknowledged records; repeat it when a majority of the "
            "replicas is up, or accept it with --allow-stale. If the other nodes are lost, "
            "docs/guides/recovery.md can rescue more",
            exporter->file.path);
    }
    return ESK_EXIT_DONE;
}

int esk_topic_export(struct esk_session *session) {
    struct exporter exporter = {
        .session = session,
        .retry = esk_retry_of(session),
        .topic = session->arguments->arguments[0],
        .document = esk_json_document_create(),
        .ranges = esk_alloc_zeroed(ESK_TOPIC_PARTITIONS_MAX, sizeof(struct range)),
    };
    esk_buffer_init(&exporter.lines);
    esk_arena_init(&exporter.arena, 0);
    eski_export_schemas_init(&exporter.schemas, &exporter.retry, exporter.topic);
    if (eski_has_csv_name(session->arguments->arguments[1])) {
        (void)esk_print_error(0,
                              "an export is JSON Lines, whatever its name; for CSV, use: esk "
                              "consume %s --csv --decode > %s",
                              exporter.topic, session->arguments->arguments[1]);
    }
    int code = describe(&exporter);
    code = code == ESK_EXIT_DONE ? await_transactions(&exporter) : code;
    if (code == ESK_EXIT_DONE) {
        code = esk_output_file_open(&exporter.file, session->arguments->arguments[1], 0600);
        code = code == ESK_EXIT_DONE && exporter.file.part_path ? resume(&exporter) : code;
        bool is_new = exporter.lines.size > 0;
        code = code == ESK_EXIT_DONE && is_new ? finish_head(&exporter) : code;
        code = code == ESK_EXIT_DONE ? copy_all(&exporter) : code;
        code = code == ESK_EXIT_DONE ? check_complete(&exporter) : code;
        esk_output_file_close(&exporter.file, true);
    }
    eski_export_schemas_fini(&exporter.schemas);
    esk_json_document_destroy(exporter.document);
    esk_arena_fini(&exporter.arena);
    esk_buffer_fini(&exporter.lines);
    esk_buffer_fini(&exporter.blocked);
    free(exporter.ranges);
    free(exporter.stale_path);
    return code;
}
