/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/pacer.h"

#include "base/list.h"
#include "base/min_max.h"
#include "base/time_units.h"

#define MAILS_AT_ONCE 256     /* About a millisecond of work. */
#define WRITES_PER_INTERVAL 4 /* The interval is this many times the duration of a write. */
#define SMOOTHING 32          /* A reported duration has the weight 1 / SMOOTHING. */

static void run_released(struct esk_mail *own);

static uint64_t interval_ns(struct esk_pace *pace) {
    uint64_t write_ns = atomic_load_explicit(&pace->write_ns, memory_order_relaxed);
    uint64_t ms = (write_ns * WRITES_PER_INTERVAL + ESK_NS_PER_MS - 1) / ESK_NS_PER_MS;
    return ESK_MIN(ESK_MAX(ms, pace->interval_ms_min), pace->interval_ms_max) * ESK_NS_PER_MS;
}

void esk_pacer_report(struct esk_pacer *pacer, uint64_t write_ns) {
    struct esk_pace *pace = pacer->pace;
    if (!pacer->needs_duration) {
        return;
    }
    pacer->needs_duration = false;
    /* The limit keeps one stalled write from lengthening the interval for long. It does not matter
     * if another loop overwrites this update. */
    write_ns = ESK_MIN(write_ns, pace->interval_ms_max * ESK_NS_PER_MS);
    uint64_t before_ns = atomic_load_explicit(&pace->write_ns, memory_order_relaxed);
    atomic_store_explicit(&pace->write_ns, (before_ns * (SMOOTHING - 1) + write_ns) / SMOOTHING,
                          memory_order_relaxed);
}

static void post(struct esk_pacer *pacer, void (*run)(struct esk_mail *own)) {
    pacer->mail.run = run;
    esk_post(&pacer->loop->executor, &pacer->mail);
}

/* Releases the waiting mails, or starts the timer for them. They run in a further mail, so that
 * they do not overtake what their senders had posted to the loop before. */
static void examine(struct esk_mail *own) {
    struct esk_pacer *pacer = ESK_CONTAINER(own, struct esk_pacer, mail);
    uint64_t now_ns = esk_loop_now_ns(pacer->loop);
    pthread_mutex_lock(&pacer->mutex);
    bool has_work = pacer->first != nullptr;
    if (has_work && pacer->latest_ns == 0) {
        pacer->latest_ns = now_ns + pacer->pace->interval_ms_max * ESK_NS_PER_MS;
    }
    if (pacer->expects_next) {
        pacer->expects_next = false;
        pacer->due_ns = ESK_MIN(now_ns + ESK_NS_PER_MS, pacer->latest_ns);
    }
    if (has_work && (pacer->is_urgent || now_ns >= pacer->due_ns)) {
        pacer->released = pacer->first;
        pacer->first = nullptr;
        pacer->bytes = 0;
        pacer->latest_ns = 0;
        pacer->is_urgent = false;
    } else {
        pacer->state = has_work ? ESK_PACER_TIMED : ESK_PACER_IDLE;
    }
    pthread_mutex_unlock(&pacer->mutex);
    if (pacer->released != nullptr) {
        uint64_t step_ns = interval_ns(pacer->pace);
        pacer->due_ns = (now_ns / step_ns + 1) * step_ns;
        pacer->needs_duration = true;
        esk_timer_stop(pacer->loop, &pacer->timer);
        post(pacer, run_released);
    } else if (has_work) {
        esk_timer_start(pacer->loop, &pacer->timer, pacer->due_ns);
    }
}

static void run_released(struct esk_mail *own) {
    struct esk_pacer *pacer = ESK_CONTAINER(own, struct esk_pacer, mail);
    for (unsigned count = 0; pacer->released != nullptr; count++) {
        if (count == MAILS_AT_ONCE) {
            post(pacer, run_released);
            return;
        }
        struct esk_mail *mail = pacer->released;
        pacer->released = mail->next;
        mail->run(mail);
    }
    examine(own);
}

static void on_timer(struct esk_timer *timer) {
    struct esk_pacer *pacer = ESK_CONTAINER(timer, struct esk_pacer, timer);
    pthread_mutex_lock(&pacer->mutex);
    bool is_posted = pacer->state == ESK_PACER_ACTIVE;
    pacer->state = ESK_PACER_ACTIVE;
    pthread_mutex_unlock(&pacer->mutex);
    if (!is_posted) {
        examine(&pacer->mail);
    }
}

void esk_pacer_init(struct esk_pacer *pacer, struct esk_loop *loop, struct esk_pace *pace) {
    *pacer = (struct esk_pacer){
        .loop = loop, .pace = pace, .timer.run = on_timer, .mutex = PTHREAD_MUTEX_INITIALIZER};
}

/* Adds a mail with the mutex held. Returns whether the loop must be told. */
static bool add(struct esk_pacer *pacer, struct esk_mail *mail, uint64_t bytes,
                enum esk_pacer_wait wait) {
    mail->next = nullptr;
    *(pacer->first == nullptr ? &pacer->first : &pacer->last->next) = mail;
    pacer->last = mail;
    pacer->bytes += bytes;
    pacer->is_urgent |= wait == ESK_WAIT_NOT ||
                        (wait == ESK_WAIT_FOR_INTERVAL && pacer->bytes >= ESK_PACER_BYTES_MAX);
    pacer->expects_next |= wait == ESK_WAIT_FOR_NEXT;
    if (pacer->state == ESK_PACER_IDLE || (pacer->state == ESK_PACER_TIMED && pacer->is_urgent)) {
        pacer->state = ESK_PACER_ACTIVE;
        return true;
    }
    return false;
}

void esk_pacer_run(struct esk_pacer *pacer, struct esk_mail *mail, uint64_t bytes,
                   enum esk_pacer_wait wait) {
    pthread_mutex_lock(&pacer->mutex);
    bool is_paced = pacer->state != ESK_PACER_IDLE ||
                    (wait != ESK_WAIT_NOT && pacer->pace->interval_ms_max > 0);
    bool wakes = is_paced && add(pacer, mail, bytes, wait);
    pthread_mutex_unlock(&pacer->mutex);
    if (wakes) {
        post(pacer, examine);
    } else if (!is_paced && esk_executor_is_current(&pacer->loop->executor)) {
        mail->run(mail);
    } else if (!is_paced) {
        esk_post(&pacer->loop->executor, mail);
    }
}
