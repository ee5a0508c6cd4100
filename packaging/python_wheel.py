# SPDX-License-Identifier: Apache-2.0
"""Makes the wheel: the package in python/esker_broker, with the programs and their libraries."""
import base64
import hashlib
import re
import shutil
import zipfile
from pathlib import Path

from installation import Installation
from package_files import HERE, PROGRAMS, run, write
from sbom import SBOM

METADATA = """\
Metadata-Version: 2.1
Name: esker-broker
Version: {version}
Summary: The event-streaming broker Esker, with a context manager and a pytest fixture
License: Apache-2.0; esker_broker/share/doc/esker has the licences of the bundled libraries
Classifier: Framework :: Pytest
Requires-Python: >=3.15
"""
ENTRY_POINTS = """\
[console_scripts]
esker = esker_broker.programs:esker
esk = esker_broker.programs:esk

[pytest11]
esker = esker_broker.pytest_plugin
"""


def glibc_minor(package: Path) -> int:
    """Returns the N of the oldest glibc 2.N on which all files load."""
    needs = run("readelf", "--version-info", *package.glob("bin/*"), *package.glob("lib/esker/*"))
    needs = needs.replace("GLIBC_ABI_DT_RELR", "GLIBC_2.36")
    return max(map(int, re.findall(r"GLIBC_2\.(\d+)", needs)))


def make_wheel(installed: Installation, work: Path, out: Path) -> Path:
    package = shutil.copytree(HERE / "python/esker_broker", work / "esker_broker",
                              ignore=shutil.ignore_patterns("__pycache__"))
    installed.copy_programs(package)
    installed.bundle(package, PROGRAMS)
    name = f"esker_broker-{installed.version}"
    tag = f"py3-none-manylinux_2_{glibc_minor(package)}_{installed.triplet.partition('-')[0]}"
    info = work / f"{name}.dist-info"
    write(info / "METADATA", METADATA.format(version=installed.version))
    write(info / "sboms/esker.cdx.json", (package / SBOM).read_bytes())  # PEP 770
    write(info / "entry_points.txt", ENTRY_POINTS)
    write(info / "WHEEL",
          f"Wheel-Version: 1.0\nGenerator: esker\nRoot-Is-Purelib: false\nTag: {tag}\n")

    made, record = out / f"{name}-{tag}.whl", ""
    with zipfile.ZipFile(made, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as wheel:
        for path in sorted(filter(Path.is_file, work.rglob("*"))):
            content, entry = path.read_bytes(), path.relative_to(work)
            digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).decode()
            record += f"{entry},sha256={digest.rstrip('=')},{len(content)}\n"
            wheel.write(path, entry)
        wheel.writestr(f"{info.name}/RECORD", f"{record}{info.name}/RECORD,,\n")
    return made
