/* SPDX-License-Identifier: Apache-2.0 */
/* What is not in this table is neither advertised nor answered. */
#include "server/kafka/apis.h"

#include "server/kafka/access/handlers.h"
#include "server/kafka/groups/handlers.h"
#include "server/kafka/offsets/handlers.h"
#include "server/kafka/records/handlers.h"
#include "server/kafka/topics/handlers.h"

const struct esk_kafka_api esk_kafka_apis[] = {
    {"ApiVersions", 0, 5, ESK_KAFKA_ANYONE, esk_kafka_api_versions},

    /* access */

    /* groups */

    /* offsets */

    /* records */

    /* topics */

    {.name = NULL},
};
