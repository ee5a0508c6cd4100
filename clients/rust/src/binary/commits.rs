// SPDX-License-Identifier: Apache-2.0
//! A consumer's commits. They leave one at a time, so that a retry cannot undo a later commit.
use super::ErrorKind::Revoked;
use super::driver::Link;
use super::member::Request;
use super::reply::Promise;
use super::shares::{Phase, Place, Shares};
use super::wire::{self, Put};
use super::{Answer, Result};
use std::{collections::VecDeque, time::Instant};

pub struct Commit {
    /// The topics, the group and the member, as they were when the commit was made.
    pub head: Vec<u8>,
    /// The topics' ids at that time. The broker skips the rows of a topic that was deleted since.
    pub topic_ids: Vec<u64>,
    /// Each share with its epoch and the offset.
    pub rows: Vec<(Place, u64, u64)>,
    /// `None` for the consumer's own commit of finished records.
    pub promise: Option<Promise>,
    pub deadline: Instant,
}

#[derive(Default)]
pub struct Commits {
    pub queue: VecDeque<Commit>,
    is_in_flight: bool,
    failures: u32,
    hold: Option<Instant>,
}

impl Commits {
    pub fn send(&mut self, link: &mut Link<Request>) {
        let Some(commit) = self.queue.front().filter(|_| !self.is_in_flight) else { return };
        if self.hold.is_none_or(|hold| link.has_reached(hold)) {
            self.is_in_flight = true;
            let rows = &commit.rows[..commit.rows.len().min(wire::ROWS_MAX)];
            link.query(Request::Commit, wire::MEMBER_COMMIT, |frame| {
                frame.bytes(&commit.head).u32(rows.len() as u32);
                for &(place, _, offset) in rows {
                    frame.u16(place.0).u32(place.1).u64(offset);
                    frame.u64(commit.topic_ids[usize::from(place.0)]);
                }
            });
        }
    }

    /// Returns the error of a commit that has no promise.
    pub fn take(
        &mut self,
        link: &mut Link<Request>,
        shares: &mut Shares,
        answer: Result<Answer>,
    ) -> Result<()> {
        self.is_in_flight = false;
        let commit = &mut self.queue[0];
        if let Err(error) = &answer {
            self.hold = Some(link.back_off(&mut self.failures));
            if error.kind().is_retriable() && error.kind() != Revoked && link.now < commit.deadline
            {
                return Ok(());
            }
        } else {
            self.failures = 0;
            for (place, epoch, offset) in commit.rows.drain(..commit.rows.len().min(wire::ROWS_MAX))
            {
                if let Some(share) = shares.find(place, epoch) {
                    share.committed = Some(offset);
                    share.unfinished.retain(|&unfinished| unfinished >= offset);
                    let skipped = share.skipped.map(|skipped| skipped.max(offset));
                    share.skipped = skipped.filter(|&skipped| skipped < share.position);
                }
            }
            if !commit.rows.is_empty() {
                return Ok(());
            }
        }
        let commit = self.queue.pop_front().expect("it was in flight");
        if let Some(promise) = commit.promise {
            link.wakers.extend(promise.keep(answer.map(drop)));
            return Ok(());
        }
        for (place, epoch, _) in commit.rows {
            // A partition that cannot be committed must not keep its new owner waiting.
            if let Some(share) = shares.find(place, epoch) {
                share.is_given_up |= share.phase == Phase::Revoked;
            }
        }
        answer.map(drop).or_else(|error| if error.kind() == Revoked { Ok(()) } else { Err(error) })
    }
}
