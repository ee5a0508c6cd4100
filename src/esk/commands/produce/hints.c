/* SPDX-License-Identifier: Apache-2.0 */
/* Notices input that `esk produce` would interpret differently than intended. A JSON document that
 * would be cut into lines is refused. Whole lines lose nothing, so they only get a warning. */
#include "esk/cli/text.h"
#include "esk/commands/produce/produce_private.h"
#include "wire/json/validate.h"

#include <inttypes.h>

#define LINES_EXAMINED_MAX 100 /* Only this many plain lines are examined. */

/* A longer beginning of a document is refused without a look at its end. */
#define DOCUMENT_BYTES_MAX (8 * 1024 * 1024)
/* So many bytes of blank lines and comments are held back, to see whether a document follows. */
#define PREAMBLE_BYTES_MAX 4096

/* Returns whether the object has "value", and either has "key" or has only record fields. */
static bool looks_like_record(const struct esk_json_value *object) {
    struct esk_json_value value;
    struct esk_slice name;
    if (object->type != ESK_JSON_OBJECT || !esk_json_find(object, "value", &value)) {
        return false;
    }
    bool has_others = false;
    struct esk_json_iterator each = esk_json_each(object);
    while (esk_json_next_field(&each, &name, &value)) {
        has_others |= !esk_tool_record_has_field(name);
    }
    return !has_others || esk_json_find(object, "key", &value);
}

/* Returns whether the line is "[", "{" or "[{...", like the first line of pretty-printed JSON. */
static bool opens_document(struct esk_slice line) {
    char first[2] = {0};
    size_t count = 0;
    for (size_t i = 0; i < line.size && count < sizeof first; i++) {
        if (line.data[i] != ' ' && line.data[i] != '\t') {
            first[count++] = (char)line.data[i];
        }
    }
    return count == 1 ? first[0] == '[' || first[0] == '{' : first[0] == '[' && first[1] == '{';
}

/* Returns the warning for a line, or nullptr if the line is not suspicious. */
static const char *advice_for(struct eski_produce_state *producer, struct esk_slice line,
                              bool is_first) {
    struct esk_json_value root;
    struct esk_json_value element;
    bool is_json = producer->session->is_json;
    if (!is_json && !is_first) {
        return nullptr;
    }
    if (esk_json_document_parse(producer->document, line, &root, nullptr) != ESK_OK) {
        return is_first && opens_document(line)
                   ? "begins an invalid JSON document, and each line is stored as a record of its "
                     "own; --whole sends a file as one record"
                   : nullptr;
    }
    struct esk_json_iterator each = esk_json_each(&root);
    if (root.type == ESK_JSON_ARRAY && esk_json_next_element(&each, &element) &&
        looks_like_record(&element)) {
        return "is a JSON array of records, but it is stored as one record without a key; "
               "jq -c '.[]' gives one line for each element, and --records reads those";
    }
    return esk_tool_record_is_dumped(&root) || (is_json && looks_like_record(&root))
               ? "looks like a record, but the whole line is stored as the value, without a key; "
                 "--records reads key and value from such lines, and --raw ends this warning"
               : nullptr;
}

void eski_hint_at_plain_line(struct eski_produce_hints *hints, struct eski_produce_state *producer,
                             struct esk_slice line) {
    if (hints->has_warned || hints->line_count == LINES_EXAMINED_MAX || esk_text_is_blank(line)) {
        return;
    }
    const char *advice = advice_for(producer, line, hints->line_count++ == 0);
    if (advice != nullptr) {
        hints->has_warned = true;
        (void)esk_print_error(0, "%s, line %" PRIu64 " %s", esk_lines_name(&producer->lines),
                              producer->lines.number, advice);
    }
}

/* --- Documents of several lines --- */

static struct esk_slice without_leading_space(struct esk_slice text) {
    size_t at = esk_text_bom_size(text);
    while (at < text.size && text.data[at] != 0 && strchr(" \t\r\n", text.data[at]) != nullptr) {
        at++;
    }
    return esk_slice(text.data + at, text.size - at);
}

static bool begins_with(struct esk_slice text, const char *start) {
    return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

/* Skips blank lines, comments and the opening of a Markdown code block. The result is empty if
 * nothing else has arrived yet. */
static struct esk_slice without_preamble(struct esk_slice text) {
    for (;;) {
        text = without_leading_space(text);
        const bool is_block = begins_with(text, "/*");
        if (!is_block && !begins_with(text, "#") && !begins_with(text, "//") &&
            !begins_with(text, "```")) {
            return text;
        }
        const uint8_t *end =
            is_block ? memmem(text.data, text.size, "*/", 2) : memchr(text.data, '\n', text.size);
        const size_t size = end != nullptr ? (size_t)(end - text.data) + 1 + is_block : text.size;
        text = esk_slice(text.data + size, text.size - size);
    }
}

static bool opens_json(struct esk_slice text) {
    return begins_with(text, "{") || begins_with(text, "[");
}

bool eski_begins_json_lines(struct esk_slice start) {
    struct esk_slice line = without_preamble(start);
    struct esk_json_fault fault;
    if (!opens_json(line)) {
        return false;
    }
    const uint8_t *end = memchr(line.data, '\n', line.size);
    line.size = end != nullptr ? (size_t)(end - line.data) : line.size;
    return esk_json_validate(line, &fault);
}

uint64_t eski_count_preamble_lines(struct esk_slice start) {
    uint64_t count = 0;
    for (size_t i = start.size - without_preamble(start).size; i-- > 0;) {
        count += start.data[i] == '\n';
    }
    return count;
}

bool eski_is_comment_line(struct esk_slice line) {
    line = without_leading_space(line);
    return line.size > 0 && without_preamble(line).size == 0 &&
           (!begins_with(line, "/*") || memmem(line.data, line.size, "*/", 2) != nullptr);
}

enum esk_err eski_refuse_document(const char *name, struct esk_slice start, bool is_whole,
                                  struct esk_error *error) {
    struct esk_slice text = without_preamble(start);
    struct esk_json_fault fault;
    if (text.size == 0 && !is_whole && start.size < PREAMBLE_BYTES_MAX) {
        return ESK_ERR_AGAIN;
    }
    if (!opens_json(text)) {
        return ESK_OK;
    }
    const uint8_t *first_end = memchr(text.data, '\n', text.size);
    if (first_end == nullptr) {
        return is_whole ? ESK_OK : ESK_ERR_AGAIN;
    }
    const struct esk_slice line = esk_slice(text.data, (size_t)(first_end - text.data));
    if (esk_json_validate(line, &fault) || fault.position < line.size) {
        return ESK_OK;
    }
    while (!is_whole && text.data[text.size - 1] != '\n') { /* No token spans lines. */
        text.size--;
    }
    bool is_document = esk_json_validate(text, &fault);
    if (!is_document && fault.position < text.size) {
        /* Other parsers accept more, such as deeper nesting or NaN, so a lone bracket suffices.
         * Otherwise, another document may follow. */
        is_document = without_leading_space(esk_slice(line.data + 1, line.size - 1)).size == 0 ||
                      esk_json_validate(esk_slice(text.data, fault.position), &fault);
    } else if (!is_document && !is_whole) {
        if (text.size < DOCUMENT_BYTES_MAX) {
            return ESK_ERR_AGAIN;
        }
        is_document = true;
    }
    return is_document
               ? esk_fail(error, ESK_ERR_INVALID,
                          "%s has a JSON document of several lines, and was not sent; --whole "
                          "sends it as one record, jq -c %s, and --raw sends each line",
                          name,
                          text.data[0] == '[' ? "'.[]' gives one line for each element"
                                              : ". gives one line for each document, --records "
                                                "reads a dump of records")
               : ESK_OK;
}

enum esk_err eski_refuse_array(const char *name, struct esk_slice start, bool is_whole,
                               struct esk_error *error) {
    return begins_with(without_preamble(start), "{")
               ? ESK_OK
               : eski_refuse_document(name, start, is_whole, error);
}
