/* SPDX-License-Identifier: Apache-2.0 */
/* Helps to test every kind of entry of a state machine: its golden bytes, and its snapshots. */
#pragma once

#include "model/entries.h"
#include "partition/partition.h"

#define GOLDEN_ENTRY_BYTES_MAX 400

/* Reads the line `name` of a golden file, and returns the payload's size, or 0 without that line.
 */
size_t golden_entry_in(const char *path, const char *name, uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX]);
/* Returns the golden payload of a kind's newest version, valid until the next call. The test fails
 * if there is none. */
struct esk_slice golden_entry(const char *family, const char *kind);

struct entry_script {
    const struct esk_kind_rules *kinds;
    struct esk_state_machine *machine; /* Gets the entries. */
    struct esk_state_machine *replica; /* Gets the snapshots. */
    bool has_run[256];
};

/* Applies an entry that takes effect only together with the next entry. */
void entry_script_prepare(struct entry_script *script, struct esk_slice payload);
/* Applies an entry. It must change the snapshot, and that snapshot must recreate itself. */
void entry_script_run(struct entry_script *script, struct esk_slice payload);
/* Fails the test unless every kind has been applied. */
void entry_script_end(const struct entry_script *script);
