#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs the distribution packages that Esker needs: install-packages.sh GROUP...
#   build   the libraries of `./do run` and `./do build`
#   test    what `./do test` needs besides
#   package what `./do package` needs besides
#   arm64   the cross compilers and the emulator; only on Debian 12
#   containers  Podman, for `./do check containers`
#   docs    what `./do docs` needs
#   boot    QEMU, for `./do check boot`
#   check   what `./do check`, `./do format` and `./do fuzz` need besides
# The compilers come from tools/setup, because the distributions' are too old.
# It is quiet, and returns at once if all are installed. It needs root or sudo otherwise. Without
# apt, or with ESKER_SKIP_PACKAGES=1, it installs nothing.
#
# Names differ between releases, so A|B stands for the first of the two that the system offers. The
# script reports the packages that are not offered and goes on, because they may have been installed
# by hand. A final | marks a package that need not be offered.
set -eu

# The headers of cjose need those of OpenSSL, which Debian 12 does not install with them.
libraries="libc6-dev libgnutls28-dev libsimdjson-dev libisal-dev libxxhash-dev liblz4-dev
    libzstd-dev libsnappy-dev zlib1g-dev libunistring-dev libpcre2-dev libcjose-dev libssl-dev
    libre2-dev libexpat1-dev"
[ "${1:-}" != --list-libraries ] || exec echo $libraries
image_tools="busybox bash netcat-openbsd util-linux" # for packaging/kafka_image.py
[ "${1:-}" != --list-image-tools ] || exec echo $image_tools

[ "${ESKER_SKIP_PACKAGES:-0}" = 1 ] && exit 0

if ! command -v apt-get >/dev/null || ! command -v dpkg-query >/dev/null; then
    echo "$0: this system has no apt; install what is missing by hand" >&2
    exit 0
fi

# Where the library has no package, node-llhttp ships its C sources.
llhttp="libllhttp-dev|node-llhttp"

wanted="python3 python3-venv ca-certificates" # They run tools/setup/install_tools.py.
for group in "$@"; do
    case $group in
    build)
        wanted="$wanted binutils ninja-build pkg-config|pkgconf $llhttp $libraries"
        # Only its headers are needed, and the flavours exclude each other.
        pkg-config --exists libcurl 2>/dev/null || wanted="$wanted libcurl4-gnutls-dev"
        ;;
    test)
        wanted="$wanted libcmocka-dev curl procps util-linux gnutls-bin kcat openssl iproute2"
        wanted="$wanted libatomic1" # pkg-config lists it for a static GnuTLS.
        ;;
    package)
        wanted="$wanted dpkg-dev patchelf git $image_tools"
        ;;
    arm64)
        if [ "$(. /etc/os-release && echo "$ID-${VERSION_ID:-}-$(uname -m)")" != debian-12-x86_64 ]
        then
            echo "$0: the cross build for arm64 needs Debian 12 on x86-64" >&2
            exit 1
        fi
        wanted="$wanted clang-22 lld-22 binutils-aarch64-linux-gnu qemu-user mmdebstrap"
        ;;
    docs)
        wanted="$wanted graphviz"
        ;;
    containers)
        wanted="$wanted podman runc netavark aardvark-dns dpkg-dev patchelf $image_tools"
        ;;
    boot)
        wanted="$wanted qemu-system-x86 mmdebstrap debian-archive-keyring openssh-client e2fsprogs"
        ;;
    check)
        wanted="$wanted dpkg-dev patchelf mmdebstrap umoci iproute2 iptables git openssl"
        wanted="$wanted libfaketime valgrind $image_tools"
        wanted="$wanted gcc g++" # They build the releases up to 0.10, and try the headers.
        wanted="$wanted clang-22 llvm-22 libclang-rt-22-dev ccache"
        wanted="$wanted shellcheck fish zsh mandoc groff-base jq strace qemu-user"
        wanted="$wanted libgoogle-gson-java"
        wanted="$wanted btrfs-progs xfsprogs e2fsprogs bindfs squashfs-tools libfuse3-dev"
        wanted="$wanted chromium|" # Ubuntu's is a snap
        ;;
    *)
        echo "usage: $0 build|test|package|docs|arm64|containers|boot|check..." >&2
        exit 2
        ;;
    esac
done

names_of() (
    IFS='| '
    echo $*
)

# first_usable CHOICES LIST: prints the first choice that is in LIST.
first_usable() {
    for name in $(names_of "$1"); do
        case " $2 " in
        *" $name "*)
            echo "$name"
            return
            ;;
        esac
    done
}

installed=$(dpkg-query -W -f '${db:Status-Status} ${Package}\n' $(names_of $wanted) \
    2>/dev/null | sed -n 's/^installed //p' | tr '\n' ' ')
lacking=
for choices in $wanted; do
    [ -n "$(first_usable "$choices" "$installed")" ] || lacking="$lacking $choices"
done
[ -n "$lacking" ] || exit 0

# Sets `missing` to the packages to install, and `unknown` to those that apt's lists lack.
choose() {
    offered=$(LC_ALL=C apt-cache policy $(names_of $lacking) 2>/dev/null | awk '
        /^[^ ]/ { name = substr($1, 1, length($1) - 1) }
        $1 == "Candidate:" && $2 != "(none)" { printf "%s ", name }')
    missing= unknown=
    for choices in $lacking; do
        name=$(first_usable "$choices" "$offered")
        if [ -n "$name" ]; then
            missing="$missing $name"
        elif [ "${choices%|}" = "$choices" ]; then
            unknown="$unknown $choices"
        fi
    done
}
choose
[ -n "$missing$unknown" ] || exit 0

if [ "$(id -u)" = 0 ]; then
    as_root=
elif command -v sudo >/dev/null; then
    as_root=sudo
else
    echo "$0: these packages are missing:$missing$unknown" >&2
    echo "Run this as root, or install them by hand and set ESKER_SKIP_PACKAGES=1." >&2
    exit 1
fi

log=$(mktemp)
trap 'rm -f "$log"' EXIT
apt() {
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get -q -y \
        -o Dpkg::Use-Pty=0 -o DPkg::Lock::Timeout=300 -o Acquire::Retries=3 "$@" >>"$log" 2>&1
}
install_missing() {
    [ -n "$missing" ] || return 0
    echo "installing packages:$missing" >&2
    apt install --no-install-recommends $missing
}
# The package lists may be absent or old, so a first failure is tried again with new ones.
if [ -n "$unknown" ] || ! install_missing; then
    if ! { apt update && choose && install_missing; }; then
        cat "$log" >&2
        echo "$0: the packages could not be installed" >&2
        exit 1
    fi
fi
if [ -n "$unknown" ]; then
    echo "$0: this system does not offer:$unknown" >&2
    echo "On Ubuntu, enable universe. Or install them by hand, and set ESKER_SKIP_PACKAGES=1." >&2
fi
