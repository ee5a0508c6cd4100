/* SPDX-License-Identifier: Apache-2.0 */
/* The settings of --topic-default. A list has items NAME=VALUE, separated by spaces. A later item
 * replaces an earlier item of the same setting. */
#pragma once

#include "model/topic_config.h"

struct esk_broker;

/* Returns ESK_ERR_INVALID if the list is empty, or has an invalid name or value. */
enum esk_err esk_topic_defaults_parse(const char *list, struct esk_setting_values *values,
                                      struct esk_error *error);

/* Stores the defaults of the list, which may be nullptr, and warns of those that keep another value
 * and of those that an earlier list has left. Blocks like esk_start_step_run, and returns the
 * errors of esk_broker_settings_change. */
enum esk_err esk_topic_defaults_store(struct esk_broker *broker, const char *list,
                                      struct esk_error *error);
