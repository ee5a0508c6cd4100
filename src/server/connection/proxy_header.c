/* SPDX-License-Identifier: Apache-2.0 */
/* Reports a PROXY header; see proxy_header.h. A balancer writes the header at once, so the first
 * read has its signature. */
#include "server/connection/proxy_header.h"

#include "server/connection/account.h"
#include "server/connection/connection_private.h"

#include <stdcountof.h>

#define LOG_INTERVAL_MS 1000

bool esk_is_proxy_header(struct esk_slice head) {
    static const char signatures[][10] = {"PROXY TCP", "PROXY UNK", "\r\n\r\n\0\r\nQU"};
    const size_t size = sizeof *signatures - 1;
    for (size_t i = 0; i < countof(signatures); i++) {
        if (head.size >= size && memcmp(head.data, signatures[i], size) == 0) {
            return true;
        }
    }
    return false;
}

void esk_connection_report_proxy_header(struct esk_connection *connection, struct esk_slice head) {
    static const char cause[] =
        "the connection began with a PROXY protocol header, which Esker does not accept";
    if (!esk_is_proxy_header(head)) {
        return;
    }
    const struct esk_clients_error error = {
        .kind = "PROXY_HEADER", .operation = "none", .text = esk_slice_text(cause)};
    esk_connection_count_error(connection, &error);
    struct eski_shard *shard = connection->shard;
    if (eski_deadlines_tick(shard, 0) >= shard->proxy_log_tick) {
        const char *listener = connection->listener->name;
        char address[ESK_PEER_TEXT_BYTES];
        esk_peer_format(&connection->peer, address);
        shard->proxy_log_tick = eski_deadlines_tick(shard, LOG_INTERVAL_MS);
        ESK_LOG(shard->server->options.log, ESK_LOG_WARN, "proxy-header-refused",
                "a connection began with a PROXY protocol header; turn that protocol off in the "
                "load balancer",
                esk_field_text("listener", listener != nullptr ? listener : ""),
                esk_field_text("client", address));
    }
}
