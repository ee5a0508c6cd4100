/* SPDX-License-Identifier: Apache-2.0 */
/* The handler of fatal signals. Unwinding a stack is not async-signal-safe, so an alarm limits the
 * handler's time. A fault of the unwinder only shortens the backtrace, and any other fault inside
 * the handler ends the process at once. The state is global, like signal dispositions. */
#include "runtime/crash.h"

#include <dlfcn.h>
#include <execinfo.h>
#include <inttypes.h>
#include <link.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STACK_BYTES (128u << 10) /* Untouched pages cost no memory. */
#define REPORT_TIMEOUT_S 2
/* With this RLIMIT_CORE, Linux writes no core file and starts no program of core_pattern. With 0,
 * it would start that program. */
#define NO_CORE 1
#define FRAMES_MAX 50
#define HANDLER_FRAMES 3 /* `unwind`, the handler, and the trampoline that returns from it. */

static const struct {
    int number;
    const char *name;
} fatal[] = {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"},   {SIGILL, "SIGILL"}, {SIGFPE, "SIGFPE"},
             {SIGABRT, "SIGABRT"}, {SIGTRAP, "SIGTRAP"}, {SIGSYS, "SIGSYS"}};
#define FATAL_COUNT countof(fatal)

static void (*reporter)(const struct esk_crash *crash);
static sigset_t fatal_set;
static pthread_key_t stack_key;
static atomic_int first_signal;
static atomic_int unwinding_thread;
static sigjmp_buf unwinding_failed;
static void *frames[FRAMES_MAX];

static void restore_defaults(void) {
    for (size_t i = 0; i < FATAL_COUNT; i++) {
        signal(fatal[i].number, SIG_DFL);
    }
}

static void on_alarm(int) {
    restore_defaults();
    pthread_sigmask(SIG_UNBLOCK, &fatal_set, nullptr);
    raise(first_signal);
    _exit(128 + first_signal); /* Process 1 of a container ignores the signals that it raises. */
}

static void start_alarm(void) {
    const struct sigaction action = {.sa_handler = on_alarm};
    sigaction(SIGALRM, &action, nullptr);
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGALRM);
    pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
    alarm(REPORT_TIMEOUT_S);
}

/* Fills `frames`. The unwinder faults on a damaged stack, and after a call of a null pointer. */
[[gnu::noinline]]
static void unwind(void) {
    if (sigsetjmp(unwinding_failed, 1) == 0) {
        unwinding_thread = gettid();
        pthread_sigmask(SIG_UNBLOCK, &fatal_set, nullptr);
        backtrace(frames, FRAMES_MAX);
        pthread_sigmask(SIG_BLOCK, &fatal_set, nullptr);
    }
    unwinding_thread = 0;
}

static void format_frames(char *text, size_t capacity) {
    size_t size = 0;
    for (int i = HANDLER_FRAMES; i < FRAMES_MAX && frames[i] != nullptr && size < capacity; i++) {
        /* A return address may belong to the line after the call. */
        uintptr_t offset = (uintptr_t)frames[i] - (i > HANDLER_FRAMES);
        const char *file = "?";
        Dl_info symbol;
        void *found;
        if (dladdr1(frames[i], &symbol, &found, RTLD_DL_LINKMAP) != 0) {
            offset -= ((const struct link_map *)found)->l_addr;
            file = basename(symbol.dli_fname);
        }
        size += (size_t)snprintf(text + size, capacity - size, "%s%s+0x%" PRIxPTR,
                                 size > 0 ? " " : "", file, offset);
    }
}

static void on_fatal_signal(int number, siginfo_t *cause, void *) {
    if (unwinding_thread == gettid()) {
        siglongjmp(unwinding_failed, 1);
    }
    int none = 0;
    if (!atomic_compare_exchange_strong(&first_signal, &none, number)) {
        for (;;) {
            pause(); /* The thread that crashed first ends the process. */
        }
    }
    struct rlimit core;
    if (getrlimit(RLIMIT_CORE, &core) == 0 && core.rlim_cur <= NO_CORE) {
        prctl(PR_SET_DUMPABLE, 0); /* Doing this earlier would lock debuggers and profilers out. */
    }
    start_alarm();
    char thread[16] = "", address[24] = "", trace[1024] = "";
    struct esk_crash crash = {.thread = thread, .address = address, .backtrace = trace};
    for (size_t i = 0; i < FATAL_COUNT; i++) {
        crash.signal = fatal[i].number == number ? fatal[i].name : crash.signal;
    }
    prctl(PR_GET_NAME, thread);
    if (cause->si_code > 0) {
        snprintf(address, sizeof address, "0x%" PRIxPTR, (uintptr_t)cause->si_addr);
    }
    unwind();
    format_frames(trace, sizeof trace);
    reporter(&crash);
    /* The signal arrives again when the handler has returned, so the core dump has the registers
     * and the cause of the original fault. A bad access repeats by itself, and qemu-user aborts if
     * a program queues one. */
    restore_defaults();
    bool repeats =
        number == SIGSEGV && (cause->si_code == SEGV_MAPERR || cause->si_code == SEGV_ACCERR);
    if (!repeats && syscall(SYS_rt_tgsigqueueinfo, getpid(), gettid(), number, cause) != 0) {
        raise(number);
    }
}

static void free_stack(void *memory) {
    sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, nullptr);
    munmap(memory, STACK_BYTES);
}

void esk_crash_watch_thread(void) {
    if (reporter == nullptr) {
        return;
    }
    void *memory = mmap(nullptr, STACK_BYTES, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (memory != MAP_FAILED) {
        sigaltstack(&(stack_t){.ss_sp = memory, .ss_size = STACK_BYTES}, nullptr);
        pthread_setspecific(stack_key, memory);
    }
    pthread_sigmask(SIG_UNBLOCK, &fatal_set, nullptr);
}

void esk_crash_allow_core(bool is_allowed) {
    struct rlimit core;
    if (getrlimit(RLIMIT_CORE, &core) == 0) {
        core.rlim_cur = is_allowed || core.rlim_max < NO_CORE ? core.rlim_max : NO_CORE;
        setrlimit(RLIMIT_CORE, &core);
    }
}

void esk_crash_install(void (*report)(const struct esk_crash *crash)) {
    if (ESK_IS_SANITIZED || pthread_key_create(&stack_key, free_stack) != 0) {
        return;
    }
    reporter = report;
    void *frame;
    backtrace(&frame, 1); /* The first call loads the unwinder, which allocates memory. */
    sigemptyset(&fatal_set);
    for (size_t i = 0; i < FATAL_COUNT; i++) {
        sigaddset(&fatal_set, fatal[i].number);
    }
    const struct sigaction action = {
        .sa_sigaction = on_fatal_signal, .sa_mask = fatal_set, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    for (size_t i = 0; i < FATAL_COUNT; i++) {
        sigaction(fatal[i].number, &action, nullptr);
    }
    esk_crash_watch_thread();
}
