// SPDX-License-Identifier: Apache-2.0
//! A telemetry service under Tokio, in three roles. Each runs until Ctrl-C.
//!
//!     cargo run --example service 127.0.0.1:9001 readings ingest 2000   # a task for each device
//!     cargo run --example service 127.0.0.1:9001 readings member store  # prints its group's share
//!     cargo run --example service 127.0.0.1:9001 readings work alerts   # prints a queue's jobs
mod settings;
use es_broker::binary::{Consumer, Producer, Record, Result, Worker};
use std::time::Duration;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::JoinSet;

/// Sends the readings 0, 1, 2 and so on of each device, and prints how many were stored.
async fn ingest(producer: Producer, topic: &str, devices: u32, mut stop: Signal) -> Result<()> {
    let mut tasks = JoinSet::new();
    for device in 0..devices {
        let (producer, topic, key) = (producer.clone(), topic.to_owned(), device.to_string());
        tasks.spawn(async move {
            for count in 0_u64.. {
                let value = format!("{key} {count}");
                if let Err(error) = producer.send(&topic, Record::new(&value).key(&key)).await {
                    return println!("{key} {count} {}", error.kind());
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        });
    }
    stop.recv().await;
    let closed = producer.close().await;
    tasks.join_all().await;
    closed
}

async fn member(mut consumer: Consumer, mut stop: Signal) -> Result<()> {
    loop {
        let record = tokio::select! {
            record = consumer.recv() => record?,
            _ = stop.recv() => return consumer.close().await,
        };
        println!("{}", record.message().value.escape_ascii());
        record.done();
    }
}

async fn work(mut worker: Worker, mut stop: Signal) -> Result<()> {
    worker.concurrency = Some(500);
    let mut replies = JoinSet::new();
    loop {
        let job = tokio::select! {
            job = worker.recv() => job?,
            Some(reply) = replies.join_next() => {
                if let Err(error) = reply.expect("a reply does not panic") {
                    eprintln!("a job will run again: {error}");
                }
                continue;
            }
            _ = stop.recv() => return worker.close().await,
        };
        println!("{}", job.message().value.escape_ascii());
        replies.spawn(job.accept());
    }
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> std::result::Result<(), Box<dyn std::error::Error>> {
    let usage = "usage: service HOST:PORT TOPIC ingest DEVICES | member GROUP | work QUEUE";
    let [_, address, topic, role, word] = &Vec::from_iter(std::env::args())[..] else {
        return Err(usage.into());
    };
    let (options, stop) = (settings::options(), signal(SignalKind::interrupt())?);
    match role.as_str() {
        "ingest" => {
            ingest(Producer::connect(address, options)?, topic, word.parse()?, stop).await?
        }
        "member" => member(Consumer::join(address, options, word, &[topic])?, stop).await?,
        "work" => work(Worker::connect(address, options, word, topic)?, stop).await?,
        _ => return Err(usage.into()),
    }
    Ok(())
}
