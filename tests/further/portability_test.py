# SPDX-License-Identifier: Apache-2.0
"""The tarball and the wheel on other systems, their checksums and their debug symbols. The part
arm64 of the check runs this file on the cross build too."""
import re
import shutil
import ssl
import sys

import pytest
from as_a_user import BUILD, attempt, need, run
from bare_system import System, need_root

from harness import oidc, registries
from harness.broker import ROOT
from harness.bucket import COLD, QUICK, Bucket, freeze, value
from harness.certificates import Authority
from harness.linking import IS_DEBIAN_12, linking_of, needed_versions, too_new_for_rhel_9

pytestmark = pytest.mark.emulated

VERSION = (ROOT / "VERSION").read_text().strip()
TRIPLET, SYSROOT = (BUILD / "target.txt").read_text().splitlines()
MACHINE = TRIPLET.partition("-")[0]
EMULATOR = [f"qemu-{MACHINE}", "-L", SYSROOT] if SYSROOT else []
SYSTEM_LIBRARIES = re.compile(r"lib(c|m|dl|pthread|resolv|gcc_s|stdc\+\+)\.so|ld-linux")
RHEL_AUTHORITIES = "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"

on_debian_12 = pytest.mark.skipif(not IS_DEBIAN_12,
                                  reason="only packages from Debian 12 run on glibc 2.34")


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """The packages, and the unpacked files in the subfolders `tarball` and `wheel`."""
    need("dpkg-shlibdeps", "patchelf")
    folder = tmp_path_factory.mktemp("packages")
    run(sys.executable, "-B", ROOT / "packaging/package.py", BUILD, folder)
    unpack(*folder.glob("*.tar.gz"), folder / "tarball")
    run(*registries.PIP[:-1], folder / "wheel", "--no-index", "--no-deps", "--platform",
        next(folder.glob("*.whl")).stem.rpartition("-")[2], *folder.glob("*.whl"))
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(params=["tarball", "wheel/esker_broker"])
def top(request, packages):
    return packages / request.param


def unpack(archive, folder):
    folder.mkdir(exist_ok=True)
    run("tar", "-C", folder, "--strip-components=1", "-xf", archive)


def elf_files(top):
    files = [path for path in top.rglob("*")
             if path.is_file() and path.read_bytes().startswith(b"\x7fELF")]
    assert len(files) > 20
    return files


@on_debian_12
def test_no_file_needs_more_than_rhel_9_has(packages, top):
    assert (packages / f"esker_broker-{VERSION}-py3-none-manylinux_2_34_{MACHINE}.whl").exists()
    for file in elf_files(top):
        text = linking_of(file)
        assert not SYSTEM_LIBRARIES.match(file.name)
        for name in re.findall(r"\(NEEDED\).*\[(.+)\]", text):
            assert SYSTEM_LIBRARIES.match(name) or (top / "lib/esker" / name).exists(), file
        needs = needed_versions(file)
        assert needs and too_new_for_rhel_9(needs) == set(), file


def test_the_programs_and_the_library_are_hardened(top):
    # The instructions that mark the target of an indirect branch, and that probe a large frame.
    patterns = {"x86_64": [r"endbr64", r"sub +\$0x1000,%rsp\n.*or[bq] +\$0x0,\(%rsp\)"],
                "aarch64": [r"bti\s+c", r"paciasp", r"(str|ldr)\s+xzr, \[sp\]"]}[MACHINE]
    files = [file for file in elf_files(top) if file.name in ("esker", "esk", "libesker.so.0")]
    assert len(files) >= 2
    for file in files:
        text = run("readelf", "-W", "--segments", "--dynamic", "--dyn-syms", file)
        for defence in ("file type is DYN", "GNU_RELRO", "BIND_NOW", r"GNU_STACK .* RW +0",
                        "__stack_chk_fail", "__vsnprintf_chk"):
            assert re.search(defence, text), (file, defence)
    code = run(f"{TRIPLET}-objdump", "-d", "--no-show-raw-insn", top / "bin/esk")
    assert len(re.findall(patterns[0], code)) > 50  # The C library's start files have a few.
    assert [pattern for pattern in patterns if not re.search(pattern, code)] == []


@pytest.mark.skipif(MACHINE != "aarch64", reason="only arm64 has larger pages")
def test_every_file_loads_with_pages_of_64_kib(top):
    for file in elf_files(top):
        segments = re.findall(r"LOAD +(\w+) (\w+) \w+ \w+ (\w+) .* (\w+)",
                              run("readelf", "-lW", file))
        assert segments
        last_page = -1
        for position, address, size, alignment in ([int(n, 16) for n in row] for row in segments):
            assert alignment % 65536 == (address - position) % 65536 == 0, file
            assert address // 65536 > last_page, file
            last_page = (address + size - 1) // 65536


@pytest.mark.skipif(not EMULATOR, reason="needs the cross build")
@pytest.mark.parametrize("page_bytes", [16384, 65536])
def test_the_broker_runs_when_it_is_told_of_larger_pages(packages, make_broker, page_bytes):
    broker = make_broker(wrapper=[*EMULATOR, "-p", str(page_bytes)], start=False)
    broker.program = packages / "tarball/bin/esker"
    client = broker.start().client()
    client.create_topic("t")
    client.produce("t", "x" * 600_000)
    broker.kill9()
    assert broker.start().client().values("t") == ["x" * 600_000]


@on_debian_12
@pytest.mark.skipif(MACHINE != "x86_64", reason="the old libraries are for x86-64")
def test_tls_s3_and_oidc_work_on_glibc_2_34(top, make_broker, data_root):
    """The chroot has only that glibc, GCC 11's libraries and RHEL's file of authorities."""
    need_root()
    old = registries.installed("glibc", [*registries.CONDA, "sysroot_linux-64=2.34",
                                         "libstdcxx-ng=11.2", "libgcc-ng=11.2"]) / "tools"
    root = data_root / "system"
    shutil.copytree(top, root / "esker", symlinks=True)
    run("install", "-Dt", root / "lib64", old / "lib/libstdc++.so.6", old / "lib/libgcc_s.so.1",
        *old.glob("x86_64-conda-linux-gnu/sysroot/lib64/*.so.?"))
    authority = Authority(root)
    pair = authority.server()
    run("install", "-D", authority.certificate, root / RHEL_AUTHORITIES)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)

    with Bucket(context) as bucket, oidc.Provider(context) as provider:
        system = System(root, [f"{name}={text}" for name, text in bucket.environment.items()])
        assert "version 2.34" in run(*system.command("/lib64/libc.so.6"))
        broker = make_broker("--bind-kafka=127.0.0.1:0", *bucket.options, *QUICK, data_dir="/data",
                             wrapper=system.command(), start=False)
        broker.program = "/esker/bin/esker"
        client = broker.start().client()
        client.create_topic("t", **COLD)
        freeze(client, 0, 8)
        assert client.values("t")[0] == value(0) and bucket.count("PUT", ".records")

        broker.restart(*oidc.options(provider.url), f"--tls-cert=/{pair.certificate.name}",
                       f"--tls-key=/{pair.key.name}", ready=False).wait_for_event("ready")
        topics = system.command("/esker/bin/esk", "topic", "list",
                                f"--server=https://{broker.address}")
        run(*topics, f"--key={oidc.token()}")
        assert attempt(*topics, f"--key={oidc.token(aud='other')}").returncode != 0
        (root / RHEL_AUTHORITIES).unlink()
        assert "certificate" in attempt(*topics, f"--key={oidc.token()}").stdout
        assert broker.stop() == 0


def test_the_checksums_cover_every_package(packages):
    assert run("sha256sum", "--check", "SHA256SUMS", cwd=packages).splitlines() == sorted(
        f"{path.name}: OK" for path in packages.glob("esker*"))
    assert len(list(packages.glob(f"esker*{VERSION}*"))) == 6
    assert "libgnutls30" in run("dpkg-deb", "--field", *packages.glob("*.deb"), "Depends")


def test_the_debug_symbols_name_the_lines_of_the_stripped_programs(packages, data_root):
    def line_of_main(name):
        address = re.search(r"(\w+) [Tt] main\n", run("nm", BUILD / name))[1]
        return run(f"{TRIPLET}-addr2line", "-e", data_root / "bin" / name, address)

    shutil.copytree(packages / "tarball/bin", data_root / "bin")
    assert line_of_main("esker").startswith("??")
    unpack(*packages.glob("*.debug.tar"), data_root)
    assert "esker_main.c:" in line_of_main("esker") and "esk_main.c:" in line_of_main("esk")


@pytest.mark.skipif(bool(EMULATOR), reason="needs a Python of the wheel's architecture")
def test_the_installed_wheel_gives_the_commands_and_the_fixture(packages, data_root):
    programs = data_root / "my venv/bin"
    run(sys.executable, "-m", "venv", "--without-pip", "--system-site-packages", programs.parent)
    run(programs / "python", "-m", "pip", "install", "--no-index", *packages.glob("*.whl"))
    for name in "esker", "esk":
        assert run(programs / name, "--version").startswith(f"{name} {VERSION} (")
    (data_root / "user_test.py").write_text("""if True:
        import json, urllib.request, esker_broker

        def nodes(broker):
            return len(json.load(urllib.request.urlopen(broker.url + "/cluster"))["nodes"])

        def test(esker):
            assert esker.bootstrap_servers and nodes(esker) == 1
            with esker_broker.Broker(nodes=3) as cluster:
                assert nodes(cluster) == 3
        """)
    assert "1 passed" in run("env", "-i", programs / "python", "-m", "pytest", cwd=data_root)
