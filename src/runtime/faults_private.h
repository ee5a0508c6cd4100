/* SPDX-License-Identifier: Apache-2.0 */
/* The parsed form of the rules in faults.h. A mutex protects their call counts. */
#pragma once

#include "base/error.h"

#include <pthread.h>
#include <stdint.h>

#define ESKI_FAULT_RULES_MAX 16

enum eski_fault_operation {
    ESKI_FAULT_OPEN,
    ESKI_FAULT_READ,
    ESKI_FAULT_WRITE,
    ESKI_FAULT_SYNC,
    ESKI_FAULT_TRUNCATE,
    ESKI_FAULT_ALLOCATE,
    ESKI_FAULT_LOCK,
    ESKI_FAULT_REMOVE,
    ESKI_FAULT_RENAME,
    ESKI_FAULT_FOLDER,
    ESKI_FAULT_OPERATION_COUNT,
};

/* The fault for a call is an errno value, 0 for no fault, or one of these values. */
enum {
    ESKI_FAULT_SHORT = -1,
    ESKI_FAULT_LOST = -2,
    ESKI_FAULT_STALL = -3,
    ESKI_FAULT_SLOW = -4,
    ESKI_FAULT_LAG = -5,
};

struct eski_fault_rule {
    enum eski_fault_operation operation;
    uint64_t first; /* The first matching call that gets the fault, counted from 1. */
    uint64_t last;
    uint64_t every;     /* N for a %N rule; 0 if `first` and `last` apply. */
    char *while_exists; /* FILE for an @FILE rule; nullptr if the rule counts calls. */
    int what;
    char *pattern;
    uint64_t calls;   /* The number of matching calls so far, protected by the mutex. */
    bool has_applied; /* Protected by the mutex. */
};

struct eski_fault_rules {
    pthread_mutex_t mutex;
    struct eski_fault_rule rules[ESKI_FAULT_RULES_MAX];
    size_t count;
};

enum esk_err eski_fault_rules_parse(struct eski_fault_rules *rules, const char *text,
                                    struct esk_error *error);
void eski_fault_rules_fini(struct eski_fault_rules *rules);
/* Counts the call and returns the fault to inject, or 0. Any thread may call it. */
int eski_fault_decide(struct eski_fault_rules *rules, enum eski_fault_operation operation,
                      const char *path);
