# SPDX-License-Identifier: Apache-2.0
"""The ways of docs/guides/native-clients.md to link libesker; each program is run against a broker
with TLS."""
import re

import pytest
from as_a_user import BUILD, attempt, repository_url, run

from harness.broker import ROOT
from harness.certificates import Authority

EXAMPLE = ROOT / "examples" / "produce_consume.c"
FIND, FETCH = re.findall(r"```cmake\n(.*?)```",
                         (ROOT / "docs/guides/native-clients.md").read_text(), re.DOTALL)


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    """An installation that was moved."""
    folder = tmp_path_factory.mktemp("prefix")
    run("cmake", "--install", BUILD, "--prefix", folder / "first", "--component", "client")
    return (folder / "first").rename(folder / "moved")


@pytest.fixture
def try_program(make_broker, data_root):
    authority = Authority(data_root / "certificates")
    pair = authority.server()
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    broker.client().create_topic("orders", 2)
    broker.restart("--tls-cert", str(pair.certificate), "--tls-key", str(pair.key), ready=False)
    broker.wait_for_event("ready")
    address = broker.door("binary").replace("127.0.0.1", "localhost")

    def try_one(program):
        """The shared libraries that it asks for."""
        shown = run(program, address, "orders", env={"ESK_CA": str(authority.certificate)})
        assert shown.endswith(" user-1=payment\n")
        needed = re.findall(r"NEEDED.*\[(.*)\]", run("readelf", "-d", program))
        if not needed:  # it has no p11-kit
            refused = attempt(program, address, "orders", env={"ESK_CA": "pkcs11:token=none"})
            assert refused.returncode == 1 and "tls_ca_file" in refused.stdout
        return needed

    return try_one


def build_project(folder, lines, *options):
    (folder / "CMakeLists.txt").write_text(
        "cmake_minimum_required(VERSION 4.4)\nproject(user C)\nenable_testing()\n"
        f'add_executable(program "{EXAMPLE}")\n{lines}')
    run("cmake", "-G", "Ninja", "-S", folder, "-B", folder / "build", *options)
    run("cmake", "--build", folder / "build")
    return folder / "build" / "program"


def test_pkg_config_links_shared_partly_and_fully_static(prefix, try_program, tmp_path):
    def link(before, *options):
        flags = run("pkg-config", "--cflags", "--libs", *options, "esker",
                    env={"PKG_CONFIG_PATH": str(prefix / "lib/pkgconfig")})
        run("cc", EXAMPLE, *before, *flags.split(), "-o", tmp_path / "program")
        return try_program(tmp_path / "program")

    assert "libesker.so.0" in link([])
    assert link(["-static"], "--static") == []
    assert "libgnutls.so.30" in link([prefix / "lib/libesker.a"], "--static")
    assert "p11_kit" not in run("nm", tmp_path / "program")  # that GnuTLS keeps the real one


def test_find_package_gives_both_libraries(prefix, try_program, tmp_path):
    found = f"-DCMAKE_PREFIX_PATH={prefix}"
    assert "libesker.so.0" in try_program(build_project(tmp_path, FIND, found))
    static = FIND.replace("esker::client", "esker::client_static -static")
    assert try_program(build_project(tmp_path, static, found)) == []


def test_fetch_content_builds_the_client_and_nothing_else(try_program, tmp_path):
    lines = FETCH.replace("URL", repository_url(tmp_path / "esker.git"))
    assert "libesker.so.0" not in try_program(build_project(tmp_path, lines))
    built = tmp_path / "build/_deps/esker-build"
    assert {path.parent.name for path in built.rglob("*.o")} == {
        "client", "socket", "tls", "x509", "es01", "base", "model"}
    assert [path.name for path in built.rglob("*.a")] == ["libesker.a"]
    assert "Total Tests: 0" in run("ctest", "--test-dir", tmp_path / "build", "-N")
    assert "CMAKE_CXX_COMPILER" not in (tmp_path / "build/CMakeCache.txt").read_text()
    assert "libesker.so.0" in try_program(build_project(tmp_path, lines, "-DBUILD_SHARED_LIBS=ON"))
