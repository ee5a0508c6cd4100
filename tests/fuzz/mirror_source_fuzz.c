/* SPDX-License-Identifier: Apache-2.0 */
/* The client of a mirror's source. The input is a byte that selects the API, a credentials file up
 * to a NUL, and everything that the source sends. The call must end exactly once, with a response
 * or with a printable error, and must return all its memory. */
#include "fuzz.h"

#include "base/time_units.h"
#include "support/broker/fake_source.h"
#include "wire/kafka/schema.h"

static unsigned ends;

static void on_done(struct esk_source_call *call) {
    ends++;
    ESK_ASSERT((call->response != nullptr) == (call->error.code == ESK_OK));
    for (const char *at = call->error.text; *at != '\0'; at++) {
        ESK_ASSERT(*at >= ' ' && *at <= '~');
    }
}

static const void *empty_request(enum esk_source_api api) {
    static const struct esk_kafka_metadata_request metadata;
    static const char *const names[ESK_SOURCE_API_VERSIONS] = {
        [ESK_SOURCE_FETCH] = "Fetch",
        [ESK_SOURCE_LIST_OFFSETS] = "ListOffsets",
        [ESK_SOURCE_OFFSET_FOR_LEADER_EPOCH] = "OffsetForLeaderEpoch",
        [ESK_SOURCE_DESCRIBE_CONFIGS] = "DescribeConfigs",
        [ESK_SOURCE_LIST_GROUPS] = "ListGroups",
        [ESK_SOURCE_OFFSET_FETCH] = "OffsetFetch",
        [ESK_SOURCE_DESCRIBE_ACLS] = "DescribeAcls",
        [ESK_SOURCE_DESCRIBE_GROUPS] = "DescribeGroups",
        [ESK_SOURCE_CONSUMER_GROUP_DESCRIBE] = "ConsumerGroupDescribe",
        [ESK_SOURCE_DESCRIBE_SHARE_GROUP_OFFSETS] = "DescribeShareGroupOffsets",
        [ESK_SOURCE_LIST_CONFIG_RESOURCES] = "ListConfigResources",
    };
    return api == ESK_SOURCE_METADATA
               ? &metadata
               : esk_kafka_api_find(names[api], ESK_KAFKA_REQUEST, false)->layouts[0]->defaults;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct fake_source source;
    const uint8_t *nul = size > 1 ? memchr(data + 1, 0, size - 1) : nullptr;
    if (nul == nullptr) {
        return 0;
    }
    fake_source_init(&source, esk_slice(data + 1, (size_t)(nul - data) - 1));
    esk_buffer_append(&source.script, nul + 1, size - (size_t)(nul - data) - 1);
    source.ends = (data[0] & 0x40) != 0;
    source.read_bytes = data[0] & 0x80 ? 3 : SIZE_MAX;
    enum esk_source_api api = (enum esk_source_api)((data[0] & 0x3f) % ESK_SOURCE_API_VERSIONS);
    struct esk_source_call call = {
        .api = api, .node = ESK_SOURCE_ANY, .request = empty_request(api), .done = on_done};
    ends = 0;
    esk_source_send(source.client, &call);
    fake_advance(&source.fake, 600 * ESK_NS_PER_S);
    ESK_ASSERT(ends == 1);
    esk_source_release(&call);
    fake_source_fini(&source);
    return 0;
}
