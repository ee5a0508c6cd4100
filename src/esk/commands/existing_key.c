/* SPDX-License-Identifier: Apache-2.0 */
/* Compares an existing key with the options that would have created it. Of several keys with the
 * name, as during a rotation, the newest counts. */
#include "esk/commands/existing_key.h"

#include "esk/cli/timestamp.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

/* An expiry that was given as a duration began shortly before the key did, by another clock. */
#define CLOCK_TOLERANCE_MS 60000

struct comparison {
    const struct esk_arguments *arguments;
    struct esk_json_value key;
    struct esk_buffer differences;
    bool has_failed;
};

static void add_difference(struct comparison *comparison, const char *option) {
    comparison->has_failed |= esk_arguments_given(comparison->arguments, option);
    esk_buffer_append_text(&comparison->differences, "; ");
}

static bool is_grant(const struct esk_json_value *grant, const char *text) {
    const size_t colon = strcspn(text, ":");
    return esk_slice_equal(esk_json_field_text(grant, "action"), esk_slice(text, colon)) &&
           esk_slice_equal(esk_json_field_text(grant, "topic_prefix"),
                           esk_slice_text(text + colon + 1));
}

static void compare_grants(struct comparison *comparison) {
    const struct esk_tool_value *given = esk_arguments_value(comparison->arguments, "allow");
    bool *is_found = esk_alloc_zeroed(given->count + 1, sizeof(*is_found));
    struct esk_json_iterator grants = esk_json_field_elements(&comparison->key, "acls");
    for (struct esk_json_value grant; esk_json_next_element(&grants, &grant);) {
        bool is_given = false;
        for (uint32_t i = 0; i < given->count; i++) {
            if (is_grant(&grant, given->texts[i])) {
                is_given = is_found[i] = true;
            }
        }
        if (!is_given) {
            add_difference(comparison, "allow");
            esk_buffer_append_text(&comparison->differences, "it has the further grant ");
            esk_listing_value(&comparison->differences, &grant);
        }
    }
    for (uint32_t i = 0; i < given->count; i++) {
        if (!is_found[i]) {
            add_difference(comparison, "allow");
            esk_buffer_format(&comparison->differences, "it lacks the grant %s", given->texts[i]);
        }
    }
    free(is_found);
}

static void compare_rate(struct comparison *comparison, const char *option, const char *field) {
    const struct esk_tool_value *given = esk_arguments_value(comparison->arguments, option);
    const uint64_t rate = esk_json_field_number(&comparison->key, field);
    if (rate == (given->count > 0 ? given->number : 0)) {
        return;
    }
    add_difference(comparison, option);
    if (rate == 0) {
        esk_buffer_format(&comparison->differences, "it has no --%s", option);
    } else {
        esk_buffer_format(&comparison->differences, "its --%s is %" PRIu64, option, rate);
    }
}

static void compare_expiry(struct comparison *comparison) {
    const char *text = esk_arguments_text(comparison->arguments, "expires");
    const int64_t expires_ms = (int64_t)esk_json_field_number(&comparison->key, "expires_ms");
    const int64_t length_ms =
        expires_ms - (int64_t)esk_json_field_number(&comparison->key, "created_ms");
    int64_t wanted_ms;
    bool is_duration;
    if (text == nullptr || !esk_key_expiry_read(text, &wanted_ms, &is_duration)) {
        wanted_ms = 0;
        is_duration = false;
    }
    if (is_duration ? expires_ms != 0 && llabs(length_ms - wanted_ms) <= CLOCK_TOLERANCE_MS
                    : expires_ms == wanted_ms) {
        return;
    }
    add_difference(comparison, "expires");
    if (expires_ms == 0) {
        esk_buffer_append_text(&comparison->differences, "it never expires");
    } else {
        const uint64_t rounded_ms = ((uint64_t)length_ms + 30000) / 60000 * 60000;
        esk_buffer_format(&comparison->differences, "it expires %s after its creation",
                          esk_formatted_duration(rounded_ms).text);
    }
}

static void compare_predecessor(struct comparison *comparison) {
    const char *given = esk_arguments_text(comparison->arguments, "replaces");
    if (given != nullptr && !esk_slice_equal(esk_json_field_text(&comparison->key, "replaces"),
                                             esk_slice_text(given))) {
        add_difference(comparison, "replaces");
        esk_buffer_format(&comparison->differences, "it does not replace %s", given);
    }
}

bool esk_key_expiry_read(const char *text, int64_t *ms, bool *is_duration) {
    uint64_t duration_ms = 0;
    *is_duration = esk_number_read(text, ESK_TOOL_DURATION, &duration_ms) &&
                   isalpha((unsigned char)text[strlen(text) - 1]) && duration_ms <= INT64_MAX / 2;
    *ms = *is_duration ? (int64_t)duration_ms : 0;
    const int64_t now_ms = esk_now_ms();
    return *is_duration || strcmp(text, "never") == 0 ||
           (esk_timestamp_read(text, now_ms, ms) && *ms > now_ms);
}

int esk_existing_key_compare(struct esk_session *session) {
    const char *name = session->arguments->arguments[0];
    struct comparison comparison = {.arguments = session->arguments};
    struct esk_json_value root;
    int code = esk_session_get(session, "/admin/keys", &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    uint64_t newest_ms = 0;
    bool exists = false;
    struct esk_json_iterator keys = esk_json_field_elements(&root, "keys");
    for (struct esk_json_value key; esk_json_next_element(&keys, &key);) {
        if (esk_slice_equal(esk_json_field_text(&key, "name"), esk_slice_text(name)) &&
            esk_json_field_number(&key, "created_ms") >= newest_ms) {
            newest_ms = esk_json_field_number(&key, "created_ms");
            comparison.key = key;
            exists = true;
        }
    }
    if (!exists) {
        return esk_print_error(ESK_EXIT_FAILED, "%s was revoked meanwhile; repeat the command",
                               name);
    }
    compare_grants(&comparison);
    compare_rate(&comparison, "produce-rate", "produce_bytes_per_sec");
    compare_rate(&comparison, "consume-rate", "consume_bytes_per_sec");
    compare_expiry(&comparison);
    compare_predecessor(&comparison);
    if (comparison.differences.size > 0) {
        code = esk_print_error(comparison.has_failed ? ESK_EXIT_FAILED : ESK_EXIT_DONE,
                               "%s%s exists already, and was not changed%.*s",
                               comparison.has_failed ? "" : "warning: ", name,
                               (int)comparison.differences.size,
                               (const char *)comparison.differences.data);
    }
    esk_buffer_fini(&comparison.differences);
    return code;
}
