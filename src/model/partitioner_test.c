/* SPDX-License-Identifier: Apache-2.0 */
/* Pins the mapping from keys to partitions, with vectors from Sarama, the Java client and the API
 * documentation. */
#include "model/partitioner.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int32_t partition(enum esk_partitioner partitioner, const char *key, int32_t count) {
    return esk_partition_for_key(partitioner, esk_slice_text(key), count);
}

static void fnv1a_gives_the_first_session_of_the_api_page(void **) {
    assert_int_equal(partition(ESK_PARTITIONER_FNV1A, "user-1", 2), 0);
    assert_int_equal(partition(ESK_PARTITIONER_FNV1A, "user-2", 2), 1);
}

static void fnv1a_drops_the_sign_after_the_remainder(void **) {
    /* This key hashes to -2^31, which has no absolute value, a known edge case in Sarama. -2^31 %
     * 50 is -48. */
    assert_int_equal(partition(ESK_PARTITIONER_FNV1A, "1468509572224", 50), 48);
    assert_int_equal(partition(ESK_PARTITIONER_FNV1A, "1468509572224", INT32_MAX), 1);
    assert_int_equal(partition(ESK_PARTITIONER_FNV1A, "", 7), 0x7ee3623b % 7);
    assert_int_equal(partition(ESK_PARTITIONER_FNV1A, "anything", 1), 0);
}

static void murmur2_is_java_s_to_positive(void **) {
    /* The hashes come from the Java client's tests. They are masked with 0x7fffffff before the
     * remainder is taken. */
    assert_int_equal(partition(ESK_PARTITIONER_MURMUR2, "21", 100), (-973932308 & INT32_MAX) % 100);
    assert_int_equal(partition(ESK_PARTITIONER_MURMUR2, "foobar", 1000),
                     (-790332482 & INT32_MAX) % 1000);
    assert_int_equal(partition(ESK_PARTITIONER_MURMUR2, "abc", 12), 479470107 % 12);
}

static void crc32_is_unsigned_as_in_librdkafka(void **) {
    assert_int_equal(partition(ESK_PARTITIONER_CRC32, "123456789", 1000), 0xcbf43926 % 1000);
    assert_int_equal(partition(ESK_PARTITIONER_CRC32, "", 7), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fnv1a_gives_the_first_session_of_the_api_page),
        cmocka_unit_test(fnv1a_drops_the_sign_after_the_remainder),
        cmocka_unit_test(murmur2_is_java_s_to_positive),
        cmocka_unit_test(crc32_is_unsigned_as_in_librdkafka),
    };
    return cmocka_run_group_tests_name("model.partitioner", tests, nullptr, nullptr);
}
