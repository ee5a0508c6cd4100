# SPDX-License-Identifier: Apache-2.0
"""Installs a build into a temporary tree, and finds the libraries that its programs load. It runs
none of the programs, so the build may be for another architecture."""
import re
import shutil
import sys
from pathlib import Path
from typing import NamedTuple

from notices import add_crate_notices, add_notices
from package_files import DOCUMENTS, HERE, LIBRARY, PROGRAMS, run, write
from sbom import SBOM

# Every distribution has these libraries, and Debian's copies would need Debian's glibc.
SYSTEM_PACKAGES = {"libc6", "libgcc-s1", "libstdc++6"}
# cmake/esker.cmake links these packages' archives into the programs.
STATIC_PACKAGES = {"libexpat1-dev", "libre2-dev", "libunistring-dev"}


class Library(NamedTuple):
    file: Path
    package: str


class Installation:
    """The stripped files are in `tree`, and their debug symbols at the same paths in `symbols`."""

    build = HERE.parent / "build/release"  # It has kafka_tools, which is not installed.

    def __init__(self, build: Path, work: Path) -> None:
        self.build = build
        self.tree, self.symbols = work / "installed", work / "symbols"
        self.triplet, sysroot = (build / "target.txt").read_text().splitlines()
        self.root = Path(sysroot or "/")
        self.version = (HERE.parent / "VERSION").read_text().strip()
        self.architecture = run("dpkg-architecture", "-t", self.triplet, "-qDEB_HOST_ARCH")
        self.name = f"esker-{self.version}-linux-{self.architecture}"
        run("cmake", "--install", build, "--prefix", self.tree)
        self.split_symbols()
        run("chmod", "-R", "a+rX,go-w", self.tree)
        # The broker loads libcurl itself, for a bucket or OIDC, and cjose for OIDC.
        self.libraries = self.find_libraries(
            {self.tree / name for name in PROGRAMS},
            self.locate("libcurl-gnutls.so.4", "libcurl.so.4"), self.locate("libcjose.so.0"))
        if not any("llhttp" in name for name in self.libraries):
            add_notices(self.tree, {"node-llhttp"})  # It is compiled in.
        # RE2 uses Abseil since 2023.
        has_abseil = "absl_" in self.locate("pkgconfig/re2.pc").read_text()
        add_notices(self.tree, STATIC_PACKAGES | ({"libabsl-dev"} if has_abseil else set()),
                    self.root)
        add_crate_notices(self.tree)

    def split_symbols(self) -> None:
        objcopy = f"{self.triplet}-objcopy"
        for name in [*PROGRAMS, LIBRARY]:
            file, symbols = (self.tree / name).resolve(), self.symbols / f"{name}.debug"
            symbols.parent.mkdir(parents=True, exist_ok=True)
            run(objcopy, "--only-keep-debug", "--compress-debug-sections", file, symbols)
            symbols.chmod(0o644)
            run(objcopy, "--strip-unneeded", f"--add-gnu-debuglink={symbols}", file)
        for archive in self.tree.glob("lib/*.a"):
            run(objcopy, "--strip-debug", archive)

    def library_folders(self) -> list[Path]:
        return [self.root / parent / self.triplet for parent in ("usr/lib", "lib")]

    def locate(self, *names: str) -> Path:
        """Returns the first of these libraries that the system has."""
        for path in (folder / name for name in names for folder in self.library_folders()):
            if path.exists():
                return path
        sys.exit(f"the library {names[0]} is not in {self.library_folders()[0]}; install it")

    def find_libraries(self, programs: set[Path], *loaded: Path) -> dict[str, Library]:
        """Returns the libraries that the programs need or load, by soname. Each is its package's
        own file, although the soname's link can lead to a newer compiler's copy."""
        found = set(loaded)
        unread = found | programs
        while unread:
            needed = re.findall(r"\(NEEDED\).*\[(.+)\]", run("readelf", "--dynamic", *unread))
            unread = set(map(self.locate, needed)) - found
            found |= unread
        owners = run("dpkg-query", f"--admindir={self.root}/var/lib/dpkg", "--search",
                     *(f"*/{self.triplet}/{path.name}*" for path in found))
        # In a sysroot, dpkg's paths already begin with it (tools/arm64_sysroot.sh).
        owned = [Library(Path(file), package)
                 for package, file in re.findall(r"(?m)^([^\s:]+)\S* (/.+\d)$", owners)]
        return {path.name: next(each for each in owned if not each.file.is_symlink() and
                                f"{each.file.name}.".startswith(f"{path.name}."))
                for path in found}

    def bundle(self, top: Path, files: list[str], names: str = ".*") -> None:
        """Adds the libraries whose packages match `names` to `top`, and lets `files` there find
        them by a relative path."""
        shipped = {name: each for name, each in self.libraries.items()
                   if each.package not in SYSTEM_PACKAGES and re.match(names, each.package)}
        for name, library in shipped.items():
            write(top / "lib/esker" / name, library.file.read_bytes())
        add_notices(top, {each.package for each in shipped.values()}, self.root)
        for file in files:  # Unlike a RUNPATH, an RPATH serves the libraries' needs too.
            run("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN/../lib/esker",
                (top / file).resolve())

    def copy_programs(self, top: Path) -> None:
        """Copies the two programs, their licences and their SBOM."""
        for name in PROGRAMS:
            write(top / name, (self.tree / name).read_bytes(), 0o755)
        shutil.copytree(self.tree / DOCUMENTS / "third-party", top / DOCUMENTS / "third-party")
        shutil.copy(self.tree / DOCUMENTS / "LICENSE", top / DOCUMENTS)
        shutil.copy(self.tree / SBOM, top / SBOM)
