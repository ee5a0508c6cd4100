/* SPDX-License-Identifier: Apache-2.0 */
/* The sample of a batch's keys; see key_routing.h. Its cost does not grow with the batch. */
#include "model/key_routing.h"

#include "model/record_batch.h"

#define RECORDS_MAX 4
#define KEY_BYTES_MAX 256

enum esk_key_routing esk_key_routing_sample(struct esk_slice records, int32_t record_count,
                                            enum esk_partitioner partitioner, uint32_t partition,
                                            uint32_t partition_count) {
    enum esk_key_routing routing = ESK_KEYS_NOT_SAMPLED;
    struct esk_record_iterator iterator = esk_record_iterator(records, record_count);
    struct esk_record record;
    for (int i = 0; partition_count > 1 && i < RECORDS_MAX && esk_record_next(&iterator, &record);
         i++) {
        /* Some clients spread empty keys like missing ones. */
        if (record.key.size == 0 || record.key.size > KEY_BYTES_MAX) {
            break;
        }
        if (esk_partition_for_key(partitioner, record.key, (int32_t)partition_count) !=
            (int32_t)partition) {
            return ESK_KEYS_ELSEWHERE;
        }
        routing = ESK_KEYS_BY_PARTITIONER;
    }
    return routing;
}
