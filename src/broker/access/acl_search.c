/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the ACLs and grants that match filters; see acls.h. The loop only takes a snapshot. A
 * worker then goes through it twice, to count and to copy the rows, and compares each ACL only with
 * the filters that name its resource, that name its principal, or that name neither. */
#include "broker/access/acls.h"

#include "broker/access/keys_private.h"
#include "broker/core/steps.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

struct held_key {
    struct esk_key *key;            /* Retained. */
    const struct esk_grant *grants; /* The loop may publish other grants meanwhile. */
    uint32_t grant_count;
    bool has_own_name;
};

struct filter {
    struct filter *next; /* In the same list of the index. */
    size_t index;
    size_t next_row;
    bool skips_grants;
};

struct job {
    struct esk_mail mail;
    struct esk_broker_shard *shard;
    struct esk_acl_search *search;
    struct esk_acl_snapshot *snapshot;
    struct esk_buffer keys; /* An array of struct held_key. */
    struct esk_map by_name, by_principal;
    struct filter *others;
    bool copies; /* This is the second pass. */
    struct filter filters[];
};

static void index_filters(struct job *job) {
    const struct esk_acl_rows *given = &job->search->filters;
    for (size_t i = 0; i < given->count; i++) {
        const struct esk_acl *acl = &given->items[i].acl;
        struct filter *filter = &job->filters[i];
        filter->index = i;
        if (given->items[i].err != ESK_OK) {
            continue;
        }
        if (acl->name.data != nullptr && acl->pattern != ESK_PATTERN_MATCH) {
            filter->next = esk_map_put(&job->by_name, acl->name, filter);
        } else if (acl->principal.data != nullptr) {
            filter->next = esk_map_put(&job->by_principal, acl->principal, filter);
        } else {
            filter->next = job->others;
            job->others = filter;
        }
    }
}

/* `alias` is the second principal by which a filter finds a grant. */
static bool matches(struct esk_acl wanted, const struct esk_acl_row *row, struct esk_slice alias) {
    if (row->key_id != 0 && esk_slice_equal(wanted.principal, alias)) {
        wanted.principal = row->acl.principal;
    }
    /* A grant's prefix covers fewer names than the same prefix in an ACL. */
    return esk_acl_filter_matches(&wanted, &row->acl) &&
           (row->key_id == 0 || wanted.pattern != ESK_PATTERN_MATCH ||
            wanted.name.data == nullptr || esk_prefix_covers(row->acl.name, wanted.name));
}

/* Returns whether the filter names one ACL, and a grant that it matches would equal that ACL. */
static bool spells_out(const struct esk_acl *wanted, const struct esk_acl *stored) {
    return wanted->name.data != nullptr && wanted->principal.data != nullptr &&
           wanted->operation == stored->operation && wanted->resource == stored->resource &&
           wanted->pattern == stored->pattern && stored->permission == ESK_ACL_ALLOW &&
           esk_slice_equal(stored->host, esk_slice_text("*"));
}

static void offer(struct job *job, struct esk_acl_row row, struct esk_slice alias) {
    struct esk_acl_search *search = job->search;
    struct filter *const lists[] = {esk_map_get(&job->by_name, row.acl.name),
                                    esk_map_get(&job->by_principal, row.acl.principal),
                                    row.key_id != 0 && !esk_slice_equal(alias, row.acl.principal)
                                        ? esk_map_get(&job->by_principal, alias)
                                        : nullptr,
                                    job->others};
    bool is_copied = false;
    for (size_t i = 0; i < countof(lists); i++) {
        for (struct filter *filter = lists[i]; filter != nullptr; filter = filter->next) {
            const struct esk_acl_row *wanted = &search->filters.items[filter->index];
            const uint64_t key_id = row.key_id != 0 ? row.key_id : ESK_ACL_NO_KEY;
            if (filter->index >= search->served_count ||
                (row.key_id != 0 && filter->skips_grants) ||
                (wanted->key_id != 0 && wanted->key_id != key_id) ||
                !matches(wanted->acl, &row, alias)) {
                continue;
            }
            /* The stored ACLs are offered first. */
            filter->skips_grants |= search->spares_equal_grants && row.key_id == 0 &&
                                    spells_out(&wanted->acl, &row.acl);
            if (!job->copies) {
                search->row_counts[filter->index]++;
                continue;
            }
            row.acl = is_copied ? row.acl : esk_acl_copy(&row.acl, search->arena);
            is_copied = true;
            search->rows.items[filter->next_row++] = row;
        }
    }
}

static void offer_grants(struct job *job, const struct held_key *held) {
    const struct esk_key_description *key = &held->key->about;
    char id[sizeof ESK_USER_PREFIX + ESK_KEY_ID_BYTES] = ESK_USER_PREFIX;
    char name[ESK_ACL_TEXT_BYTES_MAX];
    esk_key_id_format(key->id, id + strlen(ESK_USER_PREFIX));
    (void)snprintf(name, sizeof name, ESK_USER_PREFIX "%.*s", (int)key->name.size,
                   (const char *)key->name.data);
    const struct esk_slice principal = esk_slice_text(held->has_own_name ? name : id);
    const struct esk_slice alias = esk_slice_text(held->has_own_name ? id : name);
    for (uint32_t i = 0; i < held->grant_count; i++) {
        offer(job,
              (struct esk_acl_row){.acl = esk_acl_of_grant(&held->grants[i], principal),
                                   .key_id = key->id},
              alias);
    }
}

static void offer_all(struct job *job) {
    for (size_t i = 0; i < job->snapshot->count; i++) {
        const struct esk_acl *acl = job->snapshot->acls[i];
        if (acl->resource != ESK_RESOURCE_SUBJECT || !job->search->omits_subjects) {
            offer(job, (struct esk_acl_row){.acl = *acl}, esk_slice(nullptr, 0));
        }
    }
    const struct held_key *keys = (const void *)job->keys.data;
    for (size_t i = 0; i < job->keys.size / sizeof *keys; i++) {
        offer_grants(job, &keys[i]);
    }
}

static int compare_keys(const struct esk_acl_row *left, const struct esk_acl_row *right) {
    return (left->key_id > right->key_id) - (left->key_id < right->key_id);
}

static int compare_by_acl(const void *a, const void *b) {
    const struct esk_acl_row *left = a, *right = b;
    int order = esk_acl_compare(&left->acl, &right->acl);
    return order != 0 ? order : compare_keys(left, right);
}

static int compare_by_key(const void *a, const void *b) {
    int order = compare_keys(a, b);
    return order != 0 ? order : compare_by_acl(a, b);
}

static void sort_rows(struct esk_acl_search *search) {
    struct esk_acl_row *rows = search->rows.items;
    if (!search->merges_filters) {
        for (size_t i = 0; i < search->served_count; rows += search->row_counts[i++]) {
            qsort(rows, search->row_counts[i], sizeof *rows, compare_by_acl);
        }
        return;
    }
    size_t count = 0;
    qsort(rows, search->rows.count, sizeof *rows, compare_by_key);
    for (size_t i = 0; i < search->rows.count; i++) {
        if (count == 0 || compare_by_key(&rows[count - 1], &rows[i]) != 0) {
            rows[count++] = rows[i];
        }
    }
    search->rows.count = count;
}

static void find_rows(struct job *job) {
    struct esk_acl_search *search = job->search;
    const size_t count = search->filters.count;
    search->row_counts = esk_arena_alloc_array(search->arena, count + 1, sizeof(size_t));
    search->served_count = count;
    search->rows.count = 0;
    index_filters(job);
    offer_all(job);
    for (size_t i = 0; i < count; i++) {
        if (search->rows_max != 0 && i < search->served_count &&
            search->rows.count + search->row_counts[i] > search->rows_max) {
            search->served_count = i;
        }
        search->row_counts[i] = i < search->served_count ? search->row_counts[i] : 0;
        job->filters[i].next_row = search->rows.count;
        search->rows.count += search->row_counts[i];
    }
    search->rows.items =
        esk_arena_alloc_array(search->arena, search->rows.count + 1, sizeof(struct esk_acl_row));
    job->copies = true;
    offer_all(job);
    sort_rows(search);
    esk_map_fini(&job->by_name);
    esk_map_fini(&job->by_principal);
    esk_acl_snapshot_release(job->snapshot);
}

static void finish(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_acl_search *search = job->search;
    const struct held_key *keys = (const void *)job->keys.data;
    for (size_t i = 0; i < job->keys.size / sizeof *keys; i++) {
        esk_key_release(keys[i].key);
    }
    esk_buffer_fini(&job->keys);
    eski_operation_end(job->shard);
    free(job);
    search->done(search);
}

static void on_worker(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    find_rows(job);
    eski_post(job->shard, mail, finish);
}

void esk_broker_acl_search(struct esk_broker_shard *shard, struct esk_acl_search *search) {
    const struct esk_keys *keys = &shard->catalogue.keys;
    struct job *job =
        esk_alloc_zeroed(1, sizeof *job + search->filters.count * sizeof(struct filter));
    job->shard = shard;
    job->search = search;
    job->snapshot = esk_acl_table_snapshot(shard->catalogue.acls.table);
    size_t row_count = job->snapshot->count;
    void *value;
    for (size_t at = 0; esk_u64_map_next(&keys->by_id, &at, nullptr, &value);) {
        struct esk_key *key = value, *named;
        (void)esk_keys_find_user(keys, key->about.name, &named, nullptr);
        const struct held_key held = {esk_key_retain(key), key->about.grants,
                                      key->about.grant_count, named == key};
        esk_buffer_append(&job->keys, &held, sizeof held);
        row_count += held.grant_count + 1;
    }
    eski_operation_begin(shard);
    if (row_count * search->filters.count <= ESK_STEP_ENTRIES) {
        find_rows(job);
        finish(&job->mail);
        return;
    }
    job->mail.run = on_worker;
    esk_compute_pool_post(shard->broker->compute, ESK_WORK_CONTROL,
                          esk_caller_client_id(search->caller), &job->mail);
}
