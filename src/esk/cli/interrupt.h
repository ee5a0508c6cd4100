/* SPDX-License-Identifier: Apache-2.0 */
/* Handles Ctrl-C and SIGTERM for commands that must report their progress when interrupted. The
 * first signal lets the command finish its request and report. After a second signal or five
 * seconds, the process prints a prepared message and ends. In every case the process dies by the
 * signal, as shells expect. Supports one command on one thread. */
#pragma once

#include <poll.h>
#include <stddef.h>

/* Installs the handlers. Signals that are already ignored stay ignored. */
void esk_interrupt_begin(void);
/* Returns whether a signal has arrived, in which case the command should finish now. */
bool esk_interrupted(void);
/* Works like poll(2), but also fails with EINTR if a signal arrived before the call. */
int esk_interrupt_poll(struct pollfd *pollers, size_t count, int timeout_ms);
/* Sets the message to print if the process has to end immediately; "" prints nothing. */
[[gnu::format(printf, 1, 2)]]
void esk_interrupt_set_message(const char *format, ...);
/* Ends the process by the received signal, if any. Call this after the command has reported its
 * progress. */
void esk_interrupt_end(void);

/* Ends the process by the signal, even if the signal is handled, ignored or blocked. */
[[noreturn]]
void esk_exit_by_signal(int number);
