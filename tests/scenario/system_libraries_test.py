# SPDX-License-Identifier: Apache-2.0
"""The programs run with the distribution's libraries, although a newer compiler built them. A
machine with that compiler may load its libraries instead, so these tests read the files."""
import os
import pathlib
import re

import pytest

from harness.broker import ROOT
from harness.linking import IS_DEBIAN_12, linking_of, needed_versions, too_new_for_rhel_9

BUILD = pathlib.Path(os.environ.get("ESKER_BUILD", ROOT / "build" / "release"))

pytestmark = pytest.mark.emulated


@pytest.fixture(params=["esker", "esk", "kafka_tools", "libesker.so"])
def file(request):
    if "ESK_SANITIZE:STRING=\n" not in (BUILD / "CMakeCache.txt").read_text():
        pytest.skip("a sanitizer needs the compiler's own libraries")
    return BUILD / request.param


def test_no_file_names_a_folder_of_libraries(file):
    text = linking_of(file)
    assert "(NEEDED)" in text and not re.search(r"\((RPATH|RUNPATH)\)", text)


def test_the_distribution_has_every_symbol_version(file):
    triplet, sysroot = (BUILD / "target.txt").read_text().splitlines()
    offered = {version for name in ("libc.so.6", "libm.so.6", "libstdc++.so.6", "libgcc_s.so.1")
               for folder in ("usr/lib", "lib")
               if (library := pathlib.Path(sysroot or "/", folder, triplet, name)).exists()
               for version in re.findall(r"Index: \d+ +Cnt: \d+ +Name: (\S+)", linking_of(library))}
    needed = needed_versions(file)
    assert needed and needed - offered == set()
    if IS_DEBIAN_12:  # The releases are built there.
        assert too_new_for_rhel_9(needed) == set()
