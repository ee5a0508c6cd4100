/* SPDX-License-Identifier: Apache-2.0 */
/* Memory for direct writes. A device gets a huge page as one piece, not as 512, and some write it
 * twice as fast. Where the system has none to give, it is made of ordinary pages. Any thread. */
#ifndef ESK_PLATFORM_HUGE_PAGE_H
#define ESK_PLATFORM_HUGE_PAGE_H

#include <stdint.h>

#define ESK_HUGE_PAGE_BYTES (2u << 20)

uint8_t *esk_huge_page_create(void); /* NULL: no memory */
void esk_huge_page_destroy(uint8_t *page);

#endif
