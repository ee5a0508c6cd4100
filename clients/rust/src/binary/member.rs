// SPDX-License-Identifier: Apache-2.0
//! The state of a consumer: its membership, and the handover of partitions.
//!
//! Each heartbeat names the last generation for which the member has released all that it lost.
//! The broker reports a handover until all members have released the current generation, and only
//! then does a member start on new partitions. A member hands out no records once its session may
//! have expired, because its partitions may then have moved without it.
//!
//! A closed consumer stays in its group, without reading, until its last record is dropped too.
use super::ErrorKind::{Connect, NotFound, Unavailable};
use super::commits::{Commit, Commits};
use super::driver::{FAREWELL, Link, Machine};
use super::reply::Promise;
use super::shares::{Phase, Place, Share, Shares};
use super::wire::{self, Put, Reader};
use super::{Answer, Error, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::task::Waker;
use std::time::{Duration, Instant};

const BEATS_PER_TIMEOUT: u32 = 10;
/// So long a rebalance may go unnoticed.
pub const BEAT_INTERVAL_MAX: Duration = Duration::from_secs(1);
const HANDOVER_BEAT_INTERVAL: Duration = Duration::from_millis(100);
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// How long the reader of a stream may work on a record before the heartbeats stop.
pub const STREAM_PATIENCE: Duration = Duration::from_secs(300);
/// How long the reply to a close waits for records that the program holds. The caller may be the holder.
const CLOSE_PATIENCE: Duration = Duration::from_secs(3);

// The statuses in the answer to a sync. 1 asks for a join.
const OK: u8 = 0;
const UNKNOWN_MEMBER: u8 = 2;
const HANDOVER: u8 = 3;

pub enum Request {
    Join,
    Sync(Instant),
    Offsets(u16),
    Leave,
    Commit,
    Watch(Vec<(Place, u64)>),
    Fetch(Place, u64),
}

struct Closing {
    deadline: Instant,
    promise: Option<Promise>,
    has_committed: bool,
    is_leaving: bool,
}

pub struct Member {
    topics: Vec<String>,
    /// As a sync and a watch begin.
    encoded_topics: Vec<u8>,
    /// A recreated topic has another id.
    topic_ids: Vec<u64>,
    /// The numbers of the topics that the last sync has found.
    found_topics: Vec<u16>,
    /// A join would name a deleted topic, so a sync must come first.
    is_refused: bool,
    group: String,
    id: String,
    request_timeout: Duration,
    is_joined: bool,
    generation: u64,
    released_generation: u64,
    session_timeout: Duration,
    /// A join, a sync or a request for offsets is out.
    is_asking: bool,
    failures: u32,
    failing_since: Option<Instant>,
    commit_due: Instant,
    /// The promise of a close that waits for records, and until when.
    waiting_close: Option<(Instant, Promise)>,
    closing: Option<Closing>,
    commits: Commits,
    pub shares: Shares,
    pub assigned: BTreeSet<Place>,
    pub beat_due: Instant,
    /// The session has certainly not expired before this time.
    pub session_until: Instant,
    /// The heartbeats stop after this time, unless the program waits.
    pub alive_until: Instant,
    /// The records and bytes of a fetch; `None` until the program has asked for records.
    pub limits: Option<(u32, u32)>,
    pub is_streamed: bool,
    /// Uncommitted records were lost since the last poll.
    pub has_lost: bool,
    /// The revoked partitions, and whether they are lost; `None` if the program has no callback.
    pub notices: Option<Vec<(Place, bool)>>,
    pub error: Option<Error>,
    pub waker: Option<Waker>,
    /// The waiting program has something to see besides records and errors.
    has_news: bool,
}

fn encode_topics<'a>(mut topics: impl ExactSizeIterator<Item = &'a String>) -> Vec<u8> {
    let mut encoded = Vec::new();
    encoded.text(topics.next().expect("there is a topic")).u16(topics.len() as u16);
    for topic in topics {
        encoded.text(topic);
    }
    encoded
}

impl Member {
    pub fn new(group: &str, topics: &[String], request_timeout: Duration) -> Self {
        let now = Instant::now();
        Self {
            topics: topics.to_vec(),
            encoded_topics: encode_topics(topics.iter()),
            topic_ids: vec![0; topics.len()],
            found_topics: (0..topics.len() as u16).collect(),
            is_refused: false,
            group: group.into(),
            id: String::new(),
            request_timeout,
            is_joined: false,
            generation: 0,
            released_generation: 0,
            session_timeout: BEAT_INTERVAL_MAX,
            is_asking: false,
            failures: 0,
            failing_since: None,
            commit_due: now,
            waiting_close: None,
            closing: None,
            commits: Commits::default(),
            shares: Shares::new(),
            assigned: BTreeSet::new(),
            beat_due: now,
            session_until: now,
            alive_until: now + BEAT_INTERVAL_MAX,
            limits: None,
            is_streamed: false,
            has_lost: false,
            notices: None,
            error: None,
            waker: None,
            has_news: false,
        }
    }

    /// The topics, the group and a member, as requests have them.
    fn head(&self, id: &str) -> Vec<u8> {
        let mut head = self.encoded_topics.clone();
        head.text(&self.group).text(id);
        head
    }

    /// Queues a commit of the offsets that `offset_of` returns. Returns the promise if there are none.
    pub fn commit(
        &mut self,
        promise: Option<Promise>,
        offset_of: impl Fn(Place, &Share) -> Option<u64>,
    ) -> Option<Promise> {
        let row = |(&place, share): (&Place, &Share)| {
            Some((place, share.epoch, offset_of(place, share)?))
        };
        let is_owned =
            |(_, share): &(&Place, &Share)| matches!(share.phase, Phase::Read | Phase::Revoked);
        let rows = Vec::from_iter(self.shares.all.iter().filter(is_owned).filter_map(row));
        if rows.is_empty() {
            return promise;
        }
        let deadline = Instant::now() + self.request_timeout;
        let (head, topic_ids) = (self.head(&self.id), self.topic_ids.clone());
        self.commits.queue.push_back(Commit { head, topic_ids, rows, promise, deadline });
        None
    }

    /// Returns the promise if there is nothing to commit.
    fn commit_finished(&mut self, promise: Option<Promise>) -> Option<Promise> {
        let is_streamed = self.is_streamed;
        self.commit(promise, |_, share| {
            Some(share.finished()).filter(|&offset| is_streamed && share.is_news(offset))
        })
    }

    /// The consumer is gone, so nobody reads records or notices any more.
    pub fn stop_reading(&mut self) {
        (self.limits, self.notices, self.waker) = (None, None, None);
        self.commit_due = Instant::now();
    }

    pub fn close(&mut self, promise: Promise) {
        self.waiting_close = Some((Instant::now() + CLOSE_PATIENCE, promise));
    }

    /// Forgets the positions in the matching topics.
    fn lose(&mut self, matches: impl Fn(u16) -> bool) {
        for place in
            Vec::from_iter(self.shares.all.keys().copied().filter(|place| matches(place.0)))
        {
            let share = &self.shares.all[&place];
            if matches!(share.phase, Phase::Read | Phase::Revoked) {
                self.has_lost |= share.is_news(share.position);
                self.notices.iter_mut().for_each(|notices| notices.push((place, true)));
                self.has_news = true;
            }
            if share.phase != Phase::Awaited {
                self.shares.reset(place);
            }
        }
    }

    fn take_assignment(&mut self, reply: &[u8]) -> Result<()> {
        let read_place = |row: &mut Reader| {
            self.found_topics.get(usize::from(row.u16()?)).copied().zip(row.u32())
        };
        let (id, generation, timeout_ms, places) = Reader::whole(reply, |reader| {
            Some((reader.name()?, reader.u64()?, reader.u32()?, reader.rows(read_place)?))
        })?;
        if id != self.id {
            self.lose(|_| true);
        }
        (self.id, self.generation, self.is_joined) = (id.into(), generation, true);
        self.session_timeout = Duration::from_millis(timeout_ms.into());
        self.assigned = places.into_iter().collect();
        for place in Vec::from_iter(self.shares.all.keys().copied()) {
            let share = self.shares.all.get_mut(&place).expect("it was just listed");
            if share.phase == Phase::Read && !self.assigned.contains(&place) {
                share.phase = Phase::Revoked;
                self.shares.unbuffer(place);
                self.notices.iter_mut().for_each(|notices| notices.push((place, false)));
                self.has_news = true;
            }
        }
        Ok(())
    }

    /// Gives up the revoked shares that are settled, and adds the assigned ones that are missing.
    fn release(&mut self, now: Instant) {
        let (mut has_revoked, mut has_uncommitted) = (false, false);
        let is_quiet =
            self.commits.queue.is_empty() && self.notices.as_ref().is_none_or(Vec::is_empty);
        self.shares.all.retain(|place, share| {
            if share.phase != Phase::Revoked {
                return self.assigned.contains(place);
            }
            let is_uncommitted = !share.is_given_up
                && share.is_news(if self.is_streamed { share.finished() } else { share.position });
            let is_kept = is_uncommitted || !share.unfinished.is_empty() || !is_quiet;
            has_revoked |= is_kept;
            has_uncommitted |= is_uncommitted && share.unfinished.is_empty();
            is_kept
        });
        if has_uncommitted {
            self.commit_due = now;
        }
        for &place in &self.assigned {
            if !self.shares.all.contains_key(&place) {
                self.shares.reset(place);
            }
        }
        if !has_revoked && self.released_generation != self.generation {
            (self.released_generation, self.beat_due) = (self.generation, now);
        }
    }

    fn take_status(&mut self, reply: &[u8], sent: Instant, now: Instant) -> Result<()> {
        let (status, ids) = Reader::whole(reply, |reader| {
            reader.u8().zip(reader.rows(Reader::u64).filter(|ids| ids.len() == self.topics.len()))
        })?;
        for (number, &id) in ids.iter().enumerate() {
            // A lower id comes from a node that lags.
            if id > self.topic_ids[number] {
                self.topic_ids[number] = id;
                self.lose(|topic| usize::from(topic) == number);
            }
        }
        for (place, share) in &mut self.shares.all {
            let is_found = ids[usize::from(place.0)] != 0;
            share.missed = if is_found { share.missed.filter(|&at| at > sent) } else { Some(sent) };
        }
        let found = Vec::from_iter((0..).zip(ids).filter(|row| row.1 != 0).map(|row| row.0));
        self.is_joined &= matches!(status, OK | HANDOVER) && found == self.found_topics;
        self.is_refused = found.is_empty();
        self.found_topics = found;
        self.has_news |= self.session_until <= now;
        if status == UNKNOWN_MEMBER {
            self.lose(|_| true);
        } else {
            self.session_until = sent + self.session_timeout;
        }
        for share in self.shares.all.values_mut().filter(|share| share.phase == Phase::Awaited) {
            if status == OK && self.is_joined {
                share.phase = Phase::Loading;
            } else {
                self.beat_due = self.beat_due.min(now + HANDOVER_BEAT_INTERVAL);
            }
        }
        if self.found_topics.is_empty() {
            let name = &self.topics[0];
            return Err(NotFound.with(format_args!("{NotFound}: topic '{name}' does not exist")));
        }
        Ok(())
    }

    fn take_offsets(&mut self, topic: u16, reply: &[u8]) -> Result<()> {
        let rows = Reader::whole(reply, |reader| reader.rows(|row| row.u32().zip(row.u64())))?;
        let commits = BTreeMap::from_iter(rows);
        for (place, share) in self.shares.all.range_mut((topic, 0)..=(topic, u32::MAX)) {
            if share.phase == Phase::Loading {
                share.begin(commits.get(&place.1).copied().unwrap_or(0));
            }
        }
        Ok(())
    }

    /// Sends the next join, sync or request for offsets.
    fn ask(&mut self, link: &mut Link<Request>) {
        let is_alive = link.now <= self.alive_until || self.waker.is_some();
        if self.is_asking || !is_alive || (self.failures > 0 && !link.has_reached(self.beat_due)) {
            return;
        }
        let loading = self.shares.all.iter().find(|(_, share)| share.phase == Phase::Loading);
        if !self.is_joined && !self.is_refused {
            let topics = self.found_topics.iter().map(|&topic| &self.topics[usize::from(topic)]);
            link.query(Request::Join, wire::JOIN, |frame| {
                frame.bytes(&encode_topics(topics)).text(&self.group).text(&self.id);
            });
        } else if link.has_reached(self.beat_due) {
            let interval = self.session_timeout / BEATS_PER_TIMEOUT + Duration::from_millis(1);
            self.beat_due = link.now + interval.min(BEAT_INTERVAL_MAX);
            // A member that cannot join must expire, or others await it.
            let id = if self.found_topics.is_empty() { "" } else { &self.id };
            link.query(Request::Sync(link.now), wire::SYNC, |frame| {
                frame.bytes(&self.head(id)).u64(self.generation).u64(self.released_generation);
            });
        } else if let Some((&(topic, _), _)) = loading {
            link.query(Request::Offsets(topic), wire::OFFSETS, |frame| {
                frame.text(&self.topics[usize::from(topic)]).text(&self.group);
            });
        } else {
            return;
        }
        self.is_asking = true;
    }

    /// Returns an error that is not passing, or has lasted too long for a program that polls.
    fn end_question(&mut self, link: &mut Link<Request>, result: Result<()>) -> Result<()> {
        self.is_asking = false;
        let Err(error) = result else {
            (self.failures, self.failing_since) = (0, None);
            link.note_success();
            return Ok(());
        };
        link.note_failure(&error);
        self.beat_due = link.back_off(&mut self.failures);
        if error.kind() == Unavailable {
            link.client.try_next_server();
        }
        let is_recent =
            link.now < *self.failing_since.get_or_insert(link.now) + self.request_timeout;
        let is_passing = error.kind().is_retriable() && error.kind() != Connect;
        if is_passing && is_recent { Ok(()) } else { Err(error) }
    }

    /// Commits the finished records, and then leaves. Returns false at the end.
    fn step_closing(&mut self, link: &mut Link<Request>) -> bool {
        let closing = self.closing.as_mut().expect("the member is closing");
        if link.has_reached(closing.deadline) || (self.id.is_empty() && !self.is_asking) {
            let result = self.error.take().map_or(Ok(()), Err);
            let is_committed = self.commits.queue.drain(..).count() == 0;
            // An unkept promise reports that the time ran out. A missed leave only delays the group.
            let promise = closing.promise.take().filter(|_| is_committed);
            link.wakers.extend(promise.and_then(|promise| promise.keep(result)));
            return false;
        }
        if !std::mem::replace(&mut closing.has_committed, true) {
            self.error = None;
            self.commit_finished(None);
        } else if self.commits.queue.is_empty()
            && (self.is_joined || !self.is_asking)
            && !closing.is_leaving
        {
            closing.is_leaving = true;
            link.query(Request::Leave, wire::LEAVE, |frame| {
                frame.text(&self.group).text(&self.id);
            });
            return true;
        } else {
            self.commits.send(link);
            return true;
        }
        self.step_closing(link)
    }
}

impl Machine for Member {
    type Request = Request;

    fn take(&mut self, link: &mut Link<Request>, request: Request, answer: Result<Answer>) {
        let result = match request {
            Request::Fetch(place, epoch) => self.shares.take_batch(link, place, epoch, answer),
            Request::Watch(rows) => self.shares.take_ends(link, &rows, answer),
            Request::Commit => {
                let result = self.commits.take(link, &mut self.shares, answer);
                self.error = result.err().or(self.error.take());
                return;
            }
            Request::Leave => {
                return self.closing.iter_mut().for_each(|closing| closing.deadline = link.now);
            }
            Request::Join | Request::Sync(_) | Request::Offsets(_) => {
                let result = answer.map(Answer::into_payload).and_then(|reply| match request {
                    Request::Sync(sent) => self.take_status(&reply, sent, link.now),
                    Request::Offsets(topic) => self.take_offsets(topic, &reply),
                    _ => self.take_assignment(&reply).map(|()| self.beat_due = link.now),
                });
                self.end_question(link, result)
            }
        };
        let (Err(error), None) = (result, &self.closing) else { return };
        if error.kind() == NotFound && !self.id.is_empty() && !self.found_topics.is_empty() {
            // The next sync takes the deleted topic out of the subscription.
            self.is_refused |= !self.is_joined;
            self.beat_due = self.beat_due.min(link.now + HANDOVER_BEAT_INTERVAL);
        } else {
            self.error = Some(error);
        }
    }

    fn step(&mut self, link: &mut Link<Request>) -> bool {
        if self.closing.is_some() {
            return self.step_closing(link);
        }
        if let Some((_, promise)) = self.waiting_close.take_if(|close| link.has_reached(close.0)) {
            let unkept = self.commit_finished(Some(promise));
            link.wakers.extend(unkept.and_then(|promise| promise.keep(Ok(()))));
        }
        self.release(link.now);
        if self.is_streamed && self.commits.queue.is_empty() && link.has_reached(self.commit_due) {
            self.commit_due = link.now + COMMIT_INTERVAL;
            link.has_reached(self.commit_due);
            self.commit_finished(None);
        }
        self.commits.send(link);
        self.ask(link);
        if let Some(limits) = self.limits.filter(|_| link.now < self.session_until) {
            self.shares.fetch(link, &self.topics, limits);
            self.shares.watch(link, &self.encoded_topics, self.beat_due);
        }
        let has_news = std::mem::take(&mut self.has_news) || self.error.is_some();
        if (has_news || self.shares.has_records())
            && let Some(waker) = self.waker.take()
        {
            link.wakers.push(waker);
            let patience = if self.is_streamed { STREAM_PATIENCE } else { BEAT_INTERVAL_MAX };
            self.alive_until = link.now + patience;
        }
        true
    }

    fn stop(&mut self) -> Duration {
        self.closing = Some(Closing {
            deadline: Instant::now() + self.request_timeout,
            promise: self.waiting_close.take().map(|close| close.1),
            has_committed: false,
            is_leaving: false,
        });
        FAREWELL
    }
}
