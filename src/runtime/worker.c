/* SPDX-License-Identifier: Apache-2.0 */
/* A worker is a set of threads that serve one FIFO queue. Its mails block for tens of microseconds
 * or more, so a mutex and a condition variable are cheap enough. Destroying a worker waits until
 * its queue is empty. A worker begins with one thread, and starts the others when a mail would
 * otherwise have to wait.
 *
 * If a worker cannot get any thread, the platform's fallback worker, created at startup, serves its
 * queue. The fallback runs one of the worker's mails at a time, so that several such workers share
 * it fairly. This cannot deadlock, because no mail on a worker waits for another worker. */
#include "base/assert.h"
#include "base/large_work.h"
#include "base/list.h"
#include "base/memory.h"
#include "runtime/runtime_private.h"

#include <sched.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

struct worker {
    struct esk_executor executor;
    pthread_mutex_t mutex; /* Protects the members that follow. */
    pthread_cond_t changed;
    struct esk_mail *first;
    struct esk_mail **last;
    size_t queued;
    unsigned count, count_max, idle_count; /* Threads. */
    bool stopping;
    bool is_fallback_posted; /* fallback_mail is queued or running on the fallback. */
    atomic_uint posting;     /* The number of threads inside post(). Destruction waits for them. */
    /* The remaining members are fixed after startup and need no lock. */
    struct esk_executor *fallback; /* nullptr if the worker has its own threads. */
    struct esk_mail fallback_mail;
    char name[16];
    pthread_t threads[];
};

static void *serve(void *context);

/* Starts a thread. If the system refuses, the worker continues with the threads that it has. */
static void add_thread(struct worker *worker, struct esk_error *error) {
    if (eski_thread_start(&worker->threads[worker->count], worker->name, serve, worker, error) ==
        ESK_OK) {
        worker->count++;
    } else {
        worker->count_max = worker->count;
    }
}

static void post(struct esk_executor *to, struct esk_mail *mail) {
    struct worker *worker = (struct worker *)to;
    mail->next = nullptr;
    atomic_fetch_add(&worker->posting, 1);
    pthread_mutex_lock(&worker->mutex);
    *worker->last = mail;
    worker->last = &mail->next;
    worker->queued++;
    if (worker->queued > worker->idle_count && worker->count < worker->count_max &&
        !worker->stopping) {
        struct esk_error ignored;
        add_thread(worker, &ignored);
    }
    bool calls = worker->fallback && !worker->is_fallback_posted;
    worker->is_fallback_posted |= calls;
    pthread_mutex_unlock(&worker->mutex);
    /* Wake after unlocking, so that the woken thread gets the mutex immediately. By now the mail
     * may have run and triggered the worker's destruction, which `posting` delays. */
    if (calls) {
        esk_post(worker->fallback, &worker->fallback_mail);
    } else {
        pthread_cond_signal(&worker->changed);
    }
    atomic_fetch_sub(&worker->posting, 1);
}

static bool is_current(const struct esk_executor *executor) {
    return eski_current_executor == executor;
}

static const struct esk_executor_ops ops = {post, is_current};

/* Removes and returns the first mail, or nullptr. The caller must hold the mutex. */
static struct esk_mail *take_first(struct worker *worker) {
    struct esk_mail *mail = worker->first;
    if (mail) {
        worker->first = mail->next;
        worker->queued--;
        /* Posting a mail that is already queued overwrites its link, so the count no longer
         * matches. */
        ESK_ASSERT((worker->first == nullptr) == (worker->queued == 0));
        if (!worker->first) {
            worker->last = &worker->first;
        }
    }
    return mail;
}

/* Waits for the next mail and returns it. Returns nullptr when the worker is stopping and has no
 * mails. */
static struct esk_mail *take_mail(struct worker *worker) {
    pthread_mutex_lock(&worker->mutex);
    while (!worker->first && !worker->stopping) {
        worker->idle_count++;
        pthread_cond_wait(&worker->changed, &worker->mutex);
        worker->idle_count--;
    }
    struct esk_mail *mail = take_first(worker);
    pthread_mutex_unlock(&worker->mutex);
    return mail;
}

/* Runs one mail on the fallback's thread, with the worker as the current executor. */
static void run_on_fallback(struct esk_mail *fallback_mail) {
    struct worker *worker = ESK_CONTAINER(fallback_mail, struct worker, fallback_mail);
    const struct esk_executor *fallback = eski_current_executor;
    pthread_mutex_lock(&worker->mutex);
    struct esk_mail *mail = take_first(worker);
    pthread_mutex_unlock(&worker->mutex);
    eski_current_executor = &worker->executor;
    mail->run(mail);
    eski_current_executor = fallback;
    pthread_mutex_lock(&worker->mutex);
    worker->is_fallback_posted = worker->first != nullptr;
    if (worker->is_fallback_posted) {
        esk_post(worker->fallback, fallback_mail);
    } else {
        /* Wake a thread that is waiting to destroy the worker. */
        pthread_cond_broadcast(&worker->changed);
    }
    pthread_mutex_unlock(&worker->mutex);
}

static void *serve(void *context) {
    struct worker *worker = context;
    eski_current_executor = &worker->executor;
    esk_large_work_enlist();
    for (struct esk_mail *mail; (mail = take_mail(worker));) {
        mail->run(mail);
        esk_large_work_end();
    }
    return nullptr;
}

struct esk_executor *eski_worker_create(const char *name, unsigned threads,
                                        struct esk_executor *fallback, struct esk_error *error) {
    ESK_ASSERT(threads > 0);
    struct worker *worker =
        esk_alloc_zeroed(1, sizeof(*worker) + threads * sizeof(worker->threads[0]));
    worker->executor.ops = &ops;
    worker->last = &worker->first;
    worker->fallback_mail.run = run_on_fallback;
    pthread_mutex_init(&worker->mutex, nullptr);
    pthread_cond_init(&worker->changed, nullptr);
    error->code = ESK_OK;
    worker->count_max = threads;
    strncpy(worker->name, name, sizeof(worker->name) - 1);
    add_thread(worker, error);
    if (worker->count == 0) {
        worker->fallback = fallback;
    }
    if (worker->count == 0 && !fallback) {
        eski_worker_destroy(&worker->executor);
        return nullptr;
    }
    return &worker->executor;
}

void eski_worker_destroy(struct esk_executor *executor) {
    struct worker *worker = (struct worker *)executor;
    ESK_ASSERT(!is_current(executor));
    pthread_mutex_lock(&worker->mutex);
    worker->stopping = true;
    pthread_cond_broadcast(&worker->changed);
    while (worker->is_fallback_posted) {
        pthread_cond_wait(&worker->changed, &worker->mutex);
    }
    pthread_mutex_unlock(&worker->mutex);
    for (unsigned i = 0; i < worker->count; i++) {
        pthread_join(worker->threads[i], nullptr);
    }
    ESK_ASSERT(!worker->first);
    while (atomic_load(&worker->posting) > 0) {
        sched_yield(); /* A sender has unlocked the mutex but has not yet returned from post(). */
    }
    pthread_cond_destroy(&worker->changed);
    pthread_mutex_destroy(&worker->mutex);
    free(worker);
}
