/* SPDX-License-Identifier: Apache-2.0 */
/* Applies and snapshots ACLs; see acls.h. */
#include "catalogue/access/acls.h"

#include "base/hash.h"

#include <stdlib.h>

#define ORDERED_BY_NAME_MAX 1000
#define PREFETCH_AHEAD 8 /* The ACLs lie scattered in memory. */

void esk_acls_init(struct esk_acls *acls) {
    *acls = (struct esk_acls){.table = esk_acl_table_create()};
}

void esk_acls_fini(struct esk_acls *acls) {
    esk_acl_table_destroy(acls->table);
    esk_acl_table_destroy(acls->incoming);
    *acls = (struct esk_acls){0};
}

bool esk_acl_list_next(struct esk_slice *list, struct esk_slice *stored) {
    struct esk_reader reader = esk_reader(*list);
    struct esk_acl acl;
    if (!esk_acl_decode(&reader, &acl)) {
        return false;
    }
    *stored = esk_slice(list->data, list->size - esk_reader_left(&reader));
    *list = esk_slice(reader.at, esk_reader_left(&reader));
    return true;
}

enum esk_err esk_acls_apply(struct esk_acls *acls, const struct esk_catalogue_change *change,
                            struct esk_error *error) {
    bool adds = change->kind == ESK_CATALOGUE_ACLS_ADDED;
    struct esk_acl_table *table = acls->incoming != nullptr ? acls->incoming : acls->table;
    struct esk_reader reader =
        esk_reader(adds ? change->acls_added.acls : change->acls_removed.acls);
    while (esk_reader_left(&reader) > 0) {
        struct esk_acl acl;
        if (!esk_acl_decode(&reader, &acl)) {
            return esk_fail(error, ESK_ERR_CORRUPT, "the catalogue entry has an invalid ACL");
        }
        if (adds) {
            esk_acl_table_add(table, &acl);
        } else {
            esk_acl_table_remove(table, &acl);
        }
    }
    return ESK_OK;
}

void esk_acls_install_snapshot_begin(struct esk_acls *acls) {
    esk_acl_table_destroy(acls->incoming);
    acls->incoming = esk_acl_table_create();
}

void esk_acls_install_snapshot_end(struct esk_acls *acls) {
    if (acls->incoming != nullptr) {
        esk_acl_table_replace(acls->table, &acls->incoming);
    }
}

struct ranked_acl {
    uint64_t rank;
    const struct esk_acl *acl;
};

static int compare_acls(const void *a, const void *b) {
    const struct ranked_acl *left = a, *right = b;
    return left->rank != right->rank ? (left->rank > right->rank) - (left->rank < right->rank)
                                     : esk_acl_compare(left->acl, right->acl);
}

/* The order must depend only on the ACLs. Many ACLs are ordered by a hash, because comparing their
 * texts would hold up the loop. */
static uint64_t rank_of(const struct esk_acl *acl, size_t count) {
    return count <= ORDERED_BY_NAME_MAX ? 0
                                        : esk_hash64(acl->name.data, acl->name.size) ^
                                              esk_hash64(acl->principal.data, acl->principal.size);
}

static size_t bucket_of(uint64_t rank, size_t count) {
    return (size_t)(((unsigned __int128)rank * count) >> 64);
}

/* Returns the ACLs in order. Hashes are spread evenly, so a bucket sort takes linear time. */
static struct ranked_acl *sort_acls(const struct esk_acl_table *table, size_t count) {
    struct ranked_acl *all = esk_alloc_zeroed(count + PREFETCH_AHEAD, sizeof *all);
    struct ranked_acl *sorted = esk_alloc_zeroed(count + PREFETCH_AHEAD, sizeof *sorted);
    uint32_t *next = esk_alloc_zeroed(count + 1, sizeof *next); /* Each bucket's next place. */
    for (size_t i = 0, position = 0; i < count; i++) {
        all[i].acl = esk_acl_table_next(table, &position);
    }
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(all[i + PREFETCH_AHEAD].acl);
        all[i].rank = rank_of(all[i].acl, count);
        next[bucket_of(all[i].rank, count) + 1]++;
    }
    for (size_t bucket = 1; bucket < count; bucket++) {
        next[bucket] += next[bucket - 1];
    }
    for (size_t i = 0; i < count; i++) {
        sorted[next[bucket_of(all[i].rank, count)]++] = all[i];
    }
    for (size_t bucket = 0, first = 0; bucket < count; first = next[bucket++]) {
        if (next[bucket] - first > 1) {
            qsort(&sorted[first], next[bucket] - first, sizeof *sorted, compare_acls);
        }
    }
    free(next);
    free(all);
    return sorted;
}

void esk_acls_snapshot(const struct esk_acls *acls,
                       void (*emit)(void *context, struct esk_slice payload), void *context) {
    size_t count = esk_acl_table_count(acls->table);
    struct ranked_acl *sorted = sort_acls(acls->table, count);
    struct esk_buffer list = {0};
    struct esk_buffer payload = {0};
    for (size_t i = 0; i < count; i++) {
        __builtin_prefetch(sorted[i + PREFETCH_AHEAD].acl);
        esk_acl_encode(sorted[i].acl, &list);
        if (list.size >= ESK_ACL_ENTRY_BYTES || i == count - 1) {
            const struct esk_catalogue_change change = {.kind = ESK_CATALOGUE_ACLS_ADDED,
                                                        .acls_added = {esk_buffer_slice(&list)}};
            esk_catalogue_encode(&payload, &change);
            emit(context, esk_buffer_slice(&payload));
            list.size = payload.size = 0;
        }
    }
    esk_buffer_fini(&list);
    esk_buffer_fini(&payload);
    free(sorted);
}
