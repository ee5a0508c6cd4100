/* SPDX-License-Identifier: Apache-2.0 */
/* Each file has its own character set, dialect, header and decimal mark. A prescan settles these
 * for all regular files before the first row is sent. A pipe cannot be read twice, so its prescan
 * runs only a piece ahead, and a late fault is reported with the way to resume. */
#include "esk/commands/produce/csv_private.h"

#include "base/min_max.h"
#include "esk/cli/interrupt.h"
#include "esk/cli/timestamp.h"
#include "esk/commands/produce/csv_table_private.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define NAMES_SHOWN_BYTES ((size_t)60)

/* The rows of a pipe wait within these limits for a cell that shows the decimal mark. */
#define HELD_BYTES_MAX (8 * 1024 * 1024)
#define HELD_MS_MAX 2000

struct file {
    bool is_prescanned;
    enum esk_csv_mark mark;
};

struct eski_csv_input {
    struct eski_produce_state *producer;
    eski_csv_take_row *take_row;
    struct esk_csv_options options;
    struct eski_csv_table *table;
    struct file *files; /* One for each path. */
    bool has_noted_version;

    struct current {
        const char *name;
        struct esk_csv_reader *reader;   /* nullptr between files. */
        struct eski_csv_prescan prescan; /* It has a reader only for a pipe. */
        bool has_header;
        uint64_t from_line;
        uint64_t held_bytes, waited_ms;
    } current;
};

/* --- Options --- */

static char delimiter_of(const char *text) {
    if (text != nullptr && (strcmp(text, "\\t") == 0 || strcmp(text, "tab") == 0)) {
        return '\t';
    }
    bool is_valid =
        text != nullptr && strlen(text) == 1 && (uint8_t)*text < 0x80 && !strchr("\"\r\n", *text);
    return (char)(is_valid ? *text : '\0');
}

int eski_csv_check_options(const struct esk_arguments *arguments, bool encodes) {
    static const char *const own[] = {"delimiter", "header-line", "charset", "decimal-mark"};
    static const char *const others[] = {"records", "key-separator", "raw", "keep-partitions"};
    bool is_csv = esk_arguments_given(arguments, "csv");
    const char *delimiter = esk_arguments_text(arguments, "delimiter");
    for (size_t i = 0; i < countof(own); i++) {
        if (!is_csv && esk_arguments_given(arguments, own[i])) {
            return esk_print_error(ESK_EXIT_USAGE, "--%s needs --csv", own[i]);
        }
    }
    for (size_t i = 0; i < countof(others); i++) {
        if (is_csv && esk_arguments_given(arguments, others[i])) {
            return esk_print_error(ESK_EXIT_USAGE, "--csv cannot be used with --%s", others[i]);
        }
    }
    if (!encodes && esk_arguments_given(arguments, "decimal-mark")) {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--decimal-mark needs --encode; without a schema, cells stay text");
    }
    if (delimiter != nullptr && delimiter_of(delimiter) == '\0') {
        return esk_print_error(ESK_EXIT_USAGE,
                               "--delimiter: expected one ASCII character other than a quote");
    }
    return ESK_EXIT_DONE;
}

/* --- Faults of a whole file --- */

/* The pending rows are not sent, so that a short input can be corrected and sent again. */
static int fail(const struct eski_csv_input *input, const struct esk_error *error) {
    const struct eski_produce_state *producer = input->producer;
    bool has_several = producer->lines.path_count > 1;
    (void)esk_print_error(0, "%s%s %s", input->current.name,
                          strncmp(error->text, "line ", 5) ? ":" : ",", error->text);
    if (producer->done.name == nullptr) {
        return esk_print_error(ESK_EXIT_FAILED, "nothing was sent");
    }
    eski_produce_print_progress(producer, "stopped");
    return esk_print_error(ESK_EXIT_FAILED,
                           "to resume without duplicates, send the input again with that "
                           "correction%s%s, and add --from-line %" PRIu64,
                           has_several ? ", beginning with " : "",
                           has_several ? producer->done.name : "", producer->done.line + 1);
}

static void hint_at_json(const struct eski_csv_input *input, struct esk_slice start) {
    if (start.size >= 2 && memcmp(start.data, "{\"", 2) == 0) {
        (void)esk_print_error(0, "%s looks like JSON Lines, which needs no --csv",
                              input->current.name);
    }
}

static int prescan_file(struct eski_csv_input *input, const char *path, struct file *file) {
    bool is_stdin = strcmp(path, "-") == 0;
    struct esk_error error;
    struct stat status;
    if ((is_stdin ? fstat(STDIN_FILENO, &status) : stat(path, &status)) != 0 ||
        !S_ISREG(status.st_mode)) {
        return ESK_EXIT_DONE;
    }
    struct eski_csv_prescan prescan = {
        .reader = esk_csv_reader_create(input->options), .table = input->table, .mark = file->mark};
    int fd = is_stdin ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC);
    uint8_t start[2];
    input->current.name = is_stdin ? "standard input" : path;
    if (fd >= 0 && pread(fd, start, sizeof start, 0) == sizeof start) {
        hint_at_json(input, esk_slice(start, sizeof start));
    }
    enum esk_err err = fd < 0 ? esk_fail_errno(&error, ESK_ERR_IO, errno, "cannot open it")
                              : eski_csv_prescan_file(&prescan, fd, &error);
    if (fd >= 0) {
        close(fd);
    }
    esk_csv_reader_destroy(prescan.reader);
    *file = (struct file){true, prescan.mark};
    return err == ESK_OK ? ESK_EXIT_DONE : fail(input, &error);
}

int eski_csv_input_create(struct eski_produce_state *producer, eski_csv_take_row *take_row,
                          struct eski_csv_input **result) {
    const struct esk_arguments *arguments = producer->session->arguments;
    struct eski_csv_input *input = *result = esk_alloc(sizeof *input);
    *input = (struct eski_csv_input){
        .producer = producer,
        .take_row = take_row,
        .options = {.delimiter = delimiter_of(esk_arguments_text(arguments, "delimiter")),
                    .header_line = esk_arguments_number(arguments, "header-line"),
                    .charset = esk_arguments_text(arguments, "charset")},
        .files = esk_alloc_zeroed(producer->lines.path_count, sizeof *input->files),
    };
    producer->lines.gives_pieces = true;
    int code = eski_csv_table_create(producer, &input->table);
    for (uint32_t i = 0; code == ESK_EXIT_DONE && i < producer->lines.path_count; i++) {
        input->files[i].mark = (enum esk_csv_mark)esk_arguments_number(arguments, "decimal-mark");
        code = prescan_file(input, producer->lines.paths[i], &input->files[i]);
    }
    return code;
}

static void close_current(struct eski_csv_input *input) {
    esk_csv_reader_destroy(input->current.reader);
    esk_csv_reader_destroy(input->current.prescan.reader);
    input->current = (struct current){0};
}

void eski_csv_input_destroy(struct eski_csv_input *input) {
    if (input != nullptr) {
        close_current(input);
        eski_csv_table_destroy(input->table);
        free(input->files);
        free(input);
    }
}

/* --- Rows --- */

/* Nothing tells a header of words from a first row of data, unless a schema has those names. */
static void name_header(const struct eski_csv_input *input, const struct esk_csv_row *row) {
    const struct eski_produce_state *producer = input->producer;
    if (producer->request.encodes || esk_csv_has_usual_names(row) ||
        esk_arguments_given(producer->session->arguments, "header-line")) {
        return;
    }
    struct esk_buffer names = {0};
    for (size_t i = 0; i < row->count && names.size < NAMES_SHOWN_BYTES; i++) {
        esk_buffer_append_text(&names, i > 0 ? ", " : "");
        esk_buffer_append(&names, row->cells[i].data,
                          ESK_MIN(row->cells[i].size, NAMES_SHOWN_BYTES));
    }
    (void)esk_print_error(
        0,
        "%s: line %" PRIu64 " (%.*s) names the columns, and is no record; if it "
        "is data, the file needs a header, and otherwise --header-line %" PRIu64 " confirms it",
        input->current.name, row->line, (int)names.size, (const char *)names.data, row->line);
    esk_buffer_fini(&names);
}

static int take_header(struct eski_csv_input *input, const struct esk_csv_row *row) {
    struct esk_error error;
    if (eski_csv_table_bind(input->table, row, esk_csv_reader_dialect(input->current.reader),
                            &error) != ESK_OK) {
        return fail(input, &error);
    }
    input->current.has_header = true;
    name_header(input, row);
    return eski_csv_table_field(input->table, 0) != nullptr
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_DONE,
                                 "%s: the first column has no name, and is left out; to keep it, "
                                 "give it the name of a field",
                                 input->current.name);
}

static int take_value(struct eski_csv_input *input, const struct esk_csv_row *row,
                      const struct eski_csv_value *value) {
    struct eski_produce_state *producer = input->producer;
    if (value->older_version != 0 && !input->has_noted_version) {
        input->has_noted_version = true;
        (void)esk_print_error(0,
                              "%s, line %" PRIu64
                              " is written with the schema's older version %u, which it fits "
                              "better; --schema-id gives all rows one version",
                              input->current.name, row->line, value->older_version);
    }
    /* A request names one schema. */
    int code = value->schema_id != producer->request.schema_id ? eski_produce_send(producer)
                                                               : ESK_EXIT_DONE;
    producer->request.schema_id = value->schema_id;
    return code == ESK_EXIT_DONE ? input->take_row(producer, value->json, nullptr) : code;
}

static int take_event(struct eski_csv_input *input, enum esk_csv_event event,
                      const struct esk_csv_row *row, struct esk_error *error) {
    struct eski_produce_state *producer = input->producer;
    const struct current *current = &input->current;
    struct eski_csv_value value;
    producer->origin = (struct eski_input_line){current->name, row->line};
    esk_arena_reset(&producer->arena);
    if (event == ESK_CSV_HEADER || event == ESK_CSV_FAILED) {
        return event == ESK_CSV_HEADER ? take_header(input, row) : fail(input, error);
    }
    if (event == ESK_CSV_NOTE) {
        return esk_print_error(ESK_EXIT_DONE, "%s: %s", current->name, error->text);
    }
    if (row->line < current->from_line) {
        return ESK_EXIT_DONE;
    }
    if (event == ESK_CSV_BLANK) {
        bool is_record =
            current->has_header && eski_csv_table_convert_blank(input->table, row, &value);
        return is_record ? take_value(input, row, &value)
                         : input->take_row(producer, esk_slice("", 0), nullptr);
    }
    if (event == ESK_CSV_ROW &&
        eski_csv_table_convert(input->table, row, current->prescan.mark, &value, error) == ESK_OK) {
        return take_value(input, row, &value);
    }
    if (row->last_line > row->line) {
        esk_wrap(error, "in the row that ends on line %" PRIu64, row->last_line);
    }
    return input->take_row(producer, esk_slice("", 0), error->text);
}

/* --- Pieces of input --- */

/* Returns whether the pipe has more to read within the limits of holding rows back. */
static bool awaits_more(struct eski_csv_input *input, size_t size) {
    struct current *current = &input->current;
    struct pollfd poller = {.fd = input->producer->lines.fd, .events = POLLIN};
    uint64_t start_ms = esk_steady_ms();
    current->held_bytes += size;
    bool has_more = current->held_bytes < HELD_BYTES_MAX && current->waited_ms < HELD_MS_MAX &&
                    esk_interrupt_poll(&poller, 1, (int)(HELD_MS_MAX - current->waited_ms)) != 0;
    current->waited_ms += esk_steady_ms() - start_ms;
    return has_more;
}

static int take_bytes(struct eski_csv_input *input, struct esk_slice bytes, bool is_last) {
    struct eski_csv_prescan *prescan = &input->current.prescan;
    struct esk_csv_row row;
    struct esk_error error;
    esk_csv_reader_feed(input->current.reader, bytes, is_last);
    if (prescan->reader != nullptr &&
        eski_csv_prescan_feed(prescan, bytes, is_last, &error) != ESK_OK) {
        return fail(input, &error);
    }
    if (!is_last && eski_csv_prescan_is_in_doubt(prescan) && awaits_more(input, bytes.size)) {
        return ESK_EXIT_DONE;
    }
    int code = ESK_EXIT_DONE;
    if (eski_csv_prescan_settle(prescan, &error) != ESK_OK) {
        code = fail(input, &error);
    }
    for (enum esk_csv_event event;
         code == ESK_EXIT_DONE && !esk_interrupted() &&
         (event = esk_csv_reader_next(input->current.reader, &row, &error)) != ESK_CSV_WAIT;) {
        code = take_event(input, event, &row, &error);
    }
    if (code == ESK_EXIT_DONE && esk_interrupted()) {
        return eski_produce_stop(input->producer, "interrupted");
    }
    return code;
}

int eski_csv_input_end(struct eski_csv_input *input) {
    const struct current *current = &input->current;
    int code = current->reader ? take_bytes(input, esk_slice(nullptr, 0), true) : ESK_EXIT_DONE;
    close_current(input);
    return code;
}

int eski_csv_input_take(struct eski_csv_input *input, struct esk_slice piece) {
    const struct esk_lines *lines = &input->producer->lines;
    if (lines->number == 1) {
        const struct file *file = &input->files[lines->path_index - 1];
        uint64_t from_line = esk_arguments_number(input->producer->session->arguments, "from-line");
        int code = eski_csv_input_end(input);
        if (code != ESK_EXIT_DONE) {
            return code;
        }
        input->options.is_piped = !file->is_prescanned;
        input->current = (struct current){
            .name = esk_lines_name(lines),
            .reader = esk_csv_reader_create(input->options),
            .prescan = {.table = input->table, .mark = file->mark},
            .from_line = file == input->files ? from_line : 0,
        };
        if (!file->is_prescanned) {
            input->current.prescan.reader = esk_csv_reader_create(input->options);
            hint_at_json(input, piece);
        }
    }
    return take_bytes(input, piece, false);
}
