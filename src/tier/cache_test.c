/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the limit on the tier cache's queue. The loop never runs, so no download begins. */
#include "tier/cache.h"

#include "observe/limits.h"
#include "support/platform/fake_platform.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#define QUEUED_MAX 16384

static enum esk_err find(struct esk_tier_cache *cache, const struct esk_manifest *manifest,
                         uint64_t offset) {
    struct esk_tier_cache_lookup lookup = {
        .manifest = manifest, .offset = offset, .end_offset = UINT64_MAX};
    return esk_tier_cache_find(cache, &lookup, nullptr);
}

static void a_full_queue_refuses_and_counts_only_further_downloads(void **) {
    static struct fake_platform fake;
    static struct esk_tier tier;
    static struct esk_manifest_item items[QUEUED_MAX + 1];
    const struct esk_manifest manifest = {.items = {items, QUEUED_MAX + 1}};
    unsigned operations = 0;
    for (uint64_t i = 0; i <= QUEUED_MAX; i++) {
        items[i] = (struct esk_manifest_item){.name = {.id = i + 1, .base_offset = i},
                                              .end_offset = i + 1};
    }
    fake_platform_init(&fake);
    struct esk_tier_cache *cache = esk_tier_cache_create(&(struct esk_tier_cache_options){
        .tier = &tier, .loop = &fake.loop.loop, .bytes_max = 1 << 20, .operations = &operations});
    for (uint64_t offset = 0; offset < QUEUED_MAX; offset++) {
        assert_int_equal(find(cache, &manifest, offset), ESK_ERR_AGAIN);
    }
    assert_int_equal(find(cache, &manifest, QUEUED_MAX), ESK_ERR_COLD_STORAGE);
    assert_int_equal(find(cache, &manifest, 0), ESK_ERR_AGAIN);
    struct esk_buffer metrics = {0};
    esk_limits_write(&metrics, (const struct esk_limit_usage[ESK_LIMIT_COUNT]){0});
    esk_buffer_u8(&metrics, 0);
    assert_non_null(
        strstr((const char *)metrics.data, "refusals_total{limit=\"cold_storage_reads\"} 1\n"));
    esk_buffer_fini(&metrics);
    executor_clear(&fake.loop);
    esk_tier_cache_destroy(cache);
    fake_platform_fini(&fake);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_full_queue_refuses_and_counts_only_further_downloads),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
