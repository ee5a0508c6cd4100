/* SPDX-License-Identifier: Apache-2.0 */
/* A bundle carries many mails to another shard for the price of one wake-up. The first mail opens
 * it, and it leaves once the sender has run the mails that were waiting then. The receiver queues
 * the mails singly, so they count against its iteration's budget as usual. Its first response opens
 * a bundle in turn, which leaves after the rest of those mails have run. */
#include "broker/rpc/rpc_private.h"

#include <stdlib.h>

struct bundle {
    struct esk_mail mail;
    struct esk_broker_shard *from, *to;
    struct esk_mail *first, **last;
};

static void unpack_bundle(struct esk_mail *mail) {
    struct bundle *bundle = ESK_CONTAINER(mail, struct bundle, mail);
    for (struct esk_mail *one = bundle->first, *next; one != nullptr; one = next) {
        next = one->next;
        esk_post(&bundle->to->loop->executor, one);
    }
    free(bundle);
}

static void send_bundle(struct esk_mail *mail) {
    struct bundle *bundle = ESK_CONTAINER(mail, struct bundle, mail);
    esk_u64_map_remove(&bundle->from->rpcs->bundles, bundle->to->index);
    eski_post(bundle->to, mail, unpack_bundle);
}

void eski_post_bundled(struct esk_broker_shard *from, struct esk_broker_shard *to,
                       struct esk_mail *mail, void (*run)(struct esk_mail *mail)) {
    if (from == to) {
        eski_post(to, mail, run);
        return;
    }
    struct bundle *bundle = esk_u64_map_get(&from->rpcs->bundles, to->index);
    if (bundle == nullptr) {
        bundle = esk_alloc(sizeof(*bundle));
        *bundle = (struct bundle){.from = from, .to = to, .last = &bundle->first};
        esk_u64_map_put(&from->rpcs->bundles, to->index, bundle);
        eski_post(from, &bundle->mail, send_bundle);
    }
    *mail = (struct esk_mail){.run = run};
    *bundle->last = mail;
    bundle->last = &mail->next;
}
