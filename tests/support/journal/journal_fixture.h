/* SPDX-License-Identifier: Apache-2.0 */
/* The fixture for the journal's tests: a journal on the fake platform, appends that record their
 * callbacks, and a recovery that renders the replayed entries as text. */
#pragma once

#include "base/hash.h"
#include "base/list.h"
#include "journal/journal_private.h"
#include "support/platform/fake_platform.h"

#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#define FOLDER "/data/journal"
#define FILE_BYTES (64u << 10)
enum { PERSISTED = 1, DURABLE = 2 };

struct entry {
    struct esk_link link;
    struct esk_journal_append append;
    struct esk_raft_group_state state;
    char text[16]; /* Storage for a generated payload. */
    struct fixture *fixture;
    unsigned callbacks;
    unsigned order; /* This entry's position in the order of `durable` callbacks. */
};

struct fixture {
    struct fake_platform fake; /* Its workers are the flushers, followed by the helper. */
    struct esk_journal_options options;
    struct esk_journal_metrics metrics;
    struct esk_journal *journal;
    struct esk_journal_recovery *recovery;
    struct esk_link entries;
    struct esk_buffer replayed; /* "GROUP/INDEX:PAYLOAD " for each replayed entry. */
    struct esk_error error;
    enum esk_err failed;
    unsigned rooms;
    unsigned told_durable;
    bool closed;
};

void on_durable(struct esk_journal_append *append);

struct entry *entry_create(struct fixture *f, uint64_t group);

struct entry *append_bytes(struct fixture *f, uint64_t group, uint64_t index,
                           struct esk_slice payload);

struct entry *append(struct fixture *f, uint64_t group, uint64_t index, const char *text);

/* Appends an entry whose payload is its index in decimal. */
struct entry *append_index(struct fixture *f, uint64_t group, uint64_t index);

struct entry *append_state(struct fixture *f, uint64_t group, uint64_t term, uint64_t applied);

/* Sets up an empty disk and the default options, without opening a journal. */
void fixture_init(struct fixture *f);

/* Scans the journal files into f->recovery. Errors are in f->error. */
enum esk_err try_recover(struct fixture *f);

/* Recovers the journal and replays its entries into f->replayed; an error fails the test. */
void fixture_recover(struct fixture *f);

void assert_entries(struct fixture *f, const char *expected);

/* Opens the recovered journal with the given states. */
void fixture_open_recovered(struct fixture *f, const struct esk_raft_group_state *states,
                            size_t count);

/* Initializes the fixture and opens a new journal with the given states. */
void fixture_open(struct fixture *f, const struct esk_raft_group_state *states, size_t count);

/* Opens the journal with the recovered states. A group that has only entries gets an empty
 * state. */
void fixture_reopen(struct fixture *f);

/* Simulates a process kill: written data stays in the page cache. */
void fixture_kill(struct fixture *f);

/* Simulates a power cut: unsynced data is lost. */
void fixture_crash(struct fixture *f);

void fixture_close(struct fixture *f);

void fixture_fini(struct fixture *f);

/* --- inspecting and damaging files --- */

unsigned count_files(struct fixture *f, const char *suffix);

struct fake_node *numbered_file(struct fixture *f, uint64_t number);

/* Returns the newest file that contains frames with its own number, or nullptr. */
struct fake_node *newest_file(struct fixture *f);

/* Recomputes the checksum of a file header that the test has changed. */
void reseal_file_header(uint8_t *block);

/* Flips one bit, both on the device and in the page cache. */
void flip(struct fake_node *file, size_t position);

/* Returns the position of the last frame that has records, or 0 if there is none. */
size_t last_frame_with_records(const struct fake_node *file);
