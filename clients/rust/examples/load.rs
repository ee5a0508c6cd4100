// SPDX-License-Identifier: Apache-2.0
//! Keeps a pipeline full of produces or consumes of records of 100 bytes, and prints records a
//! second.
mod settings;
use es_broker::binary::{Answer, PipelinedClient, Record};
use std::time::{Duration, Instant};

const VALUE: [u8; 100] = [0; 100];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let [_, address, topic, mode, count, ms] = &Vec::from_iter(std::env::args())[..] else {
        return Err("usage: load HOST:PORT TOPIC produce|consume RECORDS MILLISECONDS".into());
    };
    let (count, time) = (count.parse::<u32>()?, Duration::from_millis(ms.parse()?));
    let records = vec![Record::new(&VALUE).partition(0); count as usize];
    let mut client = PipelinedClient::connect(address, settings::options())?;
    let (began, mut done) = (Instant::now(), 0);
    loop {
        while !client.is_full() && began.elapsed() < time {
            match mode.as_str() {
                "produce" => client.produce(topic, &records)?,
                _ => client.consume(topic, 0, 0, count, 1 << 20)?,
            };
        }
        done += match client.wait().map(|(_, answer)| answer).transpose()? {
            Some(Answer::Produced(written)) => written.len(),
            Some(Answer::Consumed(batch)) => {
                batch.iter().filter(|message| message.value.len() == VALUE.len()).count()
            }
            _ => break,
        };
    }
    println!("{:.0}", done as f64 / began.elapsed().as_secs_f64());
    Ok(())
}
