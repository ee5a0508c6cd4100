/* SPDX-License-Identifier: Apache-2.0 */
/* One connection to a broker, which carries a request and then its response. All calls block, until
 * the link's deadline at most. */
#pragma once

#include "base/error.h"
#include "kafka_tools/login.h"

struct esk_link {
    char host[256], port[8];
    bool is_open;
    int fd;
    struct esk_tls_client *tls;
    int64_t deadline_ms; /* On the clock of esk_tool_now_ms. */
};

/* Connects, with TLS if the options have credentials. Returns ESK_ERR_IO if another attempt may
 * succeed, and ends the program if the TLS handshake is refused. Close the link in any case. */
enum esk_err esk_link_open(struct esk_link *link, struct esk_tls_client_options tls,
                           struct esk_error *error);
/* Sends a frame with its size, and returns the next frame without its size, in the arena. */
enum esk_err esk_link_exchange(struct esk_link *link, struct esk_slice request,
                               struct esk_slice *response, struct esk_error *error);
void esk_link_close(struct esk_link *link);
