/* SPDX-License-Identifier: Apache-2.0 */
/* Functions that respond to a request. */
#pragma once

#include "server/http/protocol/request.h"
#include "wire/json/writer.h"

/* Returns a writer for a response that is built whole. Write one JSON value, then call
 * esk_respond. */
struct esk_json_writer esk_respond_begin(struct esk_request *request);
void esk_respond(struct esk_request *request, int status);
void esk_respond_empty(struct esk_request *request); /* Responds with 200 and {}. */
void esk_respond_fill(struct esk_request *request, esk_request_fill fill);
void esk_respond_fill_status(struct esk_request *request, int status, esk_request_fill fill);
/* Responds with an error. The client sees the message, unless the error is internal. */
void esk_respond_error(struct esk_request *request, enum esk_err err,
                       const struct esk_error *error);
[[gnu::format(printf, 3, 4)]]
void esk_respond_error_text(struct esk_request *request, enum esk_err err, const char *format, ...);
/* Writes the members of an error response that programs read: `code`, `maybe_written` and, if
 * request->error_resource is set, `resource`. esk_respond_error does so by itself. */
void esk_error_write_code(struct esk_json_writer *writer, const struct esk_request *request,
                          enum esk_err err);
/* Writes the members of an error response for one part of a request that goes on, and counts the
 * error as esk_respond_error would. */
void esk_error_write_part(struct esk_json_writer *writer, struct esk_request *request,
                          const struct esk_error *error);
/* Logs an internal error under a new id, and writes the message for the client to `visible`. */
void esk_request_log_internal(struct esk_request *request, enum esk_err err, const char *text,
                              char visible[40]);

/* Returns whether the route belongs to Confluent's schema registry API, whose errors also have
 * error_code and message. */
bool esk_route_is_registry(const struct esk_route *route);
/* Returns whether the response may have only the fields that Confluent 7 sends. */
bool esk_registry_limits_fields(const struct esk_request *request);
void esk_registry_write_error(struct esk_json_writer *writer, int code, const char *text);
