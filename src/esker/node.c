/* SPDX-License-Identifier: Apache-2.0 */
#include "esker/node.h"

#include "base/address.h"
#include "broker/lifecycle/copies/declare.h"
#include "esker/listener_options.h"
#include "model/names.h"
#include "server/connection/endpoint.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <unistd.h>

static bool is_any_address(const char *address) {
    return *address == ':' || strncmp(address, "0.0.0.0:", 8) == 0 ||
           strncmp(address, "[::]:", 5) == 0;
}

bool esk_node_has_data(const char *folder) {
    ESK_CLEANUP_FREE char *meta = esk_text_format("%s/esker.meta", folder);
    return access(meta, F_OK) == 0;
}

static enum esk_err check_recovery(const struct esk_options *options, struct esk_error *error) {
    const struct esk_option_value *values = options->values;
    const bool is_restore = values[ESK_OPTION_RESTORE].text != nullptr;
    const char *folder = values[ESK_OPTION_DATA_DIR].text;
    if (options->is_recovery && is_restore) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "esker recover cannot be used with --restore; name the backup as a source");
    }
    if (options->is_recovery && options->source_count == 0 &&
        values[ESK_OPTION_TIER].text == nullptr && access(folder, F_OK) != 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--data-dir %.300s: no data directory can be read there", folder);
    }
    if (!options->is_recovery &&
        (values[ESK_OPTION_APPLY].text != nullptr || values[ESK_OPTION_JSON].number != 0 ||
         values[ESK_OPTION_FROM_CLUSTER].text != nullptr)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--apply, --from-cluster and --json are only for esker recover");
    }
    if (!options->is_recovery && !is_restore &&
        (values[ESK_OPTION_NO_GAP].number != 0 || values[ESK_OPTION_WITHOUT_UPLOADS].number != 0)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--no-gap and --without-uploads are only for --restore and esker recover");
    }
    if (values[ESK_OPTION_DECLARE_COPY].text == nullptr) {
        return ESK_OK;
    }
    return is_restore ? esk_fail(error, ESK_ERR_INVALID,
                                 "--declare-copy cannot be used with --restore; give it to the "
                                 "start that follows")
                      : esk_copy_declaration_check(values[ESK_OPTION_DECLARE_COPY].text, error);
}

enum esk_err esk_node_options_check(const struct esk_options *options, struct esk_error *error) {
    static const enum esk_option dependent[] = {
        ESK_OPTION_JOIN,      ESK_OPTION_CLUSTER_KEY,   ESK_OPTION_CLUSTER_ADVERTISE,
        ESK_OPTION_NODE_NAME, ESK_OPTION_REBUILD_AFTER, ESK_OPTION_REBUILD_RESERVE};
    const struct esk_option_value *values = options->values;
    const char *bind = values[ESK_OPTION_CLUSTER_BIND].text;
    const char *advertised = values[ESK_OPTION_CLUSTER_ADVERTISE].text;
    const char *rack = values[ESK_OPTION_RACK].text;
    if (check_recovery(options, error) != ESK_OK) {
        return ESK_ERR_INVALID;
    }
    for (size_t i = 0; bind == nullptr && i < countof(dependent); i++) {
        if (values[dependent[i]].text != nullptr) {
            return esk_fail(error, ESK_ERR_INVALID, "--%s is given without --cluster-bind",
                            esk_option_table[dependent[i]].name);
        }
    }
    if (bind != nullptr && values[ESK_OPTION_CLUSTER_KEY].text == nullptr) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--cluster-bind is given without --cluster-key; esk cluster key makes one");
    }
    if (bind != nullptr && is_any_address(advertised != nullptr ? advertised : bind)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "other nodes cannot connect to %s: name this machine with "
                        "--cluster-advertise",
                        advertised != nullptr ? advertised : bind);
    }
    const char *name = values[ESK_OPTION_NODE_NAME].text;
    enum esk_err err = ESK_OK;
    if (rack != nullptr) {
        err = esk_id_check(esk_slice_text(rack), "--rack", error);
    }
    if (err == ESK_OK && name != nullptr) {
        return esk_id_check(esk_slice_text(name), "--node-name", error);
    }
    return err;
}

/* Returns the value of --join, or nullptr if it names no other node. */
static const char *other_nodes(const struct esk_option_value *values) {
    const char *join = values[ESK_OPTION_JOIN].text;
    const char *own = values[ESK_OPTION_CLUSTER_ADVERTISE].text;
    own = own != nullptr ? own : values[ESK_OPTION_CLUSTER_BIND].text;
    return join != nullptr && own != nullptr && strcmp(join, own) == 0 ? nullptr : join;
}

void esk_node_options_apply(const struct esk_options *options, struct esk_broker_options *broker) {
    const struct esk_option_value *values = options->values;
    broker->join = other_nodes(values);
    broker->rack = values[ESK_OPTION_RACK].text;
    broker->node_name = values[ESK_OPTION_NODE_NAME].text;
    broker->lead_delay_ms = values[ESK_OPTION_LEAD_DELAY].number;
    broker->stop_delay_ms = values[ESK_OPTION_STOP_DELAY].number;
    broker->balance_disk_percent = (uint32_t)values[ESK_OPTION_BALANCE_DISK_PERCENT].number;
    if (values[ESK_OPTION_REBUILD_AFTER].text != nullptr) {
        broker->rebuild_after_ms = values[ESK_OPTION_REBUILD_AFTER].number;
    }
    if (values[ESK_OPTION_REBUILD_RESERVE].text != nullptr) {
        broker->rebuild_reserve_bytes = values[ESK_OPTION_REBUILD_RESERVE].number;
    }
}

/* Checks that the listeners' addresses can be bound. Binds them all at once, because they may
 * conflict with each other. */
static enum esk_err probe_listeners(const struct esk_options *options, struct esk_error *error) {
    struct esk_listener_plans plans;
    struct esk_sockets sockets[ESK_LISTENERS_MAX] = {0};
    enum esk_err err = esk_listener_plans_init(&plans, options, error);
    for (uint32_t i = 0; i < plans.count && err == ESK_OK; i++) {
        if (!plans.all[i].is_optional) {
            err = esk_endpoint_listen(plans.all[i].settings.bind, nullptr, &sockets[i], error);
        }
        if (err != ESK_OK) {
            esk_listener_plan_wrap(&plans.all[i], error);
        }
    }
    for (uint32_t i = 0; i < plans.count; i++) {
        esk_sockets_close(&sockets[i]);
    }
    esk_listener_plans_fini(&plans);
    return err;
}

enum esk_err esk_node_join_check(const struct esk_options *options, const char *node_address,
                                 struct esk_error *error) {
    const struct esk_option_value *values = options->values;
    if (esk_node_has_data(values[ESK_OPTION_DATA_DIR].text)) {
        return ESK_OK;
    }
    /* The node may have lost its disk, and must not found a second cluster unasked. */
    if (values[ESK_OPTION_JOIN].text == nullptr && !values[ESK_OPTION_EPHEMERAL].number) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%.150s has no esker.meta, so this node needs --join. List the nodes of "
                        "its cluster, or found a new cluster of one node with --join %.150s",
                        values[ESK_OPTION_DATA_DIR].text, node_address);
    }
    return other_nodes(values) != nullptr ? probe_listeners(options, error) : ESK_OK;
}

static char *with_port_of(const char *address, const char *bound) {
    return esk_text_format("%.*s:%d", (int)esk_address_of(address).written.size, address,
                           esk_address_of(bound).port);
}

char *esk_node_address(const struct esk_options *options, const char *bound) {
    const char *advertised = options->values[ESK_OPTION_CLUSTER_ADVERTISE].text;
    return advertised != nullptr
               ? esk_text_copy(advertised)
               : with_port_of(options->values[ESK_OPTION_CLUSTER_BIND].text, bound);
}

char *esk_node_advertised_address(const char *node_address, const char *given, const char *bound) {
    return with_port_of(is_any_address(bound) ? node_address : given, bound);
}
