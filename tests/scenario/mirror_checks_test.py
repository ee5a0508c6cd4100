# SPDX-License-Identifier: Apache-2.0
"""A mirror checks its source's certificate, and a verification checks its copy."""
from harness.certificates import Authority, certtool
from harness.mirrors import Mirror, make_source, verify


def test_a_mirror_uses_its_tls_files_and_names_what_is_wrong_with_them(make_broker, tmp_path):
    authority, foreign = Authority(tmp_path / "ours"), Authority(tmp_path / "foreign")
    server, own, store = authority.server("elsewhere"), authority.client(), tmp_path / "own.p12"
    certtool("--to-p12", "--load-certificate", own.certificate, "--load-privkey", own.key,
             "--p12-name", "own", "--password", "secret", "--outder", "--outfile", store)
    source = make_broker("--listener", "name=tls,protocol=kafka,bind=127.0.0.1:0,"
                         f"tls-cert={server.certificate},tls-key={server.key},"
                         f"tls-client-ca={authority.certificate}")
    address = source.wait_for_event("listening", listener="tls")["address"]
    other_name = address.replace("127.0.0.1", "localhost")
    client = make_broker("--mirror-credentials", tmp_path).client()
    keystore = f"ssl.keystore.location={store}\nssl.keystore.password="
    for number, (servers, lines, words) in enumerate([
        (address, "", None),
        (address, f"ssl.ca.location={authority.folder}", None),
        (address, keystore + "secret", None),
        (other_name, "ssl.endpoint.identification.algorithm=none", None),
        (other_name, "enable.ssl.certificate.verification=false", None),
        (other_name, "", "does not match"),
        (address, f"ssl.ca.location={foreign.certificate}", "NOT trusted"),
        (address, "ssl.ca.location=absent.pem", "absent.pem"),
        (address, f"ssl.ca.location={own.key}", "holds no certificate"),
        (address, f"ssl.key.location={server.key}", "cannot be used"),
        (address, keystore + "wrong", "is wrong or missing"),
    ]):
        (tmp_path / f"m{number}").write_text(
            f"security.protocol=SSL\nssl.ca.location={authority.certificate}\n"
            f"ssl.certificate.location={own.certificate}\nssl.key.location={own.key}\n{lines}\n")
        source.client().create_topic(f"t{number}")
        mirror = Mirror(client, servers, f"m{number}", credentials=f"m{number}",
                        topics=[f"t{number}"])
        if words:
            mirror.await_warning(words)
        else:
            mirror.await_copy(f"t{number}", [0])


def test_a_verification_skips_trimmed_records_and_finds_missing_ones(client, make_broker,
                                                                     make_cluster):
    source = make_source(make_broker, make_cluster)
    there = source.client()
    there.create_topic("table", cleanup_policy="compact")
    there.produce("table", *({"key": key, "value": "v"} for key in "aba"))
    mirror = Mirror(client, source.door("kafka"))
    mirror.await_copy("orders", [5])
    mirror.await_copy("table", [3])
    assert verify(client) == (8, [])
    assert there.post("/topics/orders/trim", {"partition": 0, "offset": 5}).status == 200
    assert verify(client) == (3, [])
    assert there.delete("/topics/table").status == 200
    assert verify(client) == (0, [("table", 0)])
    there.create_topic("table")
    there.produce("table", {"key": "a", "value": "other"})
    assert ("table", 1) in verify(client)[1]
    assert source.stop() == 0
    assert mirror.act("verify").status == 503
