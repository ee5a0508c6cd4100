/* SPDX-License-Identifier: Apache-2.0 */
/* When replicas may forget an aborted transaction: once none of them has its records. Each compacts
 * in its own time, yet an install gives one the ranges of another, and one reads in cold storage
 * what another uploaded. So followers report how far they have compacted, and the leader names the
 * least of all members. That stays true for good, since all later files descend from theirs.
 *
 * An install can set a follower back to its leader's files. A report therefore counts only in its
 * term, and only if its sender was past every image that this leader has made. Nothing is stored,
 * and the next pass of compaction repeats what was lost. */
#include "partition/replication/replication_private.h"

static uint64_t own_cleaned_offset(const struct esk_partition *partition) {
    return partition->cleaned_known && partition->replica->install == NULL &&
                   partition->producers.ledger == NULL
               ? partition->cleaned_offset
               : 0;
}

static void send_cleaned(struct esk_partition *partition, uint64_t to, uint64_t offset) {
    struct eski_letter letter = {.kind = ESKI_LETTER_CLEANED,
                                 .applied_index = partition->applied_index,
                                 .cleaned_offset = offset};
    if (to != 0 && to != partition->replica->id && offset > 0) {
        eski_letter_send(partition, to, &letter, NULL);
    }
}

static uint64_t least_cleaned_offset(const struct esk_partition *partition) {
    const struct eski_replica *replica = partition->replica;
    uint64_t least = own_cleaned_offset(partition);
    for (uint32_t i = 0; i < replica->partner_count; i++) {
        const struct eski_cleaned_report *report = &replica->partners[i].cleaned;
        if (replica->partners[i].replica == replica->id) {
            continue;
        }
        if (report->term != esk_group_term(partition->group) ||
            report->applied_index < replica->imaged_index) {
            return 0;
        }
        least = report->offset < least ? report->offset : least;
    }
    return least;
}

void eski_cleaned_attend(struct esk_partition *partition) {
    struct eski_replica *replica = partition->replica;
    if (!replica->has_cleaned_news) {
        return;
    }
    replica->has_cleaned_news = false;
    if (!partition->leadership.leads) {
        send_cleaned(partition, esk_group_leader_replica(partition->group),
                     own_cleaned_offset(partition));
        return;
    }
    uint64_t least = least_cleaned_offset(partition);
    eski_producers_trim_aborted(&partition->producers, least);
    for (uint32_t i = 0; i < replica->partner_count; i++) {
        send_cleaned(partition, replica->partners[i].replica, least);
    }
}

void eski_cleaned_hear(struct esk_partition *partition, const struct eski_letter *letter) {
    const struct esk_message *message = &letter->message;
    struct eski_partner *partner = eski_partner_find(partition->replica, message->from);
    if (partner == NULL || message->term != esk_group_term(partition->group)) {
        return;
    }
    if (eski_is_elected(partition)) {
        partner->cleaned = (struct eski_cleaned_report){message->term, letter->applied_index,
                                                        letter->cleaned_offset};
        partition->replica->has_cleaned_news = true;
    } else if (message->from == esk_group_leader_replica(partition->group)) {
        eski_producers_trim_aborted(&partition->producers, letter->cleaned_offset);
    }
}
