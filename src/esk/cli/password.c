/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a line with the terminal's echo off; see password.h. */
#include "esk/cli/password.h"

#include "esk/cli/interrupt.h"

#include <stdio.h>
#include <termios.h>
#include <unistd.h>

void esk_password_ask(int fd, const char *prompt, struct esk_buffer *line) {
    struct pollfd input = {.fd = fd, .events = POLLIN};
    struct termios usual;
    if (tcgetattr(fd, &usual) != 0) {
        return;
    }
    struct termios silent = usual;
    silent.c_lflag &= ~(tcflag_t)ECHO;
    esk_interrupt_begin(); /* Ctrl-C must not leave the echo off. */
    tcsetattr(fd, TCSANOW, &silent);
    uint8_t *text = esk_buffer_grow(line, ESK_PASSWORD_LINE_BYTES_MAX);
    fputs(prompt, stderr);
    ssize_t size =
        esk_interrupt_poll(&input, 1, -1) > 0 ? read(fd, text, ESK_PASSWORD_LINE_BYTES_MAX) : 0;
    line->size = size > 0 ? (size_t)size - (text[size - 1] == '\n') : 0;
    fputs("\n", stderr);
    tcsetattr(fd, TCSANOW, &usual);
    esk_interrupt_end();
}
