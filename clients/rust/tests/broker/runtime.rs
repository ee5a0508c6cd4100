// SPDX-License-Identifier: Apache-2.0
//! The futures under Tokio, with one thread: none blocks it, and each survives an outage.
use crate::proxy::Proxy;
use crate::*;
use tokio::time::timeout;

const MOMENT: Duration = Duration::from_millis(20);

fn impatient() -> ClientOptions {
    let backoff_max = Duration::from_millis(50);
    ClientOptions { request_timeout: Duration::from_secs(1), backoff_max, ..Default::default() }
}

/// Fails unless another task gets to run while `step` is always ready.
async fn check_yields(mut step: impl AsyncFnMut()) {
    step().await;
    let other = tokio::spawn(async {});
    for _ in 0..40 {
        step().await;
        std::thread::sleep(Duration::from_millis(1)); // The program's work.
    }
    assert!(other.is_finished());
}

#[tokio::test]
async fn a_backlog_starves_no_other_task() {
    create("backlog", 1, "");
    fill("backlog", 0, 100);
    let options = ClientOptions::default;
    let mut consumer = Consumer::join(&address(), options(), "backlog", &["backlog"]).unwrap();
    check_yields(async || consumer.recv().await.unwrap().done()).await;

    let mut worker = Worker::connect(&address(), options(), "backlog-jobs", "backlog").unwrap();
    worker.max_jobs = 100;
    check_yields(async || drop(worker.recv().await.unwrap().accept())).await;

    let producer = Producer::connect(&address(), options()).unwrap();
    check_yields(async || producer.flush().await.unwrap()).await;
    check_yields(async || drop(producer.send("", Record::null()).await.unwrap_err())).await;
    check_yields(async || drop(producer.enqueue("backlog", Record::null()).await.unwrap())).await;

    let mut deliveries = Vec::new();
    for _ in 0..50 {
        deliveries.push(producer.enqueue("backlog", Record::null()).await.unwrap());
    }
    producer.flush().await.unwrap();
    check_yields(async || assert!(deliveries.pop().unwrap().await.is_ok())).await;
}

#[tokio::test]
async fn a_cancelled_close_goes_on_in_the_background() {
    create("closing", 1, "");
    fill("closing", 0, 2);
    let (proxy, options) = (Proxy::start(), ClientOptions::default);
    let mut consumer = Consumer::join(&proxy.address, options(), "closing", &["closing"]).unwrap();
    let mut worker = Worker::connect(&proxy.address, options(), "closers", "closing").unwrap();
    worker.max_jobs = 2;
    let (record, job) = (consumer.recv().await.unwrap(), worker.recv().await.unwrap());
    let producer = Producer::connect(&proxy.address, options()).unwrap();
    producer.send("closing", Record::new("2")).await.unwrap();

    proxy.set_down(true);
    let delivery = producer.enqueue("closing", Record::new("3")).await.unwrap();
    record.done();
    let reply = job.accept();
    assert!(timeout(MOMENT, producer.close()).await.is_err());
    assert!(timeout(MOMENT, consumer.close()).await.is_err());
    assert!(timeout(Duration::from_secs(2), worker.close()).await.is_err());

    proxy.set_down(false);
    assert_eq!(delivery.await.unwrap().offset, 3);
    reply.await.unwrap();
    until(|| client().committed("closing", "closing").unwrap().into_values().eq([1]));
    until(|| http("GET /groups/closers/queue?topic=closing", "").contains(r#""in_flight":0"#));
    let taken = http("POST /groups/closers/take", r#"{"topic":"closing"}"#);
    assert!(taken.contains(r#""offset":1"#) && taken.contains(r#""delivery_count":1"#), "{taken}");
}

#[tokio::test]
async fn a_member_and_a_worker_outlast_an_outage() {
    create("outage", 1, "");
    fill("outage", 0, 1);
    let proxy = Proxy::start();
    let mut consumer = Consumer::join(&proxy.address, impatient(), "outage", &["outage"]).unwrap();
    let mut worker = Worker::connect(&proxy.address, impatient(), "outlast", "outage").unwrap();
    consumer.recv().await.unwrap().done();
    let job = worker.recv().await.unwrap();

    proxy.set_down(true);
    let mut reply = job.accept();
    // A take has 5 s more than other requests.
    tokio::select! {
        record = consumer.recv() => panic!("{record:?}"),
        job = worker.recv() => panic!("{job:?}"),
        result = &mut reply => panic!("{result:?}"),
        () = tokio::time::sleep(Duration::from_secs(7)) => proxy.set_down(false),
    }
    reply.await.unwrap();
    fill("outage", 0, 1);
    assert_eq!(worker.recv().await.unwrap().message().offset, 1);
    // The member's session has expired, perhaps before its commit.
    while consumer.recv().await.unwrap().message().offset == 0 {}
}

#[test]
fn debug_shows_no_key() {
    let options = ClientOptions { key: Some("esk_secret".into()), ..Default::default() };
    let text = format!("{:?}", BinaryClient::connect(&address(), options).unwrap());
    assert!(text.contains("request_timeout") && !text.contains("esk_secret"), "{text}");
}
