/* SPDX-License-Identifier: Apache-2.0 */
/* The file `declarations` records the values of --declare-copy and the plans that a data
 * directory has carried out, so that none acts twice, and how far an unfinished recovery has come.
 * docs/internals/copies.md has the design and the bytes. The functions that take a folder block. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "model/limits.h"
#include "platform/network.h"

#define ESKI_DECLARATION_BYTES 80 /* The longest PURPOSE:LABEL, with its terminating NUL. */
#define ESKI_DECLARATIONS_MAX 64  /* A data directory remembers this many of the newest. */

struct esk_platform;

/* The progress of `esker recover`. The values are stored on disk. Release 0.11 has also stored 4
 * and 5 during a restore of volumes. */
enum eski_restore_stage : uint8_t {
    ESKI_RESTORE_NONE = 0,
    ESKI_RESTORE_COLLECTING = 1, /* It has begun to replace replicas by those of other sources. */
    ESKI_RESTORE_COLLECTED = 2,  /* It has all files, and turns them into a single broker's. */
    ESKI_RESTORE_FOUNDING = 3,   /* Release 0.11 may leave this after a restore has ended. */
    ESKI_RESTORE_ACCEPTED = 6,   /* The plan is accepted, and any file may have changed. */
};

/* A recovery's declaration is this prefix, its plan's id, a colon and what was accepted. */
#define ESKI_RECOVERY_PREFIX "recover:"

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
bool eski_declarations_are_unfinished(const struct eski_declarations *declarations);
/* Returns whether the newest declaration is a recovery's. */
bool eski_declarations_have_recovery(const struct eski_declarations *declarations);
/* Returns ESK_ERR_CONFLICT, with the remedy, if a recovery of this folder is unfinished. */
enum esk_err eski_declarations_check_finished(const struct eski_declarations *declarations,
                                              const char *folder, struct esk_error *error);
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
