/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk schema register`, `check`, `list`, `show` and `latest`. */
#include "esk/cli/text.h"
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "model/names.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define SCHEMA_BYTES_MAX (10 * 1024 * 1024) /* The broker's default limit on a request body. */

/* Removes a byte order mark, normalizes line endings, and checks that the schema is non-empty
 * UTF-8. Returns an enum esk_exit. */
static int check_schema(const char *name, struct esk_buffer *text) {
    const char *foreign = esk_text_foreign_encoding(esk_buffer_slice(text));
    if (foreign) {
        return esk_print_error(ESK_EXIT_FAILED, "%s is %s; " ESK_TEXT_SAVE_AS, name, foreign);
    }
    esk_text_clean(text);
    size_t valid = esk_utf8_valid_size(esk_buffer_slice(text));
    if (valid < text->size) {
        unsigned line = 1;
        for (size_t i = 0; i < valid; i++) {
            line += text->data[i] == '\n';
        }
        return esk_print_error(
            ESK_EXIT_FAILED,
            "%s, line %u: it is not UTF-8 (perhaps Windows-1252 or Latin-1); " ESK_TEXT_SAVE_AS,
            name, line);
    }
    for (size_t i = 0; i < text->size; i++) {
        if (!strchr(" \t\n", text->data[i])) {
            return ESK_EXIT_DONE;
        }
    }
    return esk_print_error(ESK_EXIT_FAILED, "%s: it is empty", name);
}

/* Reads a file, or standard input for "-" and nullptr. */
static int read_schema(const char *path, struct esk_buffer *text) {
    bool is_input = !path || strcmp(path, "-") == 0;
    FILE *file = is_input ? stdin : fopen(path, "re");
    const char *name = is_input ? "standard input" : path;
    if (!file) {
        return esk_print_error(ESK_EXIT_FAILED, "%s: %s", name, strerror(errno));
    }
    size_t count;
    do {
        count = fread(esk_buffer_grow(text, 65536), 1, 65536, file);
        text->size += count;
    } while (count && text->size <= SCHEMA_BYTES_MAX);
    bool is_bad = ferror(file);
    if (!is_input) {
        fclose(file);
    }
    if (is_bad || text->size > SCHEMA_BYTES_MAX) {
        return esk_print_error(
            ESK_EXIT_FAILED, "%s: %s", name,
            is_bad ? "it cannot be read; check that it is a file and not a directory"
                   : "it is over 10 MiB, which is too large for a schema");
    }
    return check_schema(name, text);
}

static const struct schema_type {
    const char *name, *label, *extension;
} types[] = {
    /* in the order of the choices of --type */
    {"json_schema", "JSON", ".json"},
    {"avro", "AVRO", ".avsc"},
    {"protobuf", "PROTOBUF", ".proto"},
};

/* Returns the schema type from --type, or else from the file's extension. */
static const struct schema_type *type_of(const struct esk_arguments *arguments) {
    const char *extension = arguments->count > 1 ? strrchr(arguments->arguments[1], '.') : nullptr;
    for (size_t i = 0; extension != nullptr && i < countof(types); i++) {
        if (!esk_arguments_given(arguments, "type") &&
            strcasecmp(extension, types[i].extension) == 0) {
            return &types[i];
        }
    }
    return &types[esk_arguments_number(arguments, "type")];
}

/* Writes NAME=SUBJECT[:VERSION]. A subject may contain colons, so only a number or "latest" after
 * the last colon is a version. */
static int write_reference(struct esk_json_writer *writer, const char *text) {
    const struct esk_slice name = esk_slice(text, strcspn(text, "="));
    const char *rest = text + name.size + (text[name.size] == '=');
    const char *colon = strrchr(rest, ':');
    uint64_t version = 1;
    bool has_number = colon && esk_number_read(colon + 1, ESK_TOOL_INTEGER, &version);
    bool has_version = has_number || (colon && strcmp(colon, ":latest") == 0);
    struct esk_slice subject = esk_slice(rest, has_version ? (size_t)(colon - rest) : strlen(rest));
    if (name.size == 0 || subject.size == 0 || !esk_utf8_valid(esk_slice_text(text)) ||
        (has_number && (version == 0 || version > INT32_MAX))) {
        return esk_print_error(
            ESK_EXIT_USAGE, "--reference '%s': write NAME=SUBJECT or NAME=SUBJECT:VERSION", text);
    }
    esk_json_open_object(writer);
    esk_json_write_key(writer, "name");
    esk_json_write_string(writer, name);
    esk_json_write_key(writer, "subject");
    esk_json_write_string(writer, subject);
    esk_json_write_key(writer, "version");
    esk_json_write_int64(writer, has_number ? (int64_t)version : -1);
    esk_json_close_object(writer);
    return ESK_EXIT_DONE;
}

static int write_references(struct esk_json_writer *writer, const struct esk_tool_value *given) {
    int code = ESK_EXIT_DONE;
    esk_json_write_key(writer, "references");
    esk_json_open_array(writer);
    for (uint32_t i = 0; code == ESK_EXIT_DONE && i < given->count; i++) {
        code = write_reference(writer, given->texts[i]);
    }
    esk_json_close_array(writer);
    return code;
}

/* Builds the JSON body for a compatibility check (is_check) or for a registration. */
static int write_body(const struct esk_session *session, bool is_check, struct esk_buffer *body) {
    const struct esk_arguments *arguments = session->arguments;
    struct esk_buffer text;
    esk_buffer_init(&text);
    struct esk_json_writer writer = esk_json_writer(body);
    esk_json_open_object(&writer);
    int code = write_references(&writer, esk_arguments_value(arguments, "reference"));
    if (code == ESK_EXIT_DONE) {
        code = read_schema(arguments->count > 1 ? arguments->arguments[1] : nullptr, &text);
    }
    if (is_check) {
        esk_json_write_key(&writer, "schemaType");
        esk_json_write_text(&writer, type_of(arguments)->label);
    } else {
        esk_json_write_key(&writer, "subject");
        esk_json_write_text(&writer, arguments->arguments[0]);
        esk_json_write_key(&writer, "type");
        esk_json_write_text(&writer, type_of(arguments)->name);
    }
    esk_json_write_key(&writer, "schema");
    esk_json_write_string(&writer, esk_slice(text.data ? text.data : (const uint8_t *)"",
                                             code == ESK_EXIT_DONE ? text.size : 0));
    esk_json_close_object(&writer);
    esk_buffer_fini(&text);
    return code;
}

int esk_schema_register(struct esk_session *session) {
    struct esk_buffer body;
    struct esk_json_value root;
    esk_buffer_init(&body);
    int code = write_body(session, false, &body);
    if (code == ESK_EXIT_DONE) {
        code = esk_session_call(session, "POST", "/schemas", esk_buffer_slice(&body), &root);
    }
    esk_buffer_fini(&body);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    esk_buffer_format(&session->out, "%s has schema %llu\n", session->arguments->arguments[0],
                      (unsigned long long)esk_json_field_number(&root, "id"));
    return esk_session_flush(session);
}

int esk_schema_check(struct esk_session *session) {
    struct esk_buffer body;
    struct esk_json_value root;
    struct esk_json_value answer = {.type = ESK_JSON_NULL};
    esk_buffer_init(&body);
    int code = write_body(session, true, &body);
    if (code == ESK_EXIT_DONE) {
        /* rules=esker selects the compatibility rules that `esk schema register` is subject to. */
        char *path = esk_path("/compatibility/subjects/", session->arguments->arguments[0],
                              "/versions?rules=esker");
        code = esk_session_call(session, "POST", path, esk_buffer_slice(&body), &root);
        free(path);
    }
    esk_buffer_fini(&body);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    bool is_good = esk_json_find(&root, "is_compatible", &answer) && answer.type == ESK_JSON_BOOL &&
                   answer.boolean;
    if (session->is_json) {
        code = esk_session_print_answer(session);
    } else {
        esk_buffer_append_text(&session->out, is_good ? "compatible\n" : "not compatible");
        if (!is_good && esk_json_find(&root, "messages", &answer)) {
            esk_buffer_append_text(&session->out, ": ");
            esk_listing_value(&session->out, &answer);
        }
        esk_buffer_append_text(&session->out, is_good ? "" : "\n");
        code = esk_session_flush(session);
    }
    return code == ESK_EXIT_DONE && !is_good ? ESK_EXIT_FAILED : code;
}

int esk_schema_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {">ID", "id", false},
        {"SUBJECT", "subject", false},
        {">VERSION", "version", false},
        {"TYPE", "type", false},
        {0},
    };
    return esk_listing_get(session, "/schemas", "schemas", columns);
}

/* Prints the schema itself, so that it can go into a file. */
static int print_schema(struct esk_session *session, const char *path) {
    struct esk_json_value root;
    int code = esk_session_get(session, path, &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code == ESK_EXIT_DONE ? esk_session_print_answer(session) : code;
    }
    struct esk_slice text = esk_json_field_text(&root, "schema");
    if (text.size) {
        esk_buffer_append(&session->out, text.data, text.size);
    }
    if (text.size == 0 || text.data[text.size - 1] != '\n') {
        esk_buffer_append_text(&session->out, "\n");
    }
    return esk_session_flush(session);
}

int esk_schema_show(struct esk_session *session) {
    char *path = esk_path("/schemas/", session->arguments->arguments[0],
                          session->is_json ? "" : "?format=text");
    int code = print_schema(session, path);
    free(path);
    return code;
}

int esk_schema_latest(struct esk_session *session) {
    char *path = esk_path("/subjects/", session->arguments->arguments[0],
                          session->is_json ? "/versions/latest?format=stored"
                                           : "/versions/latest?format=text");
    int code = print_schema(session, path);
    free(path);
    return code;
}
