/* SPDX-License-Identifier: Apache-2.0 */
/* esk topic import. The producer id comes from the file, and a record's sequence is its number in
 * its partition: the same in every run, so the broker knows how far an earlier one came. */
#include "base/hash.h"
#include "base/list.h"
#include "esk/commands.h"
#include "esk/export_private.h"
#include "esk/produce_private.h"
#include "wire/json/copy.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct importing {
    struct eski_producing producing;
    enum { AT_HEAD, AT_RECORDS, AT_END } place;
    char *own_topic;       /* the file's */
    bool keeps_partitions; /* keys belong where they were */
    bool is_compacted;     /* the topic that is written */
    uint64_t empty_values; /* of records with a key */
    uint64_t records;      /* read so far */
};

static int refuse_line(const struct eski_producing *producing, const char *why) {
    return esk_complain(ESK_EXIT_FAILED, "%s, line %" PRIu64 ": %s",
                        esk_lines_name(&producing->lines), producing->lines.number, why);
}

static int create_topic(struct eski_producing *producing, size_t partition_count,
                        const struct esk_json_value *config) {
    struct esk_buffer body;
    struct esk_json_value root;
    esk_buffer_init(&body);
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "name");
    esk_json_write_text(&writer, producing->topic);
    esk_json_write_key(&writer, "partitions");
    esk_json_write_uint64(&writer, partition_count);
    esk_json_write_key(&writer, "config");
    esk_json_copy(&writer, config, ESK_JSON_AS_READ);
    esk_json_close_object(&writer);
    int code = esk_retry_call(&producing->retry, "POST", "/topics", esk_buffer_slice(&body), &root);
    esk_buffer_fini(&body);
    return code == ESK_EXIT_DONE
               ? code
               : esk_complain(code, "%s is not there, and could not be created", producing->topic);
}

static bool has_word(struct esk_slice text, const char *word) {
    return text.size > 0 && memmem(text.data, text.size, word, strlen(word)) != NULL;
}

static bool is_compacted(const struct esk_json_value *topic) {
    struct esk_json_value config;
    return esk_json_find(topic, "config", &config) &&
           has_word(esk_json_field_text(&config, "cleanup_policy"), "compact");
}

/* Finds the topic, or makes it as the exported one was. */
static int open_topic(struct importing *importing, size_t partition_count,
                      const struct esk_json_value *config) {
    struct eski_producing *producing = &importing->producing;
    struct eski_route *route = &producing->route;
    struct esk_json_value root;
    char *path = esk_path("/topics/", producing->topic, "");
    int code = esk_retry_exchange(&producing->retry, "GET", path, esk_slice(NULL, 0));
    if (code == ESK_EXIT_DONE && producing->session->client.answer.status == 404) {
        code = create_topic(producing, partition_count, config);
    }
    if (code == ESK_EXIT_DONE) {
        code = esk_retry_call(&producing->retry, "GET", path, esk_slice(NULL, 0), &root);
    }
    free(path);
    code = code == ESK_EXIT_DONE ? eski_produce_take_route(producing, &root) : code;
    route->is_fixed = true;
    importing->is_compacted = code == ESK_EXIT_DONE && is_compacted(&root);
    importing->keeps_partitions = route->partition_count == partition_count &&
                                  route->partitioner == eski_produce_partitioner(config);
    return code;
}

static int take_head(struct importing *importing, const struct esk_json_value *head) {
    struct eski_producing *producing = &importing->producing;
    struct esk_json_value topic;
    struct esk_json_value partitions;
    struct esk_json_value config;
    struct esk_slice id = esk_json_field_text(head, "id");
    uint64_t version = esk_json_field_number(head, ESKI_EXPORT_HEAD);
    if (version > ESKI_EXPORT_VERSION) {
        return refuse_line(producing, "the export is of a later version of esk");
    }
    if (version == 0 || id.size == 0 || id.size > 32 || !esk_json_find(head, "topic", &topic) ||
        !esk_json_field_text(&topic, "name").size ||
        !esk_json_find(&topic, "partitions", &partitions) ||
        !esk_json_find(&topic, "config", &config)) {
        return refuse_line(producing, "no export begins so; esk produce takes other files");
    }
    struct esk_slice name = esk_json_field_text(&topic, "name");
    importing->own_topic = esk_text_format("%.*s", (int)name.size, (const char *)name.data);
    producing->topic = *producing->topic ? producing->topic : importing->own_topic;
    importing->place = AT_RECORDS;
    int code = open_topic(importing, esk_json_count(&partitions), &config);
    /* With more partitions the same sequences would mean other records. */
    snprintf(producing->producer_id, sizeof(producing->producer_id),
             "esk-import-%.*s-%08" PRIx32 "-%" PRIu32, (int)id.size, (const char *)id.data,
             esk_fnv1a32(producing->topic, strlen(producing->topic)),
             producing->route.partition_count);
    return code;
}

static int take_line(struct eski_producing *producing, struct esk_slice line) {
    struct importing *importing = ESK_CONTAINER(producing, struct importing, producing);
    struct esk_json_value root;
    struct esk_json_value count;
    struct esk_tool_record record;
    struct esk_error error;
    if (line.size == 0) {
        return ESK_EXIT_DONE;
    }
    if (importing->place == AT_END) {
        return refuse_line(producing, "it stands behind the end of the export");
    }
    if (esk_json_document_parse(producing->document, line, &root, &error) != ESK_OK) {
        return refuse_line(producing, error.text);
    }
    if (importing->place == AT_HEAD) {
        return take_head(importing, &root);
    }
    if (esk_json_find(&root, ESKI_EXPORT_END, &count)) {
        importing->place = AT_END;
        return esk_json_field_number(&root, ESKI_EXPORT_END) == importing->records
                   ? ESK_EXIT_DONE
                   : refuse_line(producing, "the export had another number of records");
    }
    if (esk_tool_record_read(&root, false, &producing->arena, &record, &error) != ESK_OK) {
        return refuse_line(producing, error.text);
    }
    importing->records++;
    importing->empty_values += record.key.data && record.value.data && record.value.size == 0;
    record.offset = importing->keeps_partitions ? -1 : record.offset;
    return eski_produce_gather(producing, &record);
}

int esk_topic_import(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    struct importing importing = {0};
    struct eski_producing *producing = &importing.producing;
    eski_produce_init(producing, session, &arguments->arguments[arguments->count - 1], 1);
    producing->topic = arguments->count > 1 ? arguments->arguments[0] : "";
    producing->take_line = take_line;
    producing->is_resumable = true;
    int code = eski_produce_run(producing);
    if (code == ESK_EXIT_DONE && importing.place != AT_END) {
        code = refuse_line(producing, "the file ends here, and the export does not");
    }
    if (code != ESK_EXIT_DONE && producing->records) {
        (void)esk_complain(code, "the import is not whole; the same command goes on with it");
    }
    if (importing.is_compacted && importing.empty_values > 0) {
        (void)esk_complain(0,
                           "%s is compacted, so empty values became tombstones (%" PRIu64
                           " of them), also those that Kafka's clients wrote as values",
                           producing->topic, importing.empty_values);
    }
    code = eski_produce_finish(producing, code);
    free(importing.own_topic);
    return code;
}
