/* SPDX-License-Identifier: Apache-2.0 */
/* Selects the remedies for a Kafka client's bugs, which definitions/client_remedies.toml lists. Any
 * thread may call these functions. */
#pragma once

#include "model/client_remedy_table.h"

#include <stdint.h>

#define ESK_CLIENT_MARKS_MAX 2
/* KafkaJS reports no software, so the broker infers it from the versions of its requests. */
#define ESK_SOFTWARE_KAFKAJS "KafkaJS (inferred)"

struct esk_client_remedy {
    enum esk_remedy_flag flag;
    const char *software;
    const char *marks[ESK_CLIENT_MARKS_MAX]; /* Unused ones are nullptr. */
    const char *fixed_in;                    /* Empty if no fix is known. */
};

/* Ends with a row of zeros. */
extern const struct esk_client_remedy esk_client_remedies[];

/* Returns the flags of the table's rows that apply to the name and version from ApiVersions. */
uint32_t esk_client_remedies_select(const struct esk_client_remedy *table, const char *name,
                                    const char *version);

/* Returns a warning about a bug of this software that the broker cannot remedy, or nullptr. */
const char *esk_client_software_remark(const char *software);
