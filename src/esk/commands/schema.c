/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk schema register`, `check`, `show` and `latest`. */
#include "esk/cli/text.h"
#include "esk/commands/commands.h"
#include "model/names.h"
#include "wire/json/members.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdio.h>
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
    esk_json_add_string(writer, "name", name);
    esk_json_add_string(writer, "subject", subject);
    esk_json_add_int64(writer, "version", has_number ? (int64_t)version : -1);
    esk_json_close_object(writer);
    return ESK_EXIT_DONE;
}

/* A registration and a check differ only in how they name the schema's type. */
int esk_schema_prepare(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const struct esk_tool_value *references = esk_arguments_value(arguments, "reference");
    struct esk_json_writer *writer = esk_call_open_field(session, "references");
    int code = ESK_EXIT_DONE;
    esk_json_open_array(writer);
    for (uint32_t i = 0; code == ESK_EXIT_DONE && i < references->count; i++) {
        code = write_reference(writer, references->texts[i]);
    }
    esk_json_close_array(writer);
    if (session->call.route == &esk_route_schema_create) {
        esk_call_add_text(session, "type", type_of(arguments)->name);
    } else {
        esk_call_add_text(session, "schemaType", type_of(arguments)->label);
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    code =
        code ? code : read_schema(arguments->count > 1 ? arguments->arguments[1] : nullptr, &text);
    if (code == ESK_EXIT_DONE) {
        esk_json_write_string(esk_call_open_field(session, "schema"), esk_buffer_slice(&text));
    }
    return code;
}

void esk_schema_check_print(struct esk_session *session, const struct esk_json_value *root) {
    const bool is_compatible = esk_json_field_bool(root, "is_compatible");
    struct esk_json_value messages;
    esk_buffer_append_text(&session->out, is_compatible ? "compatible" : "not compatible");
    if (!is_compatible && esk_json_find(root, "messages", &messages)) {
        esk_buffer_append_text(&session->out, ": ");
        esk_listing_value(&session->out, &messages);
    }
    esk_buffer_u8(&session->out, '\n');
}

int esk_schema_check_conclude(struct esk_session *, const struct esk_json_value *root, int code) {
    return esk_json_field_bool(root, "is_compatible") ? code : ESK_EXIT_FAILED;
}

/* Prints the schema itself, so that it can go into a file. */
void esk_schema_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_slice text = esk_json_field_text(root, "schema");
    if (text.size) {
        esk_buffer_append(&session->out, text.data, text.size);
    }
    if (text.size == 0 || text.data[text.size - 1] != '\n') {
        esk_buffer_append_text(&session->out, "\n");
    }
}

int esk_schema_show_prepare(struct esk_session *session) {
    esk_call_add_text(session, "format", session->is_json ? nullptr : "text");
    return ESK_EXIT_DONE;
}

int esk_schema_latest_prepare(struct esk_session *session) {
    esk_call_add_text(session, "format", session->is_json ? "stored" : "text");
    return ESK_EXIT_DONE;
}
