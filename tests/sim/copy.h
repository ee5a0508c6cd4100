/* SPDX-License-Identifier: Apache-2.0 */
/* One of the three copies of a simulated file's bytes. Copies share their pages until one is
 * written, and zeros take no memory: most of a simulated disk is zeros or the same in all three. */
#ifndef ESK_SIM_COPY_H
#define ESK_SIM_COPY_H

#include <stddef.h>
#include <stdint.h>

#define SIM_PAGE 4096u

struct sim_page;

/* All zero is an empty one. */
struct sim_copy {
    struct sim_page **pages; /* NULL: zeros */
    size_t count;
};

void sim_copy_extend(struct sim_copy *copy, size_t page_count); /* by zeros */

/* These stay within its pages. */
void sim_copy_read(const struct sim_copy *copy, void *buffer, uint64_t position, size_t size);
void sim_copy_write(struct sim_copy *copy, const void *bytes, uint64_t position, size_t size);
void sim_copy_clear_from(struct sim_copy *copy, uint64_t position);
void sim_copy_take_page(struct sim_copy *to, const struct sim_copy *from, size_t page);
const uint8_t *sim_copy_page(const struct sim_copy *copy, size_t page); /* until it is written */

#endif
