/* SPDX-License-Identifier: Apache-2.0 */
/* What this release added to libesker; ../v1 and ../v2 have the rest. This file compiles and links
 * for as long as programs of that release do. A line may change only with the library's soname. */
#include <esker/client.h>
#include <esker/records.h>

/* Programs that were built then load the library of now: sizes and places stay, on 64 bits. */
#define FIELD(structure, field, type, at)                                                          \
    _Static_assert(__builtin_types_compatible_p(__typeof__(((structure *)0)->field), type) &&      \
                       offsetof(structure, field) == (at),                                         \
                   #structure "." #field)
#define SIZE(structure, bytes) _Static_assert(sizeof(structure) == (bytes), #structure)

FIELD(struct esk_client_append_request, topic, const char *, 0);
FIELD(struct esk_client_append_request, partition, uint32_t, 8);
FIELD(struct esk_client_append_request, expected_offset, uint64_t, 16);
FIELD(struct esk_client_append_request, records, const struct esk_client_record *, 24);
FIELD(struct esk_client_append_request, headers, const struct esk_client_headers *, 32);
FIELD(struct esk_client_append_request, count, size_t, 40);
SIZE(struct esk_client_append_request, 48);

_Static_assert(ESK_CLIENT_OFFSET_MISMATCH == 19, "ESK_CLIENT_OFFSET_MISMATCH");

enum esk_client_code esk_client_append(struct esk_client *client,
                                       const struct esk_client_append_request *request,
                                       struct esk_client_written *written, uint64_t *end_offset,
                                       struct esk_client_error *error);
enum esk_client_code esk_pipeline_append(struct esk_pipeline *pipeline,
                                         const struct esk_client_append_request *request,
                                         esk_pipeline_callback *callback, void *context,
                                         struct esk_client_error *error);

int main(void) {
    void (*const volatile functions[])(void) = {(void (*)(void))esk_client_append,
                                                (void (*)(void))esk_pipeline_append};
    return functions[0] == NULL || functions[1] == NULL;
}
