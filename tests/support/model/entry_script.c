/* SPDX-License-Identifier: Apache-2.0 */
/* See entry_script.h. */
#include "support/model/entry_script.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

size_t golden_entry_in(const char *path, const char *name, uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX]) {
    char line[4 * GOLDEN_ENTRY_BYTES_MAX];
    size_t size = 0, length = strlen(name);
    FILE *file = fopen(path, "r");
    assert_non_null(file);
    while (size == 0 && fgets(line, sizeof(line), file) != nullptr) {
        if (strncmp(line, name, length) != 0 || line[length] != ' ') {
            continue;
        }
        unsigned byte;
        for (const char *at = line + length + 1; sscanf(at, "%2x", &byte) == 1; at += 2) {
            assert_true(size < GOLDEN_ENTRY_BYTES_MAX);
            bytes[size++] = (uint8_t)byte;
        }
    }
    fclose(file);
    return size;
}

struct esk_slice golden_entry(const char *family, const char *kind) {
    static const char *const paths[] = {"tests/golden/entries-v2.txt",
                                        "tests/golden/entries-v1.txt",
                                        "tests/golden/cold/catalogue-v1.txt"};
    static uint8_t bytes[GOLDEN_ENTRY_BYTES_MAX];
    char name[80];
    snprintf(name, sizeof(name), "%s.%s", family, kind);
    size_t size = golden_entry_in("tests/golden/schema-entries-v1.txt", kind, bytes);
    for (size_t i = 0; size == 0 && i < countof(paths); i++) {
        size = golden_entry_in(paths[i], name, bytes);
    }
    if (size == 0) {
        fail_msg("%s needs a line in tests/golden/entries-v1.txt", name);
    }
    return esk_slice(bytes, size);
}

static void collect(void *snapshot, struct esk_slice payload) {
    esk_buffer_u32(snapshot, (uint32_t)payload.size);
    esk_buffer_append(snapshot, payload.data, payload.size);
}

static struct esk_buffer snapshot_of(struct esk_state_machine *machine) {
    struct esk_buffer snapshot = {0};
    machine->ops->snapshot(machine, collect, &snapshot);
    return snapshot;
}

static void apply(const struct entry_script *script, struct esk_state_machine *machine,
                  struct esk_slice payload) {
    const struct esk_entry entry = {.kind = machine->entry_kind, .payload = payload};
    struct esk_error error = {0};
    if (machine->ops->apply(machine, &entry, &error) != ESK_OK) {
        fail_msg("%s: %s", script->kinds[payload.data[0]].name, error.text);
    }
}

void entry_script_prepare(struct entry_script *script, struct esk_slice payload) {
    script->has_run[payload.data[0]] = true;
    apply(script, script->machine, payload);
}

void entry_script_run(struct entry_script *script, struct esk_slice payload) {
    const char *name = script->kinds[payload.data[0]].name;
    struct esk_state_machine *replica = script->replica;
    struct esk_buffer before = snapshot_of(script->machine);
    entry_script_prepare(script, payload);
    struct esk_buffer after = snapshot_of(script->machine);
    if (esk_slice_equal(esk_buffer_slice(&before), esk_buffer_slice(&after))) {
        fail_msg("a snapshot does not show the effect of %s", name);
    }
    replica->ops->clear(replica);
    for (struct esk_reader reader = esk_reader(esk_buffer_slice(&after));
         esk_reader_left(&reader) > 0;) {
        apply(script, replica, esk_read_bytes(&reader, esk_read_u32(&reader)));
    }
    if (replica->ops->restored != nullptr) {
        replica->ops->restored(replica);
    }
    struct esk_buffer again = snapshot_of(replica);
    if (!esk_slice_equal(esk_buffer_slice(&after), esk_buffer_slice(&again))) {
        fail_msg("the snapshot after %s does not recreate the state", name);
    }
    esk_buffer_fini(&before);
    esk_buffer_fini(&after);
    esk_buffer_fini(&again);
}

void entry_script_end(const struct entry_script *script) {
    for (size_t kind = 0; kind <= UINT8_MAX; kind++) {
        if (script->kinds[kind].name != nullptr && !script->has_run[kind]) {
            fail_msg("add an entry of the kind %s to this test", script->kinds[kind].name);
        }
    }
}
