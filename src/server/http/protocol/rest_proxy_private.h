/* SPDX-License-Identifier: Apache-2.0 */
/* Recognises requests that are meant for Confluent's REST Proxy, whose API Esker does not serve. */
#pragma once

#include "base/bytes.h"

/* Returns Esker's routes for the job of a path that no route has matched, or else nullptr. */
const char *eski_rest_proxy_replacement(struct esk_slice path);
/* Returns Esker's encoding for the records under this Content-Type of a REST Proxy or of Strimzi's
 * bridge, or nullptr if it is no such type or stands for text. */
const char *eski_rest_proxy_encoding(struct esk_slice content_type);
