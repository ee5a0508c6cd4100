/* SPDX-License-Identifier: Apache-2.0 */
/* Mirrors the source's ACLs. The step reads them all, and then writes the differences, one
 * catalogue entry after another. Changes that take rights away come first, so that no user has a
 * right in between that neither the old nor the new ACLs give. A failed read changes nothing. */
#include "broker/mirror/metadata/steps.h"

#include "broker/access/mirrored_acls.h"
#include "broker/metadata/changes.h"
#include "broker/mirror/control/patterns.h"
#include "broker/mirror/metadata/acls_private.h"
#include "broker/topics/mirrored.h"
#include "observe/limits.h"

#include <stdcountof.h>
#include <stdlib.h>

#define PROBED_TOPICS_MAX 16
#define RESOURCE_TOPIC 2

struct copy {
    struct esk_mirror_step *step;
    struct esk_source_call call;
    struct esk_kafka_describe_acls_request request;
    struct esk_kafka_unknown_tag tag;
    /* Asks for a config that only Esker has. */
    struct esk_source_call probe;
    struct esk_kafka_describe_configs_request probe_request;
    struct esk_kafka_describe_configs_request_describe_configs_resource probed[PROBED_TOPICS_MAX];
    struct esk_slice probed_key;
    bool is_esker;

    struct eski_wanted_acls acls;
    size_t frozen_count; /* The topics that had been promoted when `acls` was filled. */
    struct esk_change change;
    struct esk_buffer list;
    bool is_cancelled;
    bool has_denials; /* Nothing that the source denies is allowed by a mirrored ACL. */
};

/* Returns nullptr if the mirror takes no ACLs. Without authentication, a DENY protects nothing. */
static const struct esk_mirror *mirror_of(const struct esk_mirror_step *step) {
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&step->shard->catalogue.mirrors, step->mirror_id);
    if (mirror == nullptr ||
        (!mirror->settings.acls &&
         (mirror->settings.topics.size == 0 || !step->shard->broker->options.auth_required))) {
        return nullptr;
    }
    bool resumes = step->has_new_topics && mirror->settings.phase == ESK_MIRROR_FOLLOWING;
    return resumes || !esk_mirror_is_switched(mirror) ? mirror : nullptr;
}

static size_t count_frozen(const struct esk_mirrors *mirrors) {
    size_t count = 0;
    for (size_t i = 0; i < mirrors->count; i++) {
        count += mirrors->all[i].promoted_count + mirrors->all[i].retired.count;
    }
    return count;
}

static void finish(struct copy *copy, enum esk_err err) {
    struct esk_mirror_step *step = copy->step;
    step->has_acl_error = err != ESK_OK;
    step->may_lack_denials = err != ESK_OK && !copy->has_denials;
    esk_source_release(&copy->call);
    esk_source_release(&copy->probe);
    esk_map_fini(&copy->acls.wanted);
    esk_map_fini(&copy->acls.grants);
    esk_buffer_fini(&copy->list);
    free(copy);
    if (err != ESK_OK) {
        esk_wrap(&step->error, "ACLs are not copied");
    }
    step->cancel = nullptr;
    step->done(step, err);
}

/* --- Writing the differences --- */

/* Lists one entry's worth of additions or removals with this permission, and counts them. */
static size_t list_differences(struct copy *copy, const struct esk_mirror *mirror, bool removes,
                               enum esk_acl_permission permission) {
    const struct esk_catalogue *catalogue = &copy->step->shard->catalogue;
    const struct esk_map *from = removes ? &mirror->acls : &copy->acls.wanted;
    const struct esk_map *other = removes ? &copy->acls.wanted : &mirror->acls;
    struct esk_slice stored;
    void *value;
    size_t count = 0;
    for (size_t at = 0;
         copy->list.size < ESK_ACL_ENTRY_BYTES && esk_map_next(from, &at, &stored, &value);) {
        struct esk_reader reader = esk_reader(stored);
        struct esk_acl acl;
        if (esk_map_get(other, stored) != nullptr || !esk_acl_decode(&reader, &acl) ||
            acl.permission != permission) {
            continue;
        }
        bool is_local = esk_acl_table_has(catalogue->acls.table, &acl) &&
                        !esk_mirrors_hold_acl(&catalogue->mirrors, stored);
        if (!is_local) {
            esk_buffer_append(&copy->list, stored.data, stored.size);
            count++;
        }
    }
    return count;
}

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error) {
    static const struct {
        bool removes;
        enum esk_acl_permission permission;
    } order[] = {
        {true, ESK_ACL_ALLOW}, {false, ESK_ACL_DENY}, {false, ESK_ACL_ALLOW}, {true, ESK_ACL_DENY}};
    struct copy *copy = ESK_CONTAINER(change, struct copy, change);
    const struct esk_mirror *mirror = mirror_of(copy->step);
    copy->list.size = 0;
    if (mirror == nullptr || copy->acls.is_denials_only == (mirror->settings.acls != 0)) {
        return ESK_OK;
    }
    if (count_frozen(&catalogue->mirrors) != copy->frozen_count) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "topics were switched meanwhile; try again");
    }
    size_t count = eski_acls_list_replacements(&copy->acls, mirror, &copy->list);
    bool removes = false;
    for (size_t i = 0; count == 0 && i < countof(order); i++) {
        removes = order[i].removes;
        count = list_differences(copy, mirror, removes, order[i].permission);
    }
    if (count == 0) {
        return ESK_OK;
    }
    if (!removes && esk_acl_table_count(catalogue->acls.table) + count > ESK_ACLS_MAX) {
        esk_limit_refuse(ESK_LIMIT_ACLS);
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "a cluster has at most %d ACLs; remove some, or set acls to false",
                        ESK_ACLS_MAX);
    }
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_MIRROR_ACLS,
                                           .mirror_acls = {.mirror = copy->step->mirror_id,
                                                           .removes = removes,
                                                           .acls = esk_buffer_slice(&copy->list)}};
    return ESK_OK;
}

static void write_next(struct copy *copy);

static void on_written(struct esk_change *change, enum esk_err err) {
    struct copy *copy = ESK_CONTAINER(change, struct copy, change);
    if (err != ESK_OK || copy->list.size == 0) {
        copy->has_denials = err == ESK_OK;
        copy->step->error = err != ESK_OK ? change->error : copy->acls.refusal;
        finish(copy, err != ESK_OK ? err : copy->acls.refusal.code);
    } else {
        write_next(copy);
    }
}

static void write_next(struct copy *copy) {
    if (copy->is_cancelled) {
        finish(copy, esk_fail(&copy->step->error, ESK_ERR_UNAVAILABLE,
                              "the copying was interrupted; try again"));
        return;
    }
    copy->change = (struct esk_change){.decide = decide, .done = on_written};
    esk_change_submit(copy->step->shard, &copy->change);
}

/* --- Reading the source's ACLs --- */

static enum esk_err check_response(const struct copy *copy, struct esk_error *error) {
    const struct esk_kafka_describe_acls_response *response = copy->call.response;
    const struct esk_mirror *mirror = mirror_of(copy->step);
    if (response == nullptr) {
        *error = copy->call.error;
        return ESK_ERR_UNAVAILABLE;
    }
    if (mirror != nullptr && !esk_slice_equal(mirror->settings.source_cluster_id,
                                              esk_slice_text(copy->call.cluster_id))) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "another cluster has responded; correct bootstrap_servers");
    }
    switch (response->error_code) {
    case ESK_KAFKA_ERR_NONE:
        return ESK_OK;
    case ESK_KAFKA_ERR_SECURITY_DISABLED:
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the source has no authorizer (SECURITY_DISABLED); set acls to false");
    case ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED:
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the source responded with CLUSTER_AUTHORIZATION_FAILED; "
                        "allow the mirror's user Describe on the cluster");
    default:
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s",
                        esk_source_refusal(response->error_code).text);
    }
}

/* A source that lacks all the topics and most of the ACLs has lost its data. Anything less is a
 * revocation. */
static void keep_if_lost(struct copy *copy, const struct esk_mirror *mirror) {
    struct esk_slice stored;
    size_t lost_count = 0;
    void *value;
    for (size_t at = 0;
         copy->step->has_lost_topics && esk_map_next(&mirror->acls, &at, &stored, &value);) {
        lost_count += esk_map_get(&copy->acls.wanted, stored) == nullptr &&
                      esk_map_get(&copy->acls.grants, stored) == nullptr;
    }
    if (2 * lost_count <= mirror->acls.count || copy->acls.refusal.code != ESK_OK) {
        return;
    }
    for (size_t at = 0; esk_map_next(&mirror->acls, &at, &stored, &value);) {
        if (esk_map_get(&copy->acls.grants, stored) == nullptr) {
            esk_map_put(&copy->acls.wanted, stored, copy);
        }
    }
    copy->step->warn(copy->step, ESK_WARN_FAILED,
                     "the source has lost all copied topics and %zu of the %zu copied ACLs, so the "
                     "ACLs are kept; "
                     "fail over, or delete the topics here too",
                     lost_count, mirror->acls.count);
}

static void compare(struct copy *copy, enum eski_acl_source source) {
    const struct esk_mirror *mirror = mirror_of(copy->step);
    copy->acls.source = source;
    eski_acls_read(&copy->acls, copy->call.response);
    if (mirror != nullptr) {
        copy->frozen_count = count_frozen(&copy->step->shard->catalogue.mirrors);
        if (copy->acls.is_denials_only) {
            eski_acls_reduce(&copy->acls, mirror);
        }
        eski_acls_freeze(&copy->acls, mirror);
        keep_if_lost(copy, mirror);
    }
    if (copy->acls.wanted.count > ESK_ACLS_MAX) {
        finish(copy, esk_fail(&copy->step->error, ESK_ERR_CONFLICT,
                              "the source has over %d ACLs; remove some, or set acls to false",
                              ESK_ACLS_MAX));
    } else {
        write_next(copy);
    }
}

static bool is_unreadable(const struct esk_source_call *call) {
    const struct esk_kafka_describe_acls_response *response = call->response;
    return response == nullptr
               ? call->error.code == ESK_ERR_UNSUPPORTED
               : response->error_code == ESK_KAFKA_ERR_SECURITY_DISABLED ||
                     response->error_code == ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED;
}

static void on_described(struct esk_source_call *call) {
    struct copy *copy = ESK_CONTAINER(call, struct copy, call);
    const struct esk_kafka_describe_acls_response *response = call->response;
    enum esk_err err = check_response(copy, &copy->step->error);
    if (copy->acls.is_denials_only && is_unreadable(call)) {
        if (response == nullptr || response->error_code != ESK_KAFKA_ERR_SECURITY_DISABLED) {
            copy->step->object(copy->step, ESK_WARN_ACL,
                               "the source's DENYs cannot be read, so a denied user may read the "
                               "copies; allow the mirror's user Describe on the cluster");
        }
        finish(copy, ESK_OK);
    } else if (err != ESK_OK) {
        copy->has_denials =
            response != nullptr && response->error_code == ESK_KAFKA_ERR_SECURITY_DISABLED;
        finish(copy, err);
    } else if (response->unknown_tags != nullptr &&
               response->unknown_tags->tag == ESK_MIRROR_ACL_TAG) {
        compare(copy, ESKI_SOURCE_ESKER);
    } else if (copy->is_esker) {
        finish(copy,
               esk_fail(&copy->step->error, ESK_ERR_CONFLICT,
                        "the source runs an old release of Esker, which does not tell ACLs from "
                        "the grants of API keys; upgrade the source"));
    } else {
        compare(copy, ESKI_SOURCE_KAFKA);
    }
}

/* Only a source that may be Esker gets the tagged field. */
static void on_probed(struct esk_source_call *call) {
    struct copy *copy = ESK_CONTAINER(call, struct copy, probe);
    const struct esk_kafka_describe_configs_response *response = call->response;
    if (response == nullptr) {
        copy->step->error = call->error;
        finish(copy, ESK_ERR_UNAVAILABLE);
        return;
    }
    bool is_known = false;
    for (int32_t i = 0; i < response->results.count; i++) {
        auto const result = &response->results.items[i];
        is_known |= result->error_code == 0;
        copy->is_esker |= result->configs.count > 0 &&
                          esk_slice_equal(result->configs.items->name, copy->probed_key);
    }
    copy->request.unknown_tags = is_known && !copy->is_esker ? nullptr : &copy->tag;
    esk_source_send(copy->step->source, &copy->call);
}

static void probe(struct copy *copy) {
    struct esk_slice name;
    int32_t count = 0;
    void *value;
    copy->probed_key = esk_slice_text(ESK_PARTITIONER_CONFIG);
    for (size_t at = 0; count < PROBED_TOPICS_MAX &&
                        esk_map_next(copy->step->source_topics, &at, &name, &value);) {
        if (esk_mirror_patterns_match_topic(copy->step->topic_patterns, name)) {
            copy->probed[count].resource_type = RESOURCE_TOPIC;
            copy->probed[count].resource_name = name;
            copy->probed[count].configuration_keys.items = &copy->probed_key;
            copy->probed[count++].configuration_keys.count = 1;
        }
    }
    copy->probe_request.resources.items = copy->probed;
    copy->probe_request.resources.count = count;
    copy->probe = (struct esk_source_call){.api = ESK_SOURCE_DESCRIBE_CONFIGS,
                                           .node = ESK_SOURCE_ANY,
                                           .request = &copy->probe_request,
                                           .done = on_probed};
    esk_source_send(copy->step->source, &copy->probe);
}

static void cancel(struct esk_mirror_step *step) {
    struct copy *copy = step->state;
    copy->is_cancelled = true;
    if (copy->change.done == nullptr) {
        write_next(copy);
    }
}

void esk_mirror_sync_acls(struct esk_mirror_step *step) {
    if (mirror_of(step) == nullptr) {
        step->done(step, ESK_OK);
        return;
    }
    struct copy *copy = esk_alloc(sizeof *copy);
    *copy =
        (struct copy){.step = step,
                      .call = {.api = ESK_SOURCE_DESCRIBE_ACLS,
                               .node = ESK_SOURCE_ANY,
                               .request = &copy->request,
                               .done = on_described},
                      .request = {.resource_type_filter = ESK_ACL_ANY,
                                  .pattern_type_filter = ESK_ACL_ANY,
                                  .operation = ESK_ACL_ANY,
                                  .permission_type = ESK_ACL_ANY},
                      .tag = {.tag = ESK_MIRROR_ACL_TAG, .data = esk_slice_text("")},
                      .acls = {.step = step, .is_denials_only = !mirror_of(step)->settings.acls}};
    step->state = copy;
    step->cancel = cancel;
    probe(copy);
}
