/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-consumer-groups --reset-offsets and --delete-offsets. */
#include "kafka_tools/commands/groups.h"

#include "base/date_time.h"

#include <stdcountof.h>

#define SECONDS_MAX (INT64_C(1) << 40)

/* Each text is TOPIC, or TOPIC:0,1 for some of its partitions. */
static struct esk_partitions read_topics(struct esk_texts texts) {
    struct esk_partitions list = {0};
    ESK_EACH(text, texts) {
        const char *indexes = *text, *topic = esk_tool_split(&indexes, ":");
        const struct esk_partitions all = esk_partitions_of_topic(topic, false);
        for (int32_t i = 0; indexes == nullptr && i < all.count; i++) {
            esk_partitions_add(&list, topic, i);
        }
        while (indexes != nullptr) {
            esk_partitions_add(&list, topic,
                               (int32_t)esk_tool_number(esk_tool_split(&indexes, ","),
                                                        "a partition", 0, all.count - 1));
        }
    }
    esk_partitions_sort(&list);
    return list;
}

static int64_t read_datetime_ms(const char *text) {
    struct esk_date_time time;
    if (!esk_date_time_read(text, false, &time) || !time.has_seconds) {
        esk_tool_fail("--to-datetime needs a time such as 2030-01-31T12:00:00.000, in UTC or with "
                      "a zone such as +02:00");
    }
    return time.ms;
}

static int64_t read_duration_ms(const char *text) {
    static const struct {
        const char *before; /* The T precedes the first unit of time that is given. */
        char unit;
        int64_t seconds;
    } units[] = {{"", 'D', 86400}, {"T", 'H', 3600}, {"", 'M', 60}, {"", 'S', 1}};
    const char *at = text + (*text == 'P');
    int64_t seconds = -1;
    for (size_t i = 0;
         i < countof(units) && strncmp(at, units[i].before, strlen(units[i].before)) == 0; i++) {
        at += strlen(units[i].before);
        char *end;
        const int64_t number = strtoll(at, &end, 10);
        if (end > at && *end == units[i].unit && number >= 0 &&
            number < SECONDS_MAX / units[i].seconds) {
            seconds = ESK_MAX(seconds, (int64_t)0) + number * units[i].seconds;
            at = end + 1;
        }
    }
    if (*text != 'P' || *at != '\0' || seconds < 0) {
        esk_tool_fail("--by-duration needs a duration such as PT30M or P1DT2H");
    }
    return seconds * 1000;
}

/* Where the offsets go: to a time, to an offset, or from the commit on by a number of records. */
struct goal {
    enum { TO_TIME, TO_OFFSET, SHIFTED } kind;
    int64_t number;
};

static struct goal read_goal(void) {
    const char *flag = esk_flag_choice(
        "to-earliest to-latest to-current to-offset shift-by to-datetime by-duration",
        "new position");
    const char *value = esk_flag_value(flag);
    if (strcmp(flag, "to-earliest") == 0 || strcmp(flag, "to-latest") == 0) {
        return (struct goal){TO_TIME,
                             strcmp(flag, "to-latest") == 0 ? ESK_TIME_LATEST : ESK_TIME_EARLIEST};
    }
    if (strcmp(flag, "to-datetime") == 0) {
        return (struct goal){TO_TIME, read_datetime_ms(value)};
    }
    if (strcmp(flag, "by-duration") == 0) {
        return (struct goal){TO_TIME,
                             ESK_MAX(esk_tool_wall_ms() - read_duration_ms(value), (int64_t)0)};
    }
    return (struct goal){strcmp(flag, "to-offset") == 0 ? TO_OFFSET : SHIFTED,
                         strcmp(flag, "to-current") == 0
                             ? 0
                             : esk_flag_number(flag, 0, INT64_MIN / 2, INT64_MAX / 2)};
}

/* Returns the new offsets, each within its partition's log. */
static struct esk_partitions plan(struct goal goal, struct esk_partitions scope,
                                  struct esk_partitions committed) {
    const struct esk_partitions starts = esk_partitions_at(scope, ESK_TIME_EARLIEST, false),
                                ends = esk_partitions_at(scope, ESK_TIME_LATEST, false),
                                planned = esk_partitions_at(
                                    scope, goal.kind == TO_TIME ? goal.number : ESK_TIME_LATEST,
                                    false);
    ESK_EACH(each, planned) {
        const struct esk_tool_partition *commit =
            esk_partitions_find(committed, each->topic, each->index);
        const int64_t start = starts.items[each - planned.items].offset,
                      end = ends.items[each - planned.items].offset;
        int64_t offset = goal.kind == TO_OFFSET ? goal.number
                         : each->offset >= 0    ? each->offset
                                                : end;
        if (goal.kind == SHIFTED && commit != nullptr) {
            offset = ESK_MIN(commit->offset, INT64_MAX / 2) + goal.number;
        } else if (goal.kind == SHIFTED && goal.number != 0) {
            esk_tool_fail("%s-%d has no committed offset to shift", each->topic, each->index);
        }
        each->offset = ESK_MIN(ESK_MAX(offset, start), end);
    }
    return planned;
}

void esk_groups_reset_offsets(void) {
    const struct goal goal = read_goal();
    const bool has_all =
        strcmp(esk_flag_choice("topic all-topics", "choice of topics"), "topic") != 0;
    const struct esk_texts topics = esk_flag_values("topic");
    const char *mode =
        esk_flag_given("dry-run execute") ? esk_flag_choice("dry-run execute", "mode") : "";
    if (*mode == '\0') {
        fprintf(stderr, "WARN: Nothing is changed without --execute.\n");
    }
    const struct esk_texts names = esk_groups_chosen();
    struct esk_texts cells = {0};
    ESK_TABLE_ROW(cells, "GROUP", "TOPIC", "PARTITION", "NEW-OFFSET");
    ESK_EACH(name, names) {
        const char *state = esk_group_describe(*name).state;
        if (strcmp(state, "Empty") != 0 && strcmp(state, "Dead") != 0) {
            printf("\nError: Assignments can only be reset if the group '%s' is inactive, but the "
                   "current state is %s.\n",
                   *name, state);
            continue;
        }
        const struct esk_partitions committed = esk_offsets_fetch(*name),
                                    planned = plan(goal, has_all ? committed : read_topics(topics),
                                                   committed);
        if (strcmp(mode, "execute") == 0) {
            const struct esk_status status = esk_offsets_commit(*name, -1, "", planned);
            esk_client_check(&status);
        }
        ESK_EACH(each, planned) {
            ESK_TABLE_ROW(cells, *name, each->topic, esk_table_number(each->index),
                          esk_table_number(each->offset));
        }
    }
    printf("\n");
    esk_table_print(cells, (int[]){15, 15, 10, 0, -1});
}

void esk_groups_delete_offsets(void) {
    const char *group = esk_flag_required("group");
    (void)esk_flag_choice("topic", "choice of topics");
    const struct esk_partitions scope = read_topics(esk_flag_values("topic"));
    struct esk_kafka_offset_delete_request request = {.group_id = esk_slice_text(group)};
    ESK_EACH(each, scope) {
        auto topic = ESK_TOPIC_IN(request.topics, name, each->topic);
        ESK_ADD(topic->partitions, {.partition_index = each->index});
    }
    struct esk_status status;
    auto const response = ESK_ASK(group, offset_delete, &request, &status);
    if (status.code == ESK_KAFKA_ERR_NONE) {
        printf("Request succeeded for deleting offsets from group %s.\n\n", group);
    } else {
        printf("\nError: Not all offsets of group %s were deleted: %s\n\n", group, status.text);
    }
    struct esk_texts cells = {0};
    ESK_TABLE_ROW(cells, "TOPIC", "PARTITION", "STATUS");
    ESK_EACH(topic, response->topics) {
        ESK_EACH(partition, topic->partitions) {
            ESK_TABLE_ROW(cells, esk_tool_text(topic->name),
                          esk_table_number(partition->partition_index),
                          partition->error_code == ESK_KAFKA_ERR_NONE
                              ? "Successful"
                              : esk_tool_format(
                                    "Error: %s",
                                    esk_status_of(partition->error_code, esk_slice_text("")).text));
        }
    }
    esk_table_print(cells, (int[]){15, 10, 15, -1});
}
