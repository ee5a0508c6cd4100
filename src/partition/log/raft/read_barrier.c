/* SPDX-License-Identifier: Apache-2.0 */
/* Read barriers (ReadIndex; Raft thesis, 6.4). A barrier waits in its leader's list until a
 * majority has confirmed a round of heartbeats that began after the barrier did. The barriers that
 * are waiting share one round. With write caching, a barrier first waits for the early batches
 * (early_responses.c). */
#include "partition/log/raft/raft.h"

#include "base/mutation.h"

static void notify_read_barrier(struct esk_mail *mail) {
    struct esk_read_barrier *read_barrier = ESK_CONTAINER(mail, struct esk_read_barrier, mail);
    read_barrier->done(read_barrier, read_barrier->err);
}

void eski_read_barrier_complete(struct esk_partition *partition,
                                struct esk_read_barrier *read_barrier, enum esk_err err) {
    esk_list_remove(&read_barrier->link);
    read_barrier->err = err;
    read_barrier->mail.run = notify_read_barrier;
    esk_post(&partition->shard->loop->executor, &read_barrier->mail);
}

void esk_partition_read_barrier(struct esk_partition *partition,
                                struct esk_read_barrier *read_barrier) {
    read_barrier->confirms_leader = true;
    if (ESK_MUTATED(BARRIER_SKIPS_EARLY)) {
        eski_read_barrier_confirm(partition, read_barrier);
    } else {
        eski_early_batches_await(partition, read_barrier);
    }
}

void eski_read_barrier_confirm(struct esk_partition *partition,
                               struct esk_read_barrier *read_barrier) {
    esk_list_init(&read_barrier->link);
    read_barrier->round = 0;
    if (!eski_is_leading(partition)) {
        eski_read_barrier_complete(partition, read_barrier, eski_leadership_refusal(partition));
    } else if (partition->replica == nullptr) {
        eski_read_barrier_complete(partition, read_barrier, ESK_OK);
    } else {
        esk_list_append(&partition->replica->read_barriers, &read_barrier->link);
        eski_partition_mark_ready(partition);
    }
}

static struct esk_read_barrier *read_barrier_at(struct eski_replica *replica,
                                                struct esk_link *link) {
    return link == &replica->read_barriers ? nullptr
                                           : ESK_CONTAINER(link, struct esk_read_barrier, link);
}

bool eski_read_barriers_advance(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    struct esk_read_barrier *read = read_barrier_at(replica, replica->read_barriers.previous);
    uint64_t round =
        read != nullptr && read->round == 0 ? esk_raft_group_read_index(partition->group) : 0;
    for (; read != nullptr && read->round == 0;
         read = read_barrier_at(replica, read->link.previous)) {
        read->round = round;
    }
    if (round != 0) {
        /* A sole voter gets no response to trigger completion. */
        eski_partition_mark_ready(partition);
    }
    while ((read = read_barrier_at(replica, replica->read_barriers.next)) != nullptr &&
           read->round != 0 && read->round <= esk_raft_group_confirmed_round(partition->group)) {
        if (partition->unapplied == nullptr) {
            replica->stuck_since_ns = 0;
        }
        eski_read_barrier_complete(partition, read, ESK_OK);
    }
    return round != 0;
}
