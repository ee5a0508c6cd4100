/* SPDX-License-Identifier: Apache-2.0 */
#include "atlas/hex.h"
#include "esk/commands/kafka/kafka_private.h"

#include <errno.h>
#include <stdcountof.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>

#define READ_BYTES (1 << 20)
#define MEMORY_BYTES_MAX (64U << 20) /* Pipe input beyond this goes to a temporary file. */
#define HEX_BYTES_MIN 4 /* A single word with fewer bytes of hex is taken as a file name. */

/* Joins the words in input->buffer and returns whether they are valid hex. */
static bool take_hex(struct eski_kafka_input *input, char **words, int count) {
    struct esk_hex_problem problem;
    struct esk_buffer plain;
    for (int i = 0; i < count; i++) {
        esk_buffer_append_text(&input->buffer, words[i]);
        esk_buffer_u8(&input->buffer, '\n');
    }
    esk_buffer_init(&plain);
    bool good = esk_hex_read(esk_buffer_slice(&input->buffer), SIZE_MAX, &plain, &problem) &&
                (count > 1 || plain.size >= HEX_BYTES_MIN);
    esk_buffer_fini(&plain);
    return good;
}

int eski_kafka_input_open(struct eski_kafka_input *input, char **words, int count) {
    bool is_standard = count == 0 || (count == 1 && strcmp(words[0], "-") == 0);
    *input = (struct eski_kafka_input){.name = is_standard ? "stdin" : words[0]};
    esk_buffer_init(&input->buffer);
    if (is_standard)
        input->file = stdin;
    else if (count == 1)
        input->file = fopen(words[0], "rb");
    if (input->file != nullptr)
        return 0;
    int reason = errno;
    if ((count > 1 || reason == ENOENT || reason == ENAMETOOLONG) && take_hex(input, words, count))
        return 0;
    esk_buffer_fini(&input->buffer);
    if (count > 1)
        return eski_kafka_usage_error("decode: expected one file, or hex: %s", words[1]);
    fprintf(stderr, "esk kafka: open %s: %s\n", words[0], strerror(reason));
    return ESKI_EXIT_DAMAGED;
}

static bool map(struct eski_kafka_input *input) {
    struct stat status;
    int descriptor = fileno(input->file);
    if (fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode) || status.st_size == 0 ||
        ftello(input->file) != 0)
        return false;
    void *memory = mmap(nullptr, (size_t)status.st_size, PROT_READ, MAP_PRIVATE, descriptor, 0);
    if (memory == MAP_FAILED)
        return false;
    input->bytes = esk_slice(memory, (size_t)status.st_size);
    input->is_mapped = true;
    return true;
}

/* Moves the buffered pipe input to a temporary file, which is mapped at the end. */
static bool spool(struct eski_kafka_input *input, FILE *file) {
    bool good = fwrite(input->buffer.data, 1, input->buffer.size, file) == input->buffer.size;
    input->buffer.size = 0;
    return good;
}

static bool read_pipe(struct eski_kafka_input *input) {
    FILE *large = nullptr;
    bool good = true;
    for (size_t size = 1; good && size > 0;) {
        uint8_t *room = esk_buffer_grow(&input->buffer, READ_BYTES);
        size = fread(room, 1, READ_BYTES, input->file);
        input->buffer.size += size;
        if (input->buffer.size < MEMORY_BYTES_MAX)
            continue;
        large = large != nullptr ? large : tmpfile();
        good = large != nullptr && spool(input, large);
    }
    good = good && !ferror(input->file);
    if (large == nullptr)
        return good;
    good = good && spool(input, large) && fseeko(large, 0, SEEK_SET) == 0;
    if (input->file != stdin)
        fclose(input->file);
    input->file = large;
    return good && map(input);
}

bool eski_kafka_input_read(struct eski_kafka_input *input) {
    if (input->file != nullptr && map(input))
        return true;
    bool good = input->file == nullptr || read_pipe(input);
    if (input->is_mapped)
        return true;
    input->bytes = esk_buffer_slice(&input->buffer);
    if (good)
        return true;
    fprintf(stderr, "esk kafka: read %s: %s\n", input->name, strerror(errno));
    return false;
}

void eski_kafka_input_release(const struct eski_kafka_input *input) {
    if (input->is_mapped) /* The pages are read from the file again if needed. */
        madvise((void *)(uintptr_t)input->bytes.data, input->bytes.size, MADV_DONTNEED);
}

void eski_kafka_input_close(struct eski_kafka_input *input) {
    if (input->is_mapped)
        munmap((void *)(uintptr_t)input->bytes.data, input->bytes.size);
    esk_buffer_fini(&input->buffer);
    if (input->file != nullptr && input->file != stdin)
        fclose(input->file);
}

const char *eski_kafka_compression(struct esk_slice bytes) {
    static const struct {
        const char *magic;
        const char *name;
    } formats[] = {{"\x1f\x8b", "gzip"}, {"\x28\xb5\x2f\xfd", "zstd"}, {"\xfd\x37zXZ", "xz"},
                   {"BZh", "bzip2"},     {"PK\x03\x04", "zip"},        {"\x04\x22\x4d\x18", "lz4"}};
    for (size_t i = 0; i < countof(formats); i++) {
        size_t size = strlen(formats[i].magic);
        if (bytes.size > size && memcmp(bytes.data, formats[i].magic, size) == 0)
            return formats[i].name;
    }
    return nullptr;
}
