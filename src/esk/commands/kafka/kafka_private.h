/* SPDX-License-Identifier: Apache-2.0 */
/* The subcommands of `esk kafka` and their shared functions. */
#pragma once

#include "base/memory.h"

#include <stdio.h>

#define ESKI_EXIT_DAMAGED 1
#define ESKI_EXIT_USAGE 2

int eski_kafka_show(int argc, char **argv);
int eski_kafka_decode(int argc, char **argv);
int eski_kafka_encode(int argc, char **argv);

/* Prints a usage error to stderr and returns ESKI_EXIT_USAGE. */
[[gnu::format(printf, 1, 2)]]
int eski_kafka_usage_error(const char *format, ...);
/* Parses a version or API key from 0 to 32767. */
bool eski_kafka_number(const char *text, int *number);

/* The input of `decode`: a file, stdin, or hex on the command line. Files are memory-mapped,
 * because a capture may be larger than memory. */
struct eski_kafka_input {
    const char *name;
    FILE *file; /* nullptr if the bytes come from the command line. */
    struct esk_slice bytes;
    struct esk_buffer buffer; /* Holds `bytes` unless they are mapped. */
    bool is_mapped;
};

/* Opens the input that `words` name, or stdin if there are none. Returns 0, or prints an error and
 * returns the exit status. */
int eski_kafka_input_open(struct eski_kafka_input *input, char **words, int count);
bool eski_kafka_input_read(struct eski_kafka_input *input);
/* Drops the input file's memory-mapped pages from memory. The bytes stay readable. */
void eski_kafka_input_release(const struct eski_kafka_input *input);
void eski_kafka_input_close(struct eski_kafka_input *input);
/* Returns the name of the compression format, such as "gzip", whose magic number the bytes begin
 * with, or nullptr. */
const char *eski_kafka_compression(struct esk_slice bytes);
