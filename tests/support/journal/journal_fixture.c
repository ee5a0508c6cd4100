/* SPDX-License-Identifier: Apache-2.0 */
/* Opens, crashes and recovers a journal, and inspects and damages its files. */
#include "support/journal/journal_fixture.h"

#include "base/poison.h"
#include "platform/disk_scheduler.h"

#if ESK_HAS_ADDRESS_SANITIZER
#include <sanitizer/lsan_interface.h>
#endif

static void on_failed(void *context, const struct esk_error *error) {
    struct fixture *f = context;
    assert_int_equal(f->failed, ESK_OK);
    f->failed = error->code;
}
static void on_room(void *context) {
    ((struct fixture *)context)->rooms++;
}
static void on_persisted(struct esk_journal_append *append) {
    struct entry *entry = ESK_CONTAINER(append, struct entry, append);
    assert_int_equal(entry->callbacks, 0);
    entry->callbacks = PERSISTED;
}
void on_durable(struct esk_journal_append *append) {
    struct entry *entry = ESK_CONTAINER(append, struct entry, append);
    assert_int_equal(entry->callbacks, PERSISTED);
    entry->callbacks |= DURABLE;
    entry->order = ++entry->fixture->told_durable;
}
static void on_closed(void *context) {
    ((struct fixture *)context)->closed = true;
}

struct entry *entry_create(struct fixture *f, uint64_t group) {
    struct entry *entry = esk_alloc_zeroed(1, sizeof(*entry));
    entry->fixture = f;
    entry->append.group_id = group;
    entry->append.persisted = on_persisted;
    entry->append.durable = on_durable;
    entry->append.records = 1;
    esk_list_append(&f->entries, &entry->link);
    return entry;
}

struct entry *append_bytes(struct fixture *f, uint64_t group, uint64_t index,
                           struct esk_slice payload) {
    struct entry *entry = entry_create(f, group);
    entry->append.entry = (struct esk_entry){index, 1, ESK_ENTRY_BATCH, payload};
    esk_journal_append(f->journal, &entry->append);
    return entry;
}

struct entry *append(struct fixture *f, uint64_t group, uint64_t index, const char *text) {
    return append_bytes(f, group, index, esk_slice_text(text));
}

struct entry *append_index(struct fixture *f, uint64_t group, uint64_t index) {
    struct entry *entry = entry_create(f, group);
    int size = snprintf(entry->text, sizeof(entry->text), "%" PRIu64, index);
    entry->append.entry =
        (struct esk_entry){index, 1, ESK_ENTRY_BATCH, esk_slice(entry->text, (size_t)size)};
    esk_journal_append(f->journal, &entry->append);
    return entry;
}

struct entry *append_state(struct fixture *f, uint64_t group, uint64_t term, uint64_t applied) {
    struct entry *entry = entry_create(f, group);
    entry->state = (struct esk_raft_group_state){
        .group_id = group,
        .term = term,
        .voted_for = 1,
        .configuration = esk_configuration_of_one(1),
        .checkpoint = {.applied_index = applied, .segment_timestamp_ms = -1},
    };
    entry->append.state = &entry->state;
    entry->append.strict = true;
    entry->append.records = 0;
    esk_journal_append(f->journal, &entry->append);
    return entry;
}

void fixture_init(struct fixture *f) {
    memset(f, 0, sizeof(*f));
    fake_platform_init(&f->fake);
    f->fake.disk.tracks_device = true;
    esk_list_init(&f->entries);
    f->options = (struct esk_journal_options){
        .platform = &f->fake.disk.platform,
        .scheduler = esk_disk_scheduler_create(&f->fake.disk.platform, nullptr),
        .loop = &f->fake.loop.loop,
        .folder = FOLDER,
        .file_bytes = FILE_BYTES,
        .held_bytes_max = 4 * FILE_BYTES,
        .replay_bytes_max = 1024, /* A replay takes some frames from memory, and reads the rest. */
        .frame_bytes_max = 16u << 10,
        .writes_max = 2,
        .flush_every_records = 1,
        .flush_interval_ms = 1000,
        .metrics = &f->metrics,
        .failed = on_failed,
        .room = on_room,
        .context = f,
    };
}

enum esk_err try_recover(struct fixture *f) {
    esk_journal_recovery_destroy(f->recovery);
    f->recovery = nullptr;
    return esk_journal_recover(&f->options, &f->recovery, &f->error);
}

static enum esk_err on_replayed(void *context, uint64_t group_id, const struct esk_entry *entry,
                                struct esk_error *) {
    struct fixture *f = context;
    esk_buffer_format(&f->replayed, "%" PRIu64 "/%" PRIu64 ":%.*s ", group_id, entry->index,
                      entry->payload.size < 40 ? (int)entry->payload.size : 40,
                      (const char *)entry->payload.data);
    return ESK_OK;
}

static enum esk_err try_replay(struct fixture *f) {
    f->replayed.size = 0;
    enum esk_err err =
        esk_journal_recovery_replay(f->recovery, UINT64_MAX, on_replayed, f, &f->error);
    esk_buffer_u8(&f->replayed, 0);
    return err;
}

void fixture_recover(struct fixture *f) {
    if (try_recover(f) != ESK_OK || try_replay(f) != ESK_OK) {
        fail_msg("%s", f->error.text);
    }
}

void assert_entries(struct fixture *f, const char *expected) {
    assert_string_equal((const char *)f->replayed.data, expected);
}

void fixture_open_recovered(struct fixture *f, const struct esk_raft_group_state *states,
                            size_t count) {
    if (esk_journal_open(&f->options, &f->recovery, states, count, &f->journal, &f->error) !=
        ESK_OK) {
        fail_msg("%s", f->error.text);
    }
    for (unsigned i = 0; i < f->fake.worker_count; i++) {
        assert_int_equal(f->fake.workers[i].threads, 1);
    }
    fake_run_loop(&f->fake);
}

void fixture_open(struct fixture *f, const struct esk_raft_group_state *states, size_t count) {
    fixture_init(f);
    fixture_recover(f);
    fixture_open_recovered(f, states, count);
}

void fixture_reopen(struct fixture *f) {
    struct esk_raft_group_state states[64];
    size_t count = 0;
    size_t position = 0;
    void *value;
    while (esk_u64_map_next(&f->recovery->groups.map, &position, nullptr, &value)) {
        assert_true(count < 64);
        states[count++] = ((struct eski_journal_group *)value)->state;
    }
    fixture_open_recovered(f, states, count);
}

/* Frees the journal without writing anything to disk. */
static void fixture_drop(struct fixture *f) {
    struct esk_journal *journal = f->journal;
    if (!journal) {
        return;
    }
    for (unsigned i = 0; i < f->options.writes_max; i++) {
        eski_slot_drop_buffer(&journal->commit.slots[i]);
    }
    if (journal->rotation.preparing) {
        eski_file_destroy(journal->rotation.prepare.file);
    }
    if (journal->rotation.next) {
        eski_file_destroy(journal->rotation.next);
    }
    esk_journal_recovery_destroy(journal->recovery);
    eski_files_destroy(&journal->rotation.files);
    eski_files_destroy(&journal->rotation.retiring);
    eski_files_destroy(&journal->rotation.releasing);
    eski_journal_groups_fini(&journal->groups);
    free(journal->folder);
    free(journal);
    f->journal = nullptr;
}

/* Only its mail leads to a job such as a truncation, so a kill leaves it without an owner. */
static void abandon_mails(const struct executor *executor) {
#if ESK_HAS_ADDRESS_SANITIZER
    for (const struct esk_mail *mail = executor->first; mail != nullptr; mail = mail->next) {
        __lsan_ignore_object(mail);
    }
#else
    (void)executor;
#endif
}

void fixture_kill(struct fixture *f) {
    abandon_mails(&f->fake.loop);
    for (unsigned i = 0; i < f->fake.worker_count; i++) {
        abandon_mails(&f->fake.workers[i]);
    }
    fake_kill(&f->fake);
    fixture_drop(f);
}

void fixture_crash(struct fixture *f) {
    fixture_kill(f);
    fake_disk_drop_caches(&f->fake.disk);
}

void fixture_close(struct fixture *f) {
    f->closed = false;
    esk_journal_close(f->journal, on_closed, f);
    for (int i = 0; i < 100 && !f->closed; i++) {
        fake_advance(&f->fake, 100000000);
    }
    assert_true(f->closed);
    f->journal = nullptr;
    f->fake.worker_count = 0;
}

void fixture_fini(struct fixture *f) {
    if (f->journal) {
        fixture_close(f);
    }
    esk_journal_recovery_destroy(f->recovery);
    while (!esk_list_empty(&f->entries)) {
        struct entry *entry = ESK_CONTAINER(f->entries.next, struct entry, link);
        esk_list_remove(&entry->link);
        free(entry);
    }
    esk_buffer_fini(&f->replayed);
    esk_disk_scheduler_destroy(f->options.scheduler);
    fake_platform_fini(&f->fake);
}

/* --- inspecting and damaging files --- */

unsigned count_files(struct fixture *f, const char *suffix) {
    unsigned count = 0;
    for (size_t i = 0; i < f->fake.disk.count; i++) {
        const struct fake_node *file = f->fake.disk.nodes[i];
        count += !file->folder && file->path != nullptr &&
                 strcmp(file->path + strlen(file->path) - strlen(suffix), suffix) == 0;
    }
    return count;
}

struct fake_node *numbered_file(struct fixture *f, uint64_t number) {
    char *path = eski_path(FOLDER, number, "journal");
    struct fake_node *file = fake_find(&f->fake.disk, path);
    free(path);
    return file;
}

struct fake_node *newest_file(struct fixture *f) {
    for (uint64_t number = 200; number > 0; number--) {
        struct fake_node *file = numbered_file(f, number);
        struct eski_frame_header header;
        if (file && eski_frame_header_decode(file->device.data + ESKI_BLOCK_BYTES, &header) &&
            header.file == number) {
            return file;
        }
    }
    return nullptr;
}

void reseal_file_header(uint8_t *block) {
    uint32_t crc = esk_crc32c(0, block, 12);
    esk_store_u32(block + 12, esk_crc32c(crc, block + 16, ESKI_BLOCK_BYTES - 16));
}

void flip(struct fake_node *file, size_t position) {
    assert_true(position < file->device.size);
    file->device.data[position] ^= 0x10;
    file->bytes[position] ^= 0x10;
}

size_t last_frame_with_records(const struct fake_node *file) {
    size_t found = 0;
    struct eski_frame_header header;
    for (size_t at = ESKI_BLOCK_BYTES; at < file->device.size; at += header.size) {
        if (!eski_frame_header_decode(file->device.data + at, &header) || header.position != at ||
            strtoull(strrchr(file->path, '/') + 1, nullptr, 16) != header.file) {
            break;
        }
        found = header.records > 0 ? at : found;
    }
    return found;
}
