/* SPDX-License-Identifier: Apache-2.0 */
/* Recognizes a spreadsheet's row of sums by adding up the columns, so that a company named Total
 * stays a record. The decimal mark may be unknown, so each column is added with both. */
#include "esk/csv/syntax_private.h"

#include "esk/cli/text.h"

#include <ctype.h>
#include <math.h>
#include <strings.h>

/* A spreadsheet adds the exact values, but saves the rounded ones. */
#define LABELLED_TOLERANCE 0.005
#define UNLABELLED_TOLERANCE 1e-12
#define NUMBER_BYTES_MAX 40

/* Reads a number with any grouping, currency or unit, both with the point and with the comma as its
 * decimal mark. Returns false for a cell that begins with a letter, or has no digit. */
static bool read_number(struct esk_slice cell, double values[2]) {
    double digits = 0, scales[2] = {0};
    bool has_digit = false, is_negative = false;
    if (cell.size == 0 || cell.size > NUMBER_BYTES_MAX || isalpha(cell.data[0])) {
        return false;
    }
    for (size_t i = 0; i < cell.size; i++) {
        const uint8_t byte = cell.data[i];
        if (byte >= '0' && byte <= '9') {
            digits = digits * 10 + (byte - '0');
            scales[0] *= 10;
            scales[1] *= 10;
            has_digit = true;
        } else if (byte == '.' || byte == ',') {
            scales[byte == ','] = 1;
        } else {
            is_negative |= !has_digit && (byte == '-' || byte == '(');
        }
    }
    for (size_t mark = 0; mark < 2; mark++) {
        values[mark] = (is_negative ? -digits : digits) / (scales[mark] > 0 ? scales[mark] : 1);
    }
    return has_digit;
}

static bool is_label(struct esk_slice cell) {
    static const char *const words[] = {"total", "totals", "grand total", "subtotal", "sum",
                                        "summe", "gesamt", "totale",      "totaal",   nullptr};
    for (const char *const *word = words; *word != nullptr; word++) {
        const size_t size = strlen(*word);
        if (cell.size >= size && strncasecmp((const char *)cell.data, *word, size) == 0 &&
            (cell.size == size || !isalpha(cell.data[size]))) {
            return true;
        }
    }
    return false;
}

static bool is_near(double value, double sum, double tolerance) {
    return sum != 0 && fabs(value - sum) <= fabs(sum) * tolerance;
}

/* With a label, one sum suffices. Without one, every filled cell must be a sum. */
static bool has_sums(const struct eski_csv_sums *sums, const struct esk_csv_row *row) {
    size_t first = 0, filled_count = 0, sum_count = 0;
    while (first + 1 < row->count && esk_text_is_blank(row->cells[first])) {
        first++;
    }
    const bool has_label = is_label(row->cells[first]);
    if (!has_label && (first == 0 || sums->row_count < 2)) {
        return false;
    }
    const double tolerance = has_label ? LABELLED_TOLERANCE : UNLABELLED_TOLERANCE;
    for (size_t i = first; i < row->count; i++) {
        const struct eski_csv_column_sums *column = &sums->columns[i];
        double values[2];
        bool is_sum = false;
        for (size_t mark = 0; mark < 2 && read_number(row->cells[i], values); mark++) {
            is_sum |= is_near(values[mark], column->whole[mark], tolerance) ||
                      (has_label && is_near(values[mark], column->section[mark], tolerance));
        }
        filled_count += !esk_text_is_blank(row->cells[i]);
        sum_count += is_sum;
    }
    return sum_count > 0 && (has_label || sum_count == filled_count);
}

bool eski_csv_sums_add(struct eski_csv_sums *sums, const struct esk_csv_row *row) {
    const bool is_sum_row = has_sums(sums, row);
    for (size_t i = 0; i < row->count; i++) {
        struct eski_csv_column_sums *column = &sums->columns[i];
        double values[2];
        if (is_sum_row) {
            column->section[0] = column->section[1] = 0;
        } else if (read_number(row->cells[i], values)) {
            for (size_t mark = 0; mark < 2; mark++) {
                column->whole[mark] += values[mark];
                column->section[mark] += values[mark];
            }
        }
    }
    sums->row_count += !is_sum_row;
    return is_sum_row;
}
