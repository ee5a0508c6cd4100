/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a request's groups one at a time, for ConsumerGroupDescribe and StreamsGroupDescribe.
 * The response points into the group copies that the coordinators return, so those copies are kept
 * until it is encoded. */
#include "server/kafka/server_assigned/server_assigned_private.h"

#include "server/kafka/protocol/entries.h"

struct descriptions {
    struct esk_kafka_call *call;
    const struct eski_description_ops *ops;
    const struct esk_slice *names;
    struct esk_kafka_entries entries;
    uint8_t *groups;
    struct esk_server_assigned_operation operation;
    struct esk_buffer shown; /* Finished operations whose data the response points into. */
    size_t copied_bytes;
    size_t bytes_max; /* Limit on copied_bytes plus the size of the call's arena. */
};

static void show_group(struct descriptions *own, struct eski_outcome outcome) {
    own->ops->show(own->call, &own->operation, outcome,
                   own->groups + (size_t)own->entries.index * own->ops->group_bytes);
}

static void described(struct esk_group_request *request, enum esk_err err) {
    struct descriptions *own = ESK_CONTAINER(request, struct descriptions, operation.request);
    const struct esk_group_metadata group_metadata =
        esk_group_metadata_of(&own->operation.membership);
    if (err == ESK_OK && group_metadata.is_streams != own->ops->is_streams) {
        err = esk_fail(&request->error, ESK_ERR_NOT_FOUND,
                       "the group is of another type; ListGroups shows its type");
    }
    struct eski_outcome outcome =
        err == ESK_OK ? eski_topology_require_readable(own->call, group_metadata.layout)
                      : eski_kafka_group_outcome(own->call, err, &request->error);
    size_t before = own->call->arena.bytes + own->copied_bytes;
    show_group(own, outcome);
    if (outcome.code == 0) {
        esk_buffer_append(&own->shown, &own->operation, sizeof(own->operation));
        own->copied_bytes +=
            sizeof(own->operation) + esk_member_states_bytes(&own->operation.membership);
        esk_kafka_charge(own->call, own->call->arena.bytes + own->copied_bytes - before);
    } else {
        esk_server_assigned_operation_fini(&own->operation);
    }
    esk_kafka_entries_resume(&own->entries, err);
}

static void skip_group(struct esk_kafka_entries *entries) {
    struct descriptions *own = ESK_CONTAINER(entries, struct descriptions, entries);
    own->operation =
        (struct esk_server_assigned_operation){.request.group = own->names[entries->index]};
    show_group(own, (struct eski_outcome){.code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE});
}

static bool describe_group(struct esk_kafka_entries *entries) {
    struct descriptions *own = ESK_CONTAINER(entries, struct descriptions, entries);
    if (own->call->arena.bytes + own->copied_bytes > own->bytes_max) {
        skip_group(entries);
        return false;
    }
    own->operation = (struct esk_server_assigned_operation){
        .request = eski_kafka_group_request(own->call, own->names[entries->index], described)};
    esk_broker_server_assigned_describe(own->call->broker, &own->operation);
    return true;
}

static void answer_groups(struct esk_kafka_entries *entries) {
    struct descriptions *own = ESK_CONTAINER(entries, struct descriptions, entries);
    struct esk_buffer shown = own->shown; /* Copied because responding frees `own`. */
    struct esk_server_assigned_operation *operations = (void *)shown.data;
    own->ops->answer(own->call, own->groups);
    for (size_t i = 0; i < shown.size / sizeof(*operations); i++) {
        esk_server_assigned_operation_fini(&operations[i]);
    }
    esk_buffer_fini(&shown);
}

void eski_describe_each(struct esk_kafka_call *call, const struct eski_description_ops *ops,
                        const struct esk_slice *names, int32_t count) {
    struct descriptions *own;
    ESK_KAFKA_NEW(call, own, 1);
    *own = (struct descriptions){.call = call, .ops = ops, .names = names};
    own->groups = esk_kafka_alloc(call, (size_t)count, ops->group_bytes);
    own->bytes_max = call->arena.bytes + ESKI_GROUPS_ANSWER_BYTES_MAX;
    static const struct esk_kafka_entries_ops steps = {describe_group, skip_group,
                                                       .finish = answer_groups};
    esk_kafka_entries_init(&own->entries, call, &steps, count);
    esk_kafka_entries_run(&own->entries);
}
