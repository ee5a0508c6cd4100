/* SPDX-License-Identifier: Apache-2.0 */
#include "base/date_time.h"

#include <ctype.h>
#include <string.h>
#include <time.h>

/* Parses `format` at *at and advances *at on a match. */
static bool take_formatted(const char **at, const char *format, struct tm *parts) {
    const char *rest = strptime(*at, format, parts);
    *at = rest ? rest : *at;
    return rest != nullptr;
}

static int take_fraction_ms(const char **at) {
    int ms = 0;
    if (**at == '.' && isdigit((uint8_t)(*at)[1])) {
        for (int worth = 100; isdigit((uint8_t)*++*at); worth /= 10) {
            ms += (**at - '0') * worth;
        }
    }
    return ms;
}

bool esk_date_time_read(const char *at, bool is_local, struct esk_date_time *time) {
    struct tm parts = {.tm_isdst = -1}, zone = {0};
    if (strspn(at, "0123456789") != 4 || !take_formatted(&at, "%Y-%m-%d", &parts)) {
        return false;
    }
    time->has_seconds =
        (take_formatted(&at, "T%H:%M", &parts) || take_formatted(&at, " %H:%M", &parts)) &&
        take_formatted(&at, ":%S", &parts);
    const int fraction_ms = time->has_seconds ? take_fraction_ms(&at) : 0;
    time->has_zone = take_formatted(&at, "%z", &zone) || take_formatted(&at, " UTC", &zone);
    const int day = parts.tm_mday; /* The conversion turns 30 February into a day of March. */
    const int64_t seconds =
        is_local && !time->has_zone ? mktime(&parts) : timegm(&parts) - zone.tm_gmtoff;
    time->ms = seconds < 0 ? 0 : seconds * 1000 + fraction_ms;
    return *at == '\0' && parts.tm_mday == day;
}
