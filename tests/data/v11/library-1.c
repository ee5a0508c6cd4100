/* SPDX-License-Identifier: Apache-2.0 */
/* What libesker offered: this compiles against its headers and links with it as long as programs
 * of that time do. No line ever goes; one may be changed only with the library's soname. */
#include <esker/client.h>

/* Programs that were built then load the library of now: sizes and places stay, on 64 bits. */
#define FIELD(structure, field, type, at)                                                          \
    _Static_assert(__builtin_types_compatible_p(__typeof__(((structure *)0)->field), type) &&      \
                       offsetof(structure, field) == (at),                                         \
                   #structure "." #field)
#define SIZE(structure, bytes) _Static_assert(sizeof(structure) == (bytes), #structure)
#define CODE(code, value) _Static_assert((code) == (value), #code)

FIELD(struct esk_client_error, code, enum esk_client_code, 0);
FIELD(struct esk_client_error, text, char[512], 4);
SIZE(struct esk_client_error, 516);

FIELD(struct esk_client_options, address, const char *, 0);
FIELD(struct esk_client_options, key, const char *, 8);
FIELD(struct esk_client_options, tls, bool, 16);
FIELD(struct esk_client_options, tls_ca_file, const char *, 24);
FIELD(struct esk_client_options, tls_server_name, const char *, 32);
FIELD(struct esk_client_options, tls_insecure, bool, 40);
FIELD(struct esk_client_options, tls_cert_file, const char *, 48);
FIELD(struct esk_client_options, tls_key_file, const char *, 56);
FIELD(struct esk_client_options, gzip, bool, 64);
FIELD(struct esk_client_options, connect_timeout_ms, uint32_t, 68);
FIELD(struct esk_client_options, request_timeout_ms, uint32_t, 72);
FIELD(struct esk_client_options, reconnects, bool, 76);
FIELD(struct esk_client_options, backoff_ms_min, uint32_t, 80);
FIELD(struct esk_client_options, backoff_ms_max, uint32_t, 84);
FIELD(struct esk_client_options, idempotent, bool, 88);
FIELD(struct esk_client_options, producer_id, const char *, 96);
FIELD(struct esk_client_options, in_flight_max, uint32_t, 104);
FIELD(struct esk_client_options, answer_bytes_max, uint32_t, 108);
SIZE(struct esk_client_options, 112);

FIELD(struct esk_client_record, key, const void *, 0);
FIELD(struct esk_client_record, key_size, size_t, 8);
FIELD(struct esk_client_record, value, const void *, 16);
FIELD(struct esk_client_record, value_size, size_t, 24);
FIELD(struct esk_client_record, partition, int32_t, 32);
FIELD(struct esk_client_record, sequence, int64_t, 40);
SIZE(struct esk_client_record, 48);

FIELD(struct esk_client_written, offset, uint64_t, 0);
FIELD(struct esk_client_written, partition, uint32_t, 8);
FIELD(struct esk_client_written, duplicate, bool, 12);
SIZE(struct esk_client_written, 16);

FIELD(struct esk_client_message, offset, uint64_t, 0);
FIELD(struct esk_client_message, timestamp_ms, int64_t, 8);
FIELD(struct esk_client_message, key, const void *, 16);
FIELD(struct esk_client_message, key_size, size_t, 24);
FIELD(struct esk_client_message, value, const void *, 32);
FIELD(struct esk_client_message, value_size, size_t, 40);
FIELD(struct esk_client_message, partition, uint32_t, 48);
SIZE(struct esk_client_message, 56);

FIELD(struct esk_client_batch, messages, const struct esk_client_message *, 0);
FIELD(struct esk_client_batch, count, size_t, 8);
FIELD(struct esk_client_batch, next_offset, uint64_t, 16);
FIELD(struct esk_client_batch, high_watermark, uint64_t, 24);
SIZE(struct esk_client_batch, 32);

FIELD(struct esk_pipeline_answer, code, enum esk_client_code, 0);
FIELD(struct esk_pipeline_answer, text, const char *, 8);
FIELD(struct esk_pipeline_answer, written, const struct esk_client_written *, 16);
FIELD(struct esk_pipeline_answer, written_count, size_t, 24);
FIELD(struct esk_pipeline_answer, batch, struct esk_client_batch, 32);
FIELD(struct esk_pipeline_answer, echo, const void *, 64);
FIELD(struct esk_pipeline_answer, echo_size, size_t, 72);
SIZE(struct esk_pipeline_answer, 80);

CODE(ESK_CLIENT_OK, 0);
CODE(ESK_CLIENT_INVALID, 1);
CODE(ESK_CLIENT_UNAUTHENTICATED, 2);
CODE(ESK_CLIENT_FORBIDDEN, 3);
CODE(ESK_CLIENT_NOT_FOUND, 4);
CODE(ESK_CLIENT_TOO_LARGE, 5);
CODE(ESK_CLIENT_THROTTLED, 6);
CODE(ESK_CLIENT_SEQUENCE_GAP, 7);
CODE(ESK_CLIENT_SEQUENCE_TOO_LOW, 8);
CODE(ESK_CLIENT_UNAVAILABLE, 9);
CODE(ESK_CLIENT_NO_SPACE, 10);
CODE(ESK_CLIENT_BROKER, 11);
CODE(ESK_CLIENT_CONNECT, 12);
CODE(ESK_CLIENT_TLS, 13);
CODE(ESK_CLIENT_PROTOCOL, 14);
CODE(ESK_CLIENT_TIMEOUT, 15);
CODE(ESK_CLIENT_LOST, 16);
CODE(ESK_CLIENT_FULL, 17);
CODE(ESK_CLIENT_CLOSED, 18);
CODE(ESK_CLIENT_PARTITION_ANY, -1);
CODE(ESK_CLIENT_SEQUENCE_NONE, INT64_MIN);
CODE(ESK_CLIENT_OFFSET_UNKNOWN, UINT64_MAX);

/* A declaration that differs from the header's is an error. */
const char *esk_client_code_text(enum esk_client_code code);
bool esk_client_code_retriable(enum esk_client_code code);
void esk_client_options_init(struct esk_client_options *options);
/* 0.11 widened the last parameter from bool, which changes neither calls nor the ABI. */
uint32_t esk_client_partition(const void *key, size_t key_size, uint32_t count, uint8_t murmur2);
enum esk_client_code esk_client_open(const struct esk_client_options *options,
                                     struct esk_client **client, struct esk_client_error *error);
void esk_client_close(struct esk_client *client);
enum esk_client_code esk_client_produce(struct esk_client *client, const char *topic,
                                        const struct esk_client_record *records, size_t count,
                                        struct esk_client_written *written,
                                        struct esk_client_error *error);
enum esk_client_code esk_client_consume(struct esk_client *client, const char *topic,
                                        uint32_t partition, uint64_t offset, uint32_t max_records,
                                        uint32_t max_bytes, struct esk_client_batch *batch,
                                        struct esk_client_error *error);
enum esk_client_code esk_client_ping(struct esk_client *client, struct esk_client_error *error);
enum esk_client_code esk_pipeline_open(const struct esk_client_options *options,
                                       struct esk_pipeline **pipeline,
                                       struct esk_client_error *error);
void esk_pipeline_close(struct esk_pipeline *pipeline);
enum esk_client_code esk_pipeline_produce(struct esk_pipeline *pipeline, const char *topic,
                                          const struct esk_client_record *records, size_t count,
                                          esk_pipeline_callback *callback, void *context,
                                          struct esk_client_error *error);
enum esk_client_code esk_pipeline_consume(struct esk_pipeline *pipeline, const char *topic,
                                          uint32_t partition, uint64_t offset, uint32_t max_records,
                                          uint32_t max_bytes, esk_pipeline_callback *callback,
                                          void *context, struct esk_client_error *error);
enum esk_client_code esk_pipeline_ping(struct esk_pipeline *pipeline, const void *payload,
                                       size_t payload_size, esk_pipeline_callback *callback,
                                       void *context, struct esk_client_error *error);
int esk_pipeline_fd(const struct esk_pipeline *pipeline);
size_t esk_pipeline_process(struct esk_pipeline *pipeline);
size_t esk_pipeline_wait(struct esk_pipeline *pipeline, uint32_t timeout_ms);
enum esk_client_code esk_pipeline_flush(struct esk_pipeline *pipeline, uint32_t timeout_ms);
size_t esk_pipeline_in_flight(const struct esk_pipeline *pipeline);

int main(void) {
    void (*const functions[])(void) = {
        (void (*)(void))esk_client_code_text,    (void (*)(void))esk_client_code_retriable,
        (void (*)(void))esk_client_options_init, (void (*)(void))esk_client_partition,
        (void (*)(void))esk_client_open,         (void (*)(void))esk_client_close,
        (void (*)(void))esk_client_produce,      (void (*)(void))esk_client_consume,
        (void (*)(void))esk_client_ping,         (void (*)(void))esk_pipeline_open,
        (void (*)(void))esk_pipeline_close,      (void (*)(void))esk_pipeline_produce,
        (void (*)(void))esk_pipeline_consume,    (void (*)(void))esk_pipeline_ping,
        (void (*)(void))esk_pipeline_fd,         (void (*)(void))esk_pipeline_process,
        (void (*)(void))esk_pipeline_wait,       (void (*)(void))esk_pipeline_flush,
        (void (*)(void))esk_pipeline_in_flight,
    };
    for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++) {
        if (functions[i] == NULL) {
            return 1;
        }
    }
    return 0;
}
