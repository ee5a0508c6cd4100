/* SPDX-License-Identifier: Apache-2.0 */
/* Reports a fatal signal, such as a segmentation fault or an abort, and then lets that signal end
 * the process, so that the system can write a core dump. In a build with the address or thread
 * sanitizer there is no such report, because the sanitizer reports such signals. */
#pragma once

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define ESK_IS_SANITIZED 1
#elif defined(__has_feature)
#define ESK_IS_SANITIZED (__has_feature(address_sanitizer) || __has_feature(thread_sanitizer))
#else
#define ESK_IS_SANITIZED 0
#endif

struct esk_crash {
    const char *signal, *thread;
    const char *address; /* The address of the fault; empty if a process sent the signal. */
    /* The innermost frames as FILE+0xOFFSET, separated by spaces. addr2line takes the offsets. */
    const char *backtrace;
};

/* Installs the signal handlers and watches the calling thread. Call it once, before other threads
 * start. `report` runs at most once, in the handler. If it blocks, for example on a lock that the
 * crashed thread holds, the process ends after a few seconds. */
void esk_crash_install(void (*report)(const struct esk_crash *crash));

/* Unblocks the fatal signals in the calling thread, and gives the thread a second stack on which a
 * stack overflow can be reported. Does nothing without esk_crash_install. */
void esk_crash_watch_thread(void);

/* Sets the soft limit of core dumps to the hard limit, or else so that no signal causes a dump. An
 * operator can still raise the limit of the running process with prlimit. */
void esk_crash_allow_core(bool is_allowed);
