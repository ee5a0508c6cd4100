// SPDX-License-Identifier: Apache-2.0
//! Tests against a real broker, whose listeners ES01 and HTTP name. tests/further/rust_test.py
//! starts one with a member timeout of 3 s, and runs `cargo test --test broker`.
mod consumer;
mod producer;
mod proxy;
mod runtime;
mod worker;

use es_broker::binary::*;
use std::io::{Read, Write};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(60);

fn address() -> String {
    std::env::var("ES01").expect("ES01 names a broker")
}

/// Returns the body of a successful response.
fn http(request: &str, body: &str) -> String {
    let mut socket = std::net::TcpStream::connect(std::env::var("HTTP").unwrap()).unwrap();
    let head = "HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nContent-Type: application/json";
    write!(socket, "{request} {head}\r\nContent-Length: {}\r\n\r\n{body}", body.len()).unwrap();
    let mut response = String::new();
    socket.read_to_string(&mut response).unwrap();
    assert!(response.starts_with("HTTP/1.1 20"), "{response}");
    response.split_once("\r\n\r\n").unwrap().1.into()
}

fn create(topic: &str, partitions: u32, config: &str) {
    let body = format!(r#"{{"name":"{topic}","partitions":{partitions},"config":{{{config}}}}}"#);
    http("POST /topics", &body);
}

fn client() -> BinaryClient {
    BinaryClient::connect(&address(), ClientOptions::default()).unwrap()
}

/// Writes the values from 0 to `count` - 1.
fn fill(topic: &str, partition: u32, count: u32) {
    let values = Vec::from_iter((0..count).map(|number| number.to_string()));
    let records =
        Vec::from_iter(values.iter().map(|value| Record::new(value).partition(partition)));
    client().produce(topic, &records).unwrap();
}

fn until(mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "the condition never held");
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Polls a future once.
fn now_or_never<F: Future>(future: F) -> Option<F::Output> {
    let context = &mut std::task::Context::from_waker(std::task::Waker::noop());
    match std::pin::pin!(future).poll(context) {
        std::task::Poll::Ready(output) => Some(output),
        std::task::Poll::Pending => None,
    }
}
