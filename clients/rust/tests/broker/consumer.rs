// SPDX-License-Identifier: Apache-2.0
use crate::*;
use std::sync::mpsc;

/// The group has the name of its topic.
fn join(topic: &str) -> Consumer {
    Consumer::join(&address(), ClientOptions::default(), topic, &[topic]).unwrap()
}

fn commits(topic: &str) -> Vec<u64> {
    client().committed(topic, topic).unwrap().into_values().collect()
}

fn next_offset(consumer: &mut Consumer) -> u64 {
    let record = block_on(consumer.recv()).unwrap();
    let offset = record.message().offset;
    record.done();
    offset
}

#[test]
fn a_stream_hands_a_partition_over_after_the_records_that_it_holds() {
    create("moving", 2, "");
    (0..2).for_each(|partition| fill("moving", partition, 3));
    let (mut first, (tell, told)) = (join("moving"), mpsc::channel());
    first.on_revoked(move |each| tell.send((each.partition, each.is_lost)).unwrap());
    let held = Vec::from_iter((0..6).map(|_| block_on(first.recv()).unwrap()));
    let mut second = join("moving");
    let (_, moved) = second.assignment().next().unwrap();
    fill("moving", moved, 1);
    until(|| now_or_never(first.recv()).is_none() && told.try_recv() == Ok((moved, false)));
    // The broker would by now have removed a member that sent no heartbeats.
    assert!(second.poll(Duration::from_secs(4)).unwrap().is_none());
    held.into_iter().rev().for_each(Received::done);
    assert_eq!(next_offset(&mut second), 3);
    block_on(first.close()).unwrap();
    block_on(second.close()).unwrap();
    assert_eq!(commits("moving"), if moved == 0 { [4, 3] } else { [3, 4] });
}

#[test]
fn a_closed_or_dropped_stream_keeps_its_partitions_while_it_holds_records() {
    let check = |topic: &str, end: fn(Consumer)| {
        create(topic, 1, "");
        fill(topic, 0, 3);
        let mut first = join(topic);
        first.on_revoked(|_| {});
        assert_eq!(next_offset(&mut first), 0);
        let held = block_on(first.recv()).unwrap();
        end(first);
        until(|| commits(topic) == [1]);
        let mut second = join(topic);
        // The broker would by now have removed a member that sent no heartbeats.
        assert!(second.poll(Duration::from_secs(4)).unwrap().is_none());
        held.done();
        assert_eq!(next_offset(&mut second), 2);
    };
    std::thread::scope(|scope| {
        scope.spawn(|| check("held-dropped", drop));
        check("held-closed", |consumer| {
            block_on(consumer.close()).unwrap();
            assert_eq!(commits("held-closed"), [1]);
        });
    });
}

#[test]
fn a_close_commits_a_record_that_is_finished_meanwhile() {
    create("finishing", 1, "");
    fill("finishing", 0, 2);
    let mut consumer = join("finishing");
    assert_eq!(next_offset(&mut consumer), 0);
    let held = block_on(consumer.recv()).unwrap();
    let (began, closed) = (Instant::now(), consumer.close());
    until(|| commits("finishing") == [1]);
    held.done();
    let has_waited = began.elapsed() < Duration::from_secs(3);
    block_on(closed).unwrap();
    assert!(commits("finishing") == [2] || !has_waited);
    until(|| commits("finishing") == [2]);
}

#[test]
fn a_record_that_is_not_done_is_read_again() {
    create("undone", 1, "");
    fill("undone", 0, 3);
    let mut consumer = join("undone");
    assert_eq!(next_offset(&mut consumer), 0);
    drop(block_on(consumer.recv()).unwrap());
    assert_eq!(next_offset(&mut consumer), 2);
    drop(consumer);
    assert_eq!(next_offset(&mut join("undone")), 1);
}

#[test]
fn a_member_starts_at_the_end_seeks_and_commits_one_offset() {
    create("seeking", 1, "");
    fill("seeking", 0, 5);
    let join =
        || Consumer::join_at_end(&address(), ClientOptions::default(), "seeking", &["seeking"]);
    drop(join().unwrap());
    fill("seeking", 0, 2);
    let mut consumer = join().unwrap();
    let first_of = |consumer: &mut Consumer| {
        consumer.poll(PATIENCE).unwrap().unwrap().1.iter().next().unwrap().offset
    };
    assert_eq!(first_of(&mut consumer), 5);
    block_on(consumer.commit_offset("seeking", 0, 6)).unwrap();
    assert_eq!(commits("seeking"), [6]);
    consumer.seek("seeking", 0, 1).unwrap();
    consumer.max_records = 2;
    assert_eq!(first_of(&mut consumer), 1);
    consumer.commit().unwrap();
    assert_eq!(commits("seeking"), [3]);
    assert_eq!(consumer.seek("seeking", 1, 0).unwrap_err().kind(), ErrorKind::Revoked);
    assert!(block_on(consumer.commit_offset("other", 0, 0)).is_err());
}

#[test]
fn a_silent_member_learns_of_its_loss_and_cannot_rewind_the_group() {
    create("silent", 1, "");
    fill("silent", 0, 5);
    let mut old = join("silent");
    old.max_records = 2;
    old.poll(PATIENCE).unwrap().unwrap();
    let mut new = join("silent");
    assert_eq!(new.poll(PATIENCE).unwrap().unwrap().1.len(), 5);
    new.commit().unwrap();
    assert_eq!(old.commit().unwrap_err().kind(), ErrorKind::Revoked);
    assert_eq!(old.keep_alive().unwrap_err().kind(), ErrorKind::Revoked);
    assert!(old.poll(Duration::ZERO).unwrap().is_none());
    old.keep_alive().unwrap();
    assert_eq!(commits("silent"), [5]);
}

#[test]
fn a_commit_for_a_deleted_topic_skips_nothing_of_its_successor() {
    create("reborn", 1, "");
    fill("reborn", 0, 2);
    let mut consumer = join("reborn");
    assert_eq!([(); 2].map(|()| next_offset(&mut consumer)), [0, 1]);
    http("DELETE /topics/reborn", "");
    create("reborn", 1, "");
    fill("reborn", 0, 3);
    drop(consumer); // It commits, usually before it has noticed the new topic.
    assert_eq!(next_offset(&mut join("reborn")), 0);
}

#[test]
fn a_consumer_without_topics_says_so_and_reads_one_that_returns() {
    let topics = ["gone-1", "gone-2"];
    topics.iter().for_each(|topic| create(topic, 1, ""));
    let mut consumer =
        Consumer::join(&address(), ClientOptions::default(), "gone", &topics).unwrap();
    topics.iter().for_each(|topic| drop(http(&format!("DELETE /topics/{topic}"), "")));
    assert_eq!(consumer.poll(PATIENCE).unwrap_err().kind(), ErrorKind::NotFound);
    create("gone-2", 1, "");
    fill("gone-2", 0, 1);
    until(|| consumer.poll(PATIENCE).is_ok_and(|found| found.unwrap().0 == "gone-2"));
}

#[test]
fn a_topic_that_is_replaced_at_once_is_read_from_its_start() {
    create("replaced", 1, "");
    let mut consumer = join("replaced");
    for count in 1..=5 {
        fill("replaced", 0, count);
        let (_, batch) = loop {
            match consumer.poll(PATIENCE) {
                Ok(Some(found)) => break found,
                Ok(None) => {}
                Err(error) => assert_eq!(error.kind(), ErrorKind::NotFound),
            }
        };
        assert!(batch.iter().map(|message| message.offset).eq(0..count.into()), "{batch:?}");
        consumer.commit().unwrap(); // The consumer now waits for records, so it sees the deletion.
        http("DELETE /topics/replaced", "");
        create("replaced", 1, "");
    }
}
