/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/pacer.h"

#include "base/list.h"
#include "base/time_units.h"

static void release(struct esk_timer *timer) {
    struct esk_pacer *pacer = ESK_CONTAINER(timer, struct esk_pacer, timer);
    esk_timer_stop(pacer->loop, timer);
    pacer->released_ns = esk_loop_now_ns(pacer->loop);
    pacer->bytes = 0;
    while (pacer->first != NULL) {
        struct esk_mail *mail = pacer->first;
        pacer->first = mail->next;
        mail->run(mail);
    }
}

void esk_pacer_init(struct esk_pacer *pacer, struct esk_loop *loop, uint32_t interval_ms) {
    *pacer = (struct esk_pacer){
        .loop = loop, .interval_ns = interval_ms * ESK_NS_PER_MS, .timer.run = release};
}

/* Returns when the next work may run. Work of the same loop iteration still shares the write. */
static uint64_t due_ns(const struct esk_pacer *pacer) {
    if (pacer->interval_ns == 0 || pacer->released_ns == esk_loop_now_ns(pacer->loop)) {
        return 0;
    }
    return (pacer->released_ns / pacer->interval_ns + 1) * pacer->interval_ns;
}

void esk_pacer_run(struct esk_pacer *pacer, struct esk_mail *mail, uint64_t bytes, bool may_wait) {
    mail->next = NULL;
    *(pacer->first == NULL ? &pacer->first : &pacer->last->next) = mail;
    pacer->last = mail;
    pacer->bytes += bytes;
    if (!may_wait || pacer->bytes >= ESK_PACER_BYTES_MAX ||
        due_ns(pacer) <= esk_loop_now_ns(pacer->loop)) {
        release(&pacer->timer);
    } else if (pacer->first == mail) {
        esk_timer_start(pacer->loop, &pacer->timer, due_ns(pacer));
    }
}
