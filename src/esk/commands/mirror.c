/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the commands of `esk mirror` that manage a mirror's settings. */
#include "esk/commands/commands.h"
#include "esk/output/sanitize.h"
#include "esk/output/terminal.h"

#include <inttypes.h>

int esk_mirror_create_prepare(struct esk_session *session) {
    return esk_arguments_given(session->arguments, "from")
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_USAGE, "name the source with --from HOST:PORT");
}

int esk_mirror_config_prepare(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    return esk_arguments_given(arguments, "acls") && esk_arguments_given(arguments, "no-acls")
               ? esk_print_error(ESK_EXIT_USAGE, "give either --acls or --no-acls")
               : ESK_EXIT_DONE;
}

void esk_mirror_config_print(struct esk_session *session, const struct esk_json_value *root) {
    struct esk_buffer *out = &session->out;
    struct esk_json_iterator fields = esk_json_each(root);
    struct esk_json_value value;
    for (struct esk_slice name; esk_json_next_field(&fields, &name, &value);) {
        if (!esk_slice_equal(name, esk_slice_text("warnings")) &&
            !esk_slice_equal(name, esk_slice_text("warning_groups")) &&
            !esk_slice_equal(name, esk_slice_text("partitions"))) {
            esk_buffer_format(out, "%-19.*s", (int)name.size, (const char *)name.data);
            esk_listing_field(out, name, &value);
            esk_buffer_u8(out, '\n');
        }
    }
}

int esk_mirror_delete_prepare(struct esk_session *session) {
    const bool deletes_topics = esk_arguments_given(session->arguments, "delete-topics");
    ESK_CLEANUP_FREE char *question =
        esk_text_format("Delete the mirror %s%s?", session->arguments->arguments[0],
                        deletes_topics ? " and its unpromoted topics" : "");
    return esk_confirm(session, question);
}

void esk_mirror_delete_print(struct esk_session *session, const struct esk_json_value *root) {
    uint64_t removed = esk_json_field_number(root, "removed_acls");
    esk_buffer_format(&session->out, "%s deleted\n", session->arguments->arguments[0]);
    if (removed > 0) {
        esk_buffer_format(&session->out, "%" PRIu64 " copied ACL%s removed\n", removed,
                          removed == 1 ? "" : "s");
    }
    struct esk_json_iterator kept = esk_json_field_elements(root, "kept_acls");
    for (struct esk_json_value acl;
         esk_json_next_element(&kept, &acl) && acl.type == ESK_JSON_STRING;) {
        esk_buffer_append_text(&session->out, "now a local ACL: ");
        esk_sanitize_append(&session->out, acl.string, ESK_SANITIZE_LINE);
        esk_buffer_u8(&session->out, '\n');
    }
}
