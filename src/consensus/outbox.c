/* SPDX-License-Identifier: Apache-2.0 */
/* Holds outgoing messages, in order, until the writes that they depend on are durable. Every
 * message waits for the term, the vote and an installed snapshot. Messages of a non-leader also
 * wait for its entries. A leader sends entries while it writes them, and counts itself towards the
 * quorum only afterwards (Raft thesis, 10.2.1). Raft tolerates message loss, so a full outbox drops
 * new messages. */
#include "consensus/raft_group_private.h"

#include "base/memory.h"
#include "base/mutation.h"

#include <stdlib.h>

/* The outbox's capacity in messages, which is more than a leader has in flight to all its
 * followers. */
#define HELD_MAX 1024u
/* A held message's write counts until the raft-rs step that created the message ends. */
#define NOT_KNOWN UINT64_MAX

void eski_outbox_add(void *context, const struct esk_raft_message *message) {
    struct eski_raft_peers *peers = context;
    if (peers->held_end == peers->held_capacity && peers->held_first > 0) {
        peers->held_end -= peers->held_first;
        memmove(peers->held, peers->held + peers->held_first,
                peers->held_end * sizeof(*peers->held));
        peers->held_first = 0;
    }
    if (peers->held_end == HELD_MAX) {
        return;
    }
    if (peers->held_end == peers->held_capacity) {
        peers->held_capacity = peers->held_capacity == 0 ? 2 : 2 * peers->held_capacity;
        peers->held = esk_realloc(peers->held, peers->held_capacity * sizeof(*peers->held));
    }
    peers->held[peers->held_end++] =
        (struct eski_held_message){.message = *message, .states = NOT_KNOWN};
}

void eski_outbox_hold(struct esk_raft_group *group) {
    struct eski_raft_peers *peers = group->peers;
    bool leads = group->role == ESK_ROLE_LEADER;
    bool hasty = (leads && ESK_MUTATED(LEADS_BEFORE_TERM_STORED)) ||
                 (!leads && ESK_MUTATED(VOTES_BEFORE_STORED));
    for (uint32_t i = peers->held_end;
         i-- > peers->held_first && peers->held[i].states == NOT_KNOWN;) {
        peers->held[i].states = hasty ? 0 : peers->vote_state;
        peers->held[i].entries =
            leads || ESK_MUTATED(CONFIRMS_BEFORE_STORED) ? 0 : peers->entries.asked;
    }
}

void eski_outbox_shrink(struct eski_raft_peers *peers) {
    if (peers->held_first == peers->held_end) {
        free(peers->held);
        peers->held = nullptr;
        peers->held_first = peers->held_end = peers->held_capacity = 0;
    }
}

/* Returns the first held message if its writes are complete, otherwise nullptr. */
static const struct esk_raft_message *first_released(const struct eski_raft_peers *peers) {
    if (peers->held_first == peers->held_end) {
        return nullptr;
    }
    const struct eski_held_message *held = &peers->held[peers->held_first];
    bool stored = held->entries <= peers->entries.stored && held->states <= peers->states.stored;
    return stored ? &held->message : nullptr;
}

static bool confirms_entries(const struct esk_raft_message *message) {
    return message != nullptr && message->kind == ESK_RAFT_APPEND_RESPONSE && !message->rejects;
}

/* Returns true if `message` should be dropped: an append whose entries may have been compacted or
 * replaced, or an append response that the next message supersedes. */
static bool is_outdated(const struct esk_raft_group *group,
                        const struct esk_raft_message *message) {
    if (message->kind == ESK_RAFT_APPEND) {
        return (message->term != group->term && !ESK_MUTATED(SENDS_REPLACED_ENTRIES)) ||
               message->index < group->peers->compacted_index;
    }
    const struct esk_raft_message *next = first_released(group->peers);
    return confirms_entries(message) && confirms_entries(next) && next->to == message->to &&
           next->term == message->term && next->index >= message->index;
}

bool esk_raft_group_next_message(struct esk_raft_group *group, struct esk_raft_message *message) {
    struct eski_raft_peers *peers = group->peers;
    if (peers == nullptr) {
        return false;
    }
    if (peers->library_last_index != group->last_index) {
        eski_raft_peers_step(group, (struct eski_raft_step){.action = ESKI_ACTION_NONE});
    }
    const struct esk_raft_message *first;
    while ((first = first_released(peers)) != nullptr) {
        peers->held_first++;
        if (!is_outdated(group, first)) {
            *message = *first;
            message->configuration_index = peers->stored_configuration_index;
            return true;
        }
    }
    return false;
}
