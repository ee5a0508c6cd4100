/* SPDX-License-Identifier: Apache-2.0 */
/* One of the three copies of a simulated file's bytes (image.h). Pages are shared copy-on-write,
 * and pages of zeros take no memory, since most of a simulated disk is zeros or equal in all three
 * copies. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define SIM_PAGE 4096u

struct sim_page;

/* A zeroed struct is an empty copy. */
struct sim_copy {
    struct sim_page **pages; /* A nullptr page is all zeros. */
    size_t count;
};

void sim_copy_extend(struct sim_copy *copy, size_t page_count); /* Appends pages of zeros. */

/* The following functions must stay within the copy's pages. */
void sim_copy_read(const struct sim_copy *copy, void *buffer, uint64_t position, size_t size);
void sim_copy_write(struct sim_copy *copy, const void *bytes, uint64_t position, size_t size);
void sim_copy_clear_from(struct sim_copy *copy, uint64_t position);
void sim_copy_take_page(struct sim_copy *to, const struct sim_copy *from, size_t page);
/* Valid until it is written. */
const uint8_t *sim_copy_page(const struct sim_copy *copy, size_t page);
