// SPDX-License-Identifier: Apache-2.0
//! A worker's acknowledgements, from when they are due until the broker has answered them. Each
//! leaves in a request of its own or with a take, and is repeated for as long as the broker is away.
use super::ErrorKind::Revoked;
use super::Result;
use super::driver::Link;
use super::reply::Promise;
use super::wire::Put;
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The most bytes of acknowledgements that a broker accepts in one take.
const CARRIED_BYTES_MAX: usize = 32 << 10;

/// A job's partition and offset.
pub type Place = (u32, u64);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Accept = 1,
    Release = 2,
    Reject = 3,
    Renew = 4,
    Postpone = 5,
}

/// An action, with its delay and its reason.
#[derive(Clone, PartialEq, Eq)]
pub struct Verdict(pub Action, pub Option<Duration>, pub String);

impl Verdict {
    /// For a job that the program never saw, which must not cost a delivery.
    pub const UNSEEN: Self = Self(Action::Postpone, Some(Duration::ZERO), String::new());

    /// Appends an ack without its topic and group.
    pub fn write(
        &self,
        frame: &mut Vec<u8>,
        (lease, lease_ms): (u64, u32),
        jobs: impl ExactSizeIterator<Item = Place>,
    ) {
        let Self(action, delay, reason) = self;
        let delay_ms =
            delay.map_or(u32::MAX, |delay| delay.as_millis().min(i32::MAX as u128) as u32);
        frame.u64(lease).u32(lease_ms).bytes(&[*action as u8]).u32(delay_ms);
        frame.text(reason).u32(jobs.len() as u32);
        for (partition, offset) in jobs {
            frame.u32(partition).u64(offset);
        }
    }
}

/// One verdict on some jobs of one lease. The broker applies it to all of them, or to none.
pub struct Ack {
    lease: u64,
    pub verdict: Verdict,
    pub jobs: Vec<(Place, Option<Promise>)>,
    /// Until then, no other worker can have got the jobs.
    expiry: Instant,
    /// An earlier attempt may have been applied.
    is_uncertain: bool,
    failures: u32,
    hold: Option<Instant>,
}

impl Ack {
    pub fn new(lease: u64, expiry: Instant, verdict: Verdict) -> Self {
        let jobs = Vec::new();
        Self { lease, verdict, jobs, expiry, is_uncertain: false, failures: 0, hold: None }
    }

    pub fn write(&self, frame: &mut Vec<u8>) {
        self.verdict.write(frame, (self.lease, 0), self.jobs.iter().map(|job| job.0));
    }
}

#[derive(Default)]
pub struct Acks {
    pub unsent: VecDeque<Ack>,
    /// The jobs that have a verdict, but no answer yet.
    pub open_count: usize,
}

impl Acks {
    /// Removes the first ack that may be sent now.
    pub fn pop<R>(&mut self, link: &mut Link<R>) -> Option<Ack> {
        let is_due = |ack: &Ack| ack.hold.is_none_or(|hold| link.has_reached(hold));
        self.unsent.remove(self.unsent.iter().position(is_due)?)
    }

    /// Ends the pauses of the unsent acks, and returns true, unless other acks are open too.
    pub fn make_all_due(&mut self) -> bool {
        let has_all =
            self.unsent.iter().map(|ack| ack.jobs.len()).sum::<usize>() == self.open_count;
        self.unsent.iter_mut().filter(|_| has_all).for_each(|ack| ack.hold = None);
        has_all
    }

    /// Removes as many acks as one take can carry, and returns them with their bytes.
    pub fn pop_for_take<R>(&mut self, link: &mut Link<R>) -> (Vec<Ack>, Vec<u8>) {
        let (mut acks, mut bytes) = (Vec::new(), Vec::new());
        while let Some(ack) = self.pop(link) {
            let size = bytes.len();
            ack.write(&mut bytes);
            if bytes.len() > CARRIED_BYTES_MAX {
                bytes.truncate(size);
                self.unsent.push_front(ack);
                break;
            }
            acks.push(ack);
        }
        (acks, bytes)
    }

    /// Gives the jobs their result, or queues the ack again.
    pub fn end<R>(&mut self, link: &mut Link<R>, mut ack: Ack, mut result: Result<()>) {
        if let Err(error) = &result {
            ack.is_uncertain |= error.is_maybe_written();
            if error.kind() != Revoked && error.kind().is_retriable() {
                ack.hold = Some(link.back_off(&mut ack.failures));
                return self.unsent.push_back(ack);
            } else if error.kind() == Revoked && ack.is_uncertain && link.now < ack.expiry {
                result = Ok(()); // The lease has not run out, so the earlier attempt was applied.
            } else if error.kind() == Revoked && ack.jobs.len() > 1 {
                // The lease may still hold some of the jobs.
                return self.unsent.extend(ack.jobs.into_iter().map(|job| Ack {
                    jobs: vec![job],
                    ..Ack::new(ack.lease, ack.expiry, ack.verdict.clone())
                }));
            }
        }
        self.open_count -= ack.jobs.len();
        let promises = ack.jobs.into_iter().filter_map(|job| job.1);
        link.wakers.extend(promises.filter_map(|promise| promise.keep(result.clone())));
    }
}
