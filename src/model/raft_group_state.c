/* SPDX-License-Identifier: Apache-2.0 */
/* Operations on Raft configurations, which are small ordered sets of replicas, and their
 * encoding. */
#include "model/raft_group_state.h"

#include "base/assert.h"

/* The bits of the role byte that follows each encoded replica id. */
#define ROLE_LEARNS 1
#define ROLE_CHANGES 2

struct esk_configuration esk_configuration_of_one(uint64_t replica) {
    return (struct esk_configuration){.count = 1, .replicas = {replica}};
}

int esk_configuration_find(const struct esk_configuration *configuration, uint64_t replica) {
    for (uint32_t i = 0; i < configuration->count; i++) {
        if (configuration->replicas[i] == replica) {
            return (int)i;
        }
    }
    return -1;
}

/* Returns a mask in which bit i is set if replicas[i] votes in neither the old nor the new set. */
static uint32_t pure_learners(const struct esk_configuration *configuration) {
    return configuration->learners & ~(uint32_t)configuration->changing;
}

bool esk_configuration_has_voter(const struct esk_configuration *configuration, uint64_t replica) {
    int place = esk_configuration_find(configuration, replica);
    return place >= 0 && (pure_learners(configuration) >> place & 1) == 0;
}

uint32_t esk_configuration_voter_count(const struct esk_configuration *configuration) {
    return configuration->count - (uint32_t)__builtin_popcount(pure_learners(configuration));
}

void esk_configuration_put(struct esk_configuration *configuration, uint64_t replica, bool votes) {
    ESK_ASSERT(!esk_configuration_is_joint(configuration));
    int place = esk_configuration_find(configuration, replica);
    if (place < 0) {
        ESK_ASSERT(configuration->count < ESK_REPLICAS_MAX);
        place = (int)configuration->count++;
        configuration->replicas[place] = replica;
    }
    configuration->learners &= (uint16_t)~(1u << place);
    configuration->learners |= (uint16_t)((votes ? 0u : 1u) << place);
}

void esk_configuration_remove(struct esk_configuration *configuration, uint64_t replica) {
    ESK_ASSERT(!esk_configuration_is_joint(configuration));
    struct esk_configuration rest = {.index = configuration->index};
    for (uint32_t i = 0; i < configuration->count; i++) {
        uint64_t other = configuration->replicas[i];
        if (other != replica) {
            esk_configuration_put(&rest, other, esk_configuration_has_voter(configuration, other));
        }
    }
    *configuration = rest;
}

struct esk_configuration esk_configuration_old(const struct esk_configuration *configuration) {
    struct esk_configuration old = esk_configuration_new(configuration);
    old.learners ^= configuration->changing;
    return old;
}

struct esk_configuration esk_configuration_new(const struct esk_configuration *configuration) {
    struct esk_configuration next = *configuration;
    next.changing = 0;
    return next;
}

size_t esk_configuration_size(const struct esk_configuration *configuration) {
    return 9 + 9 * (size_t)configuration->count;
}

void esk_configuration_write(struct esk_writer *writer,
                             const struct esk_configuration *configuration) {
    ESK_ASSERT(configuration->count <= ESK_REPLICAS_MAX);
    esk_write_u64(writer, configuration->index);
    esk_write_u8(writer, (uint8_t)configuration->count);
    for (uint32_t i = 0; i < configuration->count; i++) {
        esk_write_u64(writer, configuration->replicas[i]);
        bool learns = configuration->learners >> i & 1, changes = configuration->changing >> i & 1;
        esk_write_u8(writer, (uint8_t)((learns ? ROLE_LEARNS : 0) | (changes ? ROLE_CHANGES : 0)));
    }
}

void esk_configuration_read(struct esk_reader *reader, struct esk_configuration *configuration) {
    *configuration = (struct esk_configuration){.index = esk_read_u64(reader)};
    uint8_t count = esk_read_u8(reader);
    reader->failed |= count > ESK_REPLICAS_MAX;
    uint16_t changing = 0;
    for (uint8_t i = 0; i < count && !reader->failed; i++) {
        uint64_t replica = esk_read_u64(reader);
        uint8_t role = esk_read_u8(reader);
        reader->failed |= replica == 0 || role > (ROLE_LEARNS | ROLE_CHANGES);
        reader->failed |= esk_configuration_find(configuration, replica) >= 0;
        esk_configuration_put(configuration, replica, (role & ROLE_LEARNS) == 0);
        changing |= (uint16_t)((role & ROLE_CHANGES ? 1u : 0u) << i);
    }
    reader->failed |= count > 0 && esk_configuration_voter_count(configuration) == 0;
    configuration->changing = changing;
    const struct esk_configuration old = esk_configuration_old(configuration);
    reader->failed |= count > 0 && esk_configuration_voter_count(&old) == 0;
}
