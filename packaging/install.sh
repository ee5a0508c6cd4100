#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# install.sh PREFIX TREE copies a tree below PREFIX, in the place of what it put there before.
# install.sh PREFIX removes that. A list below PREFIX says which files are Esker's; data and
# configuration never are. DESTDIR is put before PREFIX.
set -eu
umask 022

prefix=$(realpath -ms -- "$1")
tree=${2:-}
target=${DESTDIR:-}$prefix
list=share/esker/installed-files

fail() {
    echo "$*" >&2
    exit 1
}

remove_listed() {
    while IFS= read -r file; do
        rm -f "$target/$file"
    done <"$target/$list"
    rm "$target/$list"
    for folder in include/esker lib/cmake/esker share/doc/esker share/esker; do
        [ ! -d "$target/$folder" ] || find "$target/$folder" -type d -empty -delete
    done
}

copy_tree() {
    mkdir -p "$target/share/esker"
    find "$tree" ! -type d -printf '%P\n' >"$target/$list"
    chmod -R a+rX "$tree"
    find "$tree" -mindepth 1 -type d -printf '%P\0' | (cd "$target" && xargs -0 mkdir -p)
    tar -C "$tree" -cf - -T - <"$target/$list" | tar -C "$target" -xf - --no-same-owner
}

ldconfig() {
    env PATH="$PATH:/usr/sbin:/sbin" ldconfig "$@"
}

loader_searches_prefix() {
    ldconfig -NXv 2>/dev/null | sed -n 's|^\(/[^:]*\):.*|\1|p' | xargs -r realpath |
        grep -qxF "$(realpath -m "$prefix/lib")"
}

[ -n "$tree" ] || [ -f "$target/$list" ] ||
    fail "nothing of Esker is known below $target: there is no $list"
mkdir -p "$target" 2>/dev/null && [ -w "$target" ] ||
    fail "$target cannot be written to: run this as root, or name a PREFIX such as ~/.local"
[ ! -f "$target/$list" ] || remove_listed
if [ -n "$tree" ]; then
    copy_tree
    echo "installed below $target; the manual is in share/doc/esker"
else
    echo "removed from $target; data directories and configuration stay"
fi
[ -z "${DESTDIR:-}" ] || exit 0

if loader_searches_prefix; then
    ldconfig 2>/dev/null || echo "missing: the loader's cache is old; run ldconfig as root"
elif [ -n "$tree" ]; then
    echo "the loader does not search $prefix/lib; programs find libesker when they are built with"
    echo "  PKG_CONFIG_PATH=$prefix/lib/pkgconfig, or cmake -DCMAKE_PREFIX_PATH=$prefix"
fi
case :$PATH: in
*":$prefix/bin:"*) ;;
*) [ -z "$tree" ] || echo "missing: $prefix/bin is not in PATH" ;;
esac
