/* SPDX-License-Identifier: Apache-2.0 */
/* What replicas.h says of a group of one voter: it leads, and is its own majority. */
#include "partition/log/state.h"
#include "partition/replicas.h"

bool esk_partition_leads(const struct esk_partition *partition) {
    return esk_partition_leader(partition) != 0;
}

uint32_t esk_partition_leader(const struct esk_partition *partition) {
    return esk_replica_node(esk_group_leader(esk_partition_consensus(partition)));
}

static void tell_confirmed(struct esk_mail *mail) {
    struct esk_confirmation *confirmation = ESK_CONTAINER(mail, struct esk_confirmation, mail);
    confirmation->done(confirmation, ESK_OK);
}

void esk_partition_confirm(struct esk_partition *partition, struct esk_confirmation *confirmation) {
    confirmation->mail.run = tell_confirmed;
    esk_post(&partition->shard->options.loop->executor, &confirmation->mail);
}
