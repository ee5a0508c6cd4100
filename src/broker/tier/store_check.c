/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the check operation, which tries every kind of call that a restore makes. It uses a
 * scratch object below CLUSTER/checks/, which nothing else reads, and it never touches a claim. */
#include "broker/tier/tier_manager_private.h"

#include "base/hash.h"

#include <inttypes.h>

#define FIRST_TEXT "esk tier check wrote this object.\n"
#define SECOND_TEXT "esk tier check wrote this object, and could not delete it.\n"
#define RANGE_POSITION 4
#define RANGE_BYTES 10

struct check {
    struct esk_store_call call;
    struct esk_tier *tier;
    struct esk_tier_operation *operation;
    struct esk_remote_path path; /* The scratch object. */
    struct esk_slice expected;   /* The bytes to write or to read, or a name to find. */
    size_t received_bytes;
    bool differs;    /* The bytes that were read are not the expected ones. */
    bool is_listed;  /* The listing had the expected name. */
    bool is_written; /* The store has accepted the scratch object. */
    struct esk_error error;
};

static bool supply_bytes(struct esk_store_call *call, uint64_t position, uint8_t *bytes,
                         size_t size) {
    memcpy(bytes, ((struct check *)call)->expected.data + position, size);
    return true;
}

static bool compare_received(struct esk_store_call *call, struct esk_slice bytes) {
    struct check *check = (struct check *)call;
    if (call->method != ESK_STORE_GET) {
        check->is_listed |= esk_slice_equal(bytes, check->expected);
        return true;
    }
    check->differs |=
        bytes.size > check->expected.size - check->received_bytes ||
        memcmp(bytes.data, check->expected.data + check->received_bytes, bytes.size) != 0;
    check->received_bytes += check->differs ? 0 : bytes.size;
    return !check->differs;
}

static bool forget_received(struct esk_store_call *call) {
    struct check *check = (struct check *)call;
    check->received_bytes = 0;
    check->differs = check->is_listed = false;
    return true;
}

static enum esk_err make_call(struct check *check, struct esk_store_call call,
                              struct esk_slice expected) {
    check->call = call;
    check->call.name = call.name != nullptr ? call.name : check->path.text;
    /* A store may limit the changes of one object, for longer than an urgent call is repeated. All
     * other calls are urgent, so that a store that is down is reported quickly. */
    bool rewrites =
        check->is_written && (call.method == ESK_STORE_PUT || call.method == ESK_STORE_DELETE);
    check->call.is_urgent = !rewrites;
    if (rewrites) {
        esk_pause(check->tier->platform, esk_tier_rewrite_pause_ns(check->tier));
    }
    if (call.method != ESK_STORE_PUT && call.method != ESK_STORE_DELETE) {
        check->call.receive = compare_received;
        check->call.rewind = forget_received;
    }
    check->expected = expected;
    forget_received(&check->call);
    return esk_tier_call(check->tier, &check->call, &check->error);
}

/* --- The steps; each leaves its failure in check->error --- */

static enum esk_err write_object(struct check *check, struct esk_slice bytes) {
    const struct esk_store_call call = {.method = ESK_STORE_PUT,
                                        .object_bytes = bytes.size,
                                        .checksum = esk_crc32c(0, bytes.data, bytes.size),
                                        .supply = supply_bytes};
    return make_call(check, call, bytes);
}

/* Reads the object, which should consist of `bytes`: all of it, or only a range. */
static enum esk_err read_object(struct check *check, struct esk_slice bytes, bool is_range) {
    struct esk_store_call call = {.method = ESK_STORE_GET, .object_bytes = bytes.size};
    if (is_range) {
        call.position = RANGE_POSITION;
        call.size = RANGE_BYTES;
        bytes = esk_slice(bytes.data + RANGE_POSITION, RANGE_BYTES);
    }
    enum esk_err err = make_call(check, call, bytes);
    return check->differs || (err == ESK_OK && check->received_bytes != bytes.size)
               ? esk_fail(&check->error, ESK_ERR_CORRUPT,
                          "get %s: the store returned other bytes than were last written; is a "
                          "cache in front of it?",
                          check->path.text)
               : err;
}

static enum esk_err read_absent(struct check *check) {
    enum esk_err err = make_call(check, (struct esk_store_call){.method = ESK_STORE_GET},
                                 esk_slice_text(SECOND_TEXT));
    if (err == ESK_OK || check->differs) {
        return esk_fail(&check->error, ESK_ERR_CORRUPT,
                        "get %s: the store returned an object that should not exist",
                        check->path.text);
    }
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

/* Lists the prefix, or the top-level folders if it is empty. `name` must be listed unless it is
 * nullptr. */
static enum esk_err list_names(struct check *check, const char *prefix, const char *name) {
    const struct esk_store_call call = {
        .method = *prefix != '\0' ? ESK_STORE_LIST : ESK_STORE_LIST_FOLDERS, .name = prefix};
    enum esk_err err = make_call(check, call, esk_slice_text(name != nullptr ? name : ""));
    return err == ESK_OK && name != nullptr && !check->is_listed
               ? esk_fail(&check->error, ESK_ERR_CORRUPT,
                          "the listing lacks %s, which was just written", name)
               : err;
}

/* Adds the step's row, and returns whether the step succeeded. */
static bool record_step(struct check *check, const char *name, enum esk_err err) {
    struct esk_tier_step step = {.name = name};
    if (err != ESK_OK) {
        step.error = check->error;
        step.error.code = err;
    }
    esk_buffer_append(&check->operation->rows, &step, sizeof(step));
    return err == ESK_OK;
}

static void use_object(struct check *check, const char *folder) {
    const struct esk_slice first = esk_slice_text(FIRST_TEXT), second = esk_slice_text(SECOND_TEXT);
    bool is_readable = record_step(check, "read", read_object(check, first, false));
    record_step(check, "read a range", read_object(check, first, true));
    enum esk_err err = write_object(check, second);
    record_step(check, "overwrite", err || !is_readable ? err : read_object(check, second, false));
    record_step(check, "list objects", list_names(check, folder, check->path.text));
    err = make_call(check, (struct esk_store_call){.method = ESK_STORE_DELETE}, second);
    record_step(check, "delete", err || !is_readable ? err : read_absent(check));
}

enum esk_err eski_tier_check_store(struct eski_tier_manager *tier_manager,
                                   struct esk_tier_operation *operation) {
    if (tier_manager->tier->options.is_rehearsal) {
        return esk_fail(&operation->error, ESK_ERR_CONFLICT,
                        "this cluster is a rehearsal, and only reads the store, but a check writes "
                        "to it; esk tier verify tests the reads");
    }
    struct eski_catalogue_view catalogue_view = eski_tier_manager_view(tier_manager);
    const struct esk_remote_path cluster = esk_remote_cluster_path(catalogue_view.cluster, "/");
    const struct esk_remote_path folder =
        esk_remote_cluster_path(catalogue_view.cluster, "/checks/");
    struct check check = {.tier = tier_manager->tier, .operation = operation, .path = folder};
    uint64_t id;
    eski_catalogue_view_fini(&catalogue_view);
    esk_random_bytes(check.tier->platform, &id, sizeof(id));
    esk_remote_path_append(&check.path, "%016" PRIx64, id);
    operation->status.location = check.tier->options.store->location;
    record_step(&check, "read an absent object", read_absent(&check));
    check.is_written =
        record_step(&check, "write", write_object(&check, esk_slice_text(FIRST_TEXT)));
    record_step(&check, "list clusters",
                list_names(&check, "", check.is_written ? cluster.text : nullptr));
    if (check.is_written) {
        use_object(&check, folder.text);
    }
    return ESK_OK;
}
