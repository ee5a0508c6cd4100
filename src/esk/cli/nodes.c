/* SPDX-License-Identifier: Apache-2.0 */
/* See nodes.h. */
#include "esk/cli/nodes.h"

#include "model/limits.h"

#include <inttypes.h>
#include <stdlib.h>

struct esk_node_names {
    size_t count;
    uint64_t ids[ESK_NODES_MAX];
    struct esk_node_label labels[ESK_NODES_MAX];
};

struct esk_node_label esk_json_node_label(const struct esk_json_value *node) {
    struct esk_slice name = esk_json_field_text(node, "name");
    name = name.size > 0 ? name : esk_json_field_text(node, "address");
    char *text =
        esk_text_format("%.*s", (int)name.size, name.size > 0 ? (const char *)name.data : "");
    const struct esk_node_label label =
        esk_node_label((uint32_t)esk_json_field_number(node, "node"), text);
    free(text);
    return label;
}

static const struct esk_node_names *names_of(struct esk_session *session) {
    if (session->node_names != nullptr) {
        return session->node_names;
    }
    struct esk_node_names *names = session->node_names = esk_alloc_zeroed(1, sizeof(*names));
    struct esk_json_document *document = esk_json_document_create();
    struct esk_http_client client;
    struct esk_json_value root, node;
    struct esk_error error;
    esk_http_client_init(&client, session->client.server, session->client.timeout_ms);
    if (esk_http_client_send(&client, "GET", "/cluster", esk_slice(nullptr, 0), &error) == ESK_OK &&
        esk_http_client_receive(&client, 0, &error) == ESK_OK &&
        esk_json_document_parse(document, esk_buffer_slice(&client.answer.body), &root, &error) ==
            ESK_OK) {
        struct esk_json_iterator each = esk_json_field_elements(&root, "nodes");
        while (names->count < ESK_NODES_MAX && esk_json_next_element(&each, &node)) {
            names->ids[names->count] = esk_json_field_number(&node, "node");
            names->labels[names->count++] = esk_json_node_label(&node);
        }
    }
    esk_http_client_fini(&client);
    esk_json_document_destroy(document);
    return names;
}

struct esk_node_label esk_session_node_label(struct esk_session *session, uint64_t node) {
    const struct esk_node_names *names = names_of(session);
    for (size_t i = 0; i < names->count; i++) {
        if (names->ids[i] == node) {
            return names->labels[i];
        }
    }
    return esk_node_label((uint32_t)node, nullptr);
}

void esk_session_note_missed_nodes(struct esk_session *session, const struct esk_json_value *root,
                                   const char *things) {
    struct esk_json_iterator each = esk_json_field_elements(root, "nodes_missed");
    uint64_t id;
    for (struct esk_json_value node;
         esk_json_next_element(&each, &node) && esk_json_uint64(&node, &id);) {
        (void)esk_print_error(ESK_EXIT_DONE, "the %s of %s are missing: it does not answer", things,
                              esk_session_node_label(session, id).text);
    }
}

int esk_session_explain_nodes(struct esk_session *session, const struct esk_json_value *,
                              int code) {
    if (code != ESK_EXIT_DONE || session->is_json || names_of(session)->count < 2) {
        return code;
    }
    struct esk_buffer text = {0};
    for (size_t i = 0; i < session->node_names->count; i++) {
        esk_buffer_format(&text, "%s%s", i > 0 ? ", " : "", session->node_names->labels[i].text);
    }
    esk_print_error(code, "the nodes are %.*s", (int)text.size, (const char *)text.data);
    esk_buffer_fini(&text);
    return code;
}

int esk_session_find_node(struct esk_session *session, const char *text, uint64_t *node) {
    if (text[strspn(text, "0123456789")] == '\0') {
        return esk_number_read(text, ESK_TOOL_INTEGER, node) && *node > 0 && *node <= INT32_MAX
                   ? ESK_EXIT_DONE
                   : esk_print_error(ESK_EXIT_USAGE,
                                     "'%s' is not a node id; esk cluster nodes lists the nodes",
                                     text);
    }
    struct esk_json_value root;
    int code = esk_session_get(session, "/cluster", &root);
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    *node = 0;
    struct esk_json_iterator each = esk_json_field_elements(&root, "nodes");
    for (struct esk_json_value member; esk_json_next_element(&each, &member);) {
        if (!esk_slice_equal(esk_json_field_text(&member, "name"), esk_slice_text(text)) &&
            !esk_slice_equal(esk_json_field_text(&member, "address"), esk_slice_text(text))) {
            continue;
        }
        uint64_t id = esk_json_field_number(&member, "node");
        if (*node != 0) { /* A dead node keeps its name until its replacement has its replicas. */
            return esk_print_error(
                ESK_EXIT_USAGE, "'%s' is both node %" PRIu64 " and node %" PRIu64 "; give the id",
                text, *node, id);
        }
        *node = id;
    }
    return *node != 0
               ? ESK_EXIT_DONE
               : esk_print_error(ESK_EXIT_USAGE,
                                 "no node has the name '%s'; esk cluster nodes lists the nodes",
                                 text);
}
