/* SPDX-License-Identifier: Apache-2.0 */
/* Group settings are stored as the text that was given, and are parsed on each read. */
#include "catalogue/settings/group_settings.h"

#include "base/assert.h"
#include "model/names.h"
#include "model/topic_config.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdckdint.h>
#include <stdlib.h>
#include <strings.h>

#define NO_EFFECT "Stored and returned, but has no effect in Esker."
#define WEEK_MS 604800000

const struct esk_group_setting_row esk_group_setting_rows[ESK_GROUP_SETTING_COUNT] = {
    [ESK_GROUP_CONSUMER_SESSION_TIMEOUT_MS] =
        {"consumer.session.timeout.ms", ESK_GROUP_SETTING_INT, "45000", 100, 3600000,
         "How long a member may be silent before it is removed."},
    [ESK_GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS] =
        {"consumer.heartbeat.interval.ms", ESK_GROUP_SETTING_INT, "1000", 10, 60000,
         "The time between heartbeats; at most a third of the session timeout is used."},
    [ESK_GROUP_CONSUMER_ASSIGNMENT_INTERVAL_MS] = {"consumer.assignment.interval.ms",
                                                   ESK_GROUP_SETTING_INT, "0", 0, 15000, NO_EFFECT},
    [ESK_GROUP_CONSUMER_ASSIGNOR_OFFLOAD_ENABLE] = {"consumer.assignor.offload.enable",
                                                    ESK_GROUP_SETTING_FLAG, "true", 0, 0,
                                                    NO_EFFECT},
    [ESK_GROUP_SHARE_SESSION_TIMEOUT_MS] =
        {"share.session.timeout.ms", ESK_GROUP_SETTING_INT, "45000", 100, 3600000,
         "How long a member may be silent before it is removed."},
    [ESK_GROUP_SHARE_HEARTBEAT_INTERVAL_MS] = {"share.heartbeat.interval.ms", ESK_GROUP_SETTING_INT,
                                               "5000", 10, 60000, "The time between heartbeats."},
    [ESK_GROUP_SHARE_RECORD_LOCK_DURATION_MS] =
        {"share.record.lock.duration.ms", ESK_GROUP_SETTING_INT, "30000", 100, 3600000,
         "How long a record that was handed out waits for its acknowledgement."},
    [ESK_GROUP_SHARE_DELIVERY_COUNT_LIMIT] = {"share.delivery.count.limit", ESK_GROUP_SETTING_INT,
                                              "5", 1, 100,
                                              "How often a record is handed out at most. The "
                                              "default applies only with a dead-letter topic."},
    [ESK_GROUP_SHARE_PARTITION_MAX_RECORD_LOCKS] =
        {"share.partition.max.record.locks", ESK_GROUP_SETTING_INT, "2000", 1, 10000,
         "How many records of a partition may be in flight."},
    [ESK_GROUP_SHARE_AUTO_OFFSET_RESET] =
        {"share.auto.offset.reset", ESK_GROUP_SETTING_START, "earliest", 0, 0,
         "Where the group begins in a partition that is new to it."},
    [ESK_GROUP_SHARE_ISOLATION_LEVEL] =
        {"share.isolation.level", ESK_GROUP_SETTING_ISOLATION, "read_committed", 0, 0,
         "Whether records of open and aborted transactions are handed out."},
    [ESK_GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE] = {"share.renew.acknowledge.enable",
                                                  ESK_GROUP_SETTING_FLAG, "true", 0, 0,
                                                  "Whether a member may renew its locks."},
    [ESK_GROUP_SHARE_ASSIGNMENT_INTERVAL_MS] = {"share.assignment.interval.ms",
                                                ESK_GROUP_SETTING_INT, "0", 0, 15000, NO_EFFECT},
    [ESK_GROUP_SHARE_ASSIGNOR_OFFLOAD_ENABLE] = {"share.assignor.offload.enable",
                                                 ESK_GROUP_SETTING_FLAG, "true", 0, 0, NO_EFFECT},
    [ESK_GROUP_STREAMS_SESSION_TIMEOUT_MS] =
        {"streams.session.timeout.ms", ESK_GROUP_SETTING_INT, "45000", 100, 3600000,
         "How long a member may be silent before it is removed."},
    [ESK_GROUP_STREAMS_HEARTBEAT_INTERVAL_MS] =
        {"streams.heartbeat.interval.ms", ESK_GROUP_SETTING_INT, "1000", 10, 60000,
         "The time between heartbeats; at most a third of the session timeout is used."},
    [ESK_GROUP_STREAMS_NUM_STANDBY_REPLICAS] =
        {"streams.num.standby.replicas", ESK_GROUP_SETTING_INT, "0", 0, 2,
         "How many further processes keep the state of each task."},
    [ESK_GROUP_STREAMS_INITIAL_REBALANCE_DELAY_MS] =
        {"streams.initial.rebalance.delay.ms", ESK_GROUP_SETTING_INT, "0", 0, INT32_MAX,
         "How long the first member of an empty group waits for others."},
    [ESK_GROUP_STREAMS_ASSIGNMENT_INTERVAL_MS] = {"streams.assignment.interval.ms",
                                                  ESK_GROUP_SETTING_INT, "0", 0, 15000, NO_EFFECT},
    [ESK_GROUP_STREAMS_RACK_AWARE_ASSIGNMENT_TAGS] = {"streams.rack.aware.assignment.tags",
                                                      ESK_GROUP_SETTING_LIST, "", 0, 0, NO_EFFECT},
    [ESK_GROUP_STREAMS_ASSIGNOR_OFFLOAD_ENABLE] = {"streams.assignor.offload.enable",
                                                   ESK_GROUP_SETTING_FLAG, "true", 0, 0, NO_EFFECT},
    [ESK_GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS] = {"streams.task.offset.interval.ms",
                                                   ESK_GROUP_SETTING_INT, "60000", 15000, INT32_MAX,
                                                   "Passed on to the members."},
    [ESK_GROUP_STREAMS_NUM_WARMUP_REPLICAS] = {"streams.num.warmup.replicas", ESK_GROUP_SETTING_INT,
                                               "2", 0, 20, NO_EFFECT},
    [ESK_GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG] = {"streams.acceptable.recovery.lag",
                                                   ESK_GROUP_SETTING_LONG, "10000", 0, INT64_MAX,
                                                   "Passed on to the members."},
    [ESK_GROUP_STREAMS_ASSIGNOR_NAME] = {"streams.assignor.name", ESK_GROUP_SETTING_TEXT, "sticky",
                                         0, 0, NO_EFFECT},
    [ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME] =
        {"errors.deadletterqueue.topic.name", ESK_GROUP_SETTING_TEXT, "", 0, 0,
         "The topic that gets a dead letter for each failed record."},
    [ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE] =
        {"errors.deadletterqueue.copy.record.enable", ESK_GROUP_SETTING_FLAG, "false", 0, 0,
         "Whether a dead letter has the key and the value of the failed record. Unless it is set, "
         "turning dead letters on sets it to true."},
    [ESK_GROUP_SHARE_RETRY_BACKOFF_MS] = {"share.retry.backoff.ms", ESK_GROUP_SETTING_INT, "0", 0,
                                          WEEK_MS,
                                          "The delay after a record's first failed delivery."},
    [ESK_GROUP_SHARE_RETRY_BACKOFF_FACTOR] =
        {"share.retry.backoff.factor", ESK_GROUP_SETTING_DECIMAL, "2", 1000, 100000,
         "Each further failure multiplies the delay by this factor."},
    [ESK_GROUP_SHARE_RETRY_BACKOFF_MAX_MS] = {"share.retry.backoff.max.ms", ESK_GROUP_SETTING_INT,
                                              "3600000", 1, WEEK_MS,
                                              "The longest delay after a failed delivery."},
    [ESK_GROUP_SHARE_ORDERED] = {"share.ordered", ESK_GROUP_SETTING_FLAG, "false", 0, 0,
                                 "Whether a partition has only one unfinished job at a time."},
};

enum esk_group_setting_id esk_group_setting_find(struct esk_slice name) {
    enum esk_group_setting_id id = 0;
    while (id < ESK_GROUP_SETTING_COUNT &&
           !esk_slice_equal(name, esk_slice_text(esk_group_setting_rows[id].name))) {
        id++;
    }
    return id;
}

/* --- Parsing the value of a setting --- */

/* Removes `word` from the start of the text if it is there, ignoring case. */
static bool skip_word(struct esk_slice *text, const char *word) {
    size_t size = strlen(word);
    if (text->size < size || strncasecmp((const char *)text->data, word, size) != 0) {
        return false;
    }
    *text = esk_slice(text->data + size, text->size - size);
    return true;
}

static bool read_digits(struct esk_slice *text, int64_t *number) {
    size_t before = text->size;
    for (*number = 0; text->size > 0 && isdigit(text->data[0]); text->data++, text->size--) {
        if (ckd_mul(number, *number, 10) || ckd_add(number, *number, text->data[0] - '0')) {
            return false;
        }
    }
    return text->size < before;
}

/* Parses a number with at most three decimal places. */
static bool read_thousandths(struct esk_slice *text, int64_t *number) {
    if (!read_digits(text, number) || ckd_mul(number, *number, 1000) || *number > INT32_MAX) {
        return false;
    }
    for (int64_t unit = skip_word(text, ".") ? 100 : 0;
         unit > 0 && text->size > 0 && isdigit(text->data[0]); unit /= 10) {
        *number += unit * (text->data[0] - '0');
        *text = esk_slice(text->data + 1, text->size - 1);
    }
    return true;
}

static bool add_period(struct esk_slice *text, const char *unit, int64_t unit_ms, int64_t *sum_ms) {
    struct esk_slice rest = *text;
    int64_t count;
    if (!read_digits(&rest, &count) || count > INT32_MAX || !skip_word(&rest, unit)) {
        return false;
    }
    *text = rest;
    *sum_ms += count * unit_ms;
    return true;
}

/* Parses the part of an ISO 8601 duration after the P: whole days, hours, minutes and seconds. */
static bool read_duration(struct esk_slice *text, int64_t *duration_ms) {
    *duration_ms = 0;
    bool is_read = add_period(text, "D", 86400000, duration_ms);
    if (skip_word(text, "T")) {
        is_read = add_period(text, "H", 3600000, duration_ms);
        is_read |= add_period(text, "M", 60000, duration_ms);
        is_read |= add_period(text, "S", 1000, duration_ms);
    }
    return is_read;
}

static bool read_choice(struct esk_slice *text, const char *zero, const char *one,
                        int64_t *number) {
    *number = skip_word(text, one);
    return *number == 1 || skip_word(text, zero);
}

static bool read_start(struct esk_slice *text, int64_t *start) {
    if (read_choice(text, "latest", "earliest", start)) {
        *start = *start == 1 ? ESK_GROUP_START_EARLIEST : ESK_GROUP_START_LATEST;
        return true;
    }
    return skip_word(text, "by_duration:P") && read_duration(text, start);
}

enum esk_err esk_group_setting_parse(enum esk_group_setting_id id, struct esk_slice text,
                                     int64_t *number, struct esk_error *error) {
    const struct esk_group_setting_row *row = &esk_group_setting_rows[id];
    bool is_valid = text.size <= ESK_GROUP_SETTING_BYTES_MAX;
    const char *allowed = nullptr;
    *number = 0;
    switch (row->type) {
    case ESK_GROUP_SETTING_INT:
    case ESK_GROUP_SETTING_LONG:
        is_valid &= read_digits(&text, number) && *number >= row->min && *number <= row->max;
        break;
    case ESK_GROUP_SETTING_DECIMAL:
        allowed = "from 1 to 100, with at most three decimal places";
        is_valid &= read_thousandths(&text, number) && *number >= row->min && *number <= row->max;
        break;
    case ESK_GROUP_SETTING_FLAG:
        allowed = "true or false";
        is_valid &= read_choice(&text, "false", "true", number);
        break;
    case ESK_GROUP_SETTING_ISOLATION:
        allowed = "read_committed or read_uncommitted";
        is_valid &= read_choice(&text, "read_uncommitted", "read_committed", number);
        break;
    case ESK_GROUP_SETTING_START:
        allowed = "latest, earliest or like by_duration:P1DT2H3M4S";
        is_valid &= read_start(&text, number);
        break;
    default:
        allowed = "at most 255 printable ASCII characters";
        while (text.size > 0 && isprint(text.data[text.size - 1])) {
            text.size--;
        }
    }
    if (is_valid && text.size == 0) {
        return ESK_OK;
    }
    return allowed != nullptr
               ? esk_fail(error, ESK_ERR_INVALID, "%s must be %s", row->name, allowed)
               : esk_fail(error, ESK_ERR_INVALID, "%s must be from %" PRId64 " to %" PRId64,
                          row->name, row->min, row->max);
}

/* --- Reading, applying and snapshotting the stored group settings --- */

struct esk_slice esk_group_settings_line(const struct esk_group_settings *settings,
                                         struct esk_slice group, const char *name) {
    const struct esk_block *stored = esk_map_get(&settings->groups, group);
    struct esk_slice lines =
        stored == nullptr ? esk_slice(nullptr, 0) : esk_slice(stored->data, stored->size);
    struct esk_slice line;
    while (lines.size > 0 && esk_setting_split(&lines, '\n', &line)) {
        if (skip_word(&line, name) && skip_word(&line, "=")) {
            return line;
        }
    }
    return esk_slice(nullptr, 0);
}

struct esk_slice esk_group_setting_text(const struct esk_group_settings *settings,
                                        struct esk_slice group, enum esk_group_setting_id id) {
    return esk_group_settings_line(settings, group, esk_group_setting_rows[id].name);
}

int64_t esk_group_setting(const struct esk_group_settings *settings, struct esk_slice group,
                          enum esk_group_setting_id id) {
    struct esk_slice text = esk_group_setting_text(settings, group, id);
    int64_t number;
    if (text.data == nullptr || esk_group_setting_parse(id, text, &number, nullptr) != ESK_OK) {
        enum esk_err err = esk_group_setting_parse(
            id, esk_slice_text(esk_group_setting_rows[id].preset), &number, nullptr);
        ESK_ASSERT(err == ESK_OK);
    }
    return number;
}

enum esk_err esk_group_settings_apply(struct esk_group_settings *settings,
                                      const struct esk_catalogue_group_settings *entry,
                                      struct esk_error *error) {
    if (esk_id_check(entry->group, "group", nullptr) != ESK_OK) {
        return esk_fail(error, ESK_ERR_CORRUPT, "stored group settings have no valid group name");
    }
    esk_block_release(entry->settings.size == 0 ? esk_map_remove(&settings->groups, entry->group)
                                                : esk_map_put(&settings->groups, entry->group,
                                                              esk_block_copy(entry->settings)));
    return ESK_OK;
}

static int compare_names(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

struct esk_slice *esk_group_settings_names(const struct esk_group_settings *settings) {
    struct esk_slice *names = esk_alloc((settings->groups.count + 1) * sizeof(*names));
    size_t count = 0;
    size_t position = 0;
    void *stored;
    while (esk_map_next(&settings->groups, &position, &names[count], &stored)) {
        count++;
    }
    qsort(names, count, sizeof(*names), compare_names);
    return names;
}

void esk_group_settings_snapshot(const struct esk_group_settings *settings,
                                 void (*emit)(void *context, struct esk_slice payload),
                                 void *context) {
    struct esk_slice *names = esk_group_settings_names(settings);
    struct esk_buffer payload = {0};
    for (size_t i = 0; i < settings->groups.count; i++) {
        const struct esk_block *stored = esk_map_get(&settings->groups, names[i]);
        const struct esk_catalogue_change change = {
            .kind = ESK_CATALOGUE_GROUP_SETTINGS,
            .group_settings = {names[i], esk_slice(stored->data, stored->size)},
        };
        payload.size = 0;
        esk_catalogue_encode(&payload, &change);
        emit(context, esk_buffer_slice(&payload));
    }
    esk_buffer_fini(&payload);
    free(names);
}

void esk_group_settings_fini(struct esk_group_settings *settings) {
    size_t position = 0;
    void *stored;
    while (esk_map_next(&settings->groups, &position, nullptr, &stored)) {
        esk_block_release(stored);
    }
    esk_map_fini(&settings->groups);
}
