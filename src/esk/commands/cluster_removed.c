/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk cluster check-removed`, with which the Helm chart refuses to drop a member. */
#include "esk/cli/nodes.h"
#include "esk/commands/commands.h"

#include <inttypes.h>
#include <stdlib.h>

/* A node that is still joining has an address, but no name yet. */
static bool has_name(const struct esk_json_value *node, struct esk_slice name) {
    const struct esk_slice host = esk_json_field_text(node, "address");
    return esk_slice_equal(esk_json_field_text(node, "name"), name) ||
           (host.size > name.size && memcmp(host.data, name.data, name.size) == 0 &&
            (host.data[name.size] == '.' || host.data[name.size] == ':'));
}

/* `names` are separated by spaces. */
static bool is_named(const struct esk_json_value *node, const char *names) {
    for (names += strspn(names, " "); *names != '\0'; names += strspn(names, " ")) {
        const struct esk_slice name = esk_slice(names, strcspn(names, " "));
        if (has_name(node, name)) {
            return true;
        }
        names += name.size;
    }
    return false;
}

static int check(struct esk_session *session, const char *names) {
    struct esk_json_value root;
    if (esk_session_get(session, "/cluster", &root) != ESK_EXIT_DONE || session->is_unconfirmed) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "no node can tell whether these are members: %s; keep them, or "
                               "repair the cluster first",
                               names);
    }
    int code = ESK_EXIT_DONE;
    struct esk_json_iterator nodes = esk_json_field_elements(&root, "nodes");
    for (struct esk_json_value node; esk_json_next_element(&nodes, &node);) {
        if (is_named(&node, names)) {
            code = esk_print_error(ESK_EXIT_FAILED,
                                   "%s is still a member, and partitions may need it; first run "
                                   "esk cluster remove %" PRIu64 " --wait",
                                   esk_json_node_label(&node).text,
                                   esk_json_field_number(&node, "node"));
        }
    }
    return code;
}

int esk_cluster_check_removed(struct esk_session *session) {
    const struct esk_arguments *arguments = session->arguments;
    const char *variable = getenv("ESK_NODES");
    struct esk_buffer names = {0};
    esk_buffer_append_text(&names, arguments->count == 0 && variable != nullptr ? variable : "");
    for (uint32_t i = 0; i < arguments->count; i++) {
        esk_buffer_append_text(&names, i > 0 ? " " : "");
        esk_buffer_append_text(&names, arguments->arguments[i]);
    }
    esk_buffer_u8(&names, '\0');
    int code = names.size > 1 ? check(session, (const char *)names.data) : ESK_EXIT_DONE;
    const char *remedy = esk_arguments_text(arguments, "remedy");
    esk_buffer_fini(&names);
    return code != ESK_EXIT_DONE && remedy != nullptr ? esk_print_error(code, "%s", remedy) : code;
}
