/* SPDX-License-Identifier: Apache-2.0 */
/* Configures, starts and stops the broker of a scene. */
#include "support/broker/scene.h"

#include "platform/disk_scheduler.h"

void pause_and_run(struct esk_platform *platform, uint64_t ns) {
    fake_advance((struct fake_platform *)platform, ns);
}

static void broker_failed(void *context, const struct esk_error *) {
    ((struct scene *)context)->world->failed++;
}

struct scene *scene_create(void) {
    struct scene *scene = esk_alloc_zeroed(1, sizeof(*scene));
    struct world *world = world_create(false);
    scene->world = world;
    world->fake.ops.pause = pause_and_run;
    for (unsigned i = 0; i < SCENE_LOOPS; i++) {
        scene->loops[i] = &world->fake.loop.loop;
    }
    esk_broker_options_init(&scene->options);
    scene->options.platform = &world->fake.disk.platform;
    scene->options.scheduler = esk_disk_scheduler_create(scene->options.platform, nullptr);
    scene->options.loops = scene->loops;
    scene->options.shard_count = 2;
    scene->options.journals_max = 3;
    scene->options.data_folder = "/data/broker";
    scene->options.helper_threads = 1;
    scene->options.log = world->options.log;
    scene->options.memory_bytes = 1u << 20;
    scene->options.journal_file_bytes = 1u << 20;
    scene->options.journal_held_bytes_max = 8u << 20;
    scene->options.reserve_step_bytes = 64u << 10;
    scene->options.reserve_bytes_max = 1u << 20;
    scene->options.offset_partitions = 2;
    scene->options.failed = broker_failed;
    scene->options.context = scene;
    return scene;
}

enum esk_err try_start(struct scene *scene) {
    scene->world->fake.worker_count = 0;
    return esk_broker_start(&scene->options, &scene->broker, &scene->error);
}

void start(struct scene *scene) {
    assert_int_equal(try_start(scene), ESK_OK);
}

void stop(struct scene *scene) {
    assert_int_equal(esk_broker_stop(scene->broker, &scene->error), ESK_OK);
    scene->broker = nullptr;
    run_all(scene->world);
}

int teardown(void **state) {
    struct scene *scene = *state;
    if (scene->broker != nullptr) {
        stop(scene);
    }
    esk_disk_scheduler_destroy(scene->options.scheduler);
    world_destroy(scene->world);
    free(scene);
    return 0;
}

struct esk_broker_shard *shard(struct scene *scene, uint32_t i) {
    return esk_broker_shard(scene->broker, i % scene->options.shard_count);
}
