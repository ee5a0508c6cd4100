/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk quota list`, `set` and `delete`. */
#include "esk/commands/commands.h"
#include "esk/output/listing.h"
#include "esk/output/terminal.h"

struct member {
    const char *option, *name;
};
static const struct member parts[] = {{"user", "user"}, {"client-id", "client_id"}};
static const struct member rates[] = {{"produce-rate", "produce_bytes_per_sec"},
                                      {"consume-rate", "consume_bytes_per_sec"}};

static int require_either(const struct esk_arguments *arguments, const struct member pair[2]) {
    return esk_arguments_given(arguments, pair[0].option) ||
                   esk_arguments_given(arguments, pair[1].option)
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_USAGE, "give --%s, --%s or both", pair[0].option,
                                 pair[1].option);
}

static int put_quota(struct esk_session *session, bool removes) {
    const struct esk_arguments *arguments = session->arguments;
    struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    for (size_t i = 0; i < 2; i++) {
        if (esk_arguments_given(arguments, parts[i].option)) {
            esk_json_write_key(&writer, parts[i].name);
            esk_json_write_text(&writer, esk_arguments_text(arguments, parts[i].option));
        }
        if (!removes && !esk_arguments_given(arguments, rates[i].option)) {
            continue;
        }
        uint64_t rate = removes ? 0 : esk_arguments_number(arguments, rates[i].option);
        esk_json_write_key(&writer, rates[i].name);
        if (rate != 0) {
            esk_json_write_uint64(&writer, rate);
        } else {
            esk_json_write_null(&writer);
        }
    }
    esk_json_close_object(&writer);
    int code = esk_listing_do(session, "PUT", "/admin/quotas", esk_buffer_slice(&body), "quota %s",
                              removes ? "deleted" : "set");
    esk_buffer_fini(&body);
    return code;
}

int esk_quota_set(struct esk_session *session) {
    bool is_wrong =
        require_either(session->arguments, parts) || require_either(session->arguments, rates);
    return is_wrong ? ESK_EXIT_USAGE : put_quota(session, false);
}

/* Returns the list of quotas until the next request, or an empty slice after any failure. */
static struct esk_slice try_to_list(struct esk_session *session) {
    struct esk_error error;
    bool was_sent;
    enum esk_err err =
        esk_session_try(session, "GET", "/admin/quotas", esk_slice(nullptr, 0), &was_sent, &error);
    return err == ESK_OK && session->client.answer.status == 200
               ? esk_buffer_slice(&session->client.answer.body)
               : esk_slice(nullptr, 0);
}

/* Deleting a missing quota succeeds. The lists before and after are compared to notice that,
 * because only the broker can resolve a user that is given by its key's id. */
int esk_quota_delete(struct esk_session *session) {
    if (require_either(session->arguments, parts)) {
        return ESK_EXIT_USAGE;
    }
    if (esk_confirm(session, "Delete the quotas?") != ESK_EXIT_DONE) {
        return ESK_EXIT_FAILED;
    }
    struct esk_arena arena = {0};
    const struct esk_slice before = esk_arena_copy(&arena, try_to_list(session));
    int code = put_quota(session, true);
    if (code == ESK_EXIT_DONE && before.size > 0 && esk_slice_equal(before, try_to_list(session))) {
        esk_print_error(code, "no quota was set for that user or client id, so nothing has "
                              "changed; esk quota list shows the quotas");
    }
    esk_arena_fini(&arena);
    return code;
}

int esk_quota_list(struct esk_session *session) {
    static const struct esk_column columns[] = {
        {"USER", "user", false},
        {"CLIENT ID", "client_id", false},
        {">PRODUCE B/S", "produce_bytes_per_sec", false},
        {">CONSUME B/S", "consume_bytes_per_sec", false},
        {"NOT ENFORCED", "not_enforced", false},
        {0},
    };
    return esk_listing_get(session, "/admin/quotas", "quotas", columns);
}
