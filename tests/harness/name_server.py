# SPDX-License-Identifier: Apache-2.0
"""A preloaded getaddrinfo that stands for a name server which can hang."""
import os
import pathlib
import subprocess

NAME = "slow.invalid"
SOURCE = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <netdb.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints,
                struct addrinfo **found) {
    __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (host != NULL && strcmp(host, NAME) == 0 && !(hints->ai_flags & AI_NUMERICHOST)) {
        int fifo = open(HANG_FILE, O_RDONLY | O_CLOEXEC); /* waits for a writer, if it exists */
        if (fifo >= 0) {
            close(fifo);
        }
        static const char *const addresses[] = {ADDRESSES};
        for (size_t i = 0; i < sizeof(addresses) / sizeof(*addresses); i++) {
            int code = real(addresses[i], port, hints, found);
            if (code != 0) {
                return code;
            }
            while (*found != NULL) {
                found = &(*found)->ai_next;
            }
        }
        return 0;
    }
    return real(host, port, hints, found);
}
"""


class NameServer:
    """Resolves NAME to `addresses` in the processes that are started with .environment."""

    def __init__(self, folder: pathlib.Path, *addresses: str) -> None:
        self.hang_file, library = folder / "hang", folder / "name_server.so"
        quoted = ",".join(f'"{address}"' for address in addresses)
        subprocess.run(["cc", "-shared", "-fPIC", f'-DNAME="{NAME}"', f"-DADDRESSES={quoted}",
                        f'-DHANG_FILE="{self.hang_file}"', "-o", library, "-xc", "-"],
                       input=SOURCE, text=True, check=True)
        self.environment = {"LD_PRELOAD": str(library)}

    def hang(self) -> None:
        """Lookups of NAME do not return until resume() is called."""
        os.mkfifo(self.hang_file)

    def resume(self) -> None:
        with self.hang_file.open("r+b", buffering=0):
            self.hang_file.unlink()
