/* SPDX-License-Identifier: Apache-2.0 */
/* The worker gets at most one mail for each of its threads, so its other jobs wait little too. The
 * remaining mails wait here, and a mail that ends passes its slot to the next client. */
#include "platform/fair_queue.h"

#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"

#include <pthread.h>
#include <stdlib.h>

/* It exists only while it has waiting mails. */
struct client {
    struct esk_link link;
    uint64_t id;
    struct esk_mail *first, *last;
};

struct slot {
    struct esk_mail mail;
    struct esk_fair_queue *queue;
    struct esk_mail *job;
    struct slot *next_idle;
};

struct esk_fair_queue {
    struct esk_executor *worker;
    pthread_mutex_t mutex;
    struct esk_u64_map clients;
    struct esk_link turns; /* The clients, in the order of their next turns. */
    struct slot *idle;     /* nullptr if any mail waits. */
    struct slot slots[];
};

static void add_job(struct esk_fair_queue *queue, uint64_t id, struct esk_mail *job) {
    struct client *client = esk_u64_map_get(&queue->clients, id);
    if (client == nullptr) {
        client = esk_alloc(sizeof *client);
        *client = (struct client){.id = id, .first = job};
        esk_u64_map_put(&queue->clients, id, client);
        esk_list_append(&queue->turns, &client->link);
    } else {
        client->last->next = job;
    }
    client->last = job;
}

static struct esk_mail *take_job(struct esk_fair_queue *queue) {
    struct esk_link *link = esk_list_first(&queue->turns);
    if (link == nullptr) {
        return nullptr;
    }
    struct client *client = ESK_CONTAINER(link, struct client, link);
    struct esk_mail *job = client->first;
    esk_list_remove(link);
    if (job == client->last) {
        free(esk_u64_map_remove(&queue->clients, client->id));
    } else {
        client->first = job->next;
        esk_list_append(&queue->turns, link);
    }
    return job;
}

static void run_slot(struct esk_mail *mail) {
    struct slot *slot = ESK_CONTAINER(mail, struct slot, mail);
    struct esk_fair_queue *queue = slot->queue;
    slot->job->run(slot->job);
    pthread_mutex_lock(&queue->mutex);
    struct esk_mail *job = take_job(queue);
    if (job == nullptr) {
        slot->next_idle = queue->idle;
        queue->idle = slot;
    }
    pthread_mutex_unlock(&queue->mutex);
    if (job != nullptr) {
        slot->job = job;
        esk_post(queue->worker, mail);
    }
}

void esk_fair_queue_post(struct esk_fair_queue *queue, uint64_t client_id, struct esk_mail *mail) {
    pthread_mutex_lock(&queue->mutex);
    struct slot *slot = queue->idle;
    if (slot != nullptr) {
        queue->idle = slot->next_idle;
    } else {
        add_job(queue, client_id, mail);
    }
    pthread_mutex_unlock(&queue->mutex);
    if (slot != nullptr) {
        slot->job = mail;
        esk_post(queue->worker, &slot->mail);
    }
}

struct esk_fair_queue *esk_fair_queue_create(struct esk_executor *worker, unsigned thread_count) {
    struct esk_fair_queue *queue =
        esk_alloc_zeroed(1, sizeof *queue + thread_count * sizeof(struct slot));
    queue->worker = worker;
    pthread_mutex_init(&queue->mutex, nullptr);
    esk_list_init(&queue->turns);
    for (unsigned i = 0; i < thread_count; i++) {
        queue->slots[i] =
            (struct slot){.mail.run = run_slot, .queue = queue, .next_idle = queue->idle};
        queue->idle = &queue->slots[i];
    }
    return queue;
}

void esk_fair_queue_destroy(struct esk_fair_queue *queue) {
    esk_u64_map_fini(&queue->clients);
    pthread_mutex_destroy(&queue->mutex);
    free(queue);
}
