/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk kafka decode` and `encode`, which detect the input's format or convert it line by
 * line. */
#include "atlas/capture.h"
#include "atlas/hex.h"
#include "atlas/json_out.h"
#include "atlas/lines.h"
#include "atlas/page.h"
#include "atlas/row.h"
#include "atlas/tree.h"
#include "base/min_max.h"
#include "base/text_file.h"
#include "esk/commands/kafka/kafka_private.h"

#include <stdlib.h>
#include <string.h>

/* The most bytes that hex input may expand to, because a short hex dump can omit any number of
 * repeated rows. */
#define DUMP_BYTES_MAX (256U << 20)

struct decode {
    bool lines;
    bool json;
    size_t value_chars_max;
    const char *type; /* "request", "response" or "data"; nullptr for self-describing requests. */
    const char *name;
    int version;  /* -1: not given */
    char **words; /* a file, or hex */
    int word_count;
    struct esk_hex_caption caption; /* Gives the type, name and version if no option does. */
};

static int parse_decode(int argc, char **argv, struct decode *decode) {
    for (int i = 1; i < argc; i++) {
        const char *argument = argv[i];
        if (strcmp(argument, "--lines") == 0) {
            decode->lines = true;
        } else if (strcmp(argument, "--json") == 0) {
            decode->json = true;
        } else if (strcmp(argument, "--full") == 0) {
            decode->value_chars_max = ESK_ATLAS_VALUE_CHARS_FULL;
        } else if (strcmp(argument, "--version") == 0) {
            if (++i == argc || !eski_kafka_number(argv[i], &decode->version))
                return eski_kafka_usage_error("decode: --version needs a number");
        } else if (strcmp(argument, "--request") == 0 || strcmp(argument, "--response") == 0 ||
                   strcmp(argument, "--data") == 0) {
            if (++i == argc)
                return eski_kafka_usage_error("decode: %s needs a name", argument);
            decode->type = argument + 2;
            decode->name = argv[i];
        } else if (argument[0] == '-' && argument[1] != '\0') {
            return eski_kafka_usage_error("decode: unknown argument %s", argument);
        } else {
            decode->words[decode->word_count++] = argv[i];
        }
    }
    if (decode->lines && !decode->json)
        return eski_kafka_usage_error("decode: --lines answers in JSON only: add --json");
    if (decode->type != nullptr && decode->version < 0 && strcmp(decode->type, "data") != 0)
        return eski_kafka_usage_error("decode: --%s needs --version", decode->type);
    return 0;
}

static int each_line(FILE *file, struct esk_json_document *document, struct esk_atlas_sink *sink) {
    char *line = nullptr;
    size_t room = 0;
    ssize_t size;
    int status = 0;
    for (bool first = true; (size = getline(&line, &room, file)) >= 0; first = false) {
        if (first && esk_text_bom_size(esk_slice(line, (size_t)size)) > 0) {
            size -= 3; /* a byte order mark */
            memmove(line, line + 3, (size_t)size);
        } else if (first && esk_looks_like_utf16(esk_slice(line, (size_t)size))) {
            fputs("esk kafka: the lines are UTF-16: save them as UTF-8\n", stderr);
            status = ESKI_EXIT_DAMAGED;
            break;
        }
        while (size > 0 && (line[size - 1] == '\n' || line[size - 1] == '\r'))
            size--;
        if (room < (size_t)size + ESK_JSON_PADDING) {
            room = (size_t)size + ESK_JSON_PADDING;
            line = esk_realloc(line, room);
        }
        memset(line + size, 0, document != nullptr ? ESK_JSON_PADDING : 1);
        bool good = document == nullptr ? esk_atlas_decode_line(line, (size_t)size, sink)
                                        : esk_atlas_encode_line(line, (size_t)size, document, sink);
        if (!good)
            status = ESKI_EXIT_DAMAGED;
        esk_atlas_sink_flush(sink);
        fflush(stdout);
    }
    free(line);
    return status;
}

/* Prints one message: its caption, tree and warnings, and the offset of any damage. */
static bool print_message(const struct esk_atlas_input *input, size_t value_chars_max,
                          struct esk_atlas_sink *sink) {
    struct esk_atlas_problem problem;
    if (input->message != nullptr) {
        esk_atlas_caption(input->message, input->version, input->bytes.size, sink);
        esk_atlas_text(sink, "\n\n");
    }
    bool good = esk_atlas_tree(input, value_chars_max, sink, &problem);
    esk_atlas_warnings(input, "warning: ", sink);
    if (!good) {
        esk_atlas_format(sink, "error: offset 0x%04zx: ", problem.offset);
        esk_atlas_text(sink, problem.text);
        esk_atlas_text(sink, "\n");
    }
    return good;
}

struct print {
    struct esk_atlas_sink *sink;
    const struct eski_kafka_input *input;
    size_t value_chars_max;
    bool good;
    bool json;
};

static void on_message(void *context, const struct esk_atlas_input *input) {
    struct print *print = context;
    if (print->json) {
        print->good &= esk_atlas_json_line(input, print->sink);
        return;
    }
    print->good &= print_message(input, print->value_chars_max, print->sink);
    esk_atlas_text(print->sink, "\n");
}

static void on_note(void *context, const char *text, bool problem) {
    struct print *print = context;
    print->good &= !problem;
    if (!print->json) {
        esk_atlas_format(print->sink, "%s%s\n\n", problem ? "error: " : "", text);
    } else if (problem) {
        struct esk_atlas_problem line = {0};
        snprintf(line.text, sizeof(line.text), "%s", text);
        esk_atlas_json_problem(&line, print->sink);
    } else {
        fprintf(stderr, "%s\n", text);
    }
}

/* Returns the version prefix of a data type that has one, which makes --version unnecessary, or
 * -1. */
static int version_of(const struct decode *decode, struct esk_slice bytes) {
    int16_t prefix;
    const struct esk_kafka_message *message = esk_kafka_message_named(decode->name, 0);
    return message != nullptr && message->type >= ESK_KAFKA_DATA &&
                   message->type != ESK_KAFKA_COORDINATOR_KEY &&
                   esk_kafka_prefix(message, 0, &prefix) && bytes.size >= sizeof(prefix)
               ? esk_load_u16(bytes.data)
               : -1;
}

static int decode_named(const struct decode *decode, struct esk_slice bytes, struct print *print) {
    struct esk_atlas_input input;
    struct esk_atlas_problem problem;
    int version = decode->version >= 0 ? decode->version : version_of(decode, bytes);
    if (version < 0)
        return eski_kafka_usage_error("decode: --%s needs --version", decode->type);
    if (!esk_atlas_input_named(&input, decode->type, decode->name, version, &problem))
        return eski_kafka_usage_error("decode: %s", problem.text);
    input.bytes = bytes;
    esk_atlas_input_resolve_version(&input);
    print->good = print->json ? esk_atlas_json_line(&input, print->sink)
                              : print_message(&input, decode->value_chars_max, print->sink);
    return 0;
}

static void on_release(void *context) {
    const struct print *print = context;
    eski_kafka_input_release(print->input);
}

static int decode_input(struct decode *decode, struct eski_kafka_input *input,
                        struct print *print) {
    struct esk_capture_visitor visitor = {
        .context = print, .message = on_message, .note = on_note, .release = on_release};
    struct esk_buffer plain;
    struct esk_hex_problem problem;
    struct esk_slice bytes = input->bytes;
    int status = 0;
    esk_buffer_init(&plain);
    if (!esk_capture_is(bytes) && esk_hex_is_text(bytes)) {
        size_t limit = ESK_MAX(bytes.size, DUMP_BYTES_MAX);
        if (decode->type == nullptr && esk_hex_read_caption(bytes, &decode->caption) > 0) {
            decode->type = decode->caption.type;
            decode->name = decode->caption.name;
            decode->version = decode->caption.version;
        }
        if (!esk_hex_read(bytes, limit, &plain, &problem))
            on_note(print, problem.text, true);
        bytes = esk_buffer_slice(&plain);
    }
    if (!print->good) {
        /* The error is already reported. */
    } else if (decode->type != nullptr) {
        if (esk_capture_is(bytes)) {
            if (plain.size == 0)
                esk_buffer_append(&plain, bytes.data, bytes.size);
            esk_capture_payload(&plain);
            bytes = esk_buffer_slice(&plain);
        }
        status = decode_named(decode, bytes, print);
    } else if (esk_capture_is(bytes)) {
        esk_capture_walk(bytes, &visitor);
    } else if (eski_kafka_compression(bytes) != nullptr) {
        char *text = esk_text_format("the input is compressed with %s: unpack it first",
                                     eski_kafka_compression(bytes));
        on_note(print, text, true);
        free(text);
    } else {
        esk_capture_requests(bytes, &visitor);
    }
    esk_buffer_fini(&plain);
    return status != 0 ? status : print->good ? 0 : ESKI_EXIT_DAMAGED;
}

int eski_kafka_decode(int argc, char **argv) {
    struct decode decode = {.version = -1, .value_chars_max = ESK_ATLAS_VALUE_CHARS};
    struct eski_kafka_input input;
    decode.words = esk_alloc_zeroed((size_t)argc, sizeof(*decode.words));
    int status = parse_decode(argc, argv, &decode);
    if (status == 0)
        status = eski_kafka_input_open(&input, decode.words, decode.word_count);
    free(decode.words);
    if (status != 0)
        return status;
    if (decode.lines && input.file == nullptr) {
        eski_kafka_input_close(&input);
        return eski_kafka_usage_error("decode: --lines reads a file");
    }
    struct esk_atlas_sink sink;
    esk_atlas_sink_init(&sink, stdout);
    struct print print = {&sink, &input, decode.value_chars_max, true, decode.json};
    if (decode.lines)
        status = each_line(input.file, nullptr, &sink);
    else if (!eski_kafka_input_read(&input))
        status = ESKI_EXIT_DAMAGED;
    else
        status = decode_input(&decode, &input, &print);
    eski_kafka_input_close(&input);
    esk_atlas_sink_fini(&sink);
    return status;
}

int eski_kafka_encode(int argc, char **argv) {
    if (argc != 2 || strcmp(argv[1], "--lines") != 0)
        return eski_kafka_usage_error("encode: --lines is required");
    struct esk_atlas_sink sink;
    esk_atlas_sink_init(&sink, stdout);
    struct esk_json_document *document = esk_json_document_create();
    int status = each_line(stdin, document, &sink);
    esk_json_document_destroy(document);
    esk_atlas_sink_fini(&sink);
    return status;
}
