/* SPDX-License-Identifier: Apache-2.0 */
/* Frees read memory that only a slow client could free otherwise. While a reader waits for memory
 * that a blocked connection's responses hold, that connection's output moves to a spill file, one
 * piece at a time. The protocol server sees its output drain, so it finishes the response and
 * releases the memory. reload.c then sends the file at the client's pace. This works alike for all
 * protocols, encodings and sources of records.
 *
 * Each shard checks for waiters with a timer, so the brief waits among fast readers cause almost no
 * spills. If the file cannot be written, the response stays in memory, and readers take turns. */
#include "server/connection/connection_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "platform/read_memory.h"
#include "runtime/loop.h"
#include "storage/space/spill_file.h"

#include <stdlib.h>

#define CHECK_NS (20 * ESK_NS_PER_MS)
#define RETRY_NS ESK_NS_PER_S
#define PIECE_BYTES_MAX (256u << 10)
#define ACTIVE_PER_SHARD 2

struct eski_spill {
    struct esk_connection *connection; /* A reference. */
    struct esk_spill_file file;
    uint32_t references; /* The ranges in the output queue, and 1 while the connection spills. */
    struct esk_mail mail;
    uint8_t *piece; /* The bytes that a worker is writing, or nullptr. */
    size_t piece_size;
    bool is_written;
};

/* --- A connection's spill file --- */

static void to_worker(struct eski_spill *spill, void (*run)(struct esk_mail *mail)) {
    spill->mail.run = run;
    esk_post(spill->connection->shard->server->options.readers, &spill->mail);
}

static void to_loop(struct eski_spill *spill, void (*run)(struct esk_mail *mail)) {
    spill->mail.run = run;
    esk_post(&spill->connection->shard->loop->executor, &spill->mail);
}

static void on_closed(struct esk_mail *mail) {
    struct eski_spill *spill = ESK_CONTAINER(mail, struct eski_spill, mail);
    esk_connection_release(spill->connection);
    free(spill);
}

static void close_file(struct esk_mail *mail) {
    struct eski_spill *spill = ESK_CONTAINER(mail, struct eski_spill, mail);
    esk_spill_file_close(&spill->file);
    to_loop(spill, on_closed);
}

static void release_spill(void *context) {
    struct eski_spill *spill = context;
    if (--spill->references == 0) {
        spill->connection->spill = nullptr;
        esk_connection_wake(spill->connection);
        to_worker(spill, close_file);
    }
}

static bool read_spill(void *context, uint64_t position, uint8_t *bytes, size_t size) {
    const struct eski_spill *spill = context;
    return esk_file_read_exactly(spill->file.file, bytes, size, position, nullptr) == ESK_OK;
}

bool esk_connection_has_spill(const struct esk_connection *connection) {
    return connection->spill != nullptr;
}

/* --- Choosing the connections that spill --- */

static void begin_spilling(struct esk_connection *connection) {
    if (connection->spill == nullptr) {
        connection->spill = esk_alloc_zeroed(1, sizeof *connection->spill);
        connection->spill->connection = connection;
        connection->spill->file.storage = connection->shard->server->options.storage;
        esk_connection_retain(connection);
    }
    connection->spill->references++;
    connection->is_spilling = true;
    connection->shard->spills.active_count++;
    esk_connection_wake(connection);
}

/* Returns the connection that frees the most, among those that were blocked at the last check. */
static struct esk_connection *find_largest_holder(struct eski_shard *shard) {
    struct esk_connection *largest = nullptr;
    uint64_t most = 0;
    for (struct esk_link *link = shard->spills.blocked.next; link != &shard->spills.blocked;
         link = link->next) {
        struct esk_connection *holder = ESK_CONTAINER(link, struct esk_connection, blocked_link);
        if (!holder->is_spilling && holder->blocked_at_check < shard->spills.check_count) {
            uint64_t bytes = holder->protocol->awaited_bytes(holder);
            largest = bytes > most ? holder : largest;
            most = ESK_MAX(bytes, most);
        }
    }
    return largest;
}

static bool is_needed(const struct eski_shard *shard) {
    return esk_loop_now_ns(shard->loop) >= shard->spills.retry_ns &&
           esk_read_memory_is_awaited(shard->server->options.read_memory);
}

static void choose(struct eski_shard *shard) {
    struct esk_connection *holder;
    while (shard->spills.active_count < ACTIVE_PER_SHARD && is_needed(shard) &&
           (holder = find_largest_holder(shard)) != nullptr) {
        begin_spilling(holder);
    }
}

static void end_spilling(struct esk_connection *connection) {
    struct eski_shard *shard = connection->shard;
    connection->is_spilling = false;
    connection->blocked_at_check = shard->spills.check_count;
    shard->spills.active_count--;
    release_spill(connection->spill);
    esk_connection_wake(connection);
    choose(shard);
}

static void schedule_check(struct eski_shard *shard) {
    if (!shard->spills.is_checking && !esk_list_empty(&shard->spills.blocked)) {
        shard->spills.is_checking = true;
        esk_timer_start(shard->loop, &shard->spills.timer, esk_loop_now_ns(shard->loop) + CHECK_NS);
    }
}

static void on_check(struct esk_timer *timer) {
    struct eski_shard *shard = ESK_CONTAINER(timer, struct eski_shard, spills.timer);
    shard->spills.is_checking = false;
    shard->spills.check_count++;
    choose(shard);
    schedule_check(shard);
}

void eski_spills_init(struct eski_shard *shard) {
    esk_list_init(&shard->spills.blocked);
    shard->spills.timer.run = on_check;
}

void eski_spill_note_blocked(struct esk_connection *connection) {
    struct eski_shard *shard = connection->shard;
    if (esk_list_empty(&connection->blocked_link) && shard->server->options.storage != nullptr &&
        connection->protocol->awaited_bytes != nullptr) {
        connection->blocked_at_check = shard->spills.check_count;
        esk_list_append(&shard->spills.blocked, &connection->blocked_link);
        schedule_check(shard);
    }
}

/* --- Moving one piece of the output --- */

static void on_written(struct esk_mail *mail) {
    struct eski_spill *spill = ESK_CONTAINER(mail, struct eski_spill, mail);
    struct esk_connection *connection = spill->connection;
    free(spill->piece);
    spill->piece = nullptr;
    esk_connection_wake(connection);
    if (!spill->is_written) {
        connection->shard->spills.retry_ns = esk_loop_now_ns(connection->shard->loop) + RETRY_NS;
    }
    if (!spill->is_written || connection->is_closed) {
        end_spilling(connection);
        return;
    }
    const struct esk_file_bytes copy = {-1, spill->file.size - spill->piece_size, release_spill,
                                        spill, read_spill};
    spill->references += eski_output_replace(connection, spill->piece_size, copy);
}

static void write_piece(struct esk_mail *mail) {
    struct eski_spill *spill = ESK_CONTAINER(mail, struct eski_spill, mail);
    spill->is_written =
        esk_spill_file_append(&spill->file, esk_slice(spill->piece, spill->piece_size));
    to_loop(spill, on_written);
}

void eski_spill_continue(struct esk_connection *connection) {
    struct eski_spill *spill = connection->spill;
    if (spill->piece != nullptr || (connection->reload != nullptr && !connection->is_closed)) {
        return; /* The connection is processed again when the worker has finished. */
    }
    const bool is_awaited =
        !connection->is_closed && connection->protocol->awaited_bytes(connection) > 0;
    const size_t bytes = esk_connection_unspilled_bytes(connection);
    if (is_awaited && bytes > 0) {
        spill->piece_size = ESK_MIN(bytes, PIECE_BYTES_MAX);
        spill->piece = esk_alloc_uninitialized(spill->piece_size);
        eski_output_copy(connection, spill->piece, spill->piece_size);
        to_worker(spill, write_piece);
    } else if (!is_awaited || esk_list_empty(&connection->ready_link)) {
        end_spilling(connection);
    }
}
