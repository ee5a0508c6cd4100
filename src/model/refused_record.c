/* SPDX-License-Identifier: Apache-2.0 */
/* Implements refused_record.h. It reads only the start of a message, because a user's text may
 * follow. */
#include "model/refused_record.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static bool skip(const char **at, const char *words) {
    bool begins = strncmp(*at, words, strlen(words)) == 0;
    *at += begins ? strlen(words) : 0;
    return begins;
}

/* Returns -1 unless the text continues with the words and a number. */
static int64_t number_after(const char **at, const char *words) {
    char *end;
    if (!skip(at, words) || !isdigit((unsigned char)**at)) {
        return -1;
    }
    int64_t number = strtoll(*at, &end, 10);
    *at = end;
    return number;
}

struct esk_refused_record esk_refused_record_of(const char *message) {
    bool is_of_sequence = skip(&message, "sequence gap: ") || skip(&message, "sequence too low: ");
    struct esk_refused_record refused = {number_after(&message, "records["), -1, -1};
    if (is_of_sequence && number_after(&message, "].sequence is ") >= 0) {
        refused.partition = number_after(&message, ", partition ");
        refused.expected_sequence = number_after(&message, " expects ");
    }
    return refused;
}
