/* SPDX-License-Identifier: Apache-2.0 */
#include "broker_clients.h"

#include "base/list.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/time_units.h"

#include <inttypes.h>
#include <stdlib.h>

#define TOPICS_MAX 2

struct member_call {
    struct esk_member_operation operation;
    struct sim_client *client;
    struct http_member *member;
    struct esk_slice topics[TOPICS_MAX];
    struct model_topic *models[TOPICS_MAX];
    uint64_t sent_ns;
    uint64_t least; /* The newest generation in any response before this call. */
    bool is_join, is_leave;
};

static const char *const group_names[MODEL_GROUPS] = {"analytics", "billing"};

/* A tolerance for session timeouts. The coordinator renews a session as of the start of the loop
 * iteration, and a loop may be delayed within an iteration. */
#define TURN_NS (8 * ESK_NS_PER_MS)

static uint64_t timeout_ns(const struct broker_sim *broker_sim) {
    return broker_sim->options.member_timeout_ms * ESK_NS_PER_MS - TURN_NS;
}

static uint32_t name_index(const struct broker_sim *broker_sim, const char *topic) {
    for (uint32_t i = 0; i < MODEL_NAMES; i++) {
        if (broker_sim->model.names[i] && strcmp(broker_sim->model.names[i]->name, topic) == 0) {
            return i;
        }
    }
    return MODEL_NAMES;
}

/* Checks that no other member has owned any of these partitions in this generation. */
static void check_partitions(struct broker_sim *broker_sim, const struct member_call *member_call) {
    const struct esk_member_operation *operation = &member_call->operation;
    for (size_t i = 0; i < operation->partition_count; i++) {
        const struct esk_member_partition *partition = &operation->partitions[i];
        uint64_t topic = name_index(broker_sim, partition->topic);
        uint64_t key = operation->generation << 16 | (uint64_t)member_call->member->group << 12 |
                       topic << 8 | partition->partition;
        uint64_t id = strtoull(operation->member + 2, nullptr, 16);
        void *before = esk_u64_map_put(&broker_sim->members.holders, key, (void *)(uintptr_t)id);
        if (topic == MODEL_NAMES || partition->partition >= MODEL_PARTITIONS) {
            sim_run_fail(broker_sim->run, "a member has %s/%u", partition->topic,
                         partition->partition);
        } else if (before && before != (void *)(uintptr_t)id) {
            sim_run_fail(broker_sim->run, "%s/%u has two members in generation %" PRIu64,
                         partition->topic, partition->partition, operation->generation);
        }
    }
}

static void record_generation(struct broker_sim *broker_sim,
                              const struct member_call *member_call) {
    uint64_t generation = member_call->operation.generation;
    uint64_t *newest = &broker_sim->members.generations[member_call->member->group];
    if (generation < member_call->least) {
        sim_run_fail(broker_sim->run, "group %s is in generation %" PRIu64 ", was in %" PRIu64,
                     group_names[member_call->member->group], generation, member_call->least);
    }
    *newest = ESK_MAX(generation, *newest);
}

static void note_topics(const struct broker_sim *broker_sim,
                        const struct member_call *member_call) {
    for (uint32_t i = 0; i < member_call->operation.topic_count; i++) {
        const struct model_topic **noted =
            &member_call->member->topics[name_index(broker_sim, member_call->models[i]->name)];
        *noted = *noted != nullptr ? *noted : member_call->models[i];
    }
}

/* Handles the removal of a member, which is allowed only if its session may have expired, or one of
 * its topics was deleted. */
static void gone(struct broker_sim *broker_sim, const struct member_call *member_call) {
    struct http_member *member = member_call->member;
    bool silent = broker_sim->run->world.now_ns - member->sign_ns >= timeout_ns(broker_sim);
    bool has_lost_topic = false;
    for (size_t i = 0; i < MODEL_NAMES; i++) {
        has_lost_topic |= member->topics[i] != nullptr && member->topics[i]->deleting;
    }
    if (!member->uncertain && !silent && !has_lost_topic) {
        sim_run_fail(broker_sim->run,
                     "member %s of %s is gone, %" PRIu64 " us after its last sign of life",
                     member->id, group_names[member->group],
                     (broker_sim->run->world.now_ns - member->sign_ns) / ESK_NS_PER_US);
    }
    member->id[0] = '\0';
}

static bool tolerates(const struct broker_sim *broker_sim, const struct member_call *member_call,
                      enum esk_err err) {
    bool tolerated = broker_sim_tolerates(broker_sim, err, nullptr);
    for (size_t i = 0; i < TOPICS_MAX; i++) {
        tolerated |=
            member_call->models[i] && broker_sim_tolerates(broker_sim, err, member_call->models[i]);
    }
    return tolerated;
}

static void failed(struct broker_sim *broker_sim, const struct member_call *member_call,
                   enum esk_err err) {
    sim_trace(&broker_sim->run->world, "refused", "member", err, member_call->client->id);
    if (err == ESK_ERR_NOT_FOUND && !member_call->is_join) {
        gone(broker_sim, member_call);
    } else if (!tolerates(broker_sim, member_call, err)) {
        sim_run_fail(broker_sim->run, "member of %s: error %d: %s",
                     group_names[member_call->member->group], (int)err,
                     member_call->operation.error.text);
    } else if (member_call->is_leave) {
        member_call->member->id[0] = '\0'; /* The leave may or may not have happened. */
    }
}

/* Records a join. If the member got a new id, its old id must have been removed. */
static void joined(struct broker_sim *broker_sim, const struct member_call *member_call) {
    struct http_member *member = member_call->member;
    if (member->id[0] && strcmp(member->id, member_call->operation.member) != 0) {
        gone(broker_sim, member_call);
    }
    memcpy(member->id, member_call->operation.member, sizeof(member->id));
    member->leaving = member->uncertain = false;
    memset(member->topics, 0, sizeof(member->topics));
    note_topics(broker_sim, member_call);
}

static void done(struct esk_member_operation *operation, enum esk_err err) {
    struct member_call *member_call = ESK_CONTAINER(operation, struct member_call, operation);
    struct broker_sim *broker_sim = member_call->client->broker_sim;
    struct http_member *member = member_call->member;
    member_call->client->in_flight--;
    broker_sim->in_flight--;
    member->busy = false;
    if (err != ESK_OK) {
        failed(broker_sim, member_call, err);
    } else if (member_call->is_leave) {
        member->id[0] = '\0';
    } else if (operation->status == ESK_MEMBER_UNKNOWN) {
        gone(broker_sim, member_call);
    } else {
        if (member_call->is_join) {
            joined(broker_sim, member_call);
        }
        record_generation(broker_sim, member_call);
        check_partitions(broker_sim, member_call);
        /* Fetching an assignment does not renew the session. */
        if (member_call->is_join || operation->partitions == nullptr) {
            /* A removal that began before a late heartbeat still completes eventually. */
            member->uncertain |=
                !member_call->is_join &&
                broker_sim->run->world.now_ns - member->sign_ns >= timeout_ns(broker_sim);
            member->sign_ns = member_call->sent_ns;
        }
        member->generation = operation->generation;
    }
    esk_member_operation_fini(operation);
    free(member_call);
}

static uint32_t draw_topics(struct broker_sim *broker_sim, struct member_call *member_call) {
    uint32_t count = 0;
    for (size_t i = 0; i < TOPICS_MAX; i++) {
        struct model_topic *topic =
            broker_sim->model.names[sim_below(&broker_sim->run->random, MODEL_NAMES)];
        if (topic && topic->created && !topic->deleting) {
            member_call->models[count] = topic;
            member_call->topics[count++] = esk_slice_text(topic->name);
        }
    }
    return count;
}

static void send(struct member_call *member_call,
                 void (*call)(struct esk_broker_shard *shard,
                              struct esk_member_operation *operation)) {
    struct broker_sim *broker_sim = member_call->client->broker_sim;
    struct http_member *member = member_call->member;
    member->busy = true;
    member_call->client->in_flight++;
    broker_sim->in_flight++;
    member_call->sent_ns = broker_sim->run->world.now_ns;
    member_call->least = broker_sim->members.generations[member->group];
    member_call->operation.group = esk_slice_text(group_names[member->group]);
    member_call->operation.known_generation = member->generation;
    member_call->operation.done = done;
    if (member->id[0]) {
        member_call->operation.member_id = esk_slice_text(member->id);
    }
    const char *what = member_call->is_join                 ? "join"
                       : member_call->is_leave              ? "leave"
                       : call == esk_broker_group_heartbeat ? "heartbeat"
                                                            : "assignment";
    sim_trace(&broker_sim->run->world, what, group_names[member->group],
              (uint64_t)(member - broker_sim->members.members), member->generation);
    call(member_call->client->shard, &member_call->operation);
}

void members_step(struct sim_client *client) {
    struct broker_sim *broker_sim = client->broker_sim;
    struct sim_random *random = &broker_sim->run->random;
    struct http_member *member = &broker_sim->members.members[sim_below(random, HTTP_MEMBERS)];
    if (member->busy) {
        return;
    }
    struct member_call *member_call = esk_alloc_zeroed(1, sizeof(*member_call));
    member_call->client = client;
    member_call->member = member;
    if (!member->id[0] || sim_one_in(random, 8)) {
        member->group = member->id[0] ? member->group : (uint32_t)sim_below(random, MODEL_GROUPS);
        member_call->is_join = true;
        member_call->operation.topics = member_call->topics;
        member_call->operation.topic_count = draw_topics(broker_sim, member_call);
        if (member_call->operation.topic_count == 0) {
            free(member_call);
            return;
        }
        note_topics(broker_sim, member_call);
        send(member_call, esk_broker_group_join);
    } else if (sim_one_in(random, 10)) {
        member_call->is_leave = member->leaving = true;
        send(member_call, esk_broker_group_leave);
    } else if (sim_one_in(random, 3)) {
        send(member_call, esk_broker_group_assignment);
    } else {
        send(member_call, esk_broker_group_heartbeat);
    }
}

void members_on_broker_exit(struct broker_sim *broker_sim) {
    uint64_t now = broker_sim->run->world.now_ns;
    for (size_t i = 0; i < HTTP_MEMBERS; i++) {
        struct http_member *member = &broker_sim->members.members[i];
        member->busy = false;
        if (member->leaving) {
            member->id[0] = '\0';
            member->leaving = false;
        }
        member->uncertain |= now - member->sign_ns >= timeout_ns(broker_sim);
        member->sign_ns = now; /* A restart gives every member a full session. */
    }
}
