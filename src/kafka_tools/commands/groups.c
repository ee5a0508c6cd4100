/* SPDX-License-Identifier: Apache-2.0 */
/* kafka-consumer-groups: lists, describes and deletes consumer groups. */
#include "kafka_tools/commands/groups.h"

#define COLUMNS_MAX 9

typedef struct esk_kafka_list_groups_response_listed_group listed_group;

void esk_table_add(struct esk_texts *cells, const char *const *row) {
    for (; *row != nullptr; row++) {
        char *cell = esk_tool_format("%s", *row); /* Clients choose some of these texts. */
        for (char *at = cell; *at != '\0'; at++) {
            *at = (char)((uint8_t)*at < ' ' ? '?' : *at);
        }
        ESK_ADD(*cells, cell);
    }
}

void esk_table_print(struct esk_texts cells, const int *widths) {
    int count = 0, fitted[COLUMNS_MAX];
    for (; widths[count] >= 0; count++) {
        fitted[count] = widths[count];
    }
    for (int32_t i = 0, column = 0; i < cells.count;
         i++, column = column + 1 < count ? column + 1 : 0) {
        fitted[column] =
            widths[column] > 0 ? ESK_MAX(fitted[column], (int)strlen(cells.items[i])) : 0;
    }
    for (int32_t i = 0, column = 0; i < cells.count;
         i++, column = column + 1 < count ? column + 1 : 0) {
        printf("%-*s%c", fitted[column], cells.items[i], column + 1 < count ? ' ' : '\n');
    }
}

const char *esk_table_number(int64_t number) {
    return number >= 0 ? esk_tool_format("%" PRId64, number) : "-";
}

/* --- Listing --- */

struct listing {
    listed_group *items;
    int32_t count;
};

static int compare_groups(const void *one, const void *other) {
    return esk_slice_compare(((const listed_group *)one)->group_id,
                             ((const listed_group *)other)->group_id);
}

/* Each broker lists the groups that it coordinates. The filters are lists, and may be nullptr. */
static struct listing list_groups(const char *states, const char *types) {
    struct esk_kafka_list_groups_request request = {0};
    while (states != nullptr && *states != '\0') {
        ESK_ADD(request.states_filter, esk_slice_text(esk_tool_split(&states, ",")));
    }
    for (types = types != nullptr && *types != '\0' ? types : "classic,consumer";
         types != nullptr;) {
        ESK_ADD(request.types_filter, esk_slice_text(esk_tool_split(&types, ",")));
    }
    struct listing listing = {0};
    auto const metadata = esk_client_metadata(&(struct esk_texts){0}, false);
    ESK_EACH(broker, metadata->brokers) {
        const struct esk_kafka_list_groups_response *response;
        struct esk_status status;
        int64_t since_ms = 0;
        do {
            response = ESK_CALL(broker->node_id, list_groups, &request, &status);
        } while (esk_client_retries(&status, &since_ms));
        esk_client_check(&status);
        ESK_EACH(group, response->groups) {
            if (group->protocol_type.size == 0 ||
                esk_slice_equal(group->protocol_type, esk_slice_text("consumer"))) {
                ESK_ADD(listing, *group);
            }
        }
    }
    ESK_SORT(listing, compare_groups);
    return listing;
}

static void list(void) {
    const char *states = esk_flag_value("state"), *types = esk_flag_value("type");
    const struct listing listing = list_groups(states, types);
    const bool has_both = states != nullptr && types != nullptr,
               has_any = states != nullptr || types != nullptr;
    struct esk_texts cells = {0};
    int width = 15;
    if (has_any) {
        ESK_TABLE_ROW(cells, "GROUP", types != nullptr ? "TYPE" : "STATE",
                      has_both ? "STATE" : nullptr);
    }
    ESK_EACH(group, listing) {
        char *state = esk_tool_text(group->group_state), *type = esk_tool_text(group->group_type);
        *type = (char)(*type == 'c' ? 'C' : *type);
        width = ESK_MAX(width, (int)group->group_id.size);
        ESK_TABLE_ROW(cells, esk_tool_text(group->group_id),
                      !has_any           ? nullptr
                      : types != nullptr ? type
                                         : state,
                      has_both ? state : nullptr);
    }
    esk_table_print(cells,
                    (int[]){has_any ? width + 10 : 0, has_any ? 20 : -1, has_both ? 20 : -1, -1});
}

struct esk_texts esk_groups_chosen(void) {
    if (strcmp(esk_flag_choice("group all-groups", "choice of groups"), "group") == 0) {
        return esk_flag_values("group");
    }
    const struct listing listing = list_groups(nullptr, nullptr);
    struct esk_texts names = {0};
    ESK_EACH(group, listing) {
        ESK_ADD(names, esk_tool_text(group->group_id));
    }
    return names;
}

/* --- Describing --- */

static struct esk_partitions
partitions_of(const struct esk_kafka_consumer_group_describe_response_assignment *assignment) {
    struct esk_partitions list = {0};
    ESK_EACH(topic, assignment->topic_partitions) {
        ESK_EACH(index, topic->partitions) {
            esk_partitions_add(&list, esk_tool_text(topic->topic_name), *index);
        }
    }
    esk_partitions_sort(&list);
    return list;
}

static struct esk_described_group describe_classic(const char *name) {
    struct esk_kafka_describe_groups_request request = {0};
    ESK_ADD(request.groups, esk_slice_text(name));
    auto const response = ESK_ASK(name, describe_groups, &request, nullptr);
    struct esk_described_group group = {.state = "Dead", .assignor = "", .target_epoch = -1};
    ESK_EACH(found, response->groups) {
        group.state = esk_tool_text(found->group_state);
        group.assignor = esk_tool_text(found->protocol_data);
        ESK_EACH(member, found->members) {
            ESK_ADD(group.members,
                    {.id = esk_tool_text(member->member_id),
                     .host = esk_tool_text(member->client_host),
                     .client = esk_tool_text(member->client_id),
                     .epoch = -1,
                     .assigned = esk_partitions_assigned(member->member_assignment)});
        }
    }
    return group;
}

struct esk_described_group esk_group_describe(const char *name) {
    struct esk_kafka_consumer_group_describe_request request = {0};
    struct esk_status status;
    ESK_ADD(request.group_ids, esk_slice_text(name));
    auto const response = ESK_ASK(name, consumer_group_describe, &request, &status);
    if (status.code != ESK_KAFKA_ERR_NONE || response->groups.count != 1) {
        return describe_classic(name);
    }
    auto const found = response->groups.items;
    struct esk_described_group group = {.state = esk_tool_text(found->group_state),
                                        .assignor = esk_tool_text(found->assignor_name),
                                        .target_epoch = found->assignment_epoch};
    ESK_EACH(member, found->members) {
        ESK_ADD(group.members,
                {esk_tool_text(member->member_id), esk_tool_text(member->client_host),
                 esk_tool_text(member->client_id), member->member_epoch,
                 partitions_of(&member->assignment), partitions_of(&member->target_assignment)});
    }
    return group;
}

static void print_offsets(const char *name, const struct esk_described_group *group) {
    const struct esk_partitions committed = esk_offsets_fetch(name);
    struct esk_partitions all = {0};
    ESK_EACH(each, committed) {
        ESK_ADD(all, *each);
    }
    ESK_EACH(member, group->members) {
        ESK_EACH(each, member->assigned) {
            if (esk_partitions_find(committed, each->topic, each->index) == nullptr) {
                ESK_ADD(all, *each);
            }
        }
    }
    if (all.count == 0) {
        return;
    }
    esk_partitions_sort(&all);
    const struct esk_partitions ends = esk_partitions_at(all, ESK_TIME_LATEST, false);
    struct esk_texts cells = {0};
    ESK_TABLE_ROW(cells, "GROUP", "TOPIC", "PARTITION", "CURRENT-OFFSET", "LOG-END-OFFSET", "LAG",
                  "CONSUMER-ID", "HOST", "CLIENT-ID");
    ESK_EACH(each, all) {
        const struct esk_described_member nobody = {.id = "-", .host = "-", .client = "-"},
                                          *owner = &nobody;
        ESK_EACH(member, group->members) {
            owner = esk_partitions_find(member->assigned, each->topic, each->index) != nullptr
                        ? member
                        : owner;
        }
        const int64_t end = ends.items[each - all.items].offset;
        ESK_TABLE_ROW(
            cells, name, each->topic, esk_table_number(each->index), esk_table_number(each->offset),
            esk_table_number(end),
            each->offset >= 0 && end >= 0 ? esk_tool_format("%" PRId64, end - each->offset) : "-",
            owner->id, owner->host, owner->client);
    }
    printf("\n");
    esk_table_print(cells, (int[]){15, 15, 10, 15, 15, 15, 15, 15, 0, -1});
}

/* Returns TOPIC:0,1;OTHER:2. */
static const char *list_assignment(struct esk_partitions list) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer out = {0};
    ESK_EACH(each, list) {
        if (each > list.items && strcmp(each[-1].topic, each->topic) == 0) {
            esk_buffer_format(&out, ",%d", each->index);
        } else {
            esk_buffer_format(&out, "%s%s:%d", each > list.items ? ";" : "", each->topic,
                              each->index);
        }
    }
    return list.count > 0 ? esk_tool_text(esk_buffer_slice(&out)) : "-";
}

static void print_members(const char *name, const struct esk_described_group *group,
                          bool is_verbose) {
    struct esk_texts cells = {0};
    ESK_TABLE_ROW(cells, "GROUP", "CONSUMER-ID", "HOST", "CLIENT-ID", "#PARTITIONS",
                  is_verbose ? "CURRENT-EPOCH" : "", is_verbose ? "CURRENT-ASSIGNMENT" : nullptr,
                  "TARGET-EPOCH", "TARGET-ASSIGNMENT");
    ESK_EACH(member, group->members) {
        ESK_TABLE_ROW(cells, name, member->id, member->host, member->client,
                      esk_table_number(member->assigned.count),
                      is_verbose ? esk_table_number(member->epoch) : "",
                      is_verbose ? list_assignment(member->assigned) : nullptr,
                      esk_table_number(group->target_epoch), list_assignment(member->target));
    }
    if (group->members.count > 0) {
        printf("\n");
        esk_table_print(cells, is_verbose ? (int[]){15, 15, 15, 15, 15, 15, 20, 15, 20, -1}
                                          : (int[]){15, 15, 15, 15, 15, 0, -1});
    }
}

static void print_state(const char *name, const struct esk_described_group *group) {
    auto const coordinator = esk_client_coordinator(name);
    struct esk_texts cells = {0};
    ESK_TABLE_ROW(cells, "GROUP", "COORDINATOR (ID)", "ASSIGNMENT-STRATEGY", "STATE", "#MEMBERS");
    ESK_TABLE_ROW(cells, name,
                  esk_tool_format("%s:%d  (%d)", esk_tool_text(coordinator->host),
                                  coordinator->port, coordinator->node_id),
                  *group->assignor != '\0' ? group->assignor : "-", group->state,
                  esk_table_number(group->members.count));
    printf("\n");
    esk_table_print(cells, (int[]){15, 25, 20, 20, 0, -1});
}

static void describe(void) {
    const char *view = esk_flag_given("offsets members state")
                           ? esk_flag_choice("offsets members state", "view")
                           : "offsets";
    const bool is_verbose = strcmp(view, "members") == 0 && esk_flag_given("verbose");
    if (*(esk_flag_value("state") ?: "") != '\0') {
        esk_tool_fail("--state takes no value with --describe");
    }
    const struct esk_texts names = esk_groups_chosen();
    ESK_EACH(name, names) {
        const struct esk_described_group group = esk_group_describe(*name);
        if (strcmp(group.state, "Dead") == 0) {
            printf("\nError: Consumer group '%s' does not exist.\n", *name);
            continue;
        }
        if (strcmp(group.state, "Empty") == 0) {
            fprintf(stderr, "\nConsumer group '%s' has no active members.\n", *name);
        } else if (strcmp(group.state, "Stable") != 0) {
            fprintf(stderr, "\nWarning: Consumer group '%s' is rebalancing.\n", *name);
        }
        if (strcmp(view, "offsets") == 0) {
            print_offsets(*name, &group);
        } else if (strcmp(view, "members") == 0) {
            print_members(*name, &group, is_verbose);
        } else {
            print_state(*name, &group);
        }
    }
}

/* --- Deleting --- */

static void delete_groups(void) {
    const struct esk_texts names = esk_groups_chosen();
    const char *deleted = "", *failures = "";
    ESK_EACH(name, names) {
        struct esk_kafka_delete_groups_request request = {0};
        struct esk_status status;
        ESK_ADD(request.groups_names, esk_slice_text(*name));
        (void)ESK_ASK(*name, delete_groups, &request, &status);
        if (status.code == ESK_KAFKA_ERR_NONE) {
            deleted = esk_tool_format("%s%s'%s'", deleted, *deleted != '\0' ? ", " : "", *name);
        } else {
            failures = esk_tool_format("%s* Group '%s' could not be deleted due to: %s\n", failures,
                                       *name, status.text);
        }
    }
    if (*failures == '\0') {
        printf("Deletion of requested consumer groups (%s) was successful.\n", deleted);
        return;
    }
    printf("\nError: Deletion of some consumer groups failed:\n%s", failures);
    if (*deleted != '\0') {
        printf("\nThese consumer groups were deleted successfully: %s\n", deleted);
    }
}

static void run(void) {
    const char *action =
        esk_flag_choice("list describe delete reset-offsets delete-offsets", "action");
    esk_client_configure("kafka-consumer-groups", "command-config", "");
    esk_tool_client.timeout_ms =
        esk_flag_number("timeout", esk_tool_client.timeout_ms, 0, INT32_MAX);
    if (strcmp(action, "list") == 0) {
        list();
    } else if (strcmp(action, "describe") == 0) {
        describe();
    } else if (strcmp(action, "delete") == 0) {
        delete_groups();
    } else if (strcmp(action, "reset-offsets") == 0) {
        esk_groups_reset_offsets();
    } else {
        esk_groups_delete_offsets();
    }
}

const struct esk_tool esk_tool_groups = {
    .name = "kafka-consumer-groups",
    .flags = ESK_TOOL_CLIENT_FLAGS
    "list describe delete reset-offsets delete-offsets group= all-groups state? type? "
    "offsets members verbose topic= all-topics dry-run execute to-earliest to-latest to-current "
    "to-offset= "
    "shift-by= to-datetime= by-duration= timeout= ",
    .run = run};
