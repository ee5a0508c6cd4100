/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the commands that inspect tiered storage: `esk tier status`, `verify` and `check`, and
 * `esk admin tiered`. */
#include "esk/cli/timestamp.h"
#include "esk/commands/commands.h"
#include "esk/output/progress.h"
#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define SKEW_MS_MAX 900000
#define TEXT(slice) (int)(slice).size, (const char *)(slice).data

/* Sets the request timeout to a day unless --timeout is given. That is in effect no timeout: the
 * broker applies its own timeouts to the object store. */
int esk_tier_extend_timeout(struct esk_session *session) {
    if (!esk_arguments_given(session->arguments, "timeout")) {
        session->client.timeout_ms = 86400000;
    }
    return ESK_EXIT_DONE;
}

int esk_admin_tiered(struct esk_session *session) {
    uint64_t offset = 0;
    int code;
    do {
        struct esk_json_value root;
        esk_call_begin(session, &esk_route_tiered);
        esk_call_add_number(session, "offset", offset);
        code = esk_call_send(session, &root);
        if (code == ESK_EXIT_DONE) {
            offset = esk_json_field_number(&root, "next_offset");
            code = esk_row_print(session, &root);
        }
    } while (code == ESK_EXIT_DONE && offset > 0);
    return code;
}

/* --- Printing the status of tiered storage --- */

static const struct {
    const char *field, *value, *meaning;
} meanings[] = {
    {"state", "off", "the broker runs without --tier"},
    {"state", "claimed", "in use"},
    {"state", "unreached",
     "the store has not answered yet, or refuses access; nothing is uploaded"},
    {"state", "contested",
     "this broker's original or copy, or one that took over its objects, has used it; no uploads"},
    {"state", "missing",
     "the store has no claim of this cluster; is it mounted, and the right one?"},
    {"state", "inquiring", "uploads begin soon, unless the broker is a copy of a running one"},
    {"state", "rehearsal", "this cluster was declared a rehearsal, and only reads the store"},
    {"restore", "unadopted", "restored records do not expire until esker recover has run"},
    {0},
};

static const char *timestamp_of(const struct esk_json_value *root, const char *field,
                                char text[ESK_TIMESTAMP_TEXT_BYTES]) {
    return esk_timestamp_text((int64_t)esk_json_field_number(root, field), text);
}

static void describe_store(struct esk_buffer *out, const struct esk_json_value *root) {
    struct esk_slice store = esk_json_field_text(root, "store");
    struct esk_slice last_failure = esk_json_field_text(root, "last_error");
    char timestamp[ESK_TIMESTAMP_TEXT_BYTES];
    struct esk_json_value skew;
    if (store.size > 0) {
        esk_buffer_format(out, "store       %.*s\ncluster     %.*s\n", TEXT(store),
                          TEXT(esk_json_field_text(root, "cluster")));
    }
    for (size_t i = 0; meanings[i].field != nullptr; i++) {
        if (esk_slice_equal(esk_json_field_text(root, meanings[i].field),
                            esk_slice_text(meanings[i].value))) {
            esk_buffer_format(out, "%-11s %s: %s\n", meanings[i].field, meanings[i].value,
                              meanings[i].meaning);
        }
    }
    if (esk_json_field_number(root, "copied_ms") > 0) {
        esk_buffer_format(out, "copied      %s: settings, schemas and commits\n",
                          timestamp_of(root, "copied_ms", timestamp));
    }
    if (esk_json_find(root, "clock_skew_ms", &skew) && skew.type == ESK_JSON_INT64 &&
        llabs(skew.int64) > SKEW_MS_MAX) {
        esk_buffer_format(out, "clock       %s %s the store's: nothing is deleted by age\n",
                          esk_formatted_duration((uint64_t)llabs(skew.int64)).text,
                          skew.int64 > 0 ? "ahead of" : "behind");
    }
    if (esk_json_field_number(root, "deleted_topics") > 0) {
        esk_buffer_format(out, "deleted     topics whose objects are still to go: %" PRIu64 "\n",
                          esk_json_field_number(root, "deleted_topics"));
    }
    if (last_failure.size > 0) {
        esk_buffer_format(out, "last error  %s: %.*s\n",
                          timestamp_of(root, "last_error_ms", timestamp), TEXT(last_failure));
    }
}

void esk_tier_status_print(struct esk_session *session, const struct esk_json_value *root) {
    const struct esk_json_value partitions = esk_listing_find(root, "partitions");
    describe_store(&session->out, root);
    esk_listing_print_further(&session->out, root, &esk_listing_tier_status_partitions);
    if (esk_json_count(&partitions) == 0 && esk_json_field_text(root, "store").size > 0) {
        esk_buffer_append_text(&session->out, "\nNo topic has the setting tiered=true.\n");
    }
}

/* --- Verifying the objects in the object store --- */

struct verifier {
    struct esk_session *session;
    struct esk_progress progress;
    uint64_t objects, bytes, faults, abandoned;
};

static int print_faults(struct verifier *verifier, const struct esk_json_value *root) {
    struct esk_session *session = verifier->session;
    struct esk_json_iterator faults = esk_json_field_elements(root, "faults");
    for (struct esk_json_value fault; esk_json_next_element(&faults, &fault); verifier->faults++) {
        if (!session->is_json) {
            esk_buffer_format(
                &session->out, "%.*s/%" PRIu64 " offsets %" PRIu64 "-%" PRIu64 ": %.*s\n",
                TEXT(esk_json_field_text(root, "topic")), esk_json_field_number(root, "partition"),
                esk_json_field_number(&fault, "start_offset"),
                esk_json_field_number(&fault, "end_offset"),
                TEXT(esk_json_field_text(&fault, "error")));
        }
    }
    verifier->abandoned += esk_json_field_number(root, "abandoned_objects");
    struct esk_json_iterator abandoned = esk_json_field_elements(root, "abandoned");
    for (struct esk_json_value row; !session->is_json && esk_json_next_element(&abandoned, &row);) {
        esk_buffer_format(&session->out, "%.*s/%" PRIu64 " does not know the object %.*s\n",
                          TEXT(esk_json_field_text(root, "topic")),
                          esk_json_field_number(root, "partition"),
                          TEXT(esk_json_field_text(&row, "object")));
    }
    esk_progress_clear();
    return session->is_json ? esk_session_print_answer(session) : esk_session_flush(session);
}

static int verify_partition(struct verifier *verifier, const char *first) {
    bool is_quick = esk_arguments_given(verifier->session->arguments, "quick");
    uint64_t offset = 0;
    int code;
    do {
        struct esk_json_value root;
        char *path = esk_text_format("%s?offset=%" PRIu64 "%s", first, offset,
                                     is_quick ? "&quick=true" : "");
        code = esk_session_call(verifier->session, "POST", path, esk_slice(nullptr, 0), &root);
        free(path);
        if (code == ESK_EXIT_DONE) {
            offset = esk_json_field_number(&root, "next_offset");
            verifier->objects += esk_json_field_number(&root, "objects");
            verifier->bytes += esk_json_field_number(&root, "bytes");
            code = print_faults(verifier, &root);
            esk_progress_show(&verifier->progress, verifier->objects, 0, verifier->bytes);
        }
    } while (code == ESK_EXIT_DONE && offset > 0);
    return code;
}

/* Appends the NUL-terminated verify path of each tiered partition of `wanted` (nullptr for all
 * topics). Returns the number of objects in those partitions. */
static uint64_t choose_partitions(const struct esk_json_value *status, const char *wanted,
                                  struct esk_buffer *paths) {
    struct esk_json_iterator rows = esk_json_field_elements(status, "partitions");
    uint64_t objects = 0;
    for (struct esk_json_value row; esk_json_next_element(&rows, &row);) {
        struct esk_slice topic = esk_json_field_text(&row, "topic");
        if (wanted == nullptr || esk_slice_equal(topic, esk_slice_text(wanted))) {
            esk_buffer_format(paths, "/admin/tiered/%.*s/%" PRIu64 "/verify", TEXT(topic),
                              esk_json_field_number(&row, "partition"));
            esk_buffer_u8(paths, 0);
            objects += esk_json_field_number(&row, "objects");
        }
    }
    return objects;
}

int esk_tier_verify(struct esk_session *session) {
    const char *topic = session->arguments->count > 0 ? session->arguments->arguments[0] : nullptr;
    struct esk_buffer paths = {0};
    struct esk_json_value status;
    int code = esk_session_get(session, "/admin/tier", &status);
    if (code != ESK_EXIT_DONE || esk_json_field_text(&status, "store").size == 0) {
        return code ? code
                    : esk_print_error(
                          ESK_EXIT_FAILED,
                          "the broker runs without --tier, so it has no tiered storage to verify");
    }
    uint64_t total = choose_partitions(&status, topic, &paths);
    struct verifier verifier = {session,
                                .progress = esk_progress_begin(session->shows_progress, 0, total)};
    if (paths.size == 0 && topic != nullptr) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "no topic '%s' uses tiered storage; esk tier status lists the topics that do", topic);
    }
    (void)esk_tier_extend_timeout(session); /* It cannot fail. */
    for (size_t at = 0; at < paths.size && !code; at += strlen((char *)paths.data + at) + 1) {
        code = verify_partition(&verifier, (char *)paths.data + at);
    }
    esk_buffer_fini(&paths);
    esk_progress_clear();
    if (code == ESK_EXIT_DONE && verifier.faults > 0) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "missing or damaged: %" PRIu64 " of %" PRIu64 " objects",
                               verifier.faults, verifier.objects);
    }
    if (code == ESK_EXIT_DONE && verifier.abandoned > 0) {
        return esk_print_error(
            ESK_EXIT_FAILED,
            "abandoned: %" PRIu64 " object%s with records that no partition reads, "
            "as after a recovery; see tier-ahead in docs/reference/log-events.md",
            verifier.abandoned, verifier.abandoned == 1 ? "" : "s");
    }
    if (code == ESK_EXIT_DONE && !session->is_json) {
        esk_buffer_format(&session->out, "sound: %" PRIu64 " object%s, %s\n", verifier.objects,
                          verifier.objects == 1 ? "" : "s",
                          esk_formatted_size(verifier.bytes).text);
    }
    return code == ESK_EXIT_DONE ? esk_session_flush(session) : code;
}

/* --- Checking the broker's access to the object store --- */

void esk_tier_check_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_json_iterator steps = esk_json_field_elements(root, "steps");
    for (struct esk_json_value step; esk_json_next_element(&steps, &step);) {
        const struct esk_slice error = esk_json_field_text(&step, "error");
        esk_buffer_format(&session->out, "%-22.*s %s%.*s\n",
                          TEXT(esk_json_field_text(&step, "step")),
                          error.size > 0 ? "failed: " : "ok", TEXT(error));
    }
}

int esk_tier_check_conclude(struct esk_session *, const struct esk_json_value *root, int code) {
    struct esk_json_iterator steps = esk_json_field_elements(root, "steps");
    for (struct esk_json_value step; !code && esk_json_next_element(&steps, &step);) {
        if (esk_json_field_text(&step, "error").size > 0) {
            code =
                esk_print_error(ESK_EXIT_FAILED,
                                "%.*s is not ready for a restore; correct the first failed step, "
                                "and run this command again",
                                TEXT(esk_json_field_text(root, "store")));
        }
    }
    return code;
}
