/* SPDX-License-Identifier: Apache-2.0 */
/* What this release added to libesker; ../v1/library.c has the rest. This file compiles and links
 * for as long as programs of that release do. A line may change only with the library's soname. */
#include <esker/client.h>
#include <esker/groups.h>
#include <esker/records.h>

/* Programs that were built then load the library of now: sizes and places stay, on 64 bits. */
#define FIELD(structure, field, type, at)                                                          \
    _Static_assert(__builtin_types_compatible_p(__typeof__(((structure *)0)->field), type) &&      \
                       offsetof(structure, field) == (at),                                         \
                   #structure "." #field)
#define SIZE(structure, bytes) _Static_assert(sizeof(structure) == (bytes), #structure)

FIELD(struct esk_client_message, headers_size, uint32_t, 52);

FIELD(struct esk_client_range, start_offset, uint64_t, 0);
FIELD(struct esk_client_range, high_watermark, uint64_t, 8);
SIZE(struct esk_client_range, 16);

FIELD(struct esk_client_topic, partition_count, uint32_t, 0);
FIELD(struct esk_client_topic, murmur2, uint8_t, 4); /* 0.11 widened it from bool. */
FIELD(struct esk_client_topic, partitions, const struct esk_client_range *, 8);
SIZE(struct esk_client_topic, 16);

FIELD(struct esk_client_header, name, const char *, 0);
FIELD(struct esk_client_header, name_size, size_t, 8);
FIELD(struct esk_client_header, value, const void *, 16);
FIELD(struct esk_client_header, value_size, size_t, 24);
SIZE(struct esk_client_header, 32);

FIELD(struct esk_client_headers, items, const struct esk_client_header *, 0);
FIELD(struct esk_client_headers, count, size_t, 8);
SIZE(struct esk_client_headers, 16);

FIELD(struct esk_client_read, topic, const char *, 0);
FIELD(struct esk_client_read, partition, uint32_t, 8);
FIELD(struct esk_client_read, offset, uint64_t, 16);
FIELD(struct esk_client_read, max_records, uint32_t, 24);
FIELD(struct esk_client_read, max_bytes, uint32_t, 28);
FIELD(struct esk_client_read, wait_ms, uint32_t, 32);
SIZE(struct esk_client_read, 40);

FIELD(struct esk_subscription, group, const char *, 0);
FIELD(struct esk_subscription, topics, const char *const *, 8);
FIELD(struct esk_subscription, topic_count, size_t, 16);
FIELD(struct esk_subscription, max_records, uint32_t, 24);
FIELD(struct esk_subscription, max_bytes, uint32_t, 28);
SIZE(struct esk_subscription, 32);

enum esk_client_code esk_client_describe(struct esk_client *client, const char *name,
                                         struct esk_client_topic *topic,
                                         struct esk_client_error *error);
enum esk_client_code esk_client_produce_with_headers(struct esk_client *client, const char *topic,
                                                     const struct esk_client_record *records,
                                                     const struct esk_client_headers *headers,
                                                     size_t count,
                                                     struct esk_client_written *written,
                                                     struct esk_client_error *error);
enum esk_client_code esk_pipeline_produce_with_headers(
    struct esk_pipeline *pipeline, const char *topic, const struct esk_client_record *records,
    const struct esk_client_headers *headers, size_t count, esk_pipeline_callback *callback,
    void *context, struct esk_client_error *error);
enum esk_client_code esk_client_fetch(struct esk_client *client, const struct esk_client_read *read,
                                      struct esk_client_batch *batch,
                                      struct esk_client_error *error);
enum esk_client_code esk_pipeline_fetch(struct esk_pipeline *pipeline,
                                        const struct esk_client_read *read,
                                        esk_pipeline_callback *callback, void *context,
                                        struct esk_client_error *error);
bool esk_client_header_next(const struct esk_client_message *message, size_t *position,
                            struct esk_client_header *header);
enum esk_client_code esk_client_commit(struct esk_client *client, const char *group,
                                       const char *topic, uint32_t partition, uint64_t offset,
                                       struct esk_client_error *error);
enum esk_client_code esk_pipeline_commit(struct esk_pipeline *pipeline, const char *group,
                                         const char *topic, uint32_t partition, uint64_t offset,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error);
enum esk_client_code esk_client_committed(struct esk_client *client, const char *group,
                                          const char *topic, uint64_t *offsets, uint32_t count,
                                          struct esk_client_error *error);
enum esk_client_code esk_consumer_open(const struct esk_client_options *options,
                                       const struct esk_subscription *subscription,
                                       struct esk_consumer **consumer,
                                       struct esk_client_error *error);
void esk_consumer_close(struct esk_consumer *consumer);
enum esk_client_code esk_consumer_poll(struct esk_consumer *consumer, uint32_t wait_ms,
                                       const char **topic, struct esk_client_batch *batch,
                                       struct esk_client_error *error);
enum esk_client_code esk_consumer_commit(struct esk_consumer *consumer,
                                         struct esk_client_error *error);
enum esk_client_code esk_consumer_keep_alive(struct esk_consumer *consumer,
                                             struct esk_client_error *error);
bool esk_consumer_partition(const struct esk_consumer *consumer, size_t number, const char **topic,
                            uint32_t *partition);

int main(void) {
    void (*const functions[])(void) = {
        (void (*)(void))esk_client_describe,
        (void (*)(void))esk_client_produce_with_headers,
        (void (*)(void))esk_pipeline_produce_with_headers,
        (void (*)(void))esk_client_fetch,
        (void (*)(void))esk_pipeline_fetch,
        (void (*)(void))esk_client_header_next,
        (void (*)(void))esk_client_commit,
        (void (*)(void))esk_pipeline_commit,
        (void (*)(void))esk_client_committed,
        (void (*)(void))esk_consumer_open,
        (void (*)(void))esk_consumer_close,
        (void (*)(void))esk_consumer_poll,
        (void (*)(void))esk_consumer_commit,
        (void (*)(void))esk_consumer_keep_alive,
        (void (*)(void))esk_consumer_partition,
    };
    for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++) {
        if (functions[i] == NULL) {
            return 1;
        }
    }
    return 0;
}
