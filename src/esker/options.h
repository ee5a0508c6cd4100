/* SPDX-License-Identifier: Apache-2.0 */
/* The options of esker, which definitions/options.toml defines. In order of precedence, a value
 * comes from the command line, the environment, the --config file or the default.
 *
 * The file has one `name = value` per line, without leading dashes, and is at most 64 KiB. Spaces
 * around names and values are ignored, as are blank lines and lines that begin with # or ;. A
 * quoted value may have leading or trailing spaces. An empty environment variable counts as
 * unset. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "esker/option_table.h"

struct esk_option_value {
    char *text; /* The given or default value, owned; nullptr for a flag or an automatic value. */
    /* The parsed count, bytes, milliseconds or choice index; 1 for a flag that is set. */
    uint64_t number;
    size_t kafka_bytes; /* For --topic: the size of the list's end that Kafka's settings gave. */
    bool is_default;    /* No source has given the option. */
    bool is_from_file;
    bool is_repeated; /* The command line gave the option again, and the earlier value was dropped.
                       */
};

struct esk_options {
    struct esk_option_value values[ESK_OPTION_COUNT];
    bool is_help_short; /* The command line has -h. */
    /* The command line has the word `recover`. The words that follow it point into argv. */
    bool is_recovery;
    char **sources;
    size_t source_count;
};

/* Parses the options from all sources. argv[0] is skipped, and `environment` has the form of
 * environ(7). On ESK_ERR_INVALID the message names the option, its source, the problem and the
 * allowed values. Call esk_options_fini even after a failure. */
enum esk_err esk_options_parse(struct esk_options *options, int argc, char *const *argv,
                               char *const *environment, struct esk_error *error);
void esk_options_fini(struct esk_options *options);

/* These functions append the output of -h, --help and --version to `out`. */
void esk_options_short_help(struct esk_buffer *out);
void esk_options_help(struct esk_buffer *out);
void esk_options_version(struct esk_buffer *out);
