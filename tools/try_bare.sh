#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tries `./do run` and `./do test` as first commands on bare systems: try_bare.sh [SUITE...]
# SUITE is a release of Debian or Ubuntu that mmdebstrap knows; bookworm and trixie by default.
# Needs root and mmdebstrap. Each command gets a fresh minimal system with nothing but the committed
# tree, and no other process or mount of this machine. A release is made when this passes.
set -eu

root=$(CDPATH= cd -- "$(dirname -- "$0")/.." && pwd)
[ "$(id -u)" = 0 ] || {
    echo "$0: needs root, for chroot and mounts" >&2
    exit 2
}
command -v mmdebstrap >/dev/null || {
    echo "$0: needs the package mmdebstrap" >&2
    exit 2
}
[ $# -gt 0 ] || set -- bookworm trixie

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# fresh SUITE: $work/system is that system, new, with the tree in /esker.
fresh() {
    rm -rf "$work/system"
    mkdir "$work/system"
    tar -C "$work/system" -xf "$work/$1.tar"
    mkdir "$work/system/esker"
    git -C "$root" archive HEAD | tar -C "$work/system/esker" -x
    # A name server is the network's, not the system's; so are its certificate authorities.
    cp /etc/resolv.conf "$work/system/etc/resolv.conf"
    [ ! -d /usr/local/share/ca-certificates ] ||
        cp -rL /usr/local/share/ca-certificates "$work/system/usr/local/share/"
}

# inside COMMAND: runs it in the system; what it mounts and starts ends with it.
inside() {
    env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM=dumb \
        unshare --mount --pid --fork --kill-child sh -c '
            mount -t proc proc "$1/proc"
            mount -t devtmpfs dev "$1/dev" 2>/dev/null || mount --rbind /dev "$1/dev"
            mount -t tmpfs shm "$1/dev/shm" 2>/dev/null || :
            mount -t devpts -o newinstance,ptmxmode=666 pts "$1/dev/pts"
            exec chroot "$1" sh -c "cd /esker; $2"' sh "$work/system" "$1"
}

for suite in "$@"; do
    echo "== $suite: making a minimal system"
    mmdebstrap --quiet --variant=minbase "$suite" "$work/$suite.tar"
    echo "== $suite: ./do run"
    fresh "$suite"
    # The broker is stopped by this script once it serves; its last line says that it stopped well.
    inside './do run >log 2>&1 & broker=$!
        until grep -qs " ready: " log; do
            kill -0 $broker 2>/dev/null || { cat log; exit 1; }
            sleep 1
        done
        kill $broker
        wait $broker && cat log'
    echo "== $suite: ./do test"
    fresh "$suite"
    inside './do test'
    rm "$work/$suite.tar"
done
echo "== all passed: $*"
