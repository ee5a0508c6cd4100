/* SPDX-License-Identifier: Apache-2.0 */
/* The smaller and the larger of two numbers, in the type that C's arithmetic gives the pair. Each
 * argument is evaluated once. The macros can be nested, but are not constant expressions. */
#pragma once

#define ESK_MIN(a, b) ESKI_CHOOSE(a, <, b, __COUNTER__)
#define ESK_MAX(a, b) ESKI_CHOOSE(a, >, b, __COUNTER__)

/* The number gives each use its own variables, so that a nested use shadows none. */
#define ESKI_CHOOSE(a, comparison, b, number) ESKI_CHOOSE_NUMBERED(a, comparison, b, number)
#define ESKI_CHOOSE_NUMBERED(a, comparison, b, number)                                             \
    ({                                                                                             \
        typeof((a) + (b)) one_##number = (a), other_##number = (b);                                \
        one_##number comparison other_##number ? one_##number : other_##number;                    \
    })
