/* SPDX-License-Identifier: Apache-2.0 */
/* The catalogue's leader gives each proposing node a slot in rotation. The leader learns of each
 * revision first, so its own changes would otherwise always win. A node whose proposal is outdated
 * keeps its position, and the other nodes wait briefly while it decides again. Slots only provide
 * fairness; the revision number in the entry provides safety. */
#include "base/time_units.h"
#include "broker/metadata/changes_private.h"

/* How long the leader keeps a node's turn open, so that the node can apply the latest revision and
 * propose again. */
#define SLOT_MS 100

enum { PROPOSED = 1, REFUSED = 2 }; /* The first byte of a message. */

static void refuse_proposal(struct eski_changes *changes, const struct eski_proposal *proposal,
                            enum esk_err err) {
    if (proposal->node == changes->shard0->broker->node) {
        eski_changes_refused(changes, proposal->number, err);
        return;
    }
    uint8_t bytes[10] = {REFUSED, (uint8_t)err};
    esk_store_u64(bytes + 2, proposal->number);
    esk_transport_send(changes->shard0->transport, proposal->node, ESK_DELIVERY_PROPOSAL,
                       ESK_CATALOGUE_GROUP,
                       &(struct esk_message_body){.head = esk_slice(bytes, sizeof(bytes))});
}

static struct eski_proposal end_slot(struct eski_changes *changes) {
    const struct eski_proposal first = changes->waiting[0];
    changes->waiting_count--;
    memmove(changes->waiting, changes->waiting + 1, changes->waiting_count * sizeof(first));
    esk_timer_stop(changes->shard0->loop, &changes->slot_timer);
    changes->slot_timer.run = nullptr;
    return first;
}

static void give_slot(struct eski_changes *changes);

static void entry_done(struct esk_submit *submit, enum esk_err err) {
    struct eski_changes *changes = ESK_CONTAINER(submit, struct eski_changes, submit);
    if (err != ESK_OK) {
        refuse_proposal(changes, &changes->submitted, err);
    }
    changes->submitted.node = 0;
    eski_operation_end(changes->shard0);
    give_slot(changes);
}

static void entry_late(struct esk_submit *submit) {
    struct eski_changes *changes = ESK_CONTAINER(submit, struct eski_changes, submit);
    refuse_proposal(changes, &changes->submitted, ESK_ERR_AGAIN);
}

static void slot_missed(struct esk_timer *timer) {
    struct eski_changes *changes = ESK_CONTAINER(timer, struct eski_changes, slot_timer);
    esk_block_release(end_slot(changes).payload);
    give_slot(changes);
}

static void give_slot(struct eski_changes *changes) {
    struct esk_broker_shard *shard0 = changes->shard0;
    if (changes->submitted.node != 0 || changes->waiting_count == 0) {
        return;
    }
    if (changes->waiting[0].revision > shard0->catalogue.revision) {
        changes->submitted = end_slot(changes);
        changes->submit = (struct esk_submit){
            .kind = ESK_ENTRY_CATALOGUE,
            .strict = true,
            .frees_room = changes->submitted.frees_room,
            .block = changes->submitted.payload,
            .done = entry_done,
            .late = entry_late,
        };
        eski_operation_begin(shard0);
        esk_partition_submit(esk_log_shard_find(shard0->owned->log, ESK_CATALOGUE_GROUP),
                             &changes->submit);
    } else if (changes->slot_timer.run == nullptr) {
        changes->slot_timer.run = slot_missed;
        esk_timer_start(shard0->loop, &changes->slot_timer,
                        esk_loop_now_ns(shard0->loop) + SLOT_MS * ESK_NS_PER_MS);
    }
}

static void queue_proposal(struct eski_changes *changes, const struct eski_proposal *proposal) {
    uint32_t at = 0;
    while (at < changes->waiting_count && changes->waiting[at].node != proposal->node) {
        at++;
    }
    if (at == ESK_NODES_MAX) {
        return; /* The node will resend the proposal. */
    }
    if (at < changes->waiting_count) {
        esk_block_release(changes->waiting[at].payload);
    } else {
        changes->waiting_count++;
    }
    changes->waiting[at] = *proposal;
    esk_block_retain(proposal->payload);
    give_slot(changes);
}

bool eski_proposal_send(struct eski_changes *changes, uint32_t leader) {
    const struct eski_proposal *proposal = &changes->proposal;
    if (leader == proposal->node) {
        queue_proposal(changes, proposal);
        return true;
    }
    const uint8_t head[] = {PROPOSED, proposal->frees_room};
    const struct esk_frame_part part = {proposal->payload, 0, proposal->payload->size};
    const struct esk_message_body body = {esk_slice(head, sizeof(head)), &part, 1};
    return esk_transport_send(changes->shard0->transport, leader, ESK_DELIVERY_PROPOSAL,
                              ESK_CATALOGUE_GROUP, &body);
}

void eski_proposal_receive(struct esk_broker_shard *shard0, const struct esk_delivery *delivery) {
    struct eski_changes *changes = shard0->broker->changes;
    struct esk_reader reader = esk_reader(delivery->body);
    uint8_t type = esk_read_u8(&reader);
    uint8_t detail = esk_read_u8(&reader);
    struct esk_slice rest = esk_read_bytes(&reader, esk_reader_left(&reader));
    struct esk_catalogue_change entry;
    if (shard0 != changes->shard0) {
        return;
    }
    if (type == REFUSED && rest.size == 8) {
        eski_changes_refused(changes, esk_load_u64(rest.data), (enum esk_err)detail);
    } else if (type == PROPOSED && !shard0->stopping &&
               esk_catalogue_decode(rest, &entry, nullptr) == ESK_OK &&
               entry.kind == ESK_CATALOGUE_REVISED) {
        const struct eski_proposal proposal = {delivery->node, detail != 0, entry.revised.revision,
                                               entry.revised.proposal, esk_block_copy(rest)};
        queue_proposal(changes, &proposal);
        esk_block_release(proposal.payload);
    }
}

void eski_proposals_stop(struct eski_changes *changes) {
    while (changes->waiting_count > 0) {
        esk_block_release(end_slot(changes).payload);
    }
}
