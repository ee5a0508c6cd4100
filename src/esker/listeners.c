/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the client listeners; see listeners.h. */
#include "esker/listeners.h"

#include "catalogue/nodes/node_listeners.h"
#include "esker/node.h"
#include "security/principal.h"

#include <stdcountof.h>
#include <stdlib.h>

static void log_open(const struct esk_listeners *listeners, const struct esk_listener_plan *plan,
                     const char *address) {
    const struct esk_field fields[] = {esk_field_text("door", esk_protocol_names[plan->protocol]),
                                       esk_field_text("address", address),
                                       esk_field_text("listener", plan->settings.name)};
    size_t count = plan->short_option != nullptr ? 2 : 3;
    esk_log_line(listeners->log, ESK_LOG_INFO, "listening", "a listener is open", fields, count);
    const struct esk_broker_options *options =
        esk_broker_shard_options(esk_broker_shard(listeners->broker, 0));
    bool is_open =
        plan->settings.allows_anonymous &&
        (options->allows_without_acl ||
         esk_super_users_have(options->super_users, esk_slice_text(ESK_PRINCIPAL_ANONYMOUS_NAME)));
    if (plan->settings.allows_anonymous && !is_open) {
        esk_log_line(listeners->log, ESK_LOG_INFO, "anonymous-listener",
                     "clients without credentials act as User:ANONYMOUS, with only what ACLs allow",
                     fields, count);
    }
    if (!esk_server_address_is_loopback(address) && plan->tls.client_authorities == nullptr &&
        (is_open || !listeners->requires_auth)) {
        esk_log_line(listeners->log, ESK_LOG_WARN, "unprotected",
                     "anyone who can reach this address may read, write and delete without a key; "
                     "to prevent that, use --auth required, and no auth=off on this listener",
                     fields, count);
    }
}

/* Opens one listener. *advertised becomes its address for clients, which the caller frees. In a
 * standalone broker, only a configured Kafka address is advertised. */
static enum esk_err open_one(const struct esk_listeners *listeners,
                             const struct esk_listener_plan *plan, char **advertised,
                             struct esk_error *error) {
    struct esk_listener settings = plan->settings;
    settings.protocol = listeners->protocols[plan->protocol];
    settings.protocol_name = esk_protocol_names[plan->protocol];
    struct esk_server_addresses addresses;
    enum esk_err err = esk_server_listen(listeners->server, &settings,
                                         esk_tls_find(listeners->tls, plan), &addresses, error);
    if (err != ESK_OK) {
        return err;
    }
    if (settings.is_main) {
        listeners->bound[plan->protocol] = esk_text_copy(addresses.texts[0]);
    }
    if (listeners->node_address != nullptr) {
        *advertised = settings.advertised != nullptr
                          ? esk_text_copy(settings.advertised)
                          : esk_node_advertised_address(listeners->node_address, settings.bind,
                                                        addresses.texts[0]);
    } else if (plan->protocol == ESK_PROTOCOL_KAFKA && settings.advertised != nullptr) {
        *advertised = esk_text_copy(settings.advertised);
    }
    for (uint32_t i = 0; i < addresses.count; i++) {
        log_open(listeners, plan, addresses.texts[i]);
    }
    return ESK_OK;
}

/* Publishes the addresses, which are indexed like the plans. A node without --listener needs only
 * the addresses of its main listeners. */
static void advertise(const struct esk_listeners *listeners, char *const *addresses) {
    const struct esk_listener_plans *plans = listeners->plans;
    const char *mains[ESK_PROTOCOL_COUNT] = {"", "", ""};
    struct esk_buffer list = {0};
    for (uint32_t i = 0; i < plans->count; i++) {
        const struct esk_listener_plan *plan = &plans->all[i];
        if (addresses[i] != nullptr && plan->settings.is_main) {
            mains[plan->protocol] = addresses[i];
        }
        if (addresses[i] != nullptr && plans->text != nullptr) {
            esk_node_listeners_add(&list, plan->settings.name, esk_protocol_names[plan->protocol],
                                   addresses[i]);
        }
    }
    esk_buffer_append(&list, "", 1);
    esk_broker_advertise(listeners->broker, mains[ESK_PROTOCOL_HTTP], mains[ESK_PROTOCOL_BINARY],
                         mains[ESK_PROTOCOL_KAFKA], (const char *)list.data);
    esk_buffer_fini(&list);
}

/* For a port that is taken. Kafka's settings turn these options into listeners of these names, so
 * a user may never have written the listener or its port. */
static void add_remedy(const struct esk_listener_plan *plan, struct esk_error *error) {
    static const char *const remedies[][2] = {
        {"http", "--bind or ESKER_BIND"},
        {"binary", "--bind-binary or ESKER_BIND_BINARY"},
        {"registry", "--bind-registry or ESKER_BIND_REGISTRY"}};
    for (size_t i = 0; i < countof(remedies); i++) {
        if (strcmp(plan->settings.name, remedies[i][0]) == 0) {
            const struct esk_error cause = *error;
            esk_error_set(error, cause.code, "%.300s; choose another port with %s", cause.text,
                          remedies[i][1]);
        }
    }
}

/* Clients that expect this broker at the default address would write to the other program. */
static void explain_taken_default(const char *remedy, struct esk_error *error) {
    const struct esk_error cause = *error;
    esk_error_set(error, cause.code,
                  "%.200s; Kafka clients would reach another program, so stop that program, or %s",
                  cause.text, remedy);
}

static enum esk_err open_default(const struct esk_listeners *listeners,
                                 const struct esk_listener_plan *plan, char **advertised,
                                 bool *is_closed, struct esk_error *error) {
    enum esk_err err = open_one(listeners, plan, advertised, error);
    *is_closed = err != ESK_OK;
    if (err != ESK_OK && plan->is_optional) {
        esk_wrap(error, "Kafka's clients are not served; --bind-kafka chooses another address");
        ESK_LOG(listeners->log, ESK_LOG_WARN, "door-closed", error->text,
                esk_field_text("door", "kafka"));
        return ESK_OK;
    }
    if (err == ESK_ERR_CONFLICT) {
        explain_taken_default("give --bind-kafka another address or none", error);
    }
    return err;
}

static enum esk_err add_ipv6_alias(const struct esk_listeners *listeners,
                                   const struct esk_listener_plan *plan, struct esk_error *error) {
    enum esk_err err = esk_server_add_ipv6_alias(listeners->server, plan->settings.name, error);
    if (err != ESK_OK && plan->has_default_address && !plan->is_optional) {
        explain_taken_default("give --bind-kafka an address or none", error);
        return err;
    }
    if (err != ESK_OK) {
        esk_wrap(error, "clients of localhost may reach another program; stop that program, or "
                        "connect to 127.0.0.1");
        ESK_LOG(listeners->log, ESK_LOG_WARN, "ipv6-loopback-taken", error->text,
                esk_field_text("listener", plan->settings.name));
    }
    return ESK_OK;
}

enum esk_err esk_listeners_open(const struct esk_listeners *listeners, struct esk_error *error) {
    const struct esk_listener_plans *plans = listeners->plans;
    char *addresses[ESK_LISTENERS_MAX] = {0};
    bool is_closed[ESK_LISTENERS_MAX] = {0};
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < plans->count && err == ESK_OK; i++) {
        err = plans->all[i].has_default_address
                  ? ESK_OK
                  : open_one(listeners, &plans->all[i], &addresses[i], error);
        if (err == ESK_ERR_CONFLICT) {
            add_remedy(&plans->all[i], error);
        }
        if (err != ESK_OK) {
            esk_listener_plan_wrap(&plans->all[i], error);
        }
    }
    /* The default Kafka listener opens last, so that it cannot take a configured address. */
    for (uint32_t i = 0; i < plans->count && err == ESK_OK; i++) {
        if (plans->all[i].has_default_address) {
            err = open_default(listeners, &plans->all[i], &addresses[i], &is_closed[i], error);
        }
    }
    /* The aliases follow, for the same reason. */
    for (uint32_t i = 0; i < plans->count && err == ESK_OK; i++) {
        if (plans->all[i].has_ipv6_alias && !is_closed[i]) {
            err = add_ipv6_alias(listeners, &plans->all[i], error);
        }
    }
    err = err == ESK_OK ? esk_server_accept(listeners->server, error) : err;
    if (err == ESK_OK) {
        advertise(listeners, addresses);
    }
    for (uint32_t i = 0; i < plans->count; i++) {
        free(addresses[i]);
    }
    return err;
}
