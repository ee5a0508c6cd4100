/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the options into the list of client listeners. --bind and the options --bind-NAME are
 * short forms for listeners named "http" and NAME. docs/reference/options.md has the
 * rules. */
#pragma once

#include "esker/options.h"
#include "security/certificates.h"
#include "server/connection/listener.h"

#define ESK_NAMED_LISTENERS_MAX 16 /* The most listeners that --listener can add. */

/* Listeners open in this order, so that an HTTP response implies that the others are open. */
enum esk_protocol {
    ESK_PROTOCOL_BINARY,
    ESK_PROTOCOL_KAFKA,
    ESK_PROTOCOL_HTTP,
    ESK_PROTOCOL_COUNT
};
extern const char *const esk_protocol_names[ESK_PROTOCOL_COUNT];

#define ESK_LISTENERS_MAX (ESK_NAMED_LISTENERS_MAX + ESK_PROTOCOL_COUNT + 1)

struct esk_listener_plan {
    struct esk_listener settings; /* Without the protocol and its name. */
    enum esk_protocol protocol;
    struct esk_certificate_files tls; /* tls.certificate is nullptr without TLS. */
    const char *users_file;           /* esk_user_files_load fills settings.users from it. */
    const char *short_option; /* The short form, such as "--bind"; nullptr for --listener. */
    bool has_default_address; /* This is the Kafka listener, and no option has given its address. */
    /* A failure to bind that address is only a warning, because the broker has its own --bind, as a
     * second broker on a machine has. */
    bool is_optional;
    bool has_ipv6_alias; /* The listener is at 127.0.0.1, and is to serve ::1 too. */
};

struct esk_listener_plans {
    struct esk_listener_plan all[ESK_LISTENERS_MAX]; /* In the order in which they open. */
    uint32_t count;
    char *text; /* An owned copy of --listener's value, into which the plans point; nullptr if none.
                 */
    struct esk_arena users; /* Holds the users of all listeners. */
};

/* Builds the list, which borrows from `options`. Returns ESK_ERR_INVALID if options contradict each
 * other. Call esk_listener_plans_fini even after a failure. */
enum esk_err esk_listener_plans_init(struct esk_listener_plans *plans,
                                     const struct esk_options *options, struct esk_error *error);
void esk_listener_plans_fini(struct esk_listener_plans *plans);
/* Returns the protocol's main listener, or nullptr if the protocol has no listener. */
const struct esk_listener_plan *esk_listener_plans_main(const struct esk_listener_plans *plans,
                                                        enum esk_protocol protocol);
/* Adds the option that configured the listener to an error's message. */
void esk_listener_plan_wrap(const struct esk_listener_plan *plan, struct esk_error *error);
