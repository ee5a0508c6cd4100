/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which versions a caller may read. These are the versions of the subjects on which it has
 * a right, and the versions that those reference, directly or through subjects that no DENY hides.
 * A search follows the references backwards, and visits each version at most once. */
#include "broker/registry/schemas_private.h"

#include "broker/access/authorizer.h"
#include "broker/core/steps.h"

struct step {
    const struct esk_schema *at;
    const struct esk_schema *candidate; /* The version that `at` is, or references. */
};

struct search {
    const struct esk_schemas *schemas;
    const struct esk_caller *caller;
    struct esk_buffer steps;
    struct esk_u64_map seen;
    struct esk_u64_map
        *known; /* Maps versions to &readable_mark or &hidden_mark; may be nullptr. */
    const struct esk_schema *found;
    size_t visit_count;
};

static char readable_mark, hidden_mark;

static void remember(struct search *search, const struct esk_schema *schema) {
    if (search->known != nullptr) {
        esk_u64_map_put(search->known, (uintptr_t)schema,
                        search->found != nullptr ? &readable_mark : &hidden_mark);
    }
}

static void visit(struct search *search, struct step step) {
    const struct esk_subject *subject = step.at->subject;
    search->visit_count++;
    if (search->found != nullptr || esk_u64_map_get(&search->seen, (uintptr_t)step.at) != nullptr) {
        return;
    }
    const char *mark =
        search->known != nullptr ? esk_u64_map_get(search->known, (uintptr_t)step.at) : nullptr;
    if (mark != nullptr) {
        search->found = mark == &readable_mark ? step.candidate : nullptr;
        return;
    }
    enum esk_rule rule =
        esk_authorize_subject(search->caller, esk_slice(subject->name, subject->name_size));
    if (esk_rule_permits(rule)) {
        search->found = step.candidate;
        return;
    }
    esk_u64_map_put(&search->seen, (uintptr_t)step.at, search);
    if (rule != ESK_RULE_DENY) {
        esk_buffer_append(&search->steps, &step, sizeof step);
    }
}

static void add_candidate(struct search *search, const struct esk_schema *candidate) {
    visit(search, (struct step){candidate, candidate});
}

/* Returns a readable candidate, or nullptr. A candidate in a readable subject is preferred. */
static const struct esk_schema *finish(struct search *search) {
    for (size_t next = 0; next < search->steps.size && search->found == nullptr;
         next += sizeof(struct step)) {
        struct step step;
        memcpy(&step, search->steps.data + next, sizeof step);
        const struct esk_link *head = esk_schemas_edges_to(search->schemas, step.at);
        for (struct esk_link *at = head->next; at != head && search->found == nullptr;
             at = at->next) {
            visit(search, (struct step){ESK_CONTAINER(at, struct esk_schema_edge, link)->from,
                                        step.candidate});
        }
        if (search->found != nullptr) {
            remember(search, step.at);
            remember(search, step.candidate);
        }
    }
    /* A search that has failed has shown that all the versions on its way are hidden. */
    for (size_t next = 0; next < search->steps.size && search->found == nullptr;
         next += sizeof(struct step)) {
        struct step step;
        memcpy(&step, search->steps.data + next, sizeof step);
        remember(search, step.at);
    }
    esk_buffer_fini(&search->steps);
    esk_u64_map_fini(&search->seen);
    return search->found;
}

const struct esk_schema *eski_schema_find_readable_id(const struct esk_schemas *schemas,
                                                      const struct esk_caller *caller, uint32_t id,
                                                      const struct esk_subject *subject,
                                                      bool with_deleted) {
    struct search search = {.schemas = schemas, .caller = caller};
    for (const struct esk_schema *at = esk_schemas_find(schemas, id);
         at != nullptr && search.found == nullptr; at = at->next_same) {
        if ((subject == nullptr || at->subject == subject) && (with_deleted || !at->is_deleted)) {
            add_candidate(&search, at);
        }
    }
    return finish(&search);
}

bool eski_schema_is_readable(const struct esk_schemas *schemas, const struct esk_caller *caller,
                             const struct esk_schema *schema, struct eski_readable_cache *known) {
    struct search search = {
        .schemas = schemas, .caller = caller, .known = known != nullptr ? &known->marks : nullptr};
    add_candidate(&search, schema);
    bool is_readable = finish(&search) != nullptr;
    if (known != nullptr) {
        known->visit_count += search.visit_count;
    }
    return is_readable;
}

void eski_readable_cache_fini(struct eski_readable_cache *known, struct esk_broker_shard *shard) {
    esk_step_record(shard, known->visit_count);
    esk_u64_map_fini(&known->marks);
}

bool esk_broker_schema_may_read_version(const struct esk_broker_shard *shard,
                                        const struct esk_caller *caller, struct esk_slice subject,
                                        uint32_t version, bool with_deleted) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_schema *schema =
        esk_subject_version(esk_schemas_subject(schemas, subject), version, with_deleted);
    return schema != nullptr ? eski_schema_is_readable(schemas, caller, schema, nullptr)
                             : esk_caller_may_read_subject(caller, subject);
}

bool esk_broker_schema_may_read(const struct esk_broker_shard *shard,
                                const struct esk_caller *caller, struct esk_slice name) {
    struct search search = {.schemas = &shard->catalogue.schemas, .caller = caller};
    const struct esk_subject *subject = esk_schemas_subject(search.schemas, name);
    enum esk_rule rule = esk_authorize_subject(caller, name);
    if (esk_rule_permits(rule) || rule == ESK_RULE_DENY || subject == nullptr) {
        return esk_rule_permits(rule);
    }
    for (uint32_t i = 0; i < subject->count; i++) {
        const struct step step = {subject->versions[i], subject->versions[i]};
        esk_buffer_append(&search.steps, &step, sizeof step);
    }
    return finish(&search) != nullptr;
}

/* --- Choosing a version that the caller may read --- */

bool esk_broker_schema_choose(const struct esk_broker_shard *shard, const struct esk_caller *caller,
                              struct esk_slice wanted, struct esk_schema_view *view) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_subject *subject = esk_schemas_subject(schemas, wanted);
    const struct esk_schema *found =
        subject != nullptr ? eski_schema_find_readable_id(schemas, caller, view->id, subject, true)
                           : nullptr;
    found = found != nullptr
                ? found
                : eski_schema_find_readable_id(schemas, caller, view->id, nullptr, true);
    if (found != nullptr) {
        eski_schema_view(found, schemas, view);
    }
    return found != nullptr;
}

bool esk_broker_schema_may_read_id(const struct esk_broker_shard *shard,
                                   const struct esk_caller *caller,
                                   const struct esk_schema_view *view) {
    return eski_schema_find_readable_id(&shard->catalogue.schemas, caller, view->id, nullptr,
                                        true) != nullptr;
}

bool esk_broker_schema_find_guid(const struct esk_broker_shard *shard,
                                 const struct esk_caller *caller, const uint8_t *guid,
                                 struct esk_schema_view *view) {
    const struct esk_schemas *schemas = &shard->catalogue.schemas;
    const struct esk_schema *found = nullptr, *label = nullptr, *readable = nullptr;
    uint32_t checked_id = 0;
    /* The oldest version counts, so that a later registration cannot change the result. */
    for (const struct esk_schema *at = esk_schemas_with_guid(schemas, guid); at != nullptr;
         at = at->next_with_guid) {
        if (at->id != checked_id) {
            checked_id = at->id;
            readable = eski_schema_find_readable_id(schemas, caller, at->id, nullptr, true);
        }
        enum esk_rule rule =
            esk_authorize_subject(caller, esk_slice(at->subject->name, at->subject->name_size));
        if (readable != nullptr && rule != ESK_RULE_DENY) {
            found = at;
            label = esk_rule_permits(rule) ? at : readable;
        }
    }
    if (found != nullptr) {
        /* The GUID names a spelling, which may be stored only in a subject that must stay hidden.
         */
        eski_schema_view(found, schemas, view);
        view->subject = esk_slice(label->subject->name, label->subject->name_size);
        view->version = label->version;
    }
    return found != nullptr;
}
