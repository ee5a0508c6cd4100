// SPDX-License-Identifier: Apache-2.0
//! The blocking client.
use crate::fake_broker::*;
use es_broker::binary::{ErrorKind::*, *};
use std::net::{TcpListener, TcpStream};

#[track_caller]
pub fn assert_fails<T>(result: Result<T>, kind: ErrorKind, words: &str) {
    let error = result.err().expect("an error");
    assert!(error.kind() == kind && error.to_string().contains(words), "{error:?}");
}

#[test]
fn produce_consume_and_ping_are_answered() {
    let mut client = blocking(&answering(Frame::good_answer), quick());
    let records = [Record::new("1").key("a"), Record::new(""), Record::new("3").key("")];
    let written = client.produce("orders", &records).unwrap();
    assert_eq!(written[2], Written { partition: 0, offset: 2, duplicate: false });
    let batch = client.consume("orders", 3, 7, 10, 2).unwrap();
    assert_eq!((batch.len(), batch.next_offset, batch.high_watermark), (1, 8, 16));
    let message = batch.iter().next().unwrap();
    assert_eq!((message.partition, message.offset, message.timestamp_ms), (3, 7, 1700));
    assert_eq!((message.key, message.value), (Some(&[][..]), &[7, 7][..]));
    std::thread::spawn(move || client.ping()).join().unwrap().unwrap();
}

#[test]
fn answers_may_come_in_pieces() {
    let address = start(|mut peer| {
        peer.welcome()?;
        loop {
            peer.frame()?.good_answer().bytes().chunks(1).try_for_each(|byte| peer.write(byte))?;
        }
    });
    let mut client = blocking(&address, quick());
    for offset in 0..20 {
        assert_eq!(client.consume("t", 0, offset, 1, 5).unwrap().next_offset, offset + 1);
    }
}

#[test]
fn a_rejected_key_fails_immediately() {
    let address = start(|mut peer| {
        assert_eq!(peer.read(15)?, b"ES01\0\0\0\0\0\0\0\x03key");
        peer.write(b"ES01\x02\0\0\0\0\0\0\0\x0bunknown key")
    });
    let options = ClientOptions { key: Some("key".into()), ..quick() };
    assert_fails(BinaryClient::connect(&address, options), Unauthenticated, "unknown key");
}

/// An address where nobody answers, one that refuses (that of a connection's own end), and what
/// keeps both this test's.
fn silent_and_gone() -> (String, String, impl Sized) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let silent = listener.local_addr().unwrap();
    let socket = TcpStream::connect(silent).unwrap();
    (silent.to_string(), socket.local_addr().unwrap().to_string(), (listener, socket))
}

#[test]
fn refused_and_silent_connections_are_distinguished() {
    let (silent, gone, _kept) = silent_and_gone();
    let options = ClientOptions { connect_timeout: ms(30), ..quick() };
    assert_fails(BinaryClient::connect(&silent, options), Connect, "no handshake within 30 ms");
    assert_fails(BinaryClient::connect(&gone, quick()), Connect, "refused");
}

#[test]
fn the_next_server_is_taken_when_one_is_silent_or_gone() {
    let (silent, gone, _kept) = silent_and_gone();
    let list = format!("{silent}, {gone},{}", answering(Frame::good_answer));
    blocking(&list, ClientOptions { connect_timeout: ms(1000), ..quick() }).ping().unwrap();
    assert_fails(BinaryClient::connect(&format!("{gone},{gone}"), quick()), Connect, "; 127.0.0.1");
}

#[test]
fn a_silent_server_is_left_and_only_safe_requests_are_repeated() {
    let silent = start(|peer| peer.serve(|_| Some(vec![])));
    let mut client = pipelined(&format!("{silent},{}", answering(Frame::good_answer)), quick());
    client.produce("t", &[Record::new("v")]).unwrap();
    client.consume("t", 0, 0, 1, 1).unwrap();
    assert_fails(client.wait().unwrap().1, Lost, "does not respond");
    client.wait().unwrap().1.unwrap();
}

#[test]
fn an_unanswered_handshake_ends_when_another_server_responds() {
    let (silent, _, _kept) = silent_and_gone();
    let list = format!("{silent},{}", start(|mut peer| peer.welcome()));
    blocking(&list, ClientOptions { connect_timeout: ms(3_600_000), ..quick() });
}

#[test]
fn a_server_that_answers_pings_keeps_its_requests() {
    let slow = start(|mut peer| {
        peer.welcome()?;
        let produce = peer.frame()?;
        for _ in 0..5 {
            let ping = peer.frame()?;
            peer.write(&ping.good_answer().bytes())?;
        }
        peer.write(&produce.good_answer().bytes())
    });
    let mut client = blocking(&format!("{slow},{}", answering(Frame::good_answer)), quick());
    client.produce("t", &[Record::new("v")]).unwrap();
}

/// A produce without sequences is not repeated, so it succeeds only if its connection is kept.
fn assert_produce_is_kept(list: &str) {
    let patience = ms(120_000);
    let options = ClientOptions { connect_timeout: patience, request_timeout: patience, ..quick() };
    let written = blocking(list, options).produce("t", &[Record::new("v")]).unwrap();
    assert_eq!(written, [Written { partition: 0, offset: 0, duplicate: false }]);
}

#[test]
fn a_server_that_answers_only_a_new_connection_keeps_its_requests() {
    let mut peers = vec![];
    let busy = start(move |mut peer| {
        peer.welcome()?;
        peers.push(peer);
        // A third connection comes only if the welcome on the second made the probe start over.
        let [first, _, _] = &mut peers[..] else { return None };
        let produce = first.frame()?;
        first.write(&produce.good_answer().bytes())
    });
    // A server that answers could overtake the welcome on a loaded machine.
    let (silent, _, _kept) = silent_and_gone();
    assert_produce_is_kept(&format!("{busy},{silent}"));
}

#[test]
fn a_silent_server_is_kept_while_all_are_silent() {
    let (sender, probes) = std::sync::mpsc::channel();
    let other = start(move |peer| sender.send(peer).ok());
    let silent = start(move |mut peer| {
        peer.welcome()?;
        let produce = peer.frame()?;
        // A second attempt at the other server shows that the probe has given up on the first.
        let _unanswered = [probes.recv().ok()?, probes.recv().ok()?];
        peer.write(&produce.good_answer().bytes())?;
        loop {
            peer.frame()?;
        }
    });
    assert_produce_is_kept(&format!("{silent},{other}"));
}

#[test]
fn a_time_out_ends_the_call_and_not_the_client() {
    let address = good_after(|peer| peer.serve(|_| Some(vec![])));
    let mut client = blocking(&address, ClientOptions { request_timeout: ms(1000), ..quick() });
    assert_fails(client.produce("t", &[Record::new("v")]), Timeout, "no answer within 1000 ms");
    client.ping().unwrap();
}

#[test]
fn a_wait_lengthens_only_its_own_time_out() {
    let address = start(|peer| peer.serve(|_| Some(vec![])));
    let mut client = pipelined(&address, ClientOptions { request_timeout: ms(40), ..quick() });
    client.fetch(Fetch { wait: ms(30000), ..Fetch::new("t", 0, 0) }).unwrap();
    client.fetch(Fetch::new("t", 0, 0)).unwrap();
    assert_fails(client.wait().unwrap().1, Timeout, "within 40 ms");
    assert!(client.wait_for(ms(10)).is_none() && client.in_flight() == 1);
}

fn end_inside_an_answer(mut peer: Peer) -> Option<()> {
    peer.welcome()?;
    peer.frame()?;
    peer.write(&[0; 3])
}

#[test]
fn a_lost_consume_is_retried() {
    let mut client = blocking(&good_after(end_inside_an_answer), quick());
    assert_eq!(client.consume("t", 0, 5, 1, 1).unwrap().next_offset, 6);
}

#[test]
fn a_lost_produce_is_not_sent_again() {
    let mut client = blocking(&good_after(end_inside_an_answer), quick());
    assert_fails(client.produce("t", &[Record::new("v")]), Lost, "whether it was written");
    client.produce("t", &[Record::new("v")]).unwrap();
    client =
        blocking(&good_after(end_inside_an_answer), ClientOptions { reconnects: false, ..quick() });
    assert_fails(client.ping(), Lost, "closed");
    assert_fails(client.ping(), Lost, "closed");
}

#[test]
fn a_key_refused_after_a_loss_leaves_the_produce_in_doubt() {
    let mut is_first = true;
    let address = start(move |mut peer| {
        if std::mem::take(&mut is_first) {
            return end_inside_an_answer(peer);
        }
        peer.read(12)?;
        peer.write(b"ES01\x02\0\0\0\0\0\0\0\0")
    });
    let mut client = blocking(&address, ClientOptions { idempotent: true, ..quick() });
    for kind in [Lost, Unauthenticated] {
        assert_fails(client.produce("t", &[Record::new("v").partition(0)]), kind, "status 2");
    }
}

#[test]
fn errors_are_told_apart_by_their_phrase() {
    for (text, kind) in [
        ("not found: topic 'x'", NotFound),
        ("invalid request: records[0].value is missing", Invalid),
        ("sequence gap: 5 comes after 3", SequenceGap),
        ("sequence too low", SequenceTooLow),
        ("throttled", Throttled),
        ("disk full: /data", NoSpace),
        ("unavailable: the broker is shutting down", Unavailable),
        ("not foundation", Broker),
        ("", Broker),
    ] {
        assert_fails(blocking(&answering(|frame| frame.error(text)), quick()).ping(), kind, text);
    }
}

#[test]
fn wrong_options_and_requests_are_refused_here() {
    for address in ["", "host", "host:", ":9", "h:0", "h:70000", "[::1:9", "a b:9", "h:9/x", "h:9,"]
    {
        assert_fails(BinaryClient::connect(address, quick()), Invalid, "HOST:PORT");
    }
    let address = answering(Frame::good_answer);
    let tls = |tls| ClientOptions { tls: Some(tls), ..quick() };
    let trusting =
        |file: &str| tls(TlsOptions { ca_file: Some(file.into()), ..Default::default() });
    for (options, words) in [
        (ClientOptions { in_flight_max: 0, ..quick() }, "in_flight_max"),
        (tls(TlsOptions { cert_file: Some("x".into()), ..Default::default() }), "go together"),
        (trusting("Cargo.toml"), "as PEM text"),
        (trusting("missing"), "ca_file missing: "),
    ] {
        assert_fails(BinaryClient::connect(&address, options), Invalid, words);
    }
    let mut client = blocking(&address, ClientOptions { idempotent: true, ..quick() });
    let record = Record::new("v").partition(0);
    assert_fails(client.produce("t", &[Record::new("v")]), Invalid, "must name its partition");
    assert_fails(client.produce("", &[record]), Invalid, "topic");
    assert_fails(client.produce("t", &[]), Invalid, "no records");
    assert_fails(client.produce("t", &[record.sequence(4)]), Invalid, "producer_id");
    client.produce("t", &[record]).unwrap();
}

#[test]
fn keys_go_where_the_broker_puts_them() {
    assert_eq!(Partitioner::Fnv1a.partition_of(b"user-1", 2), 0);
    assert_eq!(Partitioner::Fnv1a.partition_of(b"user-2", 2), 1);
    // The hashes that Kafka's Java client has for these keys.
    for (key, hash) in [("21", -973932308), ("foobar", -790332482), ("abc", 479470107)] {
        assert_eq!(
            Partitioner::Murmur2.partition_of(key.as_bytes(), 1 << 31),
            (hash & i32::MAX) as u32
        );
    }
}
