/* SPDX-License-Identifier: Apache-2.0 */
/* The scenario with cold storage: a store that fails and keeps watch (cold_store.c), one client
 * with what it knows (cold_client.c), and the lives of the broker (cold_scenario.c). */
#ifndef SIM_COLD_H
#define SIM_COLD_H

#include "broker/broker.h"
#include "broker/tier/tier.h"
#include "run.h"

#define COLD_INTERVAL_MS 50
#define COLD_TIMEOUT_MS 200
#define COLD_DELAY_MS 1000 /* "a day" */
#define COLD_RECORDS_MAX 4096

struct cold_object {
    struct esk_cold_path path;
    struct esk_buffer bytes;
    uint64_t lands_ns;   /* of a PUT that is still on its way; else 0 */
    uint64_t end_offset; /* of its records, once a copy of the list has named it; else 0 */
    uint64_t unnamed_ns; /* since when the copies do without it; 0: they need it */
};

enum cold_weather {
    COLD_FAIR,
    COLD_FICKLE, /* refusals, lost answers, late PUTs, wrong bytes in both directions */
    COLD_BUSY,   /* 503 */
    COLD_FROZEN, /* calls do not return while it lasts */
};

struct cold_store {
    struct esk_store store;
    struct sim_run *run;
    struct cold_object *objects;
    size_t count;
    enum cold_weather weather;
    bool has_checksums;
    int64_t lag_ms;      /* of its clock */
    bool is_forbidden;   /* the broker knows of a rival: it must not write */
    uint64_t gone_ns;    /* when the topic was deleted; else 0 */
    size_t loose_count;  /* objects outside pages, in the last copy of the list */
    uint64_t copied_end; /* and its cold end */
};

void cold_store_init(struct cold_store *store, struct sim_run *run);
struct cold_object *cold_store_add(struct cold_store *store, const char *name);
struct cold_object *cold_store_find(struct cold_store *store, const char *name);
size_t cold_store_count(const struct cold_store *store, const char *part_of_name);

/* A record's value follows from its offset. */
struct cold_record {
    uint64_t offset;
    uint64_t sent_ns;
};

struct cold_client {
    struct sim_run *run;
    struct esk_broker_shard *shard;
    struct cold_record records[COLD_RECORDS_MAX];
    size_t count;
    uint64_t end_offset; /* of what was acknowledged */
    struct esk_uuid cluster;
    int64_t retention_ms, retention_bytes;
    uint64_t excused_offset; /* by a trim, or by an earlier look */
    bool start_rests;
};

/* All block the thread that calls. What is wrong fails the run, and does not return. */
#define COLD_REQUIRE(run, holds, ...)                                                              \
    ((holds) ? (void)0                                                                             \
             : (sim_run_fail(run, __VA_ARGS__), esk_pause(&(run)->world.platform, 1000 * SIM_S)))

void cold_create_topic(struct cold_client *client);
void cold_delete_topic(struct cold_client *client);
void cold_produce(struct cold_client *client);
void cold_trim(struct cold_client *client, uint64_t offset);
/* Checks what it gets, and moves *offset on; false: cold storage failed, as *error says. */
bool cold_consume(struct cold_client *client, uint64_t *offset, struct esk_error *error);
enum esk_err cold_operate(struct cold_client *client, struct esk_tier_operation *operation);
/* The status, and the figures of the one partition, whose start it checks. */
struct esk_cold_figures cold_look(struct cold_client *client, struct esk_tier_status *status);

#endif
