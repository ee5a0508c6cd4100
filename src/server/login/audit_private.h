/* SPDX-License-Identifier: Apache-2.0 */
/* The audit lines of logins. The first of equal logins in a period is logged at once, and one more
 * line counts the repeats when the period ends. If a period has too many different lines, further
 * logins are counted by address alone, and finally all together. Each outcome has its own periods,
 * so failures cannot hide a success. Any thread may call these functions, which hold a lock. */
#pragma once

#include "base/map.h"
#include "observe/log.h"
#include "server/login/login.h"

#include <pthread.h>

enum eski_login_outcome {
    ESKI_LOGIN_ACCEPTED,
    ESKI_LOGIN_FAILED,
    ESKI_LOGIN_THROTTLED,
    ESKI_LOGIN_OUTCOMES
};

struct eski_login_audit {
    const struct esk_log *log;
    pthread_mutex_t lock;
    struct eski_audit_period {
        uint64_t end_ns;
        struct esk_map repeats; /* From a line's values, each with a NUL, to an owned uint64_t. */
    } periods[ESKI_LOGIN_OUTCOMES];
};

void eski_login_audit_init(struct eski_login_audit *audit, const struct esk_log *log);
void eski_login_audit_fini(struct eski_login_audit *audit); /* Logs the remaining repeats. */
/* Records a login with the result `err`. Call it in the connection's loop. */
void eski_login_audit_record(struct eski_login_audit *audit, const struct esk_login *login,
                             enum esk_err err, uint64_t now_ns);
/* Ends the periods that are over at the monotonic time now_ns. */
void eski_login_audit_flush(struct eski_login_audit *audit, uint64_t now_ns);
