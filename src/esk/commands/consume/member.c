/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the group member of `esk consume` and its heartbeat thread. A failed heartbeat is
 * ignored, because the reads hit the same failure and report it. */
#include "esk/commands/consume/member_private.h"
#include "wire/json/members.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* The timeout of a heartbeat or leave request. It is short because the command's exit waits for
 * these requests. */
#define TIMEOUT_MS 2000

struct eski_member {
    const char *group;
    pthread_t thread;
    bool has_thread;
    int end_fd;
    int outdated_fd;
    atomic_bool is_outdated;
    /* Guards the members below, and changes to outdated_fd and is_outdated. */
    pthread_mutex_t lock;
    struct esk_http_client client;
    struct esk_json_document *document;
    char id[128]; /* empty until the first join */
    uint64_t generation;
};

/* Builds a request body, which the caller frees. `topic` is nullptr except for a join. */
static struct esk_buffer body_of(const struct eski_member *member, const char *topic) {
    struct esk_buffer body;
    esk_buffer_init(&body);
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    if (member->id[0]) {
        esk_json_add_text(&writer, "member_id", member->id);
    }
    if (topic) {
        esk_json_write_key(&writer, "topics");
        esk_json_open_array(&writer);
        esk_json_write_text(&writer, topic);
        esk_json_close_array(&writer);
    } else {
        esk_json_add_uint64(&writer, "generation", member->generation);
    }
    esk_json_close_object(&writer);
    return body;
}

/* POSTs a group action. Returns false on a transport error, an unparsable response or a status of
 * 429 or above. */
static bool post(struct eski_member *member, const char *action, struct esk_json_value *root) {
    struct esk_http_client *client = &member->client;
    struct esk_error error;
    struct esk_buffer body = body_of(member, nullptr);
    char *path = esk_path("/groups/", member->group, action);
    client->is_repeatable = true;
    enum esk_err err = esk_http_client_send(client, "POST", path, esk_buffer_slice(&body), &error);
    err = err ? err : esk_http_client_receive(client, 0, &error);
    err = err ? err
              : esk_json_document_parse(member->document, esk_buffer_slice(&client->answer.body),
                                        root, &error);
    free(path);
    esk_buffer_fini(&body);
    return err == ESK_OK && client->answer.status < 429;
}

bool eski_member_confirm(struct eski_member *member) {
    struct esk_json_value root;
    if (!member) {
        return true;
    }
    pthread_mutex_lock(&member->lock);
    if (member->id[0] && post(member, "/heartbeat", &root) &&
        !esk_slice_equal(esk_json_field_text(&root, "status"), esk_slice_text("ok"))) {
        atomic_store(&member->is_outdated, true);
        (void)eventfd_write(member->outdated_fd, 1);
    }
    pthread_mutex_unlock(&member->lock);
    return !eski_member_is_outdated(member);
}

bool eski_member_is_outdated(const struct eski_member *member) {
    return member && atomic_load(&member->is_outdated);
}

struct pollfd eski_member_poller(const struct eski_member *member) {
    return (struct pollfd){.fd = member ? member->outdated_fd : -1, .events = POLLIN};
}

int eski_member_join(struct eski_member *member, struct esk_retry *retry, const char *topic,
                     struct esk_json_value *root) {
    struct esk_buffer body = body_of(member, topic);
    char *path = esk_path("/groups/", member->group, "/join");
    int code = esk_retry_call(retry, "POST", path, esk_buffer_slice(&body), root);
    free(path);
    esk_buffer_fini(&body);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_slice id = esk_json_field_text(root, "member_id");
    if (id.size == 0 || id.size >= sizeof(member->id)) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "the broker's answer has no member_id; check that --server names an Esker broker");
    }
    eventfd_t count;
    pthread_mutex_lock(&member->lock);
    snprintf(member->id, sizeof(member->id), "%.*s", (int)id.size, (const char *)id.data);
    member->generation = esk_json_field_number(root, "generation");
    atomic_store(&member->is_outdated, false);
    (void)eventfd_read(member->outdated_fd, &count);
    pthread_mutex_unlock(&member->lock);
    return ESK_EXIT_DONE;
}

static void *send_heartbeat(void *context) {
    struct eski_member *member = context;
    struct pollfd end = {.fd = member->end_fd, .events = POLLIN};
    while (poll(&end, 1, ESKI_MEMBER_HEARTBEAT_MS) <= 0) {
        (void)eski_member_confirm(member);
    }
    return nullptr;
}

/* Starts the heartbeat thread with all signals blocked, so that they reach the command's thread.
 * Returns 0 or an errno. */
static int start_thread(struct eski_member *member) {
    sigset_t all;
    sigset_t before;
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    int number = pthread_create(&member->thread, nullptr, send_heartbeat, member);
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    member->has_thread = number == 0;
    return number;
}

struct eski_member *eski_member_create(struct esk_session *session, const char *group) {
    struct eski_member *member = esk_alloc_zeroed(1, sizeof(*member));
    member->group = group;
    member->document = esk_json_document_create();
    pthread_mutex_init(&member->lock, nullptr);
    esk_http_client_init(&member->client, session->client.server, TIMEOUT_MS);
    member->end_fd = eventfd(0, EFD_CLOEXEC);
    member->outdated_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    int number = member->end_fd < 0 || member->outdated_fd < 0 ? errno : start_thread(member);
    if (number) {
        (void)esk_print_error(ESK_EXIT_FAILED, "cannot start the heartbeat thread: %s",
                              strerror(number));
        eski_member_destroy(member);
        return nullptr;
    }
    return member;
}

void eski_member_destroy(struct eski_member *member) {
    struct esk_json_value root;
    if (member->has_thread) {
        (void)eventfd_write(member->end_fd, 1);
        pthread_join(member->thread, nullptr);
    }
    if (member->id[0]) {
        (void)post(member, "/leave", &root);
    }
    close(member->end_fd);
    close(member->outdated_fd);
    esk_http_client_fini(&member->client);
    esk_json_document_destroy(member->document);
    pthread_mutex_destroy(&member->lock);
    free(member);
}
