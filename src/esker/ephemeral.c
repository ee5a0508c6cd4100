/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and removes the temporary data directory; see ephemeral.h. */
#include "esker/ephemeral.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#define WALK_DESCRIPTORS 8

enum esk_err esk_ephemeral_check(const struct esk_options *options, struct esk_error *error) {
    static const enum esk_option refused[] = {ESK_OPTION_DATA_DIR, ESK_OPTION_RESTORE};
    for (size_t i = 0; i < countof(refused); i++) {
        const struct esk_option_value *value = &options->values[refused[i]];
        if (options->values[ESK_OPTION_EPHEMERAL].number && value->text && !value->is_default) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "--ephemeral keeps no data, but --%s is set to '%.200s'; remove one of "
                            "them from the command line, the environment or the --config file",
                            esk_option_table[refused[i]].name, value->text);
        }
    }
    return ESK_OK;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk) {
    (void)status, (void)kind, (void)walk;
    remove(path);
    return 0;
}

/* The child process. It inherits the mask that blocks SIGTERM and SIGINT, and its own process group
 * protects it from a SIGKILL for the broker's group. */
[[noreturn]]
static void clean_after_broker(const char *path, const int ends[2]) {
    prctl(PR_SET_NAME, "remove-data");
    close(ends[1]);
    char byte;
    while (read(ends[0], &byte, 1) < 0 && errno == EINTR) {
    }
    nftw(path, remove_entry, WALK_DESCRIPTORS, FTW_DEPTH | FTW_PHYS);
    _exit(0);
}

/* Returns 0 or an errno value. */
static int start_cleaner(struct esk_ephemeral *ephemeral, const char *path) {
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0) {
        return errno;
    }
    pid_t child = fork();
    if (child == 0) {
        clean_after_broker(path, ends);
    }
    int number = errno;
    close(ends[0]);
    if (child < 0) {
        close(ends[1]);
        return number;
    }
    setpgid(child, child);
    *ephemeral = (struct esk_ephemeral){child, ends[1]};
    return 0;
}

enum esk_err esk_ephemeral_init(struct esk_ephemeral *ephemeral, struct esk_options *options,
                                struct esk_error *error) {
    *ephemeral = (struct esk_ephemeral){0};
    if (!options->values[ESK_OPTION_EPHEMERAL].number) {
        return ESK_OK;
    }
    const char *parent = getenv("TMPDIR");
    parent = parent != nullptr && *parent != '\0' ? parent : "/tmp";
    char *path = esk_text_format("%s/esker-XXXXXX", parent);
    free(options->values[ESK_OPTION_DATA_DIR].text);
    options->values[ESK_OPTION_DATA_DIR].text = path;
    if (mkdtemp(path) == nullptr) {
        return esk_fail_errno(
            error, ESK_ERR_IO, errno,
            "--ephemeral: cannot create a directory in %.300s (TMPDIR names another place)",
            parent);
    }
    int number = start_cleaner(ephemeral, path);
    if (number != 0) {
        rmdir(path);
        return esk_fail_errno(
            error, ESK_ERR_LIMIT, number,
            "--ephemeral: cannot start the process that removes the data directory");
    }
    return ESK_OK;
}

void esk_ephemeral_fini(struct esk_ephemeral *ephemeral) {
    if (ephemeral->cleaner != 0) {
        close(ephemeral->pipe);
        waitpid(ephemeral->cleaner, nullptr, 0);
    }
}
