/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the command line, shows help, or runs a command. */
#include "esk/cli/tool.h"

#include "base/command_line.h"
#include "base/min_max.h"
#include "base/version.h"
#include "esk/cli/cluster_key_file.h"
#include "esk/cli/help.h"
#include "esk/cli/interrupt.h"
#include "esk/cli/password.h"
#include "esk/cli/random.h"
#include "esk/cli/spellings.h"
#include "esk/commands/commands.h"
#include "esk/commands/kafka/kafka.h"
#include "esk/output/terminal.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Reports an unknown command and suggests the most similar name. */
static int unknown_command(const char *const *words, uint32_t count) {
    struct esk_buffer given;
    esk_buffer_init(&given);
    esk_buffer_append_text(&given, words[0]);
    if (count > 1) {
        esk_buffer_append_text(&given, " ");
        esk_buffer_append_text(&given, words[1]);
    }
    const char *nearest = nullptr;
    unsigned best = ESK_EDIT_DISTANCE_MAX + 1;
    for (unsigned i = 0; i < ESK_TOOL_COMMAND_COUNT; i++) {
        const char *name = esk_tool_commands[i].name;
        unsigned whole = esk_edit_distance(esk_buffer_slice(&given), name);
        /* The word after a one-word command is an argument, so compare the first word alone too. */
        unsigned first =
            strchr(name, ' ') ? UINT32_MAX : esk_edit_distance(esk_slice_text(words[0]), name);
        unsigned unlike = ESK_MIN(whole, first);
        if (unlike < best) {
            best = unlike;
            nearest = name;
        }
    }
    int code = esk_print_error(
        ESK_EXIT_USAGE, "'%.*s' is not a command%s%s%s; esk --help lists the commands",
        (int)given.size, (const char *)given.data, nearest ? ", perhaps " : "",
        nearest ? nearest : "", nearest ? " is meant" : "");
    esk_buffer_fini(&given);
    return code;
}

/* Runs `esk kafka`, which streams its output and so should die by SIGPIPE when the reader exits. */
static int run_kafka(int argc, char **argv) {
    (void)signal(SIGPIPE, SIG_DFL);
    return esk_kafka_command(argc, argv);
}

/* Implements `esk help [COMMAND]`. `words` holds the command's name. */
static int help(struct esk_session *session, const char *const *words, uint32_t count) {
    const struct esk_tool_command *command =
        count ? esk_command_find(words[0], count > 1 ? words[1] : nullptr) : nullptr;
    if (command && command->passes_on) {
        char *argv[] = {(char *)(uintptr_t)words[0],
                        (char *)(uintptr_t)(count > 1 ? words[1] : "--help"),
                        (char *)(uintptr_t)"--help", nullptr};
        return run_kafka(3, argv);
    }
    if (command) {
        esk_help_command(command, &session->out);
    } else if (count == 0) {
        esk_help_all(&session->out);
    } else if (count > 1 || !esk_help_group(words[0], &session->out)) {
        return unknown_command(words, count);
    }
    return esk_session_flush(session);
}

/* Handles a command line that names no command: prints help or a usage error. */
static int run_none(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *const *words = arguments->arguments;
    if (arguments->count && strcmp(words[0], "help") == 0) {
        return help(session, words + 1, arguments->count - 1);
    }
    if (esk_arguments_number(arguments, "help")) {
        return help(session, words, arguments->count);
    }
    if (arguments->count == 0) {
        esk_help_all(&session->out);
        fwrite(session->out.data, 1, session->out.size, stderr);
        return ESK_EXIT_USAGE;
    }
    if (arguments->count > 1 || !esk_help_group(words[0], &session->out)) {
        return unknown_command(words, arguments->count);
    }
    fwrite(session->out.data, 1, session->out.size, stderr);
    return ESK_EXIT_USAGE;
}

/* Gives the servers the user's login. The prompt uses the controlling terminal, because standard
 * input may carry records. */
static enum esk_err prepare_login(struct esk_session *session, bool may_ask,
                                  struct esk_error *error) {
    const struct esk_client_identity *identity = &session->settings.identity;
    struct esk_buffer typed = {0};
    int terminal = may_ask && !identity->password ? open("/dev/tty", O_RDONLY | O_CLOEXEC) : -1;
    if (terminal >= 0) {
        esk_password_ask(terminal, "Password: ", &typed);
        close(terminal);
    }
    struct esk_slice password =
        identity->password ? esk_slice_text(identity->password) : esk_buffer_slice(&typed);
    bool has_password = password.size > 0;
    if (has_password) {
        esk_http_login_init(&session->login, identity->login, password);
    }
    esk_buffer_fini(&typed);
    for (size_t i = 0; has_password && i < session->servers.count; i++) {
        session->servers.items[i].login = &session->login;
    }
    if (has_password || !may_ask) {
        return ESK_OK;
    }
    const char *unused = getenv("ESK_PASSWORD");
    return esk_fail(error, ESK_ERR_INVALID, "the user %s needs a password; %s", identity->login,
                    unused && *unused ? "ESK_PASSWORD is only for the server in ESK_SERVER and the "
                                        "user in ESK_LOGIN, so change or unset those variables"
                                      : "set ESK_PASSWORD, or `password` in the profile");
}

static enum esk_err prepare_cluster_key(struct esk_session *session, const char *path,
                                        struct esk_error *error) {
    struct esk_cluster_keys keys;
    if (esk_cluster_key_file_read(path, &keys, error) != ESK_OK) {
        esk_wrap(error, "--cluster-key");
        return ESK_ERR_INVALID;
    }
    session->login.cluster_key = keys.items[0];
    for (size_t i = 0; i < session->servers.count; i++) {
        session->servers.items[i].login = &session->login;
    }
    return ESK_OK;
}

/* Resolves the settings, servers and credentials of the session. */
static enum esk_err prepare(struct esk_session *session, bool may_ask, struct esk_error *error) {
    const struct esk_settings *settings = &session->settings;
    const struct esk_client_identity *identity = &settings->identity;
    enum esk_err err = esk_settings_init(&session->settings, session->arguments, error);
    if (err == ESK_OK) {
        err = esk_http_servers_parse(&session->servers, settings->server, error);
        if (err != ESK_OK) {
            esk_wrap(error, "--server");
            return err;
        }
    }
    for (size_t i = 0; err == ESK_OK && i < session->servers.count; i++) {
        session->servers.items[i].key = identity->key;
        session->servers.items[i].tls = &session->tls;
    }
    const char *cluster_key = esk_arguments_text(session->arguments, "cluster-key");
    if (err == ESK_OK && cluster_key != nullptr) {
        err = prepare_cluster_key(session, cluster_key, error);
    } else if (err == ESK_OK && identity->login) {
        err = prepare_login(session, may_ask, error);
    }
    if (err == ESK_OK && session->servers.items[0].is_secure) {
        err = esk_http_tls_init(&session->tls, identity->ca, identity->cert, identity->cert_key,
                                identity->insecure, error);
    }
    return err;
}

/* Opens /dev/null on closed standard descriptors, so that a socket cannot take their numbers and
 * receive the output. Reading stdin and writing stdout then fail; writes to stderr are
 * discarded. */
static void fill_descriptors(void) {
    static const int modes[] = {O_WRONLY, O_RDONLY, O_RDWR};
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)!open("/dev/null", modes[fd]);
        }
    }
}

/* Ends the process by a deferred signal, or by SIGPIPE if the reader of stdout exited, now that the
 * command has reported its progress. */
static void end_by_signal(const struct esk_session *session) {
    esk_interrupt_end();
    if (session->has_no_reader) {
        esk_exit_by_signal(SIGPIPE);
    }
}

static int run_command(struct esk_session *session, esk_command_function *function) {
    struct esk_error error;
    int code;
    if (prepare(session, function != esk_names, &error) != ESK_OK) {
        code = esk_print_error(ESK_EXIT_USAGE, "%s", error.text);
    } else {
        const size_t first = esk_random_id() % session->servers.count;
        esk_http_client_init(&session->client, &session->servers.items[first],
                             (uint32_t)session->settings.timeout_ms);
        session->document = esk_json_document_create();
        code = function(session);
        esk_call_fini(session);
        free(session->node_names);
        esk_json_document_destroy(session->document);
        esk_http_client_fini(&session->client);
    }
    esk_http_login_fini(&session->login);
    esk_http_tls_fini(&session->tls);
    esk_settings_fini(&session->settings);
    return code;
}

/* Runs `esk kafka`, appending the global --json and --help options that preceded the command. */
static int pass_on(const struct esk_arguments *arguments, int argc, char **argv) {
    static char json[] = "--json";
    static char help[] = "--help";
    char **all = esk_alloc_zeroed((size_t)argc + 3, sizeof(*all));
    memcpy(all, argv, (size_t)argc * sizeof(*all));
    if (esk_arguments_number(arguments, "json")) {
        all[argc++] = json;
    }
    if (esk_arguments_number(arguments, "help")) {
        all[argc++] = help;
    }
    int code = run_kafka(argc, all);
    free(all);
    return code;
}

/* Parses the words after __names with the cursor appended as one more word. The added --help allows
 * missing arguments. */
static int run_names(struct esk_session *session, int argc, char **argv) {
    static char help[] = "--help";
    struct esk_error error;
    char **all = esk_alloc_zeroed((size_t)argc + 2, sizeof(*all));
    memcpy(all, argv, (size_t)argc * sizeof(*all));
    all[1] = help;
    all[argc] = (char *)(uintptr_t)esk_names_cursor;
    enum esk_err err = esk_arguments_parse(session->arguments, argc + 1, all, &error);
    free(all);
    return err == ESK_OK && session->arguments->command ? run_command(session, esk_names)
                                                        : ESK_EXIT_USAGE;
}

static bool wants_short_help(const struct esk_arguments *arguments, int argc, char **argv) {
    bool wants =
        esk_arguments_number(arguments, "help") && (arguments->command || arguments->count == 0);
    for (int i = 1; i < argc; i++) {
        wants &= strcmp(argv[i], "--help") != 0;
    }
    return wants;
}

static int run_line(struct esk_session *session, int argc, char **argv) {
    struct esk_arguments *arguments = session->arguments;
    struct esk_error error;
    bool is_parsed = esk_arguments_parse(arguments, argc, argv, &error) == ESK_OK;
    if (esk_spellings_advise(arguments, is_parsed, argc, argv)) {
        return ESK_EXIT_USAGE;
    }
    if (!is_parsed) {
        return esk_print_error(ESK_EXIT_USAGE, "%s", error.text);
    }
    if (arguments->passed_on) {
        return pass_on(arguments, argc - arguments->passed_on, argv + arguments->passed_on);
    }
    if (esk_arguments_number(arguments, "version")) {
        esk_buffer_format(&session->out, "esk " ESK_VERSION " (%s)\n", esk_git_commit);
        return esk_session_flush(session);
    }
    if (wants_short_help(arguments, argc, argv)) {
        esk_help_short(arguments->command, &session->out);
        return esk_session_flush(session);
    }
    if (!arguments->command) {
        return run_none(session);
    }
    if (esk_arguments_number(arguments, "help")) {
        esk_help_command(arguments->command, &session->out);
        return esk_session_flush(session);
    }
    session->is_json = esk_arguments_number(arguments, "json") != 0;
    session->shows_progress = isatty(STDERR_FILENO) != 0;
    session->has_colours = esk_terminal_has_colours(STDOUT_FILENO);
    session->row = &esk_rows[arguments->command - esk_tool_commands];
    return run_command(session, esk_row_start);
}

int esk_tool_run(int argc, char **argv) {
    struct esk_arguments arguments;
    struct esk_session session = {.arguments = &arguments};
    fill_descriptors();
    esk_buffer_init(&session.out);
    esk_buffer_init(&session.shown);
    (void)signal(SIGPIPE, SIG_IGN); /* Survive EPIPE, so that printed records can be committed. */
    int code = argc > 1 && strcmp(argv[1], "__names") == 0 ? run_names(&session, argc, argv)
                                                           : run_line(&session, argc, argv);
    esk_buffer_fini(&session.out);
    esk_buffer_fini(&session.shown);
    esk_arguments_fini(&arguments);
    end_by_signal(&session);
    return code;
}
