/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the reading of cgroup limits, with temporary folders that imitate /proc and /sys. */
#include "esker/machine.h"

#include "base/memory.h"

#include <malloc.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <cmocka.h>

static char root[64];
static struct esk_hardware whole; /* The machine's resources without cgroup limits. */

/* Writes a file below root, making its folders. */
static void put(const char *path, const char *text) {
    char *whole_path = esk_text_format("%s%s", root, path);
    for (char *at = whole_path + strlen(root) + 1; (at = strchr(at, '/')); at++) {
        *at = '\0';
        mkdir(whole_path, 0755);
        *at = '/';
    }
    FILE *file = fopen(whole_path, "w");
    fputs(text, file);
    fclose(file);
    free(whole_path);
}

static int set_up(void **) {
    strcpy(root, "/tmp/esker-machine-test-XXXXXX");
    if (!mkdtemp(root)) {
        return -1;
    }
    esk_machine_read(root, &whole); /* No cgroup file exists yet. */
    return 0;
}

static int tear_down(void **) {
    char *command = esk_text_format("rm -r '%s'", root);
    int failed = system(command);
    free(command);
    return failed;
}

static struct esk_hardware read_machine(void) {
    struct esk_hardware machine;
    esk_machine_read(root, &machine);
    return machine;
}

static void without_limits_the_whole_machine_is_available(void **) {
    assert_true(whole.cores >= 1);
    assert_true(whole.memory_bytes > 64 << 20);
    put("/proc/self/cgroup", "0::/a\n");
    put("/sys/fs/cgroup/a/memory.max", "max\n");
    put("/sys/fs/cgroup/a/cpu.max", "max 100000\n");
    assert_int_equal(read_machine().cores, whole.cores);
    assert_int_equal(read_machine().memory_bytes, whole.memory_bytes);
}

static void version_2_counts_the_tightest_level(void **) {
    put("/proc/self/cgroup", "0::/a/b\n");
    put("/sys/fs/cgroup/memory.max", "50000000\n");
    put("/sys/fs/cgroup/a/memory.max", "30000000\n");
    put("/sys/fs/cgroup/a/b/memory.max", "40000000\n");
    assert_int_equal(read_machine().memory_bytes, 30000000);
    put("/sys/fs/cgroup/a/b/cpu.max", "50000 100000\n");
    assert_int_equal(read_machine().cores, 1);
    put("/sys/fs/cgroup/a/b/cpu.max", "0 100000\n");
    assert_int_equal(read_machine().cores, 1);
    put("/sys/fs/cgroup/a/b/cpu.max", "100000000 100000\n");
    assert_int_equal(read_machine().cores, whole.cores);
}

/* systemd's MemoryHigh= sets memory.high, above which a process is throttled until it barely
 * runs. */
static void memory_high_is_a_limit_too(void **) {
    put("/proc/self/cgroup", "0::/f/g/h\n");
    put("/sys/fs/cgroup/f/g/h/memory.max", "44000000\n");
    put("/sys/fs/cgroup/f/g/h/memory.high", "max\n");
    put("/sys/fs/cgroup/f/g/memory.max", "max\n");
    put("/sys/fs/cgroup/f/g/memory.high", "43000000\n");
    put("/sys/fs/cgroup/f/memory.high", "45000000\n");
    assert_int_equal(read_machine().memory_bytes, 43000000);
    put("/sys/fs/cgroup/f/memory.high", "42000000\n");
    assert_int_equal(read_machine().memory_bytes, 42000000);
    put("/sys/fs/cgroup/f/memory.max", "41000000\n");
    assert_int_equal(read_machine().memory_bytes, 41000000);
}

static void a_path_that_is_not_mounted_means_the_mount_itself(void **) {
    put("/proc/self/cgroup", "0::/elsewhere/c\n");
    put("/sys/fs/cgroup/memory.max", "60000000\n");
    assert_int_equal(read_machine().memory_bytes, 60000000);
}

static void version_1_is_read_per_controller(void **) {
    put("/proc/self/cgroup",
        "9:name=systemd:/\n5:cpu,cpuacct:/d\n4:memory:/docker/x\n1:cpuset:/e\n");
    put("/sys/fs/cgroup/memory/docker/x/memory.limit_in_bytes", "20000000\n");
    put("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("/sys/fs/cgroup/cpu/d/cpu.cfs_quota_us", "-1\n");
    put("/sys/fs/cgroup/cpu/d/cpu.cfs_period_us", "100000\n");
    assert_int_equal(read_machine().memory_bytes, 20000000);
    assert_int_equal(read_machine().cores, whole.cores);
    put("/sys/fs/cgroup/cpu/d/cpu.cfs_quota_us", "20000\n");
    assert_int_equal(read_machine().cores, 1);
}

static void open_files_are_raised_to_the_hard_limit(void **) {
    struct rlimit files;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    files.rlim_cur = 100;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &files), 0);
    esk_machine_prepare(nullptr);
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &files), 0);
    assert_int_equal(files.rlim_cur, files.rlim_max);
}

static bool is_mapped_alone(size_t size) {
    size_t before = mallinfo2().hblks;
    void *volatile memory = malloc(size);
    bool is_mapped = mallinfo2().hblks > before;
    free(memory);
    return is_mapped;
}

static void only_a_large_budget_keeps_large_buffers_in_the_heap(void **) {
    if (!is_mapped_alone(64 << 20)) {
        skip(); /* A sanitizer has replaced glibc's malloc. */
    }
    esk_machine_fit_allocator(64 << 20);
    assert_true(is_mapped_alone(5 << 20));
    assert_false(is_mapped_alone(3 << 20));
    esk_machine_fit_allocator(UINT64_C(4) << 30);
    assert_true(is_mapped_alone(20 << 20));
    assert_false(is_mapped_alone(15 << 20));
}

static void default_shards_fit_the_cores_and_the_budget(void **) {
    const struct esk_hardware large = {.cores = 64}, small = {.cores = 1};
    assert_int_equal(esk_machine_shard_count(&large, UINT64_C(4) << 30, 2), 64);
    assert_int_equal(esk_machine_shard_count(&large, 64 << 20, 2), 4);
    assert_int_equal(esk_machine_shard_count(&large, 64 << 20, 8), 8);
    assert_int_equal(esk_machine_shard_count(&small, 64 << 20, 2), 1);
}

static void *allocate_and_wait(void *barrier) {
    void *volatile memory = malloc(1);
    pthread_barrier_wait(barrier);
    free(memory);
    return nullptr;
}

static void threads_share_two_arenas_in_a_small_container(void **) {
    if (!is_mapped_alone(64 << 20)) {
        skip(); /* A sanitizer has replaced glibc's malloc. */
    }
    enum { THREADS = 6 };
    pthread_t threads[THREADS];
    pthread_barrier_t barrier;
    esk_machine_limit_arenas(&(struct esk_hardware){.cores = 64, .memory_bytes = 256 << 20});
    pthread_barrier_init(&barrier, nullptr, THREADS);
    for (size_t i = 0; i < THREADS; i++) {
        assert_int_equal(pthread_create(&threads[i], nullptr, allocate_and_wait, &barrier), 0);
    }
    for (size_t i = 0; i < THREADS; i++) {
        pthread_join(threads[i], nullptr);
    }
    pthread_barrier_destroy(&barrier);
    char *report = nullptr;
    size_t size = 0;
    FILE *stream = open_memstream(&report, &size);
    assert_int_equal(malloc_info(0, stream), 0);
    assert_int_equal(fclose(stream), 0);
    assert_non_null(strstr(report, "<heap nr=\"1\">"));
    assert_null(strstr(report, "<heap nr=\"2\">"));
    free(report);
}

static void a_cloud_volume_is_known_by_its_model(void **) {
    struct stat status;
    assert_int_equal(stat(root, &status), 0);
    char *data = esk_text_format("%s/not/created", root);
    char *model = esk_text_format("/sys/dev/block/%u:%u/device/model", major(status.st_dev),
                                  minor(status.st_dev));
    assert_false(esk_machine_has_journals_on_cloud_volume(root, data));
    put(model, "Amazon EC2 NVMe Instance Storage        \n");
    assert_false(esk_machine_has_journals_on_cloud_volume(root, data));
    put(model, "Amazon Elastic Block Store              \n");
    assert_true(esk_machine_has_journals_on_cloud_volume(root, data));
    free(model);
    free(data);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_cloud_volume_is_known_by_its_model),
        cmocka_unit_test(without_limits_the_whole_machine_is_available),
        cmocka_unit_test(version_2_counts_the_tightest_level),
        cmocka_unit_test(memory_high_is_a_limit_too),
        cmocka_unit_test(a_path_that_is_not_mounted_means_the_mount_itself),
        cmocka_unit_test(version_1_is_read_per_controller),
        cmocka_unit_test(open_files_are_raised_to_the_hard_limit),
        cmocka_unit_test(only_a_large_budget_keeps_large_buffers_in_the_heap),
        cmocka_unit_test(default_shards_fit_the_cores_and_the_budget),
        cmocka_unit_test(threads_share_two_arenas_in_a_small_container),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
