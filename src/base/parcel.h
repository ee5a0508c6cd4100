/* SPDX-License-Identifier: Apache-2.0 */
/* A struct's way to bytes and back, described once: the same function packs and unpacks, by naming
 * the fields in order. Numbers are varints. Unpacking fails once and stays failed; from then on
 * numbers and counts are 0. Bytes behind the last known field are ignored, so fields can be added.
 *
 *     static void carry_point(struct esk_parcel *parcel, struct point *point) {
 *         ESK_CARRY(parcel, point->x);
 *         esk_carry_bytes(parcel, &point->label);
 *     } */
#ifndef ESK_BASE_PARCEL_H
#define ESK_BASE_PARCEL_H

#include "base/error.h"
#include "base/memory.h"

struct esk_parcel {
    struct esk_buffer *out; /* NULL: it unpacks */
    struct esk_reader in;
    struct esk_arena *arena; /* without a limit; gets unpacked bytes, texts and arrays */
};

static inline bool esk_parcel_unpacks(const struct esk_parcel *parcel) {
    return parcel->out == NULL;
}
/* Unpacking fails unless this holds; returns whether all is well so far. */
bool esk_parcel_require(struct esk_parcel *parcel, bool holds);

/* Returns `value` when it packs, else what was packed. */
uint64_t esk_carry_number(struct esk_parcel *parcel, uint64_t value);
/* A field of any integer type, bool or enum. Packing does not write to it. */
#define ESK_CARRY(parcel, field)                                                                   \
    (esk_parcel_unpacks(parcel) ? (void)((field) = (__typeof__(field))esk_carry_number(parcel, 0)) \
                                : (void)esk_carry_number(parcel, (uint64_t)(field)))

void esk_carry_bytes(struct esk_parcel *parcel, struct esk_slice *bytes); /* NULL stays NULL */
void esk_carry_text(struct esk_parcel *parcel, const char **text);        /* never NULL */
void esk_carry_fixed(struct esk_parcel *parcel, void *bytes, size_t size);
/* Unpacked bytes are borrowed from the parcel's. */
void esk_carry_view(struct esk_parcel *parcel, struct esk_slice *bytes);
/* A code that this program does not know becomes ESK_ERR_INTERNAL. */
void esk_carry_err(struct esk_parcel *parcel, enum esk_err *err);

/* The count of items that follow, a byte or more each; unpacked, at most the bytes that are left.
 */
size_t esk_carry_count(struct esk_parcel *parcel, size_t count);
void *esk_parcel_allocate(struct esk_parcel *parcel, size_t count, size_t size); /* zeroed */
/* An array's count, and when it unpacks, zeroed room. The caller goes on with each item. */
#define ESK_CARRY_ARRAY(parcel, items, count)                                                      \
    (esk_parcel_unpacks(parcel)                                                                    \
         ? (void)((count) = (__typeof__(count))esk_carry_count(parcel, 0),                         \
                  (items) = esk_parcel_allocate(parcel, count, sizeof(*(items))))                  \
         : (void)esk_carry_count(parcel, count))

#endif
