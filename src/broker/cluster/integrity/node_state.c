/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes, loads and stores esker.node; see node_state.h. */
#include "broker/cluster/integrity/node_state.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/min_max.h"

#include <stdcountof.h>
#include <stdlib.h>

#define MAGIC 0x45534b4eu /* "ESKN" */
#define VERSION 1u
#define CRC_AT (ESKI_NODE_STATE_BYTES - 4)

static void write_counter(struct esk_writer *writer, struct eski_node_counter counter) {
    esk_write_u64(writer, counter.run);
    esk_write_u64(writer, counter.value);
}

static struct eski_node_counter read_counter(struct esk_reader *reader) {
    uint64_t run = esk_read_u64(reader);
    return (struct eski_node_counter){run, esk_read_u64(reader)};
}

void eski_node_state_encode(const struct eski_node_state *state,
                            uint8_t bytes[ESKI_NODE_STATE_BYTES]) {
    memset(bytes, 0, ESKI_NODE_STATE_BYTES);
    struct esk_writer writer = esk_writer(bytes, CRC_AT);
    esk_write_u32(&writer, MAGIC);
    esk_write_u32(&writer, VERSION);
    esk_write_bytes(&writer, esk_slice(state->cluster.bytes, ESK_UUID_BYTES));
    esk_write_u64(&writer, state->layout);
    esk_write_u64(&writer, state->catalogue_replica);
    esk_write_u32(&writer, state->node);
    esk_write_u32(&writer, state->journal_count);
    esk_write_u32(&writer, state->offset_partitions);
    esk_write_u32(&writer, state->flags);
    esk_write_u64(&writer, state->floor);
    for (size_t i = 0; i < ESKI_RUNS_MAX; i++) {
        write_counter(&writer, state->runs[i]);
    }
    for (size_t i = 0; i < ESK_NODES_MAX - 1; i++) {
        esk_write_u32(&writer, state->peers[i].node);
        write_counter(&writer, state->peers[i].counter);
    }
    ESK_ASSERT(!writer.failed);
    esk_store_u32(bytes + CRC_AT, esk_crc32c(0, bytes, CRC_AT));
}

bool eski_node_state_decode(struct esk_slice bytes, struct eski_node_state *state) {
    struct esk_reader reader = esk_reader(bytes);
    if (bytes.size != ESKI_NODE_STATE_BYTES || esk_read_u32(&reader) != MAGIC ||
        esk_read_u32(&reader) != VERSION ||
        esk_load_u32(bytes.data + CRC_AT) != esk_crc32c(0, bytes.data, CRC_AT)) {
        return false;
    }
    memcpy(state->cluster.bytes, esk_read_bytes(&reader, ESK_UUID_BYTES).data, ESK_UUID_BYTES);
    state->layout = esk_read_u64(&reader);
    state->catalogue_replica = esk_read_u64(&reader);
    state->node = esk_read_u32(&reader);
    state->journal_count = esk_read_u32(&reader);
    state->offset_partitions = esk_read_u32(&reader);
    state->flags = esk_read_u32(&reader);
    state->floor = esk_read_u64(&reader);
    for (size_t i = 0; i < ESKI_RUNS_MAX; i++) {
        state->runs[i] = read_counter(&reader);
    }
    for (size_t i = 0; i < ESK_NODES_MAX - 1; i++) {
        state->peers[i].node = esk_read_u32(&reader);
        state->peers[i].counter = read_counter(&reader);
    }
    return state->journal_count > 0 && state->offset_partitions > 0;
}

/* The run must match too, because a node that was started from an older copy of its folder may
 * since have counted past the value. */
bool eski_node_state_accounts_for(const struct eski_node_state *state,
                                  struct eski_node_counter counter) {
    for (size_t i = 0; i < ESKI_RUNS_MAX; i++) {
        if (state->runs[i].run == counter.run && counter.value <= state->runs[i].value) {
            return true;
        }
    }
    return counter.value <= state->floor;
}

void eski_node_state_raise(struct eski_node_state *state, uint64_t run) {
    if (state->runs[0].run != run) {
        state->floor = ESK_MAX(state->floor, state->runs[ESKI_RUNS_MAX - 1].value);
        memmove(state->runs + 1, state->runs, (ESKI_RUNS_MAX - 1) * sizeof(state->runs[0]));
    }
    state->runs[0] =
        (struct eski_node_counter){run, ESK_MAX(state->runs[0].value, state->floor) + 1};
}

uint32_t eski_node_state_peer_count(const struct eski_node_state *state) {
    uint32_t count = 0;
    for (size_t i = 0; i < ESK_NODES_MAX - 1; i++) {
        count += state->peers[i].node != 0;
    }
    return count;
}

static enum esk_err load_file(struct esk_platform *platform, const char *folder, const char *name,
                              struct eski_node_state *state, struct esk_error *error) {
    char *path = esk_text_format("%s/%s", folder, name);
    uint8_t *bytes = nullptr;
    size_t size = 0;
    enum esk_err err = esk_file_load(platform, path, ESKI_NODE_STATE_BYTES, &bytes, &size, error);
    if (err == ESK_ERR_TOO_LARGE ||
        (err == ESK_OK && !eski_node_state_decode(esk_slice(bytes, size), state))) {
        err = esk_fail(error, ESK_ERR_NOT_FOUND, "%s is damaged", path);
    }
    free(bytes);
    free(path);
    return err;
}

enum esk_err eski_node_state_load(struct esk_platform *platform, const char *folder,
                                  struct eski_node_state *state, bool *is_from_copy,
                                  struct esk_error *error) {
    enum esk_err err = load_file(platform, folder, ESKI_NODE_STATE_NAME, state, error);
    *is_from_copy = err == ESK_ERR_NOT_FOUND || err == ESK_ERR_IO;
    if (err == ESK_ERR_IO) { /* The error may be temporary, so it stands unless the copy loads. */
        struct esk_error ignored;
        bool has_copy = load_file(platform, folder, ESKI_NODE_COPY_NAME, state, &ignored) == ESK_OK;
        return has_copy ? ESK_OK : err;
    }
    return *is_from_copy ? load_file(platform, folder, ESKI_NODE_COPY_NAME, state, error) : err;
}

static enum esk_err store_file(struct esk_platform *platform, const char *folder, const char *name,
                               const uint8_t bytes[ESKI_NODE_STATE_BYTES], bool is_first,
                               struct esk_error *error) {
    char *path = esk_text_format("%s/%s", folder, name);
    const struct esk_slice slice = esk_slice(bytes, ESKI_NODE_STATE_BYTES);
    struct esk_file *file = nullptr;
    enum esk_err err =
        esk_file_open(platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    free(path);
    if (err != ESK_OK) {
        return err;
    }
    err = esk_file_write(file, &slice, 1, 0, error);
    if (err == ESK_OK && is_first) { /* A damaged file may be longer than the state. */
        err = esk_file_truncate(file, slice.size, error);
    }
    if (err == ESK_OK && esk_file_sync(file, error) != ESK_OK) {
        err = ESK_ERR_IO;
    }
    esk_file_close(file);
    return err;
}

static void encode_copy(struct eski_node_state state, uint8_t bytes[ESKI_NODE_STATE_BYTES]) {
    state.floor = 0;
    memset(state.runs, 0, sizeof(state.runs));
    for (size_t i = 0; i < ESK_NODES_MAX - 1; i++) {
        state.peers[i].counter = (struct eski_node_counter){0};
    }
    eski_node_state_encode(&state, bytes);
}

enum esk_err eski_node_state_store(struct esk_platform *platform, const char *folder,
                                   const struct eski_node_state *state,
                                   const struct eski_node_state *before, struct esk_error *error) {
    uint8_t bytes[ESKI_NODE_STATE_BYTES] = {0};
    uint8_t old_copy[ESKI_NODE_STATE_BYTES] = {0};
    bool is_first = before == nullptr;
    if (!is_first) {
        encode_copy(*before, old_copy);
    }
    eski_node_state_encode(state, bytes);
    enum esk_err err = store_file(platform, folder, ESKI_NODE_STATE_NAME, bytes, is_first, error);
    encode_copy(*state, bytes);
    if (err == ESK_OK && memcmp(bytes, old_copy, sizeof(bytes)) != 0) {
        err = store_file(platform, folder, ESKI_NODE_COPY_NAME, bytes, is_first, error);
    }
    return err == ESK_OK && is_first ? esk_folder_sync(platform, folder, error) : err;
}

enum esk_err eski_node_state_remove(struct esk_platform *platform, const char *folder,
                                    struct esk_error *error) {
    static const char *const names[] = {ESKI_NODE_COPY_NAME, ESKI_NODE_STATE_NAME};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < countof(names) && err == ESK_OK; i++) {
        char *path = esk_text_format("%s/%s", folder, names[i]);
        err = esk_path_remove(platform, path, error);
        err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
        free(path);
    }
    return err;
}
