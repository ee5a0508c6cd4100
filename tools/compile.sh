#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Usage: compile.sh PRESET [TARGET...]
# Configures build/PRESET once, and builds it. Only a terminal is shown ninja's progress.
# With ESKER_WERROR=1, warnings are errors in that folder from then on. The setting stays, because
# each change of it compiles everything again.
set -eu

# The build folder records this path, so it must not depend on the links that led here.
root=$(CDPATH= cd -- "$(dirname -- "$0")/.." && pwd -P)
# With relative paths, ccache can reuse the objects of another clone.
export CCACHE_BASEDIR="$root" CCACHE_NOHASHDIR=1
preset=$1
shift
directory=$root/build/$preset
if [ "$preset" = arm64 ]; then
    sh "$root/tools/install-packages.sh" arm64
    sh "$root/tools/arm64_sysroot.sh"
    [ -d "$(rustc --print target-libdir --target aarch64-unknown-linux-gnu)" ] ||
        rustup target add aarch64-unknown-linux-gnu
fi
if [ -f "$directory/CMakeCache.txt" ] &&
    ! grep -qsxF "$root/build/python/bin/python3" "$directory/python.txt"; then
    rm -rf "$directory" # The tree was moved, or the folder was configured with other tools.
fi
configure() {
    mkdir -p "$directory"
    (cd "$root" && cmake --preset "$preset" "$@") >"$directory/configure.log" 2>&1 || {
        cat "$directory/configure.log" >&2
        exit 1
    }
}
if [ "${ESKER_WERROR:-0}" = 1 ] && ! grep -qsx ESK_WERROR:BOOL=ON "$directory/CMakeCache.txt"; then
    configure -DESK_WERROR=ON
elif [ ! -f "$directory/build.ninja" ]; then
    configure
fi
if [ -t 1 ]; then
    ninja -C "$directory" "$@"
else
    [ -f "$directory/build.log" ] ||
        echo "building $preset; this takes some minutes, and seconds the next time" >&2
    ninja -C "$directory" "$@" >"$directory/build.log" 2>&1 || {
        grep -v '^\[' "$directory/build.log" >&2
        exit 1
    }
fi
