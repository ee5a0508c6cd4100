/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the commands that change who owns tiered records: `esk tier claim` and `forget`. */
#include "esk/commands/tier_private.h"

#include "esk/output/terminal.h"

#include <inttypes.h>
#include <stdlib.h>

int esk_tier_claim(struct esk_session *session) {
    int code =
        esk_confirm(session, "This broker will upload and delete according to its own manifests. "
                             "Is every other broker with its identity stopped permanently?");
    return code ? code
                : esk_listing_do(session, "POST", "/admin/tier/claim", esk_slice(nullptr, 0),
                                 "the store is claimed");
}

int esk_tier_forget(struct esk_session *session) {
    const char *topic = session->arguments->arguments[0];
    struct esk_json_value root;
    char *question =
        esk_text_format("Give up the records of %s that only tiered storage has?", topic);
    int code = esk_confirm(session, question);
    free(question);
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer body = {0};
    struct esk_json_writer writer = esk_json_writer(&body);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "topic");
    esk_json_write_text(&writer, topic);
    esk_json_close_object(&writer);
    eski_tier_extend_timeout(session);
    code = code ? code
                : esk_session_call(session, "POST", "/admin/tier/forget", esk_buffer_slice(&body),
                                   &root);
    if (code != ESK_EXIT_DONE || session->is_json) {
        return code ? code : esk_session_print_answer(session);
    }
    esk_buffer_format(&session->out,
                      "%s: %" PRIu64 " objects are forgotten, and stay in the store\n", topic,
                      esk_json_field_number(&root, "objects"));
    return esk_session_flush(session);
}
