/* SPDX-License-Identifier: Apache-2.0 */
/* A pattern is a program for Thompson's machine, which follows all ways through it at once. Jumps
 * are relative, so the compiler can move and copy pieces. */
#ifndef ESK_GROUPS_SERVED_PATTERN_PRIVATE_H
#define ESK_GROUPS_SERVED_PATTERN_PRIVATE_H

#include "groups/served/pattern.h"

#define ESKI_ASCII_COUNT 128
typedef unsigned __int128 eski_characters; /* a bit for each */

enum eski_step_kind {
    ESKI_STEP_CHARACTER,
    ESKI_STEP_JUMP,
    ESKI_STEP_FORK, /* to the next step, and by the distance */
    ESKI_STEP_START,
    ESKI_STEP_END,
    ESKI_STEP_WORD_EDGE,
    ESKI_STEP_NO_WORD_EDGE,
};

struct eski_step {
    eski_characters characters;
    enum eski_step_kind kind;
    int distance;
};

struct esk_pattern {
    int count; /* who gets behind the last step has matched */
    struct eski_step steps[ESK_PATTERN_STEPS_MAX];
    /* Of a match: the steps reached at this character and at the next. */
    int reached[2][ESK_PATTERN_STEPS_MAX + 1];
    bool is_reached[ESK_PATTERN_STEPS_MAX + 1];
};

#endif
