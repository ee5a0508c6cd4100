// SPDX-License-Identifier: Apache-2.0
//! The pipelined client: writes numbered records to one partition, each once and in order, also
//! when the broker is restarted meanwhile.
//!
//!     cargo run --release --example pipeline 127.0.0.1:9001 orders 100000
mod settings;
use es_broker::binary::{Answer, ClientOptions, PipelinedClient, Record};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, address, topic, count] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: pipeline HOST:PORT TOPIC COUNT".into());
    };
    let mut numbers = 0..count.parse::<u64>()?;
    let options = ClientOptions { idempotent: true, ..settings::options() };
    let mut client = PipelinedClient::connect(address, options)?;
    let (mut written, mut retries, mut failed) = (0, 0, 0);
    loop {
        while !client.is_full()
            && let Some(number) = numbers.next()
        {
            client.produce(topic, &[Record::new(&number.to_string()).partition(0)])?;
        }
        match client.wait() {
            Some((_, Ok(Answer::Produced(places)))) => {
                written += 1;
                retries += u64::from(places[0].duplicate);
            }
            Some((ticket, other)) => {
                failed += 1;
                eprintln!("{ticket:?}: {other:?}");
            }
            None => break,
        }
    }
    println!("{written} written, {retries} of them recognised as retries, {failed} failed");
    if failed == 0 { Ok(()) } else { Err("not all were written".into()) }
}
