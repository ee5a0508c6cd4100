# SPDX-License-Identifier: Apache-2.0
"""What a program asks of the system's libraries."""
import platform
import re
import subprocess

# What RHEL 9 offers. Amazon Linux 2023 and Ubuntu 22.04 offer at least as much.
NEWEST = {"GLIBC": [2, 34], "GLIBCXX": [3, 4, 29], "CXXABI": [1, 3, 13], "GCC": [7, 0, 0]}
IS_DEBIAN_12 = platform.freedesktop_os_release().get("VERSION_CODENAME") == "bookworm"


def linking_of(file):
    return subprocess.check_output(["readelf", "--dynamic", "--version-info", file], text=True)


def needed_versions(file):
    """Returns names like GLIBC_2.34."""
    needs = linking_of(file).partition("Version needs section")[2]
    return set(re.findall(rf"Name: ((?:{'|'.join(NEWEST)})_\S+)", needs))


def too_new_for_rhel_9(versions):
    def is_too_new(family, version):
        return not version[0].isdigit() or list(map(int, version.split("."))) > NEWEST[family]

    return {name for name in versions if is_too_new(*name.split("_", 1))}
