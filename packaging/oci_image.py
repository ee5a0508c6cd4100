# SPDX-License-Identifier: Apache-2.0
"""Makes the container image. The Dockerfile uses the same files, and defines the settings."""
import datetime
import gzip
import hashlib
import json
import re
import sys
from pathlib import Path

from installation import Installation
from notices import add_notices
from package_files import DATA, HERE, IMAGE_USER, run, tar_of, write
from sbom import add_package_records

# The file in which GnuTLS and libcurl look for certificate authorities. The image gets the
# distribution's authorities, without those that were added or deselected on the build machine.
AUTHORITIES = "etc/ssl/certs/ca-certificates.crt"
# glibc loads these converters for `esk produce --csv`. They cover the character sets in which
# spreadsheets save files, in a sixth of the size of all converters.
CONVERTERS = ["gconv-modules", "gconv-modules.d/*.conf", "UTF-16.so", "UTF-32.so", "CP125?.so",
              "ISO8859-*.so", "IBM437.so", "IBM85[02].so", "IBM866.so", "IBM874.so", "MACINTOSH.so",
              "CP932.so", "SJIS.so", "GBK.so", "BIG5.so", "UHC.so", "libKSC.so"]
OCI = "application/vnd.oci.image."


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def image_options() -> str:
    """Returns the image's /etc/esker.conf, in which the listeners accept any address.
    src/esker/kafka/config.c recognises its lines."""
    options = (HERE / "esker.conf").read_text().replace("127.0.0.1", "0.0.0.0")
    options = options.replace("#allowed-hosts = broker.example", "allowed-hosts = auto")
    return re.sub(r"#(\w+-kafka =)", r"\1", options)


def image_settings(name: str) -> dict[str, object]:
    """Returns the settings of a stage of the Dockerfile."""
    stage = (HERE.parent / "Dockerfile").read_text().split(f" AS {name}\n")[1]
    lines = dict(re.findall(r"(?m)^([A-Z]+) (.+)", stage.partition("\nFROM ")[0]))
    return {"User": lines["USER"], "Entrypoint": json.loads(lines["ENTRYPOINT"]),
            "Env": lines["ENV"].split(), "Volumes": {lines["VOLUME"]: {}},
            "ExposedPorts": {port: {} for port in lines["EXPOSE"].split()}}


def add_converters(system: Path, triplet: str, root: Path) -> None:
    folder = Path("usr/lib", triplet, "gconv")
    for pattern in CONVERTERS:
        for path in (system / folder).glob(pattern):
            write(root / path.relative_to(system), path.read_bytes())


def trusted_authorities(system: Path = Path("/")) -> bytes:
    """A deselected authority's line begins with an exclamation mark."""
    selected = (system / "etc/ca-certificates.conf").read_text().splitlines()
    files = [path for path in sorted(system.glob("usr/share/ca-certificates/mozilla/*.crt"))
             if f"mozilla/{path.name}" in selected and f"!mozilla/{path.name}" not in selected]
    if not files:
        sys.exit("/etc/ca-certificates.conf selects no authority for the image; "
                 "run dpkg-reconfigure ca-certificates")
    return b"".join(path.read_bytes().rstrip() + b"\n" for path in files)


def record_packages(root: Path, packages: set[str], system: Path = Path("/")) -> None:
    """Describes packages of `system` whose files are in the image."""
    add_notices(root / "usr", packages, system)
    add_package_records(root, packages, system)


def make_image_root(installed: Installation, root: Path) -> None:
    """Writes the two programs and what they load, without a shell or a package manager."""
    installed.copy_programs(root / "usr")
    loader = Path(run("patchelf", "--print-interpreter", root / "usr/bin/esker")).relative_to("/")
    for name, library in installed.libraries.items():
        target = loader if name == loader.name else Path("lib", installed.triplet, name)
        write(root / target, library.file.read_bytes(), 0o755)
    add_converters(installed.root, installed.triplet, root)
    record_packages(root, {each.package for each in installed.libraries.values()}, installed.root)
    record_packages(root, {"ca-certificates"})
    write(root / "etc/esker.conf", image_options())
    write(root / AUTHORITIES, trusted_authorities())
    write(root / "etc/passwd", "root:x:0:0::/:/nonexistent\n"
          f"esker:x:{IMAGE_USER}:{IMAGE_USER}::/{DATA}:/nonexistent\n")
    write(root / "etc/group", f"root:x:0:\nesker:x:{IMAGE_USER}:\n")
    for folder, mode in [(DATA, 0o750), ("tmp", 0o1777)]:
        (root / folder).mkdir(parents=True)
        (root / folder).chmod(mode)


def make_image(installed: Installation, work: Path, out: Path) -> Path:
    make_image_root(installed, work / "root")
    layer = tar_of(work / "root", {DATA: (IMAGE_USER, IMAGE_USER)})
    return pack_image(installed, layer, "esker", work, out)


def pack_image(installed: Installation, layer: bytes, stage: str, work: Path, out: Path,
               *other_names: str) -> Path:
    """An OCI image layout of one layer, with the list that older `docker load` reads instead."""
    layout = work / "layout"

    def blob_path(content: bytes) -> str:
        return "blobs/" + digest(content).replace(":", "/")

    def add_blob(kind: str, content: bytes) -> dict[str, object]:
        write(layout / blob_path(content), content)
        return {"mediaType": OCI + kind, "digest": digest(content), "size": len(content)}

    suffix = "" if stage == "esker" else f"-{stage}"
    packed = gzip.compress(layer, 6)
    config = json.dumps({
        "created": datetime.datetime.now(datetime.UTC).isoformat(timespec="seconds"),
        "architecture": installed.architecture,
        "os": "linux",
        "rootfs": {"type": "layers", "diff_ids": [digest(layer)]},
        "config": {
            **image_settings(stage),
            "Labels": {"org.opencontainers.image.title": "esker",
                       "org.opencontainers.image.version": installed.version},
        },
    }).encode()
    manifest = add_blob("manifest.v1+json", json.dumps({
        "schemaVersion": 2,
        "mediaType": OCI + "manifest.v1+json",
        "config": add_blob("config.v1+json", config),
        "layers": [add_blob("layer.v1.tar+gzip", packed)],
    }).encode())
    names = {tag: f"localhost/esker:{tag}"
             for tag in (installed.version + suffix, "latest" + suffix)}
    names |= {name.rpartition(":")[2]: name for name in other_names}
    manifests = [manifest | {"annotations": {"org.opencontainers.image.ref.name": tag,
                                             "io.containerd.image.name": name}}
                 for tag, name in names.items()]
    write(layout / "oci-layout", json.dumps({"imageLayoutVersion": "1.0.0"}))
    write(layout / "index.json", json.dumps({"schemaVersion": 2, "manifests": manifests}))
    write(layout / "manifest.json", json.dumps(
        [{"Config": blob_path(config), "RepoTags": list(names.values()),
          "Layers": [blob_path(packed)]}]))
    made = out / f"{installed.name}{suffix}.oci.tar"
    write(made, tar_of(layout))
    return made
