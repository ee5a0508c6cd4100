#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs the distribution packages that Esker needs: install-packages.sh GROUP...
#   build   the compilers and libraries of `./do run` and `./do build`
#   test    what `./do test` needs besides
#   package what `./do package` needs besides
#   arm64   the cross compilers and the emulator; only on Debian 12
#   containers  Podman, for `./do check containers`
#   check   what `./do check`, `./do format` and `./do fuzz` need besides
# Quiet, and at once done when all is there. Debian 12, Debian 13 and Ubuntu 24.04, as root or with
# sudo. On another system, or with ESKER_SKIP_PACKAGES=1, it installs nothing.
set -eu

# The headers of cjose need those of OpenSSL, which Debian 12 does not install with them.
libraries="libc6-dev libgnutls28-dev libsimdjson-dev libisal-dev libxxhash-dev liblz4-dev
    libzstd-dev libsnappy-dev zlib1g-dev libunistring-dev libpcre2-dev libcjose-dev libssl-dev"
[ "${1:-}" != --list-libraries ] || exec echo $libraries
image_tools="busybox bash netcat-openbsd util-linux" # for packaging/kafka_image.py
[ "${1:-}" != --list-image-tools ] || exec echo $image_tools

[ "${ESKER_SKIP_PACKAGES:-0}" = 1 ] && exit 0

system=unknown
if [ -r /etc/os-release ]; then
    system=$(. /etc/os-release && echo "${ID:-unknown}-${VERSION_ID:-}")
fi
rust="cargo rustc"
case $system in
debian-12)
    rust="cargo-web rustc-web" # the other cargo clones the whole index of crates
    llhttp=node-llhttp # ships llhttp's C sources; there is no package of the library
    fuzzer=libclang-rt-14-dev
    ;;
debian-13)
    llhttp=libllhttp-dev
    fuzzer=libclang-rt-19-dev
    ;;
ubuntu-24.04)
    llhttp=node-llhttp
    fuzzer=libclang-rt-18-dev
    ;;
*)
    echo "$0: no package names known for $system; install what is missing by hand" >&2
    exit 0
    ;;
esac

# A Rust from elsewhere, rustup's for one, does as well from 1.70 on.
minor=$(cargo --version 2>/dev/null | sed -n 's/^cargo 1\.\([0-9]*\).*/\1/p')
[ "${minor:-0}" -lt 70 ] || rust=

wanted=
for group in "$@"; do
    case $group in
    build)
        wanted="$wanted gcc g++ cmake ninja-build pkg-config python3 $llhttp $libraries
            ca-certificates $rust"
        # Only its headers are needed, and the flavours exclude each other.
        pkg-config --exists libcurl 2>/dev/null || wanted="$wanted libcurl4-gnutls-dev"
        ;;
    test)
        wanted="$wanted libcmocka-dev python3-pytest python3-requests curl procps util-linux
            gnutls-bin kcat python3-pip python3-jwt python3-cryptography python3-confluent-kafka
            openssl iproute2"
        ;;
    package)
        wanted="$wanted dpkg-dev patchelf git $image_tools"
        ;;
    arm64)
        if [ "$system-$(uname -m)" != debian-12-x86_64 ]; then
            echo "$0: the cross build for arm64 needs Debian 12 on x86-64" >&2
            exit 1
        fi
        wanted="$wanted g++-aarch64-linux-gnu qemu-user mmdebstrap cargo-web rustc-web"
        ;;
    containers)
        wanted="$wanted podman runc netavark aardvark-dns dpkg-dev patchelf $image_tools"
        ;;
    check)
        wanted="$wanted dpkg-dev patchelf mmdebstrap umoci iproute2 iptables git openssl"
        wanted="$wanted libfaketime valgrind $image_tools"
        wanted="$wanted libuv1-dev" # the upgrade tests build fc3bc13, which needs it
        wanted="$wanted clang llvm ccache python3-venv $fuzzer"
        wanted="$wanted shellcheck fish zsh mandoc groff-base jq strace qemu-user"
        wanted="$wanted libgoogle-gson-java"
        wanted="$wanted btrfs-progs xfsprogs e2fsprogs bindfs squashfs-tools libfuse3-dev"
        command -v npx >/dev/null || wanted="$wanted npm" # It runs Biome.
        case $system in debian-*) wanted="$wanted chromium" ;; esac # Ubuntu's is a snap
        ;;
    *)
        echo "usage: $0 build|test|package|arm64|containers|check..." >&2
        exit 2
        ;;
    esac
done

# The names that are not installed.
missing=
for name in $wanted; do
    case $(dpkg-query -W -f '${db:Status-Status}' "$name" 2>/dev/null || :) in
    installed) ;;
    *) missing="$missing $name" ;;
    esac
done
[ -z "$missing" ] && exit 0

if [ "$(id -u)" = 0 ]; then
    as_root=
elif command -v sudo >/dev/null; then
    as_root=sudo
else
    echo "$0: run this as root, or install sudo:" >&2
    echo "  apt-get install --no-install-recommends$missing" >&2
    exit 1
fi

echo "installing packages:$missing" >&2
log=$(mktemp)
trap 'rm -f "$log"' EXIT
apt() {
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y \
        -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 "$@" >>"$log" 2>&1
}
# The package lists may be absent or old; a first failure is tried again with new ones.
if ! apt install --no-install-recommends $missing; then
    if ! { apt update && apt install --no-install-recommends $missing; }; then
        cat "$log" >&2
        echo "$0: the packages could not be installed" >&2
        exit 1
    fi
fi
