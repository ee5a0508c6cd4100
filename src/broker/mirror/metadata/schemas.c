/* SPDX-License-Identifier: Apache-2.0 */
/* Mirrors schemas. A thread of the step's own reads the source's registry, and a failed reading
 * changes nothing. The step then writes each difference as one catalogue entry. References make
 * versions wait for each other, so it repeats its pass until nothing changes, and a last pass
 * reports what is left. */
#include "broker/mirror/metadata/steps.h"

#include "broker/core/broker_private.h"
#include "broker/metadata/changes.h"
#include "broker/mirror/metadata/schema_plan_private.h"

#include <stdlib.h>

/* Each TLS connection loads the authorities anew, so only a promotion uses many. */
#define USUAL_CONNECTIONS 4

struct item {
    const struct esk_registry_subject *subject;
    const struct esk_registry_version *version; /* nullptr for the subject's settings. */
};

struct copy {
    struct esk_mirror_step *step;
    atomic_bool is_cancelled;

    /* The worker uses these members until its mail returns. */
    struct esk_broker_shard *shard;
    struct esk_executor *worker;
    struct esk_mail mail;
    const char *url, *credentials;
    struct esk_registry_reading reading;
    struct esk_error error;

    struct esk_buffer items;
    size_t position;
    bool has_written; /* In this pass. */
    struct eski_schema_plan plan;
    struct esk_change change;
};

/* Returns nullptr if the mirror no longer takes schemas. */
static const struct esk_mirror *mirror_of(const struct esk_mirror_step *step) {
    const struct esk_mirror *mirror =
        esk_mirrors_find_id(&step->shard->catalogue.mirrors, step->mirror_id);
    bool copies = mirror != nullptr && mirror->settings.schema_registry.size > 0 &&
                  !esk_mirror_is_switched(mirror);
    return copies ? mirror : nullptr;
}

static void finish(struct copy *copy, enum esk_err err) {
    struct esk_mirror_step *step = copy->step;
    step->error = copy->error;
    step->cancel = nullptr;
    esk_broker_memory_release(step->shard, copy->reading.arena.bytes);
    esk_registry_reading_fini(&copy->reading);
    esk_buffer_fini(&copy->items);
    eski_schema_plan_fini(&copy->plan);
    free(copy);
    eski_operation_end(step->shard);
    step->done(step, err);
}

/* --- Writing the differences --- */

static const struct item *current(const struct copy *copy) {
    const struct item *items = (const void *)copy->items.data;
    return copy->position < copy->items.size / sizeof *items ? &items[copy->position] : nullptr;
}

static enum esk_err decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error) {
    struct copy *copy = ESK_CONTAINER(change, struct copy, change);
    const struct item *item = current(copy);
    copy->plan.catalogue = catalogue;
    if (mirror_of(copy->step) == nullptr) {
        return ESK_OK;
    }
    if (item->version == nullptr) {
        eski_schema_plan_settings(&copy->plan, item->subject, entry);
        return ESK_OK;
    }
    enum esk_err err = eski_schema_plan_version(&copy->plan, item->version, entry, error);
    if (err != ESK_OK) {
        esk_wrap(error, "version %u of the schema subject '%.100s'", item->version->number,
                 (const char *)item->subject->name.data);
    }
    return err;
}

/* A lost source, or else the first conflict, becomes the step's error, which prevents a promotion.
 */
static void report(struct copy *copy) {
    struct esk_mirror_step *step = copy->step;
    for (copy->position = 0; current(copy) != nullptr; copy->position++) {
        const struct esk_registry_version *version = current(copy)->version;
        struct esk_catalogue_change entry = {0};
        struct esk_error error;
        if (decide(&copy->change, &step->shard->catalogue, &entry, &error) != ESK_OK) {
            step->warn(step, ESK_WARN_ERROR, "%s", error.text);
            copy->error = copy->error.code != ESK_OK ? copy->error : error;
        } else if (version != nullptr && (version->has_rules || copy->plan.is_left_out)) {
            step->warn(step, ESK_WARN_SCHEMA, "version %u of the schema subject '%.100s' is %s",
                       version->number, (const char *)version->subject->name.data,
                       copy->plan.is_left_out ? "readable here only by its id, because the subject "
                                                "no longer follows the source; "
                                                "register the schema here if producers need it"
                                              : "copied without its metadata and rules");
        }
    }
    finish(copy, copy->error.code);
}

static void write_next(struct copy *copy);

static void on_written(struct esk_change *change, enum esk_err err) {
    struct copy *copy = ESK_CONTAINER(change, struct copy, change);
    if (err != ESK_OK) {
        copy->error = change->error;
        finish(copy, err);
    } else {
        copy->has_written |= current(copy)->version != nullptr;
        copy->position++;
        write_next(copy);
    }
}

static void write_next(struct copy *copy) {
    if (atomic_load(&copy->is_cancelled)) {
        finish(copy, esk_fail(&copy->error, ESK_ERR_UNAVAILABLE,
                              "the copying was interrupted; try again"));
        return;
    }
    for (; current(copy) != nullptr || copy->has_written; copy->position++) {
        if (current(copy) == nullptr) {
            copy->position = 0;
            copy->has_written = false;
        }
        struct esk_catalogue_change entry = {0};
        (void)decide(&copy->change, &copy->shard->catalogue, &entry, nullptr);
        if (entry.kind != 0) {
            copy->change = (struct esk_change){.decide = decide, .done = on_written};
            esk_change_submit(copy->shard, &copy->change);
            return;
        }
    }
    report(copy);
}

/* A version usually refers only to lower ids. */
static int compare_items(const void *a, const void *b) {
    const struct item *left = a, *right = b;
    uint32_t left_id = left->version != nullptr ? left->version->id : 0;
    uint32_t right_id = right->version != nullptr ? right->version->id : 0;
    return (left_id > right_id) - (left_id < right_id);
}

static void add_item(struct copy *copy, struct item item) {
    esk_buffer_append(&copy->items, &item, sizeof item);
}

static void list_items(struct copy *copy) {
    const struct esk_registry_reading *reading = &copy->reading;
    size_t postponed = 0;
    void *value;
    add_item(copy, (struct item){&reading->global, nullptr});
    for (size_t at = 0; esk_map_next(&reading->subjects, &at, nullptr, &value);) {
        const struct esk_registry_subject *subject = value;
        if (!subject->is_read) {
            postponed += subject->versions.count == 0;
            continue;
        }
        add_item(copy, (struct item){subject, nullptr});
        for (size_t each = 0; esk_u64_map_next(&subject->versions, &each, nullptr, &value);) {
            const struct esk_registry_version *version = value;

            add_item(copy, (struct item){subject, version});
        }
    }
    qsort(copy->items.data, copy->items.size / sizeof(struct item), sizeof(struct item),
          compare_items);
    if (postponed > 0) {
        copy->step->warn(copy->step, ESK_WARN_SCHEMA, "%zu schema subjects are still to be copied",
                         postponed);
    }
}

static void judge_reading(struct copy *copy) {
    static const char cut[] =
        "the source's registry lists exactly 1000 subjects and ignores offset, so there may be "
        "more; raise its limit (ccompat.max-subjects in Apicurio)";
    const struct esk_registry_reading *reading = &copy->reading;
    struct esk_mirror_step *step = copy->step;
    copy->plan = (struct eski_schema_plan){
        .catalogue = &copy->shard->catalogue, .mirror_id = step->mirror_id, .reading = reading};
    if (eski_schema_plan_check_source(&copy->plan, &copy->error) != ESK_OK) {
        copy->plan.keeps_all = true;
        step->warn(step, ESK_WARN_FAILED, "%s", copy->error.text);
    } else if (reading->may_be_cut && step->is_final && !step->is_forced) {
        esk_error_set(&copy->error, ESK_ERR_CONFLICT, "%s, " ESK_MIRROR_INSIST, cut);
    } else if (reading->may_be_cut) {
        step->warn(step, ESK_WARN_SCHEMA, "%s", cut);
    }
    if (reading->skipped_count > 0) {
        step->warn(step, ESK_WARN_SCHEMA,
                   "schema subjects in other contexts or with invalid names are not copied: '%s' "
                   "and %zu more",
                   reading->skipped_name, reading->skipped_count - 1);
    }
    if (reading->reads_all && reading->unread_count > 0) {
        step->warn(
            step, ESK_WARN_SCHEMA,
            "the source's registry is too slow to read %zu copied subjects again, so they may lack "
            "changes of the last minutes; the newest ids are copied",
            reading->unread_count);
    }
}

/* --- Reading --- */

static void on_read(struct esk_mail *mail) {
    struct copy *copy = ESK_CONTAINER(mail, struct copy, mail);
    esk_worker_destroy(copy->shard->broker->options.platform, copy->worker);
    esk_request_memory_count(copy->shard, ESK_BUDGET_GENERAL, copy->reading.arena.bytes);
    if (copy->error.code != ESK_OK) {
        esk_wrap(&copy->error, "schemas are not copied from the registry %.100s", copy->url);
        finish(copy, ESK_ERR_UNAVAILABLE);
    } else {
        judge_reading(copy);
        list_items(copy);
        write_next(copy);
    }
}

static void read_registry(struct esk_mail *mail) {
    struct copy *copy = ESK_CONTAINER(mail, struct copy, mail);
    struct esk_source_credentials credentials = {0};
    struct esk_registry_client *client = nullptr;
    long connections = copy->reading.reads_all ? ESK_REGISTRY_GETS_MAX : USUAL_CONNECTIONS;
    enum esk_err err = esk_source_credentials_load(&copy->shard->broker->options, copy->credentials,
                                                   &credentials, &copy->error);
    err = err ? err
              : esk_registry_client_create(copy->url, connections, &credentials,
                                           &copy->is_cancelled, &client, &copy->error);
    copy->error.code = err ? err : esk_registry_read(client, &copy->reading, &copy->error);
    esk_registry_client_destroy(client);
    esk_source_credentials_fini(&credentials);
    eski_post(copy->shard, mail, on_read);
}

static void cancel(struct esk_mirror_step *step) {
    atomic_store(&((struct copy *)step->state)->is_cancelled, true);
}

/* Records keep the source's schema ids, which this cluster would decode with its own schemas. */
static void warn_of_foreign_ids(struct esk_mirror_step *step) {
    const struct esk_catalogue *catalogue = &step->shard->catalogue;
    const struct esk_mirror *mirror = esk_mirrors_find_id(&catalogue->mirrors, step->mirror_id);
    const struct esk_link *versions = &catalogue->schemas.versions;
    if (mirror == nullptr || mirror->settings.schema_registry.size > 0 ||
        esk_mirror_is_switched(mirror)) {
        return;
    }
    for (struct esk_link *at = versions->next; at != versions; at = at->next) {
        const struct esk_schema *schema = ESK_CONTAINER(at, struct esk_schema, link);
        if (schema->mirror_id != step->mirror_id && schema->id < ESK_LOCAL_SCHEMA_ID_MIN) {
            step->warn(step, ESK_WARN_SCHEMA,
                       "the mirror copies no schemas, so an id in its records may mean another "
                       "schema here, such as id %u of the subject '%.100s'; if the records have "
                       "schema ids, set schema_registry",
                       schema->id, schema->subject->name);
            return;
        }
    }
}

void esk_mirror_sync_schemas(struct esk_mirror_step *step) {
    const struct esk_mirror *mirror = mirror_of(step);
    warn_of_foreign_ids(step);
    if (mirror == nullptr || step->shard->broker->options.dialer == nullptr) {
        step->done(step, ESK_OK);
        return;
    }
    struct copy *copy = esk_alloc_zeroed(1, sizeof *copy);
    struct esk_registry_reading *reading = &copy->reading;
    copy->step = step;
    copy->shard = step->shard;
    copy->url = esk_arena_text(&reading->arena, mirror->settings.schema_registry);
    copy->credentials = esk_arena_text(&reading->arena, mirror->settings.credentials);
    reading->reads_all = step->is_final;
    reading->turn = step->round_number;
    const struct esk_link *versions = &step->shard->catalogue.schemas.versions;
    for (struct esk_link *at = versions->next; at != versions; at = at->next) {
        const struct esk_schema *schema = ESK_CONTAINER(at, struct esk_schema, link);
        if (schema->mirror_id == step->mirror_id) {
            struct esk_slice subject = esk_slice_text(schema->subject->name);
            struct esk_registry_version *version =
                esk_registry_reading_version(reading, subject, schema->version);
            version->copied_id = schema->id;
            version->subject->follows_deletion |=
                !schema->is_deleted &&
                !eski_subject_is_promoted(&step->shard->catalogue, step->mirror_id, subject);
            reading->next_id = schema->id < reading->next_id ? reading->next_id : schema->id + 1;
        }
    }
    step->state = copy;
    step->cancel = cancel;
    eski_operation_begin(step->shard);
    copy->worker = esk_worker_create(step->shard->broker->options.platform, "registry", 1);
    copy->mail.run = read_registry;
    esk_post(copy->worker, &copy->mail);
}
