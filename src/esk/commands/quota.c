/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk quota set` and `delete`. */
#include "esk/commands/commands.h"

static int require_either(const struct esk_session *session, const char *one, const char *other) {
    return esk_arguments_given(session->arguments, one) ||
                   esk_arguments_given(session->arguments, other)
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_USAGE, "give --%s, --%s or both", one, other);
}

int esk_quota_set_prepare(struct esk_session *session) {
    const int code = require_either(session, "user", "client-id");
    return code ? code : require_either(session, "produce-rate", "consume-rate");
}

/* Returns the list of quotas until the next request, or an empty slice after any failure. */
static struct esk_slice try_to_list(struct esk_session *session) {
    struct esk_json_value root;
    return esk_session_try_get(session, esk_route_quota_list.path, &root)
               ? esk_buffer_slice(&session->client.answer.body)
               : esk_slice(nullptr, 0);
}

/* Deleting a missing quota succeeds. The lists before and after are compared to notice that,
 * because only the broker can resolve a user that is given by its key's id. */
int esk_quota_delete(struct esk_session *session) {
    int code = require_either(session, "user", "client-id");
    code = code ? code : esk_row_confirm(session);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    struct esk_arena arena = {0};
    const struct esk_slice before = esk_arena_copy(&arena, try_to_list(session));
    esk_call_begin(session, &esk_route_quota_put);
    esk_json_write_null(esk_call_open_field(session, "produce_bytes_per_sec"));
    esk_json_write_null(esk_call_open_field(session, "consume_bytes_per_sec"));
    code = esk_row_send(session);
    if (code == ESK_EXIT_DONE && before.size > 0 && esk_slice_equal(before, try_to_list(session))) {
        esk_print_error(code, "no quota was set for that user or client id, so nothing has "
                              "changed; esk quota list shows the quotas");
    }
    esk_arena_fini(&arena);
    return code;
}
