/* SPDX-License-Identifier: Apache-2.0 */
/* A problem is one cause with its effect and its remedy, in the sentences of
 * definitions/health.toml. Any thread may call these functions. */
#pragma once

#include "broker/report/health.h"
#include "catalogue/settings/silences.h"

/* The values for a reason's sentences. A text that is nullptr or empty is unknown, as is a count
 * below 2. */
struct esk_problem_values {
    const char *subject, *time, *detail, *figure, *outcome, *advice;
    uint64_t count;
    bool is_plural; /* The subject is plural. */
    struct esk_problem_objects about;
    uint32_t partition; /* With `offset`, a record of about.topic. */
    uint64_t offset;
};

/* The most cases of one reason that are put into words. The others are only counted. */
#define ESK_PROBLEM_CASES_MAX 5

struct esk_problem {
    enum esk_health_status status; /* The worst of the reason and its effects. */
    struct esk_buffer cause, effect, remedy;
    uint64_t weight;
    struct esk_buffer groups; /* Each name ends with a zero byte. */
    struct esk_buffer topic, client_id, user, address;
};

/* A zeroed struct is valid and empty. */
struct esk_problems {
    struct esk_problem_cases {
        struct esk_problem *worst; /* By falling weight. */
        size_t count;
        uint64_t silenced_count; /* The cases that were left out for a silence. */
    } by_reason[ESK_REASON_COUNT];
    uint64_t unlisted_count; /* The cases beyond ESK_PROBLEM_CASES_MAX, of all reasons. */
    /* Inputs: unless they are empty, only the cases about this topic or client address are added.
     */
    struct esk_slice only_topic, only_address;
};

bool esk_problems_selects(const struct esk_problems *problems,
                          const struct esk_problem_objects *about);
/* Returns whether one of the silences, which may be nullptr, hides this warning. A check must ask
 * before it chooses the worst of several cases, or a silenced case would hide the others. */
bool esk_warning_is_silenced(const struct esk_silences *silences, enum esk_reason reason,
                             const struct esk_problem_objects *about);
/* Puts a reason into words. Pass the result to esk_problems_take. */
struct esk_problem esk_problem_create(enum esk_reason reason, uint64_t weight,
                                      const struct esk_problem_values *values);
/* Adds the reason's problem, unless it is there already. */
void esk_problems_add(struct esk_problems *problems, enum esk_reason reason,
                      const struct esk_problem_values *values);
/* Adds one of several cases of a warning, such as one group or one client. The cases with the
 * highest weights are kept, and among equal weights the earliest. */
void esk_problems_add_case(struct esk_problems *problems, enum esk_reason reason, uint64_t weight,
                           const struct esk_problem_values *values);
/* Adds a problem whose sentences the caller has written, and takes its buffers. */
void esk_problems_take(struct esk_problems *problems, enum esk_reason reason,
                       struct esk_problem *problem);
void esk_problems_fini(struct esk_problems *problems);

/* Appends sentences with their values filled in, after a space unless `out` is empty. */
void esk_sentences_append(struct esk_buffer *out, const char *sentences,
                          const struct esk_problem_values *values);
/* Appends item number `index` of a list such as "a, b and c". */
void esk_enumeration_append(struct esk_buffer *out, size_t index, size_t count, const char *item);
/* Writes a client's name as in "orders-api (10.0.3.7)", and returns it as esk_problem_text does.
 * The host may be empty, or begin with Kafka's slash. */
const char *esk_client_in_words(struct esk_slice client_id, struct esk_slice host,
                                struct esk_buffer *out);
/* Returns the buffer's contents as a string, which is valid until the buffer changes. */
const char *esk_problem_text(struct esk_buffer *buffer);

struct esk_time_in_words {
    char text[32];
};
/* Rounds down to one unit, as in "4 minutes". */
struct esk_time_in_words esk_time_in_words(uint64_t ms);
