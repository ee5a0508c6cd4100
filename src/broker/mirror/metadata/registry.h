/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a source's schema registry through Confluent's HTTP API. All functions block, so a worker
 * runs them. They send only GET requests, and do not trust the responses. */
#pragma once

#include "broker/source/credentials.h"
#include "catalogue/schemas/schemas.h"

#define ESK_REGISTRY_GETS_MAX 16 /* The number of concurrent requests. */

struct esk_registry_get {
    char *path;
    long status;
    struct esk_buffer body;
};

struct esk_registry_client {
    /* Sends the requests concurrently. Fails unless each of them gets a response. */
    enum esk_err (*get)(struct esk_registry_client *client, struct esk_registry_get *gets,
                        size_t count, struct esk_error *error);
    bool is_late; /* Set by `get` once the reading should omit what can wait. */
};

/* Creates a client that uses libcurl, and borrows its arguments. Requests end soon after
 * *is_cancelled is set. */
enum esk_err esk_registry_client_create(const char *url, long connections,
                                        const struct esk_source_credentials *credentials,
                                        const atomic_bool *is_cancelled,
                                        struct esk_registry_client **client,
                                        struct esk_error *error);
void esk_registry_client_destroy(struct esk_registry_client *client); /* Accepts nullptr. */

struct esk_registry_version {
    struct esk_registry_subject *subject;
    uint32_t number;
    uint32_t copied_id; /* Input: the id of this version if it is mirrored, or 0. */
    bool is_listed;     /* The source has the version. */
    bool is_live;       /* It is not soft-deleted there. */
    bool is_requested;
    /* The following members are set if the version was read, which makes `id` positive. */
    uint32_t id;
    enum esk_schema_type type; /* 0 if the type is unknown. */
    struct esk_slice text, links;
    bool has_rules; /* It has metadata or a rule set. */
};

struct esk_registry_subject {
    struct esk_slice name;       /* NUL-terminated. */
    struct esk_u64_map versions; /* By number. */
    bool is_listed;              /* The source's list of subjects has it. */
    bool is_read;                /* Its versions and its settings are the source's current ones. */
    bool follows_deletion;       /* Input: it is read even if the list of subjects lacks it. */
    struct esk_schema_settings settings;
};

/* One reading of a registry. The caller zeroes it, and adds the versions that are already mirrored.
 */
struct esk_registry_reading {
    bool reads_all; /* Otherwise the reading covers what is new, and the subjects in turn. */
    uint64_t turn;
    uint32_t next_id; /* The id after the highest mirrored one. */

    struct esk_arena arena;
    struct esk_map subjects;
    struct esk_registry_subject global; /* The registry's own settings, with an empty name. */
    size_t skipped_count; /* The subjects of other contexts, or with names that Esker refuses. */
    char skipped_name[100];
    bool may_be_cut;     /* The list of subjects ends at Apicurio's limit, and has no pages. */
    size_t unread_count; /* The subjects that were omitted because the client was late. */
};

/* Finds or adds a version. */
struct esk_registry_version *esk_registry_reading_version(struct esk_registry_reading *reading,
                                                          struct esk_slice subject,
                                                          uint32_t number);
enum esk_err esk_registry_read(struct esk_registry_client *client,
                               struct esk_registry_reading *reading, struct esk_error *error);
void esk_registry_reading_fini(struct esk_registry_reading *reading);
