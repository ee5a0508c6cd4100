// SPDX-License-Identifier: Apache-2.0
use crate::proxy::Proxy;
use crate::*;

/// The queue has the name of its topic.
fn worker(topic: &str) -> Worker {
    Worker::connect(&address(), ClientOptions::default(), topic, topic).unwrap()
}

fn next(worker: &mut Worker, offset: u64, delivery_count: u32) -> Job {
    let job = block_on(worker.recv()).unwrap();
    assert_eq!((job.message().offset, job.delivery_count()), (offset, delivery_count));
    job
}

#[test]
fn jobs_are_accepted_released_postponed_and_rejected() {
    http("PUT /groups/jobs/queue", r#"{"topic":"jobs"}"#);
    fill("jobs", 0, 1);
    let mut worker = worker("jobs");
    block_on(next(&mut worker, 0, 1).postpone(Duration::from_millis(1))).unwrap();
    block_on(next(&mut worker, 0, 1).release("busy")).unwrap();
    drop(next(&mut worker, 0, 2));
    block_on(next(&mut worker, 0, 3).reject(&"é".repeat(200))).unwrap();
    until(|| {
        http("GET /topics/dlq.jobs/consume?partition=0&offset=0", "").contains(&"é".repeat(128))
    });
    fill("jobs", 0, 3);
    worker.max_jobs = 3;
    block_on(next(&mut worker, 1, 1).accept()).unwrap();
    drop(worker);
    let mut other = self::worker("jobs");
    for offset in 2..4 {
        block_on(next(&mut other, offset, 1).accept()).unwrap();
    }
}

#[test]
fn a_lease_lasts_as_long_as_its_job() {
    http("PUT /groups/slow/queue", r#"{"topic":"slow"}"#);
    fill("slow", 0, 1);
    let mut worker = worker("slow");
    worker.lease = Some(Duration::from_secs(3));
    let job = next(&mut worker, 0, 1);
    drop(worker);
    let taken = http("POST /groups/slow/take", r#"{"topic":"slow","wait_ms":7000}"#);
    assert!(taken.contains(r#""records":[]"#) && !job.is_lost());
    block_on(job.accept()).unwrap();
}

#[test]
fn a_worker_that_has_stopped_asking_returns_its_jobs() {
    http("PUT /groups/idle/queue", r#"{"topic":"idle"}"#);
    fill("idle", 0, 1);
    let mut worker = worker("idle");
    let take = || http("POST /groups/idle/take", r#"{"topic":"idle"}"#);
    let mut waiting = Box::pin(worker.recv());
    (0..2).for_each(|_| assert!(now_or_never(&mut waiting).is_none())); // One may only yield.
    until(|| http("GET /groups/idle/queue?topic=idle", "").contains(r#""in_flight":1"#));
    drop(waiting);
    until(|| take().contains(r#""delivery_count":1"#));
}

#[test]
fn a_stream_that_is_no_longer_polled_returns_its_jobs() {
    use futures_core::Stream;
    http("PUT /groups/unpolled/queue", r#"{"topic":"unpolled"}"#);
    let mut worker = worker("unpolled");
    let mut poll = || {
        let next =
            std::future::poll_fn(|context| std::pin::Pin::new(&mut worker).poll_next(context));
        assert!(now_or_never(next).is_none());
    };
    (0..2).for_each(|_| poll()); // One of them may only yield.
    fill("unpolled", 0, 1);
    until(|| http("GET /groups/unpolled/queue?topic=unpolled", "").contains(r#""in_flight":1"#));
    let take = || http("POST /groups/unpolled/take", r#"{"topic":"unpolled"}"#);
    until(|| take().contains(r#""delivery_count":1"#));
}

const TAKE: u8 = 0x30;
const ACK: u8 = 0x31;
const ACK_AND_TAKE: u8 = 0x32;

fn worker_behind(proxy: &Proxy, topic: &str, job_count: u32, concurrency: u32) -> Worker {
    http(&format!("PUT /groups/{topic}/queue"), &format!(r#"{{"topic":"{topic}"}}"#));
    fill(topic, 0, job_count);
    let mut worker =
        Worker::connect(&proxy.address, ClientOptions::default(), topic, topic).unwrap();
    worker.concurrency = Some(concurrency);
    worker
}

#[test]
fn a_job_costs_one_request() {
    let proxy = Proxy::start();
    let mut worker = worker_behind(&proxy, "single", 20, 1);
    for offset in 0..20 {
        block_on(next(&mut worker, offset, 1).accept()).unwrap();
    }
    assert_eq!([TAKE, ACK, ACK_AND_TAKE].map(|opcode| proxy.count(opcode)), [1, 0, 20]);
}

#[test]
fn a_worker_fills_its_slots_at_once_and_accepts_no_job_that_still_runs() {
    let proxy = Proxy::start();
    let mut worker = worker_behind(&proxy, "slots", 6, 4);
    let [first, second, third, fourth] = [0, 1, 2, 3].map(|offset| next(&mut worker, offset, 1));
    assert!(now_or_never(worker.recv()).is_none());
    assert_eq!(proxy.count(TAKE), 1);
    block_on(second.accept()).unwrap();
    let fifth = next(&mut worker, 4, 1);
    block_on(first.postpone(Duration::ZERO)).unwrap();
    let again = next(&mut worker, 0, 1);
    // The job that this takes is returned, and costs no delivery.
    block_on(third.accept()).unwrap();
    block_on(worker.close()).unwrap();
    [fourth, fifth, again].into_iter().for_each(|job| block_on(job.accept()).unwrap());
    assert_eq!([TAKE, ACK, ACK_AND_TAKE].map(|opcode| proxy.count(opcode)), [1, 4, 3]);
    drop(next(&mut self::worker("slots"), 5, 1));
}

#[test]
fn an_ack_whose_answer_is_lost_succeeds() {
    let proxy = Proxy::start();
    let mut worker = worker_behind(&proxy, "unanswered", 1, 1);
    proxy.state().lost_answer = Some(ACK_AND_TAKE | 0x80);
    block_on(next(&mut worker, 0, 1).accept()).unwrap();
    assert_eq!(proxy.count(ACK) + proxy.count(ACK_AND_TAKE), 2);
}

/// Waits until the lease of the queue's first job has ended, and takes that job as another worker.
fn take_over(topic: &str) {
    let body = format!(r#"{{"topic":"{topic}","max_records":1,"wait_ms":100,"lease_ms":600000}}"#);
    until(|| http(&format!("POST /groups/{topic}/take"), &body).contains(r#""offset":0"#));
}

#[test]
fn a_lost_job_does_not_end_the_renewals_of_its_lease() {
    let proxy = Proxy::start();
    let mut worker = worker_behind(&proxy, "shared", 2, 2);
    worker.lease = Some(Duration::from_secs(2));
    let [lost, kept] = [0, 1].map(|offset| next(&mut worker, offset, 1));
    proxy.set_down(true);
    take_over("shared");
    until(|| kept.is_lost());
    proxy.set_down(false);
    until(|| !kept.is_lost());
    assert!(lost.is_lost());
    assert_eq!(block_on(lost.accept()).unwrap_err().kind(), ErrorKind::Revoked);
    block_on(kept.accept()).unwrap();
}

/// The pauses between attempts are random, so one worker might pass by chance.
#[test]
fn a_job_that_ends_during_an_outage_is_not_taken_again() {
    let proxy = Proxy::start();
    let topics = [0, 1, 2, 3, 4, 5, 6, 7].map(|number| format!("outage-{number}"));
    let workers = topics.each_ref().map(|topic| {
        http(&format!("PUT /groups/{topic}/queue"), &format!(r#"{{"topic":"{topic}"}}"#));
        fill(topic, 0, 2);
        let mut worker =
            Worker::connect(&proxy.address, ClientOptions::default(), topic, topic).unwrap();
        (worker.concurrency, worker.lease) = (Some(1), Some(Duration::from_secs(3)));
        let job = next(&mut worker, 0, 1);
        (worker, job)
    });
    proxy.state().loses_requests = true;
    let threads = workers.map(|(mut worker, job)| {
        std::thread::spawn(move || {
            let reply = job.accept();
            drop(next(&mut worker, 1, 1));
            block_on(reply).unwrap();
        })
    });
    for topic in &topics {
        until(|| http(&format!("GET /groups/{topic}/jobs/{topic}/0/0"), "").contains("waiting"));
    }
    proxy.state().loses_requests = false;
    threads.into_iter().for_each(|thread| thread.join().unwrap());
}

#[test]
fn the_late_answer_to_a_renewal_hides_no_loss() {
    let proxy = Proxy::start();
    let mut worker = worker_behind(&proxy, "late-renewal", 1, 1);
    worker.lease = Some(Duration::from_secs(2));
    let job = next(&mut worker, 0, 1);
    proxy.state().answers_left = Some(0);
    take_over("late-renewal");
    let renewals = proxy.count(ACK);
    proxy.state().answers_left = Some(1);
    until(|| proxy.count(ACK) > renewals); // So the worker has seen the answer.
    assert!(job.is_lost());
    proxy.state().answers_left = None;
}

#[test]
fn the_late_answer_to_a_take_starts_no_job_that_another_worker_has() {
    let proxy = Proxy::start();
    let mut worker = worker_behind(&proxy, "late-take", 1, 1);
    worker.lease = Some(Duration::from_secs(1));
    proxy.state().answers_left = Some(0);
    let first = std::thread::spawn(move || block_on(worker.recv()).unwrap().message().offset);
    let state = || client().job_state("late-take", "late-take", 0, 0).unwrap();
    until(|| state() != JobState::Waiting { attempts: 0 });
    take_over("late-take");
    fill("late-take", 0, 1);
    proxy.state().answers_left = None;
    assert_eq!(first.join().unwrap(), 1);
}

#[test]
fn an_idle_take_waits_for_at_most_a_third_of_the_lease() {
    http("PUT /groups/patient/queue", r#"{"topic":"patient"}"#);
    for (lease, wait_ms) in [(None, 5000_u32), (Some(Duration::from_secs(3)), 1000)] {
        let (proxy, options) = (Proxy::start(), ClientOptions::default());
        let mut worker = Worker::connect(&proxy.address, options, "patient", "patient").unwrap();
        worker.lease = lease;
        let mut waiting = Box::pin(worker.recv());
        until(|| now_or_never(&mut waiting).is_none() && proxy.count(TAKE) >= 2);
        let request = proxy.state().last_request.clone();
        assert_eq!(request[request.len() - 12..][..4], wait_ms.to_be_bytes());
    }
}

#[tokio::test]
async fn a_worker_gets_jobs_although_its_lease_is_shorter_than_a_round_trip() {
    let proxy = Proxy::start();
    let mut worker = worker_behind(&proxy, "distant", 1, 1);
    worker.lease = Some(Duration::from_millis(100));
    proxy.state().delay = Duration::from_millis(150);
    let job = tokio::time::timeout(PATIENCE, worker.recv()).await.unwrap().unwrap();
    job.accept().await.unwrap();
}

#[test]
fn a_job_is_found_and_cancelled() {
    http("PUT /groups/found/queue", r#"{"topic":"found"}"#);
    fill("found", 0, 3);
    let (mut client, mut worker) = (client(), worker("found"));
    let began = std::time::SystemTime::now();
    block_on(next(&mut worker, 0, 1).postpone(Duration::from_secs(3600))).unwrap();
    let running = next(&mut worker, 1, 1);
    let mut state = |offset| client.job_state("found", "found", 0, offset);
    let JobState::Delayed { attempts: 0, next_attempt } = state(0).unwrap() else { panic!() };
    assert!((3599..7200).contains(&next_attempt.duration_since(began).unwrap().as_secs()));
    assert_eq!(state(1).unwrap(), JobState::Running { attempts: 1 });
    assert_eq!(state(2).unwrap(), JobState::Waiting { attempts: 0 });
    assert_eq!(state(3).unwrap_err().kind(), ErrorKind::NotFound);
    let outcomes = [0, 1, 2, 2].map(|offset| client.cancel_job("found", "found", 0, offset));
    use Cancellation::*;
    assert_eq!(outcomes.map(Result::unwrap), [Cancelled, Running, Cancelled, Finished]);
    assert_eq!(client.job_state("found", "found", 0, 0).unwrap(), JobState::Finished);
    block_on(running.accept()).unwrap();
}
