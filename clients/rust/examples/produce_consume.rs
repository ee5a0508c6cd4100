// SPDX-License-Identifier: Apache-2.0
//! The blocking client: writes three records to a topic and reads the topic's first partition.
//!
//!     cargo run --example produce_consume 127.0.0.1:9001 orders
mod settings;
use es_broker::binary::{BinaryClient, Record, Result};
use std::process::exit;

fn or_exit<T>(what: &str, result: Result<T>) -> T {
    result.unwrap_or_else(|error| {
        eprintln!("{what}: {error} ({})", error.kind());
        exit(1)
    })
}

fn main() {
    let [_, address, topic] = &Vec::from_iter(std::env::args())[..] else {
        eprintln!("usage: produce_consume HOST:PORT TOPIC");
        exit(2)
    };
    let mut client = or_exit("open", BinaryClient::connect(address, settings::options()));

    let events = [("user-1", "checkout"), ("user-2", "signup"), ("user-1", "payment")];
    let records = events.map(|(key, value)| Record::new(value).key(key));
    let written = or_exit("produce", client.produce(topic, &records));
    for ((key, _), place) in events.iter().zip(written) {
        println!("wrote {key} to partition {} at offset {}", place.partition, place.offset);
    }

    let mut offset = 0;
    loop {
        let batch = or_exit("consume", client.consume(topic, 0, offset, 1000, 1 << 20));
        for message in &batch {
            let key = message.key.unwrap_or_default().escape_ascii();
            println!("{} {key}={}", message.offset, message.value.escape_ascii());
        }
        offset = batch.next_offset;
        if offset >= batch.high_watermark {
            break;
        }
    }
}
