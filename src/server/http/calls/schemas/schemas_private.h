/* SPDX-License-Identifier: Apache-2.0 */
/* Code shared by the schema registry's two APIs: Esker's own and Confluent's. */
#pragma once

#include "broker/registry/schemas.h"
#include "server/http/calls/calls_private.h"

/* The error codes of Confluent's schema registry protocol. */
enum eski_registry_code {
    ESKI_REGISTRY_INCOMPATIBLE = 409,
    ESKI_REGISTRY_NO_SUBJECT = 40401,
    ESKI_REGISTRY_NO_VERSION = 40402,
    ESKI_REGISTRY_NO_SCHEMA = 40403,
    ESKI_REGISTRY_SUBJECT_DELETED = 40404,
    ESKI_REGISTRY_SUBJECT_NOT_DELETED = 40405,
    ESKI_REGISTRY_VERSION_DELETED = 40406,
    ESKI_REGISTRY_VERSION_NOT_DELETED = 40407,
    ESKI_REGISTRY_NO_OWN_LEVEL = 40408,
    ESKI_REGISTRY_NO_OWN_MODE = 40409,
    ESKI_REGISTRY_INVALID_SCHEMA = 42201,
    ESKI_REGISTRY_INVALID_VERSION = 42202,
    ESKI_REGISTRY_INVALID_LEVEL = 42203,
    ESKI_REGISTRY_INVALID_MODE = 42204,
    ESKI_REGISTRY_NOT_PERMITTED = 42205,
    ESKI_REGISTRY_REFERRED_TO = 42206,
    ESKI_REGISTRY_INVALID_SUBJECT = 42208,
    ESKI_REGISTRY_INVALID_RULES = 42210,
};

/* The query parameters of the registry's routes. */
struct eski_registry_query {
    bool is_deleted;      /* Include soft-deleted versions. */
    bool is_deleted_only; /* Show only soft-deleted versions. */
    bool is_permanent;
    bool is_default_to_global;
    bool is_latest_only;
    bool is_verbose;
    bool is_forced;
    bool is_recursive;
    bool has_esker_rules; /* rules=esker: check compatibility as POST /schemas does. */
    bool is_serialized;   /* Return a protobuf schema as a descriptor. */
    bool is_text;         /* Return a protobuf schema as a .proto file. */
    bool is_resolved;     /* Return an Avro schema with the definitions of its references. */
    bool is_stored;       /* Return the text as it was registered. */
    bool is_normalized;
    bool fetches_max_id;
    bool is_import; /* import=true, and the caller may import. */
    uint32_t id_min;
    struct esk_slice prefix;
    struct esk_slice subject;
    uint64_t offset;
    uint64_t limit;
};

/* The per-request state of the registry's handlers. */
struct eski_schema_call {
    struct esk_request *request;
    struct esk_schema_operation operation;
    struct esk_schema_view view; /* The schema to respond with. */
    uint32_t number;             /* An id or version; 0 means the latest version. */
    uint32_t shown;              /* The number of list items written so far. */
    bool has_begun;
    bool names_validate_fields; /* The response to PUT /config repeats that setting. */
    bool is_config_valid;       /* The body of PUT /config has a setting, and no invalid one. */
    uint32_t max_id;            /* The response has this maxId, unless it is 0. */
    struct esk_buffer listed;   /* The struct esk_schema_view of a list that has the texts. */
    uint8_t alias_target[ESK_SCHEMA_SUBJECT_BYTES_MAX];
    struct eski_registry_query query; /* Kept for handlers that use the query later. */
};

/* schemas.c */
/* Parses a number from 1 to 2^31-1. */
bool eski_schema_number(struct esk_slice text, uint32_t *number);
/* Responds with the operation's id, as in {"id":1}, and on Confluent's route with its GUID. */
void eski_respond_id(struct esk_request *request);
/* Responds with the schema in the call's `view`. */
void eski_respond_schema(struct esk_request *request);

/* Writes the next piece of the call's `view`, and returns true after the last one. */
bool eski_schema_fill(struct esk_request *request, struct esk_buffer *out);
/* Returns whether GET /schemas lists the version, and counts it for the query's page. */
bool eski_schema_is_listed(struct esk_request *request, const struct esk_schema_view *view);

/* list.c: responds to GET /schemas as Confluent's registry does. */
void eski_respond_schema_array(struct esk_request *request);

/* format.c: like eski_respond_schema, in the form that the query's `format` selects. */
void eski_respond_schema_as(struct esk_request *request, const struct eski_registry_query *query);
/* Like eski_respond_schema_as, but responds with only the schema's text. */
void eski_respond_text_as(struct esk_request *request, const struct eski_registry_query *query);

/* body.c: invalid input yields ESK_ERR_INVALID with a message that names the field. Any thread may
 * call these functions. */
/* Reads the body's optional "references" into the operation. */
enum esk_err eski_schema_references_read(struct esk_request *request,
                                         const struct esk_json_value *body,
                                         struct esk_error *error);
/* Reads a registration's optional "id" and "version" into the operation. */
enum esk_err eski_wanted_numbers_read(struct esk_request *request,
                                      const struct esk_json_value *body, struct esk_error *error);
void eski_schema_references_write(struct esk_json_writer *writer, struct esk_slice links);

/* errors.c */
/* Responds with an HTTP status and, on Confluent's routes, the registry's error_code. */
[[gnu::format(printf, 4, 5)]]
void eski_registry_fail(struct esk_request *request, int status, int code, const char *format, ...);
/* Responds with the registry error for a failed operation. */
void eski_registry_fail_operation(struct esk_schema_operation *operation, enum esk_err err);
void eski_registry_unknown_subject(struct esk_request *request);

/* path.c: these functions run in the loop. On invalid input, the _take functions respond with an
 * error and return false. */
/* Reads the first path parameter as the operation's subject, and sets its caller. Except under
 * /config and /mode, an alias is replaced by its subject, on which the caller needs the right too.
 */
bool eski_subject_take(struct esk_request *request);
/* Replaces the operation's subject if it is an alias, and returns whether it was one. */
bool eski_subject_unalias(struct esk_request *request);
/* Like eski_subject_take, and checks that the caller may read the subject. */
bool eski_subject_take_readable(struct esk_request *request);
/* Returns `may_read`, and responds with 403 if that is false. */
bool eski_subject_admit(struct esk_request *request, bool may_read);
/* Reads the second path parameter into the call's `number`; "latest" becomes 0. */
bool eski_version_take(struct esk_request *request);
bool eski_registry_query_take(struct esk_request *request, struct eski_registry_query *query);
/* Returns whether the subject begins with the query's subjectPrefix. */
bool eski_registry_query_covers(const struct eski_registry_query *query, struct esk_slice subject);
/* Returns whether the next list item is to be shown, given the query's `offset` (items to skip) and
 * `limit` (items to show), and counts those down. */
bool eski_registry_query_shows(struct eski_registry_query *query);
/* Moves the call's view, among the versions with its id, to the subject `wanted` or else to the
 * first subject. It skips the subjects that a DENY hides. */
void eski_schema_choose_subject(struct esk_request *request, struct esk_slice wanted);
