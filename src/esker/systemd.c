/* SPDX-License-Identifier: Apache-2.0 */
/* Sends systemd one datagram for each change of state; see systemd.h. If systemd's queue is full,
 * the next tick sends the state again. The state is global, like the environment. */
#include "esker/systemd.h"

#include "esker/stop.h"

#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <pthread.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>

/* Each tick asks for ten more minutes, so the timeout ends only a process that is frozen. */
#define EXTENSION "EXTEND_TIMEOUT_USEC=600000000"
#define STALL_TICKS 60

static struct {
    int fd; /* -1 without systemd. */
    struct sockaddr_un address;
    socklen_t address_bytes;
    pthread_mutex_t mutex; /* Guards the members below. */
    bool is_starting;
    bool is_started; /* READY=1 belongs in every message from now on. */
    bool is_unsent;
    char status[ESK_ERROR_TEXT_BYTES + 64];
    uint64_t operations; /* The progress at the previous tick. */
    unsigned stalled_ticks, stalled_ticks_max;
} systemd = {.fd = -1, .mutex = PTHREAD_MUTEX_INITIALIZER, .stalled_ticks_max = STALL_TICKS};

void esk_systemd_begin(void) {
    const char *path = getenv("NOTIFY_SOCKET");
    if (path == nullptr || (*path != '/' && *path != '@') ||
        strlen(path) >= sizeof systemd.address.sun_path) {
        return;
    }
    systemd.address.sun_family = AF_UNIX;
    memcpy(systemd.address.sun_path, path, strlen(path));
    if (*path == '@') { /* An abstract address. */
        systemd.address.sun_path[0] = '\0';
    }
    systemd.address_bytes = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + strlen(path));
    systemd.fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    systemd.is_starting = systemd.fd >= 0;
#ifdef ESK_TEST_HOOKS
    const char *given = getenv("ESKER_STALL_TICKS");
    systemd.stalled_ticks_max =
        given != nullptr ? (unsigned)strtoul(given, nullptr, 10) : STALL_TICKS;
#endif
}

static void send_state(void) {
    if (systemd.fd < 0) {
        return;
    }
    char message[sizeof systemd.status + 64];
    int size = snprintf(message, sizeof message, "%s\nSTATUS=%.*s\n",
                        systemd.is_started ? "READY=1" : EXTENSION,
                        (int)strcspn(systemd.status, "\n"), systemd.status);
    systemd.is_unsent =
        sendto(systemd.fd, message, (size_t)size, MSG_NOSIGNAL,
               (const struct sockaddr *)&systemd.address, systemd.address_bytes) < 0;
}

static void follow_start(const struct esk_progress *progress, const struct esk_log *log) {
    systemd.stalled_ticks =
        progress->operations == systemd.operations ? systemd.stalled_ticks + 1 : 0;
    systemd.operations = progress->operations;
    bool has_stalled = systemd.stalled_ticks >= systemd.stalled_ticks_max;
    if (has_stalled && !progress->has_waited_for_nodes && !systemd.is_started) {
        esk_log_line(log, ESK_LOG_WARN, "start-stalled",
                     "the start has read and written nothing for a minute, and keeps waiting; "
                     "check the disk, the name server and the other nodes",
                     nullptr, 0);
    }
    systemd.is_started |= has_stalled || progress->has_waited_for_nodes;
    snprintf(systemd.status, sizeof systemd.status,
             "%s: %s%s%" PRIu64 " MiB read or written in %" PRIu64 " operations",
             progress->has_waited_for_nodes ? "Starting, which needs other nodes (see the log)"
             : has_stalled                  ? "Starting, without progress"
                                            : "Starting",
             progress->step != nullptr ? progress->step : "", progress->step != nullptr ? ", " : "",
             (progress->read_bytes + progress->written_bytes) >> 20, progress->operations);
    systemd.is_unsent = true;
}

void esk_systemd_tick(const struct esk_progress *progress, const struct esk_log *log) {
    pthread_mutex_lock(&systemd.mutex);
    if (systemd.is_starting) {
        follow_start(progress, log);
    }
    if (systemd.is_unsent) {
        send_state();
    }
    pthread_mutex_unlock(&systemd.mutex);
}

static void end_start(bool serves, const char *label, const char *detail) {
    pthread_mutex_lock(&systemd.mutex);
    systemd.is_starting = false;
    systemd.is_started |= serves;
    snprintf(systemd.status, sizeof systemd.status, "%s%s", label, detail);
    send_state();
    pthread_mutex_unlock(&systemd.mutex);
}

void esk_systemd_serving(const char *problem) {
    end_start(true, problem != nullptr ? "Serving, but " : "Serving",
              problem != nullptr ? problem : "");
}

void esk_systemd_failed(const struct esk_error *error) {
    end_start(false, "Failed: ", error->text);
}

/* Each caller gives a missing file or address the code that suits it, but the message always keeps
 * the system's words. A file that is missing among the stored data is damage, and will not come. */
static bool is_missing(const struct esk_error *error) {
    const char *const causes[] = {strerror(ENOENT), strerror(EADDRNOTAVAIL),
                                  gai_strerror(EAI_NONAME), gai_strerror(EAI_NODATA),
                                  gai_strerror(EAI_AGAIN)};
    bool is_found = error->code == ESK_ERR_NOT_FOUND;
    for (size_t i = 0; i < countof(causes); i++) {
        is_found |= strstr(error->text, causes[i]) != nullptr;
    }
    return is_found && error->code != ESK_ERR_CORRUPT;
}

int esk_systemd_exit_code(const struct esk_error *error, bool is_invalid, int usual) {
    if (systemd.fd < 0) {
        return usual;
    }
    return is_missing(error) ? ESK_EXIT_MISSING : is_invalid ? ESK_EXIT_USAGE : usual;
}
