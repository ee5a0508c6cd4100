/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the credential_process of a profile with /bin/sh and reads the keys from its output. Its
 * error output is discarded, because it may contain secrets. A command that takes longer than the
 * store's timeout is killed, together with the processes that it has started. */
#include "base/time_units.h"
#include "tier/store/credentials_private.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_MS 20

/* Spawns the command with default signal handling, since the broker's threads block or ignore
 * signals. Returns an errno value. */
static int start_command(char *command, int output, pid_t *pid) {
    char shell[] = "sh", option[] = "-c";
    char *const arguments[] = {shell, option, command, nullptr};
    posix_spawn_file_actions_t files;
    posix_spawnattr_t attributes;
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF |
                                              POSIX_SPAWN_SETPGROUP);
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&files, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
    posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
    int number = posix_spawn(pid, "/bin/sh", &files, &attributes, arguments, environ);
    posix_spawn_file_actions_destroy(&files);
    posix_spawnattr_destroy(&attributes);
    return number;
}

/* Reads until the command has exited and the pipe is empty. It does not wait for EOF, because a
 * daemon that the command started may keep the pipe open. Returns false if the command is still
 * running. */
static bool collect_output(const struct eski_credentials *credentials, pid_t pid, int input,
                           struct esk_buffer *output, int *status) {
    const struct esk_store_options *options = credentials->options;
    uint64_t deadline_ns =
        esk_monotonic_ns(options->platform) + options->timeout_ms * ESK_NS_PER_MS;
    struct pollfd readable = {.fd = input, .events = POLLIN};
    bool has_ended = false;
    while (output->size <= ESKI_CREDENTIALS_BYTES_MAX && !atomic_load(credentials->is_closing) &&
           esk_monotonic_ns(options->platform) < deadline_ns) {
        has_ended = has_ended || waitpid(pid, status, WNOHANG) != 0;
        if (poll(&readable, 1, has_ended ? 0 : POLL_MS) > 0) {
            ssize_t size = read(input, esk_buffer_grow(output, 4096), 4096);
            output->size += size > 0 ? (size_t)size : 0;
            readable.fd = size > 0 ? input : -1;
        } else if (has_ended) {
            break;
        }
    }
    return has_ended;
}

static enum esk_err run_command(const struct eski_credentials *credentials,
                                struct esk_buffer *output, struct esk_error *error) {
    int ends[2], status = 0;
    pid_t pid;
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return esk_fail_errno(error, ESK_ERR_UNAVAILABLE, errno,
                              "cannot create a pipe for the command");
    }
    int number = start_command(credentials->profile.values[ESKI_SETTING_PROCESS], ends[1], &pid);
    close(ends[1]);
    bool has_ended = number == 0 && collect_output(credentials, pid, ends[0], output, &status);
    close(ends[0]);
    if (number != 0) {
        return esk_fail_errno(error, ESK_ERR_UNAVAILABLE, number, "cannot start /bin/sh");
    }
    if (!has_ended) {
        kill(-pid, SIGKILL);
        waitpid(pid, nullptr, 0);
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the command was killed because it %s",
                        output->size > ESKI_CREDENTIALS_BYTES_MAX
                            ? "wrote too much"
                            : "did not end within --tier-timeout");
    }
    if (status != 0) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the command ended with %s %d",
                        WIFEXITED(status) ? "exit code" : "signal",
                        WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status));
    }
    return ESK_OK;
}

static enum esk_err fetch_from_process(struct eski_credentials *credentials, struct eski_keys *keys,
                                       struct esk_error *error) {
    struct esk_buffer output = {0};
    enum esk_err err = run_command(credentials, &output, error);
    err = err ? err : eski_keys_from_json(esk_buffer_slice(&output), true, keys, error);
    esk_buffer_fini(&output);
    return err;
}

const struct eski_provider eski_process_provider = {
    .name = "credential_process", .is_remote = true, .fetch = fetch_from_process};
