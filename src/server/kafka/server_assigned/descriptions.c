/* SPDX-License-Identifier: Apache-2.0 */
/* Describes a request's groups, for ConsumerGroupDescribe and StreamsGroupDescribe. The response
 * points into the group copies that the coordinators return, so those copies are kept until it is
 * encoded. */
#include "server/kafka/server_assigned/server_assigned_private.h"

struct descriptions {
    const struct eski_description_ops *ops;
    struct esk_kafka_reads_ops reads_ops;
    const struct esk_slice *names;
    struct esk_buffer shown; /* Finished operations whose data the response points into. */
};

struct group_read {
    struct esk_kafka_read read;
    struct esk_server_assigned_operation operation;
};

static void described(struct esk_group_request *request, enum esk_err err) {
    struct group_read *own = ESK_CONTAINER(request, struct group_read, operation.request);
    struct esk_kafka_call *call = own->read.call;
    struct descriptions *descriptions = call->state;
    const struct esk_group_metadata group_metadata =
        esk_group_metadata_of(&own->operation.membership);
    if (err == ESK_OK && group_metadata.is_streams != descriptions->ops->is_streams) {
        err = esk_fail(&request->error, ESK_ERR_NOT_FOUND,
                       "the group is of another type; ListGroups shows its type");
    }
    struct eski_outcome outcome = {.code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE};
    if (!esk_kafka_read_lacks_room(&own->read)) {
        outcome = err == ESK_OK ? eski_topology_require_readable(call, group_metadata.layout)
                                : eski_kafka_group_outcome(call, err, &request->error);
    }
    descriptions->ops->show(call, &own->operation, outcome, own->read.result);
    if (outcome.code == 0) {
        esk_buffer_append(&descriptions->shown, &own->operation, sizeof(own->operation));
        own->read.kept_bytes =
            sizeof(own->operation) + esk_member_states_bytes(&own->operation.membership);
    } else {
        esk_server_assigned_operation_fini(&own->operation);
    }
    esk_kafka_read_end(&own->read, err);
}

static struct esk_slice prepare_group(struct esk_kafka_call *call, int32_t index, void *result) {
    const struct descriptions *descriptions = call->state;
    descriptions->ops->show(
        call, &(struct esk_server_assigned_operation){.request.group = descriptions->names[index]},
        (struct eski_outcome){.code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE}, result);
    return descriptions->names[index];
}

static bool describe_group(struct esk_kafka_read *read) {
    struct group_read *own = (struct group_read *)read;
    own->operation =
        (struct esk_server_assigned_operation){.request = eski_kafka_group_read(read, described)};
    esk_broker_server_assigned_describe(read->call->broker, &own->operation);
    return true;
}

static void answer_groups(struct esk_kafka_call *call, const void *groups, int32_t) {
    const struct descriptions *descriptions = call->state;
    struct esk_buffer shown = descriptions->shown; /* Copied because responding frees the state. */
    struct esk_server_assigned_operation *operations = (void *)shown.data;
    descriptions->ops->answer(call, groups);
    for (size_t i = 0; i < shown.size / sizeof(*operations); i++) {
        esk_server_assigned_operation_fini(&operations[i]);
    }
    esk_buffer_fini(&shown);
}

void eski_describe_each(struct esk_kafka_call *call, const struct eski_description_ops *ops,
                        const struct esk_slice *names, int32_t count) {
    struct descriptions *descriptions = call->state =
        esk_kafka_alloc(call, 1, sizeof(*descriptions));
    *descriptions = (struct descriptions){
        .ops = ops,
        .reads_ops = {sizeof(struct group_read), ops->group_bytes, prepare_group, describe_group,
                      answer_groups},
        .names = names,
    };
    esk_kafka_reads_run(call, &descriptions->reads_ops, count);
}
