// SPDX-License-Identifier: Apache-2.0
//! The state of a worker: its takes, and the leases on the jobs that it has not settled yet.
//!
//! While the queue has jobs, a take carries the acks that are due, and does not wait. Once the queue
//! is empty, one take waits for jobs, and acks leave by themselves.
//!
//! The broker refuses a whole renewal that names a job which the lease no longer holds. A renewal
//! therefore names only jobs without a verdict, and the lease's later acks wait for its answer. After a
//! refusal, each job is renewed by itself.
//!
//! A lease counts from its request, because the broker may have granted it long before the answer.
use super::ErrorKind::{Revoked, Timeout, Unavailable};
use super::acks::{Ack, Acks, Action, Place, Verdict};
use super::driver::{FAREWELL, Link, Machine};
use super::reply::Promise;
use super::wire::{self, Put, Reader, Shared};
use super::{Answer, Batch, Error, Result};
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::task::Waker;
use std::time::{Duration, Instant};

const TAKE_WAIT: Duration = Duration::from_secs(5);
const TAKE_BYTES: u32 = 1 << 20;
const RENEWALS_PER_LEASE: u32 = 3;
/// How long jobs wait for a program that has stopped asking, before they go back to the queue.
const UNWANTED: Duration = Duration::from_secs(1);

pub struct Taken {
    pub lease: u64,
    pub delivery_count: u8,
    pub record: Batch,
}

impl Taken {
    fn place(&self) -> Place {
        let message = self.record.first();
        (message.partition, message.offset)
    }
}

/// The public fields of a [`Worker`](super::Worker), as of its last request for a job.
#[derive(Clone, Copy, Default)]
pub struct Limits {
    pub max_jobs: u32,
    pub concurrency: Option<u32>,
    pub lease_ms: u32,
}

/// A lease, and a job if that is renewed apart from the lease's other jobs.
type Key = (u64, Option<Place>);

struct Lease {
    /// The jobs without a verdict.
    held: BTreeSet<Place>,
    /// Further jobs with the same verdict may still join these.
    acks: Vec<Ack>,
    duration: Duration,
    expiry: Instant,
    /// Its jobs are handed out even after the expiry; see [`Leases::end_take`].
    is_too_short: bool,
    /// `None` while a renewal is out, and once the broker has refused one.
    renewal_due: Option<Instant>,
    is_renewing: bool,
    failures: u32,
}

pub enum Request {
    /// The number of jobs that it asks for, the acks that it carries, and when it was submitted.
    Take(u32, Vec<Ack>, Instant),
    Ack(Ack),
    Renewal(Key, Instant),
}

#[derive(Default)]
pub struct Leases {
    /// The topic and the group, as requests have them.
    head: Vec<u8>,
    request_timeout: Duration,
    all: HashMap<Key, Lease>,
    acks: Acks,
    /// The jobs without a verdict, and those that the takes in flight may bring.
    held_count: u32,
    asked_count: u32,
    /// A take that may wait is out.
    is_waiting: bool,
    /// How long it waits. It ends before its jobs' first renewal would be due, so it does not wait
    /// until an empty take has told the duration of a lease.
    wait: Duration,
    /// The last jobs arrived after their lease's expiry.
    is_late: bool,
    /// The last take got fewer jobs than it asked for.
    is_drained: bool,
    /// The number of a connection whose broker is too old for a take with acks.
    old_connection: Option<u64>,
    failures: u32,
    hold: Option<Instant>,
    closing: Option<(Instant, Promise)>,
    stop_at: Option<Instant>,
    pub ready: VecDeque<Taken>,
    pub limits: Limits,
    pub is_closed: bool,
    pub error: Option<Error>,
    pub waker: Option<Waker>,
    /// Since when the program is expected to ask for a job again.
    pub unasked_since: Option<Instant>,
}

/// The parts of the answer to a take.
#[derive(Default)]
struct Outcome {
    lease: u64,
    duration: Duration,
    jobs: Vec<Taken>,
    error: Option<Error>,
    ack_errors: Vec<Option<Error>>,
}

impl Outcome {
    fn read(reply: Vec<u8>, ack_count: usize) -> Result<Self> {
        let reply = Shared::from(reply);
        let error = |row: &mut Reader| {
            let size = row.u16()?;
            row.bytes(size.into()).map(|text| (size > 0).then(|| Error::told(text)))
        };
        Reader::whole(&reply, |reader| {
            let (lease, duration) = (reader.u64()?, Duration::from_millis(reader.u32()?.into()));
            let jobs = reader.rows(|row| {
                let delivery_count = row.u8()?;
                Some(Taken { lease, delivery_count, record: Batch::read_one(&reply, row)? })
            })?;
            let (error, ack_errors) = match ack_count {
                0 => (None, Vec::new()),
                _ => (error(reader)?, reader.rows(error).filter(|all| all.len() == ack_count)?),
            };
            Some(Self { lease, duration, jobs, error, ack_errors })
        })
    }
}

impl Leases {
    pub fn new(head: Vec<u8>, request_timeout: Duration) -> Self {
        Self { head, request_timeout, ..Self::default() }
    }

    fn key_of(&self, taken: &Taken) -> Key {
        let own = (taken.lease, Some(taken.place()));
        if self.all.contains_key(&own) { own } else { (taken.lease, None) }
    }

    pub fn settle(&mut self, taken: &Taken, verdict: Verdict, promise: Option<Promise>) {
        let Some(lease) = self.all.get_mut(&self.key_of(taken)) else { return };
        let index = lease.acks.iter().position(|ack| ack.verdict == verdict).unwrap_or_else(|| {
            lease.acks.push(Ack::new(taken.lease, lease.expiry, verdict));
            lease.acks.len() - 1
        });
        lease.acks[index].jobs.push((taken.place(), promise));
        lease.held.remove(&taken.place());
        self.held_count -= 1;
        self.acks.open_count += 1;
    }

    /// Returns whether another worker may have the job.
    pub fn is_lost(&self, taken: &Taken) -> bool {
        self.all.get(&self.key_of(taken)).is_none_or(|lease| lease.expiry <= Instant::now())
    }

    pub fn may_hand_out(&self, taken: &Taken) -> bool {
        let is_usable = |lease: &Lease| lease.is_too_short || Instant::now() < lease.expiry;
        self.all.get(&self.key_of(taken)).is_some_and(is_usable)
    }

    pub fn close(&mut self, promise: Promise) {
        self.is_closed = true;
        self.closing = Some((Instant::now() + self.request_timeout, promise));
    }

    /// Returns how many jobs the next take is to ask for.
    fn wanted_count(&self) -> u32 {
        match self.limits.concurrency {
            Some(slots) => slots.saturating_sub(self.held_count + self.asked_count),
            None if self.waker.is_some() && self.asked_count == 0 => self.limits.max_jobs,
            None => 0,
        }
        .min(wire::ROWS_MAX as u32)
    }

    fn send_take(&mut self, link: &mut Link<Request>) {
        let count = self.wanted_count();
        if count == 0 || link.is_full() || !self.hold.is_none_or(|hold| link.has_reached(hold)) {
            return;
        }
        // After an outage, a take before the acks would get the jobs of ended leases again.
        if self.failures > 0 && !self.acks.make_all_due() {
            return;
        }
        let may_carry = !(self.is_waiting && self.is_drained)
            && self.old_connection != Some(link.client.lost_connections);
        let (acks, bytes) = if may_carry { self.acks.pop_for_take(link) } else { <_>::default() };
        let (head, lease_ms, ack_count) = (&self.head, self.limits.lease_ms, acks.len() as u32);
        let request = Request::Take(count, acks, link.now);
        if ack_count > 0 {
            link.query(request, wire::ACK_AND_TAKE, |frame| {
                frame.bytes(head).u32(lease_ms).u32(count).u32(TAKE_BYTES);
                frame.u32(ack_count).bytes(&bytes);
            });
        } else if self.waker.is_some() && !self.is_waiting {
            self.is_waiting = true;
            link.submit(request, (wire::TAKE, 0, self.wait), |frame| {
                frame.bytes(head).u32(lease_ms).u32(self.wait.as_millis() as u32);
                frame.u32(count).u32(TAKE_BYTES);
            });
        } else {
            return;
        }
        self.asked_count += count;
    }

    fn end_take(
        &mut self,
        link: &mut Link<Request>,
        count: u32,
        acks: Vec<Ack>,
        sent: Instant,
        answer: Result<Answer>,
    ) {
        self.asked_count -= count;
        self.is_waiting &= !acks.is_empty();
        let outcome = answer.and_then(|answer| Outcome::read(answer.into_payload(), acks.len()));
        if !acks.is_empty() && outcome.as_ref().is_err_and(Error::is_unknown_opcode) {
            self.old_connection = Some(link.client.lost_connections);
            return self.acks.unsent.extend(acks);
        }
        let Outcome { lease, duration, jobs, error, ack_errors } =
            outcome.unwrap_or_else(|error| Outcome {
                ack_errors: vec![Some(error.clone()); acks.len()],
                error: Some(error),
                ..Outcome::default()
            });
        for (ack, error) in acks.into_iter().zip(ack_errors) {
            self.acks.end(link, ack, error.map_or(Ok(()), Err));
        }
        if let Some(error) = error {
            return self.fail_take(link, error);
        }
        link.note_success();
        (self.failures, self.is_drained) = (0, jobs.len() < count as usize);
        if jobs.is_empty() {
            self.wait = TAKE_WAIT.min(duration / RENEWALS_PER_LEASE);
            return;
        }
        // Late jobs go back to the queue. But if every take is late, no job would ever run.
        let was_late = std::mem::replace(&mut self.is_late, sent + duration <= link.now);
        let entry = Lease {
            held: jobs.iter().map(Taken::place).collect(),
            acks: Vec::new(),
            duration,
            expiry: sent + duration,
            is_too_short: was_late && self.is_late,
            renewal_due: Some(sent + duration / RENEWALS_PER_LEASE),
            is_renewing: false,
            failures: 0,
        };
        self.all.insert((lease, None), entry);
        self.held_count += jobs.len() as u32;
        self.ready.extend(jobs);
    }

    fn fail_take(&mut self, link: &mut Link<Request>, error: Error) {
        self.hold = Some(link.back_off(&mut self.failures));
        // The answers to other takes may have jobs.
        if error.kind() == Unavailable && self.asked_count == 0 {
            link.client.try_next_server();
        }
        if error.kind().is_retriable() {
            link.note_failure(&error);
        } else {
            self.error = Some(error);
        }
    }

    fn end_renewal(
        &mut self,
        link: &mut Link<Request>,
        key: Key,
        sent: Instant,
        answer: Result<Answer>,
    ) {
        let lease = self.all.get_mut(&key).expect("it awaits this answer");
        lease.is_renewing = false;
        match answer.map_err(|error| error.kind()) {
            Ok(_) => {
                (lease.failures, lease.expiry) = (0, sent + lease.duration);
                lease.renewal_due = Some(sent + lease.duration / RENEWALS_PER_LEASE);
            }
            Err(Revoked) if key.1.is_none() => {
                let parts =
                    Vec::from_iter(std::mem::take(&mut lease.held).into_iter().map(|job| {
                        let (held, renewal_due) = ([job].into(), Some(link.now));
                        (
                            (key.0, Some(job)),
                            Lease { held, acks: Vec::new(), renewal_due, ..*lease },
                        )
                    }));
                self.all.extend(parts);
            }
            Err(Revoked) => (lease.expiry, lease.is_too_short) = (lease.expiry.min(sent), false),
            Err(kind) if kind.is_retriable() => {
                lease.renewal_due = Some(link.back_off(&mut lease.failures));
            }
            Err(_) => {}
        }
    }

    /// Wakes the program for its jobs, and gives back those that it does not come for.
    fn offer_jobs(&mut self, link: &mut Link<Request>) {
        if self.ready.is_empty() && self.error.is_none() {
            return;
        }
        // A stream cannot tell that its future was dropped, so a wake-up must be followed by a poll.
        if self.waker.is_some() || self.limits.concurrency.is_some() {
            self.unasked_since.get_or_insert(link.now);
        }
        link.wakers.extend(self.waker.take());
        let is_unwanted = self.is_closed
            || self.unasked_since.is_some_and(|time| link.has_reached(time + UNWANTED));
        while is_unwanted && let Some(taken) = self.ready.pop_front() {
            self.settle(&taken, Verdict::UNSEEN, None);
        }
    }

    fn end_closing(&mut self, link: &mut Link<Request>) {
        let is_settled = self.acks.open_count == 0;
        let is_over = |closing: &mut (Instant, _)| is_settled || link.has_reached(closing.0);
        if let Some((_, promise)) = self.closing.take_if(is_over) {
            let late = || Timeout.with("the broker has not confirmed the worker's last jobs");
            link.wakers.extend(promise.keep(if is_settled { Ok(()) } else { Err(late()) }));
        }
    }
}

impl Lease {
    fn renew(&mut self, link: &mut Link<Request>, head: &[u8], key: Key) {
        let is_due = self.renewal_due.is_some_and(|due| link.has_reached(due));
        if is_due && !self.held.is_empty() && !link.is_full() {
            (self.is_renewing, self.renewal_due) = (true, None);
            link.query(Request::Renewal(key, link.now), wire::ACK, |frame| {
                let lease = (key.0, self.duration.as_millis() as u32);
                let verdict = Verdict(Action::Renew, None, String::new());
                verdict.write(frame.bytes(head), lease, self.held.iter().copied());
            });
        }
    }
}

impl Machine for Leases {
    type Request = Request;

    fn take(&mut self, link: &mut Link<Request>, request: Request, answer: Result<Answer>) {
        match request {
            Request::Take(count, acks, sent) => self.end_take(link, count, acks, sent, answer),
            Request::Ack(ack) => {
                match &answer {
                    Ok(_) => link.note_success(),
                    Err(error) => link.note_failure(error),
                }
                self.acks.end(link, ack, answer.map(drop));
            }
            Request::Renewal(key, sent) => self.end_renewal(link, key, sent, answer),
        }
    }

    fn step(&mut self, link: &mut Link<Request>) -> bool {
        self.offer_jobs(link);
        self.end_closing(link);
        if self.stop_at.is_some_and(|time| self.acks.open_count == 0 || link.has_reached(time)) {
            (self.all, self.acks, self.closing) = <_>::default();
            return false;
        }
        self.all.retain(|&key, lease| {
            if !lease.is_renewing && !link.is_full() {
                self.acks.unsent.extend(lease.acks.drain(..));
            }
            lease.renew(link, &self.head, key);
            lease.is_renewing || !lease.held.is_empty() || !lease.acks.is_empty()
        });
        let is_absent = self.unasked_since.is_some_and(|time| time + UNWANTED <= link.now);
        if !self.is_closed && !is_absent && self.error.is_none() {
            self.send_take(link);
        }
        while !link.is_full()
            && let Some(ack) = self.acks.pop(link)
        {
            let mut payload = self.head.clone();
            ack.write(&mut payload);
            link.query(Request::Ack(ack), wire::ACK, |frame| frame.append(&mut payload));
        }
        true
    }

    fn stop(&mut self) -> Duration {
        (self.is_closed, self.stop_at) = (true, Some(Instant::now() + self.request_timeout));
        FAREWELL
    }
}
