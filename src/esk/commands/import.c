/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk topic import`. The file is read twice: first to validate it and compute its
 * digest, then to send it. The producer id is derived from the digest, and a record's sequence is
 * its position in its partition. Both are the same in every run on the same content, so the broker
 * deduplicates the records of an earlier run. The schemas are settled between the two passes.
 *
 * If the first pass finds that a produce accepts each record as it stands, the second pass copies
 * the lines without parsing them. */
#include "base/hash.h"
#include "base/list.h"
#include "base/min_max.h"
#include "esk/cli/text.h"
#include "esk/commands/commands.h"
#include "esk/commands/export_private.h"
#include "esk/commands/produce/produce_private.h"
#include "model/limits.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#define NO_EXPORT "this is not the beginning of an export"
#define CHANGED "the file changed while it was imported"
/* A longer line may need base64, because its escapes could exceed the limit of a request. */
#define VERBATIM_BYTES_MAX (512 * 1024)

struct importer {
    struct eski_produce_state producer;
    enum { AT_HEAD, AT_RECORDS, AT_END } place;
    char *own_topic; /* The topic named in the file. */
    struct eski_import_schemas schemas;
    struct eski_import_topic topic;
    /* The options of `esk produce` for a file that is no export; nullptr if none would fit. */
    const char *produce_options;
    /* The target topic has the partition count and partitioner of the exported topic. */
    bool keeps_partitions;
    uint64_t records;      /* The number of records read so far. */
    uint64_t total;        /* The number of records in the file, from the first pass. */
    uint64_t digest;       /* The digest of the lines read so far. */
    uint64_t whole_digest; /* The digest of the whole file, from the first pass. */
    bool is_checked;       /* The first pass, which validates the file, is complete. */
    bool needs_parsing;    /* A produce would not accept some line as it stands. */
    FILE *copy;            /* A temporary copy of input that cannot be read twice. */
};

static int refuse_line(const struct eski_produce_state *producer, const char *why) {
    return esk_print_error(ESK_EXIT_FAILED, "%s, line %" PRIu64 ": %s",
                           esk_lines_name(&producer->lines), producer->lines.number, why);
}

static bool has_word(struct esk_slice text, const char *word) {
    return text.size > 0 && memmem(text.data, text.size, word, strlen(word)) != nullptr;
}

/* The broker validates a record before it looks for duplicates, so a topic that got its validation
 * after this import would refuse a repeated run. Only an admin key can see that nothing is left. */
static int prepare_for_validation(struct importer *importer) {
    struct eski_produce_state *producer = &importer->producer;
    struct esk_json_value root, row, partition;
    bool is_complete = false;
    int code = esk_schema_list_call(&importer->schemas.registry, "GET", "/admin/producers",
                                    esk_slice(nullptr, 0), &root);
    struct esk_json_iterator rows = esk_json_field_elements(&root, "producers");
    while (!is_complete && esk_json_next_element(&rows, &row)) {
        struct esk_json_iterator each = esk_json_field_elements(&row, "partitions");
        uint64_t count = 0;
        while (esk_json_next_element(&each, &partition)) {
            count += esk_json_field_number(&partition, "last_sequence") + 1;
        }
        is_complete =
            count == importer->total && esk_slice_equal(esk_json_field_text(&row, "producer_id"),
                                                        esk_slice_text(producer->producer_id));
    }
    for (uint32_t i = 0; is_complete && i < producer->route.partition_count; i++) {
        producer->destinations[i].known_below = INT64_MAX;
    }
    return code == ESK_EXIT_DONE && !is_complete ? eski_import_schemas_revive(&importer->schemas)
                                                 : code;
}

static int open_topic(struct importer *importer, const struct esk_json_value *config) {
    struct eski_produce_state *producer = &importer->producer;
    struct eski_topic_route *route = &producer->route;
    struct esk_json_value root;
    int code = eski_import_topic_open(&importer->topic, &root);
    code = code == ESK_EXIT_DONE ? eski_produce_take_route(producer, &root) : code;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    route->is_fixed = true;
    importer->keeps_partitions = route->partition_count == importer->topic.partition_count &&
                                 route->partitioner >= 0 &&
                                 route->partitioner == eski_produce_partitioner(config);
    producer->request.is_verbatim =
        importer->keeps_partitions && !importer->needs_parsing && importer->schemas.digest == 0;
    /* The producer id includes the partition count, because with another count the same sequences
     * would denote different records. Rewritten schema ids make different records too. */
    snprintf(producer->producer_id, sizeof(producer->producer_id),
             "esk-import-%016" PRIx64 "-%08" PRIx32 "-%" PRIu32,
             importer->whole_digest ^ importer->schemas.digest,
             esk_fnv1a32(producer->topic, strlen(producer->topic)),
             producer->route.partition_count);
    return eski_topic_validates(&root) ? prepare_for_validation(importer) : code;
}

static int take_schemas(struct importer *importer, const struct esk_json_value *line) {
    struct esk_error error;
    return importer->is_checked ||
                   esk_schema_list_read(&importer->schemas.carried, line, &error) == ESK_OK
               ? ESK_EXIT_DONE
               : refuse_line(&importer->producer, error.text);
}

static int check_head(struct importer *importer, const struct esk_json_value *head,
                      struct esk_slice name, const struct esk_json_value *config) {
    struct eski_produce_state *producer = &importer->producer;
    struct eski_import_schemas *schemas = &importer->schemas;
    const struct esk_slice by_type = esk_slice_text("record_name");
    struct esk_json_value list;
    importer->own_topic = esk_text_format("%.*s", (int)name.size, (const char *)name.data);
    producer->topic = *producer->topic ? producer->topic : importer->own_topic;
    schemas->old_topic = importer->own_topic;
    schemas->topic = producer->topic;
    schemas->path = producer->lines.paths[0];
    schemas->is_old_export = !esk_json_find(head, "schemas", &list);
    schemas->uses_record_names =
        esk_slice_equal(esk_json_field_text(config, "subject_name_strategy"), by_type) ||
        esk_slice_equal(esk_json_field_text(config, "key_subject_name_strategy"), by_type);
    return take_schemas(importer, head);
}

static int take_head(struct importer *importer, const struct esk_json_value *head) {
    struct eski_produce_state *producer = &importer->producer;
    struct esk_json_value topic;
    struct esk_json_value partitions;
    struct esk_json_value config;
    struct esk_slice id = esk_json_field_text(head, "id");
    uint64_t version = esk_json_field_number(head, ESKI_EXPORT_HEAD);
    if (version > ESKI_EXPORT_VERSION) {
        return refuse_line(producer,
                           "the export was written by a later version of esk; upgrade esk");
    }
    if (version == 0 || id.size == 0 || id.size > 32 || !esk_json_find(head, "topic", &topic) ||
        !esk_json_field_text(&topic, "name").size ||
        !esk_json_find(&topic, "partitions", &partitions) ||
        !esk_json_find(&topic, "config", &config)) {
        return refuse_line(producer, NO_EXPORT);
    }
    importer->place = AT_RECORDS;
    if (!importer->is_checked) {
        return check_head(importer, head, esk_json_field_text(&topic, "name"), &config);
    }
    struct esk_json_value mark;
    if (esk_json_find(head, "unconfirmed", &mark)) {
        (void)esk_print_error(ESK_EXIT_DONE,
                              "this export may lack records: no leader had confirmed its end");
    }
    const bool is_retention_chosen = !esk_json_find(&topic, "retention_chosen", &mark) ||
                                     mark.type != ESK_JSON_BOOL || mark.boolean;
    eski_import_topic_init(&importer->topic, &producer->retry, producer->topic, id,
                           esk_json_count(&partitions), &config, is_retention_chosen);
    return open_topic(importer, &config);
}

static int take_end(struct importer *importer, const struct esk_json_value *end) {
    struct esk_json_value list;
    uint64_t count = esk_json_field_number(end, ESKI_EXPORT_END);
    bool has_schemas = esk_json_find(end, "schemas", &list);
    importer->place = AT_END;
    importer->total = count;
    importer->schemas.id_max = esk_json_field_number(end, ESKI_EXPORT_ID_MAX);
    importer->schemas.is_old_export &= !has_schemas;
    if (count == importer->records) {
        return take_schemas(importer, end);
    }
    return esk_print_error(ESK_EXIT_FAILED,
                           "%s has %" PRIu64 " records, and its last line says %" PRIu64
                           "; if it was filtered on purpose, make that line {\"" ESKI_EXPORT_END
                           "\":%" PRIu64 "%s}",
                           esk_lines_name(&importer->producer.lines), importer->records, count,
                           importer->records, has_schemas ? ",\"schemas\":..." : "");
}

static const char *copy_folder(void) {
    const char *folder = getenv("TMPDIR");
    return folder && *folder ? folder : "/var/tmp"; /* /tmp is often held in memory. */
}

static int fail_copy(void) {
    struct esk_error error;
    esk_error_set_errno(&error, ESK_ERR_IO, errno, "cannot copy the input to %s", copy_folder());
    return esk_print_error(ESK_EXIT_FAILED, "%s; set TMPDIR, or import a file", error.text);
}

static int open_copy(struct importer *importer) {
    char *path = esk_text_format("%s/esk-import-XXXXXX", copy_folder());
    int fd = mkstemp(path);
    importer->copy = fd >= 0 && unlink(path) == 0 ? fdopen(fd, "w") : nullptr;
    int code = importer->copy ? ESK_EXIT_DONE : fail_copy();
    free(path);
    return code;
}

bool eski_has_csv_name(const char *path) {
    const char *dot = strrchr(path, '.');
    return dot != nullptr && (strcasecmp(dot, ".csv") == 0 || strcasecmp(dot, ".tsv") == 0);
}

/* Returns the options with which `esk produce` reads a file that begins with this line, or nullptr
 * for an export, even a damaged one. `root` is nullptr unless the line is JSON. */
static const char *options_for(struct esk_slice line, const struct esk_json_value *root) {
    struct esk_json_value value;
    if (has_word(line, ESKI_EXPORT_HEAD)) {
        return nullptr;
    }
    if (root != nullptr && root->type == ESK_JSON_OBJECT) {
        return esk_json_find(root, "value", &value) && esk_json_find(root, "key", &value)
                   ? " --records"
                   : "";
    }
    if (line.size >= 4 && memcmp(line.data, "PK\3\4", 4) == 0) {
        return " --csv"; /* That command says how to convert a workbook. */
    }
    bool has_cells = has_word(line, ",") || has_word(line, ";") || has_word(line, "\t");
    return root == nullptr && has_cells && line.data[0] != '{' && line.data[0] != '[' ? " --csv"
                                                                                      : "";
}

static void point_to_produce(const struct importer *importer) {
    const struct eski_produce_state *producer = &importer->producer;
    const char *options =
        eski_has_csv_name(producer->lines.paths[0]) ? " --csv" : importer->produce_options;
    if (options != nullptr) {
        (void)esk_print_error(
            0, "this command reads only exports; for %s, use: esk produce %s%s %s",
            strcmp(options, " --csv") == 0 ? "CSV" : "one record on each line",
            *producer->topic ? producer->topic : "TOPIC", options, producer->lines.paths[0]);
    }
}

/* Removes a label and the digits behind it from the line's beginning. */
static bool cut_number(struct esk_slice *line, const char *label, int64_t *number) {
    const size_t first = strlen(label);
    size_t at = first;
    if (line->size < first || memcmp(line->data, label, first) != 0) {
        return false;
    }
    for (*number = 0; at < ESK_MIN(line->size, first + 18) && isdigit(line->data[at]); at++) {
        *number = *number * 10 + (line->data[at] - '0');
    }
    *line = esk_slice(line->data + at, line->size - at);
    return at > first && line->size > 1 && line->data[0] == ',';
}

/* Reads a line that begins as an export writes it. The record's value becomes the JSON text of the
 * fields behind the partition and the offset. */
static bool split_line(struct esk_slice line, struct esk_tool_record *record) {
    int64_t offset;
    *record = ESK_TOOL_RECORD_EMPTY;
    if (!cut_number(&line, "{\"partition\":", &record->partition) ||
        !cut_number(&line, ",\"offset\":", &offset) || line.data[line.size - 1] != '}') {
        return false;
    }
    record->value = esk_slice(line.data + 1, line.size - 2);
    return true;
}

/* Returns whether the line's other fields are a timestamp, and a key, a value and headers as text.
 * `record` is what has been read from the line. */
static bool can_stay_verbatim(struct esk_slice line, const struct esk_json_value *root,
                              const struct esk_tool_record *record) {
    struct esk_tool_record split;
    struct esk_json_value field;
    const size_t count =
        5 + (esk_json_find(root, "headers", &field) && field.type == ESK_JSON_OBJECT);
    return line.size <= VERBATIM_BYTES_MAX && split_line(line, &split) &&
           esk_json_count(root) == count && record->timestamp_ms >= 0 &&
           esk_json_find(root, "key", &field) && esk_json_find(root, "value", &field);
}

static int take_line(struct eski_produce_state *producer, struct esk_slice line) {
    struct importer *importer = ESK_CONTAINER(producer, struct importer, producer);
    struct esk_json_value root;
    struct esk_json_value count;
    struct esk_tool_record record;
    struct esk_error error;
    if (importer->copy && !importer->is_checked &&
        (fwrite(line.data, 1, line.size, importer->copy) != line.size ||
         fputc('\n', importer->copy) == EOF)) {
        return fail_copy();
    }
    if (esk_text_is_blank(line)) {
        return ESK_EXIT_DONE;
    }
    importer->digest = esk_hash128(line.data, line.size, importer->digest).low;
    if (importer->place == AT_END) {
        return refuse_line(producer, "it comes after the end of the export");
    }
    if (producer->request.is_verbatim && importer->records < importer->total) {
        importer->records++;
        return split_line(line, &record) ? eski_produce_add(producer, &record)
                                         : refuse_line(producer, CHANGED);
    }
    bool is_json = esk_json_document_parse(producer->document, line, &root, &error) == ESK_OK;
    if (importer->place == AT_HEAD) {
        importer->produce_options = options_for(line, is_json ? &root : nullptr);
    }
    if (!is_json) {
        bool is_other = importer->place == AT_HEAD && importer->produce_options != nullptr;
        return refuse_line(producer, is_other ? NO_EXPORT : error.text);
    }
    if (importer->place == AT_HEAD) {
        return take_head(importer, &root);
    }
    if (esk_json_find(&root, ESKI_EXPORT_END, &count)) {
        return take_end(importer, &root);
    }
    if (esk_tool_record_read(&root, false, &producer->arena, &record, &error) != ESK_OK) {
        return refuse_line(producer, error.text);
    }
    importer->records++;
    if (!importer->is_checked) {
        importer->needs_parsing =
            importer->needs_parsing || !can_stay_verbatim(line, &root, &record);
        eski_import_schemas_note(&importer->schemas, &record);
        return ESK_EXIT_DONE;
    }
    if (producer->request.is_verbatim) {
        return refuse_line(producer, CHANGED);
    }
    eski_import_schemas_rewrite(&importer->schemas, &record, &producer->arena);
    record.offset = importer->keeps_partitions ? -1 : record.offset;
    return eski_produce_add(producer, &record);
}

static int check_file(struct importer *importer) {
    struct eski_produce_state *producer = &importer->producer;
    const struct esk_lines *lines = &producer->lines;
    bool can_reopen = strcmp(lines->paths[0], "-") != 0 && esk_lines_size(lines) > 0;
    int code = can_reopen ? ESK_EXIT_DONE : open_copy(importer);
    code = code == ESK_EXIT_DONE ? eski_produce_run(producer) : code;
    if (code != ESK_EXIT_DONE && importer->place == AT_HEAD) {
        point_to_produce(importer);
    }
    if (code != ESK_EXIT_DONE || importer->place == AT_END) {
        return code;
    }
    return importer->place == AT_HEAD
               ? esk_print_error(ESK_EXIT_FAILED, "%s is empty", esk_lines_name(lines))
               : refuse_line(producer, "the export is truncated here; a complete one ends with the "
                                       "line {\"" ESKI_EXPORT_END "\":COUNT}");
}

/* The broker remembers the sequences of an earlier run even after their records are deleted. Their
 * offsets are unknown, so a partition that has deleted anything may lack them. That is certain if
 * it has too few offsets left, and is assumed if this run has written nothing. */
static int check_earlier_records(struct importer *importer) {
    struct eski_produce_state *producer = &importer->producer;
    struct esk_json_value root, row;
    if (producer->known == 0) {
        return ESK_EXIT_DONE;
    }
    const int code = eski_import_topic_open(&importer->topic, &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    for (struct esk_json_iterator each = esk_json_field_elements(&root, "partitions");
         esk_json_next_element(&each, &row);) {
        const uint64_t partition = esk_json_field_number(&row, "partition");
        const struct eski_destination *sent =
            &producer->destinations[partition % ESK_TOPIC_PARTITIONS_MAX];
        const uint64_t count = (uint64_t)sent->next_sequence;
        const uint64_t start = esk_json_field_number(&row, "start_offset");
        const bool has_too_few = esk_json_field_number(&row, "high_watermark") - start < count;
        if (start > 0 && count > sent->records && (has_too_few || producer->records == 0)) {
            return esk_print_error(
                ESK_EXIT_FAILED,
                "%s/%" PRIu64 " %s records that an earlier run imported, because its offsets below "
                "%" PRIu64 " are deleted; to import the whole file again, first run: esk producer "
                "forget %s",
                producer->topic, partition, has_too_few ? "lacks" : "may lack", start,
                producer->producer_id);
        }
    }
    return ESK_EXIT_DONE;
}

static int send_file(struct importer *importer) {
    struct eski_produce_state *producer = &importer->producer;
    int fd = -1;
    if (importer->copy) {
        fd = fflush(importer->copy) == 0 ? dup(fileno(importer->copy)) : -1;
        if (fd < 0 || lseek(fd, 0, SEEK_SET) != 0) {
            return fail_copy();
        }
    }
    producer->progress =
        esk_progress_begin(producer->progress.is_shown, 0, producer->lines.position);
    producer->is_at_end = false;
    esk_lines_begin_again(&producer->lines, fd);
    importer->is_checked = true;
    importer->whole_digest = importer->digest;
    importer->digest = importer->records = 0;
    importer->place = AT_HEAD;
    int code = eski_produce_run(producer);
    if (code == ESK_EXIT_DONE && importer->digest != importer->whole_digest) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "%s changed while it was imported, so the topic may have records of "
                               "both versions of the file",
                               esk_lines_name(&producer->lines));
    }
    code = code == ESK_EXIT_DONE ? eski_import_topic_finish(&importer->topic) : code;
    if (code != ESK_EXIT_DONE && (producer->records || importer->topic.is_unfinished)) {
        (void)esk_print_error(
            code, "the import is incomplete%s; run the same command again to resume",
            importer->topic.is_unfinished ? ", and the topic lacks its validation" : "");
    }
    return code;
}

int esk_topic_import(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    struct importer importer = {0};
    struct eski_produce_state *producer = &importer.producer;
    eski_produce_init(producer, session, &arguments->arguments[arguments->count - 1], 1);
    producer->topic = arguments->count > 1 ? arguments->arguments[0] : "";
    producer->take_line = take_line;
    producer->is_resumable = producer->is_import = true;
    importer.schemas.carried.retry = importer.schemas.registry.retry = &producer->retry;
    int code = check_file(&importer);
    if (code == ESK_EXIT_DONE) {
        code = eski_import_schemas_reconcile(&importer.schemas);
    }
    if (code == ESK_EXIT_DONE) {
        code = send_file(&importer);
    }
    if (code == ESK_EXIT_DONE) {
        code = check_earlier_records(&importer);
    }
    if (importer.copy) {
        (void)fclose(importer.copy);
    }
    code = eski_produce_finish(producer, code);
    eski_import_schemas_fini(&importer.schemas);
    eski_import_topic_fini(&importer.topic);
    free(importer.own_topic);
    return code;
}
