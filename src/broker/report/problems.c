/* SPDX-License-Identifier: Apache-2.0 */
/* Fills in the sentences of definitions/health.toml, whose syntax the generator has checked. */
#include "broker/report/problems.h"
#include "model/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define SHELL_SAFE "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-:/@"

/* Clients choose these names, and operators paste a remedy's command into a shell. A name that
 * would be read as an option, or as the end of the command, is left for the operator to fill in. */
static void append_argument(struct esk_buffer *out, const char *name,
                            struct esk_slice placeholder) {
    if (name[0] == '-' || strchr(name, '`') != nullptr) {
        esk_buffer_append(out, placeholder.data, placeholder.size);
        return;
    }
    const char *quote = name[strspn(name, SHELL_SAFE)] != '\0' ? "'" : "";
    esk_buffer_append_text(out, quote);
    for (; *name != '\0'; name++) {
        esk_buffer_u8(out, (uint8_t)*name);
        esk_buffer_append_text(out, *name == '\'' ? "\\''" : "");
    }
    esk_buffer_append_text(out, quote);
}

/* Appends a value that describes a record. Returns false if `name` is no such value. */
static bool append_place(struct esk_buffer *out, struct esk_slice name,
                         struct esk_slice placeholder, const struct esk_problem_values *values) {
    const char *topic = values->about.topic != nullptr ? values->about.topic : "";
    if (esk_slice_equal(name, esk_slice_text("topic"))) {
        esk_buffer_append_text(out, topic);
    } else if (esk_slice_equal(name, esk_slice_text("topic_argument"))) {
        append_argument(out, topic, placeholder);
    } else if (esk_slice_equal(name, esk_slice_text("partition"))) {
        esk_buffer_format(out, "%" PRIu32, values->partition);
    } else if (esk_slice_equal(name, esk_slice_text("offset"))) {
        esk_buffer_format(out, "%" PRIu64, values->offset);
    } else if (esk_slice_equal(name, esk_slice_text("next_offset"))) {
        esk_buffer_format(out, "%" PRIu64, values->offset + 1);
    } else {
        return false;
    }
    return true;
}

/* Appends what the braces around `field` stand for. Returns false if the value is unknown. */
static bool append_field(struct esk_buffer *out, const char *field,
                         const struct esk_problem_values *values) {
    const struct esk_slice first = esk_slice(field, strcspn(field, "=|}"));
    const char *rest = field + first.size + (field[first.size] != '}');
    const struct esk_slice second = esk_slice(rest, strcspn(rest, "}"));
    struct esk_slice text = values->is_plural ? second : first;
    if (field[first.size] != '|') {
        if (append_place(out, first, second, values)) {
            return values->about.topic != nullptr;
        }
        if (esk_slice_equal(first, esk_slice_text("count"))) {
            esk_buffer_format(out, "%" PRIu64, values->count);
            return values->count > 1;
        }
        if (esk_slice_equal(first, esk_slice_text("argument"))) {
            append_argument(out, values->subject, second);
            return true;
        }
        const char *value = esk_slice_equal(first, esk_slice_text("subject"))   ? values->subject
                            : esk_slice_equal(first, esk_slice_text("time"))    ? values->time
                            : esk_slice_equal(first, esk_slice_text("figure"))  ? values->figure
                            : esk_slice_equal(first, esk_slice_text("outcome")) ? values->outcome
                            : esk_slice_equal(first, esk_slice_text("advice"))  ? values->advice
                                                                                : values->detail;
        text = value != nullptr && *value != '\0' ? esk_slice_text(value) : second;
    }
    esk_buffer_append(out, text.data, text.size);
    return text.size > 0;
}

void esk_sentences_append(struct esk_buffer *out, const char *sentences,
                          const struct esk_problem_values *values) {
    size_t bracket_position = 0;
    bool is_known = true;
    esk_buffer_append_text(out, out->size > 0 ? " " : "");
    for (const char *at = sentences; *at != '\0'; at++) {
        if (*at == '{') {
            is_known &= append_field(out, at + 1, values);
            at += strcspn(at, "}");
        } else if (*at == '[') {
            bracket_position = out->size;
            is_known = true;
        } else if (*at == ']') {
            out->size = is_known ? out->size : bracket_position;
        } else {
            esk_buffer_u8(out, (uint8_t)*at);
        }
    }
}

static void problem_fini(struct esk_problem *problem) {
    esk_buffer_fini(&problem->cause);
    esk_buffer_fini(&problem->effect);
    esk_buffer_fini(&problem->remedy);
    esk_buffer_fini(&problem->groups);
    esk_buffer_fini(&problem->topic);
    esk_buffer_fini(&problem->client_id);
    esk_buffer_fini(&problem->user);
    esk_buffer_fini(&problem->address);
}

static const char *or_empty(const char *text) {
    return text != nullptr ? text : "";
}

static bool matches(struct esk_slice filter, const char *text) {
    return filter.size == 0 || esk_slice_equal(filter, esk_slice_text(or_empty(text)));
}

bool esk_problems_selects(const struct esk_problems *problems,
                          const struct esk_problem_objects *about) {
    return matches(problems->only_topic, about->topic) &&
           matches(problems->only_address, about->address);
}

bool esk_warning_is_silenced(const struct esk_silences *silences, enum esk_reason reason,
                             const struct esk_problem_objects *about) {
    const struct esk_reason_description *row = &esk_reason_table[reason];
    if (silences == nullptr || row->silence == ESK_SILENCE_NEVER) {
        return false;
    }
    return esk_silences_match(silences, row->name, about) ||
           (row->silence == ESK_SILENCE_ANY && esk_silences_match(silences, "", about));
}

struct esk_problem esk_problem_create(enum esk_reason reason, uint64_t weight,
                                      const struct esk_problem_values *values) {
    const struct esk_reason_description *row = &esk_reason_table[reason];
    const struct esk_problem_objects *about = &values->about;
    struct esk_problem problem = {.status = row->status, .weight = weight};
    esk_sentences_append(&problem.cause, row->cause, values);
    esk_sentences_append(&problem.effect, row->effect, values);
    esk_sentences_append(&problem.remedy, row->remedy, values);
    if (*or_empty(about->group) != '\0') {
        esk_buffer_append(&problem.groups, about->group, strlen(about->group) + 1);
    }
    esk_buffer_append_text(&problem.topic, or_empty(about->topic));
    esk_buffer_append_text(&problem.client_id, or_empty(about->client_id));
    esk_buffer_append_text(&problem.user, or_empty(about->user));
    esk_buffer_append_text(&problem.address, or_empty(about->address));
    return problem;
}

void esk_problems_take(struct esk_problems *problems, enum esk_reason reason,
                       struct esk_problem *problem) {
    struct esk_problem_cases *cases = &problems->by_reason[reason];
    if (cases->worst == nullptr) {
        cases->worst = esk_alloc_zeroed(ESK_PROBLEM_CASES_MAX + 1, sizeof(*cases->worst));
    }
    size_t at = cases->count++;
    for (; at > 0 && cases->worst[at - 1].weight < problem->weight; at--) {
        cases->worst[at] = cases->worst[at - 1];
    }
    cases->worst[at] = *problem;
    *problem = (struct esk_problem){0};
    if (cases->count > ESK_PROBLEM_CASES_MAX) {
        problem_fini(&cases->worst[--cases->count]);
        problems->unlisted_count++;
    }
}

void esk_problems_add_case(struct esk_problems *problems, enum esk_reason reason, uint64_t weight,
                           const struct esk_problem_values *values) {
    const struct esk_problem_cases *cases = &problems->by_reason[reason];
    if (!esk_problems_selects(problems, &values->about)) {
        return;
    }
    if (cases->count == ESK_PROBLEM_CASES_MAX && weight <= cases->worst[cases->count - 1].weight) {
        problems->unlisted_count++;
        return;
    }
    struct esk_problem problem = esk_problem_create(reason, weight, values);
    esk_problems_take(problems, reason, &problem);
}

void esk_problems_add(struct esk_problems *problems, enum esk_reason reason,
                      const struct esk_problem_values *values) {
    if (problems->by_reason[reason].count == 0) {
        esk_problems_add_case(problems, reason, 0, values);
    }
}

void esk_problems_fini(struct esk_problems *problems) {
    for (size_t i = 0; i < ESK_REASON_COUNT; i++) {
        struct esk_problem_cases *cases = &problems->by_reason[i];
        while (cases->count > 0) {
            problem_fini(&cases->worst[--cases->count]);
        }
        free(cases->worst);
    }
    *problems = (struct esk_problems){0};
}

void esk_enumeration_append(struct esk_buffer *out, size_t index, size_t count, const char *item) {
    esk_buffer_append_text(out, index == 0 ? "" : index + 1 == count ? " and " : ", ");
    esk_buffer_append_text(out, item);
}

const char *esk_problem_text(struct esk_buffer *buffer) {
    esk_buffer_u8(buffer, 0);
    buffer->size--;
    return (const char *)buffer->data;
}

const char *esk_client_in_words(struct esk_slice client_id, struct esk_slice host,
                                struct esk_buffer *out) {
    size_t slash = host.size > 0 && host.data[0] == '/';
    esk_buffer_append(out, client_id.data, esk_utf8_valid_size(client_id));
    esk_buffer_append_text(out, out->size == 0 ? "without an id" : "");
    if (host.size > slash) {
        esk_buffer_format(out, " (%.*s)", (int)(host.size - slash),
                          (const char *)host.data + slash);
    }
    return esk_problem_text(out);
}

struct esk_time_in_words esk_time_in_words(uint64_t ms) {
    static const struct {
        uint64_t ms;
        const char *name;
    } units[] = {
        {86400000, "days"}, {3600000, "hours"}, {60000, "minutes"}, {1000, "seconds"}, {1, "ms"}};
    struct esk_time_in_words words;
    size_t i = 0;
    while (units[i].ms > 1 && ms < 2 * units[i].ms) {
        i++;
    }
    snprintf(words.text, sizeof(words.text), "%" PRIu64 " %.7s", ms / units[i].ms, units[i].name);
    return words;
}
