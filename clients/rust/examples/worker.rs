// SPDX-License-Identifier: Apache-2.0
//! A member of a consumer group: prints its share of the topics' records with their headers, and
//! commits. Start it twice and the two share the partitions. It leaves when its input ends (Ctrl-D).
//!
//!     cargo run --example worker 127.0.0.1:9001 crew orders
mod settings;
use es_broker::binary::{Consumer, ErrorKind};
use std::{io, thread, time::Duration};

const PATIENCE: Duration = Duration::from_millis(200);

fn work(consumer: &mut Consumer) -> es_broker::binary::Result<()> {
    if let Some((topic, batch)) = consumer.poll(PATIENCE)? {
        for message in &batch {
            // If a record took too long, another member has the rest of the batch.
            if let Err(error) = consumer.keep_alive()
                && error.kind() == ErrorKind::Revoked
            {
                return Err(error);
            }
            let value = if message.is_null { b"(null)" } else { message.value }.escape_ascii();
            print!("{topic}/{} {} {value}", message.partition, message.offset);
            for header in message.headers() {
                print!(" {}", header.name.escape_ascii());
                if let Some(value) = header.value {
                    print!("={}", value.escape_ascii());
                }
            }
            println!();
        }
    }
    consumer.commit()
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, address, group, topics @ ..] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: worker HOST:PORT[,HOST:PORT...] GROUP TOPIC...".into());
    };
    let mut consumer = Consumer::join(address, settings::options(), group, topics)?;
    let input = thread::spawn(|| io::copy(&mut io::stdin(), &mut io::sink()));
    let mut told = None;
    while !input.is_finished() {
        let count = consumer.assignment().len();
        if told.replace(count) != Some(count) {
            println!("partitions: {count}");
        }
        match work(&mut consumer) {
            Err(error) if error.kind().is_retriable() => {
                eprintln!("trying again: {error}");
                thread::sleep(PATIENCE);
            }
            other => other?,
        }
    }
    Ok(())
}
