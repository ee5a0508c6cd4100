# SPDX-License-Identifier: Apache-2.0
"""Writes the licences and versions of the third-party code in a package, and lists that code in
the package's SBOM."""
import os
import sys
from pathlib import Path

from package_files import DOCUMENTS, HERE, run, write
from sbom import add_components, component, licensed, system_component

CRATE = HERE.parent / "src/consensus/raft"
AS_OURS = "It is used under Apache-2.0, whose text is ../LICENSE.\n"
SOURCES = """\
Some of this code is under the GPL or the LGPL. Each file here names its source package and version.

A published release has the complete source of those packages in the file
esker-{version}-third-party-sources.tar, at no charge and on the same release page as its other
files. If you pass on packages that you have built, make that archive with packaging/sources.py.

libunistring (LGPL-3.0-or-later) is linked statically. Esker's own source is on the same page, under
Apache-2.0, so you can link the programs with a changed libunistring: install your libunistring.a,
and run `./do package` in a fresh copy of the source. The shared libraries can simply be replaced.
"""


def add_crate_notices(prefix: Path) -> None:
    """The terms and versions of the Rust code in the broker."""
    folder = prefix / DOCUMENTS / "third-party"
    listed = run("cargo", "tree", "--locked", "--edges=normal,no-proc-macro", "--prefix=none",
                 "--no-dedupe", "--format={p} {l}", cwd=CRATE)
    sources = Path(os.environ.get("CARGO_HOME", Path.home() / ".cargo"), "registry/src")
    compiler = run("rustc", "--version")
    parts = [licensed(component("generic", "rust-std", compiler.split()[1]), "MIT OR Apache-2.0")]
    for line in set(listed.splitlines()[1:]):  # the first is ours
        name, version, licence = line.split(" ", 2)
        source = next(sources.glob(f"*/{name}-{version[1:]}"))
        terms = [path.read_text(encoding="utf-8") for path in sorted(source.iterdir())
                 if path.name.startswith(("LICENSE", "COPYING", "COPYRIGHT", "NOTICE"))]
        if not terms and "Apache-2.0" not in licence:
            sys.exit(f"the crate {name} has no text of its licence, {licence}")
        heading = f"The crate {name} {version}: {licence}."
        write(folder / f"rust-{name}", "\n\n".join([heading, *(terms or [AS_OURS])]))
        parts.append(licensed(component("cargo", name, version[1:]), licence))
    write(folder / "rust-std",
          f"The standard library of {compiler}: MIT OR Apache-2.0.\n\n{AS_OURS}")
    add_components(prefix, parts)


def add_notices(prefix: Path, packages: set[str], root: Path = Path("/")) -> None:
    """Adds the terms and versions of these packages of the system at `root`."""
    add_components(prefix, [system_component(package, root) for package in packages])
    folder = prefix / DOCUMENTS / "third-party"
    write(folder / "SOURCES", SOURCES.format(version=(HERE.parent / "VERSION").read_text().strip()))
    for package in packages:
        source = run("dpkg-query", f"--admindir={root}/var/lib/dpkg", "-W", "-f",
                     "${source:Package} ${source:Version}\n", package)
        terms = Path(root, "usr/share/doc", package, "copyright").read_text(encoding="utf-8")
        write(folder / package, f"From the source package {source}.\n\n{terms}")
        for licence in Path("/usr/share/common-licenses").iterdir():
            if str(licence) in terms:
                write(folder / licence.name, licence.read_bytes())
