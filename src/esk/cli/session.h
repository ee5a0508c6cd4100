/* SPDX-License-Identifier: Apache-2.0 */
/* The context of an esk command: its arguments, its HTTP connection and its output. */
#pragma once

#include "esk/cli/arguments.h"
#include "esk/cli/settings.h"
#include "esk/http/client.h"
#include "wire/json/document.h"
#include "wire/json/writer.h"

enum esk_exit {
    ESK_EXIT_DONE = 0,
    ESK_EXIT_FAILED = 1, /* the broker could not be reached or answered with an error */
    ESK_EXIT_USAGE = 2,  /* the command line is wrong */
};

/* The request that is being built; see call.h. */
struct esk_call {
    const struct esk_tool_route *route;
    char *path; /* owned */
    struct esk_buffer query, body;
    struct esk_json_writer writer; /* Writes the members of `body`. */
};

struct esk_session {
    struct esk_arguments *arguments;
    const struct esk_row *row; /* What the command sends and prints; see row.h. */
    struct esk_call call;
    struct esk_settings settings;
    struct esk_http_tls tls;
    struct esk_http_login login;
    struct esk_http_servers servers;
    struct esk_http_client client;
    /* The last parsed response, which JSON values point into. */
    struct esk_json_document *document;
    struct esk_buffer out; /* output that is not written yet */
    /* Output that precedes `out` and is already escaped and coloured for a terminal. */
    struct esk_buffer shown;
    bool has_colours; /* Colours are enabled on stdout. */
    bool is_json;
    bool shows_progress; /* stderr is a terminal */
    bool has_no_reader;  /* The reader of stdout, such as head, has exited. */
    bool was_reached;    /* The broker has responded at least once. */
    /* The last call got no response, or a response that asks for a later retry. */
    bool is_unreachable;
    bool is_unconfirmed; /* No leader has confirmed some response, and the user has been told. */
    char warning[ESK_ERROR_TEXT_BYTES]; /* The broker's warning that was printed last. */
    struct esk_node_names
        *node_names; /* See nodes.h; nullptr until it is needed. One allocation. */
};

/* Returns a hint to append to an error about a missing or wrong API key. */
const char *esk_key_hint(const struct esk_client_identity *identity);

/* Runs a command and returns an enum esk_exit. */
typedef int esk_command_function(struct esk_session *session);

/* Writes "esk: ..." to stderr, escaping control characters on a terminal, and returns `code`. */
[[gnu::format(printf, 2, 3)]]
int esk_print_error(int code, const char *format, ...);

/* Works like esk_session_exchange but prints no error. Sets *was_sent if the broker may have
 * executed the request. */
enum esk_err esk_session_try(struct esk_session *session, const char *method, const char *path,
                             struct esk_slice body, bool *was_sent, struct esk_error *error);
/* Gets and parses a document that the command can do without. Prints no error. */
bool esk_session_try_get(struct esk_session *session, const char *path,
                         struct esk_json_value *root);
/* Asks the broker. A command calls this before an optional request that needs an admin, because a
 * refusal would appear in the audit log and in the user's account. */
bool esk_session_is_admin(struct esk_session *session);
/* Prints an error from esk_session_try and returns ESK_EXIT_FAILED. */
int esk_session_print_error(const struct esk_session *session, enum esk_err err,
                            const struct esk_error *error);
/* Sends a request and receives the response, whatever its status, into session->client.answer. */
int esk_session_exchange(struct esk_session *session, const char *method, const char *path,
                         struct esk_slice body);
/* Sends a request and parses the JSON response. body.data is nullptr for no body. For a 2xx status,
 * returns ESK_EXIT_DONE and sets *root, which is valid until the next call. Otherwise prints an
 * error with the broker's message. */
int esk_session_call(struct esk_session *session, const char *method, const char *path,
                     struct esk_slice body, struct esk_json_value *root);
/* Checks and parses a response as esk_session_call does, and prints its warning. The response may
 * come from esk_http_client_receive on any connection. */
int esk_session_read(struct esk_session *session, const struct esk_http_answer *answer,
                     struct esk_json_value *root);
/* Prints the response's X-Es-Warning header, unless it repeats the previous warning. */
void esk_session_print_warning(struct esk_session *session, const struct esk_http_answer *answer);
static inline int esk_session_get(struct esk_session *session, const char *path,
                                  struct esk_json_value *root) {
    return esk_session_call(session, "GET", path, esk_slice(nullptr, 0), root);
}

/* Writes session->out to stdout, escaping control characters on a terminal. Returns ESK_EXIT_FAILED
 * if the output cannot be written. */
int esk_session_flush(struct esk_session *session);
/* Sets the ESK_COLOUR_ value (terminal.h) for the text appended to session->out next, if stdout has
 * colours. */
void esk_session_colour(struct esk_session *session, const char *colour);
/* Sleeps for pause_ms. Returns ESK_EXIT_FAILED if a signal arrives or the reader of stdout
 * exits. */
int esk_session_pause(struct esk_session *session, int pause_ms);
/* Records that the reader of stdout has exited, and returns ESK_EXIT_FAILED. */
int esk_session_stdout_closed(struct esk_session *session);
/* Appends the body of the last response to session->out unchanged, followed by a newline. It can
 * serve as the `print` of a row. */
void esk_session_append_answer(struct esk_session *session, const struct esk_json_value *);
/* Does the same, and writes the output. */
int esk_session_print_answer(struct esk_session *session);

/* These functions return a field of a JSON object, or false, 0 or an empty slice if the field is
 * missing. */
bool esk_json_field_bool(const struct esk_json_value *object, const char *key);
uint64_t esk_json_field_number(const struct esk_json_value *object, const char *key);
struct esk_slice esk_json_field_text(const struct esk_json_value *object, const char *key);

/* Returns an iterator over the array field `key`; it is empty if the field is missing. */
struct esk_json_iterator esk_json_field_elements(const struct esk_json_value *object,
                                                 const char *key);

/* Returns the URL query parameter for --isolation. The command must have that option. */
const char *esk_isolation_query(const struct esk_session *session);

/* Builds a URL path around a name, such as "/topics/NAME/...". The caller frees the result. */
char *esk_path(const char *before, const char *name, const char *after);

/* Refuses a --key that was probably meant as a record's key, and returns an enum esk_exit. May send
 * a request. `purpose` completes the words "and does not". */
int esk_check_key_option(struct esk_session *session, const char *purpose);
