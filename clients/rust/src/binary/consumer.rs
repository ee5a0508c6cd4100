// SPDX-License-Identifier: Apache-2.0
//! The consumer as programs see it. member.rs has its membership, and shares.rs its reading.
use super::ErrorKind::{Invalid, Revoked, Timeout};
use super::driver::{self, Driver};
use super::member::{BEAT_INTERVAL_MAX, Member, STREAM_PATIENCE};
use super::options::FOREVER;
use super::reply::{Reply, block_on, block_until};
use super::shares::{END, Phase, Place, Share};
use super::turn::Turn;
use super::wire::{self, Put};
use super::{Batch, BinaryClient, ClientOptions, Error, Message, Result};
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, MutexGuard};
use std::task::{Context, Poll, ready};
use std::time::{Duration, Instant};

const TOPICS_MAX: usize = 100;

/// A partition that a consumer has to give up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Revocation<'a> {
    pub topic: &'a str,
    pub partition: u32,
    /// Another member may already have it. Otherwise, the new owner waits for this consumer.
    pub is_lost: bool,
}

type Callback = Box<dyn FnMut(Revocation) + Send + Sync>;

/// A member of a group, which reads its share of some topics. Read it in one of two ways:
///
/// - As a [`Stream`](futures_core::Stream), or with [`recv`](Self::recv). Call [`Received::done`]
///   on each record. The consumer commits those records every second, and when it closes. It leaves
///   the group if the program asks for no record for 5 minutes.
/// - With [`poll`](Self::poll) and [`commit`](Self::commit), which block. A consumer that calls
///   neither these nor [`keep_alive`](Self::keep_alive) for the broker's `--coord-member-timeout`
///   (10 s) loses its partitions.
///
/// When a partition moves, its new owner waits until this consumer has finished and committed the
/// records that it has handed out. Records are read again only after a crash or a timeout.
///
/// The consumer retries by itself. A stream outlasts any outage and reports only permanent errors,
/// whereas a poll also reports one that has lasted for `request_timeout`.
///
/// After an error, no record is passed over, and the consumer may be read again. A topic that is
/// deleted is left out until it is created again, and [`NotFound`](super::ErrorKind::NotFound)
/// means that no topic is left.
///
/// Dropping the consumer is like [`close`](Self::close). But dropping the last of the consumer and
/// its records then blocks for up to a second, until it has left the group.
pub struct Consumer {
    /// Of a poll or a fetch; 500 at first.
    pub max_records: u32,
    /// Of a fetch; 1 MiB at first.
    pub max_bytes: u32,
    driver: Arc<Driver<Member>>,
    topics: Arc<[String]>,
    request_timeout: Duration,
    on_revoked: Option<Callback>,
    turn: Turn,
}

impl Consumer {
    /// Connects and joins, for 1 to 100 topics that exist, and blocks until then. A partition begins
    /// at the group's commit, or else at its first record.
    pub fn join(
        address: &str,
        options: ClientOptions,
        group: &str,
        topics: &[impl AsRef<str>],
    ) -> Result<Self> {
        Self::start(address, options, group, topics, false)
    }

    /// Like [`join`](Self::join), but first commits the end of each topic that is new to the group.
    /// Partitions that are added later still begin at their first record.
    pub fn join_at_end(
        address: &str,
        options: ClientOptions,
        group: &str,
        topics: &[impl AsRef<str>],
    ) -> Result<Self> {
        Self::start(address, options, group, topics, true)
    }

    fn start(
        address: &str,
        options: ClientOptions,
        group: &str,
        topics: &[impl AsRef<str>],
        is_at_end: bool,
    ) -> Result<Self> {
        if !(1..=TOPICS_MAX).contains(&topics.len()) {
            return Err(Invalid.with("topics: expected 1 to 100"));
        }
        let topics: Arc<[String]> = topics.iter().map(|topic| topic.as_ref().into()).collect();
        for topic in topics.iter() {
            Vec::new().name("topic", topic)?;
        }
        Vec::new().name("group", group)?;
        let request_timeout = options.request_timeout.min(FOREVER);
        let mut client = BinaryClient { pipeline: driver::connect(address, options)? };
        for topic in topics.iter().filter(|_| is_at_end) {
            commit_ends(&mut client, group, topic)?;
        }
        let member = Member::new(group, &topics, request_timeout);
        let mut consumer = Self {
            max_records: 500,
            max_bytes: 1 << 20,
            driver: Driver::start(client.pipeline, member)?.into(),
            topics,
            request_timeout,
            on_revoked: None,
            turn: Turn::default(),
        };
        consumer.keep_alive().map(|()| consumer)
    }

    /// Its topics and partitions, including those that it awaits from their previous owners.
    pub fn assignment(&self) -> impl ExactSizeIterator<Item = (&str, u32)> {
        let places = self.driver.shared.lock().assigned.clone();
        places.into_iter().map(|(topic, partition)| (&*self.topics[usize::from(topic)], partition))
    }

    /// Sets a function that is called for each partition that the consumer has to give up. It runs
    /// within a read, and before the partition is released.
    pub fn on_revoked(&mut self, callback: impl FnMut(Revocation) + Send + Sync + 'static) {
        self.on_revoked = Some(Box::new(callback));
        self.driver.shared.lock().notices.get_or_insert_default();
    }

    /// Locks the member, and notes that the program is alive.
    fn enter(&self) -> (MutexGuard<'_, Member>, Instant) {
        let (mut member, now) = (self.driver.shared.lock(), Instant::now());
        if member.alive_until < now {
            self.driver.shared.wake();
        }
        member.alive_until =
            now + if member.is_streamed { STREAM_PATIENCE } else { BEAT_INTERVAL_MAX };
        (member, now)
    }

    /// Runs the callback for the revoked partitions.
    fn tell(&mut self) {
        let Some(callback) = &mut self.on_revoked else { return };
        let shared = &self.driver.shared;
        let notices = shared.lock().notices.clone().unwrap_or_default();
        for &((topic, partition), is_lost) in &notices {
            callback(Revocation { topic: &self.topics[usize::from(topic)], partition, is_lost });
        }
        if !notices.is_empty() {
            shared.lock().notices.iter_mut().for_each(|all| drop(all.drain(..notices.len())));
            shared.wake();
        }
    }

    /// Hands out one record for the stream, or a batch for a poll, with its share's place and epoch.
    /// `None` gives a poll's caller the chance to commit a revoked partition.
    fn poll_records(
        &mut self,
        context: &Context,
        is_streamed: bool,
    ) -> Poll<Result<Option<(Place, u64, Batch)>>> {
        self.tell();
        let (mut member, now) = self.enter();
        let limits = Some((self.max_records, self.max_bytes));
        if (member.limits, member.is_streamed) != (limits, is_streamed) {
            (member.limits, member.is_streamed) = (limits, is_streamed);
            member.alive_until =
                now + if is_streamed { STREAM_PATIENCE } else { BEAT_INTERVAL_MAX };
            self.driver.shared.wake();
        }
        member.has_lost = false;
        if member.notices.as_ref().is_some_and(|notices| !notices.is_empty()) {
            drop(member);
            return self.poll_records(context, is_streamed);
        }
        let is_reported = |error: &Error| !is_streamed || !error.kind().is_retriable();
        if let Some(error) = member.error.take().filter(is_reported) {
            return Poll::Ready(Err(error));
        }
        if !is_streamed && self.offer_commit(&mut member) {
            return Poll::Ready(Ok(None));
        }
        let count = if is_streamed { 1 } else { self.max_records.max(1) as usize };
        let found = (now < member.session_until).then(|| member.shares.hand_out(count)).flatten();
        let Some((place, share, batch, is_drained)) = found else {
            member.waker = Some(context.waker().clone());
            return Poll::Pending;
        };
        let offset = batch.first().offset;
        if is_streamed {
            share.unfinished.insert(offset);
        } else {
            share.skip(offset);
        }
        if is_drained {
            self.driver.shared.wake();
        }
        Poll::Ready(Ok(Some((place, share.epoch, batch))))
    }

    /// Returns whether a revoked share with uncommitted records is new to the program. Those that it
    /// knows of are given up.
    fn offer_commit(&self, member: &mut Member) -> bool {
        let mut is_offered = false;
        for share in member.shares.all.values_mut().filter(|share| share.phase == Phase::Revoked) {
            if share.is_told && !std::mem::replace(&mut share.is_given_up, true) {
                self.driver.shared.wake();
            }
            is_offered |=
                !std::mem::replace(&mut share.is_told, true) && share.is_news(share.position);
        }
        is_offered
    }

    /// The next record. Dropping the future loses none.
    pub async fn recv(&mut self) -> Result<Received> {
        poll_fn(|context| self.poll_received(context)).await
    }

    fn poll_received(&mut self, context: &Context) -> Poll<Result<Received>> {
        ready!(self.turn.poll(context));
        self.poll_records(context, true).map_ok(|found| {
            let (place, epoch, batch) = found.expect("a stream commits by itself");
            let (driver, topics) = (self.driver.clone(), self.topics.clone());
            Received { driver, topics, place, epoch, batch, is_done: false }
        })
    }

    /// The next records of one of its partitions, with their topic; `None` when none came within
    /// `wait`. It also returns `None` once when a partition with uncommitted records has moved, as a
    /// last chance to commit them.
    pub fn poll(&mut self, wait: Duration) -> Result<Option<(String, Batch)>> {
        let until = Instant::now() + wait.min(FOREVER);
        let found = block_until(Some(until), poll_fn(|context| self.poll_records(context, false)));
        self.enter().0.waker = None;
        let found = found.transpose()?.flatten();
        Ok(found.map(|((topic, _), _, batch)| (self.topics[usize::from(topic)].clone(), batch)))
    }

    /// Commits all records that were handed out, in one request, and blocks until that is durable.
    /// Fails with [`Revoked`] if a partition was lost, so that its records cannot be committed.
    pub fn commit(&mut self) -> Result<()> {
        let (promise, reply) = Reply::new();
        let (mut member, _) = self.enter();
        let has_lost = member.has_lost;
        let position = |_, share: &Share| Some(share.position).filter(|&at| share.is_news(at));
        let is_needless = member.commit(Some(promise), position).is_some();
        drop(member);
        if !is_needless {
            self.driver.shared.wake();
            block_on(reply)?;
        }
        if has_lost { Err(lost()) } else { Ok(()) }
    }

    /// Commits that the group reads one of this consumer's partitions from `offset` on, which is
    /// the offset of the last finished record plus 1. If later records are [done](Received::done),
    /// the consumer's next commit passes them again, so use [`seek`](Self::seek) to go back.
    pub fn commit_offset(&self, topic: &str, partition: u32, offset: u64) -> Reply {
        let (promise, reply) = Reply::new();
        let wanted = self.place_of(topic, partition);
        let unkept = self
            .enter()
            .0
            .commit(Some(promise), |place, _| (Some(place) == wanted).then_some(offset));
        if let Some(promise) = unkept {
            promise.keep(Err(not_owned(topic, partition)));
        }
        self.driver.shared.wake();
        reply
    }

    fn place_of(&self, topic: &str, partition: u32) -> Option<Place> {
        self.topics.iter().position(|name| name == topic).map(|number| (number as u16, partition))
    }

    /// Reads one of its partitions from `offset` on. The next commit moves the group there, even
    /// backwards. `u64::MAX` is the end at the time of the next fetch, not of this call.
    pub fn seek(&mut self, topic: &str, partition: u32, offset: u64) -> Result<()> {
        let (mut member, _) = self.enter();
        let found = self
            .place_of(topic, partition)
            .and_then(|place| Some((place, member.shares.all.get(&place)?.phase)));
        let (place, phase) = found
            .filter(|found| found.1 != Phase::Revoked)
            .ok_or_else(|| not_owned(topic, partition))?;
        let share = member.shares.reset(place);
        (share.phase, share.position, share.committed) = (phase, offset.min(END), None);
        self.driver.shared.wake();
        Ok(())
    }

    /// For long work on one batch. It keeps the membership, and blocks only if the session may have
    /// expired. Until the next read, it fails with [`Revoked`] if a partition with uncommitted
    /// records was lost. Then drop the batch, because another member reads it.
    pub fn keep_alive(&mut self) -> Result<()> {
        let checked = poll_fn(|context| {
            let (mut member, now) = self.enter();
            if member.has_lost {
                Poll::Ready(Err(lost()))
            } else if now < member.session_until {
                Poll::Ready(Ok(()))
            } else if let Some(error) = member.error.take() {
                Poll::Ready(Err(error))
            } else {
                member.waker = Some(context.waker().clone());
                Poll::Pending
            }
        });
        block_until(Some(Instant::now() + self.request_timeout), checked).unwrap_or_else(|| {
            self.enter().0.waker = None;
            Err(Timeout
                .with("the group's coordinator does not answer, so the partitions may be lost"))
        })
    }

    /// Commits the records that are [done](Received::done), and leaves the group. That takes up to
    /// `request_timeout`, and goes on in the background if the reply is dropped.
    ///
    /// While the program still holds a [`Received`], the consumer keeps its partitions. The reply
    /// waits for such records for 3 s, and then only confirms the commit of the finished ones.
    pub fn close(self) -> Reply {
        let (promise, reply) = Reply::new();
        self.driver.shared.lock().close(promise);
        self.driver.detach();
        reply
    }
}

impl Drop for Consumer {
    fn drop(&mut self) {
        self.enter().0.stop_reading();
        self.driver.shared.wake();
    }
}

impl fmt::Debug for Consumer {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("Consumer")
            .field("topics", &self.topics)
            .field("max_records", &self.max_records)
            .field("max_bytes", &self.max_bytes)
            .finish_non_exhaustive()
    }
}

/// The stream never ends.
impl futures_core::Stream for Consumer {
    type Item = Result<Received>;
    fn poll_next(self: Pin<&mut Self>, context: &mut Context) -> Poll<Option<Self::Item>> {
        self.get_mut().poll_received(context).map(Some)
    }
}

fn lost() -> Error {
    Revoked.with("the member has lost partitions with uncommitted records, which the group reads again; drop the batch, and poll")
}

fn not_owned(topic: &str, partition: u32) -> Error {
    Revoked.with(format_args!("the member does not have partition {partition} of '{topic}'"))
}

fn commit_ends(client: &mut BinaryClient, group: &str, topic: &str) -> Result<()> {
    if !client.committed(group, topic)?.is_empty() {
        return Ok(());
    }
    let rows = Vec::from_iter((0..).zip(client.describe(topic)?.partitions));
    for chunk in rows.chunks(wire::ROWS_MAX) {
        let mut query = Vec::new();
        query.text(topic).u16(0).text(group).text("").u32(chunk.len() as u32);
        for (partition, offsets) in chunk {
            query.u16(0).u32(*partition).u64(offsets.end).u64(0);
        }
        client.ask(wire::MEMBER_COMMIT, &query, wire::NO_WAIT)?;
    }
    Ok(())
}

/// A record of a consumer's stream. Records may be finished in any order and in any task.
#[must_use = "without done(), the partition's commits stop before this record"]
pub struct Received {
    driver: Arc<Driver<Member>>,
    topics: Arc<[String]>,
    place: Place,
    epoch: u64,
    batch: Batch,
    is_done: bool,
}

impl Received {
    pub fn topic(&self) -> &str {
        &self.topics[usize::from(self.place.0)]
    }

    pub fn message(&self) -> Message<'_> {
        self.batch.first()
    }

    /// Lets the consumer commit the record, once the partition's earlier records are done too. If a
    /// record is dropped instead, the group reads it again after a restart or a handover.
    pub fn done(mut self) {
        self.is_done = true;
    }
}

impl fmt::Debug for Received {
    fn fmt(&self, out: &mut fmt::Formatter) -> fmt::Result {
        out.debug_struct("Received")
            .field("topic", &self.topic())
            .field("message", &self.message())
            .finish_non_exhaustive()
    }
}

impl Drop for Received {
    fn drop(&mut self) {
        let offset = self.message().offset;
        if let Some(share) = self.driver.shared.lock().shares.find(self.place, self.epoch) {
            if share.unfinished.remove(&offset) && !self.is_done {
                share.skip(offset);
            }
            if share.phase == Phase::Revoked {
                self.driver.shared.wake();
            }
        }
    }
}
