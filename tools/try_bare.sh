#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tries `./do run` and `./do test` as first commands on bare systems: try_bare.sh [SUITE...]
# SUITE is a release of Debian or Ubuntu that mmdebstrap knows. SUITE:original is that release
# without its repositories of updates and security fixes, whose libraries can behave differently.
# Needs root and mmdebstrap, and for Ubuntu the package ubuntu-keyring. Each command gets a fresh
# minimal system with the committed tree, and no other process or mount of this machine. The second
# system reuses the first system's objects.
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
[ $# -gt 0 ] || set -- bookworm:original trixie noble
case " $* " in
*" noble"*)
    [ -f /usr/share/keyrings/ubuntu-archive-keyring.gpg ] || {
        echo "$0: noble needs the package ubuntu-keyring, which Debian has from release 13" >&2
        exit 2
    }
    ;;
esac

work=$(mktemp -d)
trap 'echo "$0: not passed; examine $work/system with chroot, and then delete $work" >&2' EXIT

# Makes $work/system a new system, and moves the tree from $work/esker into it.
fresh() {
    rm -rf "$work/system"
    mkdir "$work/system"
    tar -C "$work/system" -xf "$work/system.tar"
    mv "$work/esker" "$work/system/"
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
    hook=true
    [ "${suite%:original}" = "$suite" ] ||
        hook='sed -i "/-security /d; /-updates /d" "$1/etc/apt/sources.list"'
    components=main
    [ "${suite%:original}" != noble ] || components=main,universe # as in Ubuntu's own images
    mmdebstrap --quiet --variant=minbase --include=apt --components=$components \
        --setup-hook="$hook" "${suite%:original}" "$work/system.tar"
    mkdir "$work/esker"
    git -C "$root" archive HEAD | tar -C "$work/esker" -x
    echo "== $suite: ./do run"
    fresh
    sed -n 's|^deb .*://[^ ]*|repository:|p' "$work/system/etc/apt/sources.list"
    # The broker is stopped by this script once it serves; its last line says that it stopped well.
    inside './do run >log 2>&1 & broker=$!
        until grep -qs " ready: " log; do
            kill -0 $broker 2>/dev/null || { cat log; exit 1; }
            sleep 1
        done
        kill $broker
        wait $broker && cat log'
    echo "== $suite: ./do test"
    mv "$work/system/esker" "$work/"
    fresh
    inside './do test'
    rm "$work/system.tar"
done
trap - EXIT
rm -rf "$work"
echo "== all passed: $*"
