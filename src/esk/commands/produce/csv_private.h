/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the input of `esk produce --csv` into one JSON object for each row. Functions that return
 * int print their errors and return an enum esk_exit. */
#pragma once

#include "esk/commands/produce/produce_private.h"

/* Receives a row. `json` is followed by ESK_JSON_PADDING readable bytes. It is empty for a blank
 * row, and for a bad one, whose `fault` is not nullptr. */
typedef int eski_csv_take_row(struct eski_produce_state *producer, struct esk_slice json,
                              const char *fault);

struct eski_csv_input;
int eski_csv_check_options(const struct esk_arguments *arguments, bool encodes);
/* Fetches the schema for --encode, and checks all regular files. Sets *input even if it fails. */
int eski_csv_input_create(struct eski_produce_state *producer, eski_csv_take_row *take_row,
                          struct eski_csv_input **input);
void eski_csv_input_destroy(struct eski_csv_input *input); /* Accepts nullptr. */
/* Takes the piece that producer->lines has just read with keeps_bytes. */
int eski_csv_input_take(struct eski_csv_input *input, struct esk_slice piece);
/* Takes the remaining rows at the end of the input. */
int eski_csv_input_end(struct eski_csv_input *input);
