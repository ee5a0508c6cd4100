/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk cluster accept-loss`, and `esk admin read-segment`, which prints segment files
 * that a node has set aside. */
#include "esk/commands/commands.h"
#include "esk/commands/segment_transactions.h"
#include "esk/output/listing.h"
#include "esk/output/record_print.h"
#include "esk/output/terminal.h"
#include "model/codec.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define SEGMENT_HEADER_BYTES 4096 /* docs/internals/format-segment.md */
#define SEGMENT_AT_GENERATION 16  /* The number of segments that have used the file (u64). */
#define SEGMENT_AT_GROUP 24
#define SEGMENT_AT_REVISION 44
/* A journal's frames are described in docs/internals/format-journal.md. */
#define FRAME_ALIGNMENT 4096
#define FRAME_HEADER_BYTES 72
#define FRAME_AT_USED 12
#define FRAME_AT_FLAGS 16
#define FRAME_COMPRESSED 1
#define INFLATED_BYTES_MAX (256u << 20)

/* --- esk cluster accept-loss --- */

static int print_plan(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_json_value partitions, text, id;
    if (session->is_json) {
        return esk_session_print_answer(session);
    }
    if (!esk_json_find(root, "partitions", &partitions) || !esk_json_find(root, "text", &text) ||
        !esk_json_find(root, "id", &id)) {
        return esk_print_error(ESK_EXIT_FAILED, "the broker's response has no plan");
    }
    esk_buffer_append(&session->out, text.string.data, text.string.size);
    if (esk_arguments_given(session->arguments, "apply")) {
        esk_buffer_append_text(&session->out, "The plan is applied.\n");
    } else if (esk_json_count(&partitions) == 0) {
        esk_buffer_append_text(&session->out, "There is no loss to accept.\n");
    } else {
        esk_buffer_format(&session->out,
                          "Nothing has changed. To accept this loss, repeat the command with "
                          "--apply %.*s\n",
                          (int)id.string.size, (const char *)id.string.data);
    }
    return esk_session_flush(session);
}

int esk_cluster_accept_loss(struct esk_session *session) {
    const bool applies = esk_arguments_given(session->arguments, "apply");
    struct esk_json_value root;
    esk_call_begin(session, applies ? &esk_route_accept_loss : &esk_route_loss_plan);
    int code = session->arguments->count > 1 ? esk_cluster_add_partition(session) : ESK_EXIT_DONE;
    code = code ? code : esk_call_send(session, &root);
    return code ? code : print_plan(session, &root);
}

/* --- esk admin read-segment --- */

struct reading {
    struct esk_printer printer;
    bool is_committed_only;
    struct esk_segment_transactions transactions;
    bool is_silent; /* This pass only finds the outcomes of transactions. */
    uint32_t file_number;
    bool is_damaged;
    uint64_t aborted_count, undecided_count; /* The records that were left out. */
};

/* Returns whether a batch's records are printed, and counts them otherwise. */
static bool is_shown(struct reading *reading, const struct esk_batch_header *header,
                     enum esk_batch_outcome outcome) {
    if (reading->is_silent || (header->attributes & ESK_BATCH_CONTROL) != 0) {
        return false;
    }
    if (!reading->is_committed_only || outcome == ESK_BATCH_COMMITTED) {
        return true;
    }
    *(outcome == ESK_BATCH_ABORTED ? &reading->aborted_count : &reading->undecided_count) +=
        (uint32_t)header->record_count;
    return false;
}

/* Compaction removes aborted records, and also the markers of the remaining ones. */
static enum esk_batch_outcome outcome_at(struct reading *reading, struct esk_slice file, size_t at,
                                         const struct esk_batch_header *header) {
    if (esk_load_u32(file.data + SEGMENT_AT_REVISION) > 0) {
        return ESK_BATCH_COMMITTED;
    }
    return esk_segment_transactions_take(&reading->transactions,
                                         esk_load_u64(file.data + SEGMENT_AT_GROUP),
                                         (uint64_t)reading->file_number << 40 | at, header,
                                         esk_slice(file.data + at, header->size_bytes));
}

static bool print_records(struct esk_printer *printer, const struct esk_batch_header *header,
                          struct esk_slice records) {
    struct esk_record_iterator iterator = esk_record_iterator(records, header->record_count);
    struct esk_buffer headers = {0};
    for (struct esk_record record; esk_record_next(&iterator, &record);) {
        struct esk_tool_record shown = {
            .partition = -1,
            .offset = (int64_t)((uint64_t)header->base_offset + (uint64_t)record.offset_delta),
            .timestamp_ms = esk_record_timestamp_ms(header, &record),
            .key = record.key,
            .value = record.value};
        headers.size = 0;
        for (struct esk_record_header one; esk_record_header_next(&record, &one);) {
            esk_buffer_append(&headers, &one, sizeof(one));
            shown.header_count++;
        }
        shown.headers = (struct esk_record_header *)(void *)headers.data;
        esk_printer_put(printer, &shown);
    }
    esk_buffer_fini(&headers);
    return !iterator.failed;
}

static bool has_batch_at(struct esk_slice file, size_t at, struct esk_batch_header *header) {
    return file.size - at >= ESK_BATCH_HEADER_BYTES &&
           esk_batch_parse_stored(file.data + at, file.size - at, header) == nullptr &&
           esk_batch_crc_valid(file.data + at, header);
}

/* Returns the position of the next intact batch above `offset`, or the file's size. The declared
 * length is tried first, because a record's value may itself be a batch. */
static size_t pass_damage(struct esk_slice file, size_t at, uint64_t offset) {
    struct esk_batch_header header;
    size_t declared =
        at + ESK_BATCH_LENGTH_BYTES + esk_load_u32(file.data + at + ESK_BATCH_AT_LENGTH);
    if (declared < file.size && has_batch_at(file, declared, &header) &&
        (uint64_t)header.base_offset > offset) {
        return declared;
    }
    do {
        at++;
    } while (at < file.size &&
             !(has_batch_at(file, at, &header) && (uint64_t)header.base_offset > offset));
    return at;
}

/* Returns whether the zero length at `at` may belong to a block that has been overwritten with
 * zeros. In a reused file it must count as the end mark, because stale batches follow that. */
static bool may_be_zeroed(struct esk_slice file, size_t at) {
    static const uint8_t zeros[ESK_BATCH_HEADER_BYTES];
    return esk_load_u64(file.data + SEGMENT_AT_GENERATION) <= 1 &&
           file.size - at >= sizeof(zeros) && memcmp(file.data + at, zeros, sizeof(zeros)) == 0;
}

/* Prints a segment's intact batches up to the end mark, and reports the others. */
static int print_batches(struct reading *reading, const char *path, struct esk_slice file) {
    struct esk_printer *printer = &reading->printer;
    struct esk_buffer scratch = {0};
    int code = ESK_EXIT_DONE;
    struct esk_batch_header header;
    uint64_t next_offset = 0;
    for (size_t at = SEGMENT_HEADER_BYTES;
         code == ESK_EXIT_DONE && file.size - at >= ESK_BATCH_LENGTH_BYTES;) {
        struct esk_slice records;
        bool is_intact = has_batch_at(file, at, &header), is_sound = is_intact;
        bool is_end_mark = esk_load_u32(file.data + at + ESK_BATCH_AT_LENGTH) == 0;
        if (is_end_mark && !may_be_zeroed(file, at)) {
            break;
        }
        if (is_sound && is_shown(reading, &header, outcome_at(reading, file, at, &header))) {
            is_sound =
                esk_batch_records(esk_slice(file.data + at, header.size_bytes), &header,
                                  INFLATED_BYTES_MAX, &scratch, &records, nullptr) == ESK_OK &&
                print_records(printer, &header, records);
        }
        code = esk_session_flush(printer->session);
        size_t next = is_intact ? at + header.size_bytes : pass_damage(file, at, next_offset);
        if (!is_sound && !reading->is_silent && !(is_end_mark && next == file.size)) {
            reading->is_damaged = true;
            (void)esk_print_error(ESK_EXIT_FAILED, "%s: the batch at byte %zu is damaged", path,
                                  at);
        }
        next_offset = is_intact ? esk_batch_end_offset(&header) : next_offset;
        at = next;
    }
    esk_buffer_fini(&scratch);
    return code;
}

/* Prints each intact batch in a part of a journal. Its structure is ignored, because the file is
 * usually damaged. Batches of many partitions alternate, so their offsets have no order, and no
 * marker can be matched with its records. */
static int print_scattered_batches(struct reading *reading, struct esk_slice file) {
    struct esk_printer *printer = &reading->printer;
    struct esk_buffer scratch = {0};
    int code = ESK_EXIT_DONE;
    for (size_t at = 0; code == ESK_EXIT_DONE && file.size - at >= ESK_BATCH_HEADER_BYTES;) {
        struct esk_batch_header header;
        struct esk_slice records;
        if (file.data[at + ESK_BATCH_AT_MAGIC] != ESK_BATCH_MAGIC ||
            !has_batch_at(file, at, &header)) {
            at++;
            continue;
        }
        const bool is_transactional = (header.attributes & ESK_BATCH_TRANSACTIONAL) != 0;
        if (is_shown(reading, &header,
                     is_transactional ? ESK_BATCH_UNDECIDED : ESK_BATCH_COMMITTED) &&
            esk_batch_records(esk_slice(file.data + at, header.size_bytes), &header,
                              INFLATED_BYTES_MAX, &scratch, &records, nullptr) == ESK_OK) {
            (void)print_records(printer, &header, records);
        }
        code = esk_session_flush(printer->session);
        at += header.size_bytes;
    }
    esk_buffer_fini(&scratch);
    return code;
}

/* Returns the used bytes of the compressed frame at `at`, or 0 if no readable one begins there. */
static size_t inflate_frame(const char *path, struct esk_slice file, size_t at,
                            struct esk_buffer *content) {
    const uint8_t *frame = file.data + at;
    const size_t used = esk_load_u32(frame + FRAME_AT_USED);
    content->size = 0;
    if (memcmp(frame, "ESKF", 4) != 0 || esk_load_u32(frame + FRAME_AT_FLAGS) != FRAME_COMPRESSED ||
        used < FRAME_HEADER_BYTES || used > file.size - at) {
        return 0;
    }
    const struct esk_slice input = esk_slice(frame + FRAME_HEADER_BYTES, used - FRAME_HEADER_BYTES);
    if (esk_inflate(ESK_CODEC_ZSTD, input, INFLATED_BYTES_MAX, content, nullptr) != ESK_OK) {
        (void)esk_print_error(ESK_EXIT_DONE,
                              "%s: the compressed batches at byte %zu are damaged, and are skipped",
                              path, at);
        return 0;
    }
    return used;
}

static int print_journal(struct reading *reading, const char *path, struct esk_slice file) {
    struct esk_buffer content = {0};
    int code = ESK_EXIT_DONE;
    size_t printed = 0;
    for (size_t at = 0; code == ESK_EXIT_DONE && at + FRAME_HEADER_BYTES <= file.size;
         at += FRAME_ALIGNMENT) {
        const size_t used = at >= printed ? inflate_frame(path, file, at, &content) : 0;
        if (used == 0) {
            continue;
        }
        code = print_scattered_batches(reading, esk_slice(file.data + printed, at - printed));
        if (code == ESK_EXIT_DONE) {
            code = print_scattered_batches(reading, esk_buffer_slice(&content));
        }
        printed = at + used;
    }
    esk_buffer_fini(&content);
    return code == ESK_EXIT_DONE ? print_scattered_batches(
                                       reading, esk_slice(file.data + printed, file.size - printed))
                                 : code;
}

static int print_segment(struct reading *reading, const char *path) {
    struct stat status;
    int descriptor = open(path, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) {
        return esk_print_error(ESK_EXIT_FAILED, "%s: %s", path, strerror(errno));
    }
    void *bytes = MAP_FAILED;
    if (fstat(descriptor, &status) == 0 && S_ISREG(status.st_mode) &&
        status.st_size >= SEGMENT_HEADER_BYTES) {
        bytes = mmap(nullptr, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, descriptor, 0);
    }
    close(descriptor);
    if (bytes == MAP_FAILED) {
        return esk_print_error(ESK_EXIT_FAILED, "%s is not a segment file", path);
    }
    const struct esk_slice file = esk_slice(bytes, (size_t)status.st_size);
    const char *suffix = strrchr(path, '.');
    const bool is_journal = suffix != nullptr && strcmp(suffix, ".journal") == 0;
    int code = !is_journal          ? print_batches(reading, path, file)
               : reading->is_silent ? ESK_EXIT_DONE
                                    : print_journal(reading, path, file);
    munmap(bytes, (size_t)status.st_size);
    return code;
}

static int print_segments(struct reading *reading, const struct esk_arguments *arguments) {
    int code = ESK_EXIT_DONE;
    for (uint32_t i = 0; i < arguments->count && code == ESK_EXIT_DONE; i++) {
        reading->file_number = i;
        code = print_segment(reading, arguments->arguments[i]);
    }
    esk_segment_transactions_rewind(&reading->transactions);
    return code;
}

int esk_admin_read_segment(struct esk_session *session) {
    const char *isolation = esk_arguments_value(session->arguments, "isolation")->text;
    struct reading reading = {.is_committed_only = strcmp(isolation, "read_committed") == 0};
    esk_segment_transactions_init(&reading.transactions);
    int code = esk_printer_init(&reading.printer, session);
    if (code == ESK_EXIT_DONE && reading.is_committed_only) {
        reading.is_silent = true;
        code = print_segments(&reading, session->arguments);
        reading.is_silent = false;
    }
    code = code == ESK_EXIT_DONE ? print_segments(&reading, session->arguments) : code;
    if (reading.aborted_count + reading.undecided_count > 0) {
        (void)esk_print_error(ESK_EXIT_DONE,
                              "records of transactions are left out: %" PRIu64
                              " aborted, and %" PRIu64
                              " whose outcome these files do not show; --isolation "
                              "read_uncommitted prints them",
                              reading.aborted_count, reading.undecided_count);
    }
    esk_segment_transactions_fini(&reading.transactions);
    esk_printer_fini(&reading.printer);
    return code == ESK_EXIT_DONE && reading.is_damaged ? ESK_EXIT_FAILED : code;
}
