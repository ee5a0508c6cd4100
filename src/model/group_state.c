/* SPDX-License-Identifier: Apache-2.0 */
/* Configurations: small sets that keep their order, and their bytes. */
#include "model/group_state.h"

#include "base/assert.h"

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

bool esk_configuration_has_voter(const struct esk_configuration *configuration, uint64_t replica) {
    int place = esk_configuration_find(configuration, replica);
    return place >= 0 && (configuration->learners >> place & 1) == 0;
}

uint32_t esk_configuration_voter_count(const struct esk_configuration *configuration) {
    return configuration->count - (uint32_t)__builtin_popcount(configuration->learners);
}

void esk_configuration_put(struct esk_configuration *configuration, uint64_t replica, bool votes) {
    int place = esk_configuration_find(configuration, replica);
    if (place < 0) {
        ESK_ASSERT(configuration->count < ESK_REPLICAS_MAX);
        place = (int)configuration->count++;
        configuration->replicas[place] = replica;
    }
    configuration->learners &= ~(1u << place);
    configuration->learners |= (votes ? 0u : 1u) << place;
}

void esk_configuration_remove(struct esk_configuration *configuration, uint64_t replica) {
    struct esk_configuration rest = {.index = configuration->index};
    for (uint32_t i = 0; i < configuration->count; i++) {
        uint64_t other = configuration->replicas[i];
        if (other != replica) {
            esk_configuration_put(&rest, other, esk_configuration_has_voter(configuration, other));
        }
    }
    *configuration = rest;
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
        esk_write_u8(writer, (uint8_t)(configuration->learners >> i & 1));
    }
}

void esk_configuration_read(struct esk_reader *reader, struct esk_configuration *configuration) {
    *configuration = (struct esk_configuration){.index = esk_read_u64(reader)};
    uint8_t count = esk_read_u8(reader);
    reader->failed |= count > ESK_REPLICAS_MAX;
    for (uint8_t i = 0; i < count && !reader->failed; i++) {
        uint64_t replica = esk_read_u64(reader);
        uint8_t learns = esk_read_u8(reader);
        reader->failed |= replica == 0 || learns > 1;
        reader->failed |= esk_configuration_find(configuration, replica) >= 0;
        esk_configuration_put(configuration, replica, learns == 0);
    }
    reader->failed |= count > 0 && esk_configuration_voter_count(configuration) == 0;
}
