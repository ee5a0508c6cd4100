/* SPDX-License-Identifier: Apache-2.0 */
/* Matches a client's name and version against the remedies; see client_remedies.h. */
#include "model/client_remedies.h"

#include <stdlib.h>
#include <string.h>

#define PART_DIGITS_MAX 6
#define PART_BITS 20

/* Returns a number that orders versions such as 2.16.2 or v1.22.0, and 0 for any other text. A
 * release candidate thus counts as unknown, because it may lack its release's fix. */
static uint64_t rank_of_version(const char *text) {
    uint64_t rank = 0;
    text += text[0] == 'v';
    for (int part = 0; part < 3; part++) {
        size_t digits = strspn(text, "0123456789");
        if (digits == 0 || digits > PART_DIGITS_MAX || text[digits] != (part < 2 ? '.' : '\0')) {
            return 0;
        }
        rank = rank << PART_BITS | strtoul(text, nullptr, 10);
        text += digits + 1;
    }
    return rank;
}

static bool is_binding(const struct esk_client_remedy *row, const char *name, const char *version) {
    for (size_t i = 0; i < ESK_CLIENT_MARKS_MAX && row->marks[i] != nullptr; i++) {
        if (strstr(name, row->marks[i]) != nullptr || strstr(version, row->marks[i]) != nullptr) {
            return true;
        }
    }
    return false;
}

/* Finds "2.16.0" in a binding's "1.11.1-librdkafka-2.16.0". Returns "" if there is no such part. */
static const char *wrapped_version(const char *mark, const char *version) {
    const char *found = strstr(version, mark);
    size_t size = strlen(mark);
    return found != nullptr && found[size] == '-' ? found + size + 1 : "";
}

static bool is_fixed(const struct esk_client_remedy *row, const char *version) {
    return row->fixed_in[0] != '\0' && rank_of_version(version) >= rank_of_version(row->fixed_in);
}

static bool applies(const struct esk_client_remedy *row, const char *name, const char *version) {
    if (strcmp(name, row->software) == 0) {
        return !is_fixed(row, version);
    }
    return is_binding(row, name, version) &&
           !is_fixed(row, wrapped_version(row->marks[0], version));
}

uint32_t esk_client_remedies_select(const struct esk_client_remedy *table, const char *name,
                                    const char *version) {
    uint32_t flags = 0;
    for (const struct esk_client_remedy *row = table; row->software != nullptr; row++) {
        if (applies(row, name, version)) {
            flags |= (uint32_t)row->flag;
        }
    }
    return flags;
}

const char *esk_client_software_remark(const char *software) {
    if (strcmp(software, ESK_SOFTWARE_KAFKAJS) != 0) {
        return nullptr;
    }
    return "This client appears to be KafkaJS. If a leader moves during a send to several "
           "partitions, KafkaJS can drop records and still report success, on Kafka too. Use "
           "@confluentinc/kafka-javascript, or send to one partition in each call.";
}
