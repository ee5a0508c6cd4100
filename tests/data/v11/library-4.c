/* SPDX-License-Identifier: Apache-2.0 */
/* What release 0.11 added to libesker. This file compiles and links for as long as programs of that
 * release do. A line may change only with the library's soname. */
#include <esker/client.h>
#include <esker/records.h>

/* Programs that were built then load the library of now: sizes and places stay, on 64 bits. */
#define FIELD(structure, field, type, at)                                                          \
    _Static_assert(__builtin_types_compatible_p(__typeof__(((structure *)0)->field), type) &&      \
                       offsetof(structure, field) == (at),                                         \
                   #structure "." #field)
#define SIZE(structure, bytes) _Static_assert(sizeof(structure) == (bytes), #structure)

FIELD(struct esk_client_options, prefers_first_address, bool, 89);
FIELD(struct esk_client_topic, partitioner, uint8_t, 4);

FIELD(struct esk_client_record_options, headers, struct esk_client_headers, 0);
FIELD(struct esk_client_record_options, is_null, bool, 16);
FIELD(struct esk_client_record_options, has_timestamp, bool, 17);
FIELD(struct esk_client_record_options, timestamp_ms, int64_t, 24);
FIELD(struct esk_client_record_options, delay_ms, uint64_t, 32);
FIELD(struct esk_client_record_options, idempotency_key, const char *, 40);
SIZE(struct esk_client_record_options, 48);

_Static_assert(ESK_CLIENT_REVOKED == 20, "ESK_CLIENT_REVOKED");

enum esk_client_code
esk_client_produce_with_options(struct esk_client *client, const char *topic,
                                const struct esk_client_record *records,
                                const struct esk_client_record_options *options, size_t count,
                                struct esk_client_written *written, struct esk_client_error *error);
enum esk_client_code esk_pipeline_produce_with_options(
    struct esk_pipeline *pipeline, const char *topic, const struct esk_client_record *records,
    const struct esk_client_record_options *options, size_t count, esk_pipeline_callback *callback,
    void *context, struct esk_client_error *error);
bool esk_client_value_is_null(const struct esk_client_message *message);

int main(void) {
    void (*const volatile functions[])(void) = {(void (*)(void))esk_client_produce_with_options,
                                                (void (*)(void))esk_pipeline_produce_with_options,
                                                (void (*)(void))esk_client_value_is_null};
    return functions[0] == NULL || functions[1] == NULL || functions[2] == NULL;
}
