/* SPDX-License-Identifier: Apache-2.0 */
/* Recognises requests that are meant for Confluent's REST Proxy, whose API Esker does not serve. */
#ifndef ESK_SERVER_HTTP_PROTOCOL_REST_PROXY_PRIVATE_H
#define ESK_SERVER_HTTP_PROTOCOL_REST_PROXY_PRIVATE_H

#include "base/bytes.h"

/* Returns Esker's routes for the job of a path that no route has matched, or else NULL. */
const char *eski_rest_proxy_replacement(struct esk_slice path);

#endif
