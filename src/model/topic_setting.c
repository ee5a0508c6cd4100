/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and formats the value of a single topic setting. */
#include "model/topic_config.h"

#include "base/assert.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#define NUMBER_BYTES_MAX 64
/* The longest value of a list setting, which is the longest string in Kafka's protocol. */
#define LIST_BYTES_MAX INT16_MAX

bool esk_setting_find(struct esk_slice name, enum esk_setting_id *id) {
    for (*id = 0; *id < ESK_SETTING_COUNT; (*id)++) {
        if (esk_slice_equal(name, esk_slice_text(esk_topic_settings[*id].name))) {
            return true;
        }
    }
    return false;
}

bool esk_setting_split(struct esk_slice *rest, char separator, struct esk_slice *part) {
    if (rest->data == nullptr) {
        return false;
    }
    const uint8_t *end = memchr(rest->data, separator, rest->size);
    *part = end ? esk_slice(rest->data, (size_t)(end - rest->data)) : *rest;
    *rest = end ? esk_slice(end + 1, rest->size - part->size - 1) : esk_slice(nullptr, 0);
    return true;
}

static bool consists_of(struct esk_slice text, const char *characters) {
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] == 0 || strchr(characters, text.data[i]) == nullptr) {
            return false;
        }
    }
    return text.size > 0;
}

static bool parse_number(const struct esk_setting *setting, struct esk_slice text,
                         union esk_setting_value *value) {
    char digits[NUMBER_BYTES_MAX] = {0};
    char *end;
    if (text.size >= sizeof(digits) || !consists_of(text, "0123456789+-.eE")) {
        return false;
    }
    memcpy(digits, text.data, text.size);
    if (setting->type == ESK_SETTING_TYPE_RATIO) {
        value->ratio = strtod(digits, &end);
        return *end == 0 && value->ratio >= 0 && value->ratio <= 1;
    }
    errno = 0;
    value->number = strtoll(digits, &end, 10);
    return *end == 0 && errno == 0 && value->number >= setting->accepted_min &&
           value->number <= setting->accepted_max;
}

static bool parse_choice(const struct esk_setting *setting, struct esk_slice text, int64_t *index) {
    for (*index = 0; setting->choices[*index] != nullptr; (*index)++) {
        if (esk_slice_equal(text, esk_slice_text(setting->choices[*index]))) {
            return true;
        }
    }
    return false;
}

static bool parse_set(const struct esk_setting *setting, struct esk_slice text, int64_t *bits) {
    struct esk_slice item, rest = text;
    *bits = 0;
    while (text.size > 0 && esk_setting_split(&rest, ',', &item)) {
        int64_t index;
        if (!parse_choice(setting, item, &index)) {
            return false;
        }
        *bits |= INT64_C(1) << index;
    }
    return true;
}

static bool is_replica_list(struct esk_slice text) {
    struct esk_slice item, partition, rest = text;
    if (text.size == 0 || esk_slice_equal(text, esk_slice_text("*"))) {
        return true;
    }
    while (esk_setting_split(&rest, ',', &item)) {
        if (!esk_setting_split(&item, ':', &partition) || !consists_of(partition, "0123456789") ||
            !consists_of(item, "0123456789")) {
            return false;
        }
    }
    return text.size <= LIST_BYTES_MAX;
}

bool esk_setting_parse(enum esk_setting_id id, struct esk_slice text,
                       union esk_setting_value *value) {
    ESK_ASSERT(id < ESK_SETTING_COUNT);
    const struct esk_setting *setting = &esk_topic_settings[id];
    switch (setting->type) {
    case ESK_SETTING_TYPE_CHOICE:
    case ESK_SETTING_TYPE_FLAG:
        return parse_choice(setting, text, &value->number);
    case ESK_SETTING_TYPE_SET:
        return parse_set(setting, text, &value->number);
    case ESK_SETTING_TYPE_REPLICAS:
        value->list = text;
        return is_replica_list(text);
    default:
        return parse_number(setting, text, value);
    }
}

/* Formats a ratio with the fewest digits that parse to the same value. As in Kafka, 0 and 1 are
 * written with a decimal point. */
static void format_ratio(double ratio, struct esk_buffer *out) {
    char text[NUMBER_BYTES_MAX];
    snprintf(text, sizeof(text), "%.1f", ratio);
    for (int digits = 1; digits <= 17 && strtod(text, nullptr) != ratio; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, ratio);
    }
    esk_buffer_append_text(out, text);
}

void esk_setting_format(enum esk_setting_id id, union esk_setting_value value,
                        struct esk_buffer *out) {
    ESK_ASSERT(id < ESK_SETTING_COUNT);
    const struct esk_setting *setting = &esk_topic_settings[id];
    if (setting->type == ESK_SETTING_TYPE_RATIO) {
        format_ratio(value.ratio, out);
    } else if (setting->type == ESK_SETTING_TYPE_REPLICAS) {
        esk_buffer_append(out, value.list.data, value.list.size);
    } else if (setting->choices == nullptr || value.number < 0 || value.number > setting->max) {
        /* An out-of-range choice is also written as a number, which then fails to parse. */
        esk_buffer_format(out, "%lld", (long long)value.number);
    } else if (setting->type == ESK_SETTING_TYPE_SET) {
        for (uint64_t bits = (uint64_t)value.number; bits != 0;) {
            int highest = 63 - __builtin_clzll(bits);
            bits ^= UINT64_C(1) << highest;
            esk_buffer_format(out, "%s%s", setting->choices[highest], bits ? "," : "");
        }
    } else {
        esk_buffer_append_text(out, setting->choices[value.number]);
    }
}
