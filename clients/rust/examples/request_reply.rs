// SPDX-License-Identifier: Apache-2.0
//! Headers, partition counts and a read that waits: writes a question in two records to the
//! partition of its key, then waits for the next record there.
//!
//!     cargo run --example request_reply 127.0.0.1:9001 orders user-1
mod settings;
use es_broker::binary::{BinaryClient, ClientOptions, Fetch, Header, Record};
use std::time::Duration;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, address, name, key] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: request_reply HOST:PORT TOPIC KEY".into());
    };
    let options = ClientOptions { idempotent: true, ..settings::options() };
    let mut client = BinaryClient::connect(address, options)?;
    let topic = client.describe(name)?;
    let partition = topic.partition_of(key);
    let end = topic.partitions[partition as usize].end;
    println!("partition {partition} of {} ends at {end}", topic.partitions.len());

    let headers = [Header::new("trace", "4711"), Header { name: b"urgent", value: None }];
    let records = [Record::new("hello").headers(&headers), Record::new("anyone?")];
    let written = client.produce(name, &records.map(|each| each.key(key).partition(partition)))?;
    println!("asked");

    let mut fetch = Fetch::new(name, partition, written[1].offset + 1);
    fetch.wait = Duration::from_secs(30);
    loop {
        let batch = client.fetch(fetch)?;
        if let Some(reply) = batch.iter().next() {
            println!("reply: {}", reply.value.escape_ascii());
            return Ok(());
        }
        fetch.offset = batch.next_offset;
    }
}
