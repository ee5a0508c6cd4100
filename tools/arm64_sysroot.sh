#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Unpacks Debian 12's arm64 libraries into build/arm64-sysroot, for cmake/arm64.cmake. It installs
# nothing, so this machine's own libraries stay as they are. Delete the folder to get updates.
set -eu

root=$(CDPATH= cd -- "$(dirname -- "$0")/.." && pwd)
sysroot=$root/build/arm64-sysroot
packages="$(sh "$root/tools/install-packages.sh" --list-libraries) libstdc++6 libcmocka-dev
    libcurl4-gnutls-dev libstdc++-12-dev
    $(sh "$root/tools/install-packages.sh" --list-image-tools)"
[ "$(cat "$sysroot/recipe" 2>/dev/null)" != "$packages" ] || exit 0

echo "unpacking the arm64 libraries into $sysroot" >&2
rm -rf "$sysroot"
mkdir -p "$sysroot"
mmdebstrap --quiet --mode=chrootless --variant=extract --architectures=arm64 \
    --skip=essential/unlink,cleanup/apt/cache --include="$packages" bookworm "$sysroot" </dev/null
find "$sysroot/usr" "$sysroot/lib" -type l -lname '/*' | while read -r link; do
    ln -sfnr "$sysroot$(readlink "$link")" "$link"
done

# packaging/package.py asks dpkg about the libraries, so the sysroot gets dpkg's database.
database=$sysroot/var/lib/dpkg
mkdir -p "$database/info"
for deb in "$sysroot"/var/cache/apt/archives/*.deb; do
    name=$(dpkg-deb --field "$deb" Package)
    dpkg-deb --field "$deb" Package Source Version Architecture Maintainer Description
    printf 'Status: install ok installed\n\n'
    dpkg-deb --fsys-tarfile "$deb" | tar -t | sed "/\/$/d; s|^\.|$sysroot|" \
        >"$database/info/$name.list"
    for kind in shlibs symbols; do
        dpkg-deb --info "$deb" $kind >"$database/info/$name.$kind" 2>/dev/null ||
            rm "$database/info/$name.$kind"
    done
    rm "$deb"
done >"$database/status"

echo "$packages" >"$sysroot/recipe"
