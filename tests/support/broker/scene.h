/* SPDX-License-Identifier: Apache-2.0 */
/* A broker on the test platform. All shards share one loop, which runs whenever the main thread
 * pauses; tests/sim covers several threads. A test may change scene->options and the platform's
 * operations before it starts the broker. */
#pragma once

#include "support/partition/shard_fixture.h"

#include "broker/broker.h"

#define SCENE_LOOPS 4

struct scene {
    struct world *world;
    struct esk_loop *loops[SCENE_LOOPS];
    struct esk_broker_options options;
    struct esk_broker *broker; /* nullptr while the broker is stopped. */
    struct esk_error error;
};

/* Implements the platform's pause by running all other work for that time. */
void pause_and_run(struct esk_platform *platform, uint64_t ns);

/* Creates a scene with two shards, whose broker is not started. */
struct scene *scene_create(void);

enum esk_err try_start(struct scene *scene);

void start(struct scene *scene);

void stop(struct scene *scene);

/* A cmocka teardown that stops the broker if it runs, and frees the scene. */
int teardown(void **state);

struct esk_broker_shard *shard(struct scene *scene, uint32_t i);
