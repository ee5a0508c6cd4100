/* SPDX-License-Identifier: Apache-2.0 */
/* The file `declarations` records the values of --declare-copy that a data directory has carried
 * out, so that none acts twice, and how far an unfinished restore has come.
 * docs/internals/copies.md has the design and the bytes. The functions that take a folder block. */
#pragma once

#include "base/error.h"
#include "model/limits.h"
#include "platform/network.h"

#define ESKI_DECLARATION_BYTES 80 /* The longest PURPOSE:LABEL, with its terminating NUL. */
#define ESKI_DECLARATIONS_MAX 64  /* A data directory remembers this many of the newest. */

struct esk_platform;

/* A node's progress in a restore or rehearsal. One node, the collector, fetches the best replicas
 * from the others, the donors. The values are stored on disk, and sent between nodes. */
enum eski_restore_stage : uint8_t {
    ESKI_RESTORE_NONE = 0,
    ESKI_RESTORE_COLLECTING = 1, /* The collector has begun to replace its own replicas. */
    ESKI_RESTORE_COLLECTED = 2,  /* It has all files, and turns them into a single broker's. */
    ESKI_RESTORE_FOUNDING = 3,   /* It is a single broker, and founds a cluster despite --join. */
    ESKI_RESTORE_DONATED = 4,    /* The collector needs nothing more from this donor. */
    ESKI_RESTORE_EMPTYING = 5,   /* The new cluster runs, and the donor deletes its replicas. */
};

struct eski_moved_node {
    uint32_t node;
    char address[ESK_ADDRESS_BYTES_MAX + 1];
};

struct eski_declarations {
    enum eski_restore_stage stage;
    uint32_t inventories_crc; /* Identifies the data directories from which the collector chose. */
    bool is_rehearsal;
    uint32_t count;
    char texts[ESKI_DECLARATIONS_MAX][ESKI_DECLARATION_BYTES]; /* The newest comes first. */
    /* The nodes' addresses after a move, until the catalogue has them. */
    uint32_t moved_count;
    struct eski_moved_node moved[ESK_NODES_MAX];
};

bool eski_declarations_have(const struct eski_declarations *declarations, const char *text);
/* Adds `text` as the newest declaration, unless it is recorded already. */
void eski_declarations_add(struct eski_declarations *declarations, const char *text);

void eski_declarations_encode(const struct eski_declarations *declarations, struct esk_buffer *out);
/* Returns false if the bytes are damaged or have an unknown version. */
bool eski_declarations_decode(struct esk_slice bytes, struct eski_declarations *declarations);

/* A missing file gives no declarations, and a damaged one ESK_ERR_CORRUPT. */
enum esk_err eski_declarations_load(struct esk_platform *platform, const char *folder,
                                    struct eski_declarations *declarations,
                                    struct esk_error *error);
/* Writes the file atomically and durably. */
enum esk_err eski_declarations_store(struct esk_platform *platform, const char *folder,
                                     const struct eski_declarations *declarations,
                                     struct esk_error *error);
