/* SPDX-License-Identifier: Apache-2.0 */
/* Implements `esk produce --expected-offset`. The whole input becomes one conditional append, so
 * nothing is sent unless every line could be read. */
#include "esk/cli/interrupt.h"
#include "esk/commands/produce/produce_private.h"
#include "model/limits.h"

static int send_input(struct eski_produce_state *producer) {
    int code = producer->take_end != nullptr ? producer->take_end(producer) : ESK_EXIT_DONE;
    if (code != ESK_EXIT_DONE) {
        return code;
    }
    if (producer->refused > 0) {
        return esk_print_error(ESK_EXIT_FAILED,
                               "with --expected-offset, the other lines were not sent either");
    }
    if (producer->request.record_count == 0) {
        return esk_print_error(ESK_EXIT_FAILED, "--expected-offset needs at least one record");
    }
    producer->is_at_end = true;
    return eski_produce_send(producer);
}

int eski_produce_append(struct eski_produce_state *producer) {
    struct esk_error error;
    struct esk_slice line;
    int code = ESK_EXIT_DONE;
    while (code == ESK_EXIT_DONE && !esk_interrupted()) {
        if (producer->request.size + producer->request.record_count > ESK_BATCH_ENTRY_BYTES_MAX) {
            return esk_print_error(ESK_EXIT_FAILED,
                                   "the input is too large for one append; nothing was sent; split "
                                   "the input, or leave out --expected-offset");
        }
        switch (esk_lines_next(&producer->lines, true, &line, &error)) {
        case ESK_LINES_LINE:
            code = eski_produce_take_line(producer, line);
            break;
        case ESK_LINES_WAIT:
            break;
        case ESK_LINES_END:
            /* Ctrl-C also ends the program that writes to the pipe, which truncates the input. */
            if (!esk_interrupted()) {
                return send_input(producer);
            }
            break;
        case ESK_LINES_FAILED:
            return esk_print_error(ESK_EXIT_FAILED, "%s; nothing was sent", error.text);
        }
    }
    return code != ESK_EXIT_DONE
               ? code
               : esk_print_error(ESK_EXIT_FAILED, "interrupted: nothing was sent");
}
