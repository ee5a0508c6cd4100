/* SPDX-License-Identifier: Apache-2.0 */
/* The program esker: reads its options and runs the broker. */
#include "base/standard_files.h"
#include "esker/ephemeral.h"
#include "esker/kafka/config.h"
#include "esker/log_output.h"
#include "esker/machine.h"
#include "esker/node.h"
#include "esker/oidc.h"
#include "esker/option_checks.h"
#include "esker/options.h"
#include "esker/startup.h"
#include "esker/stop.h"
#include "esker/systemd.h"
#include "esker/tls.h"
#include "esker/user_files.h"
#include "observe/log_repeats.h"

#include <stdio.h>
#include <unistd.h>

/* Prints the text, and frees it. */
static int print(struct esk_buffer *out) {
    bool written = fwrite(out->data, 1, out->size, stdout) == out->size && fflush(stdout) == 0;
    esk_buffer_fini(out);
    return written ? ESK_EXIT_CLEAN : ESK_EXIT_FAILURE;
}

/* Prints an error before the logger exists, and returns the exit code, usually `code`. */
static int print_failure(const struct esk_error *error, int code) {
    char line[ESK_ERROR_TEXT_BYTES + 16];
    int size = snprintf(line, sizeof(line), "esker: %s\n", error->text);
    esk_log_output_write(line, (size_t)size);
    esk_systemd_failed(error);
    return esk_systemd_exit_code(error, false, code);
}

static int serve(struct esk_options *options, const struct esk_listener_plans *listeners,
                 const struct esk_kafka_config *kafka) {
    struct esk_ephemeral ephemeral;
    struct esk_error error;
    struct esk_hardware machine;
    esk_machine_read("", &machine);
    esk_machine_limit_arenas(&machine);
    if (esk_ephemeral_init(&ephemeral, options, &error) != ESK_OK) {
        return print_failure(&error, ESK_EXIT_FAILURE);
    }
    enum esk_log_level level = (enum esk_log_level)options->values[ESK_OPTION_LOG_LEVEL].number;
    /* Static, because threads that are never joined may log until the process exits. */
    static struct esk_log log;
    log = esk_log_to_stderr(level, options->values[ESK_OPTION_LOG_FORMAT].number == 1);
    esk_log_repeats_limit();
    esk_machine_prepare(&log);
    esk_stop_serve(&log);
    esk_options_warn(options, &log);
    esk_kafka_config_warn(kafka, environ, &log);
    int code = options->values[ESK_OPTION_STOP_ON_EOF].number && esk_stop_on_eof(&error) != ESK_OK
                   ? print_failure(&error, ESK_EXIT_FAILURE)
                   : esk_startup_run(options, listeners, &log);
    esk_ephemeral_fini(&ephemeral);
    return code;
}

static int configure_and_serve(struct esk_options *options) {
    struct esk_kafka_config kafka;
    struct esk_listener_plans listeners = {0};
    struct esk_buffer out = {0};
    struct esk_error error;
    int code = ESK_EXIT_USAGE;
    esk_crash_allow_core(options->values[ESK_OPTION_CORE_DUMPS].number != 0);
    enum esk_err err = esk_kafka_config_apply(&kafka, options, environ, &error);
    err = err == ESK_OK ? esk_tls_check(options, &error) : err;
    err = err == ESK_OK ? esk_ephemeral_check(options, &error) : err;
    err = err == ESK_OK ? esk_oidc_options_check(options, &error) : err;
    err = err == ESK_OK ? esk_listener_plans_init(&listeners, options, &error) : err;
    if (err == ESK_OK) {
        err = esk_options_check_security(options, kafka.is_users, &listeners, environ, &error);
    }
    err = err == ESK_OK ? esk_user_files_load(&listeners, &error) : err;
    err = err == ESK_OK ? esk_node_options_check(options, &error) : err;
    if (options->values[ESK_OPTION_PRINT_CONFIG].number) {
        esk_kafka_config_print(&kafka, err == ESK_OK, &out);
        code = print(&out);
    } else if (err == ESK_OK) {
        code = serve(options, &listeners, &kafka);
    }
    if (err != ESK_OK) {
        struct esk_buffer lines = {0};
        esk_kafka_config_refusals(&kafka, &lines);
        if (lines.size > 0) {
            esk_log_output_write((const char *)lines.data, lines.size);
        }
        esk_buffer_fini(&lines);
        code = print_failure(&error, ESK_EXIT_USAGE);
    }
    esk_listener_plans_fini(&listeners);
    esk_kafka_config_fini(&kafka);
    return code;
}

static int run(int argc, char **argv) {
    struct esk_options options;
    struct esk_buffer out = {0};
    struct esk_error error;
    int code;
    if (esk_options_parse(&options, argc, argv, environ, &error) != ESK_OK) {
        code = print_failure(&error, ESK_EXIT_USAGE);
    } else if (options.is_help_short) {
        esk_options_short_help(&out);
        code = print(&out);
    } else if (options.values[ESK_OPTION_HELP].number) {
        esk_options_help(&out);
        code = print(&out);
    } else if (options.values[ESK_OPTION_VERSION].number) {
        esk_options_version(&out);
        code = print(&out);
    } else {
        code = configure_and_serve(&options);
    }
    esk_options_fini(&options);
    return code;
}

int main(int argc, char **argv) {
    esk_standard_files_open();
    esk_systemd_begin();
    esk_crash_install(esk_log_output_crash);
    struct esk_error error;
    int code;
    if (esk_stop_begin(&error) != ESK_OK || esk_log_output_begin(&error) != ESK_OK) {
        fprintf(stderr, "esker: %s\n", error.text); /* The log thread is not running. */
        code = ESK_EXIT_FAILURE;
    } else {
        code = run(argc, argv);
    }
    esk_log_output_flush();
    return code;
}
