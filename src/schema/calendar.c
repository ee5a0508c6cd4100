/* SPDX-License-Identifier: Apache-2.0 */
/* Writes and parses the dates and times of RFC 3339 in the proleptic Gregorian calendar. There are
 * no leap seconds, as in Avro and Protobuf. */
#include "schema/codec_private.h"

#define DAY_SECONDS 86400
#define EPOCH_DAYS 719162 /* The days from 0001-01-01 to 1970-01-01. */
#define SECONDS_MIN (-(int64_t)EPOCH_DAYS * DAY_SECONDS)
#define SECONDS_MAX INT64_C(253402300799) /* The end of the year 9999. */

/* Returns the days from 0001-01-01 to the first day of a month from 1 to 13. */
static int64_t days_before(int64_t year, int64_t month) {
    static const int in_year[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    int64_t leap_years = month > 2 ? year : year - 1; /* The last year whose February is over. */
    return (year - 1) * 365 + leap_years / 4 - leap_years / 100 + leap_years / 400 +
           in_year[month - 1];
}

static bool is_in_range(unsigned parts, int64_t seconds) {
    return parts & ESKI_TIME_DATE ? seconds >= SECONDS_MIN && seconds <= SECONDS_MAX
                                  : seconds >= 0 && seconds < DAY_SECONDS;
}

void eski_put_fraction(struct eski_conversion *conversion, uint32_t nanos) {
    int digits = 9;
    if (conversion->out == nullptr || nanos == 0) {
        return;
    }
    for (; nanos % 1000 == 0; nanos /= 1000) {
        digits -= 3;
    }
    esk_buffer_format(conversion->out, ".%0*u", digits, nanos);
}

bool eski_put_time(struct eski_conversion *conversion, unsigned parts, struct eski_time time) {
    struct esk_buffer *out = conversion->out;
    if (out == nullptr || !is_in_range(parts, time.seconds)) {
        return is_in_range(parts, time.seconds);
    }
    int64_t days = (time.seconds - SECONDS_MIN) / DAY_SECONDS;
    int clock = (int)((time.seconds - SECONDS_MIN) % DAY_SECONDS);
    esk_buffer_u8(out, '"');
    if (parts & ESKI_TIME_DATE) {
        int year = (int)(days / 366) + 1;
        int month = 1;
        while (days_before(year, 13) <= days) {
            year++;
        }
        while (days_before(year, month + 1) <= days) {
            month++;
        }
        esk_buffer_format(out, "%04d-%02d-%02d%s", year, month,
                          (int)(days - days_before(year, month)) + 1,
                          parts & ESKI_TIME_CLOCK ? "T" : "");
    }
    if (parts & ESKI_TIME_CLOCK) {
        esk_buffer_format(out, "%02d:%02d:%02d", clock / 3600, clock / 60 % 60, clock % 60);
        eski_put_fraction(conversion, time.nanos);
    }
    esk_buffer_append_text(out, parts & ESKI_TIME_ZONE ? "Z\"" : "\"");
    return true;
}

/* --- Parsing; any mismatch sets reader->failed --- */

/* Consumes the next character if it is one of `choices`. */
static bool accept(struct esk_reader *reader, const char *choices) {
    bool is_there = esk_reader_left(reader) > 0 && *reader->at != 0 && strchr(choices, *reader->at);
    reader->at += is_there;
    return is_there;
}

/* Reads one of the `separators`, unless that is nullptr, and then a number of fixed width. */
static int64_t read_number(struct esk_reader *reader, const char *separators, int digits,
                           int64_t low, int64_t high) {
    int64_t number = 0;
    bool is_valid = separators == nullptr || accept(reader, separators);
    while (digits-- > 0) {
        int digit = esk_read_u8(reader) - '0';
        is_valid = is_valid && digit >= 0 && digit <= 9;
        number = number * 10 + digit;
    }
    reader->failed |= !is_valid || number < low || number > high;
    return reader->failed ? low : number;
}

uint32_t eski_read_fraction(struct esk_reader *reader) {
    uint32_t nanos = 0;
    uint32_t unit = 1000000000;
    if (!accept(reader, ".")) {
        return 0;
    }
    while (unit > 1 && accept(reader, "0123456789")) {
        unit /= 10;
        nanos += unit * (uint32_t)(reader->at[-1] - '0');
    }
    reader->failed |= unit == 1000000000;
    return nanos;
}

bool eski_parse_time(struct esk_slice text, unsigned parts, struct eski_time *time) {
    struct esk_reader reader = esk_reader(text);
    *time = (struct eski_time){0};
    if (parts & ESKI_TIME_DATE) {
        int64_t year = read_number(&reader, nullptr, 4, 1, 9999);
        int64_t month = read_number(&reader, "-", 2, 1, 12);
        int64_t first = days_before(year, month);
        int64_t day = read_number(&reader, "-", 2, 1, days_before(year, month + 1) - first);
        time->seconds = (first + day - 1 - EPOCH_DAYS) * DAY_SECONDS;
    }
    if (parts & ESKI_TIME_CLOCK) {
        time->seconds +=
            read_number(&reader, parts & ESKI_TIME_DATE ? "Tt " : nullptr, 2, 0, 23) * 3600;
        time->seconds += read_number(&reader, ":", 2, 0, 59) * 60;
        time->seconds += read_number(&reader, ":", 2, 0, 59);
        time->nanos = eski_read_fraction(&reader);
    }
    if ((parts & ESKI_TIME_ZONE) && !accept(&reader, "Zz")) {
        int sign = esk_reader_left(&reader) > 0 && *reader.at == '-' ? -1 : 1;
        time->seconds -= sign * read_number(&reader, "+-", 2, 0, 23) * 3600;
        if (accept(&reader, ":") || esk_reader_left(&reader) > 0) { /* +01:00, +0100 or +01 */
            time->seconds -= sign * read_number(&reader, nullptr, 2, 0, 59) * 60;
        }
    }
    return !reader.failed && reader.at == reader.end && is_in_range(parts, time->seconds);
}

bool eski_parse_date(struct esk_slice text, struct eski_time *time) {
    return eski_parse_time(text, ESKI_TIME_DATE | ESKI_TIME_CLOCK | ESKI_TIME_ZONE, time) ||
           eski_parse_time(text, ESKI_TIME_DATE | ESKI_TIME_CLOCK, time) ||
           eski_parse_time(text, ESKI_TIME_DATE, time);
}
