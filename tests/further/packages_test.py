# SPDX-License-Identifier: Apache-2.0
"""What `./do package` and `./do install` make, installed and run in a bare system."""
import configparser
import io
import json
import shutil
import subprocess
import tarfile
import zipfile

import pytest
from as_a_user import attempt, need, run, run_or_skip
from bare_system import System, minimal_system, need_root

from harness.broker import ROOT, esker_binary
from harness.es01 import Es01Client
from harness.http import HttpClient
from harness.kafka import KafkaClient

DO = ["env", "ESKER_SKIP_PACKAGES=1", ROOT / "do"]
NOBODY = "65534:65534"


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    need_root()
    need("dpkg-shlibdeps", "patchelf")
    folder = tmp_path_factory.mktemp("packages")
    run("env", "ESKER_PACKAGE_PRESET=release", *DO, "package", folder)
    yield folder
    shutil.rmtree(folder)


@pytest.fixture
def system(data_root):
    need_root()
    root = data_root / "system"
    root.mkdir()
    run("tar", "-C", root, "-xf", minimal_system())
    shutil.copy("/etc/resolv.conf", root / "etc")
    return System(root)


def try_the_doors(system, esk, host="127.0.0.1"):
    """Of a broker on the default ports; returns where Kafka's clients are sent."""
    run(*system.command(esk, "topic", "create", "orders", "--partitions", "1"))
    run(*system.command(esk, "produce", "orders"), input="kept\n")
    with Es01Client(f"{host}:9001") as binary:
        assert binary.values("orders") == [b"kept"]
    http = HttpClient(f"{host}:9000")
    assert b"<html" in http.get("/", headers={"Accept": "text/html"}).body
    http.close()
    kafka = KafkaClient(f"{host}:9092")
    (told,) = kafka.call("Metadata", 12, Topics=[{"Name": "orders"}])["Brokers"]
    kafka.close()
    return told["Host"], told["Port"]


def compile_example(prefix, program, *flags):
    run("cc", prefix / "share/doc/esker/examples/produce_consume.c", f"-I{prefix}/include",
        prefix / "lib/libesker.so", *flags, "-o", program)


def test_the_deb_from_installation_to_purge(packages, system):
    root = system.root
    shutil.copy(*packages.glob("*.deb"), root / "esker.deb")
    run_or_skip("the distribution's packages cannot be had",
                *system.command("apt-get", "update", "--error-on=any"))
    system.shell("apt-get install -y --no-install-recommends /esker.deb")
    assert system.shell("dpkg --verify esker") == ""
    for file in ["man/man1/esker.1.gz", "man/man1/esk.1.gz", "doc/esker/docs/guides/install.md",
                 "bash-completion/completions/esk", "zsh/vendor-completions/_esk",
                 "fish/vendor_completions.d/esk.fish"]:
        assert (root / "usr/share" / file).is_file()
    assert system.shell("stat -c '%U %a' /var/lib/esker") == "esker 750\n"
    assert "libesker.so.0" in system.shell("ldconfig -p")
    enabled = root / "etc/systemd/system/multi-user.target.wants/esker.service"
    assert enabled.is_symlink()

    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(root / "usr/lib/systemd/system/esker.service")
    service = unit["Service"]
    compile_example(root / "usr", root / "example")
    with system.serving(*service["ExecStart"].split(), user=service["User"]) as broker:
        system.shell(f"MAINPID={broker.pid} {service['ExecReload']}", user=service["User"])
        assert try_the_doors(system, "esk") == ("127.0.0.1", 9092)
        assert "0 =kept" in system.shell("/example 127.0.0.1:9001 orders")
        with pytest.raises(ConnectionRefusedError):
            KafkaClient("127.0.0.2:9092")

    enabled.unlink()
    system.shell("echo 'shards = 1' >>/etc/esker.conf; dpkg -i /esker.deb")
    assert "shards = 1" in (root / "etc/esker.conf").read_text() and not enabled.is_symlink()

    purge = "DEBIAN_FRONTEND=teletype dpkg --purge esker"
    assert "data stays" in system.shell("dpkg --purge esker")  # nobody to ask
    assert not (root / "etc/esker.conf").exists() and not (root / "usr/bin/esker").exists()
    system.shell("dpkg -i /esker.deb")
    assert "Delete all of Esker's data?" in system.shell(purge, input="no\n")
    system.shell("dpkg -i /esker.deb")
    with system.serving(*service["ExecStart"].split(), user=service["User"]):
        assert system.shell("esk consume orders").startswith("kept\n")
    system.shell(purge, input="yes\n")
    assert system.shell("find /etc /usr /var/lib -name '*esker*'") == ""


def test_the_unit_restarts_after_a_failure_but_not_after_a_refused_configuration():
    unit = configparser.ConfigParser(strict=False, interpolation=None)
    unit.read(ROOT / "packaging/esker.service")
    service, limit = unit["Service"], unit["Unit"]
    refused = subprocess.run([esker_binary(), "--shards", "many"], capture_output=True, check=False)
    assert (service["Restart"], service["RestartPreventExitStatus"]) == (
        "on-failure", str(refused.returncode))
    # The limit would never be reached if the pauses alone filled its interval.
    pauses_s = int(limit["StartLimitBurst"]) * int(service["RestartSec"].removesuffix("s"))
    assert 0 < pauses_s < 60 * int(limit["StartLimitIntervalSec"].removesuffix("min")) / 2


def test_systemd_takes_the_unit(tmp_path):
    need("systemd-analyze")
    unit = tmp_path / "esker.service"
    unit.write_text((ROOT / "packaging/esker.service").read_text()
                    .replace("/usr/bin/esker", "/bin/true"))
    assert "esker" not in run("systemd-analyze", "verify", "--man=no", unit)


def test_the_tarball_runs_wherever_it_lies(packages, system):
    run("tar", "-C", system.root / "opt", "-xf", *packages.glob("*.tar.gz"))
    top = "/srv/some where"
    system.shell(f"mv /opt/esker-* '{top}'; ln -s '{top}/bin/esk' /usr/local/bin")
    loaded = system.shell(f"ldd '{top}/bin/esker' '{top}/bin/esk' '{top}/lib/libesker.so'")
    assert {line.split()[0] for line in loaded.splitlines()
            if "=>" in line and top not in line} <= {
        "libc.so.6", "libm.so.6", "libgcc_s.so.1", "libstdc++.so.6"}
    compile_example(system.root / top[1:], system.root / "example", f"-Wl,-rpath,{top}/lib")
    with system.serving(f"{top}/bin/esker", "--data-dir", "/tmp/data", "--bind-binary",
                        "127.0.0.1:9001", user=NOBODY):
        assert try_the_doors(system, "esk") == ("127.0.0.1", 9092)
        assert "0 =kept" in system.shell("/example 127.0.0.1:9001 orders")


def test_the_image_runs_as_its_configuration_says(packages, data_root):
    need("umoci")
    layout, bundle = data_root / "layout", data_root / "bundle"
    layout.mkdir()
    run("tar", "-C", layout, "-xf", *packages.glob("*64.oci.tar"))
    tag = (ROOT / "VERSION").read_text().strip()
    assert run("umoci", "list", "--layout", layout).split() == [tag, "latest"]
    run("umoci", "unpack", "--image", f"{layout}:{tag}", bundle)
    config = json.loads((bundle / "config.json").read_text())
    exposed = config["annotations"]["org.opencontainers.image.exposedPorts"]
    assert exposed == "9000/tcp,9001/tcp,9092/tcp"
    authorities = (bundle / "rootfs/etc/ssl/certs/ca-certificates.crt").read_text()
    assert authorities.count("-----BEGIN CERTIFICATE-----\n") > 50
    process = config["process"]
    assert process["user"]["uid"] != 0
    user = "{uid}:{gid}".format(**process["user"])
    system = System(bundle / "rootfs", process["env"])
    with system.serving(*process["args"], user=user):
        assert try_the_doors(system, "esk", host="127.0.0.2") == ("localhost", 9092)
    system.environment.append("ESKER_ADVERTISE_KAFKA=broker:19092")
    with system.serving(*process["args"], user=user):
        assert run(*system.command("esk", "consume", "orders", user=user)) == "kept\n"
        for charset in "utf-16", "windows-1252":
            (system.root / "tmp/rows.csv").write_text("name,price\ntea,5 €\n", encoding=charset)
            run(*system.command("esk", "produce", "orders", "--csv", "--charset", charset,
                                "/tmp/rows.csv", user=user))
        assert run(*system.command("esk", "consume", "orders", user=user)).count("5 €") == 2
        kafka = KafkaClient("127.0.0.1:9092")
        assert kafka.call("Metadata", 12, Topics=[])["Brokers"][0]["Host"] == "broker"
        kafka.close()


def files_of(package):
    """Maps the paths in a package, or in an image's layer, to their contents."""
    if package.suffix == ".whl":
        with zipfile.ZipFile(package) as wheel:
            return {name: wheel.read(name) for name in wheel.namelist()}

    def unpacked(content):
        with tarfile.open(fileobj=io.BytesIO(content)) as archive:
            return {entry.name: archive.extractfile(entry).read()
                    for entry in archive if entry.isfile()}

    if package.suffix == ".deb":
        return unpacked(subprocess.check_output(["dpkg-deb", "--fsys-tarfile", package]))
    files = unpacked(package.read_bytes())
    if "manifest.json" not in files:
        return files
    return unpacked(files[json.loads(files["manifest.json"])[0]["Layers"][0]])


@pytest.mark.parametrize("ending", [".deb", ".tar.gz", ".whl", "64.oci.tar", "-kafka.oci.tar"])
def test_scanners_can_find_all_third_party_code(packages, ending):
    files = files_of(*packages.glob(f"*{ending}"))
    (sbom,) = (json.loads(text) for name, text in files.items() if name.endswith("/sbom.cdx.json"))
    urls = {part["name"]: part["purl"] for part in sbom["components"] if part["type"] == "library"}
    assert urls["raft"] == "pkg:cargo/raft@0.7.0" and urls["protobuf"].startswith("pkg:cargo/")
    copied = {name.rpartition("/")[2] for name, text in files.items()
              if "/third-party/" in name and text.startswith(b"From the source package")}
    assert copied == {name for name, url in urls.items() if url.startswith("pkg:deb/")}
    assert any(name.startswith("libgnutls") for name in copied) == (ending != ".deb")
    if ending.endswith(".oci.tar"):
        assert b"\nID=" in files["usr/lib/os-release"]
        assert "etc/os-release" not in files  # The broker would not know that it is in an image.
        # These are linked statically.
        for name in copied - {"node-llhttp", "libexpat1-dev", "libre2-dev", "libunistring-dev",
                              "libabsl-dev"}:
            assert b"\nVersion: " in files[f"var/lib/dpkg/status.d/{name}"]


def test_install_says_what_is_missing_and_uninstall_takes_only_its_own(data_root):
    prefix = data_root / "my programs"
    said = run(*DO, "install", prefix.name, cwd=data_root)
    assert f"PKG_CONFIG_PATH={prefix}/lib/pkgconfig" in said and "not in PATH" in said
    assert run(prefix / "bin/esk", "--version")
    foreign = {prefix / "bin/other", prefix / "share/doc/esker/docs/my-notes.md"}
    for file in foreign:
        file.touch()
    run(*DO, "install", prefix)
    assert (prefix / "share/doc/esker/docs/reference/http-api.md").is_file()
    run(*DO, "uninstall", prefix)
    assert {path for path in prefix.rglob("*") if not path.is_dir()} == foreign
    again = attempt(*DO, "uninstall", prefix)
    assert again.returncode == 1 and "nothing of Esker" in again.stdout


def test_install_tells_the_loader_or_says_that_it_could_not(system):
    run(*DO, "install", system.root / "tree")
    shutil.rmtree(system.root / "tree/share/esker")
    shutil.copy(ROOT / "packaging/install.sh", system.root)
    install = "sh /install.sh /usr/local /tree"
    assert "missing" not in system.shell(install)
    assert "/usr/local/lib/libesker.so.0" in system.shell("ldconfig -p")
    assert "libesker" not in system.shell("sh /install.sh /usr/local; ldconfig -p")
    assert "cannot be written to" in system.shell(f"! {install}", user=NOBODY)
    system.shell(f"chown -R {NOBODY} /usr/local /tree")
    assert "run ldconfig as root" in system.shell(install, user=NOBODY)
